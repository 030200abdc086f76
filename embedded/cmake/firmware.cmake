# Adds the library, the port for PSA, blst and libsodium to a target of a firmware's build:
#
#   include(swarmkeep/embedded/cmake/firmware.cmake)
#   add_library(swarmkeep STATIC)
#   swarmkeep_firmware(swarmkeep WITH X509 NEIGHBOURS)
#   target_link_libraries(swarmkeep PUBLIC your_psa_crypto)
#
# WITH names the parts to keep (Kconfig.parts), and KCONFIG takes them from the SDK's configuration. Link with
# --gc-sections.

function(swarmkeep_firmware target)
  cmake_parse_arguments(PARSE_ARGV 1 its KCONFIG "" WITH)
  get_filename_component(root ${CMAKE_CURRENT_FUNCTION_LIST_DIR} DIRECTORY)
  set(parts CODES X509 COMPANY MBEDTLS LISTS NEIGHBOURS)
  foreach(part ${its_WITH})
    if(NOT part IN_LIST parts)
      message(FATAL_ERROR "Swarmkeep has no part ${part}. Choose from ${parts}.")
    endif()
  endforeach()
  foreach(part ${parts})
    set(with_${part} 0)
    if(part IN_LIST its_WITH OR (its_KCONFIG AND CONFIG_SWARMKEEP_${part}))
      set(with_${part} 1)
    endif()
    target_compile_definitions(${target} PUBLIC SK_WITH_${part}=${with_${part}})
  endforeach()

  file(GLOB own CONFIGURE_DEPENDS ${root}/src/*.c ${root}/port/primitives.c ${root}/port/psa/*.c)
  if(with_MBEDTLS)
    list(APPEND own ${root}/mbedtls/swarmkeep_mbedtls.c)
  endif()

  include(${root}/cmake/pins.cmake)
  set(theirs crypto_core/ed25519/ref10/ed25519_ref10.c crypto_sign/ed25519/ref10/keypair.c
             crypto_sign/ed25519/ref10/open.c crypto_sign/ed25519/ref10/sign.c
             crypto_xof/shake256/xof_shake256.c crypto_xof/shake256/ref/shake256_ref.c
             crypto_verify/verify.c sodium/utils.c)
  list(TRANSFORM theirs PREPEND ${sodium}/src/libsodium/)
  list(APPEND theirs ${root}/port/portable_blst.c ${root}/port/compact_keccak.c ${root}/port/compact_sha512.c)
  set_source_files_properties(${theirs} PROPERTIES
    INCLUDE_DIRECTORIES "${sodium}/src/libsodium;${blst}/src"
    COMPILE_OPTIONS "-w;-fno-strict-aliasing;-idirafter${root}/port/no_posix"
    COMPILE_DEFINITIONS "CONFIGURED=1;HAVE_WEAK_SYMBOLS;HAVE_INLINE_ASM")

  target_sources(${target} PRIVATE ${own} ${theirs})
  target_compile_options(${target} PRIVATE -ffunction-sections -fdata-sections)
  target_include_directories(${target} PUBLIC ${root}/include ${root}/port/psa ${root}/mbedtls PRIVATE ${root}/port)
  target_include_directories(${target} SYSTEM PRIVATE ${blst}/bindings ${sodium}/src/libsodium/include/sodium)
endfunction()
