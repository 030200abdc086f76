/* Calls the host through the emulator's standard streams, by Arm's semihosting. The processor stands still meanwhile.
 */
#include <string.h>

#include "qemu.h"

enum { SYS_OPEN = 1, SYS_WRITE = 5, SYS_READ = 6, SYS_EXIT = 0x18, MODE_READ = 0, MODE_WRITE = 4 };

static uintptr_t semihost(uintptr_t operation, uintptr_t first, uintptr_t second, uintptr_t third) {
  const uintptr_t block[] = {first, second, third};
  register uintptr_t r0 __asm__("r0") = operation;
  register const uintptr_t *r1 __asm__("r1") = block;
  __asm__ volatile("bkpt 0xab" : "+r"(r0) : "r"(r1) : "memory");
  return r0;
}

void host_exit(void) {
  for (;;) semihost(SYS_EXIT, 0, 0, 0);
}

static void transfer(uintptr_t operation, const void *data, size_t size) {
  static uintptr_t streams[2];
  uintptr_t *stream = &streams[operation == SYS_WRITE];
  if (*stream == 0) *stream = semihost(SYS_OPEN, (uintptr_t)":tt", operation == SYS_WRITE ? MODE_WRITE : MODE_READ, 3);
  for (size_t left = size; left > 0;) {
    const size_t still_left = semihost(operation, *stream, (uintptr_t)data + size - left, left);
    if (still_left >= left) host_exit(); /* the host has gone */
    left = still_left;
  }
}

static void send_with_size(sk_bytes value) {
  transfer(SYS_WRITE, &value.size, 4);
  transfer(SYS_WRITE, value.data, value.size);
}

size_t host_call(const char *name, const sk_bytes *arguments, size_t count, void *reply, size_t capacity) {
  const size_t header[] = {capacity, 1 + count};
  transfer(SYS_WRITE, header, sizeof header);
  send_with_size((sk_bytes){(const uint8_t *)name, strlen(name)});
  for (size_t i = 0; i < count; i++) send_with_size(arguments[i]);
  size_t size = 0;
  transfer(SYS_READ, &size, 4);
  if (size > capacity) host_exit();
  transfer(SYS_READ, reply, size);
  return size;
}
