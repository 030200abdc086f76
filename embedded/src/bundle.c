/*
 * Checks one trust bundle by itself. The numbers in comments are those of the checks in
 * docs/protocol/verification.md, section 3. Their order decides the result, but see verify_roots.
 */
#include "verify.h"

enum { GENERATION_LIMIT = 64, FACTS_LIMIT = 1024 };

typedef struct {
  uint64_t generation, ceremony, since;
  sk_keys keys;
  sk_bytes signature, encoded;
} succession;

bool sk_same_keys(sk_keys a, sk_keys b) { return sk_equal(a.bls, b.bls) && sk_equal(a.ed25519, b.ed25519); }

/* ---- Cross-certificates ---- */

static bool is_crl_address(sk_bytes address) {
  sk_status status = SK_OK;
  sk_reader text = {address, &status};
  if (!sk_skip(&text, SK_TEXT("http://")) && !sk_skip(&text, SK_TEXT("https://"))) return false;
  return text.rest.size >= 1 && text.rest.size <= 240 && sk_is_ascii(text.rest, '!');
}

static sk_bytes read_entry(sk_reader *map, int64_t key, size_t size) {
  return sk_cbor_bytes(sk_cbor_entry(map, key), size, size);
}

sk_status sk_cross_decode(const sk_port *port, sk_bytes encoded, sk_cross *cross) {
  SK_TRY(sk_x509_decode(port, encoded, &cross->x509));
  if (cross->x509.has_p256_key || !cross->x509.is_ca || cross->x509.path_length != 0) return SK_WRONG_KIND;
  sk_status status = SK_OK;
  sk_reader facts = sk_der_open(sk_x509_extension(&cross->x509, OID_GROUP_KEYS).value, DER_OCTETS, &status);
  sk_require(&facts, facts.rest.size <= FACTS_LIMIT);
  const bool has_address = sk_cbor_head(&facts, CBOR_MAP, 7, 8) == 8;
  cross->keys = (sk_keys){read_entry(&facts, 1, 48), cross->x509.key};
  cross->place.mesh_id = read_entry(&facts, 2, 32);
  sk_cbor_expect(&facts, 3);
  cross->place.chain_id = sk_cbor_head(&facts, CBOR_UINT, 0, UINT64_MAX);
  cross->place.anchor = read_entry(&facts, 4, 20);
  cross->place.registry = read_entry(&facts, 5, 20);
  cross->place.revocation_list = read_entry(&facts, 6, 20);
  sk_cbor_expect(&facts, 7);
  cross->generation = sk_cbor_uint(&facts);
  cross->crl_address = SK_NONE;
  if (has_address) {
    sk_cbor_expect(&facts, 8);
    cross->crl_address = sk_cbor_text(&facts, 1, FACTS_LIMIT);
    sk_require(&facts, is_crl_address(cross->crl_address));
  }
  SK_TRY(sk_end(&facts));
  uint8_t name[SK_MESH_NAME_SIZE];
  return sk_equal(cross->x509.subject, sk_mesh_name(cross->place.mesh_id, name)) ? SK_OK : SK_MALFORMED;
}

bool sk_cross_next(const sk_port *port, sk_bytes *rest, sk_cross *cross) {
  sk_status status = SK_OK;
  sk_reader crosses = {*rest, &status};
  const sk_bytes encoded = sk_cbor_bytes(&crosses, 1, SK_X509_LIMIT);
  *rest = crosses.rest;
  return sk_cross_decode(port, encoded, cross) == SK_OK;
}

static sk_keys certified_keys(const sk_port *port, const sk_trust *trust, uint64_t generation) {
  sk_cross cross;
  for (sk_bytes rest = trust->crosses; sk_cross_next(port, &rest, &cross);) {
    if (cross.generation == generation) return cross.keys;
  }
  return (sk_keys){SK_NONE, SK_NONE};
}

/* Check 4. */
static sk_status verify_cross(const sk_port *port, const sk_trust *trust, sk_bytes encoded, const sk_trust *known) {
  const sk_bytes signer = sk_root_in_force(&trust->roots);
  if (known != NULL && sk_equal(encoded, known->last_cross) && sk_equal(signer, sk_root_in_force(&known->roots))) {
    return SK_OK;
  }
  sk_x509 root;
  sk_cross cross;
  SK_TRY(sk_x509_decode(port, signer, &root));
  SK_TRY(sk_cross_decode(port, encoded, &cross));
  return sk_x509_is_issued_by(port, &cross.x509, &root) ? SK_OK : SK_BAD_SIGNATURE;
}

