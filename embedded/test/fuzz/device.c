/* Targets for a whole device: its stored state, the answers that it gets with their hints, and its neighbours. */
#include "fuzz.h"

enum { ANSWER_LIMIT = 64, STEP_LIMIT = 48, MEETING_LIMIT = 12 };

typedef struct {
  sk_bytes path; /* the start of the requests' paths that it answers */
  sk_response response;
} answer;

static uint64_t work[SK_WORK_SIZE / 8];

static sk_status open_device(sk_device **device) {
  return sk_open(device, &setting.port, &(sk_options){.wants_list = true, .wants_neighbours = true}, work, sizeof work);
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

/* Opens a device whose slots have this content, and its hash. */
static sk_status open_with(sk_bytes content, sk_device **device) {
  uint8_t digest[32];
  const sk_bytes parts[] = {content, SK_ARRAY(digest)};
  sk_hash(&setting.port, content, digest);
  for (unsigned i = 0; i < 2; i++) setting.port.write_slot(NULL, i, parts, SK_COUNT(parts));
  return open_device(device);
}

/* Checks what the device would show to a neighbour. */
static void show(sk_device *device) {
  uint8_t out[SK_NEIGHBOUR_SIZE];
  sk_bytes shown;
  uint64_t index;
  if (sk_get_proof(device, out, sizeof out, &shown, &index) == SK_OK) fuzz_touch(shown);
  if (sk_present(device, SK_TEXT("0123456789abcdef"), "", out, sizeof out, &shown) == SK_OK) fuzz_touch(shown);
  if (sk_sign_message(device, 0, "a", SK_TEXT("1"), out, sizeof out, &shown) == SK_OK) fuzz_touch(shown);
}

/* The first part is a slot without its hash, and the others are answers. */
static bool slot(sk_bytes input) {
  sk_device *device;
  if (open_with(fuzz_part(&input), &device) != SK_OK) return false;
  (void)has_certificates(device);
  show(device);
  const bool has_joined = run(device, input);
  (void)sk_join(device, setting.token_text, FUZZ_KEY);
  return has_joined;
}

/* A meeting has four parts: "p", "m" or "r" for the kind of object; the audience; a challenge or index; the object. */
static sk_status meet(sk_device *device, sk_bytes *input) {
  const sk_bytes kind = fuzz_part(input), audience = fuzz_joined(fuzz_part(input), SK_TEXT("\0"));
  const sk_bytes detail = fuzz_part(input), object = fuzz_part(input);
  const sk_policy policy = {.audience = (const char *)audience.data, .scope = "geo:u33", .allows_unknown_time = true};
  sk_neighbour neighbour = {0};
  sk_status status = SK_AGAIN;
  for (unsigned calls = 0; status == SK_AGAIN; calls++) {
    FUZZ_CHECK(calls < 3);
    if (sk_equal(kind, SK_TEXT("p"))) status = sk_verify_presentation(device, 0, &policy, detail, object, &neighbour);
    else if (sk_equal(kind, SK_TEXT("m"))) status = sk_verify_message(device, 0, &policy, object, &neighbour);
    else status = sk_take_proof(device, 0, object, sk_number(detail));
  }
  fuzz_touch(neighbour.scope);
  fuzz_touch(neighbour.content);
  return status;
}

/* The first part is empty for a device that lacks the time. Meetings follow. */
static bool neighbours(sk_bytes input) {
  sk_device *device;
  FUZZ_CHECK(open_with(setting.joined, &device) == SK_OK);
  device->session.has_time = fuzz_part(&input).size > 0;
  device->session.clock_offset = INT64_C(2000) * FUZZ_NOW;
  bool has_accepted = false;
  for (unsigned step = 0; step < MEETING_LIMIT && input.size > 0; step++) {
    has_accepted = meet(device, &input) == SK_OK || has_accepted;
  }
  show(device);
  FUZZ_CHECK(open_device(&device) == SK_OK);
  return has_accepted;
}

const fuzz_target device_targets[] = {{"answers", answers}, {"slot", slot}, {"neighbours", neighbours}, {NULL, NULL}};
