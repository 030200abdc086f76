# The sample for QEMU's Cortex-M4 (docs/devices/microcontrollers.md):
#
#   cmake -S embedded/sample -B build-chip && cmake --build build-chip
cmake_minimum_required(VERSION 4.4)
set(CMAKE_TOOLCHAIN_FILE ${CMAKE_CURRENT_LIST_DIR}/../cmake/cortex-m4.cmake CACHE FILEPATH "The toolchain")
set(CMAKE_BUILD_TYPE MinSizeRel CACHE STRING "The type of the build")
project(swarmkeep_sample LANGUAGES C)
set(CMAKE_C_STANDARD 99)
add_compile_options(-Wall -Wextra -Wshadow -Wconversion -Werror)

# mbed TLS stands for the SDK's PSA and TLS.
include(../cmake/mbedtls-pin.cmake)
set(sources aes asn1parse asn1write bignum bignum_core block_cipher constant_time ecdh ecdsa ecp ecp_curves gcm
            hmac_drbg md oid pk pk_ecc pk_wrap pkparse platform_util psa_crypto psa_crypto_aead psa_crypto_cipher
            psa_crypto_client psa_crypto_driver_wrappers_no_static psa_crypto_ecp psa_crypto_hash psa_crypto_mac
            psa_crypto_slot_management psa_crypto_storage psa_util sha256 ssl_ciphersuites ssl_client ssl_msg ssl_tls
            ssl_tls13_client ssl_tls13_generic ssl_tls13_keys x509 x509_crt)
list(TRANSFORM sources REPLACE ".+" "${mbedtls}/library/\\0.c")
add_library(sdk STATIC ${sources})
target_compile_options(sdk PRIVATE -w)
target_compile_definitions(sdk PUBLIC MBEDTLS_CONFIG_FILE="mbedtls-config.h")
target_include_directories(sdk SYSTEM PUBLIC ${mbedtls}/include PRIVATE ${mbedtls}/library)
target_include_directories(sdk PUBLIC qemu ../mbedtls)

include(../cmake/firmware.cmake)
add_library(swarmkeep STATIC)
swarmkeep_firmware(swarmkeep WITH X509 NEIGHBOURS MBEDTLS)
target_link_libraries(swarmkeep PUBLIC sdk)

file(GLOB sources CONFIGURE_DEPENDS qemu/*.c)
add_library(board OBJECT ${sources})
target_include_directories(board PUBLIC .)
target_include_directories(board SYSTEM PRIVATE ${mbedtls}/library)
target_link_libraries(board PUBLIC swarmkeep)
target_link_options(board PUBLIC -T${CMAKE_CURRENT_LIST_DIR}/qemu/memory.ld)

add_executable(sample.elf main.c mqtt.c)
target_link_libraries(sample.elf PRIVATE board)

if(SWARMKEEP_TESTS)
  include(../test/chip/probe.cmake)
endif()
