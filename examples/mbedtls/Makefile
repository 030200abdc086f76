# make                  builds `client` with the system's mbed TLS 2.28 or 3
# make PREFIX=FOLDER    the same with an installation in FOLDER
OUT ?= .
ifdef PREFIX
LOCATION = -I$(PREFIX)/include -L$(PREFIX)/lib -Wl,-rpath,$(PREFIX)/lib
endif

.PHONY: client
client:
	@$(CC) -Os -Wall -Wextra $(CFLAGS) $(LOCATION) client.c tls.c est.c mqtt.c -o $(OUT)/client -lmbedtls -lmbedx509 -lmbedcrypto
