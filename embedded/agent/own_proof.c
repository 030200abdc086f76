/*
 * The time and the revocation proof that a signed message needs. The validators' time costs several BLS verifications,
 * so both are kept in a file of the data folder, and most messages need no request and no write.
 */
#include <fcntl.h>
#include <string.h>
#include <time.h>

#include "agent.h"
#include "clock.h"

#define PROOF_NAME "proof.bin"
#define BOOT_ID_PATH "/proc/sys/kernel/random/boot_id"
#define BOOT_ID_SIZE 40 /* a UUID and a line break, rounded up */
/* As often as the library asks for the time. */
#define TIME_MILLISECONDS (UINT64_C(12) * 3600 * 1000)
/* No request begins after this time. It outlasts one silent validator. */
#define REFRESH_MILLISECONDS 30000

/* The start of the file, in this machine's byte order. The proof follows. All is zero without a file. */
typedef struct {
  char boot_id[BOOT_ID_SIZE];
  uint64_t seconds, at_ms;  /* the validators' time, and the monotonic clock of that boot */
  uint64_t issued, expires; /* of the proof's head */
  uint64_t standing;
} record;

typedef struct {
  data_folder *data;
  record kept;
  sk_bytes proof;
  char boot_id[BOOT_ID_SIZE]; /* empty without /proc */
  bool is_of_this_boot;
} signer;

static void load(signer *it, sk_bytes *file) {
  if (file_read(AT_FDCWD, BOOT_ID_PATH, BOOT_ID_SIZE, file)) memcpy(it->boot_id, file->data, file->size);
  file_release(file);
  if (!file_read(it->data->store.folder, PROOF_NAME, sizeof it->kept + SK_NEIGHBOUR_SIZE, file) ||
      file->size <= sizeof it->kept)
    return;
  memcpy(&it->kept, file->data, sizeof it->kept);
  it->proof = (sk_bytes){file->data + sizeof it->kept, file->size - sizeof it->kept};
  it->is_of_this_boot = *it->boot_id && memcmp(it->boot_id, it->kept.boot_id, BOOT_ID_SIZE) == 0 &&
                        it->kept.at_ms <= clock_milliseconds();
}

/* The library's clock stands still between its calls, so it gets the present time. */
static void recall_kept_time(const signer *it) {
  uint64_t now_ms = clock_milliseconds();
  sk_recall_time(it->data->device, now_ms, it->kept.seconds + (now_ms - it->kept.at_ms) / 1000);
}

/* The library verifies the proof again. */
static bool takes_kept_proof(const signer *it, uint64_t index) {
  sk_status status = SK_AGAIN;
  while (status == SK_AGAIN) status = sk_take_proof(it->data->device, clock_milliseconds(), it->proof, index);
  return status == SK_OK;
}

/* Writes the fetched proof, unless the file is as good. A failure costs only further requests. */
static void keep(const signer *it, bool is_time_new) {
  sk_identity identity = data_folder_identity(it->data);
  bool stays_listed = identity.standing == SK_STANDING_LISTED && it->kept.standing == SK_STANDING_LISTED;
  if (!is_time_new && (identity.standing_at == it->kept.issued || stays_listed)) return;
  record next = it->kept;
  if (is_time_new) next = (record){.seconds = identity.now, .at_ms = clock_milliseconds()};
  memcpy(next.boot_id, it->boot_id, BOOT_ID_SIZE);
  next.issued = identity.standing_at;
  next.expires = sk_proof_expires(it->data->device);
  next.standing = identity.standing;
  uint8_t memory[SK_NEIGHBOUR_SIZE];
  sk_bytes parts[] = {{(const uint8_t *)&next, sizeof next}, {NULL, 0}};
  uint64_t index = 0;
  if (sk_get_proof(it->data->device, memory, sizeof memory, &parts[1], &index) == SK_OK)
    (void)file_replace(it->data->store.folder, PROOF_NAME, (file_content){NULL, parts, 2});
}

/* A wrong time gains nobody anything, since the receiver judges a message by its own clock. */
static int guess_time(const signer *it, const sk_identity *identity) {
  uint64_t own = (uint64_t)time(NULL);
  uint64_t passed = identity->not_before > identity->standing_at ? identity->not_before : identity->standing_at;
  if (passed < it->kept.issued) passed = it->kept.issued;
  if (it->is_of_this_boot) recall_kept_time(it);
  else if (own + CLOCK_TOLERANCE_SECONDS >= passed) sk_recall_time(it->data->device, clock_milliseconds(), own);
  else
    return report("device-clock-wrong",
                  "this machine's clock shows %s, but %s has passed, and no validator gave the time", date_of(own).text,
                  date_of(passed).text);
  return 0;
}

/* Uses what is stored. `failed` is the attempt to get something newer, or null. */
static int do_without_validators(const signer *it, const check *failed) {
  sk_identity identity = data_folder_identity(it->data);
  if (it->kept.issued > identity.standing_at) identity.standing = (sk_standing)it->kept.standing;
  int failure = validity_check_standing(&identity);
  if (!failure && identity.now == 0) failure = guess_time(it, &identity);
  if (failure) return failure;
  bool is_valid = data_folder_identity(it->data).now < it->kept.expires + it->data->given->grace_seconds;
  /* After the end of a hold, the stored proof may still show that hold. */
  bool has_proof = is_valid && it->kept.standing == SK_STANDING_GOOD && takes_kept_proof(it, identity.index);
  if (!failed) return 0;
  report_as_warnings(has_proof);
  failure = check_report(it->data, failed);
  report_as_warnings(false);
  return has_proof ? 0 : failure;
}

static int provide(const signer *it) {
  const record *kept = &it->kept;
  bool has_time = it->is_of_this_boot && clock_milliseconds() - kept->at_ms < TIME_MILLISECONDS;
  if (has_time) recall_kept_time(it);
  sk_identity identity = data_folder_identity(it->data);
  /* A message may wait in a queue, so its proof has half of its lifetime left. `run` may have stored a later head. */
  bool is_current = has_time && kept->standing == SK_STANDING_GOOD && kept->issued >= identity.standing_at &&
                    2 * identity.now < kept->issued + kept->expires;
  if (is_current && takes_kept_proof(it, identity.index)) return 0;
  if (it->data->given->is_offline) return do_without_validators(it, NULL);
  check refresh = {0};
  if (!check_continue(it->data, &refresh, REFRESH_MILLISECONDS) || refresh.action.problem != SK_OK)
    return do_without_validators(it, &refresh);
  keep(it, !has_time);
  return 0;
}

int own_proof_provide(data_folder *data) {
  signer it = {.data = data};
  sk_bytes file;
  load(&it, &file);
  int failure = provide(&it);
  file_release(&file);
  return failure;
}
