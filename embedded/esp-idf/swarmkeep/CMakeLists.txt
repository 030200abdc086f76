# Untried: written from the manual of ESP-IDF, and never built with it.
# A component without sources would be an interface library, so one of them is named here.
idf_component_register(SRCS ../../src/open.c REQUIRES mbedtls)
include(${CMAKE_CURRENT_LIST_DIR}/../../cmake/firmware.cmake)
swarmkeep_firmware(${COMPONENT_LIB} KCONFIG)
