/*
 * Lets the tests in test/embedded call the library. Each line of the input is a command and its arguments, and each
 * line of the output a result's code and values. Arguments and values are "x" and hexadecimal digits; numbers are
 * big-endian. Every argument gets a heap block of its exact size, so that the sanitizers see a read beyond it.
 */
#include <stdio.h>
#include <stdlib.h>

#include "device.h"
#include "linux_port.h"

enum { ARGUMENT_LIMIT = 20 };

static sk_port port;
static private_key key;
static sk_bytes arguments[ARGUMENT_LIMIT], slots[2], trusted;
static size_t taken;
static char *values;
static FILE *output;

static sk_trust trust;
static sk_times times;
static sk_device *device;
static uint64_t work[(SK_WORK_SIZE + (1 << 20)) / 8], writes, cut_write, cut_size, random_state;

static sk_bytes bytes(void) { return arguments[taken++]; }
static uint64_t number(void) { return sk_number(bytes()); }

static void print(sk_bytes value) {
  fputs(" x", output);
  for (size_t i = 0; i < value.size; i++) fprintf(output, "%02x", value.data[i]);
}

static void print_number(uint64_t value) { fprintf(output, " x%016llx", (unsigned long long)value); }
static void print_text(const char *text) { print(SK_BYTES(text, text == NULL ? 0 : strlen(text))); }

/* Replaces a block of the heap with at most `limit` bytes of the parts. */
static void replace(sk_bytes *block, const sk_bytes *parts, size_t count, uint64_t limit) {
  size_t size = 0;
  for (size_t i = 0; i < count; i++) size += parts[i].size;
  sk_writer copy = {size > 0 ? malloc(size) : NULL, size, 0, false};
  for (size_t i = 0; i < count; i++) sk_put(&copy, parts[i]);
  free((void *)block->data);
  *block = SK_BYTES(copy.data, (size_t)sk_min(size, limit));
}

/* ---- A port with slots in memory ---- */

/* The same for each test, so that the choice of servers and pauses is too. */
static bool repeatable_random(void *context, uint8_t *out, size_t size) {
  (void)context;
  for (size_t i = 0; i < size; i++) {
    random_state = random_state * UINT64_C(6364136223846793005) + 1;
    out[i] = (uint8_t)(random_state >> 56);
  }
  return true;
}

/* The port's costly calls are counted, and its P-256 can be made to fail. */
static sk_port plain;
static uint64_t costs[5];
static bool lacks_memory;
enum { COST_BLS, COST_P256, COST_ED25519, COST_SIGN, COST_PUBLIC_KEY };

static bool verify_bls(const uint8_t signer[48], sk_bytes prefix, sk_bytes message, const uint8_t value[96]) {
  costs[COST_BLS]++;
  return plain.verify_bls(signer, prefix, message, value);
}

static bool verify_p256(const uint8_t signer[65], const uint8_t digest[32], const uint8_t value[64]) {
  costs[COST_P256]++;
  return plain.verify_p256(signer, digest, value);
}

static bool verify_ed25519(const uint8_t signer[32], sk_bytes message, const uint8_t value[64]) {
  costs[COST_ED25519]++;
  return plain.verify_ed25519(signer, message, value);
}

static bool expand_p256(sk_bytes point, uint8_t out[65]) { return !lacks_memory && plain.expand_p256(point, out); }

static sk_status take_costs(void) {
  for (size_t i = 0; i < SK_COUNT(costs); i++) print_number(costs[i]);
  memset(costs, 0, sizeof costs);
  return SK_OK;
}

static sk_status starve(void) {
  lacks_memory = number() != 0;
  return SK_OK;
}

static size_t public_key(void *context, sk_key handle, uint8_t out[65]) {
  (void)context;
  costs[COST_PUBLIC_KEY]++;
  memcpy(out, key.public_key, key.public_size);
  return handle == 1 ? key.public_size : 0;
}

