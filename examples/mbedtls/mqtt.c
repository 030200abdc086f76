/* One message by MQTT 3.1.1 with QoS 1. The broker identifies the device by its certificate. */
#include <string.h>

#include "client.h"

/* Longest packet whose length fits into one byte. */
#define MAXIMUM_REMAINING_LENGTH 127

static void expect_packet(struct connection *connection, const unsigned char wanted[4], const char *step) {
  unsigned char packet[4];
  if (tls_receive(connection, packet, 4) != 4 || memcmp(packet, wanted, 4) != 0) fail(step, "refused by the broker");
}

void mqtt_publish(const struct server *broker, struct credentials *own, const char *topic, const char *message) {
  /* Clean session, keep-alive of 60 s, and a client identifier that the broker chooses. */
  static const unsigned char connect[] = {0x10, 12, 0, 4, 'M', 'Q', 'T', 'T', 4, 0x02, 0, 60, 0, 0};
  static const unsigned char connack[] = {0x20, 2, 0, 0}, identifier[] = {0, 1};
  static const unsigned char puback[] = {0x40, 2, 0, 1}, disconnect[] = {0xe0, 0};
  size_t remaining = 2 + strlen(topic) + sizeof identifier + strlen(message);
  if (remaining > MAXIMUM_REMAINING_LENGTH) fail("publish", "topic and message have more than 123 bytes");
  const unsigned char publish[] = {0x32, remaining, 0, strlen(topic)};

  struct connection connection;
  tls_open(&connection, broker, own);
  tls_send(&connection, connect, sizeof connect);
  expect_packet(&connection, connack, "connect");
  tls_send(&connection, publish, sizeof publish);
  tls_send(&connection, topic, strlen(topic));
  tls_send(&connection, identifier, sizeof identifier);
  tls_send(&connection, message, strlen(message));
  expect_packet(&connection, puback, "publish");
  tls_send(&connection, disconnect, sizeof disconnect);
  tls_close(&connection);
}
