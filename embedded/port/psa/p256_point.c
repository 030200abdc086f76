/*
 * Recovers y from a compressed point of P-256 (SEC 1, section 2.3.4). Certificates have that form, and PSA imports only
 * the uncompressed one. All numbers here are public, so the time may depend on them. PSA checks the point again when it
 * imports it.
 */
#include <string.h>

#include "psa_parts.h"

enum { WORDS = 8, BYTES = 32 };

/* The least significant word comes first. */
typedef struct {
  uint32_t words[WORDS];
} number;

static const number ZERO = {{0}}, ONE = {{1}}, THREE = {{3}};
static const number P = {{0xffffffff, 0xffffffff, 0xffffffff, 0, 0, 0, 1, 0xffffffff}};
static const number MINUS_B = {
    {0xd82d9fb4, 0xc431c3c1, 0x33ac4f09, 0x9ae2f950, 0x89677943, 0x4c1442aa, 0x55c56c19, 0xa539ca26}};
/* 2^512 mod p. A product with it converts a number to Montgomery's form. */
static const number R_SQUARED = {{3, 0, 0xffffffff, 0xfffffffb, 0xfffffffe, 0xffffffff, 0xfffffffd, 4}};
/* (p + 1) / 4. This power of a square is its root, since p = 3 mod 4. */
static const number ROOT_EXPONENT = {{0, 0, 0x40000000, 0, 0, 0x40000000, 0xc0000000, 0x3fffffff}};

/* Subtracts modulo 2^256, and returns whether a < b. */
static bool subtract(number *out, const number *a, const number *b) {
  uint64_t borrow = 0;
  for (int i = 0; i < WORDS; i++) {
    const uint64_t word = (uint64_t)a->words[i] - b->words[i] - borrow;
    out->words[i] = (uint32_t)word;
    borrow = word >> 63;
  }
  return borrow != 0;
}

/* Subtracts b from a, modulo p. */
static void reduce_by(number *a, const number *b) {
  if (!subtract(a, a, b)) return;
  subtract(a, &ZERO, a);
  subtract(a, &P, a);
}

/* Adds a * factor to a sum of WORDS + 2 words. */
static void add_multiple(uint32_t *sum, const number *a, uint32_t factor) {
  uint64_t carry = 0;
  for (int i = 0; i < WORDS + 2; i++) {
    carry += sum[i] + (i < WORDS ? (uint64_t)a->words[i] * factor : 0);
    sum[i] = (uint32_t)carry;
    carry >>= 32;
  }
}

/* Computes a * b / 2^256 mod p. The lowest word of p is -1, so adding sum[0] * p clears the lowest word of the sum. */
static void multiply(number *out, const number *a, const number *b) {
  uint32_t memory[2 * WORDS + 1] = {0}, *sum = memory;
  for (int i = 0; i < WORDS; i++, sum++) {
    add_multiple(sum, a, b->words[i]);
    add_multiple(sum, &P, sum[0]);
  }
  number whole;
  memcpy(whole.words, sum, sizeof whole.words);
  if (subtract(out, &whole, &P) && sum[WORDS] == 0) *out = whole;
}

/* Solves y^2 = (x^2 - 3) x + b, in Montgomery's form. */
static bool solve(const number *plain_x, number *y) {
  number x, square, term;
  multiply(&x, plain_x, &R_SQUARED);
  multiply(&square, &x, &x);
  multiply(&term, &THREE, &R_SQUARED);
  reduce_by(&square, &term);
  multiply(&square, &square, &x);
  multiply(&term, &MINUS_B, &R_SQUARED);
  reduce_by(&square, &term);

  multiply(y, &ONE, &R_SQUARED);
  for (int bit = 32 * WORDS - 1; bit >= 0; bit--) {
    multiply(y, y, y);
    if ((ROOT_EXPONENT.words[bit / 32] >> bit % 32 & 1) != 0) multiply(y, y, &square);
  }
  multiply(&term, y, y);
  multiply(y, y, &ONE);
  return memcmp(term.words, square.words, BYTES) == 0;
}

bool sk_p256_expand(sk_bytes point, uint8_t key[65]) {
  const bool is_compressed = point.size == 1 + BYTES && (point.data[0] == 2 || point.data[0] == 3);
  if (!is_compressed && !(point.size == 1 + 2 * BYTES && point.data[0] == 4)) return false;
  number x = ZERO, y;
  for (int i = 0; i < BYTES; i++) x.words[i / 4] |= (uint32_t)point.data[BYTES - i] << 8 * (i % 4);
  const bool is_below_p = subtract(&y, &x, &P);
  if (!is_below_p || !solve(&x, &y)) return false;
  /* No point of this curve has y = 0. */
  if (((y.words[0] ^ point.data[is_compressed ? 0 : 2 * BYTES]) & 1) != 0) subtract(&y, &P, &y);

  uint8_t expanded[1 + 2 * BYTES] = {4};
  memcpy(expanded + 1, point.data + 1, BYTES);
  for (int i = 0; i < BYTES; i++) expanded[2 * BYTES - i] = (uint8_t)(y.words[i / 4] >> 8 * (i % 4));
  if (!is_compressed && memcmp(expanded, point.data, sizeof expanded) != 0) return false;
  memcpy(key, expanded, sizeof expanded);
  return true;
}
