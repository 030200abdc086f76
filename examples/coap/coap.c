/* Implements coap.h (RFC 7252, RFC 7959, RFC 7925). A port replaces mbedtls_net_*, mbedtls_timing_* and random_bytes. */
#include "coap.h"

#include <string.h>
#include <sys/random.h>

#include <mbedtls/net_sockets.h>
#include <mbedtls/ssl.h>
#include <mbedtls/timing.h>

enum { BLOCK_EXPONENT = 4, BLOCK_SIZE = 16 << BLOCK_EXPONENT, MESSAGE_SIZE = BLOCK_SIZE + 64, MORE = 8 };
enum { CONFIRMABLE = 0x40, ACKNOWLEDGEMENT = 0x60, RESET = 0x70, TOKEN_LENGTH = 2 };
enum { URI_PATH = 11, CONTENT_FORMAT = 12, ACCEPT = 17, BLOCK2 = 23, BLOCK1 = 27, PKCS10 = 286 };
enum { ACK_TIMEOUT_MS = 2000, MAX_RETRANSMIT = 4, SEPARATE_RESPONSE_MS = 90000 };

static mbedtls_net_context net;
static mbedtls_ssl_context ssl;
static mbedtls_ssl_config config;
static mbedtls_timing_delay_context timer;
static uint8_t out[MESSAGE_SIZE], in[MESSAGE_SIZE];
static size_t out_length;
static unsigned last_option;
/* Also the token. Each session is new, so both may start at 0. */
static uint16_t message_id;

static int random_bytes(void *, unsigned char *into, size_t length) {
  return getrandom(into, length, 0) == (ssize_t)length ? 0 : -1;
}

int coap_open(const char *host, const char *port, bytes identity, bytes key) {
  static const int suites[] = {MBEDTLS_TLS_PSK_WITH_AES_128_CCM_8, 0};
  int error;
  mbedtls_net_init(&net);
  mbedtls_ssl_init(&ssl);
  mbedtls_ssl_config_init(&config);
  error = mbedtls_ssl_config_defaults(&config, MBEDTLS_SSL_IS_CLIENT, MBEDTLS_SSL_TRANSPORT_DATAGRAM,
                                      MBEDTLS_SSL_PRESET_DEFAULT);
  mbedtls_ssl_conf_ciphersuites(&config, suites);
  mbedtls_ssl_conf_rng(&config, random_bytes, NULL);
  if (error || (error = mbedtls_ssl_conf_psk(&config, key.at, key.length, identity.at, identity.length)) ||
      (error = mbedtls_ssl_setup(&ssl, &config)) || (error = mbedtls_net_connect(&net, host, port, MBEDTLS_NET_PROTO_UDP))) {
    return error;
  }
  mbedtls_ssl_set_bio(&ssl, &net, mbedtls_net_send, NULL, mbedtls_net_recv_timeout);
  mbedtls_ssl_set_timer_cb(&ssl, &timer, mbedtls_timing_set_delay, mbedtls_timing_get_delay);
  while ((error = mbedtls_ssl_handshake(&ssl)) == MBEDTLS_ERR_SSL_WANT_READ) continue;
  return error;
}

void coap_close(void) {
  mbedtls_ssl_close_notify(&ssl);
  mbedtls_ssl_free(&ssl);
  mbedtls_ssl_config_free(&config);
  mbedtls_net_free(&net);
}

static void put(const void *content, size_t length) {
  memcpy(out + out_length, content, length);
  out_length += length;
}

/* The options of this client are less than 13 apart, and shorter than 13 bytes, so one byte describes each. */
static void put_option(unsigned number, const void *value, size_t length) {
  out[out_length++] = (number - last_option) << 4 | length;
  last_option = number;
  put(value, length);
}

static void put_number(unsigned number, unsigned value) {
  const uint8_t encoded[] = {value >> 8, value};
  size_t length = (value > 0) + (value > 0xff);
  put_option(number, encoded + 2 - length, length);
}

