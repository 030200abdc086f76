/*
 * A device's certificate in its compact form (docs/protocol/certificates.md, section 2.1) and in X.509. The numbers in
 * comments are those of the checks in docs/protocol/verification.md, section 7.
 */
#include "verify.h"

/* ---- The compact form ---- */

/* The COSE_Keys {1: 1, -1: 6, -2: x} and {1: 2, -1: 1, -2: x, -3: sign of y}, up to x. */
#define ED25519_KEY_START SK_TEXT("\xa3\x01\x01\x20\x06\x21\x58\x20")
#define P256_KEY_START SK_TEXT("\xa4\x01\x02\x20\x01\x21\x58\x20")

enum { CLAIM_EXP = 4, CLAIM_NBF = 5, CLAIM_SERIAL = 7, CLAIM_KEY = 8, CLAIM_SCOPE = 9, CLAIM_DEVICE = -65537 };

sk_bytes sk_cose_key(sk_bytes public_key, uint8_t out[SK_COSE_KEY_LIMIT]) {
  sk_writer key = {out, SK_COSE_KEY_LIMIT, 0, false};
  if (public_key.size == SK_ED25519_KEY_SIZE) {
    sk_put(&key, ED25519_KEY_START);
    sk_put(&key, public_key);
  } else if (public_key.size == SK_P256_KEY_SIZE || public_key.size == 33) {
    const uint8_t sign = public_key.data[public_key.size == 33 ? 0 : 64];
    sk_put(&key, P256_KEY_START);
    sk_put(&key, SK_BYTES(public_key.data + 1, 32));
    sk_cbor_put_int(&key, -3);
    sk_put_byte(&key, sign % 2 == 1 ? CBOR_TRUE : CBOR_FALSE);
  }
  return sk_written(&key);
}

static sk_bytes read_cose_key(sk_reader *reader) {
  const sk_bytes start = reader->rest;
  const bool is_p256 = sk_skip(reader, P256_KEY_START);
  sk_require(reader, is_p256 || sk_skip(reader, ED25519_KEY_START));
  sk_take(reader, 32);
  if (is_p256) {
    sk_cbor_expect(reader, -3);
    sk_cbor_bool(reader);
  }
  return sk_since(reader, start);
}

sk_status sk_compact_decode(sk_bytes encoded, sk_compact *compact) {
  if (encoded.size > SK_COMPACT_LIMIT) return SK_MALFORMED;
  SK_TRY(
      sk_cose_decode_either(encoded, TYP_CERTIFICATE, COSE_BLS, &compact->alg, &compact->payload, &compact->signature));
  sk_claims *claims = &compact->claims;
  sk_status status = SK_OK;
  sk_reader map = {compact->payload, &status};
  sk_cbor_head(&map, CBOR_MAP, 6, 6);
  sk_cbor_expect(&map, CLAIM_EXP);
  claims->expires = sk_cbor_uint(&map);
  sk_cbor_expect(&map, CLAIM_NBF);
  claims->not_before = sk_cbor_uint(&map);
  sk_cbor_expect(&map, CLAIM_SERIAL);
  compact->serial = sk_cbor_bytes(&map, 16, 16);
  sk_cbor_expect(&map, CLAIM_KEY);
  sk_cbor_head(&map, CBOR_MAP, 1, 1);
  sk_cbor_expect(&map, 1);
  compact->key = read_cose_key(&map);
  sk_cbor_expect(&map, CLAIM_SCOPE);
  claims->scope = sk_cbor_text(&map, 1, 64);
  sk_cbor_expect(&map, CLAIM_DEVICE);
  sk_cbor_array(&map, 3, 3);
  claims->generation = sk_cbor_uint(&map);
  claims->index = sk_cbor_uint(&map);
  claims->device_class = sk_cbor_head(&map, CBOR_UINT, 0, UINT8_MAX);
  sk_require(&map, claims->not_before < claims->expires && sk_is_scope(claims->scope));
  return sk_end(&map);
}

