/* The root certificates of a mesh, and the history of their renewals and replacements (docs/protocol/root.md). */
#include "verify.h"

enum { STEP_LIMIT = 40, EARLIER_LIMIT = 64 };

static void read_step(sk_reader *steps, sk_root_walk *step) {
  sk_cbor_array(steps, 3, 3);
  step->certificate = sk_cbor_bytes(steps, 1, SK_X509_LIMIT);
  step->is_spare = sk_cbor_bool(steps);
  step->signature = sk_cbor_null(steps) ? SK_NONE : sk_cbor_bytes(steps, 64, 64);
}

static sk_status read_body(sk_roots *roots) {
  sk_status status = SK_OK;
  sk_reader body = {roots->body, &status};
  sk_cbor_array(&body, 6, 6);
  roots->generation = sk_cbor_uint(&body);
  roots->sequence = sk_cbor_uint(&body);

  size_t count = sk_cbor_array(&body, 1, STEP_LIMIT);
  sk_bytes start = body.rest;
  for (sk_root_walk step; count > 0; count--) read_step(&body, &step);
  roots->steps = sk_since(&body, start);

  count = sk_cbor_array(&body, 0, EARLIER_LIMIT);
  for (start = body.rest; count > 0; count--) {
    sk_cbor_array(&body, 3, 3);
    sk_cbor_uint(&body);
    sk_keys_read(&body);
  }
  roots->earlier = sk_since(&body, start);

  roots->overlap_until = sk_cbor_uint(&body);
  if (!sk_cbor_null(&body)) roots->former_cross = sk_cbor_bytes(&body, 1, SK_X509_LIMIT);
  return sk_end(&body);
}

sk_status sk_roots_decode(const sk_port *port, sk_bytes first, sk_bytes history, sk_roots *roots) {
  *roots = (sk_roots){.first = first};
  if (history.size == 0) return SK_OK;
  sk_status status = history.size <= SK_HISTORY_LIMIT ? SK_OK : SK_MALFORMED;
  sk_reader reader = {history, &status};
  sk_cbor_array(&reader, 2, 2);
  roots->body = sk_cbor_bytes(&reader, 1, SK_HISTORY_LIMIT);
  roots->signature = sk_cbor_bytes(&reader, 64, 64);
  SK_TRY(sk_end(&reader));
  SK_TRY(read_body(roots));

  sk_root_walk walk = sk_roots_walk(roots);
  sk_x509 root;
  do SK_TRY(sk_x509_decode(port, walk.certificate, &root));
  while (sk_roots_next(&walk));
  return SK_OK;
}

sk_root_walk sk_roots_walk(const sk_roots *roots) {
  return (sk_root_walk){.rest = roots->steps, .certificate = roots->first};
}

bool sk_roots_next(sk_root_walk *walk) {
  sk_status status = SK_OK;
  sk_reader steps = {walk->rest, &status};
  if (!sk_more(&steps)) return false;
  read_step(&steps, walk);
  walk->rest = steps.rest;
  return status == SK_OK;
}

sk_bytes sk_root_in_force(const sk_roots *roots) {
  sk_root_walk walk = sk_roots_walk(roots);
  while (sk_roots_next(&walk)) continue;
  return walk.certificate;
}

bool sk_roots_have(const sk_port *port, const sk_roots *roots, sk_bytes fingerprint, sk_bytes from) {
  bool counts = from.size == 0;
  sk_root_walk walk = sk_roots_walk(roots);
  do {
    counts = counts || sk_has_hash(port, walk.certificate, from);
    if (counts && sk_has_hash(port, walk.certificate, fingerprint)) return true;
  } while (sk_roots_next(&walk));
  return false;
}

sk_status sk_root_verify(const sk_port *port, sk_bytes encoded, sk_x509 *root) {
  SK_TRY(sk_x509_decode(port, encoded, root));
  if (!root->has_p256_key || !root->is_ca || root->path_length < 1) return SK_WRONG_KIND;
  return sk_x509_is_issued_by(port, root, root) ? SK_OK : SK_BAD_SIGNATURE;
}

