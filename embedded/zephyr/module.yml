name: swarmkeep
build:
  cmake: zephyr
  kconfig: zephyr/Kconfig