/* Check 4 for all but the last cross-certificate, and check 5. */
static sk_status verify_crosses(const sk_port *port, const sk_trust *trust, sk_bytes mesh_id, sk_pace *pace,
                                const sk_trust *known) {
  sk_cross cross;
  sk_status status = SK_OK;
  uint64_t least = 0;
  for (sk_reader crosses = {trust->crosses, &status}; sk_more(&crosses); least = cross.generation + 1) {
    const sk_bytes encoded = sk_cbor_bytes(&crosses, 1, SK_X509_LIMIT);
    if (sk_more(&crosses)) SK_TRY_PACED(pace, verify_cross(port, trust, encoded, known));
    SK_TRY(sk_cross_decode(port, encoded, &cross));
    if (cross.generation < least) return SK_MALFORMED;
    if (!sk_equal(cross.place.mesh_id, mesh_id)) return SK_WRONG_MESH;
  }
  return status;
}

/* ---- Generations ---- */

static succession read_succession(sk_reader *reader) {
  const sk_bytes start = reader->rest;
  succession link;
  sk_cbor_array(reader, 6, 6);
  link.generation = sk_cbor_uint(reader);
  link.ceremony = sk_cbor_uint(reader);
  link.keys = sk_keys_read(reader);
  link.since = sk_cbor_uint(reader);
  link.signature = sk_cbor_bytes(reader, 96, 96);
  link.encoded = sk_since(reader, start);
  return link;
}

/* Returns the keys that are known without successions: by a cross-certificate, or as earlier ones in the history. */
static sk_keys listed_keys(const sk_port *port, const sk_trust *trust, uint64_t generation) {
  sk_cross first;
  sk_bytes crosses = trust->crosses;
  if (!sk_cross_next(port, &crosses, &first) || generation >= first.generation) {
    return certified_keys(port, trust, generation);
  }
  sk_keys found = {SK_NONE, SK_NONE};
  sk_status status = SK_OK;
  for (sk_reader earlier = {trust->roots.earlier, &status}; sk_more(&earlier);) {
    sk_cbor_array(&earlier, 3, 3);
    const bool is_wanted = sk_cbor_uint(&earlier) == generation;
    const sk_keys keys = sk_keys_read(&earlier);
    if (is_wanted) found = keys;
  }
  return found;
}

sk_keys sk_bundle_keys(const sk_port *port, const sk_trust *trust, uint64_t generation) {
  sk_status status = SK_OK;
  for (sk_reader links = {trust->successions, &status}; sk_more(&links);) {
    const succession link = read_succession(&links);
    if (link.generation == generation) return link.keys;
  }
  return listed_keys(port, trust, generation);
}

bool sk_bundle_succeeds(const sk_trust *trust, uint64_t generation) {
  sk_status status = SK_OK;
  for (sk_reader links = {trust->successions, &status}; sk_more(&links);) {
    if (read_succession(&links).generation == generation + 1) generation++;
  }
  return generation == trust->group.generation;
}

sk_status sk_keys_of(const sk_group *group, uint64_t generation, uint64_t now, sk_keys *keys) {
  const bool is_former = generation + 1 == group->generation && now < group->transition_ends;
  *keys = is_former ? group->former : group->keys;
  if (is_former || generation == group->generation) return SK_OK;
  return generation < group->generation ? SK_GENERATION_OLD : SK_GENERATION_UNKNOWN;
}

static bool is_endorsed(const sk_port *port, const uint8_t domain[32], const succession *link, sk_bytes signer) {
  uint8_t coordinates[96], padded[128] = {0}, hash[32], fields[160];
  if (!port->expand_bls(link->keys.bls.data, coordinates)) return false;
  memcpy(padded + 16, coordinates, 48);
  memcpy(padded + 80, coordinates + 48, 48);
  port->keccak256(SK_ARRAY(padded), hash);
  sk_writer writer = SK_WRITER(fields);
  sk_put_number(&writer, link->generation, 32);
  sk_put_number(&writer, link->ceremony, 32);
  sk_put(&writer, SK_ARRAY(hash));
  sk_put(&writer, link->keys.ed25519);
  sk_put_number(&writer, link->since, 32);
  const sk_bytes type =
      SK_TEXT("KeySuccession(uint64 generation,uint64 ceremony,bytes32 blsKeyHash,bytes32 edKey,uint64 since)");
  sk_statement_digest(port, domain, type, SK_ARRAY(fields), hash);
  return port->verify_bls(signer.data, SK_NONE, SK_ARRAY(hash), link->signature.data);
}

