# client.c with the pinned mbed TLS 3.6 in the small configuration, or with the installation that MBEDTLS_PREFIX names.
cmake_minimum_required(VERSION 4.4)
project(client LANGUAGES C ASM)
get_filename_component(embedded ../../../embedded ABSOLUTE)

add_executable(client client.c ${embedded}/mbedtls/swarmkeep_mbedtls.c ${embedded}/sample/mqtt.c)
target_include_directories(client PRIVATE ${embedded}/include ${embedded}/mbedtls ${embedded}/sample)
target_compile_options(client PRIVATE -std=c99 -Wall -Wextra -Wpedantic -Wshadow -Wconversion -Werror
                                      -g -fsanitize=address,undefined -fno-sanitize-recover=all)
target_link_options(client PRIVATE -fsanitize=address,undefined)

if(MBEDTLS_PREFIX)
  target_include_directories(client SYSTEM PRIVATE ${MBEDTLS_PREFIX}/include)
  target_link_directories(client PRIVATE ${MBEDTLS_PREFIX}/lib)
  target_link_libraries(client PRIVATE mbedtls mbedx509 tfpsacrypto)
else()
  include(${embedded}/cmake/dependencies.cmake)
  file(GLOB sources RELATIVE ${mbedtls} ${mbedtls}/library/*.c)
  dependency_library(small_tls ${mbedtls} SOURCES ${sources} HEADERS include)
  target_include_directories(small_tls PUBLIC ${embedded}/mbedtls)
  target_compile_definitions(small_tls PUBLIC MBEDTLS_CONFIG_FILE="${CMAKE_CURRENT_SOURCE_DIR}/config.h")
  target_link_libraries(client PRIVATE small_tls)
endif()
