/*
 * Bytes, CBOR and DER. Readers and writers keep their first error and then do nothing, so that a parser reads like its
 * format and checks once. After an error, reads return zero or no bytes: check the status before using a pointer.
 */
#ifndef SK_ENCODING_H
#define SK_ENCODING_H

#include <string.h>

#include "swarmkeep.h"

#define SK_BYTES(data, size) ((sk_bytes){(const uint8_t *)(data), (size)})
#define SK_ARRAY(array) SK_BYTES(array, sizeof(array))
#define SK_TEXT(literal) SK_BYTES(literal, sizeof(literal) - 1)
#define SK_NONE SK_BYTES(NULL, 0)
#define SK_COUNT(array) (sizeof(array) / sizeof((array)[0]))

/* Returns from the calling function unless the result is SK_OK. */
#define SK_TRY(call)                  \
  do {                                \
    const sk_status tried = (call);   \
    if (tried != SK_OK) return tried; \
  } while (0)

/* The largest integer of the protocol. Sums of a few such numbers cannot overflow. */
#define SK_NUMBER_LIMIT ((UINT64_C(1) << 53) - 1)

static inline uint64_t sk_min(uint64_t a, uint64_t b) { return a < b ? a : b; }
static inline uint64_t sk_max(uint64_t a, uint64_t b) { return a > b ? a : b; }
static inline bool sk_is_digit(uint8_t c) { return c >= '0' && c <= '9'; }
static inline bool sk_is_lower(uint8_t c) { return c >= 'a' && c <= 'z'; }
static inline uint8_t sk_to_lower(uint8_t c) { return c >= 'A' && c <= 'Z' ? (uint8_t)(c + 'a' - 'A') : c; }

/* ---- bytes.c ---- */

bool sk_equal(sk_bytes a, sk_bytes b);
bool sk_starts_with(sk_bytes bytes, sk_bytes prefix);
bool sk_is_among(sk_bytes bytes, const sk_bytes *choices, size_t count);
/* Whether all bytes are from `least` to the tilde. */
bool sk_is_ascii(sk_bytes text, uint8_t least);
/* By RFC 3629, section 4. */
bool sk_is_utf8(sk_bytes text, bool allows_controls);
/* Returns the bytes from `offset` on, which may be none. */
sk_bytes sk_from(sk_bytes bytes, size_t offset);
/* Reads up to 8 bytes as a big-endian number. */
uint64_t sk_number(sk_bytes bytes);
void sk_hash(const sk_port *port, sk_bytes bytes, uint8_t digest[32]);
bool sk_has_hash(const sk_port *port, sk_bytes bytes, sk_bytes digest);
void sk_wipe(void *secret, size_t size);

/* Readers of nested elements share the status of the outer one. */
typedef struct {
  sk_bytes rest;
  sk_status *status;
} sk_reader;

void sk_fail(sk_reader *reader, sk_status status);
/* Fails with SK_MALFORMED unless the condition holds. */
void sk_require(sk_reader *reader, bool condition);
bool sk_more(const sk_reader *reader);
sk_bytes sk_take(sk_reader *reader, size_t size);
/* Skips these bytes if they come next. */
bool sk_skip(sk_reader *reader, sk_bytes expected);
/* Returns what was read since the reader's rest was `start`. */
sk_bytes sk_since(const sk_reader *reader, sk_bytes start);
/* Requires that nothing is left, and returns the status. */
sk_status sk_end(sk_reader *reader);

typedef struct {
  uint8_t *data;
  size_t capacity, size;
  bool is_full;
} sk_writer;

#define SK_WRITER(array) ((sk_writer){(uint8_t *)(array), sizeof(array), 0, false})

void sk_put(sk_writer *writer, sk_bytes bytes);
void sk_put_byte(sk_writer *writer, uint8_t byte);
/* Writes a big-endian number of any width. */
void sk_put_number(sk_writer *writer, uint64_t number, size_t width);
void sk_put_decimal(sk_writer *writer, uint64_t number);
void sk_put_hex(sk_writer *writer, sk_bytes bytes);
/* Returns the written bytes, or none if they did not fit. */
sk_bytes sk_written(const sk_writer *writer);

