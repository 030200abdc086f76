# The cryptographic libraries of every build. Sets `blst` and `sodium` to their folders.
include(${CMAKE_CURRENT_LIST_DIR}/sources.cmake)

pinned_sources(blst blst-0.3.17
  FILES bindings/*.h src/*.c src/*.h build/assembly.S build/elf/*
  SHA256 fd590353579ef98025d4084def1c5a911568b21a368e13511e7b252e2188c8dd
  CRATE blst 0.3.17 INSIDE blst
  URL https://github.com/supranational/blst/archive/54e6e55674722fc2797ebb4bbb71b26d881eb4b8.tar.gz)

pinned_sources(sodium libsodium-1.0.23
  FILES LICENSE src/libsodium/include/sodium/*.h src/libsodium/sodium/*.c src/libsodium/crypto_verify/*.c
        src/libsodium/crypto_core/ed25519/ref10/* src/libsodium/crypto_core/keccak1600/*
        src/libsodium/crypto_hash/* src/libsodium/crypto_sign/ed25519/ref10/* src/libsodium/crypto_xof/shake256/*
        src/libsodium/crypto_auth/hmacsha256/* src/libsodium/crypto_kdf/hkdf/*
  SHA256 efa523f0d8c08bc04014704c49a94458fe639a25d244ece5af8c393881b971c9
  CRATE libsodium-sys-stable 1.25.0 INSIDE LATEST.tar.gz
  URL https://github.com/jedisct1/libsodium/archive/refs/tags/1.0.23-RELEASE.tar.gz)
