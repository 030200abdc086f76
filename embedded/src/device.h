/* The device's state and its tasks. loop.c chooses the task and the server; each task makes one kind of request. */
#ifndef SK_DEVICE_H
#define SK_DEVICE_H

#include "verify.h"

enum { PATH_SIZE = 64 }; /* of a request */

#define SK_NEVER UINT64_MAX

/* ---- state.c: what survives a restart ---- */

/* The memory of heads.c. Its two heads point into the device while they are newer than those in the slot. */
typedef struct {
  sk_proof_parts own, newest; /* the newest head lacks its branch after a failed write */
  uint64_t index;             /* of the device in the newest proof */
  uint64_t issued, saved;     /* the date of the newest head, and what that was when heads.c last wrote */
} sk_kept;

/* Bytes point into the slot in force. */
typedef struct {
  sk_bytes terms, code, token_hash; /* of the token */
  sk_bytes bundle;
  sk_bytes compact, leaf;
  sk_bytes authority, cross; /* the mesh's own certificate, and the cross-certificate that it confirms */
  sk_bytes link, company;

  uint64_t key;
  uint64_t must_join;     /* a token has arrived since the last certificate */
  uint64_t follows_token; /* the bundle lacks that token's group keys */
  uint64_t transition_ends;
  uint64_t period, k;       /* the counter of serials */
  uint64_t lacks_leaf;      /* `leaf` is absent, or older than `compact` */
  uint64_t has_fixed_end;   /* the last renewal has not moved the certificate's end */
  uint64_t leaf_cross_mark; /* sk_mark of `cross` when the leaf arrived */
  uint64_t cross_offset;    /* in the bundle, if that contains `cross`, which is then not stored twice */
  uint64_t company_precedence;
  uint64_t standing;
  uint64_t saved_at; /* the time of the last write, as far as it was known */

  /* These change without a write, and are stored with the next one. */
  sk_kept kept;
  sk_head head, list;
  uint64_t list_entries; /* the start of their hash */
} sk_state;

/* Loads the newest complete slot. */
sk_status sk_load(sk_device *device);
/* Writes a state to the other slot. It is in force only once it has been read back. */
sk_status sk_commit(sk_device *device, sk_state *next);
/* Like sk_commit for a state with only other numbers, which is in force even if the write fails: see `unsaved`. */
void sk_keep(sk_device *device, sk_state *next);

/* ---- issuance.c: docs/protocol/small-devices.md, sections 2 and 3 ---- */

enum { SK_ISSUED_LIMIT = 4608 };

typedef struct {
  const sk_port *port;
  const sk_trust *trust;
  const sk_token *token; /* with its code, until that is erased */
  sk_key key;
  uint64_t period, k;
  sk_bytes compact; /* the stored certificate, if any */
  bool lacks_leaf;
  bool wants_bls;
  bool needs_leaf; /* the device has proof that the root has certified the trusted keys */
} sk_applicant;

typedef struct {
  uint64_t period, k; /* the counter from now on */
  sk_bytes compact, leaf;
  bool has_fixed_end; /* it ends with the previous certificate */
  bool expects_twins; /* a hint */
} sk_issued;

static inline bool sk_takes_codes(const sk_port *port) {
  return SK_WITH_CODES && port->hkdf_sha256 != NULL && port->seed_public_key != NULL && port->seed_sign != NULL;
}

/* Returns the COSE_Key of a handle, in `out`, or nothing. */
sk_bytes sk_own_key(const sk_port *port, sk_key key, uint8_t out[SK_COSE_KEY_LIMIT]);
/* Signs a request for the member with this pin. `request` points into the memory. */
sk_status sk_request_encode(const sk_applicant *applicant, bool is_join, uint64_t not_before, sk_bytes tls_pin,
                            sk_writer memory, sk_bytes *request);
sk_status sk_issued_verify(const sk_applicant *applicant, sk_bytes encoded, uint64_t now, sk_issued *issued);

/* ---- hints.c: what nobody has signed ---- */

