/* The peer of peer.h with wolfSSL, without a revocation list. */
#include <wolfssl/options.h>
#include <wolfssl/ssl.h>

#include "peer.h"

static WOLFSSL *tls;
static int is_server;

static void expect(int result, const char *step) {
  if (result == WOLFSSL_SUCCESS) return;
  int code = tls == NULL ? result : wolfSSL_get_error(tls, result);
  fprintf(stderr, "%s: %d %s\n", step, code, wolfSSL_ERR_reason_error_string(code));
  exit(1);
}

static void configure(const struct settings *settings) {
  expect(settings->crl == NULL, "a list is not supported");
  expect(wolfSSL_Init(), "init");
  is_server = settings->is_server;
  WOLFSSL_CTX *context = wolfSSL_CTX_new(is_server ? wolfSSLv23_server_method() : wolfSSLv23_client_method());
  expect(wolfSSL_CTX_load_verify_locations(context, settings->root, NULL), "root");
  wolfSSL_CTX_set_verify(context, WOLFSSL_VERIFY_PEER | WOLFSSL_VERIFY_FAIL_IF_NO_PEER_CERT, NULL);
  if (settings->chain) {
    expect(wolfSSL_CTX_use_certificate_chain_file(context, settings->chain), "chain");
    expect(wolfSSL_CTX_use_PrivateKey_file(context, settings->key, WOLFSSL_FILETYPE_PEM), "key");
  }
  tls = wolfSSL_new(context);
  if (is_server) return;
  expect(wolfSSL_UseSNI(tls, WOLFSSL_SNI_HOST_NAME, settings->name, strlen(settings->name)), "server name");
  expect(wolfSSL_check_domain_name(tls, settings->name), "name");
}

static void shake_hands(int socket) {
  expect(wolfSSL_set_fd(tls, socket), "socket");
  expect(is_server ? wolfSSL_accept(tls) : wolfSSL_connect(tls), "handshake");
}

static void transmit(const unsigned char *bytes, int length) {
  int sent = wolfSSL_write(tls, bytes, length);
  if (sent != length) expect(sent, "write");
}

static int receive(unsigned char *bytes, int capacity) {
  int length = wolfSSL_read(tls, bytes, capacity);
  if (length < 0) expect(length, "read");
  return length;
}

static void finish(void) { wolfSSL_shutdown(tls); }
