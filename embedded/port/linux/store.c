#include <errno.h>
#include <string.h>

#include "linux_port.h"

static const char *const SLOT_NAMES[] = {"state.0", "state.1"};

static size_t public_key(void *context, sk_key handle, uint8_t out[65]) {
  const private_key *key = &((store *)context)->key;
  if (handle != STORE_KEY) return 0;
  memcpy(out, key->public_key, key->public_size);
  return key->public_size;
}

static bool sign(void *context, sk_key handle, sk_bytes message, uint8_t signature[64]) {
  return handle == STORE_KEY && key_sign(&((store *)context)->key, message, signature);
}

static sk_bytes read_slot(void *context, unsigned slot) { return ((store *)context)->slots[slot]; }

/* The library needs no atomic write. With one, `status` can read the slots while `run` writes them. */
static bool write_slot(void *context, unsigned slot, const sk_bytes *parts, size_t count) {
  store *it = context;
  sk_bytes written;
  if (!file_replace(it->folder, SLOT_NAMES[slot], (file_content){NULL, parts, count}) ||
      !file_read(it->folder, SLOT_NAMES[slot], SK_SLOT_SIZE, &written)) {
    it->write_error = errno;
    return false;
  }
  file_release(&it->slots[slot]);
  it->slots[slot] = written;
  return true;
}

bool store_open(store *it, int folder) {
  *it = (store){.port = cryptography_port(), .folder = folder};
  it->port.context = it;
  it->port.public_key = public_key;
  it->port.sign = sign;
  it->port.read_slot = read_slot;
  it->port.write_slot = write_slot;
  it->port.slot_size = SK_SLOT_SIZE;
  for (unsigned slot = 0; slot < 2; slot++)
    if (!file_read(folder, SLOT_NAMES[slot], SK_SLOT_SIZE, &it->slots[slot]) && errno != ENOENT) return false;
  return true;
}