enum { SK_REFUSAL_LIMIT = 4096, SK_HEADERS_LIMIT = 8192, SK_CODE_LIMIT = 32 };

typedef struct {
  sk_bytes code; /* empty if the body is not an error of a validator */
  uint64_t period;
  sk_bytes signature;
} sk_refusal;

sk_refusal sk_refusal_decode(sk_bytes body);
/* Returns the value of a header, given its name in lower case with the colon. */
sk_bytes sk_header(sk_bytes headers, sk_bytes name);
/* Returns the number at the start of a header's value, of up to 16 digits, or 0. */
uint64_t sk_header_number(sk_bytes headers, sk_bytes name);
/* Brings forward the tasks that could explain a response. */
void sk_follow_hints(sk_device *device, const sk_response *response, sk_status result);
void sk_want_bundle(sk_device *device);

/* ---- The tasks, in the order of their priority ---- */

enum {
  TASK_BUNDLE,
  TASK_TIME,
  TASK_AUTHORITY,
  TASK_LINK,
  TASK_CERTIFICATE,
  TASK_STANDING,
  TASK_COMPANY,
  TASK_LIST,
  TASK_COUNT
};

/* While a task is due, it asks each server in turn. After a round without success, it pauses. */
typedef struct {
  /* Returns the time in milliseconds from which the task is due, or SK_NEVER. */
  uint64_t (*due)(const sk_device *device);
  /* Writes the path, and any body. May be null if `path` says it all. */
  sk_status (*ask)(sk_device *device, sk_writer *path, sk_action *action);
  /* Verifies and commits the body of an answer with the status 200. */
  sk_status (*take)(sk_device *device, sk_bytes body);
  /* Optional: learns from a refusal. Returns true if the next request differs, so that the round begins again. */
  bool (*refused)(sk_device *device, const sk_refusal *refusal);
  /* Optional: returns the time in milliseconds before which the task must not ask, although it is due. */
  uint64_t (*held_until)(const sk_device *device);
  /* Optional: ends a round without success. */
  void (*give_up)(sk_device *device);
  const char *path;
  size_t answer_limit;
  uint32_t timeout_ms; /* 0 for the usual one */
  bool is_for_members; /* not for the token's addresses */
  bool is_optional;    /* its failure is no problem */
} sk_task;

extern const sk_task sk_bundle_task, sk_time_task;                     /* task_trust.c */
extern const sk_task sk_certificate_task;                              /* task_certificate.c */
extern const sk_task sk_authority_task, sk_link_task, sk_company_task; /* task_chain.c */
extern const sk_task sk_standing_task, sk_list_task;                   /* task_revocation.c */

/* Checks the trusted bundle's dates, if the time is known. */
sk_status sk_trust_dates(const sk_device *device);
/* Whether a cross-certificate is an earlier one than the stored one, of the same root and group keys. */
bool sk_is_earlier_cross(const sk_device *device, sk_bytes encoded);
/* After a new certificate: checks the standing at once if a hold has ended, or a client has become a server. */
void sk_review_standing(sk_device *device);
/* Returns when the stored certificate has to be renewed. */
uint64_t sk_renewal_time(const sk_device *device, const sk_compact *compact);

typedef struct {
  uint64_t tried; /* a bit for each server of this round */
  uint64_t resumes_ms;
  unsigned answers;  /* valid ones in this round */
  unsigned failures; /* rounds in a row */
  /* The failure of most servers, and one of them. `lead` is its margin in a majority vote. */
  sk_status problem;
  uint8_t server, lead;
  char refusal[SK_CODE_LIMIT + 1];
} sk_progress;

