/* Decodes X.509 certificates with P-256 or Ed25519 keys (docs/protocol/verification.md, section 2). */
#include "verify.h"

#define VERSION_3 SK_TEXT("\xa0\x03\x02\x01\x02")
#define ALGORITHM_ECDSA SK_TEXT("\x30\x0a\x06\x08\x2a\x86\x48\xce\x3d\x04\x03\x02")
#define ALGORITHM_P256_KEY \
  SK_TEXT("\x30\x13\x06\x07\x2a\x86\x48\xce\x3d\x02\x01\x06\x08\x2a\x86\x48\xce\x3d\x03\x01\x07")

enum { KEY_CERT_SIGN = 0x04, KEY_ID_SIZE = 20, EXTENSION_LIMIT = 32 };

sk_extension sk_extension_read(sk_reader *list) {
  sk_reader item = sk_der_enter(list, DER_SEQUENCE);
  sk_extension extension;
  extension.oid = sk_der_content(&item, DER_OID);
  extension.is_critical = sk_der_flag(&item);
  extension.value = sk_der_content(&item, DER_OCTETS);
  sk_end(&item);
  return extension;
}

sk_bytes sk_extension_expect(sk_reader *list, sk_bytes oid, bool is_critical) {
  sk_reader item = sk_der_enter(list, DER_SEQUENCE);
  sk_require(list, sk_equal(sk_der_content(&item, DER_OID), oid));
  if (is_critical) sk_require(list, sk_der_flag(&item));
  const sk_bytes value = sk_der_content(&item, DER_OCTETS);
  sk_end(&item);
  return value;
}

static void expect_key_id(sk_reader *list, sk_bytes oid, sk_bytes header, const uint8_t digest[32]) {
  sk_reader value = {sk_extension_expect(list, oid, false), list->status};
  sk_require(list, sk_skip(&value, header) && sk_equal(value.rest, SK_BYTES(digest, KEY_ID_SIZE)));
}

void sk_expect_subject_key_id(const sk_port *port, sk_reader *list, sk_bytes key_info) {
  uint8_t digest[32];
  sk_hash(port, key_info, digest);
  expect_key_id(list, OID_SUBJECT_KEY_ID, SK_TEXT("\x04\x14"), digest);
}

void sk_expect_authority_key_id(const sk_port *port, sk_reader *list, sk_bytes ed25519_key) {
  const sk_bytes key_info[] = {SK_TEXT("\x30\x2a"), ALGORITHM_ED25519, SK_TEXT("\x03\x21\0"), ed25519_key};
  uint8_t digest[32];
  port->sha256(key_info, SK_COUNT(key_info), digest);
  expect_key_id(list, OID_AUTHORITY_KEY_ID, SK_TEXT("\x30\x16\x80\x14"), digest);
}

void sk_require_key_id(sk_bytes value, sk_status *status) {
  sk_der_open(sk_der_open(value, DER_SEQUENCE, status).rest, DER_IMPLICIT, status);
}

void sk_require_one_address(sk_bytes value, sk_status *status) {
  const uint8_t nesting[] = {DER_SEQUENCE, DER_SEQUENCE, DER_EXPLICIT, DER_EXPLICIT, DER_IMPLICIT + 6};
  sk_reader address = {value, status};
  for (size_t i = 0; i < sizeof nesting; i++) address = sk_der_open(address.rest, nesting[i], status);
  sk_require(&address, sk_is_ascii(address.rest, '!'));
}

static bool find_extension(sk_bytes extensions, sk_bytes oid, sk_extension *found) {
  sk_status status = SK_OK;
  for (sk_reader list = {extensions, &status}; sk_more(&list);) {
    *found = sk_extension_read(&list);
    if (sk_equal(found->oid, oid)) return true;
  }
  return false;
}

