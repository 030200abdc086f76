/* Decodes a join token (docs/protocol/agent.md, section 2). Only validators can tell whether its code is valid. */
#include "verify.h"

#define PREFIX SK_TEXT("skjoin1_")

#define LATEST_TIME (UINT64_C(1) << 40)

enum { CHECK_DIGITS = 8, ADDRESS_LIMIT = 24, SERIAL_LIMIT = 256, PATH_LIMIT = 53 * 32 };
/* A code is an index of 1 to 10 digits, a dot, 31 characters and 4 check digits. */
enum { CODE_CHECK_DIGITS = 4, CODE_TAIL = 1 + 31 + CODE_CHECK_DIGITS };

/* Returns the value of a character of base64url with "." for "-", or -1. */
static int digit_of(uint8_t c) {
  static const char digits[] = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789._";
  const char *found = memchr(digits, c, sizeof digits - 1);
  return found == NULL ? -1 : (int)(found - digits);
}

/* Returns the only token in a text, such as a row of tokens.csv, or nothing. */
static sk_bytes find_token(sk_bytes text) {
  sk_bytes token = SK_NONE;
  while (text.size > 0) {
    size_t length = 1;
    if (sk_starts_with(text, PREFIX)) {
      if (token.size > 0) return SK_NONE;
      while (length < text.size && digit_of(text.data[length]) >= 0) length++;
      token = SK_BYTES(text.data, length);
    }
    text = sk_from(text, length);
  }
  return token;
}

/* Whether a text ends with the first hexadecimal digits of the hash of the rest. */
static bool has_checksum(const sk_port *port, sk_bytes text, size_t digits) {
  if (text.size < digits) return false;
  uint8_t digest[32], memory[CHECK_DIGITS];
  sk_writer expected = SK_WRITER(memory);
  sk_hash(port, SK_BYTES(text.data, text.size - digits), digest);
  sk_put_hex(&expected, SK_BYTES(digest, digits / 2));
  return sk_equal(sk_written(&expected), sk_from(text, text.size - digits));
}

static void put_decoded(sk_writer *content, sk_bytes digits) {
  uint32_t bits = 0;
  unsigned count = 0;
  for (size_t i = 0; i < digits.size; i++) {
    bits = (bits & 0xff) << 6 | (uint32_t)digit_of(digits.data[i]);
    count += 6;
    if (count < 8) continue;
    count -= 8;
    sk_put_byte(content, (uint8_t)(bits >> count));
  }
}

static void read_enrolment(sk_reader *terms, sk_token *token) {
  sk_bytes start = terms->rest;
  sk_cbor_array(terms, 10, 10);
  sk_cbor_uint(terms); /* fleet */
  sk_cbor_uint(terms); /* batch */
  token->manifest_root = sk_cbor_bytes(terms, 32, 32);
  token->first_index = sk_cbor_uint(terms);
  token->batch_size = sk_cbor_uint(terms);
  token->salt = sk_cbor_bytes(terms, 32, 32);
  token->before_key = sk_since(terms, start);
  const size_t key_size = sk_cbor_head(terms, CBOR_UINT, 1, 2) == KEY_TYPE_ED25519 ? 32 : 33;
  token->listed_key = sk_cbor_bytes(terms, key_size, key_size);
  start = terms->rest;
  token->device_class = sk_cbor_head(terms, CBOR_UINT, 0, UINT8_MAX);
  token->path = sk_cbor_bytes(terms, 0, PATH_LIMIT);
  token->after_key = sk_since(terms, start);
}

static sk_bytes read_optional(sk_reader *terms, size_t size) {
  return sk_cbor_null(terms) ? SK_NONE : sk_cbor_bytes(terms, size, size);
}

static void read_pins(sk_reader *terms, sk_pins *pins) {
  pins->place.mesh_id = sk_cbor_bytes(terms, 32, 32);
  pins->place.chain_id = sk_cbor_head(terms, CBOR_UINT, 0, UINT64_MAX);
  pins->place.anchor = sk_cbor_bytes(terms, 20, 20);
  pins->place.registry = read_optional(terms, 20);
  pins->place.revocation_list = read_optional(terms, 20);
  pins->root = sk_cbor_bytes(terms, 32, 32);
  pins->later_root = read_optional(terms, 32);
  pins->group.generation = sk_cbor_uint(terms);
  sk_cbor_array(terms, 2, 2);
  pins->group.keys = sk_keys_read(terms);
  if (sk_cbor_null(terms)) return;
  sk_cbor_array(terms, 2, 2);
  sk_cbor_array(terms, 2, 2);
  pins->group.former = sk_keys_read(terms);
  pins->group.transition_ends = sk_cbor_head(terms, CBOR_UINT, 0, LATEST_TIME) + SK_TRANSITION_SECONDS;
}

