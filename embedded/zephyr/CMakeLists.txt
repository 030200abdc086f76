# Untried: written from Zephyr's manual, and never built with it.
if(CONFIG_SWARMKEEP)
  include(${CMAKE_CURRENT_LIST_DIR}/../cmake/firmware.cmake)
  zephyr_library_named(swarmkeep)
  swarmkeep_firmware(swarmkeep KCONFIG)
  zephyr_library_link_libraries_ifdef(CONFIG_MBEDTLS_BUILTIN mbedTLS)
  zephyr_include_directories(../include ../port/psa ../mbedtls)
endif()
