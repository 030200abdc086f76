/* A private key in memory, and its encodings. */
#ifndef KEYS_H
#define KEYS_H

#include "swarmkeep.h"

typedef struct {
  uint8_t secret[32];
  uint8_t public_key[SK_P256_KEY_SIZE];
  size_t public_size; /* SK_P256_KEY_SIZE or SK_ED25519_KEY_SIZE; 0 for no key */
} private_key;

#define KEY_DER_LIMIT 150

bool key_generate(private_key *key, size_t public_size);

/* Signs as sk_port.sign does. */
bool key_sign(const private_key *key, sk_bytes message, uint8_t signature[64]);

/* Reads the first unencrypted key in a text: PKCS#8 or SEC 1, in PEM. */
bool key_from_pem(private_key *key, const char *text);

/* Write PKCS#8 and SubjectPublicKeyInfo, byte for byte as OpenSSL does. */
sk_bytes key_private_der(const private_key *key, uint8_t out[KEY_DER_LIMIT]);
sk_bytes key_public_der(const private_key *key, uint8_t out[KEY_DER_LIMIT]);

#endif
