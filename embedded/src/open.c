/* Opens a device, gives it a token, and brings its next check forward. */
#include "device.h"

enum { SMALLEST_BUFFER = 1024 };

/* C99 has no alignof. */
typedef struct {
  char before;
  uint64_t number;
} alignment;

static bool is_complete(const sk_port *port) {
  return port->random && port->sha256 && port->keccak256 && port->verify_ed25519 && port->verify_p256 &&
         port->verify_bls && port->expand_p256 && port->expand_bls && port->public_key && port->sign &&
         port->read_slot && port->write_slot;
}

/* Checks that the handle is that of the certified key, if there is one, and of a key that a token lists. */
static sk_status check_key(const sk_device *device, sk_key key, sk_bytes listed_key) {
  uint8_t memory[SK_COSE_KEY_LIMIT], listed[SK_COSE_KEY_LIMIT];
  sk_compact compact;
  const sk_bytes own = sk_own_key(device->port, key, memory);
  if (own.size == 0) return SK_KEY_FAILED;
  if (sk_compact_decode(device->state.compact, &compact) == SK_OK && !sk_equal(compact.key, own)) return SK_WRONG_KEY;
  return listed_key.size == 0 || sk_equal(sk_cose_key(listed_key, listed), own) ? SK_OK : SK_WRONG_KEY;
}

sk_status sk_open(sk_device **opened, const sk_port *port, const sk_options *options, void *work, size_t work_size) {
  *opened = NULL;
  if ((options->wants_list && !SK_WITH_LISTS) || (options->wants_neighbours && !SK_WITH_NEIGHBOURS)) return SK_BAD_CALL;
  if (!is_complete(port) || (uintptr_t)work % offsetof(alignment, number) != 0) return SK_BAD_CALL;
  if (work_size < sizeof(sk_device) + SMALLEST_BUFFER) return SK_NO_ROOM;
  sk_device *device = memset(work, 0, sizeof *device);
  device->port = port;
  device->options = *options;
  device->buffer = (sk_writer){(uint8_t *)(device + 1), work_size - sizeof *device, 0, false};
  /* A fleet that starts at one time must not ask one member. */
  if (!port->random(port->context, (uint8_t *)device->turns, sizeof device->turns)) return SK_PORT_FAILED;
  SK_TRY(sk_load(device));
  if (device->state.compact.size > 0) SK_TRY(check_key(device, (sk_key)device->state.key, SK_NONE));
  *opened = device;
  return SK_OK;
}

static sk_status take_token(sk_device *device, sk_bytes text, sk_writer *content, sk_key key) {
  sk_token token;
  SK_TRY(sk_token_decode(device->port, text, content, &token));
  const bool is_same_device =
      token.index == device->token.index && sk_equal(token.pins.place.mesh_id, device->token.pins.place.mesh_id);
  if (!is_same_device && device->state.compact.size > 0) return SK_TOKEN_FOREIGN;
  SK_TRY(check_key(device, key, token.code.size == 0 ? token.listed_key : SK_NONE));
  if (token.code.size > 0 && !sk_takes_codes(device->port)) return SK_BAD_CALL;
  uint8_t hash[SK_DIGEST_SIZE];
  sk_hash(device->port, sk_written(content), hash);
  if (sk_equal(SK_ARRAY(hash), device->state.token_hash) && key == device->state.key) return SK_OK;

  sk_state next = is_same_device ? device->state : (sk_state){0};
  next.terms = token.terms;
  next.code = token.code;
  next.token_hash = SK_ARRAY(hash);
  next.key = key;
  next.must_join = true;
  next.follows_token = next.bundle.size > 0 && sk_lacks_keys(device->port, &device->trust, &token.pins.group);
  SK_TRY(sk_commit(device, &next));
  memset(&device->session, 0, sizeof device->session);
  return SK_OK;
}

sk_status sk_join(sk_device *device, sk_bytes token, sk_key key) {
  sk_writer content = device->buffer;
  const sk_status status = take_token(device, token, &content, key);
  sk_wipe(content.data, content.size);
  return status;
}

void sk_check_now(sk_device *device) {
  device->session.standing_due_ms = device->session.list_due_ms = 0;
  for (unsigned task = 0; task < TASK_COUNT; task++) device->session.progress[task].resumes_ms = 0;
}
