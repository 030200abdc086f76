/*
 * What an SDK supplies to PSA: random bytes, and Internal Trusted Storage. This one holds a single key, in plain flash.
 * A real chip protects it, for example with TrustZone or a secure element.
 */
#include <string.h>

#include "psa_crypto_its.h"
#include "qemu.h"

/* The first block of the sector, which is programmed last. The data follow in the next ones. */
typedef struct {
  psa_storage_uid_t uid, inverted_uid;
  uint32_t size, inverted_size;
} record;

static record stored_record(void) {
  record stored;
  memcpy(&stored, flash_sectors[KEY_SECTOR], sizeof stored);
  return stored;
}

/* An interrupted write leaves a bit set both in a number and in its inverse. */
static bool is_complete(record it) { return it.uid == ~it.inverted_uid && it.size == ~it.inverted_size; }

/* NOLINTBEGIN(readability-inconsistent-declaration-parameter-name) */

psa_status_t mbedtls_psa_external_get_random(mbedtls_psa_external_random_context_t *context, uint8_t *out, size_t size,
                                             size_t *written) {
  (void)context;
  *written = host_call("random", NULL, 0, out, size);
  return PSA_SUCCESS;
}

psa_status_t psa_its_get_info(psa_storage_uid_t uid, struct psa_storage_info_t *info) {
  const record stored = stored_record();
  if (!is_complete(stored) || stored.uid != uid) return PSA_ERROR_DOES_NOT_EXIST;
  *info = (struct psa_storage_info_t){.size = stored.size};
  return PSA_SUCCESS;
}

psa_status_t psa_its_get(psa_storage_uid_t uid, uint32_t offset, uint32_t size, void *out, size_t *written) {
  struct psa_storage_info_t info;
  if (psa_its_get_info(uid, &info) != PSA_SUCCESS) return PSA_ERROR_DOES_NOT_EXIST;
  if (offset > info.size || size > info.size - offset) return PSA_ERROR_INVALID_ARGUMENT;
  memcpy(out, flash_sectors[KEY_SECTOR] + SK_FLASH_BLOCK + offset, size);
  *written = size;
  return PSA_SUCCESS;
}

static bool program(size_t offset, const void *data, size_t size) {
  uint8_t block[SK_FLASH_BLOCK];
  memset(block, 0xff, sizeof block);
  memcpy(block, data, size < sizeof block ? size : sizeof block);
  return board_flash.program(NULL, KEY_SECTOR, offset, block);
}

psa_status_t psa_its_set(psa_storage_uid_t uid, uint32_t size, const void *data, psa_storage_create_flags_t flags) {
  (void)flags;
  const record stored = stored_record();
  const bool has_other = is_complete(stored) && stored.uid != uid;
  if (has_other || size > SECTOR_SIZE - SK_FLASH_BLOCK) return PSA_ERROR_INSUFFICIENT_STORAGE;
  bool is_done = board_flash.erase(NULL, KEY_SECTOR);
  for (size_t at = 0; at < size && is_done; at += SK_FLASH_BLOCK) {
    is_done = program(SK_FLASH_BLOCK + at, (const uint8_t *)data + at, size - at);
  }
  return is_done && program(0, &(record){uid, ~uid, size, ~size}, sizeof(record)) ? PSA_SUCCESS
                                                                                  : PSA_ERROR_STORAGE_FAILURE;
}

psa_status_t psa_its_remove(psa_storage_uid_t uid) {
  struct psa_storage_info_t info;
  if (psa_its_get_info(uid, &info) != PSA_SUCCESS) return PSA_ERROR_DOES_NOT_EXIST;
  return board_flash.erase(NULL, KEY_SECTOR) ? PSA_SUCCESS : PSA_ERROR_STORAGE_FAILURE;
}

/* NOLINTEND(readability-inconsistent-declaration-parameter-name) */
