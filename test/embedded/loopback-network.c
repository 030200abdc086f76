/*
 * Preloaded into swarmkeep-lite before quick-clock.c, sends every connection to SERVER_PORT on loopback.
 * Each host but unknown.example has an IPv6 and an IPv4 address. Each attempt is logged as "connect HOST FAMILY".
 * SILENT has a letter for each attempt, whose last one goes on: the family, 4 or 6, that takes the whole time.
 * With BYTE_BY_BYTE, answers arrive that way.
 */
#define _GNU_SOURCE
#include <arpa/inet.h>
#include <dlfcn.h>
#include <netdb.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#define NEXT(name) ((__typeof__(&name))dlsym(RTLD_NEXT, #name))
#define HOST_LIMIT 32

static char hosts[HOST_LIMIT][256];
static size_t host, attempts;
static int is_silent;
static time_t waited;

int getaddrinfo(const char *name, const char *service, const struct addrinfo *hints, struct addrinfo **found) {
  static struct sockaddr_in four = {.sin_family = AF_INET};
  static struct sockaddr_in6 six = {.sin6_family = AF_INET6};
  static struct addrinfo second = {.ai_family = AF_INET, .ai_addr = (void *)&four, .ai_addrlen = sizeof four};
  static struct addrinfo first = {
      .ai_family = AF_INET6, .ai_addr = (void *)&six, .ai_addrlen = sizeof six, .ai_next = &second};
  if (!strcmp(name, "unknown.example")) return EAI_NONAME;
  for (host = 0; *hosts[host] && strcmp(hosts[host], name);) host++;
  snprintf(hosts[host], sizeof *hosts, "%s", name);
  four.sin_addr.s_addr = six.sin6_addr.s6_addr[15] = host;
  *found = &first;
  return 0;
}

void freeaddrinfo(struct addrinfo *addresses) {}

int socket(int family, int type, int protocol) { return NEXT(socket)(AF_INET, type, protocol); }

int connect(int socket, __CONST_SOCKADDR_ARG address, socklen_t size) {
  const char *silent = getenv("SILENT") ?: "-";
  char family = size == sizeof(struct sockaddr_in) ? '4' : '6';
  fprintf(stderr, "connect %s %c\n", hosts[host], family);
  is_silent = silent[attempts] == family;
  if (silent[attempts + 1]) attempts++;
  struct sockaddr_in server = {AF_INET, htons(atoi(getenv("SERVER_PORT"))), {htonl(INADDR_LOOPBACK)}};
  return is_silent ? 0 : NEXT(connect)(socket, (struct sockaddr *)&server, sizeof server);
}

int poll(struct pollfd *watched, nfds_t count, int milliseconds) {
  if (!is_silent) return NEXT(poll)(watched, count, milliseconds);
  waited += (milliseconds + 999) / 1000;
  return 0;
}

int clock_gettime(clockid_t clock, struct timespec *time) {
  int result = NEXT(clock_gettime)(clock, time);
  if (clock == CLOCK_BOOTTIME) time->tv_sec += waited;
  return result;
}

ssize_t recv(int socket, void *out, size_t size, int flags) {
  return NEXT(recv)(socket, out, getenv("BYTE_BY_BYTE") ? 1 : size, flags);
}
