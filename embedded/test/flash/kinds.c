/*
 * Stores a token three times through port/psa/flash_slots.c, on one kind of flash: `kinds KIND TOKEN`. Prints what a
 * start finds on the new chip, after a reset at each block, and after damage to both slots.
 */
#include <sanitizer/asan_interface.h>
#include <stdio.h>
#include <string.h>

#include "linux_port.h"
#include "psa_parts.h"

enum { SLOT_SIZE = 8192, SECRET_SIZE = 32, WRITES = 3, DAMAGED_BYTE = 20 };

static const char *kind;
static uint64_t memory[2][SLOT_SIZE / sizeof(uint64_t)], work[SK_WORK_SIZE / sizeof(uint64_t)];
static size_t programmed[2], blocks_until_reset;
static sk_psa psa;
static sk_device *device;

static bool is(const char *name) { return strcmp(kind, name) == 0; }
static uint8_t *bytes_of(unsigned slot) { return (uint8_t *)memory[slot]; }

static bool erase(void *context, unsigned slot) {
  ASAN_UNPOISON_MEMORY_REGION(memory[slot], SLOT_SIZE);
  memset(memory[slot], is("zeros") ? 0 : UINT8_MAX, SLOT_SIZE);
  if (is("faulting")) ASAN_POISON_MEMORY_REGION(memory[slot], SLOT_SIZE);
  programmed[slot] = 0;
  return !is("encrypted") || psa.port.random(context, bytes_of(slot), SLOT_SIZE);
}

static bool program(void *context, unsigned slot, size_t offset, const uint8_t block[SK_FLASH_BLOCK]) {
  (void)context;
  if (blocks_until_reset-- == 0) return false;
  ASAN_UNPOISON_MEMORY_REGION(bytes_of(slot) + offset, SK_FLASH_BLOCK);
  memcpy(bytes_of(slot) + offset, block, SK_FLASH_BLOCK);
  programmed[slot] = offset + SK_FLASH_BLOCK;
  return true;
}

static size_t programmed_size(void *context, unsigned slot) {
  (void)context;
  return programmed[slot];
}

/* Every handle names one key, so that the same token with the next handle is a new state. */
static size_t public_key(void *context, sk_key handle, uint8_t out[SK_P256_KEY_SIZE]) {
  (void)context;
  (void)handle;
  const uint8_t secret[SECRET_SIZE] = {1};
  return p256_public_key(secret, out) ? SK_P256_KEY_SIZE : 0;
}

static void start(void) {
  sk_identity identity = {0};
  sk_status status = sk_open(&device, &psa.port, &(sk_options){0}, work, sizeof work);
  if (status == SK_OK) status = sk_get_identity(device, &identity);
  printf("%s %u\n", sk_code(status), (unsigned)identity.key);
}

int main(int count, char **words) {
  if (count != 3) return 1;
  kind = words[1];
  static sk_flash flash = {.slot_size = SLOT_SIZE, .erase = erase, .program = program};
  if (is("encrypted") || is("faulting")) flash.programmed_size = programmed_size;
  static store keys;
  (void)store_open(&keys, -1);
  psa = (sk_psa){.port = keys.port, .flash = &flash};
  psa.port.context = &psa;
  psa.port.public_key = public_key;
  psa.port.read_slot = sk_flash_read_slot;
  psa.port.write_slot = sk_flash_write_slot;
  psa.port.slot_size = SLOT_SIZE;
  for (unsigned slot = 0; slot < 2; slot++) {
    flash.slots[slot] = bytes_of(slot);
    (void)erase(NULL, slot);
  }
  start();
  for (sk_key handle = 1; handle <= WRITES; handle++) {
    sk_status status = SK_STORAGE_FAILED;
    for (size_t blocks = 0; device && status == SK_STORAGE_FAILED; blocks++) {
      blocks_until_reset = blocks;
      status = sk_join(device, (sk_bytes){(const uint8_t *)words[2], strlen(words[2])}, handle);
      start();
    }
  }
  for (unsigned slot = 0; slot < 2; slot++) bytes_of(slot)[DAMAGED_BYTE] ^= 1;
  start();
  return 0;
}
