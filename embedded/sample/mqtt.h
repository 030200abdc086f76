/* Stands in for your MQTT library: one message by MQTT 3.1.1. */
#ifndef MQTT_H
#define MQTT_H

#include <mbedtls/ssl.h>

/* The broker has refused the login, or has closed the connection. The errors of mbed TLS are negative. */
#define MQTT_REFUSED 1

/*
 * Completes the handshake, logs in by the certificate, publishes with QoS 1, and logs out. The callbacks of `tls` must
 * block. The topic and the payload have at most 16,379 bytes together. Returns 0 when the broker has acknowledged the
 * message, which it also does for a topic that it denies.
 */
int mqtt_publish(mbedtls_ssl_context *tls, const char *topic, const uint8_t *payload, size_t size);

#endif
