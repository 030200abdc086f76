/*
 * One TLS connection on loopback, by the library of the including file, at its defaults.
 *
 *   peer client ROOT NAME PORT [CHAIN KEY [CRL]]   sends the standard input, and prints the answer
 *   peer server ROOT -    0     CHAIN KEY [CRL]    prints its port, demands a certificate, and echoes one record
 *
 * An error is printed to the standard error, and the exit code is 1.
 */
#include <arpa/inet.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

struct settings {
  int is_server;
  const char *root, *name, *chain, *key, *crl;
};

/* Implemented for each library. Each ends the program on an error; `receive` returns 0 at the end. */
static void configure(const struct settings *settings);
static void shake_hands(int socket);
static void transmit(const unsigned char *bytes, int length);
static int receive(unsigned char *bytes, int capacity);
static void finish(void);

static int checked(int result, const char *step) {
  if (result >= 0) return result;
  perror(step);
  exit(1);
}

static int connection(int is_server, int port) {
  struct sockaddr_in address = {.sin_family = AF_INET, .sin_port = htons(port), .sin_addr = {htonl(INADDR_LOOPBACK)}};
  struct sockaddr *any = (struct sockaddr *)&address;
  socklen_t length = sizeof address;
  int own = checked(socket(AF_INET, SOCK_STREAM, 0), "socket");
  if (!is_server) {
    checked(connect(own, any, length), "connect");
    return own;
  }
  checked(bind(own, any, length), "bind");
  checked(listen(own, 1), "listen");
  checked(getsockname(own, any, &length), "getsockname");
  printf("%d\n", ntohs(address.sin_port));
  fflush(stdout);
  return checked(accept(own, NULL, NULL), "accept");
}

int main(int count, char **words) {
  static unsigned char bytes[16384];
  if (count < 5 || count == 6) return fputs("usage: see peer.h\n", stderr), 2;
  struct settings settings = {strcmp(words[1], "server") == 0, words[2], words[3],
                              count > 6 ? words[5] : NULL, count > 6 ? words[6] : NULL, count > 7 ? words[7] : NULL};
  signal(SIGPIPE, SIG_IGN);
  configure(&settings);
  shake_hands(connection(settings.is_server, atoi(words[4])));
  int length;
  if (settings.is_server) {
    transmit(bytes, receive(bytes, sizeof bytes));
  } else {
    while ((length = fread(bytes, 1, sizeof bytes, stdin)) > 0) transmit(bytes, length);
    while ((length = receive(bytes, sizeof bytes)) > 0) fwrite(bytes, 1, length, stdout);
  }
  finish();
  return 0;
}
