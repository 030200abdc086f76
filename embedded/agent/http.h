/*
 * One HTTP/1.1 exchange (RFC 9112) on a connection of its own, without TLS. Redirects are not followed.
 * A function with a `const char *` result returns null, or why it has failed.
 */
#ifndef HTTP_H
#define HTTP_H

#include "swarmkeep.h"

/* In bytes. The first includes the heads of interim answers. */
#define HTTP_HEAD_LIMIT 8192
#define HTTP_FRAMING_LIMIT 8192
#define HTTP_REFUSAL_LIMIT 4096
#define HTTP_LOGIN_LIMIT 512
#define HTTP_HOST_SIZE 256
/* A host, a port and a few words. */
#define HTTP_ADDRESS_SIZE 300

typedef enum { HTTP_INCOMPLETE, HTTP_INVALID, HTTP_COMPLETE } http_progress;

/* ---- http_head.c ---- */

typedef enum { HTTP_BY_CLOSE, HTTP_BY_LENGTH, HTTP_BY_CHUNKS } http_framing;

typedef struct {
  unsigned status;  /* set as soon as the final status line has arrived, even if the rest is invalid */
  sk_bytes headers; /* the lines between the status line and the empty line */
  size_t size;      /* including both, and all interim answers */
  http_framing framing;
  size_t body_size; /* with HTTP_BY_LENGTH, and otherwise 0; SIZE_MAX stands for all greater numbers too */
  bool is_web_page;
} http_head;

/* Parses the start of an answer. */
http_progress http_parse_head(sk_bytes received, http_head *head);

/* ---- http_body.c ---- */

typedef struct {
  http_framing framing;
  unsigned step;
  size_t left;    /* of the body or the chunk */
  size_t framed;  /* the bytes of framing that no content has made up for */
  bool is_in_end; /* a carriage return has arrived */
} http_body;

http_body http_body_begin(const http_head *head);

/*
 * Replaces the next `*size` bytes of a body by the content among them. They may be cut anywhere.
 * A body that ends with the connection is never complete.
 */
http_progress http_body_decode(http_body *it, uint8_t *bytes, size_t *size);

/* ---- http_proxy.c ---- */

typedef struct {
  char host[HTTP_HOST_SIZE];
  uint16_t port;
  char login[HTTP_LOGIN_LIMIT * 4 / 3 + 4]; /* user:password in base64, or empty */
} http_proxy;

/* Parses [http://][user:password@]host[:port][/]. The result never quotes the text. */
const char *http_parse_proxy(const char *text, http_proxy *proxy);

/* Returns whether a destination is on this machine or its link, or in `exceptions`, the value of no_proxy. */
bool http_bypasses_proxy(const char *exceptions, const char *host, uint16_t port);

/* ---- http_connection.c ---- */

typedef struct {
  int socket;        /* or -1 */
  uint64_t deadline; /* by clock_milliseconds */
  unsigned address;  /* its place among the remembered addresses */
} http_connection;

/* Tries the addresses of a host, first the one that has worked last. The resolver has time limits of its own. */
const char *http_connect(http_connection *it, const char *host, uint16_t port);

/* Waits for an event of poll. */
const char *http_await(const http_connection *it, short event);

/* Closes an open connection, and remembers whether its address has answered. */
void http_close(http_connection *it, bool has_answered);

/* ---- http.c ---- */

typedef struct {
  sk_response response; /* the caller releases its body (file_release) */
  const char *failure;  /* why the status is 0 */
  bool is_connected, is_too_long;
  bool is_web_page; /* with the status 200, which no validator sends */
  uint8_t head[HTTP_HEAD_LIMIT];
} http_answer;

/* Takes the content of a list with the status 200, whose response then has no body. */
typedef struct {
  void *context;
  const char *(*begin)(void *context, size_t size); /* 0 if it is unknown */
  const char *(*append)(void *context, const uint8_t *bytes, size_t size);
  uint64_t milliseconds; /* for all of it */
} http_sink;

/* Makes the request of an action, through `proxy` unless that is null. Only a list has a sink. */
void http_exchange(const sk_action *request, const http_proxy *proxy, const http_sink *sink, http_answer *answer);

#endif
