/* Makes and verifies presentations. The numbers are those of the checks in docs/protocol/verification.md, section 4. */
#include "neighbours.h"

enum { ANSWER_LIMIT = 640, SHORTEST_CHALLENGE = 16, LONGEST_CHALLENGE = 64 };

typedef struct {
  sk_bytes encoded_certificate;
  sk_compact certificate;
  sk_proof proof;
  int64_t alg; /* This and the rest are of the answer. */
  sk_bytes payload, signature, challenge, certificate_hash, audience;
} decoded_presentation;

sk_status sk_present(sk_device *device, sk_bytes challenge, const char *audience, uint8_t *out, size_t capacity,
                     sk_bytes *presentation) {
  const sk_port *port = device->port;
  sk_compact own;
  *presentation = SK_NONE;
  SK_TRY(sk_own_certificate(device, &own));
  if (!sk_is_audience(sk_string(audience))) return SK_BAD_CALL;
  if (challenge.size < SHORTEST_CHALLENGE || challenge.size > LONGEST_CHALLENGE) return SK_MALFORMED;
  if (device->state.kept.own.head.size == 0) return SK_PROOF_MISSING;

  uint8_t hash[32], signature[64];
  sk_hash(port, device->state.compact, hash);
  sk_writer work = device->buffer;
  sk_cbor_put_head(&work, CBOR_ARRAY, 3);
  sk_cbor_put_bytes(&work, challenge);
  sk_cbor_put_bytes(&work, SK_ARRAY(hash));
  sk_cbor_put_text(&work, sk_string(audience));
  const sk_bytes payload = sk_written(&work);

  sk_writer writer = {out, capacity, 0, false};
  sk_cose_put_prefix(&writer, TYP_ANSWER, sk_device_alg(&own), device->trust.domain, payload.size);
  sk_put(&writer, payload);
  if (writer.is_full) return SK_NO_ROOM;
  if (!port->sign(port->context, (sk_key)device->state.key, sk_written(&writer), signature)) return SK_KEY_FAILED;

  sk_put(&work, COSE_SIGN1_START);
  sk_cose_put_header(&work, TYP_ANSWER, sk_device_alg(&own));
  sk_cbor_put_head(&work, CBOR_MAP, 0);
  sk_cbor_put_bytes(&work, payload);
  sk_cbor_put_bytes(&work, SK_ARRAY(signature));

  writer.size = 0;
  sk_cbor_put_head(&writer, CBOR_ARRAY, 3);
  sk_cbor_put_bytes(&writer, device->state.compact);
  sk_put_own_proof(device, &writer);
  sk_cbor_put_bytes(&writer, sk_from(sk_written(&work), payload.size));
  if (writer.is_full || work.is_full) return SK_NO_ROOM;
  *presentation = sk_written(&writer);
  return SK_OK;
}

/* 1 */
static sk_status decode(sk_bytes encoded, decoded_presentation *shown) {
  sk_status status = SK_OK;
  sk_reader parts = {encoded, &status};
  sk_cbor_array(&parts, 3, 3);
  shown->encoded_certificate = sk_cbor_bytes(&parts, 1, SK_COMPACT_LIMIT);
  const sk_bytes proof = sk_cbor_bytes(&parts, 1, SK_PROOF_LIMIT), answer = sk_cbor_bytes(&parts, 1, ANSWER_LIMIT);
  SK_TRY(sk_end(&parts));
  SK_TRY(sk_compact_decode(shown->encoded_certificate, &shown->certificate));
  SK_TRY(sk_proof_decode(proof, shown->certificate.claims.index, &shown->proof));
  SK_TRY(sk_cose_decode_either(answer, TYP_ANSWER, COSE_ES256, &shown->alg, &shown->payload, &shown->signature));

  sk_reader fields = {shown->payload, &status};
  sk_cbor_array(&fields, 3, 3);
  shown->challenge = sk_cbor_bytes(&fields, SHORTEST_CHALLENGE, LONGEST_CHALLENGE);
  shown->certificate_hash = sk_cbor_bytes(&fields, 32, 32);
  shown->audience = sk_cbor_text(&fields, 0, SK_AUDIENCE_LIMIT);
  sk_require(&fields, sk_is_audience(shown->audience));
  return sk_end(&fields);
}

/* 7: the head is remembered if it is valid, so that the neighbour cannot go back to an older proof. */
static sk_status refuse_listed(sk_check *check, const sk_proof *proof) {
  const sk_status status = sk_check_head(check, proof);
  return status == SK_AGAIN ? status : SK_REVOKED;
}

sk_status sk_verify_presentation(sk_device *device, uint64_t now_ms, const sk_policy *policy, sk_bytes challenge,
                                 sk_bytes presentation, sk_neighbour *neighbour) {
  *neighbour = (sk_neighbour){0};
  sk_check check;
  decoded_presentation shown;
  SK_TRY(sk_check_begin(&check, device, now_ms, policy));
  SK_TRY(decode(presentation, &shown));
  const sk_claims *claims = &shown.certificate.claims;

  /* 2 */
  if (!sk_equal(shown.challenge, challenge)) return SK_WRONG_CHALLENGE;
  if (!sk_has_hash(device->port, shown.encoded_certificate, shown.certificate_hash)) return SK_WRONG_CERTIFICATE;
  if (!sk_equal(shown.audience, sk_string(policy->audience))) return SK_WRONG_AUDIENCE;
  /* Anybody can have this device answer its own challenge. */
  if (claims->index == device->token.index) return SK_WRONG_CERTIFICATE;

  /* 3 to 7 */
  const uint64_t time = check.now > 0 ? check.now : sk_max(check.time, shown.proof.head.issued);
  sk_keys keys;
  SK_TRY(sk_check_generation(device, &shown.certificate, time, &keys));
  if (check.now > 0 && claims->not_before > time + SK_SKEW_SECONDS) return SK_NOT_YET_VALID;
  if (check.now > 0 && time >= claims->expires) return SK_EXPIRED;
  SK_TRY(sk_check_scope(&check, policy, claims->scope));
  SK_TRY(sk_proof_check_word(device->port, &shown.proof));
  if (sk_is_listed(shown.proof.word, claims->index)) return refuse_listed(&check, &shown.proof);

  /* 8 to 13 */
  sk_writer prefix = device->buffer;
  sk_cose_put_prefix(&prefix, TYP_ANSWER, shown.alg, device->trust.domain, shown.payload.size);
  SK_TRY(
      sk_check_device_signature(device->port, &shown.certificate, shown.alg, &prefix, shown.payload, shown.signature));
  SK_TRY(sk_check_certificate_signature(&check, keys, &shown.certificate));
  SK_TRY(sk_check_head(&check, &shown.proof));
  if (time >= claims->expires) return SK_EXPIRED;
  *neighbour = sk_accepted(&check, &shown.certificate, &shown.proof);
  return SK_OK;
}
