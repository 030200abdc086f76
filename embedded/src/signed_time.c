/*
 * The time on which t members agree (docs/protocol/agent.md, section 1). Offsets count half milliseconds, so that half
 * a round trip needs no rounding.
 */
#include "verify.h"

enum { TOLERANCE = 2 * SK_TIME_TOLERANCE_MS };

/* Later times, from the year 36812 on, count as this one. That keeps all offsets far from overflow. */
#define LATEST_SECONDS (UINT64_C(1) << 40)

bool sk_member_has_signed(const sk_port *port, const sk_trust *trust, unsigned position, sk_bytes tag,
                          const uint8_t challenge[32], uint64_t number, sk_bytes signature) {
  if (position >= trust->committee.size || signature.size != 96) return false;
  uint8_t memory[3 * 32 + 8];
  sk_writer message = SK_WRITER(memory);
  sk_put(&message, tag);
  sk_put(&message, SK_ARRAY(trust->domain));
  sk_put(&message, SK_BYTES(challenge, 32));
  sk_put_number(&message, number, 8);
  const sk_bytes key = sk_committee_member(&trust->committee, position).bls_key;
  return port->verify_bls(key.data, SK_NONE, sk_written(&message), signature.data);
}

sk_status sk_times_add(const sk_port *port, const sk_trust *trust, sk_times *times, unsigned position,
                       const uint8_t nonce[32], sk_bytes answer, uint64_t round_trip_ms, uint64_t arrival_ms) {
  sk_status status = SK_OK;
  sk_reader reader = {answer, &status};
  sk_cbor_array(&reader, 2, 2);
  const uint64_t seconds = sk_cbor_uint(&reader);
  const sk_bytes signature = sk_cbor_bytes(&reader, 96, 96);
  SK_TRY(sk_end(&reader));
  if (round_trip_ms > SK_TIME_TOLERANCE_MS) return SK_MESSAGE_STALE;
  const sk_bytes tag = SK_TEXT("swarmkeep/signed-time/v1");
  if (!sk_member_has_signed(port, trust, position, tag, nonce, seconds, signature)) return SK_BAD_SIGNATURE;

  const uint32_t bit = UINT32_C(1) << position;
  if ((times->answered & bit) != 0) return SK_OK;
  times->answered |= bit;
  /* The member has rounded its time down, and has signed it halfway through the round trip. */
  const int64_t offset = (int64_t)(2000 * sk_min(seconds, LATEST_SECONDS) + 1000 + round_trip_ms - 2 * arrival_ms);
  unsigned place = times->count++;
  for (; place > 0 && times->offsets[place - 1] > offset; place--) times->offsets[place] = times->offsets[place - 1];
  times->offsets[place] = offset;
  return SK_OK;
}

bool sk_times_agree(const sk_times *times, unsigned quorum, bool keeps_near, int64_t *offset) {
  const int64_t *closest = NULL;
  int64_t smallest = TOLERANCE + 1;
  for (unsigned first = 0; quorum > 0 && first + quorum <= times->count; first++) {
    const int64_t span = times->offsets[first + quorum - 1] - times->offsets[first];
    if (span >= smallest) continue;
    smallest = span;
    closest = times->offsets + first;
  }
  if (closest == NULL) return false;
  const bool is_near = keeps_near && *offset >= closest[0] - TOLERANCE && *offset <= closest[quorum - 1] + TOLERANCE;
  if (!is_near) *offset = closest[quorum / 2];
  return true;
}
