/*
 * Runs the client's main, and prints the peaks of its heap and stack. Linked with --wrap for main, calloc and free, so
 * that it sees every allocation of the static libraries, and none of the C library's own.
 */
#include <malloc.h>
#include <stdio.h>
#include <string.h>
#include <ucontext.h>

enum { UNTOUCHED = 0xa5 };

int __real_main(int count, char **words);
void *__real_calloc(size_t count, size_t size);
void __real_free(void *block);

static size_t heap, heap_peak;
static unsigned char stack[1 << 18];
static int word_count, result;
static char **all_words;

void *__wrap_calloc(size_t count, size_t size) {
  void *block = __real_calloc(count, size);
  heap += malloc_usable_size(block);
  if (heap > heap_peak) heap_peak = heap;
  return block;
}

void __wrap_free(void *block) {
  heap -= malloc_usable_size(block);
  __real_free(block);
}

static void run(void) { result = __real_main(word_count, all_words); }

int __wrap_main(int count, char **words) {
  ucontext_t outer, inner;
  word_count = count;
  all_words = words;
  memset(stack, UNTOUCHED, sizeof stack);
  getcontext(&inner);
  inner.uc_stack = (stack_t){.ss_sp = stack, .ss_size = sizeof stack};
  inner.uc_link = &outer;
  makecontext(&inner, run, 0);
  swapcontext(&outer, &inner);
  size_t untouched = 0;
  while (stack[untouched] == UNTOUCHED) untouched++;
  printf("heap %zu\nstack %zu\n", heap_peak, sizeof stack - untouched);
  return result;
}