static bool sign(void *context, sk_key handle, sk_bytes message, uint8_t signature[64]) {
  (void)context;
  costs[COST_SIGN]++;
  return handle == 1 && key_sign(&key, message, signature);
}

static sk_bytes read_slot(void *context, unsigned slot) {
  (void)context;
  return slots[slot];
}

static bool write_slot(void *context, unsigned slot, const sk_bytes *parts, size_t count) {
  (void)context;
  if (++writes <= cut_write) replace(&slots[slot], parts, count, writes == cut_write ? cut_size : UINT64_MAX);
  return writes < cut_write;
}

static sk_status set_key(void) {
  key.public_size = (size_t)number();
  memcpy(key.secret, bytes().data, sizeof key.secret);
  const bool is_valid = key.public_size == SK_P256_KEY_SIZE ? p256_public_key(key.secret, key.public_key)
                                                            : port.seed_public_key(key.secret, key.public_key);
  return is_valid ? SK_OK : SK_KEY_FAILED;
}

/* ---- Verification ---- */

static sk_status signature(void) {
  const int64_t alg = -(int64_t)number();
  const sk_bytes signer = bytes(), message = bytes(), value = bytes();
  uint8_t point[65], digest[32];
  sk_hash(&port, message, digest);
  bool is_valid = value.size == (alg == COSE_BLS ? 96 : 64);
  if (alg == COSE_BLS)
    is_valid = is_valid && signer.size == 48 && port.verify_bls(signer.data, SK_NONE, message, value.data);
  if (alg == COSE_EDDSA)
    is_valid = is_valid && signer.size == 32 && port.verify_ed25519(signer.data, message, value.data);
  if (alg == COSE_ES256)
    is_valid = is_valid && port.expand_p256(signer, point) && port.verify_p256(point, digest, value.data);
  return is_valid ? SK_OK : SK_BAD_SIGNATURE;
}

/* Makes a bundle the trusted one, in the way of a device that stores it. */
static sk_status keep(const sk_trust *next) {
  replace(&trusted, &next->encoded, 1, UINT64_MAX);
  times = (sk_times){0};
  return sk_bundle_reopen(&port, trusted, next->group.transition_ends, &trust);
}

static sk_status bundle(void) {
  sk_pins pins = {.root = bytes()};
  pins.place.mesh_id = bytes();
  const uint64_t now = number();
  sk_trust next;
  SK_TRY(sk_bundle_verify(&port, bytes(), &pins, now, NULL, &next));
  print_number(next.group.generation);
  return keep(&next);
}

static sk_status update(void) {
  sk_pins pins;
  sk_bytes *const fields[] = {
      &pins.root,
      &pins.later_root,
      &pins.recovered,
      &pins.place.mesh_id,
      &pins.place.anchor,
      &pins.place.registry,
      &pins.place.revocation_list,
      &pins.group.keys.bls,
      &pins.group.keys.ed25519,
      &pins.group.former.bls,
      &pins.group.former.ed25519,
  };
  for (size_t i = 0; i < SK_COUNT(fields); i++) *fields[i] = bytes();
  pins.place.chain_id = number();
  pins.group.generation = number();
  pins.group.transition_ends = number();
  const uint64_t now = number();
  sk_trust next;
  bool is_new;
  SK_TRY(sk_bundle_verify(&port, bytes(), &pins, now, NULL, &next));
  SK_TRY(sk_next_trust(&port, trusted.size > 0 ? &trust : NULL, &next, &pins, now, &is_new));
  if (is_new) SK_TRY(keep(&next));
  print_number(trust.group.generation);
  print_number(is_new);
  print_number(trust.group.transition_ends > 0);
  return SK_OK;
}

static unsigned position_of(uint64_t seat) {
  unsigned position = 0;
  while (position < trust.committee.size && sk_committee_member(&trust.committee, position).seat != seat) position++;
  return position;
}

static sk_status member_time(void) {
  const unsigned position = position_of(number());
  const sk_bytes nonce = bytes(), answer = bytes();
  return sk_times_add(&port, &trust, &times, position, nonce.data, answer, number(), 0);
}