sk_extension sk_x509_extension(const sk_x509 *certificate, sk_bytes oid) {
  sk_extension found;
  return find_extension(certificate->extensions, oid, &found) ? found : (sk_extension){SK_NONE, SK_NONE, false};
}

static void read_key(const sk_port *port, sk_reader *tbs, sk_x509 *certificate) {
  certificate->key_info = sk_der_whole(tbs, DER_SEQUENCE);
  sk_reader info = sk_der_open(certificate->key_info, DER_SEQUENCE, tbs->status);
  certificate->has_p256_key = sk_skip(&info, ALGORITHM_P256_KEY);
  if (!certificate->has_p256_key && !sk_skip(&info, ALGORITHM_ED25519)) {
    sk_reader algorithm = sk_der_enter(&info, DER_SEQUENCE);
    sk_der_content(&algorithm, DER_OID);
    if (sk_der_is(&algorithm, DER_OID)) sk_der_content(&algorithm, DER_OID);
    sk_der_bits(&info);
    sk_fail(tbs, SK_WRONG_KIND);
  }
  const sk_bytes key = certificate->key = sk_der_bits(&info);
  if (sk_end(&info) != SK_OK) return;
  if (!certificate->has_p256_key) sk_require(tbs, key.size == SK_ED25519_KEY_SIZE);
  else sk_require(tbs, (key.size == 33 || key.size == SK_P256_KEY_SIZE) && port->expand_p256(key, certificate->point));
}

static void read_extensions(sk_reader *tbs, sk_x509 *certificate) {
  if (!sk_more(tbs)) return;
  sk_reader list = sk_der_open(sk_der_content(tbs, DER_EXPLICIT + 3), DER_SEQUENCE, tbs->status);
  certificate->extensions = list.rest;
  for (unsigned count = 1; sk_more(&list); count++) {
    sk_require(tbs, count <= EXTENSION_LIMIT); /* the search for twins is quadratic */
    const sk_bytes earlier = sk_since(&list, certificate->extensions);
    sk_extension twin;
    sk_require(tbs, !find_extension(earlier, sk_extension_read(&list).oid, &twin));
  }
}

static void read_signature(sk_reader *outer, sk_x509 *certificate) {
  const sk_bytes bits = sk_der_bits(outer);
  sk_writer signature = SK_WRITER(certificate->signature);
  if (!certificate->has_p256_signature) {
    sk_require(outer, bits.size == 64);
    sk_put(&signature, bits);
    return;
  }
  sk_reader pair = sk_der_open(bits, DER_SEQUENCE, outer->status);
  for (int half = 0; half < 2; half++) {
    const sk_bytes digits = sk_der_digits(&pair, 32);
    sk_put_number(&signature, 0, 32 - digits.size);
    sk_put(&signature, digits);
  }
  sk_end(&pair);
}

/* Reads the extensions that say what the key may sign, and refuses any other that is critical. */
static sk_status interpret_extensions(sk_x509 *certificate) {
  sk_status status = SK_OK;
  bool is_ca = false, signs_certificates = false, has_unknown = false;
  certificate->path_length = 256;
  for (sk_reader list = {certificate->extensions, &status}; sk_more(&list);) {
    const sk_extension extension = sk_extension_read(&list);
    if (sk_equal(extension.oid, OID_BASIC_CONSTRAINTS)) {
      sk_reader constraints = sk_der_open(extension.value, DER_SEQUENCE, &status);
      is_ca = sk_der_flag(&constraints);
      if (sk_more(&constraints)) certificate->path_length = (unsigned)sk_number(sk_der_digits(&constraints, 1));
      sk_end(&constraints);
    } else if (sk_equal(extension.oid, OID_KEY_USAGE)) {
      sk_reader bits = sk_der_open(extension.value, DER_BITS, &status);
      sk_require(&bits, sk_number(sk_take(&bits, 1)) <= 7);
      signs_certificates = (sk_number(sk_take(&bits, 1)) & KEY_CERT_SIGN) != 0;
    } else if (sk_equal(extension.oid, OID_SUBJECT_KEY_ID)) {
      sk_der_content(&(sk_reader){extension.value, &status}, DER_OCTETS);
    } else if (extension.is_critical && !sk_equal(extension.oid, OID_NAME_CONSTRAINTS)) {
      has_unknown = true;
    }
  }
  certificate->is_ca = is_ca && signs_certificates;
  return status == SK_OK && has_unknown ? SK_WRONG_KIND : status;
}

