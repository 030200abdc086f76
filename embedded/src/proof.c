/* Revocation proofs, and the check of a device's own (docs/protocol/verification.md, sections 4.1 and 4.2). */
#include "verify.h"

enum { HEAD_ITEMS = 6, LEAF_PREFIX_SIZE = 5 };

sk_status sk_head_check_time(sk_head head, uint64_t now) {
  if (now >= head.expires) return SK_HEAD_STALE;
  return now > 0 && head.issued > now + SK_SKEW_SECONDS ? SK_HEAD_FUTURE : SK_OK;
}

bool sk_head_is_older(sk_head head, sk_head than) {
  return head.issued < than.issued || (head.issued == than.issued && head.number < than.number);
}

bool sk_head_may_be_former(const sk_group *group, sk_head head, uint64_t time) {
  return head.issued + SK_TRANSITION_SECONDS <= group->transition_ends && time < group->transition_ends;
}

void sk_proof_read_head(sk_reader *reader, sk_proof *proof) {
  const sk_bytes start = reader->rest;
  sk_cbor_array(reader, HEAD_ITEMS, HEAD_ITEMS);
  proof->head.number = sk_cbor_uint(reader);
  proof->root = sk_cbor_bytes(reader, NODE_SIZE, NODE_SIZE);
  proof->words = sk_cbor_head(reader, CBOR_UINT, 1, UINT32_MAX);
  proof->head.issued = sk_cbor_uint(reader);
  proof->head.expires = sk_cbor_head(reader, CBOR_UINT, proof->head.issued + 1, SK_NUMBER_LIMIT);
  proof->block = sk_cbor_uint(reader);
  proof->payload = sk_since(reader, start);
  proof->alg = sk_cbor_int(reader);
  sk_require(reader, proof->alg == COSE_EDDSA || proof->alg == COSE_BLS);
  proof->signature = sk_cbor_bytes(reader, SK_SIGNATURE_SIZE, SK_BLS_SIGNATURE_SIZE);
  proof->encoded.head = sk_since(reader, start);
}

void sk_proof_read_branch(sk_reader *reader, sk_proof *proof) {
  const sk_bytes start = reader->rest;
  size_t depth = 0;
  while (UINT64_C(1) << depth < proof->words) depth++;
  proof->word = sk_cbor_bytes(reader, WORD_SIZE, WORD_SIZE);
  proof->path = sk_cbor_bytes(reader, NODE_SIZE * depth, NODE_SIZE * depth);
  proof->encoded.branch = sk_since(reader, start);
}

sk_status sk_proof_decode(sk_bytes encoded, uint64_t index, sk_proof *proof) {
  sk_status status = encoded.size <= SK_PROOF_LIMIT ? SK_OK : SK_MALFORMED;
  sk_reader reader = {encoded, &status};
  proof->index = index;
  sk_cbor_array(&reader, PROOF_ITEMS, PROOF_ITEMS);
  sk_proof_read_head(&reader, proof);
  sk_proof_read_branch(&reader, proof);
  return sk_end(&reader);
}

void sk_proof_node(const sk_port *port, const sk_proof *proof, size_t path_size, uint8_t node[NODE_SIZE]) {
  uint64_t position = proof->index / WORD_BITS;
  uint8_t prefix[LEAF_PREFIX_SIZE], child[NODE_SIZE];
  sk_put_number(&SK_WRITER(prefix), position, sizeof prefix); /* the byte 0, and 32 bits */
  const sk_bytes leaf[] = {SK_ARRAY(prefix), proof->word};
  port->sha256(leaf, SK_COUNT(leaf), node);
  for (size_t at = 0; at < path_size; at += NODE_SIZE, position /= 2) {
    memcpy(child, node, sizeof child);
    sk_bytes parts[] = {SK_TEXT("\x01"), SK_ARRAY(child), SK_ARRAY(child)};
    parts[position % 2 == 1 ? 1 : 2] = SK_BYTES(proof->path.data + at, NODE_SIZE);
    port->sha256(parts, SK_COUNT(parts), node);
  }
}

sk_status sk_proof_check_word(const sk_port *port, const sk_proof *proof) {
  uint8_t root[NODE_SIZE];
  sk_proof_node(port, proof, proof->path.size, root);
  return proof->index / WORD_BITS < proof->words && sk_equal(SK_ARRAY(root), proof->root) ? SK_OK : SK_NOT_LISTED;
}

bool sk_is_listed(sk_bytes word, uint64_t index) {
  return (word.data[WORD_SIZE - 1 - index % WORD_BITS / 8] >> (index % 8) & 1) != 0;
}

sk_status sk_proof_verify(const sk_port *port, const sk_trust *trust, sk_bytes encoded, uint64_t index, uint64_t now,
                          sk_proof *proof) {
  const sk_group *group = &trust->group;
  SK_TRY(sk_proof_decode(encoded, index, proof));
  if (proof->alg != COSE_EDDSA) return SK_WRONG_KIND;
  SK_TRY(sk_proof_check_word(port, proof));
  SK_TRY(sk_head_check_time(proof->head, now));
  if (!sk_cose_is_signed(port, group->keys.ed25519, TYP_HEAD, trust->domain, proof->payload, proof->signature) &&
      !(sk_head_may_be_former(group, proof->head, now > 0 ? now : proof->head.expires) &&
        sk_cose_is_signed(port, group->former.ed25519, TYP_HEAD, trust->domain, proof->payload, proof->signature))) {
    return SK_BAD_SIGNATURE;
  }
  return SK_OK;
}
