/* Connections on which the server is verified under the pinned root, and against the revocation lists. */
#include <mbedtls/ctr_drbg.h>
#include <mbedtls/entropy.h>
#include <mbedtls/error.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "client.h"

#define TIMEOUT_MILLISECONDS 30000

static mbedtls_entropy_context entropy;
static mbedtls_ctr_drbg_context generator;

void fail(const char *step, const char *reason) {
  fprintf(stderr, "%s: %s\n", step, reason);
  exit(1);
}

void expect(int code, const char *step) {
  char text[256];
  if (code == 0) return;
  /* Parsers of several certificates return the number of those that they skipped. */
  if (code > 0) fail(step, "a certificate cannot be parsed; mbed TLS needs those of the P-256 issuer");
  mbedtls_strerror(code, text, sizeof text);
  fail(step, text);
}

int random_bytes(void *, unsigned char *bytes, size_t length) {
  return mbedtls_ctr_drbg_random(&generator, bytes, length);
}

void load_credentials(struct credentials *own, const char *root_file, const char *key_file) {
  mbedtls_entropy_init(&entropy);
  mbedtls_ctr_drbg_init(&generator);
  expect(mbedtls_ctr_drbg_seed(&generator, mbedtls_entropy_func, &entropy, NULL, 0), "random numbers");
  mbedtls_x509_crt_init(&own->root);
  mbedtls_x509_crl_init(&own->lists);
  mbedtls_x509_crt_init(&own->chain);
  mbedtls_pk_init(&own->key);
  expect(mbedtls_x509_crt_parse_file(&own->root, root_file), root_file);
#if MBEDTLS_VERSION_MAJOR < 3
  if (key_file != NULL) expect(mbedtls_pk_parse_keyfile(&own->key, key_file, NULL), key_file);
#else
  expect(psa_crypto_init() == PSA_SUCCESS ? 0 : MBEDTLS_ERR_ERROR_GENERIC_ERROR, "PSA");
  if (key_file != NULL) expect(mbedtls_pk_parse_keyfile(&own->key, key_file, NULL, random_bytes, NULL), key_file);
#endif
}

void load_lists(struct credentials *own, const char *file) {
  expect(mbedtls_x509_crl_parse_file(&own->lists, file), file);
}

/* mbed TLS accepts a certificate whose issuer has no list, so a file from before a new issuer would check nothing. */
static int require_list(void *lists, mbedtls_x509_crt *certificate, int depth, uint32_t *problems) {
  const mbedtls_x509_buf *issuer = &certificate->issuer_raw;
  if (depth > 0) return 0;
  for (const mbedtls_x509_crl *list = lists; list != NULL; list = list->next) {
    if (list->issuer_raw.len == issuer->len && memcmp(list->issuer_raw.p, issuer->p, issuer->len) == 0) return 0;
  }
  *problems |= MBEDTLS_X509_BADCRL_NOT_TRUSTED;
  return 0;
}

void tls_open(struct connection *connection, const struct server *server, struct credentials *own) {
  mbedtls_ssl_config *config = &connection->config;
  mbedtls_ssl_context *tls = &connection->tls;
  mbedtls_net_init(&connection->net);
  mbedtls_ssl_config_init(config);
  mbedtls_ssl_init(tls);
  expect(mbedtls_ssl_config_defaults(config, MBEDTLS_SSL_IS_CLIENT, MBEDTLS_SSL_TRANSPORT_STREAM,
                                     MBEDTLS_SSL_PRESET_DEFAULT),
         "configuration");
  mbedtls_ssl_conf_rng(config, random_bytes, NULL);
  mbedtls_ssl_conf_read_timeout(config, TIMEOUT_MILLISECONDS);
  mbedtls_ssl_conf_ca_chain(config, &own->root, &own->lists);
  if (own->lists.version != 0) mbedtls_ssl_conf_verify(config, require_list, &own->lists);
  if (own->chain.raw.len > 0) expect(mbedtls_ssl_conf_own_cert(config, &own->chain, &own->key), "own certificate");
  expect(mbedtls_ssl_setup(tls, config), "setup");
  expect(mbedtls_ssl_set_hostname(tls, server->name), server->name);
  expect(mbedtls_net_connect(&connection->net, server->address, server->port, MBEDTLS_NET_PROTO_TCP), server->address);
  mbedtls_ssl_set_bio(tls, &connection->net, mbedtls_net_send, NULL, mbedtls_net_recv_timeout);
  int code = mbedtls_ssl_handshake(tls);
  if (code == MBEDTLS_ERR_X509_CERT_VERIFY_FAILED) {
    char text[512];
    mbedtls_x509_crt_verify_info(text, sizeof text, "", mbedtls_ssl_get_verify_result(tls));
    fail(server->name, text);
  }
  expect(code, "handshake");
}

void tls_send(struct connection *connection, const void *bytes, size_t length) {
  for (size_t sent = 0; sent < length;) {
    int count = mbedtls_ssl_write(&connection->tls, (const unsigned char *)bytes + sent, length - sent);
    if (count < 0) expect(count, "send");
    sent += count;
  }
}

size_t tls_receive(struct connection *connection, unsigned char *bytes, size_t capacity) {
  size_t length = 0;
  while (length < capacity) {
    int count = mbedtls_ssl_read(&connection->tls, bytes + length, capacity - length);
    if (count == 0 || count == MBEDTLS_ERR_SSL_PEER_CLOSE_NOTIFY) break;
    /* TLS 1.3 reports this after a session ticket. */
    if (count == MBEDTLS_ERR_SSL_WANT_READ) continue;
    if (count < 0) expect(count, "receive");
    length += count;
  }
  return length;
}

void tls_close(struct connection *connection) {
  mbedtls_ssl_close_notify(&connection->tls);
  mbedtls_net_free(&connection->net);
  mbedtls_ssl_free(&connection->tls);
  mbedtls_ssl_config_free(&connection->config);
}
