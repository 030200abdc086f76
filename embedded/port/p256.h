/* ECDSA with P-256, from mbed TLS. Keys are uncompressed points, and signatures are r and s. */
#ifndef P256_H
#define P256_H

#include "swarmkeep.h"

bool p256_expand(sk_bytes point, uint8_t key[65]);
bool p256_verify(const uint8_t key[65], const uint8_t digest[32], const uint8_t signature[64]);

/* These fail unless the secret is from 1 to the group's order less 1. */
bool p256_public_key(const uint8_t secret[32], uint8_t key[65]);
bool p256_sign(const uint8_t secret[32], const uint8_t digest[32], uint8_t signature[64]);

#endif
