/* What the sample needs from a board. qemu/ has it for the emulator; on a real chip, your SDK has each of these. */
#ifndef BOARD_H
#define BOARD_H

#include "swarmkeep_psa.h"

extern const sk_flash board_flash;

/* Keeps counting while the chip sleeps, and never wraps, as a tick of 32 bits would after 49 days. */
uint64_t board_milliseconds(void);
void board_log(const char *format, ...) __attribute__((format(printf, 1, 2)));

/* Reads what the factory has stored under a name, which may be nothing. A zero byte follows it in the buffer. */
sk_bytes board_setting(const char *name, uint8_t *buffer, size_t capacity);

/* Makes the request of an action. The status is 0 if there is no answer, or if it does not fit into the buffer. */
sk_response board_http(const sk_action *request, uint8_t *buffer, size_t capacity);

/* One TCP connection to the MQTT broker. Sending and receiving are callbacks for mbedtls_ssl_set_bio. */
bool board_connect(void);
int board_send(void *context, const unsigned char *data, size_t size);
int board_receive(void *context, unsigned char *buffer, size_t capacity);
void board_disconnect(void);

/* Sends a frame to the neighbour over any radio or bus. The sample's three kinds need no protection. */
void board_transmit(uint8_t kind, sk_bytes content);

typedef struct {
  enum { BOARD_TIMER, BOARD_READING, BOARD_BUTTON, BOARD_FRAME } cause;
  uint8_t kind;     /* of a frame */
  sk_bytes content; /* of a frame or of the sensor's reading, in the buffer */
} board_event;

/* Sleeps until a time or an event. */
board_event board_wait(uint64_t until_ms, uint8_t *buffer, size_t capacity);

#endif
