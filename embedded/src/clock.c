/* Converts between the members' time and the caller's monotonic clock. */
#include "device.h"

uint64_t sk_now(const sk_device *device) {
  return device->session.has_time ? (2 * device->now_ms + (uint64_t)device->session.clock_offset) / 2000 : 0;
}

void sk_recall_time(sk_device *device, uint64_t now_ms, uint64_t seconds) {
  if (!device->options.only_signs) return;
  device->now_ms = now_ms;
  /* The middle of that second, in half milliseconds. */
  device->session.clock_offset = (int64_t)(2000 * seconds + 1000 - 2 * now_ms);
  device->session.has_time = true;
  device->session.time_due_ms = SK_NEVER;
}

uint64_t sk_now_at_least(const sk_device *device) {
  return device->session.has_time ? sk_now(device) : sk_max(device->state.saved_at, device->trust.committee.issued);
}

uint64_t sk_known_time(sk_device *device) {
  sk_session *session = &device->session;
  if (session->has_time) return sk_now(device);
  const uint64_t signed_time = sk_max(sk_now_at_least(device), device->state.kept.issued);
  if (session->known_time > 0 && device->now_ms >= session->known_ms) {
    const uint64_t counted = session->known_time + (device->now_ms - session->known_ms) / 1000;
    if (counted >= signed_time) return counted;
  }
  session->known_time = signed_time;
  session->known_ms = device->now_ms;
  return signed_time;
}

uint64_t sk_ms_at(const sk_device *device, uint64_t seconds) {
  if (!device->session.has_time) return SK_NEVER;
  const uint64_t now = sk_now(device);
  return seconds <= now ? 0 : device->now_ms + 1000 * sk_min(seconds - now, UINT32_MAX);
}

uint64_t sk_ms_after(const sk_device *device, uint64_t seconds, unsigned spread) {
  uint8_t random[2] = {0};
  /* Without random bytes, the pause merely has its full length. */
  (void)device->port->random(device->port->context, random, sizeof random);
  return device->now_ms + 1000 * seconds - 10 * seconds * spread * sk_number(SK_ARRAY(random)) / 65536;
}
