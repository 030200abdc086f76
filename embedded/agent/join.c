/* `join`: stores a token, and gets the first certificate. After a failure, a repetition or `run` goes on from there. */
#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "agent.h"
#include "clock.h"

static int store_token(const options *given, data_folder **opened, sk_bytes token) {
  int failure = data_folder_open(opened, given);
  if (failure) return failure;
  data_folder *it = *opened;
  bool is_key_new = it->store.key.public_size == 0;
  failure = data_folder_provide_key(it);
  if (failure) return failure;
  sk_status status = sk_join(it->device, token, STORE_KEY);
  /* Nothing names the new key yet, and it would block an attempt with the right one. */
  if (is_key_new && (status == SK_TOKEN_DAMAGED || status == SK_WRONG_KEY))
    (void)unlinkat(it->store.folder, KEY_NAME, 0);
  if (status == SK_TOKEN_DAMAGED)
    return report("join-token-cut", "%s has a cut or mistyped join token", given->token_file);
  if (status == SK_TOKEN_FOREIGN)
    return report("join-token-foreign", "%s holds device %" PRIu64 ", but the token belongs to another", given->data,
                  data_folder_identity(it).index);
  return status == SK_OK ? 0 : report_problem(status, strerror(it->store.write_error));
}

/* Refusals that end without anybody's action. One that is forged only delays the report. */
static bool is_passing(const char *code) {
  static const char *const CODES[] = {"overloaded",         "too-many-requests", "too-few-validators", "place-in-doubt",
                                      "ledger-away",        "not-in-office",     "counters-pending",   "clock-skew",
                                      "host-names-changed", "no-head",           "no-committee",       "http-429"};
  for (size_t i = 0; i < sizeof CODES / sizeof *CODES; i++) {
    if (strcmp(code, CODES[i]) == 0) return true;
  }
  return false;
}

static bool is_worth_waiting(const check *paused) {
  const sk_action *sleep = &paused->action;
  if (sleep->problem == SK_NO_TIME || (sleep->problem == SK_REFUSED && is_passing(sleep->refusal))) return true;
  /* Silence, which a proxy reports as 502 to 504, means a wrong network unless the mesh has been reached before. */
  bool is_silent = sleep->problem == SK_UNREACHABLE ||
                   (sleep->problem == SK_REFUSED && strncmp(sleep->refusal, "http-50", strlen("http-50")) == 0);
  return is_silent && paused->has_reached_mesh;
}

/* Asks until the device has its certificate, or waiting is useless. The library's pauses obey Retry-After, with jitter.
 */
static void ask_patiently(data_folder *it, check *current) {
  bool has_waited = false;
  uint64_t end = clock_milliseconds() + CHECK_MILLISECONDS;
  for (uint64_t now = end - CHECK_MILLISECONDS; now < end; now = clock_milliseconds()) {
    if (!check_continue(it, current, (uint32_t)(end - now)) || data_folder_identity(it).is_enrolled) return;
    const sk_action *sleep = &current->action;
    if (!is_worth_waiting(current) || sleep->until_ms >= end) return;
    if (!has_waited)
      (void)fprintf(stderr, "the validators are busy or not ready (%s); trying again for up to %d minutes\n",
                    sleep->problem == SK_REFUSED ? sleep->refusal : sk_code(sleep->problem),
                    CHECK_MILLISECONDS / 60000);
    has_waited = true;
    clock_sleep_until(sleep->until_ms);
  }
}

int command_join(const options *given) {
  sk_bytes text;
  int failure = token_file_read(given->token_file, &text);
  if (failure) return failure;
  data_folder *it = NULL;
  failure = store_token(given, &it, text);
  file_release(&text);
  if (failure) return failure;
  check first = {0};
  ask_patiently(it, &first);
  sk_identity identity = data_folder_identity(it);
  /* With the certificate, the token is spent, so the rest is left to `run`. */
  report_as_warnings(identity.is_enrolled);
  failure = check_report(it, &first);
  report_as_warnings(false);
  if (failure && !identity.is_enrolled) return failure;
  failure = validity_check_standing(&identity);
  if (failure) return failure;
  if (identity.fleet_expects_twins) validity_warn_of_twins();
  printf("joined as device %" PRIu64 " in %.*s, with a certificate until %s\n", identity.index,
         (int)identity.scope.size, (const char *)identity.scope.data, date_of(identity.expires).text);
  printf("the key in %s/" KEY_NAME " is not encrypted: only its mode 0600 protects it\n", given->data);
  return 0;
}
