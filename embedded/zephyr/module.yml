# Untried: written from Zephyr's manual, and never built with it.
name: swarmkeep
build:
  cmake: zephyr
  kconfig: zephyr/Kconfig
