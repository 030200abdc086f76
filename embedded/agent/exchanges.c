#include <stdio.h>
#include <string.h>

#include "clock.h"
#include "agent.h"

#define DETAIL_SIZE 512

/* Makes one request. If it fails, `detail` says why. */
static void exchange(data_folder *it, const sk_action *action, char detail[DETAIL_SIZE]) {
  static http_answer answer;
  /* The action's pointers end with sk_answer. */
  char request[400];
  (void)snprintf(request, sizeof request, "%s:%u%s", action->host, (unsigned)action->port, action->path);
  http_exchange(action, &it->given->proxy, &answer);
  sk_status status = SK_AGAIN;
  while (status == SK_AGAIN) status = sk_answer(it->device, clock_milliseconds(), &answer.response);
  const char *outcome = answer.failure ? answer.failure : sk_code(status);
  if (it->given->is_verbose) (void)fprintf(stderr, "request %s: %u, %s\n", request, answer.response.status, outcome);
  if (status != SK_OK) (void)snprintf(detail, DETAIL_SIZE, "the last failure was at %s: %s", request, outcome);
  if (status == SK_OK && action->is_list) data_folder_keep_list(it, &answer.response.body);
  file_release(&answer.response.body);
}

int exchange_until_idle(data_folder *it, uint64_t *until_ms) {
  char detail[DETAIL_SIZE] = "--verbose shows the requests";
  sk_action action = {.kind = SK_WORK};
  while (action.kind != SK_SLEEP) {
    sk_status status = sk_next(it->device, clock_milliseconds(), &action);
    if (status != SK_OK) return report_problem(status, NULL, detail);
    if (action.kind == SK_SEND) exchange(it, &action, detail);
  }
  *until_ms = action.until_ms;
  if (action.problem == SK_OK) return 0;
  bool is_of_store = action.problem == SK_STORAGE_FAILED;
  return report_problem(action.problem, action.refusal, is_of_store ? strerror(it->store.write_error) : detail);
}
