/* The functions of sk_port that have no state, from libsodium, blst, mbed TLS and the kernel. */
#ifndef PRIMITIVES_H
#define PRIMITIVES_H

#include "swarmkeep.h"

/* Returns a port that lacks only `public_key`, `sign` and the slots. */
sk_port primitives_port(void);

#endif
