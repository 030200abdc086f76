/*
 * The names in a device's X.509 certificate: checks 11 to 19 of docs/protocol/verification.md, section 7. They keep a
 * certificate from naming a second identity.
 */
#include "verify.h"

#define SUFFIX SK_TEXT("swarm.internal")
#define OID_COMMON_NAME SK_TEXT("\x55\x04\x03")
#define OID_SERIAL_NUMBER SK_TEXT("\x55\x04\x05")
#define OID_ORGANIZATION SK_TEXT("\x55\x04\x0a")
#define OID_UNIT SK_TEXT("\x55\x04\x0b")

enum { NAME_DNS = DER_IMPLICIT + 2, NAME_URI = DER_IMPLICIT + 6, NAME_ADDRESS = DER_IMPLICIT + 7 };
enum { REQUESTED_LIMIT = 8, HOST_LIMIT = 2, DNS_NAME_LIMIT = 253, OWN_NAME_LIMIT = 128 };

/* ---- Texts ---- */

static int hex_value(uint8_t c) {
  c = sk_to_lower(c);
  if (sk_is_digit(c)) return c - '0';
  return c >= 'a' && c <= 'f' ? c - 'a' + 10 : -1;
}

/* Whether a text begins with a word in any case, and in a URI after percent-decoding. A blank stands for several. */
static bool begins_like(sk_bytes text, sk_bytes word, bool is_uri) {
  for (size_t i = 0; i < word.size; i++) {
    if (text.size == 0) return false;
    uint8_t c = text.data[0];
    const bool is_escape =
        is_uri && c == '%' && text.size >= 3 && hex_value(text.data[1]) >= 0 && hex_value(text.data[2]) >= 0;
    if (is_escape) c = (uint8_t)(16 * hex_value(text.data[1]) + hex_value(text.data[2]));
    if (sk_to_lower(c) != word.data[i]) return false;
    text = sk_from(text, is_escape ? 3 : 1);
    while (c == ' ' && sk_starts_with(text, SK_TEXT(" "))) text = sk_from(text, 1);
  }
  return true;
}

static bool mentions(sk_bytes text, sk_bytes word, bool is_uri) {
  while (text.size > 0 && !begins_like(text, word, is_uri)) text = sk_from(text, 1);
  return text.size > 0;
}

/* Whether a name is a domain or lies below it, in any case. */
static bool is_within(sk_bytes name, sk_bytes domain) {
  if (name.size < domain.size) return false;
  const size_t start = name.size - domain.size;
  return (start == 0 || name.data[start - 1] == '.') && begins_like(sk_from(name, start), domain, false);
}

static bool is_dns_name(sk_bytes name) {
  size_t label = 0;
  for (size_t i = 0; i <= name.size; i++) {
    const uint8_t c = i < name.size ? name.data[i] : '.';
    if (c == '.' && (label == 0 || label > 63 || name.data[i - 1] == '-')) return false;
    if (c != '.' && !sk_is_lower(c) && !sk_is_digit(c) && (c != '-' || label == 0)) return false;
    label = c == '.' ? 0 : label + 1;
  }
  return name.size <= DNS_NAME_LIMIT;
}

/* Whether a name could be read as an IPv4 address. */
static bool is_numeric(sk_bytes name) {
  while (name.size > 0 && (sk_is_digit(name.data[0]) || name.data[0] == '.')) name = sk_from(name, 1);
  return name.size == 0;
}

static bool has_scheme(sk_bytes uri) {
  for (size_t i = 0; i + 1 < uri.size; i++) {
    const uint8_t c = sk_to_lower(uri.data[i]);
    if (c == ':') return i > 0;
    if (!sk_is_lower(c) && (i == 0 || !(sk_is_digit(c) || c == '+' || c == '.' || c == '-'))) return false;
  }
  return false;
}

/* ---- The names that follow from mesh, index and scope ---- */

static void put_mesh_domain(sk_writer *name, const sk_leaf *leaf) {
  sk_put(name, sk_from(leaf->x509.issuer, SK_MESH_NAME_SIZE - 8));
  sk_put_byte(name, '.');
  sk_put(name, SUFFIX);
}

