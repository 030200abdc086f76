/* Signs and verifies messages. The numbers are those of the checks in docs/protocol/verification.md, section 5. */
#include "neighbours.h"

enum { HEADER_ALG = 1, HEADER_KID = 4, HEADER_CLAIMS = 15, HEADER_TYP = 16 };
enum { HEADER_CERTIFICATE = -65537, HEADER_PROOF = -65538 };
enum { CLAIM_AUDIENCE = 3, CLAIM_SIGNED_AT = 6, CLAIM_ID = 7 };
enum { CONTENT_LIMIT = 1 << 20, HEADER_LIMIT = 1024, HEADER_LEVELS = 8, DEFAULT_AGE_SECONDS = 300 };

typedef struct {
  sk_bytes header; /* the protected one, which has the next five */
  int64_t alg;
  sk_bytes serial, audience, id;
  uint64_t signed_at;
  sk_bytes proof, content, signature;
  sk_compact certificate;
} decoded_message;

/* Writes the Sig_structure up to the content. */
static void put_prefix(sk_writer *writer, const sk_device *device, sk_bytes header, sk_bytes content) {
  sk_cbor_put_head(writer, CBOR_ARRAY, 4);
  sk_cbor_put_text(writer, SK_TEXT("Signature1"));
  sk_cbor_put_bytes(writer, header);
  sk_cbor_put_bytes(writer, SK_ARRAY(device->trust.domain));
  sk_cbor_put_head(writer, CBOR_BYTES, content.size);
}

/* Writes a key of a map, and returns the writer for its value. */
static sk_writer *entry(sk_writer *map, int32_t key) {
  sk_cbor_put_int(map, key);
  return map;
}

sk_status sk_sign_message(sk_device *device, uint64_t now_ms, const char *audience, sk_bytes content, uint8_t *out,
                          size_t capacity, sk_bytes *message) {
  const sk_port *port = device->port;
  sk_compact own;
  *message = SK_NONE;
  SK_TRY(sk_own_certificate(device, &own));
  const sk_bytes receiver = sk_string(audience);
  if (receiver.size == 0 || !sk_is_audience(receiver) || content.size > CONTENT_LIMIT) return SK_BAD_CALL;
  device->now_ms = now_ms;
  const uint64_t now = sk_now(device);
  if (now == 0) return SK_NO_TIME;
  if (now >= own.claims.expires) return SK_EXPIRED;
  uint8_t id[16], signature[64];
  if (!port->random(port->context, id, sizeof id)) return SK_PORT_FAILED;

  sk_writer header = device->buffer;
  sk_cbor_put_head(&header, CBOR_MAP, 4);
  sk_cbor_put_int(entry(&header, HEADER_ALG), sk_device_alg(&own));
  sk_cbor_put_bytes(entry(&header, HEADER_KID), own.serial);
  sk_cbor_put_head(entry(&header, HEADER_CLAIMS), CBOR_MAP, 3);
  sk_cbor_put_text(entry(&header, CLAIM_AUDIENCE), receiver);
  sk_cbor_put_head(entry(&header, CLAIM_SIGNED_AT), CBOR_UINT, now);
  sk_cbor_put_bytes(entry(&header, CLAIM_ID), SK_ARRAY(id));
  sk_cbor_put_int(entry(&header, HEADER_TYP), TYP_MESSAGE);

  sk_writer writer = {out, capacity, 0, false};
  put_prefix(&writer, device, sk_written(&header), content);
  sk_put(&writer, content);
  if (writer.is_full || header.is_full) return SK_NO_ROOM;
  if (!port->sign(port->context, (sk_key)device->state.key, sk_written(&writer), signature)) return SK_KEY_FAILED;

  const bool has_proof = device->state.kept.own.head.size > 0;
  writer.size = 0;
  sk_put(&writer, COSE_SIGN1_START);
  sk_cbor_put_bytes(&writer, sk_written(&header));
  sk_cbor_put_head(&writer, CBOR_MAP, has_proof ? 2 : 1);
  sk_cbor_put_bytes(entry(&writer, HEADER_CERTIFICATE), device->state.compact);
  if (has_proof) sk_put_own_proof(device, entry(&writer, HEADER_PROOF));
  sk_cbor_put_bytes(&writer, content);
  sk_cbor_put_bytes(&writer, SK_ARRAY(signature));
  *message = sk_written(&writer);
  return writer.is_full ? SK_NO_ROOM : SK_OK;
}

