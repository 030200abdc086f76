description: Joins a Swarmkeep mesh, keeps the device's certificates current, and authenticates neighbours
license: Apache-2.0
dependencies:
  idf: ">=6.0"