static sk_bytes device_name(sk_writer name, const sk_leaf *leaf) {
  sk_put_decimal(&name, leaf->claims.index);
  sk_put_byte(&name, '.');
  put_mesh_domain(&name, leaf);
  return sk_written(&name);
}

/* Returns the index, a dot, and the scope's domain, which has the scope's segments or characters in reverse. */
static sk_bytes name_in_scope(sk_writer name, const sk_leaf *leaf, sk_bytes *scope_domain) {
  const sk_bytes scope = leaf->claims.scope;
  const bool is_geo = sk_starts_with(scope, SK_TEXT("geo:"));
  sk_put_decimal(&name, leaf->claims.index);
  const size_t start = name.size + 1;
  for (size_t end = scope.size, first = end - 1; first >= 4; first--) {
    if (!is_geo && first > 4 && scope.data[first - 1] != '/') continue;
    sk_put_byte(&name, '.');
    sk_put(&name, SK_BYTES(scope.data + first, end - first));
    end = is_geo ? first : first - 1;
  }
  sk_put(&name, is_geo ? SK_TEXT(".geo.") : SK_TEXT(".grp."));
  put_mesh_domain(&name, leaf);
  *scope_domain = sk_from(sk_written(&name), start);
  return sk_written(&name);
}

static sk_bytes spiffe_id(sk_writer uri, const sk_leaf *leaf) {
  sk_put(&uri, SK_TEXT("spiffe://"));
  put_mesh_domain(&uri, leaf);
  sk_put(&uri, sk_starts_with(leaf->claims.scope, SK_TEXT("geo:")) ? SK_TEXT("/geo/") : SK_TEXT("/grp/"));
  sk_put(&uri, sk_from(leaf->claims.scope, 4));
  sk_put_byte(&uri, '/');
  sk_put_decimal(&uri, leaf->claims.index);
  return sk_written(&uri);
}

/* ---- Alternative names ---- */

static sk_bytes read_name(sk_reader *names, uint8_t tag) {
  const sk_bytes name = sk_der_content(names, tag);
  sk_require(names, sk_is_ascii(name, '!'));
  return name;
}

static bool is_before(sk_bytes a, sk_bytes b) {
  const int order = a.size == 0 || b.size == 0 ? 0 : memcmp(a.data, b.data, (size_t)sk_min(a.size, b.size));
  return order < 0 || (order == 0 && a.size < b.size);
}

static void read_dns_names(sk_reader *names, sk_leaf *leaf, sk_bytes own) {
  uint8_t memory[OWN_NAME_LIMIT];
  sk_bytes scope_domain, last_requested = SK_NONE, last_host = SK_NONE;
  const sk_bytes own_in_scope = name_in_scope(SK_WRITER(memory), leaf, &scope_domain);
  bool is_in_order = sk_equal(read_name(names, NAME_DNS), own);
  is_in_order = sk_equal(read_name(names, NAME_DNS), scope_domain) && is_in_order;
  unsigned hosts = 0;
  while (sk_der_is(names, NAME_DNS)) {
    const sk_bytes name = read_name(names, NAME_DNS);
    bool is_allowed = is_dns_name(name);
    if (sk_equal(name, own) || sk_equal(name, scope_domain)) {
      is_in_order = false;
    } else if (is_within(name, SUFFIX)) {
      is_allowed = is_allowed && (is_within(name, own) || is_within(name, own_in_scope)) &&
                   is_before(last_requested, name) && ++leaf->requested_names <= REQUESTED_LIMIT;
      is_in_order = is_in_order && hosts == 0;
      last_requested = name;
    } else {
      is_allowed = is_allowed && !sk_equal(last_host, name) && ++hosts <= HOST_LIMIT;
      is_in_order = is_in_order && is_before(last_host, name) && !is_numeric(name);
      last_host = name;
    }
    if (!is_allowed) sk_fail(names, SK_NAME_NOT_ALLOWED);
  }
  sk_require(names, is_in_order);
}