static bool has_same_extension(const sk_x509 *a, const sk_x509 *b, sk_bytes oid) {
  sk_extension one = sk_x509_extension(a, oid), other = sk_x509_extension(b, oid);
  if (sk_equal(one.oid, OID_SUBJECT_KEY_ID)) {
    /* Bytes after a key identifier are ignored. */
    sk_status status = SK_OK;
    one.value = sk_der_content(&(sk_reader){one.value, &status}, DER_OCTETS);
    other.value = sk_der_content(&(sk_reader){other.value, &status}, DER_OCTETS);
  }
  return sk_equal(one.oid, other.oid) && sk_equal(one.value, other.value);
}

static bool keeps_name_and_limits(const sk_x509 *root, const sk_x509 *previous) {
  return sk_equal(root->subject, previous->subject) && root->path_length == previous->path_length &&
         has_same_extension(root, previous, OID_SUBJECT_KEY_ID) &&
         has_same_extension(root, previous, OID_NAME_CONSTRAINTS) && has_same_extension(root, previous, OID_PURPOSES);
}

static bool has_earlier_key(const sk_port *port, const sk_roots *roots, const sk_x509 *root) {
  sk_root_walk walk = sk_roots_walk(roots);
  sk_x509 earlier;
  while (walk.certificate.data != root->encoded.data) {
    if (sk_x509_decode(port, walk.certificate, &earlier) != SK_OK || sk_x509_has_same_key(&earlier, root)) return true;
    if (!sk_roots_next(&walk)) break;
  }
  return false;
}

static bool is_named_successor(const sk_port *port, const uint8_t domain[32], const sk_root_walk *step, unsigned number,
                               const sk_x509 *root, const sk_x509 *previous) {
  uint8_t fields[160], hash[32], digest[32];
  sk_writer writer = SK_WRITER(fields);
  port->keccak256(root->encoded, hash);
  sk_put_number(&writer, number, 32);
  sk_put(&writer, SK_BYTES(root->point + 1, 64));
  sk_put(&writer, SK_ARRAY(hash));
  sk_put_number(&writer, step->is_spare, 32);
  const sk_bytes type =
      SK_TEXT("RootSuccession(uint64 number,bytes32 x,bytes32 y,bytes32 certificateHash,uint8 isSpare)");
  sk_statement_digest(port, domain, type, SK_ARRAY(fields), digest);
  sk_hash(port, SK_ARRAY(digest), hash);
  return step->signature.size == 64 && port->verify_p256(previous->point, hash, step->signature.data);
}

static sk_status verify_step(const sk_port *port, const sk_roots *roots, const uint8_t domain[32],
                             const sk_root_walk *step, unsigned number, sk_bytes before) {
  sk_x509 previous, root;
  SK_TRY(sk_x509_decode(port, before, &previous));
  SK_TRY(sk_root_verify(port, step->certificate, &root));
  if (step->signature.size == 0 && sk_x509_has_same_key(&root, &previous) && root.not_after > previous.not_after) {
    return keeps_name_and_limits(&root, &previous) ? SK_OK : SK_ROOT_FORGED;
  }
  if (has_earlier_key(port, roots, &root)) return SK_ROOT_REPLAYED;
  return is_named_successor(port, domain, step, number, &root, &previous) ? SK_OK : SK_ROOT_FORGED;
}

sk_status sk_roots_verify_steps(const sk_port *port, const sk_roots *roots, const uint8_t domain[32], sk_pace *pace) {
  sk_bytes previous = roots->first;
  unsigned replacements = 0;
  for (sk_root_walk step = sk_roots_walk(roots); sk_roots_next(&step); previous = step.certificate) {
    replacements += step.signature.size > 0;
    SK_TRY_PACED(pace, verify_step(port, roots, domain, &step, replacements, previous));
  }
  return SK_OK;
}

bool sk_roots_are_signed(const sk_port *port, const sk_roots *roots, const uint8_t domain[32], sk_bytes ed25519_key) {
  uint8_t memory[136], digest[32];
  sk_writer message = SK_WRITER(memory);
  sk_cbor_put_head(&message, CBOR_ARRAY, 4);
  sk_cbor_put_text(&message, SK_TEXT("swarmkeep/root-history/v1"));
  sk_cbor_put_bytes(&message, SK_BYTES(domain, 32));
  sk_hash(port, roots->first, digest);
  sk_cbor_put_bytes(&message, SK_ARRAY(digest));
  sk_hash(port, roots->body, digest);
  sk_cbor_put_bytes(&message, SK_ARRAY(digest));
  return ed25519_key.size == 32 && port->verify_ed25519(ed25519_key.data, sk_written(&message), roots->signature.data);
}
