# make                      builds `client` with the system's static mbed TLS and libsodium
# make MBEDTLS=FOLDER       the same with the sources of mbed TLS 2.28 in FOLDER, configured by small-config.h
# make measured             builds `measured`, a client that also prints the peaks of its heap and stack
OUT ?= .
FLAGS = -std=gnu23 -Os -Wall -Wextra -ffunction-sections -fdata-sections -fno-asynchronous-unwind-tables \
	-fno-pie -no-pie -Wl,--gc-sections,-z,now
SOURCES = client.c coap.c
ifdef MBEDTLS
FLAGS += -I. -I$(MBEDTLS)/include -DMBEDTLS_CONFIG_FILE='"small-config.h"'
TLS = $(wildcard $(MBEDTLS)/library/*.c)
else
TLS = -l:libmbedtls.a -l:libmbedx509.a -l:libmbedcrypto.a
endif

# Always rebuilt, since MBEDTLS may have changed.
.PHONY: client measured
client:
	@$(CC) $(FLAGS) $(CFLAGS) $(SOURCES) -o $(OUT)/client $(TLS) -l:libsodium.a
measured:
	@$(CC) $(FLAGS) $(CFLAGS) $(SOURCES) measure.c -o $(OUT)/measured -Wl,--wrap=main,--wrap=calloc,--wrap=free $(TLS) -l:libsodium.a