/* ---- cbor.c: the deterministic form only (RFC 8949, section 4.2.1) ---- */

typedef enum { CBOR_UINT, CBOR_NEGATIVE, CBOR_BYTES, CBOR_TEXT, CBOR_ARRAY, CBOR_MAP } sk_cbor_type;
enum { CBOR_FALSE = 0xf4, CBOR_TRUE = 0xf5, CBOR_NULL = 0xf6 };

bool sk_cbor_is(const sk_reader *reader, sk_cbor_type type);
/* Reads the head of an item, and returns its value, length or number of items, which must be in the range. */
uint64_t sk_cbor_head(sk_reader *reader, sk_cbor_type type, uint64_t least, uint64_t most);
uint64_t sk_cbor_uint(sk_reader *reader);
int64_t sk_cbor_int(sk_reader *reader);
sk_bytes sk_cbor_bytes(sk_reader *reader, size_t least, size_t most);
/* Does not check UTF-8: callers restrict the characters further. */
sk_bytes sk_cbor_text(sk_reader *reader, size_t least, size_t most);
size_t sk_cbor_array(sk_reader *reader, size_t least, size_t most);
bool sk_cbor_bool(sk_reader *reader);
/* Skips a null if it comes next. */
bool sk_cbor_null(sk_reader *reader);
/* Requires this integer, such as a key of a map. */
void sk_cbor_expect(sk_reader *reader, int64_t value);
/* Requires this key of a map, and returns the reader for its value. */
sk_reader *sk_cbor_entry(sk_reader *map, int64_t key);
/* Skips a key below 24 if it comes next. */
bool sk_cbor_has_key(sk_reader *reader, uint8_t key);

void sk_cbor_put_head(sk_writer *writer, sk_cbor_type type, uint64_t value);
void sk_cbor_put_int(sk_writer *writer, int64_t value);
void sk_cbor_put_bytes(sk_writer *writer, sk_bytes bytes);
void sk_cbor_put_text(sk_writer *writer, sk_bytes text);

/* ---- der.c (ITU-T X.690, section 10) ---- */

enum {
  DER_BOOLEAN = 0x01,
  DER_INTEGER = 0x02,
  DER_BITS = 0x03,
  DER_OCTETS = 0x04,
  DER_OID = 0x06,
  DER_UTF8 = 0x0c,
  DER_PRINTABLE = 0x13,
  DER_IA5 = 0x16,
  DER_UTC_TIME = 0x17,
  DER_GENERALIZED_TIME = 0x18,
  DER_SEQUENCE = 0x30,
  DER_SET = 0x31,
  DER_IMPLICIT = 0x80, /* plus the number in brackets */
  DER_EXPLICIT = 0xa0
};

bool sk_der_is(const sk_reader *reader, uint8_t tag);
sk_bytes sk_der_content(sk_reader *reader, uint8_t tag);
/* Returns the element with its tag and length. */
sk_bytes sk_der_whole(sk_reader *reader, uint8_t tag);
sk_reader sk_der_enter(sk_reader *reader, uint8_t tag);
/* Enters an element that has to fill `encoded`. */
sk_reader sk_der_open(sk_bytes encoded, uint8_t tag, sk_status *status);
/* Returns the digits of an INTEGER that is not negative, without leading zeros. */
sk_bytes sk_der_digits(sk_reader *reader, size_t most);
uint64_t sk_der_number(sk_reader *reader);
/* Returns the content of an OBJECT IDENTIFIER without padding, which would evade comparisons. */
sk_bytes sk_der_oid(sk_reader *reader);
/* Reads a BIT STRING of whole bytes. */
sk_bytes sk_der_bits(sk_reader *reader);
/* Reads a BOOLEAN whose default is FALSE. Other CAs write that default out, so it is accepted. */
bool sk_der_flag(sk_reader *reader);
/* Reads a time in the form of RFC 5280, section 4.1.2.5. A time before 1970 gives 0. */
uint64_t sk_der_time(sk_reader *reader);

#endif
