# A component without sources would be an interface library, so one of them is named here.
# PSA stores keys only if nvs_flash is in the build.
idf_component_register(SRCS ../../src/open.c REQUIRES mbedtls nvs_flash)
include(${CMAKE_CURRENT_LIST_DIR}/../../cmake/firmware.cmake)
swarmkeep_firmware(${COMPONENT_LIB} KCONFIG)