bool sk_compact_is_signed(const sk_port *port, sk_keys keys, const uint8_t domain[32], const sk_compact *compact) {
  if (compact->alg == COSE_EDDSA) {
    return sk_cose_is_signed(port, keys.ed25519, TYP_CERTIFICATE, domain, compact->payload, compact->signature);
  }
  uint8_t memory[SK_COSE_PREFIX_LIMIT];
  sk_writer prefix = SK_WRITER(memory);
  sk_cose_put_prefix(&prefix, TYP_CERTIFICATE, COSE_BLS, domain, compact->payload.size);
  return compact->signature.size == 96 &&
         port->verify_bls(keys.bls.data, sk_written(&prefix), compact->payload, compact->signature.data);
}

/* ---- The X.509 form ---- */

#define OID_MEMBER \
  SK_TEXT(OID_SWARMKEEP "\x82\xb6\x40\x83\x94\x35\x81\xf3\x33\x81\x85\x76\x82\x92\x1b\x83\x8d\x86\x5a\xb7\xfb\x75")
#define OID_SERVER                                                                                   \
  SK_TEXT(OID_SWARMKEEP                                                                              \
          "\x83\x80\x60\x82\xd1\x32\x83\x8b\x62\x81\x93\x0b\x82\x8b\x28\x83\xec\x96\x69\x87\xde\xf0" \
          "\x08")
#define OID_TWIN \
  SK_TEXT(OID_SWARMKEEP "\x81\xcc\x50\x82\xef\x66\xbd\x27\x81\x9c\x42\x82\xe3\x7e\x87\x8f\x87\x5d\x82\x8a\xc4\x49")
#define OID_ORIGINAL_END \
  SK_TEXT(OID_SWARMKEEP "\x83\xe9\x42\x82\xd2\x7e\x83\x9f\x36\x81\x99\x21\x82\xf7\x5a\xc2\x81\x74\x81\x87\x97\x7a")

enum { SIGNS_CERTIFICATES_OR_LISTS = 0x06 };

static sk_reader open_extension(const sk_leaf *leaf, sk_bytes oid, uint8_t tag, sk_status *status) {
  return sk_der_open(sk_x509_extension(&leaf->x509, oid).value, tag, status);
}

/* Checks 2 and 3. */
static sk_status read_claims(sk_leaf *leaf) {
  if (sk_x509_extension(&leaf->x509, OID_DEVICE).oid.size == 0) return SK_WRONG_KIND;
  sk_claims *claims = &leaf->claims;
  sk_status status = SK_OK;
  sk_reader own = open_extension(leaf, OID_DEVICE, DER_SEQUENCE, &status);
  claims->generation = sk_der_number(&own);
  claims->index = sk_der_number(&own);
  claims->device_class = sk_der_number(&own);
  claims->scope = sk_der_content(&own, DER_UTF8);
  claims->not_before = leaf->x509.not_before + SK_SKEW_SECONDS;
  claims->expires = leaf->x509.not_after + 1;
  sk_require(&own, claims->device_class <= UINT8_MAX && sk_is_scope(claims->scope) && !leaf->x509.has_p256_signature);
  return sk_end(&own);
}

/* Checks 4 to 6. */
static sk_status check_kind(const sk_leaf *leaf) {
  const sk_bytes other_kinds[] = {OID_NAME_CONSTRAINTS, OID_MEMBER, OID_SERVER,
                                  OID_GROUP_KEYS,       OID_TWIN,   OID_ORIGINAL_END};
  sk_status status = leaf->x509.key.size == 33 ? SK_MALFORMED : SK_OK;
  for (sk_reader list = {leaf->x509.extensions, &status}; sk_more(&list);) {
    sk_reader item = sk_der_enter(&list, DER_SEQUENCE);
    if (sk_is_among(sk_der_oid(&item), other_kinds, SK_COUNT(other_kinds))) sk_fail(&item, SK_WRONG_KIND);
    if (sk_der_is(&item, DER_BOOLEAN)) sk_require(&item, sk_der_flag(&item));
  }
  sk_reader constraints = open_extension(leaf, OID_BASIC_CONSTRAINTS, DER_SEQUENCE, &status);
  if (sk_more(&constraints)) sk_fail(&constraints, sk_der_flag(&constraints) ? SK_WRONG_KIND : SK_MALFORMED);
  open_extension(leaf, OID_SUBJECT_KEY_ID, DER_OCTETS, &status);
  return status;
}

