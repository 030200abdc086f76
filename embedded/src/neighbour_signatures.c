/*
 * Verifies the signatures that a neighbour shows. The last few verdicts on heads and on BLS certificates are kept, so a
 * known head costs nothing, and a repeated call gets further than the one that has returned SK_AGAIN.
 */
#include "neighbours.h"

/* A certificate or a head, with the group's signature. */
typedef struct {
  int64_t alg;
  sk_bytes payload, signature;
  const sk_compact *certificate; /* one of these two is null */
  const sk_proof *proof;
} statement;

static void head_digest(const sk_device *device, const sk_proof *proof, uint8_t digest[32]) {
  uint8_t domain[32], fields[6 * 32];
  sk_place place = device->trust.place;
  place.anchor = place.revocation_list;
  sk_domain(device->port, &place, domain);
  sk_writer writer = SK_WRITER(fields);
  sk_put_number(&writer, proof->head.number, 32);
  sk_put(&writer, proof->root);
  sk_put_number(&writer, proof->words, 32);
  sk_put_number(&writer, proof->head.issued, 32);
  sk_put_number(&writer, proof->head.expires, 32);
  sk_put_number(&writer, proof->block, 32);
  const sk_bytes type =
      SK_TEXT("DrlHead(uint64 number,bytes32 root,uint32 words,uint64 issued,uint64 expires,uint64 blockNumber)");
  sk_statement_digest(device->port, domain, type, SK_ARRAY(fields), digest);
}

static bool is_signed(const sk_device *device, sk_keys keys, const statement *shown) {
  const sk_port *port = device->port;
  if (shown->proof == NULL) return sk_compact_is_signed(port, keys, device->trust.domain, shown->certificate);
  if (shown->alg == COSE_EDDSA) {
    return sk_cose_is_signed(port, keys.ed25519, TYP_HEAD, device->trust.domain, shown->payload, shown->signature);
  }
  uint8_t digest[32];
  head_digest(device, shown->proof, digest);
  return port->verify_bls(keys.bls.data, SK_NONE, SK_ARRAY(digest), shown->signature.data);
}

static sk_status verdict_on(sk_check *check, sk_keys keys, const statement *shown) {
  sk_device *device = check->device;
  const bool is_bls = shown->alg == COSE_BLS;
  if (shown->signature.size != (is_bls ? 96U : 64U)) return SK_BAD_SIGNATURE;
  const sk_bytes parts[] = {is_bls ? keys.bls : keys.ed25519, SK_ARRAY(device->trust.domain), shown->signature,
                            shown->payload};
  sk_verdict verdict;
  device->port->sha256(parts, SK_COUNT(parts), verdict.hash);
  for (size_t i = 0; i < SK_COUNT(device->verdicts); i++) {
    const sk_verdict *known = &device->verdicts[i];
    if (sk_equal(SK_ARRAY(known->hash), SK_ARRAY(verdict.hash))) return known->is_valid ? SK_OK : SK_BAD_SIGNATURE;
  }
  if (is_bls && check->has_verified_bls) return SK_AGAIN;
  check->has_verified_bls = check->has_verified_bls || is_bls;
  verdict.is_valid = is_signed(device, keys, shown);
  memmove(device->verdicts + 1, device->verdicts, sizeof device->verdicts - sizeof verdict);
  device->verdicts[0] = verdict;
  return verdict.is_valid ? SK_OK : SK_BAD_SIGNATURE;
}

sk_status sk_check_certificate_signature(sk_check *check, sk_keys keys, const sk_compact *certificate) {
  const statement shown = {certificate->alg, certificate->payload, certificate->signature, certificate, NULL};
  if (shown.alg == COSE_BLS) return verdict_on(check, keys, &shown);
  /* These are cheap, and would only displace the verdicts on heads. */
  return is_signed(check->device, keys, &shown) ? SK_OK : SK_BAD_SIGNATURE;
}

sk_status sk_check_head_signature(sk_check *check, const sk_proof *proof) {
  const sk_group *group = &check->device->trust.group;
  const statement shown = {proof->alg, proof->payload, proof->signature, NULL, proof};
  sk_status status = verdict_on(check, group->keys, &shown);
  const uint64_t time = check->now > 0 ? check->time : sk_max(check->time, proof->head.expires);
  if (status == SK_BAD_SIGNATURE && sk_head_may_be_former(group, proof->head, time)) {
    status = verdict_on(check, group->former, &shown);
  }
  if (status == SK_BAD_SIGNATURE) sk_want_bundle(check->device); /* the head may be of later keys */
  return status;
}

int64_t sk_device_alg(const sk_compact *certificate) {
  return certificate->key.size == SK_COSE_KEY_LIMIT ? COSE_ES256 : COSE_EDDSA;
}

sk_status sk_check_device_signature(const sk_port *port, const sk_compact *certificate, int64_t alg, sk_writer *prefix,
                                    sk_bytes payload, sk_bytes signature) {
  if (alg != sk_device_alg(certificate) || signature.size != 64) return SK_BAD_SIGNATURE;
  const uint8_t *x = certificate->key.data + SK_COSE_KEY_START;
  if (alg == COSE_EDDSA) sk_put(prefix, payload);
  if (prefix->is_full) return SK_NO_ROOM;
  if (alg == COSE_EDDSA) return port->verify_ed25519(x, sk_written(prefix), signature.data) ? SK_OK : SK_BAD_SIGNATURE;

  uint8_t compressed[33] = {certificate->key.data[SK_COSE_KEY_LIMIT - 1] == CBOR_TRUE ? 3 : 2}, point[65], digest[32];
  memcpy(compressed + 1, x, 32);
  const sk_bytes parts[] = {sk_written(prefix), payload};
  port->sha256(parts, SK_COUNT(parts), digest);
  const bool is_valid =
      port->expand_p256(SK_ARRAY(compressed), point) && port->verify_p256(point, digest, signature.data);
  return is_valid ? SK_OK : SK_BAD_SIGNATURE;
}
