/* The request for a certificate, and the checks of its answer (docs/protocol/small-devices.md, sections 2 and 3). */
#include "device.h"

enum {
  KEY_KIND = 1,
  KEY_INDEX = 2,
  KEY_PERIOD = 3,
  KEY_K = 4,
  KEY_NOT_BEFORE = 5,
  KEY_EXPIRES = 6,
  KEY_SCOPE = 7,
  KEY_CERTIFIED = 8,
  KEY_ALGORITHM = 9,
  KEY_BINDING = 10,
  KEY_ENROLMENT = 11,
  KEY_CERTIFICATE = 12,
  KEY_JOIN_METHOD = 13,
  KEY_NAMES = 16,
  KEY_TICKET = 19,
  KEY_REQUEST_PROOF = 21
};
enum { KIND_JOIN = 1, KIND_RENEW = 2, JOIN_BY_KEY = 1 };
/* The number of entries in every request, and of those that a join, a code and the X.509 form add. */
enum { ENTRIES = 11, ENTRIES_OF_JOIN = 1, ENTRIES_OF_CODE = 2, ENTRIES_OF_X509 = 1 };
enum { ANSWER_ITEMS = 7, ISSUER_NAME_LIMIT = 32 };
enum { TICKET_SIZE = 16, BINDING_ITEMS = 2, BINDING_LIMIT = 64 };
/* A serial, and the numbers from which it is derived. */
enum { INDEX_SIZE = 8, PERIOD_SIZE = 8, K_SIZE = 4 };

/* What a code yields (docs/protocol/agent.md, section 2). Only the seed is secret. */
typedef struct {
  uint8_t seed[SK_SECRET_SIZE], public_key[SK_ED25519_KEY_SIZE], ticket[2 * TICKET_SIZE];
} code_key;

sk_bytes sk_own_key(const sk_port *port, sk_key key, uint8_t out[SK_COSE_KEY_LIMIT]) {
  uint8_t public_key[SK_P256_KEY_SIZE];
  return sk_cose_key(SK_BYTES(public_key, port->public_key(port->context, key, public_key)), out);
}

/* Prefers the certificate's copy, since PSA computes a public key anew each time. */
static sk_bytes key_of(const sk_applicant *applicant, uint8_t out[SK_COSE_KEY_LIMIT]) {
  sk_compact stored;
  if (sk_compact_decode(applicant->compact, &stored) == SK_OK) return stored.key;
  return sk_own_key(applicant->port, applicant->key, out);
}

static bool derive(const sk_port *port, const sk_token *token, code_key *derived) {
  static const uint8_t no_salt[SK_DIGEST_SIZE] = {0};
  if (!sk_takes_codes(port)) return false;
  uint8_t secret[SK_SECRET_SIZE + TICKET_SIZE] = {0};
  const sk_bytes mesh_id = token->pins.place.mesh_id;
  const bool is_derived =
      port->hkdf_sha256(token->code, mesh_id, SK_TEXT("swarmkeep/first-boot/v1"), secret, sizeof secret) &&
      port->hkdf_sha256(SK_BYTES(secret, SK_SECRET_SIZE), SK_ARRAY(no_salt), SK_TEXT("swarmkeep/manifest-key/v1"),
                        derived->seed, SK_SECRET_SIZE) &&
      port->seed_public_key(derived->seed, derived->public_key);
  sk_put_hex(&SK_WRITER(derived->ticket), SK_BYTES(secret + SK_SECRET_SIZE, TICKET_SIZE));
  sk_wipe(secret, sizeof secret);
  return is_derived;
}

/* Writes a key of the request's map, and returns the writer for its value. */
static sk_writer *entry(sk_writer *payload, int key) {
  sk_cbor_put_int(payload, key);
  return payload;
}

static void put_binding(const sk_port *port, sk_writer *payload, sk_bytes tls_pin) {
  uint8_t memory[BINDING_LIMIT], digest[SK_DIGEST_SIZE];
  sk_writer binding = SK_WRITER(memory);
  sk_cbor_put_head(&binding, CBOR_ARRAY, BINDING_ITEMS);
  sk_cbor_put_text(&binding, SK_TEXT("swarmkeep/small-device/v1"));
  sk_cbor_put_bytes(&binding, tls_pin);
  sk_hash(port, sk_written(&binding), digest);
  sk_cbor_put_bytes(payload, SK_ARRAY(digest));
}

