/* Verifies a device's own revocation proof (docs/protocol/verification.md, sections 4.1 and 4.2). */
#include "verify.h"

sk_status sk_head_check_time(sk_head head, uint64_t now) {
  if (now >= head.expires) return SK_HEAD_STALE;
  return now > 0 && head.issued > now + SK_SKEW_SECONDS ? SK_HEAD_FUTURE : SK_OK;
}

bool sk_head_is_older(sk_head head, sk_head than) {
  return head.issued < than.issued || (head.issued == than.issued && head.number < than.number);
}

static bool is_in_tree(const sk_port *port, uint64_t position, sk_bytes word, sk_bytes path, sk_bytes root) {
  uint8_t prefix[5], node[32], child[32];
  sk_put_number(&SK_WRITER(prefix), position, sizeof prefix); /* the byte 0, and 32 bits */
  const sk_bytes leaf[] = {SK_ARRAY(prefix), word};
  port->sha256(leaf, SK_COUNT(leaf), node);
  for (; path.size > 0; path = sk_from(path, 32), position /= 2) {
    memcpy(child, node, sizeof child);
    sk_bytes parts[] = {SK_TEXT("\x01"), SK_ARRAY(child), SK_ARRAY(child)};
    parts[position % 2 == 1 ? 1 : 2] = SK_BYTES(path.data, 32);
    port->sha256(parts, SK_COUNT(parts), node);
  }
  return sk_equal(SK_ARRAY(node), root);
}

sk_status sk_proof_verify(const sk_port *port, const sk_trust *trust, sk_bytes encoded, uint64_t index, uint64_t now,
                          sk_head *head, bool *is_listed) {
  sk_status status = encoded.size <= SK_PROOF_LIMIT ? SK_OK : SK_MALFORMED;
  sk_reader proof = {encoded, &status};
  sk_cbor_array(&proof, 5, 5);
  const sk_bytes start = proof.rest;
  sk_cbor_array(&proof, 6, 6);
  head->number = sk_cbor_uint(&proof);
  const sk_bytes root = sk_cbor_bytes(&proof, 32, 32);
  const uint64_t words = sk_cbor_head(&proof, CBOR_UINT, 1, UINT32_MAX);
  head->issued = sk_cbor_uint(&proof);
  head->expires = sk_cbor_head(&proof, CBOR_UINT, head->issued + 1, SK_NUMBER_LIMIT);
  sk_cbor_uint(&proof); /* block number */
  const sk_bytes payload = sk_since(&proof, start);
  const int64_t alg = sk_cbor_int(&proof);
  sk_require(&proof, alg == COSE_EDDSA || alg == COSE_BLS);
  const sk_bytes signature = sk_cbor_bytes(&proof, 64, 96);
  const sk_bytes word = sk_cbor_bytes(&proof, 32, 32);
  size_t depth = 0;
  while (UINT64_C(1) << depth < words) depth++;
  const sk_bytes path = sk_cbor_bytes(&proof, 32 * depth, 32 * depth);
  SK_TRY(sk_end(&proof));

  if (alg != COSE_EDDSA) return SK_WRONG_KIND;
  if (index / 256 >= words || !is_in_tree(port, index / 256, word, path, root)) return SK_NOT_LISTED;
  SK_TRY(sk_head_check_time(*head, now));
  const sk_group *group = &trust->group;
  const bool may_be_former = head->issued + SK_HANDOVER_SECONDS <= group->handover_ends &&
                             (now > 0 ? now : head->expires) < group->handover_ends;
  if (!sk_cose_is_signed(port, group->keys.ed25519, TYP_HEAD, trust->domain, payload, signature) &&
      !(may_be_former && sk_cose_is_signed(port, group->former.ed25519, TYP_HEAD, trust->domain, payload, signature))) {
    return SK_BAD_SIGNATURE;
  }
  *is_listed = (word.data[31 - index % 256 / 8] >> (index % 8) & 1) != 0;
  return SK_OK;
}
