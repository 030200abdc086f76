/* The peer of peer.h with mbed TLS 2.28 or 3. */
#include <mbedtls/ctr_drbg.h>
#include <mbedtls/entropy.h>
#include <mbedtls/error.h>
#include <mbedtls/net_sockets.h>
#include <mbedtls/ssl.h>
#include <mbedtls/version.h>

#include "peer.h"

/* Static, and so zero, which is all that their init functions do without threads. */
static mbedtls_x509_crt root, chain;
static mbedtls_x509_crl crl;
static mbedtls_pk_context key;
static mbedtls_ssl_config config;
static mbedtls_ssl_context tls;
static mbedtls_net_context net;
static mbedtls_entropy_context entropy;
static mbedtls_ctr_drbg_context generator;

/* A positive code is the number of certificates that could not be parsed. */
static void expect(int code, const char *step) {
  char text[512];
  if (code == 0) return;
  if (code == MBEDTLS_ERR_X509_CERT_VERIFY_FAILED)
    mbedtls_x509_crt_verify_info(text, sizeof text, "", mbedtls_ssl_get_verify_result(&tls));
  else if (code > 0) snprintf(text, sizeof text, "%d certificates cannot be parsed", code);
  else mbedtls_strerror(code, text, sizeof text);
  fprintf(stderr, "%s: %s\n", step, text);
  exit(1);
}

static void configure(const struct settings *settings) {
  mbedtls_entropy_init(&entropy);
  mbedtls_ctr_drbg_init(&generator);
  expect(mbedtls_ctr_drbg_seed(&generator, mbedtls_entropy_func, &entropy, NULL, 0), "seed");
  int role = settings->is_server ? MBEDTLS_SSL_IS_SERVER : MBEDTLS_SSL_IS_CLIENT;
  expect(mbedtls_ssl_config_defaults(&config, role, MBEDTLS_SSL_TRANSPORT_STREAM, MBEDTLS_SSL_PRESET_DEFAULT), "defaults");
  mbedtls_ssl_conf_rng(&config, mbedtls_ctr_drbg_random, &generator);
  mbedtls_ssl_conf_authmode(&config, MBEDTLS_SSL_VERIFY_REQUIRED);
  expect(mbedtls_x509_crt_parse_file(&root, settings->root), "root");
  if (settings->crl) expect(mbedtls_x509_crl_parse_file(&crl, settings->crl), "list");
  mbedtls_ssl_conf_ca_chain(&config, &root, settings->crl ? &crl : NULL);
  if (settings->chain) {
    expect(mbedtls_x509_crt_parse_file(&chain, settings->chain), "chain");
#if MBEDTLS_VERSION_MAJOR < 3
    expect(mbedtls_pk_parse_keyfile(&key, settings->key, NULL), "key");
#else
    expect(mbedtls_pk_parse_keyfile(&key, settings->key, NULL, mbedtls_ctr_drbg_random, &generator), "key");
#endif
    expect(mbedtls_ssl_conf_own_cert(&config, &chain, &key), "own certificate");
  }
  expect(mbedtls_ssl_setup(&tls, &config), "setup");
  if (!settings->is_server) expect(mbedtls_ssl_set_hostname(&tls, settings->name), "name");
}

static void shake_hands(int socket) {
  net.fd = socket;
  mbedtls_ssl_set_bio(&tls, &net, mbedtls_net_send, mbedtls_net_recv, NULL);
  expect(mbedtls_ssl_handshake(&tls), "handshake");
}

static void transmit(const unsigned char *bytes, int length) {
  for (int sent; length > 0; bytes += sent, length -= sent)
    if ((sent = mbedtls_ssl_write(&tls, bytes, length)) < 0) expect(sent, "write");
}

static int receive(unsigned char *bytes, int capacity) {
  int length = mbedtls_ssl_read(&tls, bytes, capacity);
  if (length == MBEDTLS_ERR_SSL_PEER_CLOSE_NOTIFY) return 0;
  if (length < 0) expect(length, "read");
  return length;
}

static void finish(void) { mbedtls_ssl_close_notify(&tls); }
