/* Keeps the bundle and the time current. All other tasks need both. */
#include "device.h"

enum {
  UNCERTIFIED_SECONDS = 600, /* between fetches while the root has not certified the trusted keys */
  LONGEST_HINT_PAUSE_SECONDS = 600,
  TIME_SECONDS = 12 * 3600, /* a clock may drift by 400 ppm */
  TIME_HINT_PAUSE_SECONDS = 60,
  AHEAD_SECONDS = 600,
  HINT_PAUSE_DOUBLINGS = 10,
  SPREAD_PERCENT = 10,
  BUNDLE_TIMEOUT_MS = 30000
};

/* ---- The bundle ---- */

sk_status sk_trust_dates(const sk_device *device) {
  return sk_check_dates(device->trust.not_before, device->trust.not_after, sk_now(device));
}

static uint64_t bundle_due(const sk_device *device) {
  if (device->trust.encoded.size == 0 || device->state.follows_token || sk_trust_dates(device) != SK_OK) return 0;
  return sk_min(device->session.bundle_due_ms, sk_ms_at(device, device->trust.not_after + 1));
}

static sk_status bundle_ask(sk_device *device, sk_writer *path, sk_action *action) {
  (void)action;
  device->session.bundle_checks = 0;
  const uint64_t pinned = device->token.pins.group.generation, trusted = device->trust.group.generation;
  if (device->trust.encoded.size == 0) sk_put_decimal(path, pinned);
  else sk_put_decimal(path, device->state.follows_token ? sk_min(pinned, trusted) : trusted);
  return SK_OK;
}

/* Each head comes with a newer committee list, which is worth a write only if more than its date has changed. */
static bool has_other_signers(const sk_trust *next, const sk_trust *last) {
  return next->group.generation != last->group.generation ||
         next->group.transition_ends != last->group.transition_ends || next->committee.epoch != last->committee.epoch ||
         !sk_equal(next->committee.members, last->committee.members) || !sk_equal(next->roots.body, last->roots.body);
}

static sk_bytes signed_part(sk_bytes certificate) {
  sk_status status = SK_OK;
  sk_reader outer = sk_der_open(certificate, DER_SEQUENCE, &status);
  return sk_der_whole(&outer, DER_SEQUENCE);
}

/* Anybody can turn an ECDSA signature into a second valid one. That is news only if the first is not confirmed. */
static bool has_other_cross(const sk_device *device, const sk_trust *next) {
  const sk_bytes last = device->trust.last_cross;
  if (!sk_equal(last, device->state.cross)) return !sk_equal(next->last_cross, last);
  return !sk_equal(signed_part(next->last_cross), signed_part(last));
}

/* Applies the rule to a bundle that is not verified yet, and decides whether it would be written. */
static sk_status find_news(const sk_device *device, sk_trust *next, bool *has_news) {
  const sk_pins *pins = &device->token.pins;
  const sk_trust *last = device->trust.encoded.size > 0 ? &device->trust : NULL;
  if (!sk_has_hash(device->port, next->roots.first, pins->root)) return SK_WRONG_MESH;
  if (next->committee.size == 0) return SK_NO_TIME;
  *has_news = true;
  if (device->state.follows_token) return sk_follow_token(device->port, last, next, pins);
  /* The rule gets no time: a clock that has fallen behind can only be corrected by the members of a current bundle. */
  SK_TRY(sk_next_trust(device->port, last, next, pins, 0, has_news));
  if (sk_now(device) > next->not_after) return SK_EXPIRED;
  if (!*has_news || last == NULL || has_other_signers(next, last)) return SK_OK;
  if (SK_WITH_X509 && has_other_cross(device, next)) {
    return sk_is_earlier_cross(device, next->last_cross) ? SK_ROOT_OLD : SK_OK;
  }
  if (next->certified > last->certified || next->not_after > last->not_after) return SK_OK;
  /* A relay can pad a bundle with true old certificates, until nothing else fits into the slot. */
  *has_news = device->session.lacks_room && next->encoded.size < last->encoded.size;
  return SK_OK;
}

/* Makes the next costly check. Those of earlier calls count only for the same bytes. */
static sk_status verify_in_steps(sk_device *device, sk_bytes body, sk_trust *trust) {
  sk_session *session = &device->session;
  if (!sk_has_hash(device->port, body, SK_ARRAY(session->challenge))) {
    sk_hash(device->port, body, session->challenge);
    session->bundle_checks = 0;
  }
  sk_pace pace = {.passed = session->bundle_checks, .known = device->trust.encoded.size > 0 ? &device->trust : NULL};
  const sk_status status = sk_bundle_verify(device->port, body, &device->token.pins, 0, &pace, trust);
  if (status == SK_AGAIN) session->bundle_checks++;
  return status;
}

