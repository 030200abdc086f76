/* Reads the parts of DER that X.509 needs. A length has at most 4 bytes, and nothing here recurses. */
#include "encoding.h"

bool sk_der_is(const sk_reader *reader, uint8_t tag) { return sk_more(reader) && reader->rest.data[0] == tag; }

sk_bytes sk_der_content(sk_reader *reader, uint8_t tag) {
  sk_require(reader, sk_skip(reader, SK_BYTES(&tag, 1)));
  uint64_t length = sk_number(sk_take(reader, 1));
  if (length >= 0x80) {
    const size_t width = (size_t)length - 0x80;
    sk_require(reader, width >= 1 && width <= 4);
    const sk_bytes digits = sk_take(reader, width);
    length = sk_number(digits);
    sk_require(reader, length >= 0x80 && digits.data[0] != 0);
  }
  return sk_take(reader, (size_t)length);
}

sk_bytes sk_der_whole(sk_reader *reader, uint8_t tag) {
  const sk_bytes start = reader->rest;
  sk_der_content(reader, tag);
  return sk_since(reader, start);
}

sk_reader sk_der_enter(sk_reader *reader, uint8_t tag) {
  return (sk_reader){sk_der_content(reader, tag), reader->status};
}

sk_reader sk_der_open(sk_bytes encoded, uint8_t tag, sk_status *status) {
  sk_reader outer = {encoded, status};
  const sk_reader inner = sk_der_enter(&outer, tag);
  sk_end(&outer);
  return inner;
}

sk_bytes sk_der_digits(sk_reader *reader, size_t most) {
  sk_bytes digits = sk_der_content(reader, DER_INTEGER);
  sk_require(reader, digits.size > 0 && digits.data[0] < 0x80);
  if (digits.size > 0 && digits.data[0] == 0) {
    digits = sk_from(digits, 1);
    sk_require(reader, digits.size == 0 || digits.data[0] >= 0x80);
  }
  sk_require(reader, digits.size <= most);
  return *reader->status == SK_OK ? digits : SK_NONE;
}

uint64_t sk_der_number(sk_reader *reader) {
  const uint64_t number = sk_number(sk_der_digits(reader, 8));
  sk_require(reader, number <= SK_NUMBER_LIMIT);
  return number;
}

sk_bytes sk_der_oid(sk_reader *reader) {
  const sk_bytes digits = sk_der_content(reader, DER_OID);
  bool is_complete = true;
  for (size_t i = 0; i < digits.size; i++) {
    sk_require(reader, !is_complete || digits.data[i] != 0x80);
    is_complete = digits.data[i] < 0x80;
  }
  sk_require(reader, digits.size > 0 && is_complete);
  return digits;
}

sk_bytes sk_der_bits(sk_reader *reader) {
  sk_reader bits = sk_der_enter(reader, DER_BITS);
  sk_require(reader, sk_skip(&bits, SK_TEXT("\0")));
  return bits.rest;
}

bool sk_der_flag(sk_reader *reader) {
  if (sk_skip(reader, SK_TEXT("\x01\x01\xff"))) return true;
  if (sk_der_is(reader, DER_BOOLEAN)) sk_require(reader, sk_skip(reader, SK_TEXT("\x01\x01\0")));
  return false;
}

static uint32_t read_two_digits(sk_reader *text, uint32_t least, uint32_t most) {
  const sk_bytes pair = sk_take(text, 2);
  const bool is_number = pair.size == 2 && sk_is_digit(pair.data[0]) && sk_is_digit(pair.data[1]);
  const uint32_t number = is_number ? (uint32_t)(10 * (pair.data[0] - '0') + pair.data[1] - '0') : UINT32_MAX;
  sk_require(text, number >= least && number <= most);
  return *text->status == SK_OK ? number : least;
}

static uint32_t days_in_month(uint32_t year, uint32_t month) {
  static const uint8_t days[] = {31, 28, 31, 30, 31, 30, 31, 31, 30, 31, 30, 31};
  const bool is_leap = year % 4 == 0 && (year % 100 != 0 || year % 400 == 0);
  /* The month is from 1 to 12. The remainder keeps the index within the table even if a caller errs. */
  return month == 2 && is_leap ? 29 : days[(month - 1) % 12];
}

static uint32_t days_before_year(uint32_t year) {
  return 365 * (year - 1) + (year - 1) / 4 - (year - 1) / 100 + (year - 1) / 400;
}

uint64_t sk_der_time(sk_reader *reader) {
  const bool is_short = sk_der_is(reader, DER_UTC_TIME);
  sk_reader text = sk_der_enter(reader, is_short ? DER_UTC_TIME : DER_GENERALIZED_TIME);
  uint32_t year = read_two_digits(&text, 0, 99);
  if (is_short) year += year < 50 ? 2000 : 1900;
  else year = 100 * year + read_two_digits(&text, 0, 99);
  sk_require(reader, is_short || year >= 2050);
  const uint32_t month = read_two_digits(&text, 1, 12);
  uint64_t days = read_two_digits(&text, 1, days_in_month(year, month)) - 1;
  uint32_t seconds = 3600 * read_two_digits(&text, 0, 23);
  seconds += 60 * read_two_digits(&text, 0, 59);
  seconds += read_two_digits(&text, 0, 59);
  sk_require(reader, sk_skip(&text, SK_TEXT("Z")));
  if (sk_end(&text) != SK_OK || year < 1970) return 0;
  for (uint32_t earlier = 1; earlier < month; earlier++) days += days_in_month(year, earlier);
  return 86400 * (days + days_before_year(year) - days_before_year(1970)) + seconds;
}
