/* The port for firmware: a P-256 key, hashes and random bytes from the SDK's PSA Crypto, and two slots in flash. */
#ifndef SWARMKEEP_PSA_H
#define SWARMKEEP_PSA_H

#include <psa/crypto.h>

#include "swarmkeep.h"

#ifdef __cplusplus
extern "C" {
#endif

/* For flash that programs only whole pages, define this as their size, a multiple of 8. It lies on the stack. */
#ifndef SK_FLASH_BLOCK
#define SK_FLASH_BLOCK 64
#endif

/* Two areas of flash that the processor can read in place. Each consists of whole sectors that nothing else uses,
 * and which the factory leaves erased. */
typedef struct {
  const uint8_t *slots[2];
  size_t slot_size; /* a multiple of SK_FLASH_BLOCK; see sk_port.slot_size */

  /* Both return when reading the slot shows the change. A reset may interrupt them, and leave any bytes in that slot.
   */
  void *context;
  bool (*erase)(void *context, unsigned slot);
  /* Programs a block from RAM that is aligned to 8 bytes. Blocks come in order, and each only once after an erase. */
  bool (*program)(void *context, unsigned slot, size_t offset, const uint8_t block[SK_FLASH_BLOCK]);
  /*
   * May be null if erased flash reads as all 0xff or all 0. Other flash needs it: encrypted flash, which reads as
   * random bytes, and flash that faults on a read of an erased page. Returns the number of bytes before the slot's
   * first erased block, by a raw read or the controller's blank check. The port reads no further.
   */
  size_t (*programmed_size)(void *context, unsigned slot);
} sk_flash;

typedef struct {
  sk_port port;                         /* for sk_open */
  uint8_t public_key[SK_P256_KEY_SIZE]; /* for the registrar's list */

  /* Private. */
  const sk_flash *flash;
  psa_key_id_t key;
  psa_algorithm_t algorithm;
} sk_psa;

/*
 * Initialises PSA and the port. If there is no key with the identifier `key`, generates a persistent one that cannot be
 * exported. Pass the same identifier to sk_join. `psa` and `flash` must stay in place.
 *
 * An existing key, as in a secure element, has to be a P-256 key pair that permits PSA_KEY_USAGE_SIGN_HASH with ECDSA
 * and SHA-256, and no export. Fails with PSA_ERROR_NOT_PERMITTED for any other key, and with PSA_ERROR_INVALID_ARGUMENT
 * for the size of the slots. Other errors are those of PSA. No other protocol may use the key.
 *
 * PSA needs true entropy at each start. If its generator repeats after a reset, two signatures reveal the key.
 *
 * The port traps if PSA later fails to compute a SHA-256, since no digest would be safe to go on with.
 */
psa_status_t sk_psa_open(sk_psa *psa, psa_key_id_t key, const sk_flash *flash);

#ifdef __cplusplus
}
#endif

#endif
