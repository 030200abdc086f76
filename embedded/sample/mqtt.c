#include "mqtt.h"

#include <string.h>

/* The longest packet whose length fits into two bytes. */
#define LENGTH_LIMIT 16383

static int send_all(mbedtls_ssl_context *tls, const void *bytes, size_t size) {
  for (size_t sent = 0; sent < size;) {
    const int count = mbedtls_ssl_write(tls, (const uint8_t *)bytes + sent, size - sent);
    if (count < 0) return count;
    sent += (size_t)count;
  }
  return 0;
}

static int expect_packet(mbedtls_ssl_context *tls, const uint8_t wanted[4]) {
  uint8_t packet[4];
  for (size_t size = 0; size < sizeof packet;) {
    const int count = mbedtls_ssl_read(tls, packet + size, sizeof packet - size);
    /* TLS 1.3 reports these after a session ticket. */
    if (count == MBEDTLS_ERR_SSL_WANT_READ || count == MBEDTLS_ERR_SSL_RECEIVED_NEW_SESSION_TICKET) continue;
    if (count <= 0) return count < 0 ? count : MQTT_REFUSED;
    size += (size_t)count;
  }
  return memcmp(packet, wanted, sizeof packet) == 0 ? 0 : MQTT_REFUSED;
}

int mqtt_publish(mbedtls_ssl_context *tls, const char *topic, const uint8_t *payload, size_t size) {
  /* A clean session, a keep-alive of 60 s, and a client identifier that the broker chooses. */
  static const uint8_t connect[] = {0x10, 12, 0, 4, 'M', 'Q', 'T', 'T', 4, 0x02, 0, 60, 0, 0};
  static const uint8_t connack[] = {0x20, 2, 0, 0}, identifier[] = {0, 1}, puback[] = {0x40, 2, 0, 1};
  static const uint8_t disconnect[] = {0xe0, 0};

  const size_t topic_size = strlen(topic), length = 2 + topic_size + sizeof identifier + size;
  if (size > LENGTH_LIMIT || length > LENGTH_LIMIT) return MBEDTLS_ERR_SSL_BAD_INPUT_DATA;
  uint8_t header[5] = {0x32};
  size_t at = 1;
  if (length > 127) header[at++] = (uint8_t)(length | 128);
  header[at++] = (uint8_t)(length > 127 ? length >> 7 : length);
  header[at++] = (uint8_t)(topic_size >> 8);
  header[at++] = (uint8_t)topic_size;

  int error = send_all(tls, connect, sizeof connect);
  if (error == 0) error = expect_packet(tls, connack);
  if (error == 0) error = send_all(tls, header, at);
  if (error == 0) error = send_all(tls, topic, topic_size);
  if (error == 0) error = send_all(tls, identifier, sizeof identifier);
  if (error == 0) error = send_all(tls, payload, size);
  if (error == 0) error = expect_packet(tls, puback);
  return error == 0 ? send_all(tls, disconnect, sizeof disconnect) : error;
}
