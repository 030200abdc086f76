/* `key`: prints the public key as a cell for the column "public key" of `swarmkeep fleet add`. */
#include <stdio.h>

#include <utils.h>

#include "agent.h"

int command_key(const options *given) {
  data_folder *it = NULL;
  int failure = data_folder_open(&it, given);
  if (!failure) failure = data_folder_provide_key(it);
  if (failure) return failure;
  uint8_t buffer[KEY_DER_LIMIT];
  char text[2 * KEY_DER_LIMIT];
  sk_bytes der = key_public_der(&it->store.key, buffer);
  puts(sodium_bin2base64(text, sizeof text, der.data, der.size, sodium_base64_VARIANT_ORIGINAL));
  return 0;
}
