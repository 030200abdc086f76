/*
 * One HTTP/1.1 exchange on a connection of its own, without TLS. An answer needs Content-Length, as those of validators
 * have. Redirects are not followed.
 */
#ifndef HTTP_H
#define HTTP_H

#include "swarmkeep.h"

#define HTTP_HEAD_LIMIT 8192
#define HTTP_REFUSAL_LIMIT 4096

typedef struct {
  char host[256];
  uint16_t port;
} http_address;

typedef struct {
  unsigned status;
  sk_bytes headers; /* the lines between the status line and the empty line */
  size_t size;      /* including both */
  size_t body_size;
} http_head;

typedef enum { HTTP_INCOMPLETE, HTTP_INVALID, HTTP_COMPLETE } http_progress;

/* Parses the start of an answer. */
http_progress http_parse_head(sk_bytes received, http_head *head);

typedef struct {
  sk_response response; /* the caller releases its body (file_release) */
  const char *failure;  /* why the status is 0 */
  bool is_too_long;
  uint8_t head[HTTP_HEAD_LIMIT];
} http_answer;

/* Makes the request of an action, through `proxy` unless its port is 0. The resolver has time limits of its own. */
void http_exchange(const sk_action *request, const http_address *proxy, http_answer *answer);

#endif
