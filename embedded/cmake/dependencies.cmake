# The cryptographic libraries: their pins, and the files of each that are compiled.
include(${CMAKE_CURRENT_LIST_DIR}/sources.cmake)

# Adds a library of some files of a dependency. Its headers count as system headers, so that our warnings spare them.
function(dependency_library target folder)
  cmake_parse_arguments(PARSE_ARGV 2 its "" "" "SOURCES;HEADERS")
  list(TRANSFORM its_SOURCES PREPEND ${folder}/)
  list(TRANSFORM its_HEADERS PREPEND ${folder}/)
  add_library(${target} STATIC ${its_SOURCES})
  target_include_directories(${target} SYSTEM PUBLIC ${its_HEADERS})
  target_compile_options(${target} PRIVATE -w -fno-strict-aliasing)
endfunction()

# BLS signatures.
pinned_sources(blst blst-0.3.17
  FILES bindings/*.h src/*.c src/*.h build/assembly.S build/elf/*
  SHA256 fd590353579ef98025d4084def1c5a911568b21a368e13511e7b252e2188c8dd
  CRATE blst 0.3.17 INSIDE blst
  URL https://github.com/supranational/blst/archive/54e6e55674722fc2797ebb4bbb71b26d881eb4b8.tar.gz)
dependency_library(blst ${blst} SOURCES src/server.c build/assembly.S HEADERS bindings)
# With __BLST_PORTABLE__, blst asks the processor for its instruction set. On 32-bit processors it uses no assembly.
target_compile_definitions(blst PRIVATE __BLST_PORTABLE__)
target_compile_options(blst PRIVATE -fno-builtin)

# Ed25519, SHA-2, HKDF, Keccak and base64.
pinned_sources(sodium libsodium-1.0.22
  FILES LICENSE src/libsodium/include/sodium/*.h src/libsodium/sodium/*.c src/libsodium/crypto_verify/*.c
        src/libsodium/crypto_core/ed25519/ref10/* src/libsodium/crypto_core/keccak1600/*
        src/libsodium/crypto_hash/* src/libsodium/crypto_sign/ed25519/ref10/* src/libsodium/crypto_xof/shake256/*
        src/libsodium/crypto_auth/hmacsha256/* src/libsodium/crypto_kdf/hkdf/*
  SHA256 b76d5ff8f34ca1a74bcdb9ba8edf7f3648ccab9a15881c946ef3d7e700c26e6e
  CRATE libsodium-sys-stable 1.24.0 INSIDE LATEST.tar.gz
  URL https://github.com/jedisct1/libsodium/archive/refs/tags/1.0.22-RELEASE.tar.gz)
dependency_library(sodium ${sodium}/src/libsodium
  SOURCES crypto_core/ed25519/ref10/ed25519_ref10.c crypto_sign/ed25519/ref10/keypair.c
          crypto_sign/ed25519/ref10/open.c crypto_sign/ed25519/ref10/sign.c
          crypto_hash/sha256/cp/hash_sha256_cp.c crypto_hash/sha512/cp/hash_sha512_cp.c
          crypto_auth/hmacsha256/auth_hmacsha256.c crypto_kdf/hkdf/kdf_hkdf_sha256.c
          crypto_core/keccak1600/keccak1600.c crypto_core/keccak1600/ref/keccak1600_ref.c
          crypto_xof/shake256/xof_shake256.c crypto_xof/shake256/ref/shake256_ref.c
          crypto_verify/verify.c sodium/codecs.c sodium/core.c sodium/utils.c
  HEADERS include/sodium)
# These definitions stand for libsodium's configure script. Without a stated byte order, its code works with both.
target_compile_definitions(sodium PRIVATE CONFIGURED=1 _DEFAULT_SOURCE HAVE_WEAK_SYMBOLS HAVE_INLINE_ASM HAVE_PTHREAD
                                          $<$<EQUAL:${CMAKE_SIZEOF_VOID_P},8>:HAVE_TI_MODE>)

# ECDSA with P-256.
pinned_sources(mbedtls mbedtls-3.6.6
  FILES LICENSE include/*.h library/*.c library/*.h
  SHA256 f0bcf1505a89b87b08673bb20195d435a72de2f493ea74d956faadc3f7815163
  DEBIAN trixie mbedtls
  URL https://github.com/Mbed-TLS/mbedtls/releases/download/mbedtls-3.6.6/mbedtls-3.6.6.tar.bz2)
dependency_library(mbedcrypto ${mbedtls}
  SOURCES library/bignum.c library/bignum_core.c library/constant_time.c library/ecdsa.c library/ecp.c
          library/ecp_curves.c library/hmac_drbg.c library/md.c library/platform_util.c library/sha256.c
  HEADERS include)
target_compile_definitions(mbedcrypto PUBLIC MBEDTLS_CONFIG_FILE="${CMAKE_CURRENT_LIST_DIR}/mbedtls-config.h")