sk_status sk_x509_decode(const sk_port *port, sk_bytes encoded, sk_x509 *certificate) {
  *certificate = (sk_x509){.encoded = encoded};
  sk_status status = encoded.size <= SK_X509_LIMIT ? SK_OK : SK_MALFORMED;
  sk_reader outer = sk_der_open(encoded, DER_SEQUENCE, &status);
  certificate->tbs = sk_der_whole(&outer, DER_SEQUENCE);

  sk_reader tbs = sk_der_open(certificate->tbs, DER_SEQUENCE, &status);
  sk_require(&tbs, sk_skip(&tbs, VERSION_3));
  certificate->serial = sk_der_digits(&tbs, 20);
  const sk_bytes algorithm = sk_der_whole(&tbs, DER_SEQUENCE);
  certificate->has_p256_signature = sk_equal(algorithm, ALGORITHM_ECDSA);
  if (!certificate->has_p256_signature && !sk_equal(algorithm, ALGORITHM_ED25519)) sk_fail(&tbs, SK_WRONG_KIND);
  certificate->issuer = sk_der_whole(&tbs, DER_SEQUENCE);
  sk_reader validity = sk_der_enter(&tbs, DER_SEQUENCE);
  certificate->not_before = sk_der_time(&validity);
  certificate->not_after = sk_der_time(&validity);
  sk_end(&validity);
  certificate->subject = sk_der_whole(&tbs, DER_SEQUENCE);
  read_key(port, &tbs, certificate);
  read_extensions(&tbs, certificate);
  sk_end(&tbs);

  sk_require(&outer, sk_skip(&outer, algorithm));
  read_signature(&outer, certificate);
  SK_TRY(sk_end(&outer));
  return interpret_extensions(certificate);
}

sk_status sk_check_dates(uint64_t not_before, uint64_t not_after, uint64_t now) {
  if (now > 0 && now + SK_SKEW_SECONDS < not_before) return SK_NOT_YET_VALID;
  return now > not_after ? SK_EXPIRED : SK_OK;
}

bool sk_x509_has_serial(const sk_x509 *certificate, const uint8_t serial[16]) {
  sk_bytes digits = {serial, 16};
  while (digits.size > 0 && digits.data[0] == 0) digits = sk_from(digits, 1);
  return sk_equal(certificate->serial, digits);
}

bool sk_x509_has_same_key(const sk_x509 *a, const sk_x509 *b) {
  if (a->has_p256_key && b->has_p256_key) return sk_equal(SK_ARRAY(a->point), SK_ARRAY(b->point));
  return sk_equal(a->key, b->key);
}

bool sk_x509_is_signed(const sk_port *port, const sk_x509 *certificate, sk_bytes ed25519_key) {
  return !certificate->has_p256_signature && ed25519_key.size == SK_ED25519_KEY_SIZE &&
         port->verify_ed25519(ed25519_key.data, certificate->tbs, certificate->signature);
}

bool sk_x509_is_issued_by(const sk_port *port, const sk_x509 *certificate, const sk_x509 *issuer) {
  if (!issuer->is_ca || !sk_equal(certificate->issuer, issuer->subject)) return false;
  if (!issuer->has_p256_key) return sk_x509_is_signed(port, certificate, issuer->key);
  uint8_t digest[32];
  sk_hash(port, certificate->tbs, digest);
  return certificate->has_p256_signature && port->verify_p256(issuer->point, digest, certificate->signature);
}
