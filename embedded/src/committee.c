/* Decodes the committee list (docs/protocol/certificates.md, section 1). bundle.c verifies its signature. */
#include "verify.h"

static sk_member read_member(sk_reader *members) {
  sk_member member;
  sk_bytes host;
  uint32_t port;
  sk_cbor_array(members, 7, 7);
  member.seat = sk_cbor_head(members, CBOR_UINT, 1, SK_SEAT_LIMIT);
  sk_cbor_bytes(members, 20, 20); /* account */
  member.endpoint = sk_cbor_text(members, 0, SK_ENDPOINT_LIMIT);
  sk_require(members, member.endpoint.size == 0 || sk_split_endpoint(member.endpoint, &host, &port));
  member.tls_pin = sk_cbor_bytes(members, 32, 32);
  const sk_bytes scope = sk_cbor_text(members, 0, 64);
  sk_require(members, scope.size == 0 || sk_is_scope(scope));
  member.bls_key = sk_cbor_bytes(members, 48, 48);
  sk_cbor_bytes(members, 32, 32); /* the key of its Ed25519 share */
  return member;
}

sk_status sk_committee_decode(sk_bytes encoded, sk_committee *committee) {
  if (encoded.size > SK_COMMITTEE_LIMIT) return SK_MALFORMED;
  SK_TRY(sk_cose_decode(encoded, TYP_COMMITTEE, COSE_BLS, &committee->payload, &committee->signature));
  sk_status status = SK_OK;
  sk_reader list = {committee->payload, &status};
  sk_cbor_head(&list, CBOR_MAP, 5, 5);
  committee->generation = sk_cbor_uint(sk_cbor_entry(&list, 1));
  committee->epoch = sk_cbor_uint(sk_cbor_entry(&list, 2));
  committee->tick = sk_cbor_uint(sk_cbor_entry(&list, 3));
  committee->issued = sk_cbor_uint(sk_cbor_entry(&list, 4));
  sk_cbor_expect(&list, 5);
  committee->size = (unsigned)sk_cbor_array(&list, 1, SK_SEAT_LIMIT);
  committee->members = list.rest;
  uint64_t previous = 0;
  for (unsigned i = 0; i < committee->size; i++) {
    const uint64_t seat = read_member(&list).seat;
    sk_require(&list, seat > previous);
    previous = seat;
  }
  SK_TRY(sk_end(&list));
  committee->faults = (committee->size - 1) / 3;
  committee->quorum = (committee->size + committee->faults) / 2 + 1;
  return SK_OK;
}

sk_member sk_committee_member(const sk_committee *committee, unsigned position) {
  sk_status status = SK_OK;
  sk_reader members = {committee->members, &status};
  for (; position > 0; position--) read_member(&members);
  return read_member(&members);
}