/* Takes and prints the clock in half milliseconds. */
static sk_status agree(void) {
  int64_t offset = (int64_t)number();
  print_number(sk_times_agree(&times, trust.committee.quorum, true, &offset));
  print_number((uint64_t)offset);
  return SK_OK;
}

static sk_status leaf(void) {
  const uint64_t now = number();
  sk_leaf found;
  SK_TRY(sk_leaf_verify(&port, &trust, bytes(), now, &found));
  print_number(found.claims.index);
  print(found.claims.scope);
  return SK_OK;
}

static sk_status compact(void) {
  sk_compact found;
  SK_TRY(sk_compact_decode(bytes(), &found));
  print_number(found.claims.not_before);
  print_number(found.claims.expires);
  print_number(found.claims.generation);
  print_number(found.claims.index);
  print_number(found.claims.device_class);
  print(found.claims.scope);
  return SK_OK;
}

static void print_head(sk_head head) {
  print_number(head.number);
  print_number(head.issued);
  print_number(head.expires);
}

static sk_status proof(void) {
  const uint64_t index = number(), now = number();
  sk_proof verified;
  SK_TRY(sk_proof_verify(&port, &trust, bytes(), index, now, &verified));
  print_head(verified.head);
  print_number(sk_is_listed(verified.word, index));
  return SK_OK;
}

static sk_status crl(void) {
  const uint64_t now = number();
  sk_head head;
  sk_bytes entries;
  SK_TRY(sk_crl_verify(&port, &trust, bytes(), now, &head, &entries));
  print_head(head);
  return SK_OK;
}

static sk_status token(void) {
  sk_token found;
  SK_TRY(sk_token_decode(&port, bytes(), &SK_WRITER(work), &found));
  print_number(found.index);
  print(found.scope);
  print(found.code);
  print(found.pins.root);
  print(found.pins.later_root);
  print_number(found.pins.group.transition_ends);
  return SK_OK;
}

static sk_status issuance(void) {
  sk_token own;
  SK_TRY(sk_token_decode(&port, bytes(), &SK_WRITER(work), &own));
  sk_applicant applicant = {.port = &port, .trust = &trust, .token = &own, .key = 1};
  applicant.period = number();
  applicant.k = number();
  applicant.compact = bytes();
  applicant.lacks_leaf = number() != 0;
  const sk_bytes pin = sk_committee_member(&trust.committee, position_of(number())).tls_pin;
  const uint64_t now = number();
  const sk_bytes answer = bytes();
  applicant.wants_bls = number() != 0;
  uint8_t memory[4096];
  sk_bytes request;
  SK_TRY(sk_request_encode(&applicant, applicant.compact.size == 0, now, pin, SK_WRITER(memory), &request));
  print(request);
  sk_issued issued;
  SK_TRY(sk_issued_verify(&applicant, answer, now, &issued));
  print_number(issued.period);
  print_number(issued.k);
  return SK_OK;
}

static sk_status spent(void) {
  const unsigned position = position_of(number());
  uint8_t digest[32];
  sk_hash(&port, bytes(), digest);
  const uint64_t period = number();
  return sk_member_has_signed(&port, &trust, position, TAG_SERIAL_SPENT, digest, period, bytes()) ? SK_OK
                                                                                                  : SK_BAD_SIGNATURE;
}

static sk_status order(void) {
  const sk_device holder = {.port = &port, .trust = trust, .state.cross = bytes()};
  return sk_is_earlier_cross(&holder, bytes()) ? SK_ROOT_OLD : SK_OK;
}

/* ---- The public interface ---- */

/* Takes a seed for the random bytes. */
static sk_status forget(void) {
  replace(&trusted, NULL, 0, 0);
  replace(&slots[0], NULL, 0, 0);
  replace(&slots[1], NULL, 0, 0);
  writes = 0;
  random_state = number();
  cut_write = UINT64_MAX;
  return SK_OK;
}

