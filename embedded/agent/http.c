#include "http.h"

#include <errno.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>

#include "clock.h"

#define BLOCK_SIZE HTTP_HEAD_LIMIT
#define REQUEST_HEAD_SIZE 1024
#define BODY_HEADERS_SIZE 80
#define STATUS_OK 200

static const char CLOSED[] = "the connection was closed before the end of an answer";
static const char TOO_LONG[] = "the answer is too long";

static uint64_t least(uint64_t one, uint64_t other) { return one < other ? one : other; }

/* ---- The request ---- */

static const char *send_all(const http_connection *it, const void *bytes, size_t size, int flags) {
  for (size_t done = 0; done < size;) {
    const char *failure = http_await(it, POLLOUT);
    if (failure) return failure;
    ssize_t count = send(it->socket, (const char *)bytes + done, size - done, flags | MSG_NOSIGNAL);
    if (count < 0) return strerror(errno);
    done += (size_t)count;
  }
  return NULL;
}

static const char *send_request(const http_connection *it, const sk_action *request, const http_proxy *proxy) {
  for (const char *letter = request->host; *letter; letter++)
    if (*letter <= ' ') return "the address is invalid";
  bool is_ipv6 = strchr(request->host, ':') != NULL;
  bool is_post = request->body.size > 0;
  const char *login = proxy ? proxy->login : "";
  char authority[HTTP_ADDRESS_SIZE];
  char body_headers[BODY_HEADERS_SIZE] = "";
  char head[REQUEST_HEAD_SIZE + sizeof proxy->login];
  (void)snprintf(authority, sizeof authority, is_ipv6 ? "[%s]:%u" : "%s:%u", request->host, (unsigned)request->port);
  if (is_post)
    (void)snprintf(body_headers, sizeof body_headers, "content-type: application/cbor\r\ncontent-length: %zu\r\n",
                   request->body.size);
  int size = snprintf(head, sizeof head, "%s %s%s%s HTTP/1.1\r\nhost: %s\r\nconnection: close%s%s\r\n%s\r\n",
                      is_post ? "POST" : "GET", proxy ? "http://" : "", proxy ? authority : "", request->path,
                      authority, *login ? "\r\nproxy-authorization: Basic " : "", login, body_headers);
  if (size < 0 || (size_t)size >= sizeof head) return "the address is too long";
  /* MSG_MORE puts head and body into one packet. */
  const char *failure = send_all(it, head, (size_t)size, is_post ? MSG_MORE : 0);
  return failure ? failure : send_all(it, request->body.data, request->body.size, 0);
}

/* ---- The answer's content ---- */

typedef struct {
  uint8_t *data; /* on the heap */
  size_t size, room;
  size_t limit;
  const http_sink *sink; /* if there is one, it has the data */
} content;

static const char *reserve(content *it, size_t room) {
  uint8_t *data = realloc(it->data, room + 1);
  if (!data) return "the answer does not fit into memory";
  it->data = data;
  it->room = room;
  return NULL;
}

static const char *append(content *it, const uint8_t *bytes, size_t size) {
  if (size > it->limit - it->size) return TOO_LONG;
  size_t needed = it->size + size;
  if (it->sink) {
    it->size = needed;
    return it->sink->append(it->sink->context, bytes, size);
  }
  const char *failure = needed > it->room ? reserve(it, (size_t)least(needed + needed / 2, it->limit)) : NULL;
  if (failure) return failure;
  memcpy(it->data + it->size, bytes, size);
  it->size = needed;
  return NULL;
}

/* ---- The answer ---- */

/* Appends at least one byte to the `*size` bytes in `out`. */
static const char *receive(const http_connection *it, uint8_t *out, size_t *size, size_t limit) {
  const char *failure = http_await(it, POLLIN);
  if (failure) return failure;
  ssize_t count = recv(it->socket, out + *size, limit - *size, 0);
  if (count <= 0) return count < 0 ? strerror(errno) : CLOSED;
  *size += (size_t)count;
  return NULL;
}

