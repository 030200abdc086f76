/* Writes a slot as one erase and a row of blocks. The library detects a torn slot, and then uses the other one. */
#include <string.h>

#include "psa_parts.h"

sk_bytes sk_flash_read_slot(void *context, unsigned slot) {
  const sk_flash *flash = ((const sk_psa *)context)->flash;
  const size_t size = flash->programmed_size ? flash->programmed_size(flash->context, slot) : flash->slot_size;
  return (sk_bytes){flash->slots[slot], size};
}

bool sk_flash_write_slot(void *context, unsigned slot, const sk_bytes *parts, size_t count) {
  const sk_flash *flash = ((const sk_psa *)context)->flash;
  /* Parts may lie in flash, which many controllers cannot read while they program. */
  uint64_t aligned[SK_FLASH_BLOCK / sizeof(uint64_t)];
  uint8_t *block = (uint8_t *)aligned;
  size_t offset = 0, filled = 0;
  if (!flash->erase(flash->context, slot)) return false;
  for (size_t part = 0; part < count; part++) {
    for (size_t i = 0; i < parts[part].size; i++) {
      block[filled++] = parts[part].data[i];
      if (filled < SK_FLASH_BLOCK) continue;
      if (!flash->program(flash->context, slot, offset, block)) return false;
      offset += SK_FLASH_BLOCK;
      filled = 0;
    }
  }
  memset(block + filled, UINT8_MAX, SK_FLASH_BLOCK - filled);
  return filled == 0 || flash->program(flash->context, slot, offset, block);
}
