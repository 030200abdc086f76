/*
 * The protocol's objects and their checks (docs/protocol/verification.md). These functions keep no state, and use only
 * the port's hashes and verification. Results point into the input. A `now` of 0 means that the time is unknown.
 */
#ifndef SK_VERIFY_H
#define SK_VERIFY_H

#include "encoding.h"

/* The limits of the parsers, in bytes. */
enum {
  SK_COMPACT_LIMIT = 300,
  SK_TIME_LIMIT = 128,
  SK_PROOF_LIMIT = 1280,
  SK_X509_LIMIT = 4096,
  SK_COMMITTEE_LIMIT = 24576,
  SK_COMPANY_LIMIT = 32768,
  SK_HISTORY_LIMIT = 65536,
  SK_BUNDLE_LIMIT = 100000,
  SK_CRL_LIMIT = 1 << 26
};

enum { SK_SEAT_LIMIT = 32, SK_SKEW_SECONDS = 60, SK_DAY_SECONDS = 86400, SK_TRANSITION_SECONDS = SK_DAY_SECONDS };

/*
 * Spreads costly checks over several calls with the same input. Each call repeats the cheap checks, makes the first
 * costly one that has not passed, and returns SK_AGAIN at the next. The caller then increments `passed`.
 */
typedef struct {
  unsigned passed, met;
  const struct sk_trust *known; /* optional: a verified bundle, whose signatures need no second check */
} sk_pace;

/* Like SK_TRY for a check with one BLS signature or two others. Without a pace, all checks run in one call. */
#define SK_TRY_PACED(pace, check)                                         \
  do {                                                                    \
    if ((pace) != NULL && (pace)->met > (pace)->passed) return SK_AGAIN;  \
    if ((pace) == NULL || (pace)->met++ == (pace)->passed) SK_TRY(check); \
  } while (0)

/* ---- names.c ---- */

enum { SK_ENDPOINT_LIMIT = 255, SK_MESH_NAME_SIZE = 36, SK_MESH_NAME_HEADER = 13, SERIAL_SIZE = 16 };

bool sk_is_scope(sk_bytes scope);
/* Splits "host:port", and removes the brackets of an IPv6 address. The port is not checked against 65535. */
bool sk_split_endpoint(sk_bytes endpoint, sk_bytes *host, uint32_t *port);
bool sk_is_mesh_name(sk_bytes name);
/* Returns the X.509 name of a mesh's CA, in `out`. */
sk_bytes sk_mesh_name(sk_bytes mesh_id, uint8_t out[SK_MESH_NAME_SIZE]);

/* ---- statements.c: what is signed (docs/protocol/statements.md, section 2) ---- */

enum { COSE_ES256 = -7, COSE_EDDSA = -8, COSE_BLS = -65601 };
enum { TYP_CERTIFICATE = 65000, TYP_HEAD = 65001, TYP_COMMITTEE = 65002, TYP_REQUEST = 65003 };
enum { TYP_ANSWER = 65004, TYP_MESSAGE = 65070 };

/* Tag 18, and an array of four. */
#define COSE_SIGN1_START SK_TEXT("\xd2\x84")

/* The most bytes that precede the payload in a Sig_structure. */
enum { SK_COSE_PREFIX_LIMIT = 64 };

/* A mesh, and the addresses of its first contracts. */
typedef struct {
  sk_bytes mesh_id, anchor, registry, revocation_list;
  uint64_t chain_id;
} sk_place;

typedef struct {
  sk_bytes bls, ed25519;
} sk_keys;

/* Reads two byte strings. */
sk_keys sk_keys_read(sk_reader *reader);
void sk_domain(const sk_port *port, const sk_place *place, uint8_t domain[SK_DIGEST_SIZE]);
/* Hashes a statement of EIP-712 whose up to six fields are each 32 bytes long. */
void sk_statement_digest(const sk_port *port, const uint8_t domain[SK_DIGEST_SIZE], sk_bytes type, sk_bytes fields,
                         uint8_t digest[SK_DIGEST_SIZE]);
sk_status sk_cose_decode(sk_bytes encoded, int64_t typ, int64_t alg, sk_bytes *payload, sk_bytes *signature);
/* Decodes an object that is signed with Ed25519 or with the `other` algorithm. */
sk_status sk_cose_decode_either(sk_bytes encoded, int64_t typ, int64_t other, int64_t *alg, sk_bytes *payload,
                                sk_bytes *signature);
