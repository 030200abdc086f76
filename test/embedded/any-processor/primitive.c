/* Runs a primitive on arguments in hexadecimal, and prints its result. */
#include <stdio.h>
#include <string.h>

#include "primitives.h"

enum { DIGEST = 32, ED25519_KEY = 32, ED25519_SIGNATURE = 64, BLS_KEY = 48, BLS_SIGNATURE = 96 };

/* Decodes in place. */
static sk_bytes decoded(char *hex) {
  const size_t size = strlen(hex) / 2;
  for (size_t i = 0; i < size; i++) {
    const char digits[] = {hex[2 * i], hex[2 * i + 1], 0};
    sscanf(digits, "%hhx", (unsigned char *)hex + i);
  }
  return (sk_bytes){(const uint8_t *)hex, size};
}

static int print(const uint8_t *bytes, size_t size) {
  for (size_t i = 0; i < size; i++) printf("%02x", bytes[i]);
  return 0;
}

/* Usage: primitive keccak|sign|ed25519|bls MESSAGE KEY SIGNATURE */
int main(int count, char **words) {
  if (count != 5) return 2;
  const char *name = words[1];
  const sk_bytes message = decoded(words[2]), key = decoded(words[3]), signature = decoded(words[4]);
  uint8_t result[ED25519_SIGNATURE];
  if (strcmp(name, "keccak") == 0) {
    primitives_keccak256(message, result);
    return print(result, DIGEST);
  }
  if (strcmp(name, "sign") == 0)
    return primitives_seed_sign(key.data, message, result) ? print(result, sizeof result) : 1;
  const bool is_valid = strcmp(name, "ed25519") == 0
                            ? key.size == ED25519_KEY && signature.size == ED25519_SIGNATURE &&
                                  primitives_verify_ed25519(key.data, message, signature.data)
                            : key.size == BLS_KEY && signature.size == BLS_SIGNATURE &&
                                  primitives_verify_bls(key.data, (sk_bytes){0}, message, signature.data);
  printf("%s", is_valid ? "accepted" : "bad-signature");
  return 0;
}
