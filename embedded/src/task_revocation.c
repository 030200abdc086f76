/*
 * Checks the device's own standing, and fetches the revocation list (docs/protocol/small-devices.md, section 9). The
 * proof of the standing has the root of the whole list, so it also shows whether the list has changed.
 */
#include "device.h"

enum {
  HOUR = 3600,
  SHORTEST_PAUSE_SECONDS = 5,
  LOCAL_FRESHNESS = 40,
  LOCAL_PAUSE_SECONDS = 30,
  SERVER_PAUSE_SECONDS = 240,     /* leaves a minute of five for the tick, and for signing and fetching the list */
  CLIENT_TURN_SECONDS = 6 * HOUR, /* within which a client reaches f + 1 members */
  LEAD_SECONDS = 120,
  LATE_LIST_SECONDS = 10, /* a list is signed after its head, and a cache keeps the previous one for this long */
  LATE_LIST_DOUBLINGS = 11,
  SPREAD_PERCENT = 5,
  ENTRIES_MARK_SIZE = 8
};

/* The value of an extendedKeyUsage that has only clientAuth. */
#define ONLY_FOR_CLIENTS SK_TEXT("\x30\x0a\x06\x08\x2b\x06\x01\x05\x05\x07\x03\x02")

/* ---- The pauses ---- */

/* Returns the greatest age of a head while the mesh works. Its lifetime's last digit states that (times.md). */
static uint32_t freshness_of(uint32_t lifetime) {
  static const uint16_t stated[10] = {[1] = 1800, [2] = 3600, [3] = 4900, [4] = LOCAL_FRESHNESS};
  return stated[lifetime % 10] == 0 || lifetime < stated[lifetime % 10] ? lifetime : stated[lifetime % 10];
}

typedef struct {
  uint32_t freshness;
  uint32_t keeping; /* how long a device may keep a head or list, so that the rest still covers the outage budget */
} head_times;

static head_times times_of(sk_head head) {
  const uint32_t lifetime = (uint32_t)sk_min(head.expires - sk_min(head.issued, head.expires), UINT32_MAX);
  const uint32_t freshness = freshness_of(lifetime), lag = (lifetime - freshness) / 5;
  /* Without an outage budget, it is the time between an agent's confirmations. */
  return (head_times){freshness, lag < HOUR ? (uint32_t)sk_max(freshness / 6, SHORTEST_PAUSE_SECONDS) : lag};
}

/* With any further usage than a client's, the device may accept connections. */
static bool may_serve(const sk_device *device) {
  sk_x509 leaf;
  return SK_WITH_X509 && sk_x509_decode(device->port, device->state.leaf, &leaf) == SK_OK &&
         !sk_equal(sk_x509_extension(&leaf, OID_PURPOSES).value, ONLY_FOR_CLIENTS);
}

/* Returns the seconds between the checks of a device that verifies its peers. */
static uint64_t usual_pause(sk_device *device, head_times times) {
  uint32_t pause = SERVER_PAUSE_SECONDS;
  device->session.checks_as_client = !may_serve(device);
  if (device->session.checks_as_client)
    pause = CLIENT_TURN_SECONDS / (device->trust.committee.faults + 1) - LEAD_SECONDS;
  /* A mesh on one machine has so few devices that all of them can ask often. */
  if (times.freshness == LOCAL_FRESHNESS) pause = LOCAL_PAUSE_SECONDS;
  return sk_min(pause, times.keeping);
}

/* Returns the time after a pause, which takes at most half of what a head or list has left. */
static uint64_t after_pause(const sk_device *device, sk_head head, uint64_t pause) {
  const uint64_t half = sk_max((head.expires - sk_now(device)) / 2, SHORTEST_PAUSE_SECONDS);
  return sk_ms_after(device, sk_min(pause, half), SPREAD_PERCENT);
}

/* Returns whether to ask the next member at once: after an overdue head or list, until f + 1 have answered. */
static bool asks_on(sk_device *device, sk_head head) {
  if (sk_now(device) < head.issued + times_of(head).freshness / 2) return false;
  if (device->session.progress[device->session.task].answers < device->trust.committee.faults) return true;
  sk_want_bundle(device);
  return false;
}

static uint64_t next_check(sk_device *device, sk_head head) {
  const uint64_t interval = device->options.interval_seconds;
  if (asks_on(device, head)) return 0;
  if (!device->options.wants_list && !sk_wants_neighbours(device))
    return interval > 0 ? sk_ms_after(device, interval, SPREAD_PERCENT) : sk_ms_after(device, 5 * HOUR, 40);
  return after_pause(device, head, interval > 0 ? interval : usual_pause(device, times_of(head)));
}

/* ---- The standing ---- */

static uint64_t standing_due(const sk_device *device) { return device->session.standing_due_ms; }

static sk_status standing_ask(sk_device *device, sk_writer *path, sk_action *action) {
  (void)action;
  sk_put_decimal(path, device->token.index);
  sk_put(path, SK_TEXT("?alg=ed25519"));
  return SK_OK;
}

void sk_review_standing(sk_device *device) {
  if (device->state.standing == SK_STANDING_LISTED || (device->session.checks_as_client && may_serve(device)))
    device->session.standing_due_ms = 0;
}