void sk_cose_put_header(sk_writer *writer, int64_t typ, int64_t alg);
/* Writes a Sig_structure up to the payload's content. */
void sk_cose_put_prefix(sk_writer *writer, int64_t typ, int64_t alg, const uint8_t domain[SK_DIGEST_SIZE],
                        size_t payload_size);
/* Verifies an Ed25519 signature on a payload of up to SK_COMPACT_LIMIT bytes. */
bool sk_cose_is_signed(const sk_port *port, sk_bytes key, int64_t typ, const uint8_t domain[SK_DIGEST_SIZE],
                       sk_bytes payload, sk_bytes signature);

/* ---- x509.c ---- */

/* Contents of object identifiers, and whole AlgorithmIdentifiers. */
#define OID_SUBJECT_KEY_ID SK_TEXT("\x55\x1d\x0e")
#define OID_KEY_USAGE SK_TEXT("\x55\x1d\x0f")
#define OID_ALTERNATIVE_NAMES SK_TEXT("\x55\x1d\x11")
#define OID_BASIC_CONSTRAINTS SK_TEXT("\x55\x1d\x13")
#define OID_CRL_NUMBER SK_TEXT("\x55\x1d\x14")
#define OID_NAME_CONSTRAINTS SK_TEXT("\x55\x1d\x1e")
#define OID_CRL_POINTS SK_TEXT("\x55\x1d\x1f")
#define OID_AUTHORITY_KEY_ID SK_TEXT("\x55\x1d\x23")
#define OID_PURPOSES SK_TEXT("\x55\x1d\x25")
#define OID_FRESHEST_CRL SK_TEXT("\x55\x1d\x2e")
#define OID_SWARMKEEP "\x2a\x86\x48\x86\xf7\x14\x01\xbe\x40\x93\x7a"
#define OID_GROUP_KEYS \
  SK_TEXT(OID_SWARMKEEP "\x83\xfa\x31\x82\xa8\x2d\xa2\x3a\x83\xca\x6d\x86\x42\x81\xcb\xb9\x2c\xa1\x8c\x23")
#define OID_DEVICE                                                                                   \
  SK_TEXT(OID_SWARMKEEP                                                                              \
          "\x83\x8c\x2f\x82\xac\x4b\x82\xba\x1f\x81\x8a\x35\x82\xea\x61\x86\xb0\xc9\x42\x85\xfe\xfb" \
          "\x43")
#define ALGORITHM_ED25519 SK_TEXT("\x30\x05\x06\x03\x2b\x65\x70")

typedef struct {
  sk_bytes encoded, tbs;
  sk_bytes serial;          /* without leading zeros */
  sk_bytes issuer, subject; /* whole elements */
  sk_bytes key_info;        /* the whole SubjectPublicKeyInfo */
  sk_bytes key;             /* 32 bytes of Ed25519, or a P-256 point as it is encoded */
  sk_bytes extensions;      /* the content of their SEQUENCE */
  uint64_t not_before, not_after;
  bool has_p256_key, has_p256_signature, is_ca;
  unsigned path_length;            /* 256 for unlimited */
  uint8_t point[SK_P256_KEY_SIZE]; /* of a P-256 key */
  uint8_t signature[SK_SIGNATURE_SIZE];
} sk_x509;

typedef struct {
  sk_bytes oid, value;
  bool is_critical;
} sk_extension;

sk_status sk_x509_decode(const sk_port *port, sk_bytes encoded, sk_x509 *certificate);
sk_extension sk_extension_read(sk_reader *list);
/* Requires that this extension comes next in its shortest encoding, and returns its value. */
sk_bytes sk_extension_expect(sk_reader *list, sk_bytes oid, bool is_critical);
/* Requires that the subject's or the authority's key identifier comes next, and is that of the key. */
void sk_expect_subject_key_id(const sk_port *port, sk_reader *list, sk_bytes key_info);
void sk_expect_authority_key_id(const sk_port *port, sk_reader *list, sk_bytes ed25519_key);
/* Require that an extension's value is an authority key identifier alone, or distribution points with one URI. */
void sk_require_key_id(sk_bytes value, sk_status *status);
void sk_require_one_address(sk_bytes value, sk_status *status);
/* Returns the extension, whose `oid` is empty if the certificate lacks it. */
sk_extension sk_x509_extension(const sk_x509 *certificate, sk_bytes oid);
/* Checks a validity period, with the usual skew at its start. */
sk_status sk_check_dates(uint64_t not_before, uint64_t not_after, uint64_t now);
bool sk_x509_has_serial(const sk_x509 *certificate, const uint8_t serial[SERIAL_SIZE]);
bool sk_x509_has_same_key(const sk_x509 *a, const sk_x509 *b);
bool sk_x509_is_signed(const sk_port *port, const sk_x509 *certificate, sk_bytes ed25519_key);
bool sk_x509_is_issued_by(const sk_port *port, const sk_x509 *certificate, const sk_x509 *issuer);