static bool has_succession(const sk_port *port, const sk_trust *known, const succession *link, sk_bytes signer) {
  sk_status status = SK_OK;
  for (sk_reader links = {known->successions, &status}; sk_more(&links);) {
    if (!sk_equal(read_succession(&links).encoded, link->encoded)) continue;
    return sk_equal(sk_bundle_keys(port, known, link->generation - 1).bls, signer);
  }
  return false;
}

static sk_status verify_succession(const sk_port *port, const sk_trust *trust, const succession *link,
                                   const succession *previous, const sk_trust *known) {
  const bool follows = previous->generation > 0 && link->generation == previous->generation + 1;
  const sk_bytes signer = follows ? previous->keys.bls : listed_keys(port, trust, link->generation - 1).bls;
  if (signer.size == 0) return SK_MALFORMED;
  const bool is_known = known != NULL && has_succession(port, known, link, signer);
  if (!is_known && !is_endorsed(port, trust->domain, link, signer)) return SK_BAD_SIGNATURE;
  const sk_keys listed = listed_keys(port, trust, link->generation);
  return listed.bls.size == 0 || sk_same_keys(listed, link->keys) ? SK_OK : SK_WRONG_MESH;
}

/* Check 8. */
static sk_status verify_successions(const sk_port *port, const sk_trust *trust, sk_pace *pace, const sk_trust *known) {
  succession previous = {0};
  sk_status status = SK_OK;
  for (sk_reader links = {trust->successions, &status}; sk_more(&links);) {
    const succession link = read_succession(&links);
    if (link.generation <= previous.generation) return SK_MALFORMED;
    SK_TRY_PACED(pace, verify_succession(port, trust, &link, &previous, known));
    previous = link;
  }
  return status;
}

/* ---- The bundle ---- */

/* Check 1. */
static sk_status decode(const sk_port *port, sk_bytes encoded, sk_trust *trust, sk_bytes *committee) {
  *trust = (sk_trust){.encoded = encoded};
  sk_status status = encoded.size <= SK_BUNDLE_LIMIT ? SK_OK : SK_MALFORMED;
  sk_reader bundle = {encoded, &status};
  const uint64_t entries = sk_cbor_head(&bundle, CBOR_MAP, 2, 5);
  sk_cbor_expect(&bundle, 1);
  const sk_bytes first_root = sk_cbor_bytes(&bundle, 1, SK_X509_LIMIT);

  sk_cbor_expect(&bundle, 2);
  size_t count = sk_cbor_array(&bundle, 1, GENERATION_LIMIT);
  sk_bytes start = bundle.rest;
  for (; count > 0; count--) trust->last_cross = sk_cbor_bytes(&bundle, 1, SK_X509_LIMIT);
  trust->crosses = sk_since(&bundle, start);

  *committee = sk_cbor_has_key(&bundle, 3) ? sk_cbor_bytes(&bundle, 1, SK_COMMITTEE_LIMIT) : SK_NONE;

  count = sk_cbor_has_key(&bundle, 4) ? sk_cbor_array(&bundle, 1, GENERATION_LIMIT) : 0;
  for (start = bundle.rest; count > 0; count--) read_succession(&bundle);
  trust->successions = sk_since(&bundle, start);

  const sk_bytes history = sk_cbor_has_key(&bundle, 5) ? sk_cbor_bytes(&bundle, 1, SK_HISTORY_LIMIT) : SK_NONE;
  const int optional = (committee->size > 0) + (trust->successions.size > 0) + (history.size > 0);
  sk_require(&bundle, entries == 2 + (unsigned)optional);
  SK_TRY(sk_end(&bundle));
  return sk_roots_decode(port, first_root, history, &trust->roots);
}

/* Derives the place, the validity and the newest keys. */
static sk_status describe(const sk_port *port, sk_trust *trust, uint64_t now, sk_status *validity) {
  sk_x509 root;
  sk_cross last;
  SK_TRY(sk_x509_decode(port, sk_root_in_force(&trust->roots), &root));
  SK_TRY(sk_cross_decode(port, trust->last_cross, &last));
  trust->place = last.place;
  sk_domain(port, &trust->place, trust->domain);
  trust->not_before = sk_max(root.not_before, last.x509.not_before);
  trust->not_after = sk_min(root.not_after, last.x509.not_after);
  *validity = sk_check_dates(root.not_before, root.not_after, now);
  if (*validity == SK_OK) *validity = sk_check_dates(last.x509.not_before, last.x509.not_after, now);

  trust->certified = last.generation;
  trust->group = (sk_group){.generation = last.generation, .keys = last.keys};
  succession link = {0};
  sk_status status = SK_OK;
  for (sk_reader links = {trust->successions, &status}; sk_more(&links);) link = read_succession(&links);
  if (link.generation > 0 && link.generation >= last.generation) {
    const sk_keys former = sk_bundle_keys(port, trust, link.generation - 1);
    trust->group = (sk_group){link.generation, link.keys, former, link.since + SK_TRANSITION_SECONDS};
  }
  return status;
}

