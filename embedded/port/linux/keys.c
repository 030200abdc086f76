#include <string.h>

#include <utils.h>

#include "linux_port.h"

/* Keys of these two kinds have fixed sizes, so their DER consists of constant bytes around the numbers. */
#define LITERAL(text) {(const uint8_t *)(text), sizeof(text) - 1}
#define ED25519_ALGORITHM "\x30\x05\x06\x03\x2b\x65\x70"
#define P256_ALGORITHM "\x30\x13\x06\x07\x2a\x86\x48\xce\x3d\x02\x01\x06\x08\x2a\x86\x48\xce\x3d\x03\x01\x07"
#define VERSION_0 "\x02\x01\x00"
#define EC_SECRET "\x02\x01\x01\x04\x20"
#define ED25519_PKCS8 "\x30\x2e" VERSION_0 ED25519_ALGORITHM "\x04\x22\x04\x20"
#define P256_PKCS8 "\x30\x81\x87" VERSION_0 P256_ALGORITHM "\x04\x6d\x30\x6b" EC_SECRET

static const struct {
  sk_bytes before_secret;
  size_t public_size;
} FORMS[] = {
    {LITERAL(ED25519_PKCS8), SK_ED25519_KEY_SIZE},
    {LITERAL(P256_PKCS8), SK_P256_KEY_SIZE},
    /* PKCS#8 without the public key, and with the curve named twice. */
    {LITERAL("\x30\x41" VERSION_0 P256_ALGORITHM "\x04\x27\x30\x25" EC_SECRET), SK_P256_KEY_SIZE},
    {LITERAL("\x30\x81\x93" VERSION_0 P256_ALGORITHM "\x04\x79\x30\x77" EC_SECRET), SK_P256_KEY_SIZE},
    /* SEC 1, which has another length for OpenSSL's other curves. */
    {LITERAL("\x30\x77" EC_SECRET), SK_P256_KEY_SIZE},
};

static bool derive_public_key(private_key *key, size_t public_size) {
  bool is_valid = public_size == SK_P256_KEY_SIZE ? p256_public_key(key->secret, key->public_key)
                                                  : cryptography_port().seed_public_key(key->secret, key->public_key);
  key->public_size = is_valid ? public_size : 0;
  return is_valid;
}

bool key_generate(private_key *key, size_t public_size) {
  return cryptography_port().random(NULL, key->secret, sizeof key->secret) && derive_public_key(key, public_size);
}

bool key_sign(const private_key *key, sk_bytes message, uint8_t signature[SK_SIGNATURE_SIZE]) {
  if (key->public_size == SK_ED25519_KEY_SIZE) return cryptography_port().seed_sign(key->secret, message, signature);
  uint8_t digest[SK_DIGEST_SIZE];
  cryptography_port().sha256(&message, 1, digest);
  return key->public_size == SK_P256_KEY_SIZE && p256_sign(key->secret, digest, signature);
}

static bool from_der(private_key *key, const uint8_t *der, size_t size) {
  for (size_t i = 0; i < sizeof FORMS / sizeof *FORMS; i++) {
    sk_bytes before = FORMS[i].before_secret;
    if (size < before.size + sizeof key->secret || memcmp(der, before.data, before.size) != 0) continue;
    memcpy(key->secret, der + before.size, sizeof key->secret);
    return derive_public_key(key, FORMS[i].public_size);
  }
  return false;
}

/* Decodes the first block of PEM whose first line ends with `mark`, or returns nothing. */
static sk_bytes pem_decode(const char *text, const char *mark, uint8_t *out, size_t room) {
  const char *line = strstr(text, mark);
  const char *start = line ? line + strlen(mark) : "";
  const char *end = strstr(start, "-----END ");
  size_t size = 0;
  bool is_valid = end && sodium_base642bin(out, room, start, (size_t)(end - start), " \t\r\n", &size, NULL,
                                           sodium_base64_VARIANT_ORIGINAL) == 0;
  return (sk_bytes){out, is_valid ? size : 0};
}

bool key_from_pem(private_key *key, const char *text) {
  uint8_t der[KEY_DER_LIMIT];
  bool is_valid = from_der(key, der, pem_decode(text, "PRIVATE KEY-----", der, sizeof der).size);
  sodium_memzero(der, sizeof der);
  return is_valid;
}

static sk_bytes joined(uint8_t *out, const sk_bytes *parts, size_t count) {
  size_t size = 0;
  for (size_t i = 0; i < count; size += parts[i++].size) memcpy(out + size, parts[i].data, parts[i].size);
  return (sk_bytes){out, size};
}

sk_bytes key_private_der(const private_key *key, uint8_t out[KEY_DER_LIMIT]) {
  sk_bytes secret = {key->secret, sizeof key->secret};
  sk_bytes ed25519[] = {LITERAL(ED25519_PKCS8), secret};
  sk_bytes p256[] = {LITERAL(P256_PKCS8), secret, LITERAL("\xa1\x44\x03\x42\x00"), {key->public_key, key->public_size}};
  return key->public_size == SK_P256_KEY_SIZE ? joined(out, p256, 4) : joined(out, ed25519, 2);
}

sk_bytes key_public_der(const private_key *key, uint8_t out[KEY_DER_LIMIT]) {
  sk_bytes point = {key->public_key, key->public_size};
  sk_bytes ed25519[] = {LITERAL("\x30\x2a" ED25519_ALGORITHM "\x03\x21\x00"), point};
  sk_bytes p256[] = {LITERAL("\x30\x59" P256_ALGORITHM "\x03\x42\x00"), point};
  return joined(out, key->public_size == SK_P256_KEY_SIZE ? p256 : ed25519, 2);
}