static void put_enrolment(sk_writer *payload, const sk_token *token, sk_bytes signer) {
  sk_put(payload, token->before_key);
  sk_cbor_put_int(payload, signer.size == SK_ED25519_KEY_SIZE ? KEY_TYPE_ED25519 : KEY_TYPE_P256);
  sk_cbor_put_bytes(payload, signer);
  sk_put(payload, token->after_key);
}

/* Ends the payload with the device key's signature over all of it, which is hashed with zeros in that place. */
static sk_status put_request_proof(const sk_applicant *applicant, sk_writer *payload) {
  const sk_port *port = applicant->port;
  uint8_t digest[SK_DIGEST_SIZE], zeros[SK_SIGNATURE_SIZE] = {0};
  sk_cbor_put_bytes(payload, SK_ARRAY(zeros));
  if (payload->is_full) return SK_NO_ROOM;
  const sk_bytes parts[] = {SK_TEXT("swarmkeep/request-proof/v1"), applicant->trust->place.mesh_id,
                            sk_written(payload)};
  port->sha256(parts, SK_COUNT(parts), digest);
  uint8_t *signature = payload->data + payload->size - SK_SIGNATURE_SIZE;
  return port->sign(port->context, applicant->key, SK_ARRAY(digest), signature) ? SK_OK : SK_KEY_FAILED;
}

/* Copies a prefix into the free memory before the payload, and returns both together. */
static sk_bytes with_prefix(const sk_writer *prefix, const sk_writer *payload) {
  memcpy(payload->data - prefix->size, prefix->data, prefix->size);
  return SK_BYTES(payload->data - prefix->size, prefix->size + payload->size);
}

/* Turns a payload into a COSE_Sign1, in place. Signs with the code's key if there is one. */
static sk_status sign(const sk_applicant *applicant, const code_key *code, int64_t alg, sk_writer *payload,
                      sk_bytes *request) {
  const sk_port *port = applicant->port;
  uint8_t memory[SK_COSE_PREFIX_LIMIT], signature[SK_SIGNATURE_SIZE];
  sk_writer prefix = SK_WRITER(memory);
  sk_cose_put_prefix(&prefix, TYP_REQUEST, alg, applicant->trust->domain, payload->size);
  const sk_bytes message = with_prefix(&prefix, payload);
  const bool is_signed = code != NULL ? port->seed_sign(code->seed, message, signature)
                                      : port->sign(port->context, applicant->key, message, signature);
  if (!is_signed) return SK_KEY_FAILED;

  prefix.size = 0;
  sk_put(&prefix, COSE_SIGN1_START);
  sk_cose_put_header(&prefix, TYP_REQUEST, alg);
  sk_cbor_put_head(&prefix, CBOR_MAP, 0);
  sk_cbor_put_head(&prefix, CBOR_BYTES, payload->size);
  sk_cbor_put_bytes(payload, SK_ARRAY(signature));
  *request = with_prefix(&prefix, payload);
  return payload->is_full ? SK_NO_ROOM : SK_OK;
}

