/* Decides when to join or renew, and moves the counter of serials (docs/protocol/small-devices.md, section 5). */
#include "device.h"

enum {
  SENT_SECONDS = 50,   /* for which one nbf is sent */
  APART_SECONDS = 120, /* between two nbf for one serial, so that a relay never holds two valid requests */
  TIMEOUT_MS = 15000,  /* a coordinator needs up to 10 s, and three that stall must leave time for a fourth */
  LAST_SECONDS = 300 - SK_SKEW_SECONDS /* members leave out a name whose grant ends within 300 s */
};

static sk_applicant applicant_of(const sk_device *device) {
  const sk_state *state = &device->state;
  return (sk_applicant){
      .port = device->port,
      .trust = &device->trust,
      .token = &device->token,
      .key = (sk_key)state->key,
      .period = state->period,
      .k = state->k,
      .compact = state->compact,
      .lacks_leaf = state->lacks_leaf != 0,
      .wants_bls = device->options.wants_bls_certificate,
      .needs_leaf = sk_has_authority(device),
  };
}

uint64_t sk_renewal_time(const sk_device *device, const sk_compact *compact) {
  const sk_claims *claims = &compact->claims;
  const sk_group *group = &device->trust.group;
  const uint64_t lifetime = claims->expires - claims->not_before;
  /* The serial spreads a fleet over a tenth of the lifetime, and is the same after a restart. */
  uint64_t regular =
      claims->not_before + 2 * lifetime / 3 - lifetime / 10 * compact->serial.data[SERIAL_SIZE - 1] / 256;
  /* A grant's end has cut two certificates short. Renewals after each further two thirds would use up the quota. */
  if (device->state.has_fixed_end) regular = sk_max(regular, claims->expires - sk_min(lifetime, LAST_SECONDS));
  const bool is_current = claims->generation == group->generation;
  if (device->state.must_join || (sk_has_authority(device) && (device->state.lacks_leaf || !is_current))) return 0;
  if (is_current) return regular;
  if (!SK_WITH_X509) return 0;
  /* Until the root has certified new keys, a renewal yields no X.509 form. It waits until late in the transition
   * period. */
  return sk_min(regular, group->transition_ends - sk_min(group->transition_ends, SK_TRANSITION_SECONDS / 6));
}

static uint64_t due(const sk_device *device) {
  sk_compact compact;
  if (sk_compact_decode(device->state.compact, &compact) != SK_OK) return 0;
  if (compact.claims.not_before > sk_now(device) + SK_SKEW_SECONDS) return 0;
  return sk_ms_at(device, sk_renewal_time(device, &compact));
}

static uint64_t distance(uint64_t a, uint64_t b) { return sk_max(a, b) - sk_min(a, b); }

static uint64_t held_until(const sk_device *device) {
  const uint64_t last = device->session.not_before, age = distance(sk_now(device), last);
  return age > SENT_SECONDS && age <= APART_SECONDS ? sk_ms_at(device, last + APART_SECONDS + 1) : 0;
}

static bool can_join(const sk_token *token, const sk_compact *stored) {
  uint8_t listed[SK_COSE_KEY_LIMIT];
  return token->code.size > 0 || sk_equal(sk_cose_key(token->listed_key, listed), stored->key);
}

static sk_status ask(sk_device *device, sk_writer *path, sk_action *action) {
  (void)path;
  sk_session *session = &device->session;
  const uint64_t now = sk_now(device);
  sk_compact stored = {0};
  const bool has_certificate = sk_compact_decode(device->state.compact, &stored) == SK_OK;
  if (distance(now, session->not_before) > APART_SECONDS) {
    const bool is_recent = stored.claims.not_before >= now && stored.claims.not_before <= now + SK_SKEW_SECONDS;
    session->not_before = is_recent ? stored.claims.not_before + 1 : now;
  }
  const bool prefers_join = (device->state.must_join != 0) != session->tries_other_way;
  const bool is_join = !has_certificate || (prefers_join && can_join(&device->token, &stored));

  const sk_applicant applicant = applicant_of(device);
  const sk_bytes pin = sk_committee_member(&device->trust.committee, session->server).tls_pin;
  SK_TRY(sk_request_encode(&applicant, is_join, session->not_before, pin, device->buffer, &action->body));
  sk_hash(device->port, action->body, session->challenge);
  return SK_OK;
}

static void forget_requests(sk_session *session) {
  session->not_before = 0;
  session->spent_seats = 0;
  session->tries_other_way = false;
}

static sk_status take(sk_device *device, sk_bytes body) {
  const sk_applicant applicant = applicant_of(device);
  sk_issued issued;
  SK_TRY(sk_issued_verify(&applicant, body, sk_now(device), &issued));
  sk_state next = device->state;
  next.period = issued.period;
  next.k = issued.k;
  next.compact = issued.compact;
  next.has_fixed_end = issued.has_fixed_end;
  next.lacks_leaf = issued.leaf.size == 0;
  if (!next.lacks_leaf) {
    next.leaf = issued.leaf;
    next.leaf_cross_mark = sk_mark(next.cross);
  }
  next.must_join = false;
  /* An answer does not say which request has caused it, so a renewal erases the code too. */
  const bool erases_code = next.code.size > 0;
  next.code = SK_NONE;
  SK_TRY(sk_commit(device, &next));
  if (erases_code) {
    /* The other slot still has the code. If this write fails, a later one erases it. */
    next = device->state;
    (void)sk_commit(device, &next);
  }
  forget_requests(&device->session);
  device->session.expects_twins = issued.expects_twins;
  sk_want_bundle(device);
  sk_review_standing(device);
  return SK_OK;
}

/* Moves the counter once f + 1 members have signed that the serial of one period is spent. */
static bool note_spent_serial(sk_device *device, const sk_refusal *refusal) {
  sk_session *session = &device->session;
  if (!sk_member_has_signed(device->port, &device->trust, session->server, TAG_SERIAL_SPENT, session->challenge,
                            refusal->period, refusal->signature)) {
    sk_want_bundle(device);
    return false;
  }
  session->spent_seats |= UINT32_C(1) << session->server;
  session->spent_periods[session->server] = refusal->period;
  unsigned witnesses = 0;
  for (unsigned i = 0; i < SK_SEAT_LIMIT; i++) {
    if ((session->spent_seats >> i & 1) != 0 && session->spent_periods[i] == refusal->period) witnesses++;
  }
  if (witnesses <= device->trust.committee.faults) return false;
  device->state.k = (refusal->period == device->state.period ? device->state.k : 0) + 1;
  device->state.period = refusal->period;
  forget_requests(session);
  return true;
}

static bool refused(sk_device *device, const sk_refusal *refusal) {
  if (sk_equal(refusal->code, SK_TEXT("serial-spent"))) return note_spent_serial(device, refusal);
  /* A refusal may be forged, so the other way gets only the next request. Both ask for the same serial. */
  const bool is_too_old =
      sk_equal(refusal->code, SK_TEXT("grace-over")) || sk_equal(refusal->code, SK_TEXT("generation-old"));
  sk_session *session = &device->session;
  session->tries_other_way = !session->tries_other_way && (is_too_old || device->state.must_join);
  return false;
}

const sk_task sk_certificate_task = {
    .due = due,
    .ask = ask,
    .take = take,
    .refused = refused,
    .held_until = held_until,
    .path = "/v1/certificate",
    .answer_limit = SK_ISSUED_LIMIT,
    .timeout_ms = TIMEOUT_MS,
    .is_for_members = true,
};