/* Skips any item with at most so many levels of arrays and maps. */
static void skip_item(sk_reader *reader, unsigned levels) {
  uint64_t left[HEADER_LEVELS + 1] = {1};
  for (unsigned level = 0; *reader->status == SK_OK && (level > 0 || left[0] > 0);) {
    if (left[level]-- == 0) {
      level--;
    } else if (sk_cbor_is(reader, CBOR_ARRAY) || sk_cbor_is(reader, CBOR_MAP)) {
      const bool is_map = sk_cbor_is(reader, CBOR_MAP);
      sk_require(reader, level < levels);
      const uint64_t count = sk_cbor_head(reader, is_map ? CBOR_MAP : CBOR_ARRAY, 0, HEADER_LIMIT);
      if (level < levels) left[++level] = is_map ? 2 * count : count;
    } else if (sk_cbor_is(reader, CBOR_BYTES)) sk_cbor_bytes(reader, 0, reader->rest.size);
    else if (sk_cbor_is(reader, CBOR_TEXT)) sk_cbor_text(reader, 0, reader->rest.size);
    else if (sk_cbor_is(reader, CBOR_UINT) || sk_cbor_is(reader, CBOR_NEGATIVE)) sk_cbor_int(reader);
    else if (!sk_cbor_null(reader)) sk_cbor_bool(reader);
  }
}

/* 2: tells another kind of object from a damaged message. */
static sk_status check_type(sk_bytes header) {
  sk_status status = SK_OK;
  sk_reader map = {header, &status};
  int64_t typ = TYP_MESSAGE;
  for (uint64_t count = sk_cbor_head(&map, CBOR_MAP, 0, HEADER_LIMIT); count > 0; count--) {
    const bool is_typ = sk_cbor_has_key(&map, HEADER_TYP);
    if (!is_typ) skip_item(&map, 0);
    if (is_typ && (sk_cbor_is(&map, CBOR_UINT) || sk_cbor_is(&map, CBOR_NEGATIVE))) typ = sk_cbor_int(&map);
    else skip_item(&map, HEADER_LEVELS - 1);
  }
  SK_TRY(sk_end(&map));
  return typ == TYP_MESSAGE ? SK_OK : SK_WRONG_KIND;
}

/* 1 to 4 */
static sk_status decode(sk_bytes encoded, decoded_message *shown) {
  sk_status status = encoded.size <= CONTENT_LIMIT + SK_NEIGHBOUR_SIZE ? SK_OK : SK_MALFORMED;
  sk_reader object = {encoded, &status};
  sk_require(&object, sk_skip(&object, COSE_SIGN1_START));
  shown->header = sk_cbor_bytes(&object, 0, HEADER_LIMIT);
  sk_reader unprotected = object;
  sk_require(&object, sk_cbor_is(&object, CBOR_MAP));
  skip_item(&object, 1);
  shown->content = sk_cbor_bytes(&object, 0, encoded.size);
  shown->signature = sk_cbor_bytes(&object, 1, 1024);
  SK_TRY(sk_end(&object));
  SK_TRY(check_type(shown->header));

  sk_reader header = {shown->header, &status};
  sk_cbor_head(&header, CBOR_MAP, 4, 4);
  shown->alg = sk_cbor_int(sk_cbor_entry(&header, HEADER_ALG));
  shown->serial = sk_cbor_bytes(sk_cbor_entry(&header, HEADER_KID), 16, 16);
  sk_cbor_head(sk_cbor_entry(&header, HEADER_CLAIMS), CBOR_MAP, 3, 3);
  shown->audience = sk_cbor_text(sk_cbor_entry(&header, CLAIM_AUDIENCE), 1, SK_AUDIENCE_LIMIT);
  shown->signed_at = sk_cbor_uint(sk_cbor_entry(&header, CLAIM_SIGNED_AT));
  shown->id = sk_cbor_bytes(sk_cbor_entry(&header, CLAIM_ID), 16, 16);
  sk_cbor_expect(sk_cbor_entry(&header, HEADER_TYP), TYP_MESSAGE);
  sk_require(&header, (shown->alg == COSE_EDDSA || shown->alg == COSE_ES256) && sk_is_audience(shown->audience));

  const bool has_proof = sk_cbor_head(&unprotected, CBOR_MAP, 1, 2) == 2;
  const sk_bytes certificate = sk_cbor_bytes(sk_cbor_entry(&unprotected, HEADER_CERTIFICATE), 1, SK_COMPACT_LIMIT);
  shown->proof = has_proof ? sk_cbor_bytes(sk_cbor_entry(&unprotected, HEADER_PROOF), 1, SK_PROOF_LIMIT) : SK_NONE;
  sk_require(&object, shown->content.size <= CONTENT_LIMIT && shown->signature.size == 64);
  SK_TRY(status);
  return sk_compact_decode(certificate, &shown->certificate);
}

