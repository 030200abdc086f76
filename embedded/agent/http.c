#include "http.h"

#include <errno.h>
#include <netdb.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "clock.h"

#define LIST_MILLISECONDS 600000

/* A function with a `const char *` result returns null, or why it has failed. */

typedef struct {
  int socket;
  uint64_t deadline;
} connection;

static uint64_t earlier(uint64_t one, uint64_t other) { return one < other ? one : other; }

static const char *await(const connection *it, short event) {
  struct pollfd watched = {it->socket, event, 0};
  for (uint64_t now = clock_milliseconds(); now < it->deadline; now = clock_milliseconds())
    if (poll(&watched, 1, (int)(it->deadline - now)) > 0) return NULL;
  return "no answer in time";
}

static const char *connect_to_address(connection *it, const struct addrinfo *address) {
  it->socket = socket(address->ai_family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
  if (it->socket < 0) return strerror(errno);
  if (connect(it->socket, address->ai_addr, address->ai_addrlen) != 0 && errno != EINPROGRESS) return strerror(errno);
  const char *failure = await(it, POLLOUT);
  int error = 0;
  socklen_t size = sizeof error;
  if (!failure && getsockopt(it->socket, SOL_SOCKET, SO_ERROR, &error, &size) != 0) error = errno;
  return error ? strerror(error) : failure;
}

static const char *connect_to_host(connection *it, const char *host, uint16_t port) {
  char service[8];
  (void)snprintf(service, sizeof service, "%u", (unsigned)port);
  struct addrinfo hints = {.ai_socktype = SOCK_STREAM, .ai_flags = AI_NUMERICSERV};
  struct addrinfo *addresses = NULL;
  int error = getaddrinfo(host, service, &hints, &addresses);
  if (error) return gai_strerror(error);
  const char *failure = "the name has no address";
  for (const struct addrinfo *address = addresses; address && failure; address = address->ai_next) {
    if (it->socket >= 0) close(it->socket);
    /* A silent address, as on a broken IPv6 route, leaves half of the time to the others. */
    uint64_t now = clock_milliseconds();
    connection attempt = {-1, address->ai_next && now < it->deadline ? (now + it->deadline) / 2 : it->deadline};
    failure = connect_to_address(&attempt, address);
    it->socket = attempt.socket;
  }
  freeaddrinfo(addresses);
  return failure;
}

static const char *send_all(const connection *it, const void *bytes, size_t size, int flags) {
  for (size_t done = 0; done < size;) {
    const char *failure = await(it, POLLOUT);
    if (failure) return failure;
    ssize_t count = send(it->socket, (const char *)bytes + done, size - done, flags | MSG_NOSIGNAL);
    if (count < 0) return strerror(errno);
    done += (size_t)count;
  }
  return NULL;
}

static const char *send_request(const connection *it, const sk_action *request, bool is_proxied) {
  for (const char *letter = request->host; *letter; letter++)
    if (*letter <= ' ') return "the address is invalid";
  bool is_ipv6 = strchr(request->host, ':') != NULL;
  bool is_post = request->body.size > 0;
  char authority[300];
  char body_headers[80] = "";
  char head[1024];
  (void)snprintf(authority, sizeof authority, is_ipv6 ? "[%s]:%u" : "%s:%u", request->host, (unsigned)request->port);
  if (is_post)
    (void)snprintf(body_headers, sizeof body_headers, "content-type: application/cbor\r\ncontent-length: %zu\r\n",
                   request->body.size);
  int size = snprintf(head, sizeof head, "%s %s%s%s HTTP/1.1\r\nhost: %s\r\nconnection: close\r\n%s\r\n",
                      is_post ? "POST" : "GET", is_proxied ? "http://" : "", is_proxied ? authority : "", request->path,
                      authority, body_headers);
  if (size < 0 || (size_t)size >= sizeof head) return "the address is too long";
  /* MSG_MORE puts head and body into one packet. */
  const char *failure = send_all(it, head, (size_t)size, is_post ? MSG_MORE : 0);
  return failure ? failure : send_all(it, request->body.data, request->body.size, 0);
}

/* Appends at least one byte to the `*size` bytes in `out`. */
static const char *receive(const connection *it, uint8_t *out, size_t *size, size_t limit) {
  const char *failure = await(it, POLLIN);
  if (failure) return failure;
  ssize_t count = recv(it->socket, out + *size, limit - *size, 0);
  if (count <= 0) return count < 0 ? strerror(errno) : "the connection was closed before the end of an answer";
  *size += (size_t)count;
  return NULL;
}

/* Each byte of a list earns a millisecond, which cannot be saved up. So a slow link succeeds, and a trickle does not.
 */
static const char *receive_body(connection *it, const sk_action *request, uint8_t *body, size_t size, size_t total) {
  uint64_t end = clock_milliseconds() + LIST_MILLISECONDS;
  while (size < total) {
    size_t before = size;
    const char *failure = receive(it, body, &size, total);
    if (failure) return failure;
    if (!request->is_list) continue;
    it->deadline = earlier(earlier(it->deadline + (size - before), clock_milliseconds() + request->timeout_ms), end);
  }
  return NULL;
}

static const char *receive_answer(connection *it, const sk_action *request, http_answer *answer) {
  http_head head;
  size_t size = 0;
  http_progress progress = HTTP_INCOMPLETE;
  while (progress == HTTP_INCOMPLETE) {
    const char *failure = receive(it, answer->head, &size, HTTP_HEAD_LIMIT);
    if (failure) return failure;
    progress = http_parse_head((sk_bytes){answer->head, size}, &head);
  }
  if (progress == HTTP_INVALID) return "the answer is not HTTP with a Content-Length and at most 8 kB of headers";
  /* Only the status of a longer error page matters. */
  if (head.status != 200 && head.body_size > HTTP_REFUSAL_LIMIT) head.body_size = 0;
  answer->is_too_long = head.status == 200 && head.body_size > request->answer_limit;
  if (answer->is_too_long) return "the answer is too long";

  uint8_t *body = calloc(head.body_size + 1, 1);
  if (!body) return "the answer does not fit into memory";
  size = size - head.size < head.body_size ? size - head.size : head.body_size;
  memcpy(body, answer->head + head.size, size);
  const char *failure = receive_body(it, request, body, size, head.body_size);
  if (failure) free(body);
  else answer->response = (sk_response){head.status, head.headers, {body, head.body_size}};
  return failure;
}

void http_exchange(const sk_action *request, const http_address *proxy, http_answer *answer) {
  answer->response = (sk_response){0};
  answer->is_too_long = false;
  connection it = {-1, clock_milliseconds() + request->timeout_ms};
  const char *failure =
      proxy->port ? connect_to_host(&it, proxy->host, proxy->port) : connect_to_host(&it, request->host, request->port);
  /* The system's texts for errors are never null, but its headers do not say so. */
  if (!failure) failure = it.socket < 0 ? "no socket" : send_request(&it, request, proxy->port != 0);
  answer->failure = failure ? failure : receive_answer(&it, request, answer);
  if (it.socket >= 0) close(it.socket);
}
