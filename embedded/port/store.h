/* The port for Linux: one key in memory, and the two slots as the files state.0 and state.1 of a folder. */
#ifndef STORE_H
#define STORE_H

#include "keys.h"

/* The handle of `store.key`. */
#define STORE_KEY 1

typedef struct {
  sk_port port;
  int folder;
  private_key key; /* set by the caller */
  sk_bytes slots[2];
  int write_error; /* errno of the last failed write */
} store;

/* Reads the slots of an open folder. The store must not move afterwards. Sets errno if it fails. */
bool store_open(store *it, int folder);

#endif