static void read_other_names(sk_reader *names, const sk_leaf *leaf) {
  if (sk_der_is(names, NAME_ADDRESS)) {
    const size_t size = sk_der_content(names, NAME_ADDRESS).size;
    sk_require(names, size == 4 || size == 16);
    if (sk_der_is(names, NAME_ADDRESS)) sk_fail(names, SK_NAME_NOT_ALLOWED);
  }
  uint8_t memory[OWN_NAME_LIMIT];
  sk_require(names, sk_equal(read_name(names, NAME_URI), spiffe_id(SK_WRITER(memory), leaf)));
  while (sk_more(names)) {
    const sk_bytes uri = read_name(names, NAME_URI);
    sk_require(names, has_scheme(uri));
    if (begins_like(uri, SK_TEXT("spiffe:"), true) || mentions(uri, SUFFIX, true)) sk_fail(names, SK_NAME_NOT_ALLOWED);
  }
}

/* ---- The subject ---- */

typedef struct {
  sk_bytes oid, text;
  uint8_t tag;
} attribute;

static attribute read_attribute(sk_reader *subject) {
  sk_reader pair = sk_der_open(sk_der_content(subject, DER_SET), DER_SEQUENCE, subject->status);
  attribute found = {.oid = sk_der_oid(&pair), .tag = DER_UTF8};
  if (sk_der_is(&pair, DER_PRINTABLE) || sk_der_is(&pair, DER_IA5)) found.tag = pair.rest.data[0];
  found.text = sk_der_content(&pair, found.tag);
  sk_require(&pair, found.text.size > 0);
  sk_require(&pair, found.tag == DER_UTF8 ? sk_is_utf8(found.text, false) : sk_is_ascii(found.text, ' '));
  sk_end(&pair);
  return found;
}

static sk_bytes expect_attribute(sk_reader *subject, sk_bytes oid) {
  const attribute found = read_attribute(subject);
  sk_require(subject, sk_equal(found.oid, oid) && found.tag == DER_UTF8 && sk_is_ascii(found.text, ' '));
  return found.text;
}

static void read_subject(sk_reader *subject, const sk_leaf *leaf, sk_bytes own) {
  const sk_bytes mesh = sk_from(leaf->x509.issuer, SK_MESH_NAME_HEADER);
  sk_require(subject, sk_equal(expect_attribute(subject, OID_ORGANIZATION), mesh));
  sk_require(subject, sk_equal(expect_attribute(subject, OID_UNIT), leaf->claims.scope));
  sk_bytes name = expect_attribute(subject, OID_COMMON_NAME);
  if (!sk_equal(name, own)) {
    if (name.size > 0 && name.data[name.size - 1] == '.') name.size--;
    if (is_within(name, SUFFIX)) sk_fail(subject, SK_NAME_NOT_ALLOWED);
  }
  for (bool is_first = true; sk_more(subject); is_first = false) {
    const attribute next = read_attribute(subject);
    const bool is_serial = sk_equal(next.oid, OID_SERIAL_NUMBER);
    if (is_first && is_serial && next.tag == DER_PRINTABLE) continue;
    sk_require(subject, !is_serial && !sk_equal(next.oid, OID_UNIT) && !sk_equal(next.oid, OID_COMMON_NAME));
    const sk_bytes words[] = {SK_TEXT("ou="), SK_TEXT("cn="), SK_TEXT("swarmkeep mesh"), SUFFIX};
    for (size_t i = 0; i < SK_COUNT(words); i++) {
      if (mentions(next.text, words[i], false)) sk_fail(subject, SK_NAME_NOT_ALLOWED);
    }
  }
}

sk_status sk_leaf_check_names(sk_leaf *leaf) {
  uint8_t memory[48];
  const sk_bytes own = device_name(SK_WRITER(memory), leaf);
  sk_status status = SK_OK;
  sk_reader names = sk_der_open(sk_x509_extension(&leaf->x509, OID_ALTERNATIVE_NAMES).value, DER_SEQUENCE, &status);
  read_dns_names(&names, leaf, own);
  read_other_names(&names, leaf);
  sk_reader subject = sk_der_open(leaf->x509.subject, DER_SEQUENCE, &status);
  read_subject(&subject, leaf, own);
  return status;
}
