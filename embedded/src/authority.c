/*
 * The trust anchors for TLS software: the mesh's own certificate, and the link from new group keys to the previous ones
 * (docs/protocol/certificates.md, section 2.2). Each may contain only what the root has certified.
 */
#include "verify.h"

/* Checks the fields that both kinds take from the certificate above them, and returns the remaining extensions. */
static sk_reader read_derived(const sk_port *port, const sk_x509 *certificate, const sk_x509 *source,
                              sk_status *status) {
  sk_reader list = {certificate->extensions, status};
  sk_require(&list, sk_equal(certificate->issuer, source->subject) && sk_equal(certificate->subject, source->subject));
  sk_require(&list, certificate->not_before == source->not_before);
  const sk_bytes constraints = sk_extension_expect(&list, OID_BASIC_CONSTRAINTS, true);
  sk_require(&list, sk_equal(constraints, SK_TEXT("\x30\x06\x01\x01\xff\x02\x01\0"))); /* a CA, with path length 0 */
  const sk_bytes usage = sk_extension_expect(&list, OID_KEY_USAGE, true);
  sk_require(&list, sk_equal(usage, SK_TEXT("\x03\x02\x01\x06"))); /* keyCertSign and cRLSign */
  sk_expect_subject_key_id(port, &list, certificate->key_info);
  sk_expect_authority_key_id(port, &list, source->key);
  const sk_extension names = sk_x509_extension(source, OID_NAME_CONSTRAINTS);
  if (names.oid.size > 0) sk_require(&list, sk_equal(sk_extension_expect(&list, names.oid, true), names.value));
  return list;
}

bool sk_authority_matches(const sk_port *port, const sk_x509 *authority, const sk_cross *cross) {
  uint8_t generation[8], fingerprint[32], digest[32];
  sk_put_number(&SK_WRITER(generation), cross->generation, sizeof generation);
  sk_hash(port, cross->x509.encoded, fingerprint);
  const sk_bytes parts[] = {SK_TEXT("swarmkeep/authority-serial/v1"), cross->place.mesh_id, SK_ARRAY(generation),
                            SK_ARRAY(fingerprint)};
  port->sha256(parts, SK_COUNT(parts), digest);

  sk_status status = SK_OK;
  sk_reader list = read_derived(port, authority, &cross->x509, &status);
  const sk_bytes facts = sk_extension_expect(&list, OID_GROUP_KEYS, false);
  return sk_end(&list) == SK_OK && sk_equal(facts, sk_x509_extension(&cross->x509, OID_GROUP_KEYS).value) &&
         sk_x509_has_serial(authority, digest) && sk_equal(authority->key, cross->x509.key) &&
         authority->not_after == cross->x509.not_after;
}

sk_status sk_authority_verify(const sk_port *port, const sk_trust *trust, sk_bytes encoded) {
  sk_x509 authority;
  sk_cross cross;
  SK_TRY(sk_x509_decode(port, encoded, &authority));
  SK_TRY(sk_cross_decode(port, trust->last_cross, &cross));
  if (!sk_authority_matches(port, &authority, &cross)) return SK_WRONG_MESH;
  const sk_bytes key = trust->group.keys.ed25519;
  return sk_equal(authority.key, key) && sk_x509_is_signed(port, &authority, key) ? SK_OK : SK_BAD_SIGNATURE;
}

bool sk_link_matches(const sk_port *port, const sk_x509 *link, const sk_x509 *authority, const sk_group *group) {
  sk_status status = SK_OK;
  sk_reader list = read_derived(port, link, authority, &status);
  return sk_end(&list) == SK_OK && group->transition_ends > 0 && sk_equal(authority->key, group->keys.ed25519) &&
         sk_equal(link->key, group->former.ed25519) &&
         link->not_after == sk_min(authority->not_after, group->transition_ends - 1);
}

sk_status sk_link_verify(const sk_port *port, const sk_trust *trust, sk_bytes authority, sk_bytes encoded) {
  sk_x509 above, link;
  SK_TRY(sk_x509_decode(port, authority, &above));
  SK_TRY(sk_x509_decode(port, encoded, &link));
  if (!sk_link_matches(port, &link, &above, &trust->group)) return SK_WRONG_MESH;
  return sk_x509_is_signed(port, &link, above.key) ? SK_OK : SK_BAD_SIGNATURE;
}
