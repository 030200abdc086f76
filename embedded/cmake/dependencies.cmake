# The files of each cryptographic library that are compiled for Linux.
include(${CMAKE_CURRENT_LIST_DIR}/pins.cmake)
include(${CMAKE_CURRENT_LIST_DIR}/mbedtls-pin.cmake)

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
dependency_library(blst ${blst} SOURCES src/server.c build/assembly.S HEADERS bindings)
# With __BLST_PORTABLE__, blst asks the processor for its instruction set. On 32-bit processors it uses no assembly.
target_compile_definitions(blst PRIVATE __BLST_PORTABLE__)
target_compile_options(blst PRIVATE -fno-builtin)

# Ed25519, SHA-2, HKDF, Keccak and base64.
dependency_library(sodium ${sodium}/src/libsodium
  SOURCES crypto_core/ed25519/ref10/ed25519_ref10.c crypto_sign/ed25519/ref10/keypair.c
          crypto_sign/ed25519/ref10/open.c crypto_sign/ed25519/ref10/sign.c
          crypto_hash/sha256/cp/hash_sha256_cp.c crypto_hash/sha512/cp/hash_sha512_cp.c
          crypto_auth/hmacsha256/auth_hmacsha256.c crypto_kdf/hkdf/kdf_hkdf_sha256.c
          crypto_core/keccak1600/keccak1600.c crypto_core/keccak1600/ref/keccak1600_ref.c
          crypto_core/keccak1600/armsha3/keccak1600_armsha3.c
          crypto_xof/shake256/xof_shake256.c crypto_xof/shake256/ref/shake256_ref.c
          crypto_verify/verify.c sodium/codecs.c sodium/core.c sodium/utils.c
  HEADERS include/sodium)
# These definitions stand for libsodium's configure script. Without a stated byte order, its code works with both.
target_compile_definitions(sodium PRIVATE CONFIGURED=1 _DEFAULT_SOURCE HAVE_WEAK_SYMBOLS HAVE_INLINE_ASM HAVE_PTHREAD
                                          $<$<EQUAL:${CMAKE_SIZEOF_VOID_P},8>:HAVE_TI_MODE>)

# ECDSA with P-256.
dependency_library(mbedcrypto ${mbedtls}
  SOURCES library/bignum.c library/bignum_core.c library/constant_time.c library/ecdsa.c library/ecp.c
          library/ecp_curves.c library/hmac_drbg.c library/md.c library/platform_util.c library/sha256.c
  HEADERS include)
target_compile_definitions(mbedcrypto PUBLIC MBEDTLS_CONFIG_FILE="${CMAKE_CURRENT_LIST_DIR}/mbedtls-config.h")