/* The write with this number, from 1 on, ends after so many bytes. Later ones write nothing. */
static sk_status cut(void) {
  cut_write = number();
  cut_size = number();
  return SK_OK;
}

static sk_status storage(void) {
  print_number(writes);
  print(slots[0]);
  print(slots[1]);
  return SK_OK;
}

static sk_status open_device(void) {
  sk_options options = {.wants_list = number() != 0};
  const size_t size = (size_t)number();
  options.wants_neighbours = number() != 0;
  options.wants_bls_certificate = number() != 0;
  return sk_open(&device, &port, &options, work, size);
}

static sk_status join(void) { return sk_join(device, bytes(), 1); }

static sk_status next_action(void) {
  sk_action action;
  SK_TRY(sk_next(device, number(), &action));
  print_number(action.kind);
  print_number(action.identity_changed);
  print_text(action.host);
  print_text(action.path);
  print(action.body);
  print_number(action.until_ms);
  print_text(sk_code(action.problem));
  print_text(action.refusal);
  print_number(action.timeout_ms);
  return SK_OK;
}

static sk_status answer(void) {
  const uint64_t now_ms = number();
  sk_response response = {.status = (unsigned)number()};
  response.headers = bytes();
  response.body = bytes();
  return sk_answer(device, now_ms, &response);
}

static sk_status identity(void) {
  sk_identity found;
  SK_TRY(sk_get_identity(device, &found));
  print_number(found.generation);
  print_number(found.standing);
  print(found.compact);
  print_number(found.chain_count);
  for (size_t i = 0; i < found.chain_count; i++) print(found.chain[i]);
  for (size_t i = 0; i < found.anchor_count; i++) print(found.anchors[i]);
  return SK_OK;
}

static sk_status notes(void) {
  sk_identity found;
  SK_TRY(sk_get_identity(device, &found));
  print_number(found.is_enrolled);
  print_number(found.fleet_expects_twins);
  print_number(found.list_issued);
  print_number(found.list_entries);
  return SK_OK;
}

/* ---- Neighbours ---- */

static uint8_t outgoing[2 * SK_NEIGHBOUR_SIZE];
static char audience[512], scope[128];

/* Takes an argument as a C string, or as a null pointer if it is empty. */
static const char *string_in(char *memory, size_t capacity) {
  const sk_bytes text = bytes();
  snprintf(memory, capacity, "%.*s", (int)text.size, text.size > 0 ? (const char *)text.data : "");
  return text.size > 0 ? memory : NULL;
}

/* Gives the device a bundle, and the time at the millisecond 0, as a vector states them. Can empty its memory. */
static sk_status assume(void) {
  const sk_bytes offered = bytes();
  const uint64_t now = number();
  const bool is_recovery = number() != 0;
  device->session.has_time = now > 0;
  device->session.clock_offset = (int64_t)(2000 * now);
  sk_trust decoded;
  SK_TRY(sk_bundle_decode(&port, offered, &decoded));
  sk_state next = device->state;
  next.bundle = offered;
  next.transition_ends = decoded.group.transition_ends;
  if (is_recovery) next.kept = (sk_kept){0};
  return sk_commit(device, &next);
}

/* Verifies a presentation, or without a challenge a message. */
static sk_status meet(void) {
  const uint64_t now_ms = number();
  const sk_bytes shown = bytes(), challenge = bytes();
  sk_policy policy = {.audience = string_in(audience, sizeof audience)};
  policy.scope = string_in(scope, sizeof scope);
  policy.needs_equal_scope = number() != 0;
  policy.grace_seconds = (uint32_t)number();
  policy.allows_unknown_time = number() != 0;
  policy.maximum_age_seconds = (uint32_t)number();
  policy.received_at = number();
  policy.proof = bytes();
  sk_neighbour found;
  SK_TRY(challenge.size > 0 ? sk_verify_presentation(device, now_ms, &policy, challenge, shown, &found)
                            : sk_verify_message(device, now_ms, &policy, shown, &found));
  print_number(found.index);
  print(found.scope);
  print_number(found.used_grace);
  print(SK_BYTES(found.content.data, (size_t)sk_min(found.content.size, 64)));
  print(found.id);
  return SK_OK;
}

