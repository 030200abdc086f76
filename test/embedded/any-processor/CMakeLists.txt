# firmware.cmake with all parts, for whichever processor the compiler has.
cmake_minimum_required(VERSION 4.4)
project(any_processor LANGUAGES C)
get_filename_component(embedded ../../../embedded ABSOLUTE)
add_compile_options(-Os -Wall -Wextra -Wconversion -Werror)

include(${embedded}/cmake/firmware.cmake)
add_library(swarmkeep STATIC)
swarmkeep_firmware(swarmkeep WITH CODES X509 COMPANY MBEDTLS LISTS NEIGHBOURS)

# The headers of mbed TLS stand for those of an SDK.
if(NOT WITHOUT_SDK)
  include(${embedded}/cmake/mbedtls-pin.cmake)
  target_include_directories(swarmkeep SYSTEM PRIVATE ${mbedtls}/include)
  target_include_directories(swarmkeep PRIVATE ${embedded}/sample/qemu)
  target_compile_definitions(swarmkeep PRIVATE MBEDTLS_CONFIG_FILE="mbedtls-config.h")
endif()

add_executable(primitive primitive.c)
target_include_directories(primitive PRIVATE ${embedded}/port)
target_link_libraries(primitive PRIVATE swarmkeep -Wl,--gc-sections)
