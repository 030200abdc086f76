# mbed TLS, for Linux and the sample. Firmware has that of its SDK. Sets `mbedtls` to its folder.
include(${CMAKE_CURRENT_LIST_DIR}/sources.cmake)

pinned_sources(mbedtls mbedtls-3.6.7
  FILES LICENSE include/*.h library/*.c library/*.h
  SHA256 004249125dc3bf5f3c36a7145555d305e5993dd0c9954c444271957af2a3bbf6
  DEBIAN forky mbedtls
  URL https://github.com/Mbed-TLS/mbedtls/releases/download/mbedtls-3.6.7/mbedtls-3.6.7.tar.bz2)