static sk_status present(void) {
  const sk_bytes challenge = bytes();
  const char *name = string_in(audience, sizeof audience);
  sk_bytes made;
  SK_TRY(sk_present(device, challenge, name, outgoing, (size_t)number(), &made));
  print(made);
  return SK_OK;
}

static sk_status sign_message(void) {
  const uint64_t now_ms = number();
  const char *name = string_in(audience, sizeof audience);
  const sk_bytes content = bytes();
  sk_bytes made;
  SK_TRY(sk_sign_message(device, now_ms, name, content, outgoing, (size_t)number(), &made));
  print(made);
  return SK_OK;
}

static sk_status get_proof(void) {
  sk_bytes made;
  uint64_t index;
  SK_TRY(sk_get_proof(device, outgoing, sizeof outgoing, &made, &index));
  print(made);
  print_number(index);
  return SK_OK;
}

static sk_status take_proof(void) {
  const uint64_t now_ms = number(), index = number();
  return sk_take_proof(device, now_ms, bytes(), index);
}

static const struct {
  const char *name;
  sk_status (*run)(void);
} commands[] = {
    {"key", set_key},       {"signature", signature}, {"bundle", bundle},
    {"update", update},     {"time", member_time},    {"agree", agree},
    {"leaf", leaf},         {"token", token},         {"spent", spent},
    {"issuance", issuance}, {"forget", forget},       {"cut", cut},
    {"storage", storage},   {"join", join},           {"open", open_device},
    {"next", next_action},  {"answer", answer},       {"identity", identity},
    {"compact", compact},   {"proof", proof},         {"crl", crl},
    {"notes", notes},       {"costs", take_costs},    {"starve", starve},
    {"assume", assume},     {"meet", meet},           {"present", present},
    {"sign", sign_message}, {"get-proof", get_proof}, {"take", take_proof},
    {"order", order},
};

static uint8_t digit(char c) { return (uint8_t)(c <= '9' ? c - '0' : c - 'a' + 10); }

static void run(char *line) {
  const char *name = strtok(line, " \n");
  size_t count = 0, size = 0;
  for (const char *word; count < ARGUMENT_LIMIT && (word = strtok(NULL, " \n")) != NULL; count++) {
    size = strlen(word) / 2;
    uint8_t *data = malloc(size);
    for (size_t i = 0; i < size; i++) data[i] = (uint8_t)(16 * digit(word[1 + 2 * i]) + digit(word[2 + 2 * i]));
    arguments[count] = SK_BYTES(data, size);
  }
  taken = 0;
  for (size_t i = count; i < ARGUMENT_LIMIT; i++) arguments[i] = SK_NONE;
  output = open_memstream(&values, &size);
  sk_status status = SK_BAD_CALL;
  for (size_t i = 0; i < SK_COUNT(commands); i++) {
    if (strcmp(name, commands[i].name) == 0) status = commands[i].run();
  }
  fclose(output);
  printf("%s%s\n", sk_code(status), values);
  fflush(stdout);
  free(values);
  while (count > 0) free((void *)arguments[--count].data);
}

int main(void) {
  port = cryptography_port();
  plain = port;
  port.verify_bls = verify_bls;
  port.verify_p256 = verify_p256;
  port.verify_ed25519 = verify_ed25519;
  port.expand_p256 = expand_p256;
  port.random = repeatable_random;
  port.public_key = public_key;
  port.sign = sign;
  port.read_slot = read_slot;
  port.write_slot = write_slot;
  port.slot_size = 8192;
  char *line = NULL;
  for (size_t capacity = 0; getline(&line, &capacity, stdin) > 0;) run(line);
  free(line);
  return 0;
}