/* Checks 7 and 8. */
static sk_status check_usages(const sk_leaf *leaf) {
  sk_status status = SK_OK;
  sk_reader bits = open_extension(leaf, OID_KEY_USAGE, DER_BITS, &status);
  const unsigned unused = sk_number(sk_take(&bits, 1)) & 7;
  if (!sk_more(&bits)) return SK_MALFORMED;
  /* DER ends named bits with the last one that is set. */
  sk_require(&bits, (bits.rest.data[bits.rest.size - 1] & ((2U << unused) - 1)) == 1U << unused);
  if ((bits.rest.data[0] & SIGNS_CERTIFICATES_OR_LISTS) != 0) sk_fail(&bits, SK_WRONG_KIND);

  const sk_bytes too_wide[] = {
      SK_TEXT("\x2b\x06\x01\x05\x05\x07\x03\x09"),         /* OCSPSigning */
      SK_TEXT("\x55\x1d\x25\0"),                           /* anyExtendedKeyUsage */
      SK_TEXT("\x2b\x06\x01\x04\x01\x82\x37\x0a\x03\x03"), /* msSGC */
      SK_TEXT("\x60\x86\x48\x01\x86\xf8\x42\x04\x01"),     /* nsSGC */
  };
  sk_reader purposes = open_extension(leaf, OID_PURPOSES, DER_SEQUENCE, &status);
  do {
    if (sk_is_among(sk_der_oid(&purposes), too_wide, SK_COUNT(too_wide))) sk_fail(&purposes, SK_WRONG_KIND);
  } while (sk_more(&purposes));
  return status;
}

/* Checks 9 and 10. */
static sk_status check_issuer(const sk_leaf *leaf) {
  sk_status status = SK_OK;
  sk_require_key_id(sk_x509_extension(&leaf->x509, OID_AUTHORITY_KEY_ID).value, &status);
  const sk_extension points = sk_x509_extension(&leaf->x509, OID_CRL_POINTS);
  if (points.oid.size > 0) sk_require_one_address(points.value, &status);
  return sk_is_mesh_name(leaf->x509.issuer) && leaf->x509.serial.size <= 16 ? status : SK_MALFORMED;
}

sk_status sk_leaf_verify(const sk_port *port, const sk_trust *trust, sk_bytes encoded, uint64_t now, sk_leaf *leaf) {
  leaf->requested_names = 0;
  SK_TRY(sk_x509_decode(port, encoded, &leaf->x509));
  SK_TRY(read_claims(leaf));
  SK_TRY(check_kind(leaf));
  SK_TRY(check_usages(leaf));
  SK_TRY(check_issuer(leaf));
  SK_TRY(sk_leaf_check_names(leaf));

  uint8_t name[SK_MESH_NAME_SIZE];
  sk_keys keys;
  if (!sk_equal(leaf->x509.issuer, sk_mesh_name(trust->place.mesh_id, name))) return SK_WRONG_MESH; /* 20 */
  SK_TRY(sk_keys_of(&trust->group, leaf->claims.generation, now, &keys));
  if (now < leaf->x509.not_before) return SK_NOT_YET_VALID;
  if (now > leaf->x509.not_after) return SK_EXPIRED;
  return sk_x509_is_signed(port, &leaf->x509, keys.ed25519) ? SK_OK : SK_BAD_SIGNATURE;
}
