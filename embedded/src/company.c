/*
 * The company chain (docs/protocol/root.md, section 6). The device only sends its certificates after its own, and never
 * trusts them. So it verifies the root's signature on the whole, but not the company's, which may use RSA or P-384.
 */
#include "verify.h"

enum { PATH_LIMIT = 6, LINK_LIMIT = 4, PRECEDENCE_BITS = 40 };

typedef struct {
  sk_bytes body, signature, mesh_id;
  sk_bytes path[PATH_LIMIT], links[LINK_LIMIT];
  size_t path_count, link_count;
  uint64_t sequence, path_ends;
} company_chain;

/* Returns the end of a certificate of any CA, after a check of its outline. */
static uint64_t read_end(sk_bytes certificate, sk_status *status) {
  sk_reader outer = sk_der_open(certificate, DER_SEQUENCE, status);
  sk_reader tbs = sk_der_enter(&outer, DER_SEQUENCE);
  sk_der_content(&outer, DER_SEQUENCE);
  sk_der_bits(&outer);
  sk_end(&outer);
  sk_der_content(&tbs, DER_EXPLICIT); /* version */
  sk_der_content(&tbs, DER_INTEGER);  /* serial */
  sk_der_content(&tbs, DER_SEQUENCE); /* algorithm */
  sk_der_content(&tbs, DER_SEQUENCE); /* issuer */
  sk_reader validity = sk_der_enter(&tbs, DER_SEQUENCE);
  sk_der_time(&validity);
  return sk_der_time(&validity);
}

static sk_status decode(const sk_port *port, sk_bytes encoded, company_chain *chain) {
  sk_status status = encoded.size <= SK_COMPANY_LIMIT ? SK_OK : SK_MALFORMED;
  sk_reader outer = {encoded, &status};
  sk_cbor_array(&outer, 2, 2);
  chain->body = sk_cbor_bytes(&outer, 1, SK_COMPANY_LIMIT);
  chain->signature = sk_cbor_bytes(&outer, 64, 64);
  sk_end(&outer);

  sk_reader body = {chain->body, &status};
  sk_cbor_array(&body, 6, 6);
  chain->mesh_id = sk_cbor_bytes(&body, 32, 32);
  chain->sequence = sk_cbor_uint(&body);
  sk_cbor_uint(&body); /* time */
  chain->path_ends = UINT64_MAX;
  chain->path_count = sk_cbor_array(&body, 0, PATH_LIMIT);
  for (size_t i = 0; i < chain->path_count; i++) {
    chain->path[i] = sk_cbor_bytes(&body, 1, SK_X509_LIMIT);
    chain->path_ends = sk_min(chain->path_ends, read_end(chain->path[i], &status));
  }
  chain->link_count = sk_cbor_array(&body, 0, LINK_LIMIT);
  for (size_t i = 0; i < chain->link_count; i++) {
    sk_x509 link;
    chain->links[i] = sk_cbor_bytes(&body, 1, SK_X509_LIMIT);
    sk_fail(&body, sk_x509_decode(port, chain->links[i], &link));
  }
  const bool has_crl = !sk_cbor_null(&body);
  if (has_crl) sk_cbor_bytes(&body, 1, SK_X509_LIMIT);
  sk_require(&body, (chain->path_count > 0) == has_crl && (chain->link_count > 0) == has_crl);
  return sk_end(&body);
}

static uint64_t count_replacements(const sk_roots *roots) {
  uint64_t count = 0;
  for (sk_root_walk walk = sk_roots_walk(roots); sk_roots_next(&walk);) count += walk.signature.size > 0;
  return count;
}

sk_status sk_company_verify(const sk_port *port, const sk_trust *trust, sk_bytes encoded, uint64_t *precedence) {
  company_chain chain;
  sk_x509 root;
  SK_TRY(decode(port, encoded, &chain));
  SK_TRY(sk_x509_decode(port, sk_root_in_force(&trust->roots), &root));
  uint8_t memory[40], digest[32];
  sk_writer prefix = SK_WRITER(memory);
  sk_cbor_put_head(&prefix, CBOR_ARRAY, 2);
  sk_cbor_put_text(&prefix, SK_TEXT("swarmkeep/company-chain/v1"));
  sk_cbor_put_head(&prefix, CBOR_BYTES, chain.body.size);
  const sk_bytes message[] = {sk_written(&prefix), chain.body};
  port->sha256(message, SK_COUNT(message), digest);
  if (!port->verify_p256(root.point, digest, chain.signature.data)) return SK_BAD_SIGNATURE;
  if (!sk_equal(chain.mesh_id, trust->place.mesh_id)) return SK_WRONG_MESH;
  *precedence = count_replacements(&trust->roots) << PRECEDENCE_BITS |
                sk_min(chain.sequence, (UINT64_C(1) << PRECEDENCE_BITS) - 1);
  return SK_OK;
}

/* Compares names and key identifiers, as TLS software does. A signature would cost too much for each call. */
static bool names_issuer(const sk_x509 *certificate, const sk_x509 *issuer) {
  return sk_equal(certificate->issuer, issuer->subject) &&
         sk_equal(sk_from(sk_x509_extension(certificate, OID_AUTHORITY_KEY_ID).value, 4),
                  sk_from(sk_x509_extension(issuer, OID_SUBJECT_KEY_ID).value, 2));
}

void sk_company_extend(const sk_port *port, const sk_trust *trust, sk_bytes encoded, uint64_t precedence, uint64_t now,
                       sk_identity *identity) {
  company_chain chain;
  sk_x509 cross, link;
  /* A version of the previous root key serves during the overlap. Some TLS software fails on an expired certificate. */
  const uint64_t signer = (precedence >> PRECEDENCE_BITS) + (now < trust->roots.overlap_until);
  if (signer < count_replacements(&trust->roots) || decode(port, encoded, &chain) != SK_OK) return;
  if (now > chain.path_ends || sk_x509_decode(port, identity->chain[1], &cross) != SK_OK) return;
  for (size_t i = 0; i < chain.link_count; i++) {
    if (sk_x509_decode(port, chain.links[i], &link) != SK_OK) return;
    if (now > link.not_after || !names_issuer(&cross, &link)) continue;
    identity->chain[identity->chain_count++] = link.encoded;
    /* The company's root is left out. */
    for (size_t k = 0; k + 1 < chain.path_count; k++) identity->chain[identity->chain_count++] = chain.path[k];
    return;
  }
}
