#include <stdio.h>
#include <string.h>

#include "agent.h"
#include "clock.h"

static void exchange(data_folder *it, check *current) {
  static http_answer answer;
  sk_action *action = &current->action;
  /* The action's pointers end with sk_answer. */
  char request[400];
  (void)snprintf(request, sizeof request, "%s:%u%s", action->host, (unsigned)action->port, action->path);
  if (action->is_list) action->answer_limit = it->given->list_limit;
  http_exchange(action, &it->given->proxy, &answer);
  sk_status status = SK_AGAIN;
  while (status == SK_AGAIN) status = sk_answer(it->device, clock_milliseconds(), &answer.response);
  const char *outcome = answer.failure ? answer.failure : sk_code(status);
  if (it->given->is_verbose) (void)fprintf(stderr, "request %s: %u, %s\n", request, answer.response.status, outcome);
  if (status != SK_OK)
    (void)snprintf(current->last_failure, sizeof current->last_failure, "the last failure was at %s: %s", request,
                   outcome);
  if (action->is_list && answer.is_too_long) current->is_list_too_long = true;
  if (action->is_list && status == SK_OK) {
    current->is_list_too_long = false;
    data_folder_keep_list(it, &answer.response.body);
  }
  file_release(&answer.response.body);
}

bool check_continue(data_folder *it, check *current, uint32_t milliseconds) {
  for (uint64_t end = clock_milliseconds() + milliseconds; clock_milliseconds() < end;) {
    /* This fails only without a token. */
    (void)sk_next(it->device, clock_milliseconds(), &current->action);
    if (current->action.kind == SK_SLEEP) return true;
    if (current->action.kind == SK_SEND) exchange(it, current);
  }
  return false;
}

int check_report(const data_folder *it, const check *ended) {
  const char *detail = *ended->last_failure ? ended->last_failure : "--verbose shows the requests";
  if (ended->action.kind != SK_SLEEP)
    return report("too-slow", "the check is unfinished after %d s; %s", CHECK_MILLISECONDS / 1000, detail);
  sk_status problem = ended->action.problem;
  if (problem == SK_OK) return 0;
  if (problem == SK_REFUSED) return report_refusal(&ended->action);
  if (problem == SK_UNREACHABLE && ended->is_list_too_long)
    return report("list-too-long", "the revocation list is said to have more than %zu kB",
                  it->given->list_limit / 1000);
  return report_problem(problem, problem == SK_STORAGE_FAILED ? strerror(it->store.write_error) : detail);
}
