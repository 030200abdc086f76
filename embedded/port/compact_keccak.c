/*
 * Compiles libsodium's Keccak with its rounds in a loop, for firmware. libsodium unrolls all 24, which takes 37 kB on a
 * Cortex-M4. The linker drops that function. firmware.cmake compiles this file as one of libsodium's.
 */
#undef __ARM_FEATURE_SHA3 /* would choose another file of libsodium */
#define crypto_core_keccak1600_permute_24 unrolled_keccak1600_permute_24
#include "crypto_core/keccak1600/keccak1600.c" /* NOLINT(bugprone-suspicious-include) */
#undef crypto_core_keccak1600_permute_24
#include "crypto_core/keccak1600/ref/keccak1600_ref.c" /* NOLINT(bugprone-suspicious-include) */

enum { LANE_COUNT = 25, ROUND_COUNT = 24 };

void crypto_core_keccak1600_permute_24(crypto_core_keccak1600_state *state) {
  uint64_t lanes[LANE_COUNT];
  for (int i = 0; i < LANE_COUNT; i++) lanes[i] = LOAD64_LE(state->opaque + 8 * i);
  for (int round = 0; round < ROUND_COUNT; round++) {
    KECCAK_DECLARE_STATE;
    KECCAK_COPY_FROM_STATE(A, lanes);
    KECCAK_PREPARE_THETA;
    KECCAK_THETA_RHO_PI_CHI_IOTA(round, A, E);
    KECCAK_COPY_TO_STATE(lanes, E);
  }
  for (int i = 0; i < LANE_COUNT; i++) STORE64_LE(state->opaque + 8 * i, lanes[i]);
}
