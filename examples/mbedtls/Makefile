# make                  builds `client` and `greet` with the system's mbed TLS 2.28 or 3
# make PREFIX=FOLDER    the same with an installation in FOLDER
OUT ?= .
ifdef PREFIX
LOCATION = -I$(PREFIX)/include -L$(PREFIX)/lib -Wl,-rpath,$(PREFIX)/lib
endif

.PHONY: all client greet
all: client greet
client: FURTHER = est.c
client greet:
	@$(CC) -std=gnu23 -Os -Wall -Wextra $(CFLAGS) $(LOCATION) $@.c tls.c $(FURTHER) -o $(OUT)/$@ -lmbedtls -lmbedx509 -lmbedcrypto