/* All that is not stored, and begins anew with sk_open and sk_join. */
typedef struct {
  sk_progress progress[TASK_COUNT];
  uint64_t bundle_due_ms, time_due_ms, standing_due_ms, list_due_ms;

  uint8_t root[NODE_SIZE]; /* of the head of the last check */
  bool has_list_of_root, checks_as_client;
  unsigned late_lists; /* lists in a row that were older than that head */

  uint64_t bundle_hints_from_ms; /* hints cause no fetch before this */
  unsigned fruitless_bundles;
  unsigned bundle_checks; /* that the open answer has passed */
  bool lacks_room;        /* a state has not fitted beside the stored bundle */
  uint64_t company_hint;

  uint64_t known_time, known_ms; /* without the members' time: a time that had passed at that moment */
  bool has_time;
  int64_t clock_offset; /* as in sk_times */
  uint64_t time_hints_from_ms;
  sk_times times;

  uint64_t not_before; /* of the latest request for a certificate; 0 after a change of the counter */
  bool tries_other_way, expects_twins;
  uint32_t spent_seats; /* a bit for each position that has signed `serial-spent` */
  uint64_t spent_periods[SK_SEAT_LIMIT];

  uint64_t silent;                             /* a bit for each server that has not answered since the last sleep */
  uint16_t waits[(SK_SEAT_LIMIT - 1) / 3 + 1]; /* the longest Retry-After of this round, for the largest f + 1 */

  /* The open request. */
  bool is_open;
  unsigned task, server;
  uint64_t sent_ms;
  /* The nonce for the time, or the hash of a request for a certificate or of a bundle. */
  uint8_t challenge[SK_DIGEST_SIZE];
} sk_session;

/* The result of a verification, under the hash of all its inputs. */
typedef struct {
  uint8_t hash[SK_DIGEST_SIZE];
  bool is_valid;
} sk_verdict;

struct sk_device {
  const sk_port *port;
  sk_options options;

  sk_state state;
  uint64_t writes;   /* 0 without a state. The slot in force is (writes + 1) % 2 */
  sk_status unsaved; /* why the slot lacks what sk_keep has put in force */
  sk_token token;
  sk_trust trust; /* all zero without a bundle */

  sk_session session;
  uint64_t now_ms;
  unsigned turns[TASK_COUNT]; /* modulo the number of members, where each task's round begins */
  sk_head list;               /* the last one that the caller has got or shown */
  uint64_t list_entries;
  uint8_t identity_hash[SK_DIGEST_SIZE];

  uint8_t own_head[SK_SIGNED_HEAD_LIMIT], newest_head[SK_SIGNED_HEAD_LIMIT];
  sk_verdict verdicts[4]; /* the latest first; one call can need three */

  char host[SK_ENDPOINT_LIMIT + 1], path[PATH_SIZE];
  sk_writer buffer; /* the rest of the work area, for a token or a request; always copied, so it stays empty */
};

/* A macro, so that an unoptimised build also refers to no function that is switched off. */
#define sk_wants_neighbours(device) (SK_WITH_NEIGHBOURS && (device)->options.wants_neighbours)

/* ---- clock.c ---- */

/* Returns the members' time, or 0. */
uint64_t sk_now(const sk_device *device);
/* Returns the members' time, or else the latest time that is known to have passed. */
uint64_t sk_now_at_least(const sk_device *device);
/* Like sk_now_at_least, but also counts the newest head, and the time since the first call that knew of it. */
uint64_t sk_known_time(sk_device *device);
/* Converts a time to milliseconds of the monotonic clock. Returns 0 for the past, and SK_NEVER without the time. */
uint64_t sk_ms_at(const sk_device *device, uint64_t seconds);
/* Returns the time in milliseconds after a pause, which is shortened by up to `spread` percent at random. */
uint64_t sk_ms_after(const sk_device *device, uint64_t seconds, unsigned spread);

/* ---- identity.c ---- */

/* Returns the last 8 bytes of a certificate, which tell it from others. */
uint64_t sk_mark(sk_bytes certificate);
/* Whether the stored mesh certificate has the newest trusted key. */
bool sk_has_authority(const sk_device *device);
/* Whether the stored link belongs below the stored mesh certificate. */
bool sk_has_link(const sk_device *device);
/* Whether the identity differs from that at the previous call. */
bool sk_note_identity(sk_device *device);

#endif