static sk_status encode(const sk_applicant *applicant, bool is_join, const code_key *code, uint64_t not_before,
                        sk_bytes tls_pin, sk_writer *payload, sk_bytes *request) {
  const sk_token *token = applicant->token;
  uint8_t memory[SK_COSE_KEY_LIMIT];
  const sk_bytes own_key = key_of(applicant, memory);
  if (own_key.size == 0) return SK_KEY_FAILED;

  const unsigned further =
      (SK_WITH_X509 ? ENTRIES_OF_X509 : 0U) + (is_join ? ENTRIES_OF_JOIN : 0U) + (code != NULL ? ENTRIES_OF_CODE : 0U);
  sk_cbor_put_head(payload, CBOR_MAP, ENTRIES + further);
  sk_cbor_put_int(entry(payload, KEY_KIND), is_join ? KIND_JOIN : KIND_RENEW);
  sk_cbor_put_head(entry(payload, KEY_INDEX), CBOR_UINT, token->index);
  sk_cbor_put_head(entry(payload, KEY_PERIOD), CBOR_UINT, applicant->period);
  sk_cbor_put_head(entry(payload, KEY_K), CBOR_UINT, applicant->k);
  sk_cbor_put_head(entry(payload, KEY_NOT_BEFORE), CBOR_UINT, not_before);
  sk_cbor_put_head(entry(payload, KEY_EXPIRES), CBOR_UINT, not_before + token->lifetime);
  sk_cbor_put_text(entry(payload, KEY_SCOPE), token->scope);
  sk_put(entry(payload, KEY_CERTIFIED), own_key);
  sk_cbor_put_int(entry(payload, KEY_ALGORITHM), applicant->wants_bls ? COSE_BLS : COSE_EDDSA);
  put_binding(applicant->port, entry(payload, KEY_BINDING), tls_pin);
  if (is_join) {
    put_enrolment(entry(payload, KEY_ENROLMENT), token, code != NULL ? SK_ARRAY(code->public_key) : token->listed_key);
    sk_cbor_put_int(entry(payload, KEY_JOIN_METHOD), JOIN_BY_KEY);
  } else {
    sk_cbor_put_bytes(entry(payload, KEY_CERTIFICATE), applicant->compact);
  }
  if (SK_WITH_X509) sk_cbor_put_head(entry(payload, KEY_NAMES), CBOR_ARRAY, 0);
  if (code != NULL) {
    sk_cbor_put_text(entry(payload, KEY_TICKET), SK_ARRAY(code->ticket));
    SK_TRY(put_request_proof(applicant, entry(payload, KEY_REQUEST_PROOF)));
  }

  const bool is_p256 = code == NULL && own_key.size == SK_COSE_KEY_LIMIT;
  return sign(applicant, code, is_p256 ? COSE_ES256 : COSE_EDDSA, payload, request);
}

sk_status sk_request_encode(const sk_applicant *applicant, bool is_join, uint64_t not_before, sk_bytes tls_pin,
                            sk_writer memory, sk_bytes *request) {
  if (memory.capacity < SK_COSE_PREFIX_LIMIT) return SK_NO_ROOM;
  sk_writer payload = {memory.data + SK_COSE_PREFIX_LIMIT, memory.capacity - SK_COSE_PREFIX_LIMIT, 0, false};
  if (!SK_WITH_CODES || !is_join || applicant->token->code.size == 0) {
    return encode(applicant, is_join, NULL, not_before, tls_pin, &payload, request);
  }
  code_key code;
  sk_status status = SK_KEY_FAILED;
  if (derive(applicant->port, applicant->token, &code)) {
    status = encode(applicant, true, &code, not_before, tls_pin, &payload, request);
  }
  sk_wipe(&code, sizeof code);
  return status;
}

/* ---- The answer ---- */

static bool is_requested(const sk_applicant *applicant, const sk_compact *compact, uint64_t period, uint64_t k) {
  const sk_token *token = applicant->token;
  const sk_claims *claims = &compact->claims;
  uint8_t numbers[INDEX_SIZE + PERIOD_SIZE + K_SIZE], serial[SK_DIGEST_SIZE], key[SK_COSE_KEY_LIMIT];
  sk_writer writer = SK_WRITER(numbers);
  sk_put_number(&writer, token->index, INDEX_SIZE);
  sk_put_number(&writer, period, PERIOD_SIZE);
  sk_put_number(&writer, k, K_SIZE);
  const sk_bytes parts[] = {SK_TEXT("swarmkeep/serial/v1"), applicant->trust->place.mesh_id, SK_ARRAY(numbers)};
  applicant->port->sha256(parts, SK_COUNT(parts), serial);
  return k == (period == applicant->period ? applicant->k : 0) &&
         sk_equal(compact->serial, SK_BYTES(serial, SERIAL_SIZE)) && sk_equal(compact->key, key_of(applicant, key)) &&
         sk_equal(claims->scope, token->scope) && claims->index == token->index &&
         claims->device_class == token->device_class && claims->expires - claims->not_before <= token->lifetime;
}

