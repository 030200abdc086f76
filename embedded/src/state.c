/*
 * Stores the state in two slots, in turn. The valid slot with the higher count of writes is in force, so a power cut
 * leaves either the previous state or the next. All numbers are big-endian:
 *
 *     "SKS1" | u64 writes | u64 for each number | u32 size of each byte string | the byte strings | SHA-256 of all that
 *
 * `cross` is left out if the bundle contains it. The hash detects a torn write, not an attacker. Signatures are not
 * verified again.
 */
#include "device.h"

#define MAGIC SK_TEXT("SKS1")
#define FIELD(name) offsetof(sk_state, name)

/* The order of these fields is the stored format. */
static const uint16_t numbers[] = {
    FIELD(key),
    FIELD(must_join),
    FIELD(follows_token),
    FIELD(transition_ends),
    FIELD(period),
    FIELD(k),
    FIELD(lacks_leaf),
    FIELD(company_precedence),
    FIELD(leaf_cross_mark),
    FIELD(standing),
    FIELD(saved_at),
    FIELD(head.issued),
    FIELD(head.number),
    FIELD(list.issued),
    FIELD(list.number),
    FIELD(list_entries),
    FIELD(has_fixed_end),
    FIELD(cross_offset),
    FIELD(kept.index),
    FIELD(kept.issued),
    FIELD(kept.saved),
};
static const uint16_t strings[] = {
    FIELD(terms),
    FIELD(code),
    FIELD(token_hash),
    FIELD(bundle),
    FIELD(compact),
    FIELD(leaf),
    FIELD(authority),
    FIELD(cross),
    FIELD(link),
    FIELD(company),
    FIELD(kept.own.head),
    FIELD(kept.own.branch),
    FIELD(kept.newest.head),
    FIELD(kept.newest.branch),
};

enum {
  MAGIC_SIZE = 4,
  NUMBER_SIZE = 8,
  LENGTH_SIZE = 4,
  CHECKSUM_SIZE = 32,
  HEADER_SIZE = MAGIC_SIZE + NUMBER_SIZE * (1 + SK_COUNT(numbers)) + LENGTH_SIZE * SK_COUNT(strings)
};

static void *field(sk_state *state, size_t offset) { return (uint8_t *)state + offset; }

static bool is_in_bundle(const sk_state *state, size_t offset) {
  return offset == FIELD(cross) && state->cross_offset > 0;
}

static size_t find_cross(const sk_state *state) {
  size_t offset = state->bundle.size;
  while (offset > 0 && !sk_starts_with(sk_from(state->bundle, offset), state->cross)) offset--;
  return offset;
}

/* Returns the slot's count of writes, or 0 if it is not valid. */
static uint64_t decode(const sk_port *port, unsigned slot, sk_state *state) {
  const sk_bytes content = port->read_slot(port->context, slot);
  sk_status status = SK_OK;
  sk_reader rest = {content, &status};
  sk_reader header = {sk_take(&rest, HEADER_SIZE), &status};
  sk_require(&header, sk_skip(&header, MAGIC));
  const uint64_t writes = sk_number(sk_take(&header, NUMBER_SIZE));
  *state = (sk_state){0};
  for (size_t i = 0; i < SK_COUNT(numbers); i++)
    *(uint64_t *)field(state, numbers[i]) = sk_number(sk_take(&header, NUMBER_SIZE));
  for (size_t i = 0; i < SK_COUNT(strings); i++) {
    sk_reader in_bundle = {sk_from(state->bundle, (size_t)state->cross_offset), &status};
    sk_reader *source = is_in_bundle(state, strings[i]) ? &in_bundle : &rest;
    *(sk_bytes *)field(state, strings[i]) = sk_take(source, (size_t)sk_number(sk_take(&header, LENGTH_SIZE)));
  }
  const sk_bytes hashed = sk_since(&rest, content), digest = sk_take(&rest, CHECKSUM_SIZE);
  return status == SK_OK && (writes + 1) % 2 == slot && sk_has_hash(port, hashed, digest) ? writes : 0;
}

/* Puts a decoded state in force. */
static sk_status adopt(sk_device *device, const sk_state *state, uint64_t writes) {
  sk_token token;
  sk_trust trust = {0};
  if (sk_token_decode_terms(state->terms, &token) != SK_OK) return SK_STATE_DAMAGED;
  token.code = state->code;
  /* These very bytes were decoded before they were written, so only the port can fail on them. */
  if (state->bundle.size > 0 &&
      sk_bundle_reopen(device->port, state->bundle, state->transition_ends, &trust) != SK_OK) {
    return SK_PORT_FAILED;
  }
  device->unsaved = SK_OK;
  device->state = *state;
  device->writes = writes;
  device->token = token;
  device->trust = trust;
  return SK_OK;
}

/* An erase sets all bits of most flash, and clears all bits of some. */
static bool is_blank(const sk_port *port, unsigned slot) {
  const sk_bytes content = port->read_slot(port->context, slot);
  for (size_t i = 0; i < content.size; i++) {
    if (content.data[i] != (content.data[0] == 0 ? 0 : UINT8_MAX)) return false;
  }
  return true;
}

sk_status sk_load(sk_device *device) {
  sk_state states[2];
  const uint64_t writes[] = {decode(device->port, 0, &states[0]), decode(device->port, 1, &states[1])};
  const unsigned newest = writes[1] > writes[0];
  /* The first write goes to slot 0. If it was torn, there has never been a state. */
  if (writes[newest] == 0) return is_blank(device->port, 1) ? SK_OK : SK_STATE_DAMAGED;
  return adopt(device, &states[newest], writes[newest]);
}

sk_status sk_commit(sk_device *device, sk_state *next) {
  const sk_port *port = device->port;
  const uint64_t writes = device->writes + 1;
  const unsigned slot = (unsigned)(device->writes % 2);
  if (device->session.has_time) next->saved_at = sk_now(device);
  next->cross_offset = find_cross(next);

  uint8_t memory[HEADER_SIZE], digest[CHECKSUM_SIZE];
  sk_writer header = SK_WRITER(memory);
  sk_bytes parts[SK_COUNT(strings) + 2] = {SK_ARRAY(memory)};
  size_t size = sizeof memory + sizeof digest;
  sk_put(&header, MAGIC);
  sk_put_number(&header, writes, NUMBER_SIZE);
  for (size_t i = 0; i < SK_COUNT(numbers); i++)
    sk_put_number(&header, *(uint64_t *)field(next, numbers[i]), NUMBER_SIZE);
  for (size_t i = 0; i < SK_COUNT(strings); i++) {
    parts[i + 1] = *(sk_bytes *)field(next, strings[i]);
    sk_put_number(&header, parts[i + 1].size, LENGTH_SIZE);
    if (is_in_bundle(next, strings[i])) parts[i + 1] = SK_NONE;
    size += parts[i + 1].size;
  }
  port->sha256(parts, SK_COUNT(parts) - 1, digest);
  parts[SK_COUNT(parts) - 1] = SK_ARRAY(digest);
  if (size > port->slot_size) {
    device->session.lacks_room = true;
    return SK_NO_ROOM;
  }

  sk_state stored;
  if (!port->write_slot(port->context, slot, parts, SK_COUNT(parts))) return SK_STORAGE_FAILED;
  if (decode(port, slot, &stored) != writes) return SK_STORAGE_FAILED;
  return adopt(device, &stored, writes);
}

void sk_keep(sk_device *device, sk_state *next) {
  device->state = *next;
  device->unsaved = sk_commit(device, next);
}
