#include "primitives.h"

#include <errno.h>
#include <sys/random.h>

#include <blst.h>
#include <crypto_hash_sha256.h>
#include <crypto_kdf_hkdf_sha256.h>
#include <crypto_sign_ed25519.h>
#include <crypto_xof_shake256.h>
#include <utils.h>

#include "p256.h"

/* getrandom waits until the kernel's generator is seeded, which can take a while at a router's first boot. */
static bool random_bytes(void *context, uint8_t *out, size_t size) {
  (void)context;
  for (size_t done = 0; done < size;) {
    ssize_t count = getrandom(out + done, size - done, 0);
    if (count < 0 && errno != EINTR) return false;
    if (count > 0) done += (size_t)count;
  }
  return true;
}

static void sha256(const sk_bytes *parts, size_t count, uint8_t digest[32]) {
  crypto_hash_sha256_state state;
  crypto_hash_sha256_init(&state);
  for (size_t i = 0; i < count; i++) crypto_hash_sha256_update(&state, parts[i].data, parts[i].size);
  crypto_hash_sha256_final(&state, digest);
}

/* SHAKE256 has the permutation and the rate of Keccak-256, and differs only in the first byte of its padding. */
static void keccak256(sk_bytes message, uint8_t digest[32]) {
  crypto_xof_shake256_state state;
  crypto_xof_shake256_init_with_domain(&state, 0x01);
  if (message.size > 0) crypto_xof_shake256_update(&state, message.data, message.size);
  crypto_xof_shake256_squeeze(&state, digest, 32);
}

static bool hkdf_sha256(sk_bytes secret, sk_bytes salt, sk_bytes info, uint8_t *out, size_t size) {
  uint8_t key[crypto_kdf_hkdf_sha256_KEYBYTES];
  bool is_done = crypto_kdf_hkdf_sha256_extract(key, salt.data, salt.size, secret.data, secret.size) == 0 &&
                 crypto_kdf_hkdf_sha256_expand(out, size, (const char *)info.data, info.size, key) == 0;
  sodium_memzero(key, sizeof key);
  return is_done;
}

static bool verify_ed25519(const uint8_t key[32], sk_bytes message, const uint8_t signature[64]) {
  return crypto_sign_ed25519_verify_detached(signature, message.data, message.size, key) == 0;
}

static bool seed_public_key(const uint8_t seed[32], uint8_t key[32]) {
  uint8_t pair[crypto_sign_ed25519_SECRETKEYBYTES];
  bool is_done = crypto_sign_ed25519_seed_keypair(key, pair, seed) == 0;
  sodium_memzero(pair, sizeof pair);
  return is_done;
}

static bool seed_sign(const uint8_t seed[32], sk_bytes message, uint8_t signature[64]) {
  uint8_t key[crypto_sign_ed25519_PUBLICKEYBYTES];
  uint8_t pair[crypto_sign_ed25519_SECRETKEYBYTES];
  bool is_done = crypto_sign_ed25519_seed_keypair(key, pair, seed) == 0 &&
                 crypto_sign_ed25519_detached(signature, NULL, message.data, message.size, pair) == 0;
  sodium_memzero(pair, sizeof pair);
  return is_done;
}

static bool verify_bls(const uint8_t key[48], sk_bytes prefix, sk_bytes message, const uint8_t signature[96]) {
  static const uint8_t suite[] = "BLS_SIG_BLS12381G2_XMD:SHA-256_SSWU_RO_POP_";
  blst_p1_affine key_point;
  blst_p2_affine signature_point;
  /* blst_core_verify checks both subgroups, and refuses the key at infinity. */
  return blst_p1_uncompress(&key_point, key) == BLST_SUCCESS &&
         blst_p2_uncompress(&signature_point, signature) == BLST_SUCCESS &&
         blst_core_verify_pk_in_g1(&key_point, &signature_point, true, message.data, message.size, suite,
                                   sizeof suite - 1, prefix.data, prefix.size) == BLST_SUCCESS;
}

static bool expand_bls(const uint8_t key[48], uint8_t coordinates[96]) {
  blst_p1_affine point;
  if (blst_p1_uncompress(&point, key) != BLST_SUCCESS || !blst_p1_affine_in_g1(&point)) return false;
  blst_bendian_from_fp(coordinates, &point.x);
  blst_bendian_from_fp(coordinates + 48, &point.y);
  return true;
}

sk_port primitives_port(void) {
  return (sk_port){
      .random = random_bytes,
      .sha256 = sha256,
      .keccak256 = keccak256,
      .verify_ed25519 = verify_ed25519,
      .verify_p256 = p256_verify,
      .verify_bls = verify_bls,
      .expand_p256 = p256_expand,
      .expand_bls = expand_bls,
      .hkdf_sha256 = hkdf_sha256,
      .seed_public_key = seed_public_key,
      .seed_sign = seed_sign,
  };
}
