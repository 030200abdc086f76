/* The device's key, ECDSA, SHA-256 and random bytes, through the PSA Crypto API alone. */
#include <string.h>

#include "primitives.h"
#include "psa_parts.h"

#define ECDSA PSA_ALG_ECDSA(PSA_ALG_SHA_256)
#define KEY_PAIR PSA_KEY_TYPE_ECC_KEY_PAIR(PSA_ECC_FAMILY_SECP_R1)

static bool random_bytes(void *context, uint8_t *out, size_t size) {
  (void)context;
  return psa_generate_random(out, size) == PSA_SUCCESS;
}

static void sha256(const sk_bytes *parts, size_t count, uint8_t digest[32]) {
  psa_hash_operation_t hash = psa_hash_operation_init();
  size_t size;
  psa_status_t status = psa_hash_setup(&hash, PSA_ALG_SHA_256);
  for (size_t i = 0; i < count && status == PSA_SUCCESS; i++) {
    if (parts[i].size > 0) status = psa_hash_update(&hash, parts[i].data, parts[i].size);
  }
  /* Anybody can make an ECDSA signature for some digests, such as zero. */
  if (status != PSA_SUCCESS || psa_hash_finish(&hash, digest, 32, &size) != PSA_SUCCESS) __builtin_trap();
}

static psa_key_attributes_t attributes_of(psa_key_type_t type, psa_key_usage_t usage, psa_algorithm_t algorithm) {
  psa_key_attributes_t attributes = psa_key_attributes_init();
  psa_set_key_type(&attributes, type);
  psa_set_key_usage_flags(&attributes, usage);
  psa_set_key_algorithm(&attributes, algorithm);
  return attributes;
}

static bool verify_p256(const uint8_t key[65], const uint8_t digest[32], const uint8_t signature[64]) {
  const psa_key_attributes_t attributes =
      attributes_of(PSA_KEY_TYPE_ECC_PUBLIC_KEY(PSA_ECC_FAMILY_SECP_R1), PSA_KEY_USAGE_VERIFY_HASH, ECDSA);
  psa_key_id_t id;
  if (psa_import_key(&attributes, key, SK_P256_KEY_SIZE, &id) != PSA_SUCCESS) return false;
  const psa_status_t status = psa_verify_hash(id, ECDSA, digest, 32, signature, 64);
  (void)psa_destroy_key(id);
  return status == PSA_SUCCESS;
}

static size_t public_key(void *context, sk_key key, uint8_t out[65]) {
  const sk_psa *psa = context;
  if (key != psa->key) return 0;
  memcpy(out, psa->public_key, SK_P256_KEY_SIZE);
  return SK_P256_KEY_SIZE;
}

static bool sign(void *context, sk_key key, sk_bytes message, uint8_t signature[64]) {
  const sk_psa *psa = context;
  uint8_t digest[32];
  size_t size;
  sha256(&message, 1, digest);
  return key == psa->key && psa_sign_hash(key, psa->algorithm, digest, 32, signature, 64, &size) == PSA_SUCCESS;
}

#if SK_WITH_CODES
static bool hkdf_sha256(sk_bytes secret, sk_bytes salt, sk_bytes info, uint8_t *out, size_t size) {
  psa_key_derivation_operation_t hkdf = psa_key_derivation_operation_init();
  const bool is_done =
      psa_key_derivation_setup(&hkdf, PSA_ALG_HKDF(PSA_ALG_SHA_256)) == PSA_SUCCESS &&
      psa_key_derivation_input_bytes(&hkdf, PSA_KEY_DERIVATION_INPUT_SALT, salt.data, salt.size) == PSA_SUCCESS &&
      psa_key_derivation_input_bytes(&hkdf, PSA_KEY_DERIVATION_INPUT_SECRET, secret.data, secret.size) == PSA_SUCCESS &&
      psa_key_derivation_input_bytes(&hkdf, PSA_KEY_DERIVATION_INPUT_INFO, info.data, info.size) == PSA_SUCCESS &&
      psa_key_derivation_output_bytes(&hkdf, out, size) == PSA_SUCCESS;
  (void)psa_key_derivation_abort(&hkdf);
  return is_done;
}
#endif

static const sk_port FUNCTIONS = {
    .random = random_bytes,
    .sha256 = sha256,
    .keccak256 = primitives_keccak256,
    .verify_ed25519 = primitives_verify_ed25519,
    .verify_p256 = verify_p256,
    .verify_bls = primitives_verify_bls,
    .expand_p256 = sk_p256_expand,
    .expand_bls = primitives_expand_bls,
    .public_key = public_key,
    .sign = sign,
#if SK_WITH_CODES
    .hkdf_sha256 = hkdf_sha256,
    .seed_public_key = primitives_seed_public_key,
    .seed_sign = primitives_seed_sign,
#endif
    .read_slot = sk_flash_read_slot,
    .write_slot = sk_flash_write_slot,
};

/* Finds or generates the key, and notes which kind of ECDSA it permits. */
static psa_status_t open_key(sk_psa *psa) {
  psa_key_attributes_t attributes = psa_key_attributes_init();
  const psa_status_t status = psa_get_key_attributes(psa->key, &attributes);
  if (status == PSA_ERROR_INVALID_HANDLE) {
    attributes = attributes_of(KEY_PAIR, PSA_KEY_USAGE_SIGN_HASH, ECDSA);
    psa_set_key_bits(&attributes, 256);
    psa_set_key_id(&attributes, psa->key);
    psa_key_id_t generated;
    return psa_generate_key(&attributes, &generated);
  }
  if (status != PSA_SUCCESS) return status;
  const psa_algorithm_t permitted = psa_get_key_algorithm(&attributes), hash = PSA_ALG_GET_HASH(permitted);
  const bool fits = psa_get_key_type(&attributes) == KEY_PAIR && psa_get_key_bits(&attributes) == 256 &&
                    (psa_get_key_usage_flags(&attributes) & (PSA_KEY_USAGE_SIGN_HASH | PSA_KEY_USAGE_EXPORT)) ==
                        PSA_KEY_USAGE_SIGN_HASH &&
                    PSA_ALG_IS_ECDSA(permitted) && (hash == PSA_ALG_SHA_256 || hash == PSA_ALG_ANY_HASH);
  if (PSA_ALG_IS_DETERMINISTIC_ECDSA(permitted)) psa->algorithm = PSA_ALG_DETERMINISTIC_ECDSA(PSA_ALG_SHA_256);
  psa_reset_key_attributes(&attributes);
  return fits ? PSA_SUCCESS : PSA_ERROR_NOT_PERMITTED;
}

psa_status_t sk_psa_open(sk_psa *psa, psa_key_id_t key, const sk_flash *flash) {
  *psa = (sk_psa){.port = FUNCTIONS, .flash = flash, .key = key, .algorithm = ECDSA};
  psa->port.context = psa;
  psa->port.slot_size = flash->slot_size;
  if (flash->slot_size == 0 || flash->slot_size % SK_FLASH_BLOCK != 0) return PSA_ERROR_INVALID_ARGUMENT;
  psa_status_t status = psa_crypto_init();
  if (status == PSA_SUCCESS) status = open_key(psa);
  /* Only once, since mbed TLS computes the public key each time, which takes as long as a signature. */
  size_t size;
  return status == PSA_SUCCESS ? psa_export_public_key(key, psa->public_key, sizeof psa->public_key, &size) : status;
}
