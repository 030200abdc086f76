/* A CoAP client over DTLS 1.2 with a pre-shared key: one confirmable request at a time, block-wise in both directions. */
#ifndef COAP_H
#define COAP_H

#include <stddef.h>
#include <stdint.h>

enum { COAP_GET = 1, COAP_POST = 2 };

typedef struct {
  const uint8_t *at;
  size_t length;
} bytes;

/* Returns 0, or an error of mbed TLS. */
int coap_open(const char *host, const char *port, bytes identity, bytes key);

/*
 * Requests /.well-known/est/<name> in the content format `accept`; a body is sent as a PKCS#10 request. `*length` is
 * the room in `into` before, and the length of the response after the call.
 * Returns the response code, such as 403 for 4.03, or -1 without a valid response.
 */
int coap_request(int method, const char *name, bytes body, unsigned accept, uint8_t *into, size_t *length);

void coap_close(void);

#endif
