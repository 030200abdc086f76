/* Starts the processor, and provides stack and heap. Only mbed TLS uses the heap. */
#include <string.h>

#include "qemu.h"

#define PAINT 0xa5c3e187u

/* From memory.ld. */
extern uint8_t data_image[], data_start[], data_end[], bss_end[];
extern uint32_t stack_limit[], stack_top[];

int main(void);
void reset(void);
void *_sbrk(ptrdiff_t increment); /* NOLINT: newlib has chosen the name */

static uint8_t *heap_end = bss_end;

/* Serves newlib's malloc, which never returns memory. So `heap_end` is the peak. */
void *_sbrk(ptrdiff_t increment) {
  if (increment > (uint8_t *)stack_limit - heap_end) return (void *)-1; /* NOLINT: and this value */
  heap_end += increment;
  return heap_end - increment;
}

void stack_paint(void) {
  volatile uint32_t *pointer;
  __asm__ volatile("mov %0, sp" : "=r"(pointer));
  while (pointer > stack_limit) *--pointer = PAINT;
}

uintptr_t stack_low_mark(void) {
  const uint32_t *word = stack_limit;
  while (*word == PAINT) word++;
  return (uintptr_t)word;
}

void report_memory(void) {
  const size_t sizes[] = {(uintptr_t)bss_end - (uintptr_t)data_start, (uintptr_t)stack_top - stack_low_mark(),
                          (size_t)(heap_end - bss_end)};
  host_call("memory", &BYTES_OF(sizes), 1, NULL, 0);
}

void reset(void) {
  memcpy(data_start, data_image, (uintptr_t)data_end - (uintptr_t)data_start);
  memset(data_end, 0, (uintptr_t)bss_end - (uintptr_t)data_end);
  stack_paint();
  flash_load();
  main();
  host_exit();
}

static void fault(void) {
  board_log("hard fault");
  host_exit();
}

__attribute__((section(".vectors"), used)) static const struct {
  uint32_t *stack;
  void (*handlers[3])(void);
} vectors = {stack_top, {reset, fault, fault}};
