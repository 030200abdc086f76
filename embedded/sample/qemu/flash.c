/* Maps the flash that the host keeps. The host applies the rules of NOR flash, and returns the resulting bytes. */
#include "qemu.h"

__attribute__((section(".sectors"))) uint8_t flash_sectors[3][SECTOR_SIZE];

void flash_load(void) { host_call("flash", NULL, 0, flash_sectors, sizeof flash_sectors); }

static bool erase(void *context, unsigned sector) {
  (void)context;
  return host_call("erase", &BYTES_OF(sector), 1, flash_sectors[sector], SECTOR_SIZE) > 0;
}

static bool program(void *context, unsigned sector, size_t offset, const uint8_t block[SK_FLASH_BLOCK]) {
  (void)context;
  const sk_bytes arguments[] = {BYTES_OF(sector), BYTES_OF(offset), {block, SK_FLASH_BLOCK}};
  return host_call("program", arguments, 3, flash_sectors[sector] + offset, SK_FLASH_BLOCK) > 0;
}

const sk_flash board_flash = {
    .slots = {flash_sectors[0], flash_sectors[1]},
    .slot_size = SECTOR_SIZE,
    .erase = erase,
    .program = program,
};