sk_status sk_token_decode_terms(sk_bytes encoded, sk_token *token) {
  *token = (sk_token){.terms = encoded};
  sk_status status = SK_OK;
  sk_reader terms = {encoded, &status};
  token->index = sk_cbor_uint(&terms);
  read_enrolment(&terms, token);
  token->scope = sk_cbor_text(&terms, 1, 64);
  sk_require(&terms, sk_is_scope(token->scope));
  token->lifetime = sk_cbor_head(&terms, CBOR_UINT, 1, UINT32_MAX);
  token->period = sk_cbor_head(&terms, CBOR_UINT, 1, UINT32_MAX);
  token->address_count = (unsigned)sk_cbor_array(&terms, 0, ADDRESS_LIMIT);
  token->addresses = terms.rest;
  for (unsigned i = 0; i < token->address_count; i++) {
    sk_require(&terms, sk_is_utf8(sk_cbor_text(&terms, 1, SK_TOKEN_LIMIT), true));
  }
  read_pins(&terms, &token->pins);
  return sk_end(&terms);
}

/* Whether the token's leaf is in its manifest (docs/protocol/ledger.md, section 1.5). With a code, it is the first. */
static bool is_in_manifest(const sk_port *port, const sk_token *token) {
  const uint64_t index = token->code.size > 0 ? token->first_index : token->index;
  uint64_t position = index - token->first_index;
  if (index < token->first_index || position >= token->batch_size) return false;
  uint8_t memory[1 + 8 + 32 + 1 + 33 + 1], node[32];
  sk_writer hashed = SK_WRITER(memory);
  sk_put_number(&hashed, index, 1 + 8);
  sk_put(&hashed, token->salt);
  sk_put_byte(&hashed, token->listed_key.size == SK_ED25519_KEY_SIZE ? KEY_TYPE_ED25519 : KEY_TYPE_P256);
  sk_put(&hashed, token->listed_key);
  sk_put_number(&hashed, token->device_class, 1);
  port->keccak256(sk_written(&hashed), node);

  sk_status status = SK_OK;
  sk_reader path = {token->path, &status};
  for (uint64_t count = token->batch_size; count > 1; count = (count + 1) / 2, position /= 2) {
    if ((position ^ 1) >= count) continue; /* an odd last node moves up unchanged */
    const sk_bytes sibling = sk_take(&path, 32);
    hashed.size = 0;
    sk_put_byte(&hashed, 1);
    sk_put(&hashed, position % 2 == 1 ? sibling : SK_ARRAY(node));
    sk_put(&hashed, position % 2 == 1 ? SK_ARRAY(node) : sibling);
    port->keccak256(sk_written(&hashed), node);
  }
  return sk_end(&path) == SK_OK && sk_equal(SK_ARRAY(node), token->manifest_root);
}

static bool is_serial_number(sk_bytes text) {
  size_t characters = 0;
  for (size_t i = 0; i < text.size; i++) {
    if (text.data[i] == '\r' || text.data[i] == '\n') return false;
    /* As in UTF-16: a later byte of UTF-8 does not count, and a character of four bytes counts twice. */
    if (text.data[i] >> 6 != 2) characters += text.data[i] >= 0xf0 ? 2U : 1U;
  }
  return characters <= SERIAL_LIMIT && sk_is_utf8(text, true);
}

sk_status sk_token_decode(const sk_port *port, sk_bytes text, sk_writer *memory, sk_token *token) {
  const sk_bytes found = find_token(text);
  if (found.size > SK_TOKEN_LIMIT || !has_checksum(port, found, CHECK_DIGITS)) return SK_TOKEN_DAMAGED;
  put_decoded(memory, sk_from(SK_BYTES(found.data, found.size - CHECK_DIGITS), PREFIX.size));
  if (memory->is_full) return SK_NO_ROOM;

  sk_status status = SK_OK;
  sk_reader content = {sk_written(memory), &status};
  sk_cbor_array(&content, 19, 19);
  sk_require(&content, is_serial_number(sk_cbor_text(&content, 1, SK_TOKEN_LIMIT)));
  sk_cbor_head(&content, CBOR_UINT, 0, LATEST_TIME); /* time of issue */
  sk_bytes code = SK_NONE;
  if (!sk_cbor_null(&content)) {
    sk_cbor_array(&content, 2, 2);
    code = sk_cbor_text(&content, 1 + CODE_TAIL, 10 + CODE_TAIL);
    sk_require(&content, has_checksum(port, code, CODE_CHECK_DIGITS) && code.data[code.size - CODE_TAIL] == '.');
    sk_cbor_head(&content, CBOR_UINT, 0, LATEST_TIME); /* its expiry */
  }
  if (status != SK_OK || sk_token_decode_terms(content.rest, token) != SK_OK) return SK_TOKEN_DAMAGED;
  token->code = code;
  return is_in_manifest(port, token) ? SK_OK : SK_TOKEN_DAMAGED;
}

sk_bytes sk_token_address(const sk_token *token, unsigned position) {
  sk_status status = SK_OK;
  sk_reader addresses = {token->addresses, &status};
  for (; position > 0; position--) sk_cbor_text(&addresses, 1, SK_TOKEN_LIMIT);
  return sk_cbor_text(&addresses, 1, SK_TOKEN_LIMIT);
}