static sk_status keep_bundle(sk_device *device, const sk_trust *trust, uint64_t transition_ends) {
  sk_session *session = &device->session;
  const bool has_new_keys = !sk_same_keys(trust->group.keys, device->trust.group.keys);
  sk_state next = device->state;
  next.bundle = trust->encoded;
  next.transition_ends = transition_ends;
  if (next.follows_token) {
    /* The thief of the previous keys may have signed any of these. */
    next.head = next.list = (sk_head){0};
    next.kept = (sk_kept){0};
    session->known_time = 0;
    next.follows_token = next.period = next.k = next.saved_at = 0;
    next.standing = SK_STANDING_UNKNOWN;
    session->has_time = false;
  }
  SK_TRY(sk_commit(device, &next));

  /* Positions now name other members, who may know what the previous ones did not. */
  memset(session->progress, 0, sizeof session->progress);
  session->times = (sk_times){0};
  session->silent = session->spent_seats = 0;
  session->lacks_room = false;
  if (has_new_keys) session->standing_due_ms = session->list_due_ms = 0;
  return SK_OK;
}

/* A bundle without news costs no signature: a forged one does only what a replay of the stored one does. */
static sk_status bundle_take(sk_device *device, sk_bytes body) {
  sk_session *session = &device->session;
  sk_trust next;
  bool has_news;
  SK_TRY(sk_bundle_decode(device->port, body, &next));
  SK_TRY(find_news(device, &next, &has_news));
  if (has_news) {
    const uint64_t transition_ends = next.group.transition_ends;
    SK_TRY(verify_in_steps(device, body, &next));
    SK_TRY(keep_bundle(device, &next, transition_ends));
  }
  SK_TRY(sk_trust_dates(device));
  /* Of f + 1 members, one is honest. */
  if (!has_news && session->progress[TASK_BUNDLE].answers < device->trust.committee.faults) return SK_OK;

  const bool is_certified = device->trust.certified == device->trust.group.generation;
  session->bundle_due_ms = sk_ms_after(device, is_certified ? SK_DAY_SECONDS : UNCERTIFIED_SECONDS, SPREAD_PERCENT);
  session->fruitless_bundles = has_news ? 0 : (unsigned)sk_min(session->fruitless_bundles + 1, HINT_PAUSE_DOUBLINGS);
  const uint64_t pause = has_news ? 0 : sk_min(UINT64_C(1) << session->fruitless_bundles, LONGEST_HINT_PAUSE_SECONDS);
  session->bundle_hints_from_ms = sk_ms_after(device, pause, 0);
  return SK_OK;
}

const sk_task sk_bundle_task = {
    .due = bundle_due,
    .ask = bundle_ask,
    .take = bundle_take,
    .path = "/v1/bundle?roots=1&from=",
    .answer_limit = SK_BUNDLE_LIMIT,
    .timeout_ms = BUNDLE_TIMEOUT_MS,
};

/* ---- The time ---- */

static uint64_t time_due(const sk_device *device) { return device->session.has_time ? device->session.time_due_ms : 0; }

static sk_status time_ask(sk_device *device, sk_writer *path, sk_action *action) {
  (void)path;
  uint8_t *nonce = device->session.challenge;
  if (!device->port->random(device->port->context, nonce, sizeof device->session.challenge)) return SK_PORT_FAILED;
  sk_writer body = device->buffer;
  sk_cbor_put_bytes(&body, SK_ARRAY(device->session.challenge));
  action->body = sk_written(&body);
  return SK_OK;
}

static sk_status time_take(sk_device *device, sk_bytes body) {
  sk_session *session = &device->session;
  SK_TRY(sk_times_add(device->port, &device->trust, &session->times, session->server, session->challenge, body,
                      device->now_ms - session->sent_ms, device->now_ms));
  if (!sk_times_agree(&session->times, device->trust.committee.quorum, session->has_time, &session->clock_offset)) {
    return SK_OK;
  }
  session->has_time = true;
  session->times = (sk_times){0};
  session->time_due_ms = sk_ms_after(device, TIME_SECONDS, SPREAD_PERCENT);
  session->time_hints_from_ms = sk_ms_after(device, TIME_HINT_PAUSE_SECONDS, 0);
  /* A mesh that was restored after a jump of its clock signs earlier dates than the stored ones. */
  const uint64_t latest = sk_now(device) + AHEAD_SECONDS;
  if (device->state.head.issued > latest) device->state.head = (sk_head){0};
  if (device->state.list.issued > latest) device->state.list = (sk_head){0};
  if (device->state.kept.issued > latest) {
    device->state.kept = (sk_kept){0};
    session->standing_due_ms = 0;
  }
  return SK_OK;
}

static void time_give_up(sk_device *device) {
  sk_session *session = &device->session;
  if (session->times.count > 0) session->progress[TASK_TIME].problem = SK_NO_TIME;
  session->times = (sk_times){0};
}

const sk_task sk_time_task = {
    .due = time_due,
    .ask = time_ask,
    .take = time_take,
    .give_up = time_give_up,
    .path = "/v1/time",
    .answer_limit = SK_TIME_LIMIT,
    .timeout_ms = SK_TIME_TOLERANCE_MS,
    .is_for_members = true,
};
