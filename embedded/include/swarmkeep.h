/*
 * Swarmkeep for small devices: joins a mesh with a token, and keeps the device's certificates current.
 *
 * The library trusts signatures, never a connection, so it needs neither TLS nor a clock. It has no heap, globals or
 * threads, and it never waits. The caller supplies cryptography and storage (sk_port), and runs this loop:
 *
 *     sk_device *device;
 *     sk_open(&device, &port, &options, work, sizeof work);
 *     sk_join(device, token, key);                          // only once
 *     for (;;) {
 *       sk_action action;
 *       sk_next(device, milliseconds(), &action);
 *       if (action.identity_changed) use_identity(device);  // see sk_get_identity
 *       if (action.kind == SK_SLEEP) sleep_until(action.until_ms);
 *       if (action.kind == SK_SEND) {
 *         sk_response response = http(&action);
 *         while (sk_answer(device, milliseconds(), &response) == SK_AGAIN) feed_watchdog();
 *       }
 *     }
 *
 * Calls for one device must not overlap. Times without a unit are seconds since 1970. Times in milliseconds are those
 * of a monotonic clock with any origin, which has to keep counting while the device sleeps.
 */
#ifndef SWARMKEEP_H
#define SWARMKEEP_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#ifdef __cplusplus
extern "C" {
#endif

/*
 * Switches. Define one as 0 when you compile the library, and link with --gc-sections, to leave out a part that the
 * product does not need. Types and the stored state stay the same. Calls that you never make need no switch.
 */
#ifndef SK_WITH_CODES
#define SK_WITH_CODES 1 /* tokens with a code, besides those for a listed key */
#endif
#ifndef SK_WITH_X509
#define SK_WITH_X509 1 /* certificates for TLS, besides the compact one */
#endif
#ifndef SK_WITH_COMPANY
#define SK_WITH_COMPANY SK_WITH_X509 /* a company's chain above them */
#endif
#ifndef SK_WITH_LISTS
#define SK_WITH_LISTS 1 /* revocation lists, besides the device's own proof */
#endif
#ifndef SK_WITH_NEIGHBOURS
#define SK_WITH_NEIGHBOURS 1 /* presentations, signed messages, and the proofs that they need */
#endif

/* Bytes that somebody else owns. They need no alignment. A size of 0 means absent. */
typedef struct {
  const uint8_t *data;
  size_t size;
} sk_bytes;

/* ---- Results ---- */

typedef enum {
  SK_OK,
  SK_AGAIN, /* the call has done a part of its work: repeat it with the same input */

  /* The caller or the port. */
  SK_BAD_CALL,       /* sk_answer without an open request, or a function or switch that is missing */
  SK_NO_ROOM,        /* the work area or a slot is too small */
  SK_STORAGE_FAILED, /* a slot could not be written; the previous state is still in force */
  SK_STATE_DAMAGED,  /* the slots are not empty, but neither has a state that this version can read */
  SK_KEY_FAILED,     /* the port could not sign, or has no key under the handle */
  SK_PORT_FAILED,    /* the port had no random bytes, or failed on an intact state, perhaps for lack of memory */
  SK_NOT_JOINED,     /* sk_join has not been called */

  /* The token. */
  SK_TOKEN_DAMAGED, /* not a token, or its checksum is wrong */
  SK_TOKEN_FOREIGN, /* the slots belong to another device, which has a certificate */
  SK_WRONG_KEY,     /* the token lists another public key, or the handle is not that of the certified key */

  /* The network. Nobody has signed these, so they only ever cause another attempt. */
  SK_UNREACHABLE, /* no validator has answered */
  SK_REFUSED,     /* a validator has answered with an error: see sk_action.refusal */
  SK_NO_TIME,     /* too few members agree on the time */

  /* Data that failed a check of docs/protocol/verification.md, and was dropped. */
  SK_MALFORMED,
  SK_WRONG_KIND,
  SK_WRONG_MESH,
  SK_BAD_SIGNATURE,
  SK_NOT_YET_VALID,
  SK_EXPIRED,
  SK_GENERATION_OLD,
  SK_GENERATION_UNKNOWN,
  SK_ROOT_OLD,
  SK_ROOT_FORGED,
  SK_ROOT_REPLAYED,
  SK_WRONG_CERTIFICATE, /* validly signed, but not what this device has requested */
  SK_NAME_NOT_ALLOWED,
  SK_NOT_LISTED,
  SK_HEAD_STALE,
  SK_HEAD_FUTURE,
  SK_HEAD_ROLLBACK,
  SK_MESSAGE_STALE,
  SK_MESSAGE_FUTURE,
  SK_WRONG_CHALLENGE,
  SK_WRONG_AUDIENCE,
  SK_OUT_OF_SCOPE,
  SK_PROOF_MISSING,
  SK_REVOKED /* or held. In a presentation, anybody can fake it */
} sk_status;

/* Returns the stable name of a result, such as "bad-signature". */
const char *sk_code(sk_status status);

/* ---- The port: what the platform supplies ---- */

/* Names a private key of the port, like a psa_key_id_t. The library stores the handle, and never sees the key. */
typedef uint32_t sk_key;

/* The size of a public key gives its kind. */
#define SK_ED25519_KEY_SIZE 32
#define SK_P256_KEY_SIZE 65 /* 0x04, x, y */

#define SK_DIGEST_SIZE 32
#define SK_SIGNATURE_SIZE 64 /* of Ed25519 and P-256 */
#define SK_SECRET_SIZE 32    /* a seed of Ed25519, or a scalar of P-256 */
#define SK_BLS_KEY_SIZE 48
#define SK_BLS_SIGNATURE_SIZE 96

/*
 * A function that returns bool returns true for success or a valid signature. Numbers are big-endian, and a P-256
 * signature is r and s with 32 bytes each. docs/protocol/verification.md, section 1, says which signatures are valid.
 */
typedef struct {
  /* The first argument of the functions that have state. */
  void *context;

  /* Fills `out` from a cryptographic generator. */
  bool (*random)(void *context, uint8_t *out, size_t size);

  /* Hashes the concatenation of `parts`, some of which may be empty with a null pointer. */
  void (*sha256)(const sk_bytes *parts, size_t count, uint8_t digest[SK_DIGEST_SIZE]);
  /* Ethereum's Keccak-256, whose padding differs from that of SHA3-256. */
  void (*keccak256)(sk_bytes message, uint8_t digest[SK_DIGEST_SIZE]);

  /* By the rules of libsodium. The message can be a whole revocation list. */
  bool (*verify_ed25519)(const uint8_t key[SK_ED25519_KEY_SIZE], sk_bytes message,
                         const uint8_t signature[SK_SIGNATURE_SIZE]);
  /* Accepts s in either half. */
  bool (*verify_p256)(const uint8_t key[SK_P256_KEY_SIZE], const uint8_t digest[SK_DIGEST_SIZE],
                      const uint8_t signature[SK_SIGNATURE_SIZE]);
  /*
   * Verifies `prefix` followed by `message`, in the suite BLS_SIG_BLS12381G2_XMD:SHA-256_SSWU_RO_POP_. Checks both
   * points' subgroups, and refuses the key at infinity. blst takes the prefix as its argument `aug`.
   */
  bool (*verify_bls)(const uint8_t key[SK_BLS_KEY_SIZE], sk_bytes prefix, sk_bytes message,
                     const uint8_t signature[SK_BLS_SIGNATURE_SIZE]);

  /* Converts a point of 33 or 65 bytes (SEC 1) to the uncompressed form. Fails unless it is on the curve. */
  bool (*expand_p256)(sk_bytes point, uint8_t key[SK_P256_KEY_SIZE]);
  /* Converts a compressed point of G1 to x and y, which are zero at infinity. Fails unless it is in the subgroup. */
  bool (*expand_bls)(const uint8_t key[SK_BLS_KEY_SIZE], uint8_t coordinates[2 * SK_BLS_KEY_SIZE]);

  /* Writes the public key of a handle. Returns SK_P256_KEY_SIZE, SK_ED25519_KEY_SIZE, or 0 for a failure. */
  size_t (*public_key)(void *context, sk_key key, uint8_t out[SK_P256_KEY_SIZE]);
  /* Signs the message, not a digest: with ECDSA and SHA-256, or with Ed25519. */
  bool (*sign)(void *context, sk_key key, sk_bytes message, uint8_t signature[SK_SIGNATURE_SIZE]);

  /* Only a token with a code needs these three. They may be null on a device whose key is listed. */
  bool (*hkdf_sha256)(sk_bytes secret, sk_bytes salt, sk_bytes info, uint8_t *out, size_t size);
  bool (*seed_public_key)(const uint8_t seed[SK_SECRET_SIZE], uint8_t key[SK_ED25519_KEY_SIZE]); /* Ed25519 */
  bool (*seed_sign)(const uint8_t seed[SK_SECRET_SIZE], sk_bytes message,
                    uint8_t signature[SK_SIGNATURE_SIZE]); /* Ed25519 */

  /*
   * Two slots, 0 and 1, hold the state. The library writes only the slot that is not in force, so a write need not be
   * atomic: a power cut may leave any bytes in that slot. The state has the token's code until the join is complete.
   *
   * Returns the content of a slot, in place: mapped flash, or a copy in memory. Further bytes may follow the written
   * ones. A slot that was never written is empty, all 0xff or all 0. The bytes must stay until the same slot is
   * written.
   */
  sk_bytes (*read_slot)(void *context, unsigned slot);
  /*
   * Replaces a slot with the concatenation of `parts`, and returns when that is durable. Parts may point into the
   * other slot, and may be empty with a null pointer. They have at most `slot_size` bytes together.
   */
  bool (*write_slot)(void *context, unsigned slot, const sk_bytes *parts, size_t count);
  /* 8 kB suffice for four validators without a company chain. SK_SLOT_SIZE suffices for all that is valid. */
  size_t slot_size;
} sk_port;

#define SK_SLOT_SIZE 196608

/* ---- Opening and joining ---- */

typedef struct sk_device sk_device;

typedef struct {
  /* Whether to fetch revocation lists. A device that checks no peers needs none. */
  bool wants_list;
  /*
   * Seconds between checks of the standing, each of which fetches the list if that has changed. With 0, a server or
   * peer that verifies others checks every four minutes, and any other device every few hours.
   */
  uint32_t interval_seconds;
  /* Whether to keep the revocation proofs that presentations and signed messages need. */
  bool wants_neighbours;
  /* Whether to have the compact certificate signed with the BLS key from the next renewal on, as contracts require. */
  bool wants_bls_certificate;
  /* Whether to ask only for the time and the standing, since another program renews the same state. */
  bool only_signs;
} sk_options;

/* A work area of this size suffices for all that is valid. 6 kB suffice for a token of up to 2,000 characters. */
#define SK_WORK_SIZE 16384
#define SK_TOKEN_LIMIT 12000

/*
 * Loads the newest complete state, or starts without one if the slots are empty. Writes nothing.
 * The device lives in `work`, which has to be aligned as for a uint64_t. The port and the work area must outlive it.
 * Nothing needs to be closed. Once the device has a certificate, the port must have its key (SK_WRONG_KEY).
 */
sk_status sk_open(sk_device **opened, const sk_port *port, const sk_options *options, void *work, size_t work_size);

/*
 * Stores a token and the handle of the device's key, which must already be durable. sk_next then enrols the device.
 * `token` is the text that `swarmkeep fleet add` prints; white space and quotes around it are ignored.
 *
 * The same token again changes nothing. Another token for the same device enrols its key again, and can confirm a
 * recovery of the mesh. A token for another device is taken only if this one has never had a certificate.
 */
sk_status sk_join(sk_device *device, sk_bytes token, sk_key key);

/* ---- The loop ---- */

typedef enum {
  SK_SEND, /* make one HTTP request without TLS, and pass its outcome to sk_answer */
  SK_WORK, /* call sk_next again, after anything more urgent */
  SK_SLEEP /* call sk_next again at `until_ms`; an earlier call is harmless */
} sk_action_kind;

/* Its pointers are valid until the next call of sk_next, sk_answer or sk_join. */
typedef struct {
  sk_action_kind kind;

  /* Whether the certificates or the standing of sk_get_identity have changed since the previous action. */
  bool identity_changed;

  /* SK_SEND */
  const char *host; /* a name or an address, IPv6 without brackets */
  uint16_t port;
  const char *path;    /* with its query */
  sk_bytes body;       /* GET if it is empty, and otherwise POST with "content-type: application/cbor" */
  size_t answer_limit; /* a longer body is invalid: stop reading it, and report the status 0 */
  uint32_t timeout_ms; /* for the whole exchange; for a list, for each pause, with ten minutes in all */
  /*
   * The answer is a revocation list in DER, which the library verifies in place and does not store. If sk_answer
   * returns SK_OK, it is the newest list, and the caller keeps it. A list has about 40 bytes for each entry. A
   * program with little memory writes it to a file, and passes a read-only mapping of that.
   */
  bool is_list;

  /* SK_SLEEP */
  uint64_t until_ms;
  /* SK_OK if all that was due is done. Otherwise the reason why it is not; the library tries again at `until_ms`. */
  sk_status problem;
  /*
   * With SK_REFUSED, the code of most validators, of [a-z0-9-]: "code-used", or "http-502" for an answer without one.
   * `host` and `port` name a validator that has sent it. Anybody on the wire can forge it.
   */
  const char *refusal;
} sk_action;

typedef struct {
  unsigned status;  /* of HTTP, or 0 if no complete answer arrived */
  sk_bytes headers; /* the header lines as received, which are only hints; may be empty */
  sk_bytes body;
} sk_response;

/*
 * Returns the next action. A request that got no sk_answer counts as failed.
 * Fails only with SK_NOT_JOINED: every other failure is the `problem` of a sleep.
 */
sk_status sk_next(sk_device *device, uint64_t now_ms, sk_action *action);

/*
 * Verifies the answer to the last SK_SEND, and commits what it changes before that takes effect. Keeps no pointer into
 * the response. One call verifies at most one BLS signature, so a bundle with news takes several: see SK_AGAIN.
 * Any other result but SK_OK means that the answer was dropped: log it, and go on with sk_next.
 *
 * A list or a standing takes effect even if it cannot be stored. The failed write is then the `problem` of each sleep.
 */
sk_status sk_answer(sk_device *device, uint64_t now_ms, const sk_response *response);

/*
 * Shows the library the list that the caller has kept, after sk_open, so that it takes no older one. To spare the
 * flash, the slots record a list's date only when its entries change. The list may have expired.
 */
sk_status sk_recall_list(sk_device *device, sk_bytes list);

/* Makes the standing and the list due, and ends the pauses after failures. Call it between requests, then sk_next. */
void sk_check_now(sk_device *device);

/* ---- The identity ---- */

typedef enum {
  SK_STANDING_UNKNOWN,
  SK_STANDING_GOOD,
  SK_STANDING_LISTED /* revoked or held: the signed proof does not say which. A hold can end */
} sk_standing;

#define SK_CHAIN_LIMIT 9

/* Its pointers lead into a slot, and are valid until the next call of sk_next, sk_answer or sk_join. */
typedef struct {
  sk_bytes mesh_id; /* 32 bytes */
  uint64_t index;
  sk_bytes scope; /* text */
  sk_key key;
  uint64_t generation; /* of the trusted group keys */
  uint64_t epoch;      /* of the known committee; 0 before the first bundle */
  uint64_t now;        /* by the members' signed time; 0 before they have given it */

  bool is_enrolled;         /* it has got a certificate since its newest token */
  bool fleet_expects_twins; /* an unsigned hint since sk_open: peers may refuse `chain`, and want the P-256 issuer's */

  /* The following are empty or 0 until the device has joined. */
  sk_bytes compact; /* the certificate in its compact form */
  uint64_t not_before, expires, renews_at;

  /*
   * tls.crt, in DER: the device's certificate, the cross-certificate, and a company's chain. Empty without X.509, and
   * until the mesh's certificate has confirmed the cross-certificate.
   */
  sk_bytes chain[SK_CHAIN_LIMIT];
  size_t chain_count;
  /*
   * ca.crt, in DER: the mesh's own certificate, and during the day after a re-key its link to the previous key. While
   * the device has only one of retired keys, it is the device's own certificate, which certifies no peer. Empty until
   * the mesh's certificate has first been fetched.
   */
  sk_bytes anchors[2];
  size_t anchor_count;

  sk_standing standing;
  /* The date of the newest proof. Anybody on the wire can withhold newer ones, until that proof expires. */
  uint64_t standing_at;

  /* The dates of the list that sk_answer or sk_recall_list has last taken since sk_open, or 0. */
  uint64_t list_issued, list_expires;
  uint64_t list_entries; /* the start of their hash: equal for lists that differ only in their dates */
} sk_identity;

/* Describes the committed state, and needs no network. Fails with SK_NOT_JOINED before sk_join. */
sk_status sk_get_identity(const sk_device *device, sk_identity *identity);

/* ---- Neighbours: presentations and signed messages, without the mesh ---- */

/*
 * These calls need sk_options.wants_neighbours (SK_BAD_CALL) and a finished join (SK_NOT_JOINED). They use the work
 * area and may write a slot, so like sk_next they end the validity of an earlier action and identity.
 * What they learn can make a request due, so call sk_next afterwards.
 *
 * A call verifies at most one BLS signature. If it needs another, it returns SK_AGAIN: repeat it with the same
 * arguments. The third call at the latest has the result. An output that exceeds `capacity` gives SK_NO_ROOM.
 */

/* Enough for any presentation or proof, and for a message beside its content. Most need less than 800 bytes. */
#define SK_NEIGHBOUR_SIZE 2560

/* What a verifier demands. Zero is the default of each field. */
typedef struct {
  const char *audience; /* names the verifier or the purpose, in up to 255 bytes of UTF-8; a message needs one */
  const char *scope;    /* contains the neighbour's group, or overlaps its area; by default this device's own */
  bool needs_equal_scope;
  uint32_t grace_seconds; /* for which an expired head still counts, up to 86,400; revocations since are not seen */

  /* Presentations: after a start without the mesh, judge by the latest time known to have passed, not SK_NO_TIME. */
  bool allows_unknown_time;

  /* Messages. */
  uint32_t maximum_age_seconds; /* from signing to receipt; by default 300 */
  uint64_t received_at;         /* sk_identity.now when the message entered your own queue; by default now */
  sk_bytes proof;               /* a revocation proof of the sender, which replaces the one in the message */
} sk_policy;

/* An accepted neighbour. Its pointers lead into the input. All is zero after a refusal. */
typedef struct {
  uint64_t index, device_class;
  sk_bytes scope;       /* text */
  uint64_t expires;     /* of its certificate */
  uint64_t head_issued; /* it was not revoked at this time */
  bool used_grace;

  /* Messages. The library accepts a copy again: refuse an `index` and `id` that you have seen within the maximum age.
   */
  sk_bytes content, id;
  uint64_t signed_at;
} sk_neighbour;

/* Answers a neighbour's challenge of 16 to 64 bytes. Needs no time. Fails with SK_PROOF_MISSING before the first proof.
 */
sk_status sk_present(sk_device *device, sk_bytes challenge, const char *audience, uint8_t *out, size_t capacity,
                     sk_bytes *presentation);

/*
 * Verifies the answer to `challenge`: 16 to 64 random bytes that you use once. Learns from the proof in it, like
 * sk_take_proof. A revoked neighbour gives SK_REVOKED, or SK_HEAD_ROLLBACK if it shows a proof from before.
 */
sk_status sk_verify_presentation(sk_device *device, uint64_t now_ms, const sk_policy *policy, sk_bytes challenge,
                                 sk_bytes presentation, sk_neighbour *neighbour);

/*
 * Takes `seconds` as the members' time at `now_ms`, in place of asking them. Only with sk_options.only_signs, and not
 * for verifying: the receiver judges a message's time by its own clock.
 */
void sk_recall_time(sk_device *device, uint64_t now_ms, uint64_t seconds);

/* Signs `content`, which must lie outside `out`. Needs the members' time (SK_NO_TIME). */
sk_status sk_sign_message(sk_device *device, uint64_t now_ms, const char *audience, sk_bytes content, uint8_t *out,
                          size_t capacity, sk_bytes *message);

/* Needs the members' time. The content of a sender with an Ed25519 key has to fit into the work area (SK_NO_ROOM). */
sk_status sk_verify_message(sk_device *device, uint64_t now_ms, const sk_policy *policy, sk_bytes message,
                            sk_neighbour *neighbour);

/*
 * Returns a revocation proof under the newest head, to hand on together with `index`, the device that it is about.
 * That is this device, unless it has no proof of its own under that head.
 */
sk_status sk_get_proof(sk_device *device, uint8_t *out, size_t capacity, sk_bytes *proof, uint64_t *index);

/* Returns the end of the device's own proof, which its presentations and messages carry, or 0 without one. */
uint64_t sk_proof_expires(const sk_device *device);

/*
 * Takes the revocation proof of the device `index` from anybody. A newer head becomes the one that neighbours are held
 * to, and renews this device's own proof where the two allow it. An older head changes nothing, and is no error.
 */
sk_status sk_take_proof(sk_device *device, uint64_t now_ms, sk_bytes proof, uint64_t index);

#ifdef __cplusplus
}
#endif

#endif
