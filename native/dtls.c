/*
 * The record and handshake layer of a DTLS 1.2 server with pre-shared keys (RFC 6347, RFC 7925), on mbed TLS 2.28 or 3.
 * It has no socket, file or timer: src/coap/dtls/server.ts owns them, and decides which sessions exist.
 *
 * Commands arrive on the standard input, events leave on the standard output, both as
 *
 *     u8 kind | u16 slot | u16 length | content
 *
 * The event IDENTITY is answered with the 32 bytes of a key on descriptor 3. OPEN has the longest record that the
 * client accepts, as u16. Each BEGIN leads to exactly one CLOSED.
 */
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <mbedtls/ctr_drbg.h>
#include <mbedtls/entropy.h>
#include <mbedtls/platform_util.h>
#include <mbedtls/ssl.h>
#include <mbedtls/ssl_cookie.h>
#include <mbedtls/version.h>
#if MBEDTLS_VERSION_MAJOR >= 3
#include <psa/crypto.h>
#endif

/* These numbers are also in src/coap/dtls/engine.ts. */
enum { VERSION = 1, SLOTS = 2048, KEY_LENGTH = 32, PEER_LENGTH = 64 };
enum { BEGIN, RECEIVE, SEND, CLOSE, DROP };
enum { READY, DATAGRAM, ACCEPTED, IDENTITY, OPEN, DATA, CLOSED };

/* In the order of preference. The last one is mandatory for CoAP (RFC 7252, section 9.1.3.1). */
static const int SUITES[] = {MBEDTLS_TLS_ECDHE_PSK_WITH_CHACHA20_POLY1305_SHA256, MBEDTLS_TLS_PSK_WITH_AES_128_GCM_SHA256,
                             MBEDTLS_TLS_PSK_WITH_AES_128_CCM, MBEDTLS_TLS_PSK_WITH_AES_128_CCM_8, 0};

static struct session {
  mbedtls_ssl_context ssl;
  int is_used, is_open, has_sent;
} sessions[SLOTS];

static mbedtls_ssl_config config;
static FILE *keys;
/* The slot of the current command, and its datagram until mbed TLS has read it. */
static unsigned slot;
static const uint8_t *unread;
static size_t unread_length;

static void emit(int kind, const uint8_t *content, size_t length) {
  const uint8_t header[] = {kind, slot >> 8, slot, length >> 8, length};
  fwrite(header, 1, sizeof header, stdout);
  if (length > 0) fwrite(content, 1, length, stdout);
}

static int send_datagram(void *session, const uint8_t *datagram, size_t length) {
  ((struct session *)session)->has_sent = 1;
  emit(DATAGRAM, datagram, length);
  return (int)length;
}

static int receive_datagram(void *session, uint8_t *into, size_t room) {
  size_t length = unread_length;
  unread_length = 0;
  if (length == 0 || length > room) return MBEDTLS_ERR_SSL_WANT_READ;
  memcpy(into, unread, length);
  return (int)length;
}

static int find_key(void *unused, mbedtls_ssl_context *ssl, const uint8_t *identity, size_t length) {
  uint8_t key[KEY_LENGTH];
  emit(IDENTITY, identity, length);
  if (fflush(stdout) != 0 || fread(key, sizeof key, 1, keys) != 1) exit(1);
  int result = mbedtls_ssl_set_hs_psk(ssl, key, sizeof key);
  mbedtls_platform_zeroize(key, sizeof key);
  return result;
}

/* No timer ever expires: a flight is sent again when the client repeats its own. */
static void set_timer(void *unused, uint32_t intermediate, uint32_t final) {}
static int get_timer(void *unused) { return 0; }

static void end(struct session *session) {
  mbedtls_ssl_free(&session->ssl);
  memset(session, 0, sizeof *session);
  emit(CLOSED, NULL, 0);
}

static void receive(struct session *session, const uint8_t *datagram, size_t length) {
  static uint8_t data[16384];
  int result = 0;
  unread = datagram;
  unread_length = length;
  if (!session->is_open && (result = mbedtls_ssl_handshake(&session->ssl)) == 0) {
    int room = mbedtls_ssl_get_max_out_record_payload(&session->ssl);
    session->is_open = 1;
    emit(OPEN, (const uint8_t[]){room >> 8, room}, 2);
  }
  if (session->is_open) {
    while ((result = mbedtls_ssl_read(&session->ssl, data, sizeof data)) > 0) emit(DATA, data, result);
  }
  unread_length = 0;
  if (result != MBEDTLS_ERR_SSL_WANT_READ) end(session);
}

