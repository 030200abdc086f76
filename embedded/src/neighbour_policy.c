/* Turns the caller's policy and the device's knowledge of the time into the terms on which a neighbour is judged. */
#include "neighbours.h"

static sk_status check_ready(const sk_device *device) {
  if (!sk_wants_neighbours(device)) return SK_BAD_CALL;
  /* If a new token has named keys that the bundle lacks, those of the bundle may be stolen. */
  return device->state.bundle.size == 0 || device->state.follows_token ? SK_NOT_JOINED : SK_OK;
}

sk_status sk_own_certificate(const sk_device *device, sk_compact *own) {
  SK_TRY(check_ready(device));
  return sk_compact_decode(device->state.compact, own) == SK_OK ? SK_OK : SK_NOT_JOINED;
}

sk_status sk_check_begin(sk_check *check, sk_device *device, uint64_t now_ms, const sk_policy *policy) {
  SK_TRY(check_ready(device));
  if (policy->grace_seconds > SK_DAY_SECONDS) return SK_BAD_CALL;
  if (policy->scope != NULL && !sk_is_scope(sk_string(policy->scope))) return SK_BAD_CALL;
  device->now_ms = now_ms;
  *check = (sk_check){.device = device, .now = sk_now(device), .grace = policy->grace_seconds};
  check->time = sk_known_time(device);
  if (check->now == 0 && !policy->allows_unknown_time) return SK_NO_TIME;
  return check->time > device->trust.not_after ? SK_EXPIRED : SK_OK;
}

sk_bytes sk_string(const char *text) { return SK_BYTES(text, text == NULL ? 0 : strlen(text)); }

bool sk_is_audience(sk_bytes text) { return text.size <= SK_AUDIENCE_LIMIT && sk_is_utf8(text, true); }

sk_status sk_check_generation(sk_device *device, const sk_compact *certificate, uint64_t time, sk_keys *keys) {
  const sk_status status = sk_keys_of(&device->trust.group, certificate->claims.generation, time, keys);
  if (status == SK_GENERATION_UNKNOWN) sk_want_bundle(device);
  return status;
}

static bool contains(sk_bytes outer, sk_bytes inner) {
  if (!sk_starts_with(inner, outer)) return false;
  return inner.size == outer.size || inner.data[outer.size] == '/' || sk_starts_with(outer, SK_TEXT("geo:"));
}

sk_status sk_check_scope(const sk_check *check, const sk_policy *policy, sk_bytes scope) {
  const sk_bytes required = policy->scope == NULL ? check->device->token.scope : sk_string(policy->scope);
  if (policy->needs_equal_scope) return sk_equal(required, scope) ? SK_OK : SK_OUT_OF_SCOPE;
  const bool is_wider_area = sk_starts_with(scope, SK_TEXT("geo:")) && contains(scope, required);
  return contains(required, scope) || is_wider_area ? SK_OK : SK_OUT_OF_SCOPE;
}

sk_neighbour sk_accepted(const sk_check *check, const sk_compact *certificate, const sk_proof *proof) {
  return (sk_neighbour){
      .index = certificate->claims.index,
      .device_class = certificate->claims.device_class,
      .scope = certificate->claims.scope,
      .expires = certificate->claims.expires,
      .head_issued = proof->head.issued,
      .used_grace = check->time >= proof->head.expires,
  };
}