/* Check 7. */
static sk_status verify_history(const sk_port *port, const sk_trust *trust) {
  const sk_keys signer = certified_keys(port, trust, trust->roots.generation);
  return sk_roots_are_signed(port, &trust->roots, trust->domain, signer.ed25519) ? SK_OK : SK_ROOT_FORGED;
}

/*
 * Checks 3, 4 for the last cross-certificate, and 6. The steps come before the other cross-certificates, since anybody
 * can append a root of their own, and sign many with it.
 */
static sk_status verify_roots(const sk_port *port, sk_trust *trust, uint64_t now, sk_pace *pace, const sk_trust **known,
                              sk_status *validity) {
  const sk_roots *roots = &trust->roots;
  sk_x509 first;
  if (*known != NULL && !sk_equal(roots->first, (*known)->roots.first)) *known = NULL;
  if (*known == NULL) SK_TRY_PACED(pace, sk_root_verify(port, roots->first, &first));
  SK_TRY_PACED(pace, verify_cross(port, trust, trust->last_cross, *known));
  SK_TRY(describe(port, trust, now, validity));
  /* All further signatures cover the domain. */
  if (*known != NULL && !sk_equal(SK_ARRAY(trust->domain), SK_ARRAY((*known)->domain))) *known = NULL;
  if (*known != NULL && sk_equal(roots->steps, (*known)->roots.steps)) return SK_OK;
  return sk_roots_verify_steps(port, roots, trust->domain, pace);
}

static sk_status verify_list(const sk_port *port, const sk_trust *trust) {
  const sk_committee *list = &trust->committee;
  uint8_t memory[SK_COSE_PREFIX_LIMIT];
  sk_writer prefix = SK_WRITER(memory);
  sk_cose_put_prefix(&prefix, TYP_COMMITTEE, COSE_BLS, trust->domain, list->payload.size);
  const bool is_signed = list->signature.size == 96 && port->verify_bls(trust->group.keys.bls.data, sk_written(&prefix),
                                                                        list->payload, list->signature.data);
  return is_signed ? SK_OK : SK_BAD_SIGNATURE;
}

/* Checks 10 and 11. Only a list under the newest keys proves that they have taken office. */
static sk_status verify_committee(const sk_port *port, sk_bytes encoded, sk_trust *trust, sk_pace *pace) {
  if (encoded.size == 0) return trust->group.generation == trust->certified ? SK_OK : SK_MALFORMED;
  SK_TRY(sk_committee_decode(encoded, &trust->committee));
  if (trust->committee.generation < trust->group.generation) return SK_GENERATION_OLD;
  if (trust->committee.generation > trust->group.generation) return SK_GENERATION_UNKNOWN;
  SK_TRY_PACED(pace, verify_list(port, trust));
  return SK_OK;
}

sk_status sk_bundle_verify(const sk_port *port, sk_bytes encoded, const sk_pins *pins, uint64_t now, sk_pace *pace,
                           sk_trust *trust) {
  const sk_trust *known = pace == NULL ? NULL : pace->known;
  sk_bytes committee;
  sk_status validity;
  SK_TRY(decode(port, encoded, trust, &committee));
  if (!sk_roots_have(port, &trust->roots, pins->root, SK_NONE)) return SK_WRONG_MESH; /* 2 */
  SK_TRY(verify_roots(port, trust, now, pace, &known, &validity));
  SK_TRY(verify_crosses(port, trust, pins->place.mesh_id, pace, known));
  if (trust->roots.body.size > 0) SK_TRY_PACED(pace, verify_history(port, trust));
  SK_TRY(verify_successions(port, trust, pace, known));
  SK_TRY(validity); /* 9 */
  return verify_committee(port, committee, trust, pace);
}

sk_status sk_bundle_decode(const sk_port *port, sk_bytes encoded, sk_trust *trust) {
  sk_bytes committee;
  sk_status validity;
  SK_TRY(decode(port, encoded, trust, &committee));
  SK_TRY(describe(port, trust, 0, &validity));
  return committee.size == 0 ? SK_OK : sk_committee_decode(committee, &trust->committee);
}

sk_status sk_bundle_reopen(const sk_port *port, sk_bytes encoded, uint64_t transition_ends, sk_trust *trust) {
  SK_TRY(sk_bundle_decode(port, encoded, trust));
  trust->group.transition_ends = transition_ends;
  return SK_OK;
}