/* Keeps a replayed answer from turning the counter back. */
static bool is_successor(const sk_compact *compact, const sk_compact *stored, bool adds_leaf, uint64_t now) {
  return compact->claims.not_before > stored->claims.not_before ||
         compact->claims.generation != stored->claims.generation || stored->claims.not_before > now + SK_SKEW_SECONDS ||
         (adds_leaf && sk_equal(compact->serial, stored->serial));
}

static sk_status verify_leaf(const sk_applicant *applicant, const sk_compact *compact, sk_bytes encoded, uint64_t now) {
  sk_leaf leaf;
  uint8_t key[SK_COSE_KEY_LIMIT];
  SK_TRY(sk_leaf_verify(applicant->port, applicant->trust, encoded, now, &leaf));
  const sk_claims *found = &leaf.claims, *wanted = &compact->claims;
  const bool is_same = sk_x509_has_serial(&leaf.x509, compact->serial.data) &&
                       sk_equal(sk_cose_key(leaf.x509.key, key), compact->key) &&
                       sk_equal(found->scope, wanted->scope) && found->index == wanted->index &&
                       found->device_class == wanted->device_class && found->generation == wanted->generation &&
                       found->not_before == wanted->not_before && found->expires == wanted->expires;
  return is_same && leaf.requested_names == 0 ? SK_OK : SK_WRONG_CERTIFICATE;
}

sk_status sk_issued_verify(const sk_applicant *applicant, sk_bytes encoded, uint64_t now, sk_issued *issued) {
  const sk_trust *trust = applicant->trust;
  sk_status status = encoded.size <= SK_ISSUED_LIMIT ? SK_OK : SK_MALFORMED;
  sk_reader answer = {encoded, &status};
  sk_cbor_array(&answer, ANSWER_ITEMS, ANSWER_ITEMS);
  issued->period = sk_cbor_uint(&answer);
  issued->k = sk_cbor_head(&answer, CBOR_UINT, 0, UINT32_MAX);
  issued->compact = sk_cbor_bytes(&answer, 1, SK_COMPACT_LIMIT);
  issued->leaf = sk_cbor_null(&answer) ? SK_NONE : sk_cbor_bytes(&answer, 1, SK_X509_LIMIT);
  /* Epoch, issuer and root sequence are hints. The device fetches the bundle after each certificate anyway. */
  sk_cbor_uint(&answer);
  issued->expects_twins = sk_equal(sk_cbor_text(&answer, 0, ISSUER_NAME_LIMIT), SK_TEXT("p256"));
  if (!sk_cbor_null(&answer)) sk_cbor_uint(&answer);
  SK_TRY(sk_end(&answer));

  sk_compact compact;
  SK_TRY(sk_compact_decode(issued->compact, &compact));
  if ((compact.alg == COSE_BLS) != applicant->wants_bls) return SK_WRONG_CERTIFICATE;
  if (compact.claims.generation < trust->group.generation) return SK_GENERATION_OLD;
  if (compact.claims.generation > trust->group.generation) return SK_GENERATION_UNKNOWN;
  if (!sk_compact_is_signed(applicant->port, trust->group.keys, trust->domain, &compact)) return SK_BAD_SIGNATURE;
  if (compact.claims.not_before > now + SK_SKEW_SECONDS) return SK_NOT_YET_VALID;
  if (compact.claims.expires <= now) return SK_EXPIRED;
  const bool has_leaf = issued->leaf.size > 0;
  if (!is_requested(applicant, &compact, issued->period, issued->k)) return SK_WRONG_CERTIFICATE;
  sk_compact stored;
  issued->has_fixed_end = false;
  if (sk_compact_decode(applicant->compact, &stored) == SK_OK) {
    if (!is_successor(&compact, &stored, applicant->lacks_leaf && has_leaf, now)) return SK_WRONG_CERTIFICATE;
    issued->has_fixed_end = compact.claims.expires == stored.claims.expires && !sk_equal(compact.serial, stored.serial);
  }
  if (SK_WITH_X509 && !has_leaf) return applicant->needs_leaf ? SK_WRONG_CERTIFICATE : SK_OK;
  issued->k++;
  if (!SK_WITH_X509) return has_leaf ? SK_WRONG_CERTIFICATE : SK_OK;
  return verify_leaf(applicant, &compact, issued->leaf, now);
}