/* ---- roots.c ---- */

typedef struct {
  sk_bytes first; /* the mesh's first root certificate */
  /* The history, which is empty or 0 until the root changes. Arrays are without their heads. */
  sk_bytes body, signature, steps, earlier, former_cross;
  uint64_t generation, sequence, overlap_until;
} sk_roots;

/* Goes through the root certificates of a decoded history, from the first to the one in force. */
typedef struct {
  sk_bytes rest;
  sk_bytes certificate, signature;
  bool is_spare;
} sk_root_walk;

sk_status sk_roots_decode(const sk_port *port, sk_bytes first, sk_bytes history, sk_roots *roots);
sk_root_walk sk_roots_walk(const sk_roots *roots);
bool sk_roots_next(sk_root_walk *walk);
sk_bytes sk_root_in_force(const sk_roots *roots);
/* Whether a root has this fingerprint. With `from`, roots before the one with that fingerprint do not count. */
bool sk_roots_have(const sk_port *port, const sk_roots *roots, sk_bytes fingerprint, sk_bytes from);
sk_status sk_root_verify(const sk_port *port, sk_bytes encoded, sk_x509 *root);
sk_status sk_roots_verify_steps(const sk_port *port, const sk_roots *roots, const uint8_t domain[SK_DIGEST_SIZE],
                                sk_pace *pace);
bool sk_roots_are_signed(const sk_port *port, const sk_roots *roots, const uint8_t domain[SK_DIGEST_SIZE],
                         sk_bytes ed25519_key);

/* ---- committee.c ---- */

typedef struct {
  sk_bytes payload, signature;
  sk_bytes members; /* without the array's head */
  uint64_t generation, epoch, tick, issued;
  unsigned size;   /* n, or 0 without a list */
  unsigned faults; /* f */
  unsigned quorum; /* t */
} sk_committee;

typedef struct {
  uint64_t seat;
  sk_bytes endpoint, tls_pin, bls_key;
} sk_member;

sk_status sk_committee_decode(sk_bytes encoded, sk_committee *committee);
/* Returns the member at a position below the committee's size. */
sk_member sk_committee_member(const sk_committee *committee, unsigned position);

/* ---- bundle.c ---- */

/* A generation's keys, and during a transition period those of the previous one. */
typedef struct {
  uint64_t generation;
  sk_keys keys, former;
  uint64_t transition_ends; /* the succession's `since` plus a day; 0 without previous keys */
} sk_group;

typedef struct {
  sk_x509 x509;
  sk_place place;
  uint64_t generation;
  sk_keys keys;
  sk_bytes crl_address;
} sk_cross;

/* A decoded bundle. */
typedef struct sk_trust {
  sk_bytes encoded;
  sk_bytes crosses, successions; /* without the arrays' heads */
  sk_bytes last_cross;
  sk_roots roots;
  sk_committee committee;
  sk_place place;
  sk_group group;
  uint64_t certified; /* the generation of the last cross-certificate */
  uint64_t not_before, not_after;
  uint8_t domain[SK_DIGEST_SIZE];
} sk_trust;

/* What a device knows from its token. Only the root and the mesh id are required. */
typedef struct {
  sk_bytes root, later_root; /* fingerprints */
  sk_bytes recovered;        /* of a cross-certificate that the owner confirms, for one step */
  sk_place place;            /* the chain id counts if there is an anchor */
  sk_group group;
} sk_pins;

bool sk_same_keys(sk_keys a, sk_keys b);
sk_status sk_cross_decode(const sk_port *port, sk_bytes encoded, sk_cross *cross);
/* Decodes the next of a verified bundle's cross-certificates, and removes it from `rest`. */
bool sk_cross_next(const sk_port *port, sk_bytes *rest, sk_cross *cross);
/* Checks one bundle by itself, which does not suffice to accept it: see sk_next_trust. */
sk_status sk_bundle_verify(const sk_port *port, sk_bytes encoded, const sk_pins *pins, uint64_t now, sk_pace *pace,
                           sk_trust *trust);
