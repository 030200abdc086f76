/* Verifies a certificate revocation list (docs/protocol/certificates.md, section 4.1), in place. */
#include "verify.h"

#define VERSION_2 SK_TEXT("\x02\x01\x01")

static void expect_ed25519(sk_reader *reader) {
  if (!sk_equal(sk_der_whole(reader, DER_SEQUENCE), ALGORITHM_ED25519)) sk_fail(reader, SK_WRONG_KIND);
}

/* Returns the list's number. A delta list has a further extension, and so is malformed here. */
static uint64_t read_extensions(sk_reader *tbs) {
  sk_reader list = sk_der_open(sk_der_content(tbs, DER_EXPLICIT), DER_SEQUENCE, tbs->status);
  sk_require_key_id(sk_extension_expect(&list, OID_AUTHORITY_KEY_ID, false), tbs->status);
  sk_reader value = {sk_extension_expect(&list, OID_CRL_NUMBER, false), tbs->status};
  const uint64_t number = sk_der_number(&value);
  sk_end(&value);
  if (sk_more(&list)) sk_require_one_address(sk_extension_expect(&list, OID_FRESHEST_CRL, false), tbs->status);
  sk_end(&list);
  return number;
}

sk_status sk_crl_verify(const sk_port *port, const sk_trust *trust, sk_bytes encoded, uint64_t now, sk_head *head,
                        sk_bytes *entries) {
  sk_status status = encoded.size <= SK_CRL_LIMIT ? SK_OK : SK_MALFORMED;
  sk_reader outer = sk_der_open(encoded, DER_SEQUENCE, &status);
  const sk_bytes signed_part = sk_der_whole(&outer, DER_SEQUENCE);
  sk_reader tbs = sk_der_open(signed_part, DER_SEQUENCE, &status);
  sk_require(&tbs, sk_skip(&tbs, VERSION_2));
  expect_ed25519(&tbs);
  expect_ed25519(&outer);
  const sk_bytes issuer = sk_der_whole(&tbs, DER_SEQUENCE);
  sk_require(&tbs, sk_is_mesh_name(issuer));
  const uint64_t this_update = sk_der_time(&tbs);
  head->issued = this_update + SK_SKEW_SECONDS;
  head->expires = sk_der_time(&tbs);
  sk_require(&tbs, this_update < head->expires);
  *entries = sk_der_is(&tbs, DER_SEQUENCE) ? sk_der_content(&tbs, DER_SEQUENCE) : SK_NONE;
  head->number = read_extensions(&tbs);
  sk_end(&tbs);
  const sk_bytes signature = sk_der_bits(&outer);
  sk_require(&outer, signature.size == 64);
  SK_TRY(sk_end(&outer));

  uint8_t name[SK_MESH_NAME_SIZE];
  if (!sk_equal(issuer, sk_mesh_name(trust->place.mesh_id, name))) return SK_WRONG_MESH;
  SK_TRY(sk_head_check_time(*head, now));
  return port->verify_ed25519(trust->group.keys.ed25519.data, signed_part, signature.data) ? SK_OK : SK_BAD_SIGNATURE;
}
