# The cryptographic libraries. Sets `blst`, `sodium` and `mbedtls` to their folders.
include(${CMAKE_CURRENT_LIST_DIR}/sources.cmake)

pinned_sources(blst blst-0.3.17
  FILES bindings/*.h src/*.c src/*.h build/assembly.S build/elf/*
  SHA256 fd590353579ef98025d4084def1c5a911568b21a368e13511e7b252e2188c8dd
  CRATE blst 0.3.17 INSIDE blst
  URL https://github.com/supranational/blst/archive/54e6e55674722fc2797ebb4bbb71b26d881eb4b8.tar.gz)

pinned_sources(sodium libsodium-1.0.22
  FILES LICENSE src/libsodium/include/sodium/*.h src/libsodium/sodium/*.c src/libsodium/crypto_verify/*.c
        src/libsodium/crypto_core/ed25519/ref10/* src/libsodium/crypto_core/keccak1600/*
        src/libsodium/crypto_hash/* src/libsodium/crypto_sign/ed25519/ref10/* src/libsodium/crypto_xof/shake256/*
        src/libsodium/crypto_auth/hmacsha256/* src/libsodium/crypto_kdf/hkdf/*
  SHA256 b76d5ff8f34ca1a74bcdb9ba8edf7f3648ccab9a15881c946ef3d7e700c26e6e
  CRATE libsodium-sys-stable 1.24.0 INSIDE LATEST.tar.gz
  URL https://github.com/jedisct1/libsodium/archive/refs/tags/1.0.22-RELEASE.tar.gz)

pinned_sources(mbedtls mbedtls-3.6.6
  FILES LICENSE include/*.h library/*.c library/*.h
  SHA256 f0bcf1505a89b87b08673bb20195d435a72de2f493ea74d956faadc3f7815163
  DEBIAN trixie mbedtls
  URL https://github.com/Mbed-TLS/mbedtls/releases/download/mbedtls-3.6.6/mbedtls-3.6.6.tar.bz2)