/* Reads a bundle without verifying any signature. */
sk_status sk_bundle_decode(const sk_port *port, sk_bytes encoded, sk_trust *trust);
/* Decodes a bundle that was accepted before. */
sk_status sk_bundle_reopen(const sk_port *port, sk_bytes encoded, uint64_t transition_ends, sk_trust *trust);
/* Returns the keys that a bundle has for a generation, or none. */
sk_keys sk_bundle_keys(const sk_port *port, const sk_trust *trust, uint64_t generation);
/* Whether successions lead from this generation to the newest. */
bool sk_bundle_succeeds(const sk_trust *trust, uint64_t generation);
/* Finds the keys under which a certificate of this generation is valid. */
sk_status sk_keys_of(const sk_group *group, uint64_t generation, uint64_t now, sk_keys *keys);

/* ---- trust.c ---- */

/*
 * Applies the rule for the next bundle, which counts only together with sk_bundle_verify, before or after it. `last` is
 * null before the first. Unless `*is_new` is set, the last one stays. To keep `next`, store its bytes and its
 * `transition_ends`, which the rule can shorten.
 */
sk_status sk_next_trust(const sk_port *port, const sk_trust *last, sk_trust *next, const sk_pins *pins, uint64_t now,
                        bool *is_new);
/* Whether the trust has not reached a token's keys, or has left the mesh's history before them. */
bool sk_lacks_keys(const sk_port *port, const sk_trust *trust, const sk_group *wanted);
/* Like sk_next_trust for a device that lacks a new token's keys: the token confirms a recovery, if one is needed. */
sk_status sk_follow_token(const sk_port *port, const sk_trust *last, sk_trust *next, const sk_pins *pins);

/* ---- token.c ---- */

enum { KEY_TYPE_ED25519 = 1, KEY_TYPE_P256 = 2 };

typedef struct {
  sk_bytes code;  /* empty for a listed key */
  sk_bytes terms; /* the encoded fields from the index on, which are not secret */
  uint64_t index, lifetime, period, device_class;
  sk_bytes scope, addresses;
  unsigned address_count;
  uint64_t first_index, batch_size;
  sk_bytes manifest_root, salt, listed_key, path;
  sk_bytes before_key, after_key; /* the encoded enrolment around its key's type and value */
  sk_pins pins;
} sk_token;

/* Finds the one token in a text, and decodes it into the writer's memory. */
sk_status sk_token_decode(const sk_port *port, sk_bytes text, sk_writer *memory, sk_token *token);
sk_status sk_token_decode_terms(sk_bytes encoded, sk_token *token);
sk_bytes sk_token_address(const sk_token *token, unsigned position);

/* ---- certificate.c and leaf_names.c ---- */

/* The size of a P-256 key, and the place of x in either kind. */
enum { SK_COSE_KEY_LIMIT = 42, SK_COSE_KEY_START = 8 };

/* What both forms of a device's certificate state. */
typedef struct {
  uint64_t not_before, expires, generation, index, device_class;
  sk_bytes scope;
} sk_claims;

typedef struct {
  sk_claims claims;
  sk_bytes serial, key; /* the key is an encoded COSE_Key */
  int64_t alg;
  sk_bytes payload, signature;
} sk_compact;

typedef struct {
  sk_claims claims;
  sk_x509 x509;
  unsigned requested_names; /* further DNS names in the mesh's domain */
} sk_leaf;

/* Encodes an Ed25519 key or a P-256 point, compressed or not, in `out`. Returns nothing for any other size. */
sk_bytes sk_cose_key(sk_bytes public_key, uint8_t out[SK_COSE_KEY_LIMIT]);
sk_status sk_compact_decode(sk_bytes encoded, sk_compact *compact);
bool sk_compact_is_signed(const sk_port *port, sk_keys keys, const uint8_t domain[SK_DIGEST_SIZE],
                          const sk_compact *compact);
/* Verifies an X.509 certificate with a P-256 or Ed25519 key, at a known time. */
sk_status sk_leaf_verify(const sk_port *port, const sk_trust *trust, sk_bytes encoded, uint64_t now, sk_leaf *leaf);
/* The part of sk_leaf_verify that follows the claims and the issuer. */
sk_status sk_leaf_check_names(sk_leaf *leaf);

/* ---- signed_time.c ---- */

#define TAG_SERIAL_SPENT SK_TEXT("swarmkeep/serial-spent/v1")

enum { SK_TIME_TOLERANCE_MS = 20000 };

