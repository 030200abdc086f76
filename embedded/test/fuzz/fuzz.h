/* What the fuzz targets share. test/embedded/fuzz.slow.test.ts builds them, and writes their seeds and setting. */
#ifndef FUZZ_H
#define FUZZ_H

#include <stdlib.h>

#include "device.h"

/* The time of the vectors, and their device. */
enum { FUZZ_NOW = 1800000000, FUZZ_INDEX = 260, FUZZ_KEY = 1 };

/* Ends the run with a report unless the condition holds. */
#define FUZZ_CHECK(condition) ((condition) ? (void)0 : abort())

/* What a device knows before an input arrives. */
typedef struct {
  sk_port port;
  sk_trust trust;
  sk_bytes token_text, public_key;
  sk_bytes joined; /* a slot after the join, without its hash */
  sk_token token;
} fuzz_setting;

extern fuzz_setting setting;

/* A target returns whether its parser has accepted the input. A table ends with a null name. */
typedef struct {
  const char *name;
  bool (*run)(sk_bytes input);
} fuzz_target;

extern const fuzz_target parser_targets[], device_targets[];

/* ---- main.c ---- */

/* Joins two strings in a heap block of their exact size, which lasts until the input ends. */
sk_bytes fuzz_joined(sk_bytes first, sk_bytes second);
/* Removes the bytes up to the next "<part>", and returns them in a block of their own. */
sk_bytes fuzz_part(sk_bytes *input);
/* Checks that all these bytes may be read. */
void fuzz_touch(sk_bytes bytes);

/* ---- port.c ---- */

/* Returns a port with real hashes, which accepts every signature and point that does not end with two zero bytes. */
sk_port fuzz_port(void);
/* Empties the slots, and restarts the random numbers. */
void fuzz_reset_port(void);

#endif
