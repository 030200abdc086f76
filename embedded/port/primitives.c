#include "primitives.h"

#include <blst.h>
#include <crypto_sign_ed25519.h>
#include <crypto_xof_shake256.h>
#include <utils.h>

/* SHAKE256 has the permutation and the rate of Keccak-256, and differs only in the first byte of its padding. */
void primitives_keccak256(sk_bytes message, uint8_t digest[32]) {
  crypto_xof_shake256_state state;
  crypto_xof_shake256_init_with_domain(&state, 0x01);
  if (message.size > 0) crypto_xof_shake256_update(&state, message.data, message.size);
  crypto_xof_shake256_squeeze(&state, digest, 32);
}

bool primitives_verify_ed25519(const uint8_t key[32], sk_bytes message, const uint8_t signature[64]) {
  return crypto_sign_ed25519_verify_detached(signature, message.data, message.size, key) == 0;
}

bool primitives_seed_public_key(const uint8_t seed[32], uint8_t key[32]) {
  uint8_t pair[crypto_sign_ed25519_SECRETKEYBYTES];
  bool is_done = crypto_sign_ed25519_seed_keypair(key, pair, seed) == 0;
  sodium_memzero(pair, sizeof pair);
  return is_done;
}

bool primitives_seed_sign(const uint8_t seed[32], sk_bytes message, uint8_t signature[64]) {
  uint8_t key[crypto_sign_ed25519_PUBLICKEYBYTES];
  uint8_t pair[crypto_sign_ed25519_SECRETKEYBYTES];
  bool is_done = crypto_sign_ed25519_seed_keypair(key, pair, seed) == 0 &&
                 crypto_sign_ed25519_detached(signature, NULL, message.data, message.size, pair) == 0;
  sodium_memzero(pair, sizeof pair);
  return is_done;
}

bool primitives_verify_bls(const uint8_t key[48], sk_bytes prefix, sk_bytes message, const uint8_t signature[96]) {
  static const uint8_t suite[] = "BLS_SIG_BLS12381G2_XMD:SHA-256_SSWU_RO_POP_";
  blst_p1_affine key_point;
  blst_p2_affine signature_point;
  /* blst_core_verify checks both subgroups, and refuses the key at infinity. */
  return blst_p1_uncompress(&key_point, key) == BLST_SUCCESS &&
         blst_p2_uncompress(&signature_point, signature) == BLST_SUCCESS &&
         blst_core_verify_pk_in_g1(&key_point, &signature_point, true, message.data, message.size, suite,
                                   sizeof suite - 1, prefix.data, prefix.size) == BLST_SUCCESS;
}

bool primitives_expand_bls(const uint8_t key[48], uint8_t coordinates[96]) {
  blst_p1_affine point;
  if (blst_p1_uncompress(&point, key) != BLST_SUCCESS || !blst_p1_affine_in_g1(&point)) return false;
  blst_bendian_from_fp(coordinates, &point.x);
  blst_bendian_from_fp(coordinates + 48, &point.y);
  return true;
}
