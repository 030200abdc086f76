/* A device with mbed TLS alone. Each function ends the program with a message if it fails. */
#include <mbedtls/net_sockets.h>
#include <mbedtls/ssl.h>
#include <mbedtls/version.h>

/* tls.c */

struct server {
  const char *address, *port;
  /* The name that its certificate must have. */
  const char *name;
};

struct connection {
  mbedtls_net_context net;
  mbedtls_ssl_config config;
  mbedtls_ssl_context tls;
};

struct credentials {
  mbedtls_x509_crt root;
  /* Empty for connections to validators, whose certificates no list names. */
  mbedtls_x509_crl lists;
  mbedtls_pk_context key;
  /* The device's certificate and its issuer; empty before the enrolment. */
  mbedtls_x509_crt chain;
};

[[noreturn]] void fail(const char *step, const char *reason);
/* Fails with the text of an error code of mbed TLS, unless it is 0. */
void expect(int code, const char *step);
int random_bytes(void *, unsigned char *bytes, size_t length);
/* `key_file` is NULL for a client without a certificate. */
void load_credentials(struct credentials *own, const char *root_file, const char *key_file);
/* Makes later connections refuse a server that is revoked, or whose issuer has no valid list in the file. */
void load_lists(struct credentials *own, const char *file);
void tls_open(struct connection *connection, const struct server *server, struct credentials *own);
void tls_send(struct connection *connection, const void *bytes, size_t length);
/* Reads until the buffer is full or the server closes the connection, and returns the length. */
size_t tls_receive(struct connection *connection, unsigned char *bytes, size_t capacity);
void tls_close(struct connection *connection);

/* est.c */

/* Fills `own->chain`. `login` is "index:one-time code", or NULL to renew with the chain. */
void est_certify(const struct server *server, struct credentials *own, const char *login);