/* 10 to 12 */
static sk_status check_signing_time(const decoded_message *shown, uint64_t received, uint64_t maximum_age) {
  const sk_claims *claims = &shown->certificate.claims;
  if (shown->signed_at > received + SK_SKEW_SECONDS) return SK_MESSAGE_FUTURE;
  if (received > shown->signed_at + (maximum_age > 0 ? maximum_age : DEFAULT_AGE_SECONDS)) return SK_MESSAGE_STALE;
  if (claims->not_before > shown->signed_at + SK_SKEW_SECONDS) return SK_NOT_YET_VALID;
  return shown->signed_at < claims->expires ? SK_OK : SK_EXPIRED;
}

/* 13 to 19 */
static sk_status check_proof(sk_check *check, sk_bytes encoded, uint64_t index, sk_proof *proof) {
  if (encoded.size == 0) return SK_PROOF_MISSING;
  SK_TRY(sk_proof_decode(encoded, index, proof));
  SK_TRY(sk_check_fresh(check, proof));
  SK_TRY(sk_proof_check_word(check->device->port, proof));
  SK_TRY(sk_check_head(check, proof));
  return sk_is_listed(proof->word, index) ? SK_REVOKED : SK_OK;
}

sk_status sk_verify_message(sk_device *device, uint64_t now_ms, const sk_policy *policy, sk_bytes message,
                            sk_neighbour *neighbour) {
  *neighbour = (sk_neighbour){0};
  sk_check check;
  decoded_message shown;
  SK_TRY(sk_check_begin(&check, device, now_ms, policy));
  if (check.now == 0) return SK_NO_TIME;
  if (sk_string(policy->audience).size == 0 || policy->received_at > check.now + SK_SKEW_SECONDS) return SK_BAD_CALL;
  check.is_message = true;
  if (policy->received_at > 0) check.time = policy->received_at;
  SK_TRY(decode(message, &shown));
  const sk_compact *certificate = &shown.certificate;

  /* 5 to 9 */
  sk_keys keys;
  if (!sk_equal(shown.audience, sk_string(policy->audience))) return SK_WRONG_AUDIENCE;
  SK_TRY(sk_check_generation(device, certificate, check.time, &keys));
  SK_TRY(sk_check_scope(&check, policy, certificate->claims.scope));
  if (!sk_equal(shown.serial, certificate->serial)) return SK_WRONG_CERTIFICATE;
  sk_writer prefix = device->buffer;
  put_prefix(&prefix, device, shown.header, shown.content);
  SK_TRY(sk_check_device_signature(device->port, certificate, shown.alg, &prefix, shown.content, shown.signature));
  SK_TRY(sk_check_certificate_signature(&check, keys, certificate));

  sk_proof proof;
  SK_TRY(check_signing_time(&shown, check.time, policy->maximum_age_seconds));
  SK_TRY(check_proof(&check, policy->proof.size > 0 ? policy->proof : shown.proof, certificate->claims.index, &proof));
  *neighbour = sk_accepted(&check, certificate, &proof);
  neighbour->content = shown.content;
  neighbour->id = shown.id;
  neighbour->signed_at = shown.signed_at;
  return SK_OK;
}
