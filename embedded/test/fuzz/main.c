/*
 * Runs the target that FUZZ_TARGET names under libFuzzer, or lists all targets. FUZZ_SETTING names a file with four
 * parts: the trusted bundle, and the device's token, public key and slot.
 */
#include <sanitizer/asan_interface.h>
#include <stdio.h>

#include "fuzz.h"

enum { BLOCK_LIMIT = 1024 };

int LLVMFuzzerInitialize(int *count, char ***words);
int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

fuzz_setting setting;
static const fuzz_target *chosen;
static unsigned long accepted;
static void *blocks[BLOCK_LIMIT];
static size_t block_count, lasting_blocks;

sk_bytes fuzz_joined(sk_bytes first, sk_bytes second) {
  const size_t size = first.size + second.size;
  if (size == 0) return SK_NONE;
  FUZZ_CHECK(block_count < BLOCK_LIMIT);
  sk_writer block = {malloc(size), size, 0, false};
  blocks[block_count++] = block.data;
  sk_put(&block, first);
  sk_put(&block, second);
  return sk_written(&block);
}

/* Without instrumentation, since the search would take most of the time. */
__attribute__((no_sanitize("coverage", "address", "undefined"))) static size_t part_size(sk_bytes input) {
  for (size_t at = 0; at + 6 <= input.size; at++) {
    if (input.data[at] == '<' && memcmp(input.data + at, "<part>", 6) == 0) return at;
  }
  return input.size;
}

sk_bytes fuzz_part(sk_bytes *input) {
  const sk_bytes part = {input->data, part_size(*input)};
  *input = sk_from(*input, part.size + 6);
  return fuzz_joined(part, SK_NONE);
}

void fuzz_touch(sk_bytes bytes) {
  FUZZ_CHECK(bytes.size == 0 || (bytes.data != NULL && !__asan_region_is_poisoned((void *)bytes.data, bytes.size)));
}

static void read_setting(const char *path) {
  static uint8_t content[SK_BUNDLE_LIMIT], token[SK_TOKEN_LIMIT];
  FILE *file = path == NULL ? NULL : fopen(path, "rb");
  FUZZ_CHECK(file != NULL);
  sk_bytes parts = {content, fread(content, 1, sizeof content, file)};
  fclose(file);
  const sk_bytes bundle = fuzz_part(&parts);
  setting.port = fuzz_port();
  setting.token_text = fuzz_part(&parts);
  setting.public_key = fuzz_part(&parts);
  setting.joined = fuzz_part(&parts);
  lasting_blocks = block_count;
  FUZZ_CHECK(sk_token_decode(&setting.port, setting.token_text, &SK_WRITER(token), &setting.token) == SK_OK);
  FUZZ_CHECK(sk_bundle_verify(&setting.port, bundle, &setting.token.pins, 0, NULL, &setting.trust) == SK_OK);
}

static void report(void) { fprintf(stderr, "accepted inputs: %lu\n", accepted); }

int LLVMFuzzerInitialize(int *count, char ***words) {
  (void)count;
  (void)words;
  const char *name = getenv("FUZZ_TARGET");
  const fuzz_target *const tables[] = {parser_targets, device_targets};
  for (size_t i = 0; i < SK_COUNT(tables); i++) {
    for (const fuzz_target *target = tables[i]; target->name != NULL; target++) {
      if (name == NULL) puts(target->name);
      else if (strcmp(name, target->name) == 0) chosen = target;
    }
  }
  if (chosen == NULL) exit(name == NULL ? EXIT_SUCCESS : EXIT_FAILURE);
  read_setting(getenv("FUZZ_SETTING"));
  return atexit(report);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
  accepted += chosen->run(SK_BYTES(data, size));
  fuzz_reset_port();
  while (block_count > lasting_blocks) free(blocks[--block_count]);
  return 0;
}
