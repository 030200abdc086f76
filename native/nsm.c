/*
 * Passes one message to the Nitro Secure Module of an AWS Nitro enclave, since Node cannot call ioctl: the request on the standard
 * input, the response on the standard output. The interface is that of Linux, include/uapi/linux/nsm.h.
 *
 *     cc -O2 -o /usr/local/bin/swarmkeep-nsm nsm.c
 */
#include <fcntl.h>
#include <stdint.h>
#include <stdio.h>
#include <sys/ioctl.h>

struct buffer {
  uint64_t address;
  uint64_t length;
};

struct message {
  struct buffer request;
  struct buffer response;
};

#define NSM_IOCTL_RAW _IOWR(0x0A, 0, struct message)

static unsigned char request[0x1000];
static unsigned char response[0x3000];

int main(int count, char **arguments) {
  if (count != 2) {
    fputs("usage: swarmkeep-nsm DEVICE <request >response\n", stderr);
    return 2;
  }
  size_t length = fread(request, 1, sizeof request, stdin);
  if (length == 0 || getchar() != EOF) {
    fprintf(stderr, "a request has 1 to %zu bytes\n", sizeof request);
    return 2;
  }
  struct message message = {{(uintptr_t)request, length}, {(uintptr_t)response, sizeof response}};
  int device = open(arguments[1], O_RDWR);
  if (device < 0 || ioctl(device, NSM_IOCTL_RAW, &message) < 0) {
    perror(arguments[1]);
    return 1;
  }
  /* The driver replaces the room for the response by its length. */
  length = message.response.length;
  if (length > sizeof response || fwrite(response, 1, length, stdout) != length || fflush(stdout) != 0) {
    fputs("the response cannot be written\n", stderr);
    return 1;
  }
  return 0;
}