/*
 * Makes the list due if it is older than this head; if it is known to have the same root, only after the keeping time.
 * The pause since its download does not show its age after an outage, or after a jump of the members' clock.
 */
static void compare_root(sk_device *device, const sk_proof *proof) {
  sk_session *session = &device->session;
  const bool is_same = sk_equal(proof->root, SK_ARRAY(session->root));
  const uint64_t issued = device->state.list.issued; /* 0 once the time has shown it to be from the future */
  session->has_list_of_root = (is_same && session->has_list_of_root) || issued == proof->head.issued;
  memcpy(session->root, proof->root.data, sizeof session->root);
  const uint32_t keeping = session->has_list_of_root ? times_of(proof->head).keeping : 0;
  if (issued + keeping < proof->head.issued) session->list_due_ms = 0;
}

static sk_status standing_take(sk_device *device, sk_bytes body) {
  sk_state next = device->state;
  const uint64_t now = sk_now(device);
  sk_proof proof;
  SK_TRY(sk_proof_verify(device->port, &device->trust, body, device->token.index, now, &proof));
  next.head = proof.head;
  if (sk_head_is_older(next.head, device->state.head)) return SK_HEAD_ROLLBACK;
  if (sk_wants_neighbours(device) && next.head.issued < next.kept.issued) return SK_HEAD_ROLLBACK;
  next.standing = sk_is_listed(proof.word, proof.index) ? SK_STANDING_LISTED : SK_STANDING_GOOD;
  const bool has_changed = next.standing != device->state.standing;
  const bool is_released = has_changed && device->state.standing == SK_STANDING_LISTED;
  /* The date alone is stored once a day, so that a report after a restart is not too far behind. */
  if (has_changed || device->unsaved != SK_OK || now >= next.saved_at + SK_DAY_SECONDS) sk_keep(device, &next);
  device->state.head = next.head;
  if (is_released) device->session.progress[TASK_CERTIFICATE] = (sk_progress){0};
  if (SK_WITH_LISTS) compare_root(device, &proof);
  device->session.standing_due_ms = next_check(device, next.head);
  /* A list that is due before the next check is fetched now, while its head is known. */
  if (SK_WITH_LISTS && device->session.list_due_ms < device->session.standing_due_ms) device->session.list_due_ms = 0;
  return sk_wants_neighbours(device) ? sk_take_proof(device, device->now_ms, body, device->token.index) : SK_OK;
}

const sk_task sk_standing_task = {
    .due = standing_due,
    .ask = standing_ask,
    .take = standing_take,
    .path = "/v1/drl/proof/",
    .answer_limit = SK_PROOF_LIMIT,
};

/* ---- The list ---- */

static uint64_t list_due(const sk_device *device) {
  return device->options.wants_list ? device->session.list_due_ms : SK_NEVER;
}

/* Verifies a list, and sets its date and entries in `next`. */
static sk_status verify_list(const sk_device *device, sk_bytes encoded, uint64_t now, sk_state *next) {
  sk_bytes entries;
  uint8_t digest[SK_DIGEST_SIZE];
  SK_TRY(sk_crl_verify(device->port, &device->trust, encoded, now, &next->list, &entries));
  if (sk_head_is_older(next->list, device->state.list)) return SK_HEAD_ROLLBACK;
  sk_hash(device->port, entries, digest);
  next->list_entries = sk_number(SK_BYTES(digest, ENTRIES_MARK_SIZE));
  return SK_OK;
}

static void use_list(sk_device *device, const sk_state *next) {
  device->list = device->state.list = next->list;
  device->list_entries = next->list_entries;
  /* A list states no root, so only one with the date of the last head is known to have that head's. */
  device->session.has_list_of_root = next->list.issued == next->head.issued;
}

static void schedule_list(sk_device *device) {
  sk_session *session = &device->session;
  const sk_head list = device->list, head = device->state.head;
  uint64_t pause = sk_max(times_of(list).keeping, device->options.interval_seconds);
  if (list.issued >= head.issued) session->late_lists = 0;
  else pause = sk_min(pause, (uint64_t)LATE_LIST_SECONDS << sk_min(session->late_lists++, LATE_LIST_DOUBLINGS));
  session->list_due_ms = asks_on(device, list) ? 0 : after_pause(device, list, pause);
}

static sk_status list_take(sk_device *device, sk_bytes body) {
  sk_state next = device->state;
  SK_TRY(verify_list(device, body, sk_now(device), &next));
  /* After a restart, an older list than this one can pass only if it is no older than one with the same entries. */
  if (next.list_entries != device->state.list_entries) sk_keep(device, &next);
  use_list(device, &next);
  schedule_list(device);
  return SK_OK;
}

sk_status sk_recall_list(sk_device *device, sk_bytes list) {
  if (device->trust.encoded.size == 0) return SK_NOT_JOINED;
  sk_state next = device->state;
  SK_TRY(verify_list(device, list, 0, &next));
  use_list(device, &next);
  return SK_OK;
}

const sk_task sk_list_task = {
    .due = list_due,
    .take = list_take,
    .path = "/crl/mesh.crl",
    .answer_limit = SK_CRL_LIMIT,
};