/* A hello without the cookie of its address gets a HelloVerifyRequest, and leaves no state. */
static void begin(struct session *session, const uint8_t *peer, const uint8_t *hello, size_t length) {
  mbedtls_ssl_init(&session->ssl);
  session->is_used = 1;
  if (mbedtls_ssl_setup(&session->ssl, &config) == 0 &&
      mbedtls_ssl_set_client_transport_id(&session->ssl, peer, PEER_LENGTH) == 0) {
    mbedtls_ssl_set_bio(&session->ssl, session, send_datagram, receive_datagram, NULL);
    mbedtls_ssl_set_timer_cb(&session->ssl, NULL, set_timer, get_timer);
    receive(session, hello, length);
  }
  if (!session->is_used) return;
  if (session->has_sent) emit(ACCEPTED, NULL, 0);
  else end(session);
}

static int configure(void) {
  static mbedtls_entropy_context entropy;
  static mbedtls_ctr_drbg_context random;
  static mbedtls_ssl_cookie_ctx cookies;
  mbedtls_entropy_init(&entropy);
  mbedtls_ctr_drbg_init(&random);
  mbedtls_ssl_cookie_init(&cookies);
  mbedtls_ssl_config_init(&config);
  if (mbedtls_ctr_drbg_seed(&random, mbedtls_entropy_func, &entropy, NULL, 0) != 0 ||
      mbedtls_ssl_cookie_setup(&cookies, mbedtls_ctr_drbg_random, &random) != 0 ||
      mbedtls_ssl_config_defaults(&config, MBEDTLS_SSL_IS_SERVER, MBEDTLS_SSL_TRANSPORT_DATAGRAM,
                                  MBEDTLS_SSL_PRESET_DEFAULT) != 0) {
    return 0;
  }
#if MBEDTLS_VERSION_MAJOR >= 3
  if (psa_crypto_init() != PSA_SUCCESS) return 0;
#else
  mbedtls_ssl_conf_min_version(&config, MBEDTLS_SSL_MAJOR_VERSION_3, MBEDTLS_SSL_MINOR_VERSION_3);
#endif
  mbedtls_ssl_conf_rng(&config, mbedtls_ctr_drbg_random, &random);
  mbedtls_ssl_conf_dtls_cookies(&config, mbedtls_ssl_cookie_write, mbedtls_ssl_cookie_check, &cookies);
  mbedtls_ssl_conf_ciphersuites(&config, SUITES);
  mbedtls_ssl_conf_psk_cb(&config, find_key, NULL);
  /* Unbuffered, so that no key stays in a buffer of the C library. */
  return (keys = fdopen(3, "rb")) != NULL && setvbuf(keys, NULL, _IONBF, 0) == 0;
}

int main(void) {
  static uint8_t header[5], content[65535];
  if (!configure()) return 1;
  emit(READY, (const uint8_t[]){VERSION}, 1);
  while (fflush(stdout) == 0 && fread(header, sizeof header, 1, stdin) == 1) {
    size_t length = header[3] << 8 | header[4];
    slot = header[1] << 8 | header[2];
    if (slot >= SLOTS || fread(content, 1, length, stdin) != length) return 1;
    struct session *session = &sessions[slot];
    if (header[0] == BEGIN) {
      if (session->is_used || length < PEER_LENGTH) return 1;
      begin(session, content, content + PEER_LENGTH, length - PEER_LENGTH);
    } else if (!session->is_used) {
      continue; /* The command crossed the event CLOSED. */
    } else if (header[0] == RECEIVE) {
      receive(session, content, length);
    } else if (header[0] == SEND) {
      if (session->is_open) mbedtls_ssl_write(&session->ssl, content, length);
    } else {
      if (header[0] == CLOSE && session->is_open) mbedtls_ssl_close_notify(&session->ssl);
      end(session);
    }
  }
  return 0;
}
