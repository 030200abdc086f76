/* Checks the device's own standing, and fetches the revocation list (docs/protocol/agent.md, section 6). */
#include "device.h"

enum { HOUR = 3600, SHORTEST_PAUSE_SECONDS = 5, LOCAL_FRESHNESS = 40, LOCAL_PAUSE_SECONDS = 30 };

/* Returns the greatest age of a head while the mesh works. Its lifetime's last digit states that (times.md). */
static uint64_t freshness_of(sk_head head) {
  static const uint16_t stated[10] = {[1] = 1800, [2] = 3600, [3] = 4900, [4] = LOCAL_FRESHNESS};
  const uint64_t lifetime = head.expires - sk_min(head.issued, head.expires);
  return stated[lifetime % 10] == 0 ? lifetime : sk_min(lifetime, stated[lifetime % 10]);
}

/* Returns the pause of a client. Without an outage budget, it is the time between an agent's confirmations. */
static uint64_t usual_pause(const sk_device *device, sk_head head) {
  const uint64_t lag = (head.expires - sk_min(head.issued, head.expires) - freshness_of(head)) / 5;
  if (lag < HOUR) return freshness_of(head) / 6;
  /* A mesh on one machine has so few devices that all of them can ask often. */
  if (freshness_of(head) == LOCAL_FRESHNESS) return LOCAL_PAUSE_SECONDS;
  return sk_min(lag, 6 * HOUR / (device->trust.committee.faults + 1) - 120);
}

/* Returns when the task is due again. After an overdue head, that is at once, until f + 1 members have answered. */
static uint64_t next_check(sk_device *device, sk_head head) {
  const uint64_t now = sk_now(device), interval = device->options.interval_seconds;
  if (now >= head.issued + freshness_of(head) / 2) {
    if (device->session.progress[device->session.task].answers < device->trust.committee.faults) return 0;
    sk_want_bundle(device);
  }
  if (!device->options.wants_list && !sk_wants_neighbours(device))
    return interval > 0 ? sk_ms_after(device, interval, 5) : sk_ms_after(device, 5 * HOUR, 40);
  const uint64_t regular = interval > 0 ? interval : sk_max(usual_pause(device, head), SHORTEST_PAUSE_SECONDS);
  return sk_ms_after(device, sk_min(regular, sk_max((head.expires - now) / 2, SHORTEST_PAUSE_SECONDS)), 5);
}

/* ---- The standing ---- */

static uint64_t standing_due(const sk_device *device) { return device->session.standing_due_ms; }

static sk_status standing_ask(sk_device *device, sk_writer *path, sk_action *action) {
  (void)action;
  sk_put_decimal(path, device->token.index);
  sk_put(path, SK_TEXT("?alg=ed25519"));
  return SK_OK;
}

static sk_status standing_take(sk_device *device, sk_bytes body) {
  sk_state next = device->state;
  const uint64_t now = sk_now(device);
  bool is_listed;
  SK_TRY(sk_proof_verify(device->port, &device->trust, body, device->token.index, now, &next.head, &is_listed));
  if (sk_head_is_older(next.head, device->state.head)) return SK_HEAD_ROLLBACK;
  if (sk_wants_neighbours(device) && next.head.issued < next.kept.issued) return SK_HEAD_ROLLBACK;
  next.standing = is_listed ? SK_STANDING_LISTED : SK_STANDING_GOOD;
  const bool has_changed = next.standing != device->state.standing;
  const bool is_released = has_changed && device->state.standing == SK_STANDING_LISTED;
  /* The date alone is stored once a day, so that a report after a restart is not too far behind. */
  if (has_changed || device->unsaved != SK_OK || now >= next.saved_at + SK_DAY_SECONDS) sk_keep(device, &next);
  device->state.head = next.head;
  if (is_released) device->session.progress[TASK_CERTIFICATE] = (sk_progress){0};
  device->session.standing_due_ms = next_check(device, next.head);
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
  uint8_t digest[32];
  SK_TRY(sk_crl_verify(device->port, &device->trust, encoded, now, &next->list, &entries));
  if (sk_head_is_older(next->list, device->state.list)) return SK_HEAD_ROLLBACK;
  sk_hash(device->port, entries, digest);
  next->list_entries = sk_number(SK_BYTES(digest, 8));
  return SK_OK;
}

static void use_list(sk_device *device, const sk_state *next) {
  device->list = device->state.list = next->list;
  device->list_entries = next->list_entries;
}

static sk_status list_take(sk_device *device, sk_bytes body) {
  sk_state next = device->state;
  SK_TRY(verify_list(device, body, sk_now(device), &next));
  /* After a restart, an older list than this one can pass only if it is no older than one with the same entries. */
  if (next.list_entries != device->state.list_entries) sk_keep(device, &next);
  use_list(device, &next);
  device->session.list_due_ms = next_check(device, next.list);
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
