/* The functions of sk_port that come from blst and libsodium. They need no operating system and no heap. */
#ifndef PRIMITIVES_H
#define PRIMITIVES_H

#include "swarmkeep.h"

void primitives_keccak256(sk_bytes message, uint8_t digest[32]);
bool primitives_verify_ed25519(const uint8_t key[32], sk_bytes message, const uint8_t signature[64]);
bool primitives_seed_public_key(const uint8_t seed[32], uint8_t key[32]);
bool primitives_seed_sign(const uint8_t seed[32], sk_bytes message, uint8_t signature[64]);
bool primitives_verify_bls(const uint8_t key[48], sk_bytes prefix, sk_bytes message, const uint8_t signature[96]);
bool primitives_expand_bls(const uint8_t key[48], uint8_t coordinates[96]);

#endif