/* Sends `out` until it is acknowledged. Returns the length of its response in `in`, or -1. */
static int exchange(void) {
  uint8_t jitter = 0;
  random_bytes(NULL, &jitter, 1);
  uint32_t timeout = ACK_TIMEOUT_MS + 3 * jitter;
  int retransmissions = 0;
  if (mbedtls_ssl_write(&ssl, out, out_length) < 0) return -1;
  for (;;) {
    mbedtls_ssl_conf_read_timeout(&config, timeout);
    int length = mbedtls_ssl_read(&ssl, in, sizeof in);
    if (length == MBEDTLS_ERR_SSL_WANT_READ) continue;
    if (length == MBEDTLS_ERR_SSL_TIMEOUT && retransmissions++ < MAX_RETRANSMIT) {
      timeout *= 2;
      if (mbedtls_ssl_write(&ssl, out, out_length) < 0) return -1;
      continue;
    }
    if (length < 4 || mbedtls_ssl_get_bytes_avail(&ssl) > 0) return -1;
    int type = in[0] & 0xf0, has_same_id = memcmp(in + 2, out + 2, 2) == 0;
    if (type == CONFIRMABLE) mbedtls_ssl_write(&ssl, (const uint8_t[]){ACKNOWLEDGEMENT, 0, in[2], in[3]}, 4);
    if (type == RESET && has_same_id) return -1;
    if (type == ACKNOWLEDGEMENT && has_same_id && in[1] == 0) {
      timeout = SEPARATE_RESPONSE_MS;
      retransmissions = MAX_RETRANSMIT;
    } else if ((in[0] & 15) == TOKEN_LENGTH && length >= 4 + TOKEN_LENGTH && memcmp(in + 4, out + 4, TOKEN_LENGTH) == 0) {
      return length;
    }
  }
}

/* Reads an option's delta or length. Two extension bytes, which no response of a gateway has, are an error: -1. */
static int extended(int nibble, const uint8_t **at, const uint8_t *end) {
  return nibble < 13 ? nibble : nibble == 13 && *at < end ? 13 + *(*at)++ : -1;
}

/* Finds Block2 and the payload of the response. Returns 0, or -1 if it is malformed. */
static int read_response(size_t length, uint32_t *block2, bytes *payload) {
  const uint8_t *at = in + 4 + TOKEN_LENGTH, *end = in + length;
  for (int number = 0; at < end && *at != 0xff;) {
    int first = *at++, delta = extended(first >> 4, &at, end), size = extended(first & 15, &at, end);
    if (delta < 0 || size < 0 || size > end - at) return -1;
    for (number += delta; size > 0; size--, at++) {
      if (number == BLOCK2) *block2 = *block2 << 8 | *at;
    }
  }
  if (at < end) at++;
  *payload = (bytes){at, end - at};
  return 0;
}

int coap_request(int method, const char *name, bytes body, unsigned accept, uint8_t *into, size_t *length) {
  size_t room = *length, sent = 0;
  for (*length = 0;;) {
    size_t part = body.length - sent > BLOCK_SIZE ? BLOCK_SIZE : body.length - sent;
    int has_more = sent + part < body.length;
    message_id++;
    out_length = last_option = 0;
    put((const uint8_t[]){CONFIRMABLE | TOKEN_LENGTH, method, message_id >> 8, message_id, message_id >> 8, message_id}, 6);
    put_option(URI_PATH, ".well-known", 11);
    put_option(URI_PATH, "est", 3);
    put_option(URI_PATH, name, strlen(name));
    if (part > 0) put_number(CONTENT_FORMAT, PKCS10);
    put_number(ACCEPT, accept);
    if (!has_more) put_number(BLOCK2, *length / BLOCK_SIZE << 4 | BLOCK_EXPONENT);
    if (part > 0) {
      put_number(BLOCK1, sent / BLOCK_SIZE << 4 | (has_more ? MORE : 0) | BLOCK_EXPONENT);
      put("\xff", 1);
      put(body.at + sent, part);
      sent += part;
    }

    uint32_t block2 = 0;
    bytes payload;
    int received = exchange();
    if (received < 0 || read_response(received, &block2, &payload) != 0) return -1;
    int code = 100 * (in[1] >> 5) + (in[1] & 31);
    if (code == 231 && has_more) continue;
    if (code >= 400) *length = 0;
    if (payload.length > room - *length || (block2 >> 4) * BLOCK_SIZE != *length) return -1;
    memcpy(into + *length, payload.at, payload.length);
    *length += payload.length;
    if (!(block2 & MORE)) return code;
    if (payload.length != BLOCK_SIZE) return -1;
  }
}
