# Untried: written from the manual of ESP-IDF, and never built with it.
description: Joins a Swarmkeep mesh, keeps the device's certificates current, and authenticates neighbours
license: Apache-2.0
dependencies:
  idf: ">=5.3"
