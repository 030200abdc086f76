/*
 * Deterministic CBOR. Callers read each item by its expected type and each map by its keys in their order, so nothing
 * here recurses, and an unknown, repeated or misplaced key is malformed.
 */
#include "encoding.h"

/* Returns how many bytes follow the first one in the shortest head for a value. */
static size_t width_of(uint64_t value) {
  if (value < 24) return 0;
  if (value <= UINT8_MAX) return 1;
  if (value <= UINT16_MAX) return 2;
  return value <= UINT32_MAX ? 4 : 8;
}

bool sk_cbor_is(const sk_reader *reader, sk_cbor_type type) {
  return sk_more(reader) && reader->rest.data[0] >> 5 == (int)type;
}

uint64_t sk_cbor_head(sk_reader *reader, sk_cbor_type type, uint64_t least, uint64_t most) {
  sk_require(reader, sk_cbor_is(reader, type));
  uint64_t value = sk_number(sk_take(reader, 1)) & 31;
  sk_require(reader, value < 28);
  if (value >= 24) {
    const size_t width = (size_t)1 << (value & 3);
    value = sk_number(sk_take(reader, width));
    sk_require(reader, width_of(value) == width);
  }
  sk_require(reader, value >= least && value <= most);
  return *reader->status == SK_OK ? value : 0;
}

uint64_t sk_cbor_uint(sk_reader *reader) { return sk_cbor_head(reader, CBOR_UINT, 0, SK_NUMBER_LIMIT); }

int64_t sk_cbor_int(sk_reader *reader) {
  if (sk_cbor_is(reader, CBOR_UINT)) return (int64_t)sk_cbor_uint(reader);
  return -1 - (int64_t)sk_cbor_head(reader, CBOR_NEGATIVE, 0, SK_NUMBER_LIMIT - 1);
}

sk_bytes sk_cbor_bytes(sk_reader *reader, size_t least, size_t most) {
  return sk_take(reader, (size_t)sk_cbor_head(reader, CBOR_BYTES, least, most));
}

sk_bytes sk_cbor_text(sk_reader *reader, size_t least, size_t most) {
  return sk_take(reader, (size_t)sk_cbor_head(reader, CBOR_TEXT, least, most));
}

size_t sk_cbor_array(sk_reader *reader, size_t least, size_t most) {
  return (size_t)sk_cbor_head(reader, CBOR_ARRAY, least, most);
}

static bool skip_byte(sk_reader *reader, uint8_t byte) { return sk_skip(reader, SK_BYTES(&byte, 1)); }

bool sk_cbor_bool(sk_reader *reader) {
  if (skip_byte(reader, CBOR_TRUE)) return true;
  sk_require(reader, skip_byte(reader, CBOR_FALSE));
  return false;
}

bool sk_cbor_null(sk_reader *reader) { return skip_byte(reader, CBOR_NULL); }

void sk_cbor_expect(sk_reader *reader, int64_t value) { sk_require(reader, sk_cbor_int(reader) == value); }

sk_reader *sk_cbor_entry(sk_reader *map, int64_t key) {
  sk_cbor_expect(map, key);
  return map;
}

bool sk_cbor_has_key(sk_reader *reader, uint8_t key) { return skip_byte(reader, key); }

void sk_cbor_put_head(sk_writer *writer, sk_cbor_type type, uint64_t value) {
  static const uint8_t marks[] = {[1] = 24, [2] = 25, [4] = 26, [8] = 27};
  const size_t width = width_of(value);
  sk_put_byte(writer, (uint8_t)((unsigned)type << 5 | (width == 0 ? value : marks[width])));
  sk_put_number(writer, value, width);
}

void sk_cbor_put_int(sk_writer *writer, int64_t value) {
  sk_cbor_put_head(writer, value < 0 ? CBOR_NEGATIVE : CBOR_UINT, (uint64_t)(value < 0 ? -1 - value : value));
}

void sk_cbor_put_bytes(sk_writer *writer, sk_bytes bytes) {
  sk_cbor_put_head(writer, CBOR_BYTES, bytes.size);
  sk_put(writer, bytes);
}

void sk_cbor_put_text(sk_writer *writer, sk_bytes text) {
  sk_cbor_put_head(writer, CBOR_TEXT, text.size);
  sk_put(writer, text);
}
