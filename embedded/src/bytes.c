/* Compares, reads and writes bytes within bounds. All other files go through these functions. */
#include "encoding.h"

bool sk_equal(sk_bytes a, sk_bytes b) { return a.size == b.size && sk_starts_with(a, b); }

bool sk_starts_with(sk_bytes bytes, sk_bytes prefix) {
  return prefix.size == 0 || (bytes.size >= prefix.size && memcmp(bytes.data, prefix.data, prefix.size) == 0);
}

bool sk_is_among(sk_bytes bytes, const sk_bytes *choices, size_t count) {
  while (count > 0 && !sk_equal(bytes, choices[count - 1])) count--;
  return count > 0;
}

bool sk_is_ascii(sk_bytes text, uint8_t least) {
  for (size_t i = 0; i < text.size; i++) {
    if (text.data[i] < least || text.data[i] > '~') return false;
  }
  return true;
}

bool sk_is_utf8(sk_bytes text, bool allows_controls) {
  static const uint32_t least[] = {0, 0x80, 0x800, 0x10000};
  for (size_t i = 0; i < text.size;) {
    uint32_t code = text.data[i++];
    const unsigned more = (unsigned)((code >= 0xc0) + (code >= 0xe0) + (code >= 0xf0));
    if ((more == 0 && code >= 0x80) || code >= 0xf8 || more > text.size - i) return false;
    if (more > 0) code &= 0x3fU >> more;
    for (unsigned k = 0; k < more; k++, i++) {
      if (text.data[i] >> 6 != 2) return false;
      code = code << 6 | (text.data[i] & 0x3fU);
    }
    if (code < least[more] || code > 0x10ffff || code >> 11 == 0xd800 >> 11) return false;
    if (!allows_controls && (code < 0x20 || (code >= 0x7f && code < 0xa0))) return false;
  }
  return true;
}

sk_bytes sk_from(sk_bytes bytes, size_t offset) {
  return offset < bytes.size ? SK_BYTES(bytes.data + offset, bytes.size - offset) : SK_NONE;
}

uint64_t sk_number(sk_bytes bytes) {
  uint64_t number = 0;
  for (size_t i = 0; i < bytes.size; i++) number = number << 8 | bytes.data[i];
  return number;
}

void sk_hash(const sk_port *port, sk_bytes bytes, uint8_t digest[32]) { port->sha256(&bytes, 1, digest); }

bool sk_has_hash(const sk_port *port, sk_bytes bytes, sk_bytes digest) {
  uint8_t found[32];
  sk_hash(port, bytes, found);
  return sk_equal(SK_ARRAY(found), digest);
}

void sk_wipe(void *secret, size_t size) {
  volatile uint8_t *bytes = secret;
  for (size_t i = 0; i < size; i++) bytes[i] = 0;
}

void sk_fail(sk_reader *reader, sk_status status) {
  if (*reader->status == SK_OK) *reader->status = status;
}

void sk_require(sk_reader *reader, bool condition) {
  if (!condition) sk_fail(reader, SK_MALFORMED);
}

bool sk_more(const sk_reader *reader) { return *reader->status == SK_OK && reader->rest.size > 0; }

sk_bytes sk_take(sk_reader *reader, size_t size) {
  sk_require(reader, size <= reader->rest.size);
  if (*reader->status != SK_OK) return SK_NONE;
  const sk_bytes taken = {reader->rest.data, size};
  reader->rest = sk_from(reader->rest, size);
  return taken;
}

bool sk_skip(sk_reader *reader, sk_bytes expected) {
  if (*reader->status != SK_OK || !sk_starts_with(reader->rest, expected)) return false;
  reader->rest = sk_from(reader->rest, expected.size);
  return true;
}

sk_bytes sk_since(const sk_reader *reader, sk_bytes start) {
  return *reader->status == SK_OK ? SK_BYTES(start.data, start.size - reader->rest.size) : SK_NONE;
}

sk_status sk_end(sk_reader *reader) {
  sk_require(reader, reader->rest.size == 0);
  return *reader->status;
}

void sk_put(sk_writer *writer, sk_bytes bytes) {
  if (bytes.size > writer->capacity - writer->size) writer->is_full = true;
  if (writer->is_full || bytes.size == 0) return;
  memmove(writer->data + writer->size, bytes.data, bytes.size);
  writer->size += bytes.size;
}

void sk_put_byte(sk_writer *writer, uint8_t byte) { sk_put(writer, SK_BYTES(&byte, 1)); }

void sk_put_number(sk_writer *writer, uint64_t number, size_t width) {
  while (width-- > 0) sk_put_byte(writer, (uint8_t)(width < 8 ? number >> (8 * width) : 0));
}

void sk_put_decimal(sk_writer *writer, uint64_t number) {
  uint64_t unit = 1;
  while (number / unit >= 10) unit *= 10;
  for (; unit > 0; unit /= 10) sk_put_byte(writer, (uint8_t)('0' + number / unit % 10));
}

void sk_put_hex(sk_writer *writer, sk_bytes bytes) {
  static const uint8_t digits[] = "0123456789abcdef";
  for (size_t i = 0; i < bytes.size; i++) {
    sk_put_byte(writer, digits[bytes.data[i] >> 4]);
    sk_put_byte(writer, digits[bytes.data[i] & 15]);
  }
}

sk_bytes sk_written(const sk_writer *writer) {
  return writer->is_full ? SK_NONE : SK_BYTES(writer->data, writer->size);
}
