/*
 * Compiles libsodium's SHA-512 with its rounds in a loop, for firmware. libsodium unrolls 16, which takes 7 kB on a
 * Cortex-M4. firmware.cmake compiles this file as one of libsodium's.
 */
#include <stdint.h>

enum { BLOCK_SIZE = 128, BLOCK_WORDS = 16, STATE_WORDS = 8, ROUNDS = 80 };

static void rolled_transform(uint64_t *state, const uint8_t *block, uint64_t *schedule, uint64_t *working);

/*
 * libsodium's function is static, so only a macro can divert its calls. The first word in the parentheses is `state` in
 * each call, and `uint64_t` in the definition, which the compiler then drops.
 */
#define SHA512_Transform(first, ...) TRANSFORM_##first, __VA_ARGS__)
#define TRANSFORM_state rolled_transform(state
#define TRANSFORM_uint64_t unrolled_transform(uint64_t
#include "crypto_hash/sha512/cp/hash_sha512_cp.c" /* NOLINT(bugprone-suspicious-include) */

static void rolled_transform(uint64_t *state, const uint8_t *block, uint64_t *schedule, uint64_t *working) {
  be64dec_vect(schedule, block, BLOCK_SIZE);
  for (unsigned word = 0; word < ROUNDS - BLOCK_WORDS; word++) MSCH(schedule, 0, word);
  memcpy(working, state, STATE_WORDS * sizeof *state);
  for (unsigned round = 0; round < ROUNDS; round++) {
    RNDr(working, schedule, round, 0);
  }
  for (unsigned word = 0; word < STATE_WORDS; word++) state[word] += working[word];
}
