/* QEMU's board mps2-an386, a Cortex-M4. A program on the host plays its peripherals (test/embedded/chip/emulator.ts).
 */
#ifndef QEMU_H
#define QEMU_H

#include "board.h"

#define BYTES_OF(value) ((sk_bytes){(const uint8_t *)&(value), sizeof(value)})

/* host.c: calls the host, and returns the size of its reply. Numbers are little-endian. */
size_t host_call(const char *name, const sk_bytes *arguments, size_t count, void *reply, size_t capacity);
void host_exit(void) __attribute__((noreturn));

/* flash.c: NOR flash with three sectors, of which the first two are the library's slots. */
enum { SECTOR_SIZE = 8192, KEY_SECTOR = 2 };
extern uint8_t flash_sectors[3][SECTOR_SIZE];
void flash_load(void);

/* startup.c: memory in use. */
/* Fills the free stack with a pattern. */
void stack_paint(void);
/* Returns the lowest address of the stack that has been written since. */
uintptr_t stack_low_mark(void);
/* Tells the host the bytes of static data, and the peaks of stack and heap. */
void report_memory(void);

#endif
