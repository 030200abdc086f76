/* Targets that use only the public calls: a device's stored state, and all answers that it gets, with their hints. */
#include "fuzz.h"

enum { ANSWER_LIMIT = 64, STEP_LIMIT = 48 };

typedef struct {
  sk_bytes path; /* the start of the requests' paths that it answers */
  sk_response response;
} answer;

static uint64_t work[SK_WORK_SIZE / 8];

static sk_status open_device(sk_device **device) {
  return sk_open(device, &setting.port, &(sk_options){.wants_list = true}, work, sizeof work);
}

static bool has_certificates(const sk_device *device) {
  sk_identity identity;
  if (sk_get_identity(device, &identity) != SK_OK) return false;
  fuzz_touch(identity.scope);
  fuzz_touch(identity.compact);
  for (size_t i = 0; i < identity.chain_count; i++) fuzz_touch(identity.chain[i]);
  for (size_t i = 0; i < identity.anchor_count; i++) fuzz_touch(identity.anchors[i]);
  return identity.chain_count > 0;
}

/* Runs the loop. An answer has four parts: path, status, headers and body. Each serves once, in their order. */
static bool run(sk_device *device, sk_bytes input) {
  answer answers[ANSWER_LIMIT];
  size_t count = 0;
  for (; count < ANSWER_LIMIT && input.size > 0; count++) {
    answers[count].path = fuzz_part(&input);
    answers[count].response.status = (uint16_t)sk_number(fuzz_part(&input));
    answers[count].response.headers = fuzz_part(&input);
    answers[count].response.body = fuzz_part(&input);
  }
  uint64_t now_ms = 0;
  for (unsigned step = 0; step < STEP_LIMIT; step++) {
    sk_action action;
    if (sk_next(device, now_ms, &action) != SK_OK) return false;
    if (action.kind == SK_SLEEP) {
      FUZZ_CHECK(action.until_ms > now_ms); /* or the caller would spin */
      now_ms = sk_min(action.until_ms, now_ms + UINT64_C(1000) * SK_DAY_SECONDS);
    }
    if (action.kind != SK_SEND) continue;
    fuzz_touch(action.body);
    for (answer *one = answers; one < answers + count; one++) {
      if (one->path.size == 0 || !sk_starts_with(SK_BYTES(action.path, strlen(action.path)), one->path)) continue;
      one->path = SK_NONE;
      while (sk_answer(device, now_ms, &one->response) == SK_AGAIN) continue;
      break;
    }
  }
  return has_certificates(device);
}

static bool answers(sk_bytes input) {
  sk_device *device;
  FUZZ_CHECK(open_device(&device) == SK_OK && sk_join(device, setting.token_text, FUZZ_KEY) == SK_OK);
  const bool has_joined = run(device, input);
  /* No answer may leave a state that does not open. */
  FUZZ_CHECK(open_device(&device) == SK_OK);
  return has_joined;
}

/* The first part is a slot without its hash, and the others are answers. */
static bool slot(sk_bytes input) {
  uint8_t digest[32];
  const sk_bytes parts[] = {fuzz_part(&input), SK_ARRAY(digest)};
  sk_hash(&setting.port, parts[0], digest);
  for (unsigned i = 0; i < 2; i++) setting.port.write_slot(NULL, i, parts, SK_COUNT(parts));
  sk_device *device;
  if (open_device(&device) != SK_OK) return false;
  (void)has_certificates(device);
  const bool has_joined = run(device, input);
  (void)sk_join(device, setting.token_text, FUZZ_KEY);
  return has_joined;
}

const fuzz_target device_targets[] = {{"answers", answers}, {"slot", slot}, {NULL, NULL}};
