/*
 * Headers and refusals, which anybody on the wire can forge (docs/protocol/small-devices.md, section 4). They only make
 * a task due earlier, and no more often than a pause allows. This file commits nothing.
 */
#include "device.h"

enum { KEY_CODE = 1, KEY_MESSAGE = 2, KEY_ADVICE = 3, KEY_DETAILS = 4 };
enum {
  DETAILS_LIMIT = 16,
  DIGITS_LIMIT = 16,
  CROSS_MARK_SIZE = 8 /* the end of a cross-certificate, which a header has in hexadecimal */
};

static bool is_code(sk_bytes text) {
  for (size_t i = 0; i < text.size; i++) {
    if (!sk_is_lower(text.data[i]) && !sk_is_digit(text.data[i]) && text.data[i] != '-') return false;
  }
  return true;
}

sk_refusal sk_refusal_decode(sk_bytes body) {
  sk_refusal refusal = {0};
  sk_status status = body.size <= SK_REFUSAL_LIMIT ? SK_OK : SK_MALFORMED;
  sk_reader error = {body, &status};
  sk_cbor_head(&error, CBOR_MAP, 1, KEY_DETAILS);
  sk_cbor_expect(&error, KEY_CODE);
  const sk_bytes code = sk_cbor_text(&error, 1, SK_CODE_LIMIT);
  if (is_code(code)) refusal.code = code;
  if (sk_cbor_has_key(&error, KEY_MESSAGE)) sk_cbor_text(&error, 0, SK_REFUSAL_LIMIT);
  if (sk_cbor_has_key(&error, KEY_ADVICE)) sk_cbor_text(&error, 0, SK_REFUSAL_LIMIT);
  if (!sk_cbor_has_key(&error, KEY_DETAILS)) return refusal;

  /* Reading ends at a detail that is neither a number, a text nor bytes. */
  for (uint64_t left = sk_cbor_head(&error, CBOR_MAP, 0, DETAILS_LIMIT); left > 0; left--) {
    const sk_bytes name = sk_cbor_text(&error, 0, SK_REFUSAL_LIMIT);
    if (sk_equal(name, SK_TEXT("period"))) refusal.period = sk_cbor_uint(&error);
    else if (sk_equal(name, SK_TEXT("signature")))
      refusal.signature = sk_cbor_bytes(&error, SK_BLS_SIGNATURE_SIZE, SK_BLS_SIGNATURE_SIZE);
    else if (sk_cbor_is(&error, CBOR_UINT)) sk_cbor_uint(&error);
    else if (sk_cbor_is(&error, CBOR_BYTES)) sk_cbor_bytes(&error, 0, SK_REFUSAL_LIMIT);
    else sk_cbor_text(&error, 0, SK_REFUSAL_LIMIT);
  }
  return refusal;
}

sk_bytes sk_header(sk_bytes headers, sk_bytes name) {
  headers.size = (size_t)sk_min(headers.size, SK_HEADERS_LIMIT);
  while (headers.size > 0) {
    size_t end = 0, start = 0;
    while (end < headers.size && headers.data[end] != '\r' && headers.data[end] != '\n') end++;
    while (start < end && start < name.size && sk_to_lower(headers.data[start]) == name.data[start]) start++;
    if (start == name.size) {
      while (start < end && headers.data[start] == ' ') start++;
      return SK_BYTES(headers.data + start, end - start);
    }
    headers = sk_from(headers, end + 1);
  }
  return SK_NONE;
}

uint64_t sk_header_number(sk_bytes headers, sk_bytes name) {
  const sk_bytes value = sk_header(headers, name);
  uint64_t number = 0;
  for (size_t i = 0; i < value.size && i < DIGITS_LIMIT && sk_is_digit(value.data[i]); i++) {
    number = 10 * number + (uint64_t)(value.data[i] - '0');
  }
  return number;
}

void sk_want_bundle(sk_device *device) {
  sk_session *session = &device->session;
  session->bundle_due_ms = sk_min(session->bundle_due_ms, session->bundle_hints_from_ms);
}

static bool has_news(const sk_trust *trust, sk_bytes headers) {
  uint8_t memory[sizeof "0x" - 1 + CROSS_MARK_SIZE + CROSS_MARK_SIZE];
  sk_writer own_cross = SK_WRITER(memory);
  sk_put(&own_cross, SK_TEXT("0x"));
  sk_put_hex(&own_cross, sk_from(trust->last_cross, trust->last_cross.size - CROSS_MARK_SIZE));
  const sk_bytes cross = sk_header(headers, SK_TEXT("swarmkeep-cross:"));
  return (cross.size > 0 && !sk_equal(cross, sk_written(&own_cross))) ||
         sk_header_number(headers, SK_TEXT("swarmkeep-roots:")) > trust->roots.sequence;
}

/* A head's root does not cover single certificates, so members name the first 32 bits of the hash of the entries. */
static bool has_other_entries(const sk_device *device, sk_bytes headers) {
  const uint64_t entries = sk_header_number(headers, SK_TEXT("swarmkeep-entries:"));
  return entries != 0 && entries != device->list_entries >> 32 && device->list.issued < device->state.head.issued;
}

static bool suggests_old_bundle(sk_status result, sk_bytes code) {
  const sk_bytes codes[] = {SK_TEXT("not-in-office"), SK_TEXT("wrong-channel"), SK_TEXT("generation-unknown"),
                            SK_TEXT("generation-old"), SK_TEXT("keys-not-certified")};
  return sk_is_among(code, codes, SK_COUNT(codes)) || result == SK_BAD_SIGNATURE || result == SK_GENERATION_UNKNOWN ||
         result == SK_WRONG_MESH || result == SK_HEAD_STALE;
}

static bool suggests_wrong_time(sk_status result, sk_bytes code) {
  return sk_equal(code, SK_TEXT("clock-skew")) || result == SK_NOT_YET_VALID || result == SK_EXPIRED ||
         result == SK_HEAD_FUTURE || result == SK_HEAD_STALE;
}

void sk_follow_hints(sk_device *device, const sk_response *response, sk_status result) {
  sk_session *session = &device->session;
  /* Otherwise a member could have the time and the bundle make each other due for ever. */
  if (session->task == TASK_TIME) return;
  const sk_bytes code = result == SK_REFUSED ? sk_refusal_decode(response->body).code : SK_NONE;
  if (suggests_wrong_time(result, code)) {
    session->time_due_ms = sk_min(session->time_due_ms, session->time_hints_from_ms);
  }
  if (device->trust.encoded.size == 0 || session->task == TASK_BUNDLE) return;
  const bool has_left_office = session->server < device->trust.committee.size &&
                               sk_equal(sk_header(response->headers, SK_TEXT("swarmkeep-time:")), SK_TEXT("none"));
  if (has_left_office || has_news(&device->trust, response->headers) || suggests_old_bundle(result, code)) {
    sk_want_bundle(device);
  }
  const bool claims_listing = sk_equal(code, SK_TEXT("revoked")) || sk_equal(code, SK_TEXT("on-hold"));
  if (claims_listing && session->task == TASK_CERTIFICATE && device->state.standing != SK_STANDING_LISTED) {
    session->standing_due_ms = 0;
  }
  if (SK_WITH_LISTS && session->task == TASK_STANDING && result == SK_OK &&
      has_other_entries(device, response->headers))
    session->list_due_ms = 0;
  if (session->task == TASK_COMPANY) return;
  session->company_hint =
      sk_max(session->company_hint, sk_header_number(response->headers, SK_TEXT("swarmkeep-company:")));
}
