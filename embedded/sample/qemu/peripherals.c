/* Clock, console, settings, network and radio. The host plays them all, as a modem would the network. */
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include <mbedtls/net_sockets.h>

#include "qemu.h"

static sk_bytes text(const char *string) { return (sk_bytes){(const uint8_t *)string, strlen(string)}; }

uint64_t board_milliseconds(void) {
  uint64_t now = 0;
  host_call("clock", NULL, 0, &now, sizeof now);
  return now;
}

void board_log(const char *format, ...) {
  char line[200];
  va_list values;
  va_start(values, format);
  (void)vsnprintf(line, sizeof line, format, values);
  va_end(values);
  const sk_bytes argument = text(line);
  host_call("log", &argument, 1, NULL, 0);
}

sk_bytes board_setting(const char *name, uint8_t *buffer, size_t capacity) {
  const sk_bytes argument = text(name);
  const size_t size = host_call("setting", &argument, 1, buffer, capacity - 1);
  buffer[size] = 0;
  return (sk_bytes){buffer, size};
}

sk_response board_http(const sk_action *request, uint8_t *buffer, size_t capacity) {
  const sk_bytes arguments[] = {text(request->host), BYTES_OF(request->port), text(request->path), request->body,
                                BYTES_OF(request->timeout_ms)};
  const size_t size = host_call("http", arguments, 5, buffer, capacity);
  uint16_t head[2]; /* the status, and the size of the headers */
  if (size < sizeof head) return (sk_response){0};
  memcpy(head, buffer, sizeof head);
  const size_t body = sizeof head + head[1];
  return (sk_response){head[0], {buffer + sizeof head, head[1]}, {buffer + body, size - body}};
}

bool board_connect(void) {
  uint8_t is_connected = 0;
  host_call("connect", NULL, 0, &is_connected, 1);
  return is_connected != 0;
}

int board_send(void *context, const unsigned char *data, size_t size) {
  (void)context;
  host_call("send", &(sk_bytes){data, size}, 1, NULL, 0);
  return (int)size;
}

int board_receive(void *context, unsigned char *buffer, size_t capacity) {
  (void)context;
  const size_t size = host_call("receive", NULL, 0, buffer, capacity);
  return size > 0 ? (int)size : MBEDTLS_ERR_NET_CONN_RESET;
}

void board_disconnect(void) { host_call("disconnect", NULL, 0, NULL, 0); }

void board_transmit(uint8_t kind, sk_bytes content) {
  const sk_bytes arguments[] = {BYTES_OF(kind), content};
  host_call("transmit", arguments, 2, NULL, 0);
}

board_event board_wait(uint64_t until_ms, uint8_t *buffer, size_t capacity) {
  report_memory();
  const size_t size = host_call("wait", &BYTES_OF(until_ms), 1, buffer, capacity);
  if (size < 2) return (board_event){.cause = BOARD_TIMER};
  return (board_event){buffer[0], buffer[1], {buffer + 2, size - 2}};
}