/* Members' times, in half milliseconds since 1970 minus the monotonic clock, in ascending order. */
typedef struct {
  int64_t offsets[SK_SEAT_LIMIT];
  uint32_t answered; /* a bit for each position */
  unsigned count;
} sk_times;

/* Whether the member at a position has signed a tag of up to 32 bytes, the domain, a challenge and a number. */
bool sk_member_has_signed(const sk_port *port, const sk_trust *trust, unsigned position, sk_bytes tag,
                          const uint8_t challenge[SK_DIGEST_SIZE], uint64_t number, sk_bytes signature);
/* Verifies the answer of the member at a position, and counts it once. */
sk_status sk_times_add(const sk_port *port, const sk_trust *trust, sk_times *times, unsigned position,
                       const uint8_t nonce[SK_DIGEST_SIZE], sk_bytes answer, uint64_t round_trip_ms,
                       uint64_t arrival_ms);
/* If t members agree, sets the offset to their median. With `keeps_near`, an offset near theirs stays. */
bool sk_times_agree(const sk_times *times, unsigned quorum, bool keeps_near, int64_t *offset);

/* ---- proof.c and crl.c ---- */

/* The head of a proof or a list. Heads are ordered by `issued`, and then by number. */
typedef struct {
  uint64_t issued, number, expires;
} sk_head;

/* The two parts of a proof, in CBOR: the head with its algorithm and signature, and the word with its path. */
typedef struct {
  sk_bytes head, branch;
} sk_proof_parts;

enum { SK_SIGNED_HEAD_LIMIT = 179, PROOF_ITEMS = 5 };
enum { NODE_SIZE = SK_DIGEST_SIZE, WORD_SIZE = 32, WORD_BITS = 8 * WORD_SIZE };

typedef struct {
  sk_head head;
  uint64_t words, block;
  uint64_t index; /* of its device, which the encoding does not name */
  int64_t alg;
  sk_bytes root, payload, signature, word, path;
  sk_proof_parts encoded;
} sk_proof;

void sk_proof_read_head(sk_reader *reader, sk_proof *proof);
void sk_proof_read_branch(sk_reader *reader, sk_proof *proof);
sk_status sk_proof_decode(sk_bytes encoded, uint64_t index, sk_proof *proof);
/* Hashes the word with so many bytes of its path. */
void sk_proof_node(const sk_port *port, const sk_proof *proof, size_t path_size, uint8_t node[NODE_SIZE]);
sk_status sk_proof_check_word(const sk_port *port, const sk_proof *proof);
bool sk_is_listed(sk_bytes word, uint64_t index);
/* Whether the previous keys may have signed a head that is shown at this time. */
bool sk_head_may_be_former(const sk_group *group, sk_head head, uint64_t time);
sk_status sk_head_check_time(sk_head head, uint64_t now);
bool sk_head_is_older(sk_head head, sk_head than);
/* Verifies a device's proof under the Ed25519 key. */
sk_status sk_proof_verify(const sk_port *port, const sk_trust *trust, sk_bytes encoded, uint64_t index, uint64_t now,
                          sk_proof *proof);
/* Verifies a complete list of the trusted keys. Does not parse the entries, which it returns. */
sk_status sk_crl_verify(const sk_port *port, const sk_trust *trust, sk_bytes encoded, uint64_t now, sk_head *head,
                        sk_bytes *entries);

/* ---- authority.c ---- */

/* Whether a mesh certificate was made from this cross-certificate. Verifies no signature. */
bool sk_authority_matches(const sk_port *port, const sk_x509 *authority, const sk_cross *cross);
/* Verifies the mesh's own certificate against the last cross-certificate, which must have the trusted keys. */
sk_status sk_authority_verify(const sk_port *port, const sk_trust *trust, sk_bytes encoded);
/* Whether a link certificate belongs below this mesh certificate. Verifies no signature. */
bool sk_link_matches(const sk_port *port, const sk_x509 *link, const sk_x509 *authority, const sk_group *group);
sk_status sk_link_verify(const sk_port *port, const sk_trust *trust, sk_bytes authority, sk_bytes encoded);

/* ---- company.c ---- */

/* Verifies a company chain under the root in force, and returns its precedence as in the header swarmkeep-company. */
sk_status sk_company_verify(const sk_port *port, const sk_trust *trust, sk_bytes encoded, uint64_t *precedence);
/* Appends the certificates of a verified company chain that follow a cross-certificate at this time. */
void sk_company_extend(const sk_port *port, const sk_trust *trust, sk_bytes encoded, uint64_t precedence, uint64_t now,
                       sk_identity *identity);

#endif
