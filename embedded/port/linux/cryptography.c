#include <errno.h>
#include <sys/random.h>

#include <crypto_hash_sha256.h>
#include <crypto_kdf_hkdf_sha256.h>
#include <utils.h>

#include "linux_port.h"
#include "primitives.h"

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

static bool hkdf_sha256(sk_bytes secret, sk_bytes salt, sk_bytes info, uint8_t *out, size_t size) {
  uint8_t key[crypto_kdf_hkdf_sha256_KEYBYTES];
  bool is_done = crypto_kdf_hkdf_sha256_extract(key, salt.data, salt.size, secret.data, secret.size) == 0 &&
                 crypto_kdf_hkdf_sha256_expand(out, size, (const char *)info.data, info.size, key) == 0;
  sodium_memzero(key, sizeof key);
  return is_done;
}

sk_port cryptography_port(void) {
  return (sk_port){
      .random = random_bytes,
      .sha256 = sha256,
      .keccak256 = primitives_keccak256,
      .verify_ed25519 = primitives_verify_ed25519,
      .verify_p256 = p256_verify,
      .verify_bls = primitives_verify_bls,
      .expand_p256 = p256_expand,
      .expand_bls = primitives_expand_bls,
      .hkdf_sha256 = hkdf_sha256,
      .seed_public_key = primitives_seed_public_key,
      .seed_sign = primitives_seed_sign,
  };
}
