/* Connects to a host, and remembers which of its addresses work. Each connection resolves the name again. */
#include <errno.h>
#include <netdb.h>
#include <netinet/in.h>
#include <poll.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "clock.h"
#include "http.h"

/* Two addresses for each of the library's 64 servers. The one that was used longest ago makes room. */
#define REMEMBERED_LIMIT 128
#define ATTEMPT_LIMIT 16
#define SERVICE_SIZE 8

static struct {
  uint64_t turn;               /* of its last use, or 0 */
  struct sockaddr_in6 address; /* or a shorter one, with its port */
  bool has_answered;
} remembered[REMEMBERED_LIMIT];
static uint64_t turns;
static int working_family;

static size_t size_of(const struct addrinfo *address) {
  return address->ai_addrlen < sizeof remembered->address ? address->ai_addrlen : sizeof remembered->address;
}

/* Returns the place of an address, or REMEMBERED_LIMIT. */
static unsigned place_of(const struct addrinfo *address) {
  unsigned place = 0;
  while (place < REMEMBERED_LIMIT && memcmp(&remembered[place].address, address->ai_addr, size_of(address)) != 0)
    place++;
  return place;
}

static unsigned remember(const struct addrinfo *address) {
  unsigned place = place_of(address);
  if (place == REMEMBERED_LIMIT) {
    place = 0;
    for (unsigned other = 1; other < REMEMBERED_LIMIT; other++)
      if (remembered[other].turn < remembered[place].turn) place = other;
    memcpy(&remembered[place].address, address->ai_addr, size_of(address));
  }
  remembered[place].turn = ++turns;
  return place;
}

/*
 * The order is: addresses that have answered, the latest first; new ones, first those of the family that has answered
 * last, since a broken route affects all hosts; and those that have failed, the latest last.
 */
static int64_t rank_of(const struct addrinfo *address) {
  unsigned place = place_of(address);
  if (place == REMEMBERED_LIMIT) return address->ai_family == working_family;
  int64_t turn = (int64_t)remembered[place].turn;
  return remembered[place].has_answered ? 1 + turn : -turn;
}

const char *http_await(const http_connection *it, short event) {
  struct pollfd watched = {it->socket, event, 0};
  for (uint64_t now = clock_milliseconds(); now < it->deadline; now = clock_milliseconds())
    if (poll(&watched, 1, (int)(it->deadline - now)) > 0) return NULL;
  return "no answer in time";
}

void http_close(http_connection *it, bool has_answered) {
  if (it->socket >= 0) close(it->socket);
  it->socket = -1;
  remembered[it->address].has_answered = has_answered;
  if (has_answered) working_family = remembered[it->address].address.sin6_family;
}

static const char *connect_to(http_connection *it, const struct addrinfo *address) {
  it->address = remember(address);
  it->socket = socket(address->ai_family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
  if (it->socket < 0) return strerror(errno);
  if (connect(it->socket, address->ai_addr, address->ai_addrlen) != 0 && errno != EINPROGRESS) return strerror(errno);
  const char *failure = http_await(it, POLLOUT);
  int error = 0;
  socklen_t size = sizeof error;
  if (!failure && getsockopt(it->socket, SOL_SOCKET, SO_ERROR, &error, &size) != 0) error = errno;
  return error ? strerror(error) : failure;
}

const char *http_connect(http_connection *it, const char *host, uint16_t port) {
  char service[SERVICE_SIZE];
  (void)snprintf(service, sizeof service, "%u", (unsigned)port);
  struct addrinfo hints = {.ai_socktype = SOCK_STREAM, .ai_flags = AI_NUMERICSERV};
  struct addrinfo *addresses = NULL;
  int error = getaddrinfo(host, service, &hints, &addresses);
  if (error) return gai_strerror(error);
  unsigned left = 0;
  for (const struct addrinfo *address = addresses; address && left < ATTEMPT_LIMIT; address = address->ai_next) left++;
  const char *failure = "the name has no address";
  const uint64_t deadline = it->deadline;
  for (; left > 0 && failure; left--) {
    const struct addrinfo *best = addresses;
    for (const struct addrinfo *other = best->ai_next; other; other = other->ai_next)
      if (rank_of(other) > rank_of(best)) best = other;
    /* A silent address, as on a broken IPv6 route, leaves half of the time to the others. */
    uint64_t now = clock_milliseconds();
    if (left > 1 && now < deadline) it->deadline = (now + deadline) / 2;
    failure = connect_to(it, best);
    it->deadline = deadline;
    if (failure) http_close(it, false);
  }
  freeaddrinfo(addresses);
  return failure;
}