static const char *receive_head(const http_connection *it, uint8_t *out, size_t *size, http_head *head) {
  http_progress progress = HTTP_INCOMPLETE;
  while (progress == HTTP_INCOMPLETE) {
    const char *failure = receive(it, out, size, HTTP_HEAD_LIMIT);
    if (failure) return failure;
    progress = http_parse_head((sk_bytes){out, *size}, head);
  }
  return progress == HTTP_INVALID ? "the answer is not HTTP with a valid length and at most 8 kB of headers" : NULL;
}

/* `start` has arrived together with the head. */
static const char *receive_body(http_connection *it, const sk_action *request, const http_head *head, sk_bytes start,
                                content *out) {
  uint64_t end = clock_milliseconds() + (out->sink ? out->sink->milliseconds : 0);
  http_body body = http_body_begin(head);
  uint8_t block[BLOCK_SIZE];
  memcpy(block, start.data, start.size);
  for (size_t size = start.size;;) {
    http_progress progress = http_body_decode(&body, block, &size);
    if (progress == HTTP_INVALID) return "the answer has invalid chunks";
    const char *failure = append(out, block, size);
    if (failure || progress == HTTP_COMPLETE) return failure;
    /* Each byte of a list earns a millisecond, which cannot be saved up. So a slow link succeeds, but no trickle. */
    if (out->sink) it->deadline = least(least(it->deadline + size, clock_milliseconds() + request->timeout_ms), end);
    size = 0;
    failure = receive(it, block, &size, sizeof block);
    /* Where the close is the only end, the library notices a cut, since it verifies the content. */
    if (failure) return failure == CLOSED && head->framing == HTTP_BY_CLOSE ? NULL : failure;
  }
}

static const char *receive_answer(http_connection *it, const sk_action *request, const http_sink *sink, http_head *head,
                                  http_answer *answer) {
  size_t size = 0;
  const char *failure = receive_head(it, answer->head, &size, head);
  bool is_refusal = head->status != 0 && head->status != STATUS_OK;
  content body = {.limit = is_refusal ? HTTP_REFUSAL_LIMIT : request->answer_limit, .sink = is_refusal ? NULL : sink};
  if (!failure && (head->body_size > body.limit || (is_refusal && head->is_web_page))) failure = TOO_LONG;
  if (!failure) failure = body.sink ? sink->begin(sink->context, head->body_size) : reserve(&body, head->body_size);
  if (!failure)
    failure = receive_body(it, request, head, (sk_bytes){answer->head + head->size, size - head->size}, &body);
  if (!failure) {
    answer->response = (sk_response){head->status, head->headers, {body.data, body.data ? body.size : 0}};
    return NULL;
  }
  free(body.data);
  if (!is_refusal) return failure;
  /* Only the status of a long, cut or odd error page matters. */
  answer->response = (sk_response){head->status, head->headers, {NULL, 0}};
  return NULL;
}

void http_exchange(const sk_action *request, const http_proxy *proxy, const http_sink *sink, http_answer *answer) {
  answer->response = (sk_response){0};
  http_connection it = {.socket = -1, .deadline = clock_milliseconds() + request->timeout_ms};
  http_head head = {0};
  answer->failure =
      proxy ? http_connect(&it, proxy->host, proxy->port) : http_connect(&it, request->host, request->port);
  answer->is_connected = it.socket >= 0;
  if (answer->is_connected) {
    const char *failure = send_request(&it, request, proxy);
    answer->failure = failure ? failure : receive_answer(&it, request, sink, &head, answer);
    http_close(&it, head.status != 0);
  }
  answer->is_web_page = head.status == STATUS_OK && head.is_web_page;
  answer->is_too_long = answer->failure == TOO_LONG && !answer->is_web_page;
}
