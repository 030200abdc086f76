/*
 * Compares the serial numbers of two revocation lists. The published one is read line by line, since a second copy of a
 * long list might not fit into the memory.
 */
#include <string.h>

#include <utils.h>

#include "agent.h"

#define SEQUENCE 0x30
/* The version, the algorithm, the issuer and the two dates. */
#define FIELDS_BEFORE_ENTRIES 5
/* Of RFC 5280, section 4.1.2.2. */
#define SERIAL_LIMIT 20

/* Reads DER from `rest`, and then from the lines of `text`. Once both have ended, it yields zeros. */
typedef struct {
  sk_bytes rest;
  FILE *text;
  uint8_t decoded[PEM_LINE_BYTES];
  bool has_ended;
  uint64_t at, entries_end;
} list_reader;

typedef struct {
  uint8_t size, digits[SERIAL_LIMIT];
} serial;

static uint8_t take_byte(list_reader *it) {
  char line[PEM_LINE_LENGTH + 1];
  while (it->rest.size == 0 && it->text && fgets(line, sizeof line, it->text)) {
    size_t size = 0;
    if (sodium_base642bin(it->decoded, sizeof it->decoded, line, strlen(line), "\r\n", &size, NULL,
                          sodium_base64_VARIANT_ORIGINAL) == 0)
      it->rest = (sk_bytes){it->decoded, size};
  }
  it->has_ended = it->rest.size == 0;
  if (it->has_ended) return 0;
  it->at++;
  it->rest.size--;
  return *it->rest.data++;
}

/* Reads the length that follows a tag, and returns the position at which the value ends. */
static uint64_t take_end(list_reader *it) {
  uint32_t length = take_byte(it);
  unsigned width = length < 0x80 ? 0 : length - 0x80;
  if (width > 0) length = 0;
  while (width-- > 0) length = length << 8 | take_byte(it);
  return it->at + length;
}

static uint64_t enter(list_reader *it) {
  (void)take_byte(it);
  return take_end(it);
}

static void skip_to(list_reader *it, uint64_t end) {
  while (it->at < end && !it->has_ended) (void)take_byte(it);
}

static void find_entries(list_reader *it) {
  (void)enter(it); /* the list */
  (void)enter(it); /* its signed part */
  for (int field = 0; field < FIELDS_BEFORE_ENTRIES; field++) skip_to(it, enter(it));
  if (take_byte(it) == SEQUENCE) it->entries_end = take_end(it);
}

static bool take_serial(list_reader *it, serial *next) {
  if (it->at >= it->entries_end) return false;
  uint64_t entry_end = enter(it);
  uint64_t end = enter(it);
  memset(next, 0, sizeof *next);
  while (it->at < end && next->size < SERIAL_LIMIT) next->digits[next->size++] = take_byte(it);
  skip_to(it, entry_end);
  return !it->has_ended;
}

/* All lists have their entries in the same order (docs/protocol/certificates.md, section 4.1), so one pass is enough.
 */
bool list_has_new_entries(sk_bytes list, FILE *published) {
  list_reader later = {.rest = list};
  list_reader earlier = {.text = published};
  find_entries(&later);
  find_entries(&earlier);
  for (serial wanted, known; take_serial(&later, &wanted);) {
    do {
      if (!take_serial(&earlier, &known)) return true;
    } while (memcmp(&wanted, &known, sizeof known) != 0);
  }
  return false;
}
