/* A port without the cost and the obstacle of signatures. It checks the bounds of all that a real one would read. */
#include "fuzz.h"
#include "linux_port.h"

static sk_bytes slots[2];
static uint8_t random_state;

static bool is_accepted(const uint8_t *bytes, size_t size) {
  fuzz_touch(SK_BYTES(bytes, size));
  return bytes[size - 2] != 0 || bytes[size - 1] != 0;
}

static bool verify_ed25519(const uint8_t key[32], sk_bytes message, const uint8_t signature[64]) {
  fuzz_touch(message);
  return is_accepted(key, 32) && is_accepted(signature, 64);
}

static bool verify_p256(const uint8_t key[65], const uint8_t digest[32], const uint8_t signature[64]) {
  fuzz_touch(SK_BYTES(key, 65));
  fuzz_touch(SK_BYTES(digest, 32));
  return is_accepted(signature, 64);
}

static bool verify_bls(const uint8_t key[48], sk_bytes prefix, sk_bytes message, const uint8_t signature[96]) {
  fuzz_touch(prefix);
  fuzz_touch(message);
  return is_accepted(key, 48) && is_accepted(signature, 96);
}

static bool expand_p256(sk_bytes point, uint8_t key[65]) {
  FUZZ_CHECK(point.size == 33 || point.size == 65);
  memset(key, 1, 65);
  memcpy(key, point.data, point.size);
  return is_accepted(point.data, point.size);
}

static bool expand_bls(const uint8_t key[48], uint8_t coordinates[96]) {
  memcpy(coordinates, key, 48);
  memcpy(coordinates + 48, key, 48);
  return is_accepted(key, 48);
}

static bool counted_random(void *context, uint8_t *out, size_t size) {
  (void)context;
  for (size_t i = 0; i < size; i++) out[i] = random_state++;
  return true;
}

static size_t public_key(void *context, sk_key key, uint8_t out[65]) {
  (void)context;
  memcpy(out, setting.public_key.data, setting.public_key.size);
  return key == FUZZ_KEY ? setting.public_key.size : 0;
}

static bool seed_public_key(const uint8_t seed[32], uint8_t key[32]) {
  memcpy(key, seed, 32);
  return true;
}

static bool seed_sign(const uint8_t seed[32], sk_bytes message, uint8_t signature[64]) {
  (void)seed;
  fuzz_touch(message);
  memset(signature, 1, 64);
  return true;
}

static bool sign(void *context, sk_key key, sk_bytes message, uint8_t signature[64]) {
  (void)context;
  return key == FUZZ_KEY && seed_sign(NULL, message, signature);
}

static sk_bytes read_slot(void *context, unsigned slot) {
  (void)context;
  return slots[slot];
}

/* Frees the previous content, so that the sanitizer finds a pointer that still leads into it. */
static bool write_slot(void *context, unsigned slot, const sk_bytes *parts, size_t count) {
  (void)context;
  size_t size = 0;
  for (size_t i = 0; i < count; i++) size += parts[i].size;
  free((void *)slots[slot].data);
  sk_writer copy = {size > 0 ? malloc(size) : NULL, size, 0, false};
  for (size_t i = 0; i < count; i++) sk_put(&copy, parts[i]);
  slots[slot] = SK_BYTES(copy.data, size);
  return true;
}

void fuzz_reset_port(void) {
  write_slot(NULL, 0, NULL, 0);
  write_slot(NULL, 1, NULL, 0);
  random_state = 0;
}

sk_port fuzz_port(void) {
  sk_port port = cryptography_port();
  port.random = counted_random;
  port.verify_ed25519 = verify_ed25519;
  port.verify_p256 = verify_p256;
  port.verify_bls = verify_bls;
  port.expand_p256 = expand_p256;
  port.expand_bls = expand_bls;
  port.public_key = public_key;
  port.sign = sign;
  port.seed_public_key = seed_public_key;
  port.seed_sign = seed_sign;
  port.read_slot = read_slot;
  port.write_slot = write_slot;
  port.slot_size = 8192;
  return port;
}
