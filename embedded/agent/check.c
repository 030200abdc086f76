#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "agent.h"
#include "clock.h"

/* The library's code of a refusal that has none of its own. */
#define FOREIGN_CODE "http-"

enum { STATUS_OK = 200, CBOR_TYPE_SHIFT = 5, CBOR_TYPE_MAP = 5 };

static void describe_foreign_answer(char *out, size_t room, const proxy_setting *proxy, const sk_action *request,
                                    unsigned status) {
  bool is_proxied = proxy_is_for(proxy, request->host, request->port);
  (void)snprintf(out, room,
                 strchr(request->host, ':') ? "%s has answered a request for [%s]:%u with %sthe status %u"
                                            : "%s has answered a request for %s:%u with %sthe status %u",
                 is_proxied ? proxy_name(proxy).text : "a proxy or a login page", request->host,
                 (unsigned)request->port, status == STATUS_OK ? "a web page and " : "", status);
}

/* A validator's refusal is a CBOR map. */
static bool is_foreign_refusal(const sk_response *response) {
  if (response->status == 0 || response->status == STATUS_OK) return false;
  return response->body.size == 0 || *response->body.data >> CBOR_TYPE_SHIFT != CBOR_TYPE_MAP;
}

/* Makes the request, and notes its obstacle. Returns whether it is for the proxy. */
static bool ask(const proxy_setting *proxy, check *current, const http_sink *sink, http_answer *answer) {
  const sk_action *request = &current->action;
  bool is_proxied = proxy_is_for(proxy, request->host, request->port);
  if (is_proxied && proxy->problem) {
    *answer = (http_answer){.failure = "the proxy's address is invalid"};
    current->obstacle.kind = OBSTACLE_SETTING;
    return false;
  }
  http_exchange(request, is_proxied ? &proxy->server : NULL, sink, answer);
  char *message = current->obstacle.message;
  if (is_proxied && !answer->is_connected) {
    current->obstacle.kind = OBSTACLE_PROXY;
    (void)snprintf(message, sizeof current->obstacle.message, "%s cannot be used: %s", proxy_name(proxy).text,
                   answer->failure);
  } else if (answer->is_web_page || is_foreign_refusal(&answer->response)) {
    current->obstacle.kind = OBSTACLE_ANSWER;
    current->obstacle.status = answer->is_web_page ? STATUS_OK : answer->response.status;
    describe_foreign_answer(message, sizeof current->obstacle.message, proxy, request, current->obstacle.status);
  } else if (answer->response.status != 0) {
    current->obstacle.kind = OBSTACLE_NONE;
  }
  return is_proxied;
}

static void note_list(check *current, const list_download *download, const http_answer *answer, bool is_accepted) {
  if (is_accepted) current->list_obstacle = LIST_UNHINDERED;
  else if (answer->is_too_long && download->data->given->list_limit) current->list_obstacle = LIST_TOO_LONG;
  else if (download->lacks_room) current->list_obstacle = LIST_NO_ROOM;
  else if (download->is_late) current->list_obstacle = LIST_TOO_SLOW;
  if (download->lacks_room) current->list_size = download->size;
  /* The renewal and the standing have waited for long enough. The next round begins at another server. */
  current->skips_lists = download->is_late;
}

static void exchange(data_folder *it, check *current) {
  static http_answer answer;
  sk_action *action = &current->action;
  /* The action's pointers end with sk_answer. */
  char request[SENTENCE_SIZE];
  (void)snprintf(request, sizeof request, "%s:%u%s", action->host, (unsigned)action->port, action->path);
  list_download download;
  bool is_list = action->is_list;
  if (is_list && it->given->list_limit) action->answer_limit = it->given->list_limit;
  if (is_list) list_download_begin(&download, it, action->answer_limit);
  bool is_proxied = ask(&it->given->proxy, current, is_list ? &download.sink : NULL, &answer);
  sk_response response = answer.response;
  sk_bytes list = is_list ? list_download_content(&download, response.status == STATUS_OK) : (sk_bytes){NULL, 0};
  if (is_list && response.status == STATUS_OK) response.body = list;
  if (is_list && download.lacks_room) response.status = 0;
  sk_status status = SK_AGAIN;
  while (status == SK_AGAIN) status = sk_answer(it->device, clock_milliseconds(), &response);
  const char *outcome = answer.failure ? answer.failure : sk_code(status);
  if (it->given->is_verbose) (void)fprintf(stderr, "request %s: %u, %s\n", request, answer.response.status, outcome);
  if (status != SK_OK)
    (void)snprintf(current->last_failure, sizeof current->last_failure, "the last failure was at %s%s%s: %s", request,
                   is_proxied ? " through " : "", is_proxied ? proxy_name(&it->given->proxy).text : "", outcome);
  if (status == SK_OK) current->has_reached_mesh = true;
  if (is_list) {
    list_download_end(&download, &list, status == SK_OK);
    note_list(current, &download, &answer, status == SK_OK);
  }
  file_release(&answer.response.body);
}

bool check_continue(data_folder *it, check *current, uint32_t milliseconds) {
  for (uint64_t end = clock_milliseconds() + milliseconds; clock_milliseconds() < end || current->skips_lists;) {
    /* This fails only without a token. */
    (void)sk_next(it->device, clock_milliseconds(), &current->action);
    if (current->action.kind == SK_SLEEP) return true;
    /* A request without an answer counts as failed. */
    current->skips_lists = current->skips_lists && current->action.kind == SK_SEND && current->action.is_list;
    if (current->action.kind == SK_SEND && !current->skips_lists) exchange(it, current);
  }
  return false;
}

static int report_obstacle(const proxy_setting *proxy, const check *ended) {
  if (ended->obstacle.kind == OBSTACLE_SETTING) return proxy_report_setting(proxy);
  if (ended->obstacle.kind == OBSTACLE_PROXY) return report("proxy-unreachable", "%s", ended->obstacle.message);
  return report_foreign_answer(ended->obstacle.status, ended->obstacle.message);
}

static int report_refused(const proxy_setting *proxy, const sk_action *sleep) {
  if (strncmp(sleep->refusal, FOREIGN_CODE, strlen(FOREIGN_CODE)) != 0) return report_refusal(sleep);
  char message[MESSAGE_SIZE];
  unsigned status = (unsigned)strtoul(sleep->refusal + strlen(FOREIGN_CODE), NULL, 10);
  describe_foreign_answer(message, sizeof message, proxy, sleep, status);
  return report_foreign_answer(status, message);
}

static int report_list(const data_folder *it, const check *ended) {
  if (ended->list_obstacle == LIST_TOO_SLOW)
    return report("list-too-slow", "the revocation list has not arrived in time");
  if (ended->list_obstacle == LIST_TOO_LONG)
    return report("list-too-long", "the revocation list is said to have more than %zu kB",
                  it->given->list_limit / 1000);
  return report("list-no-room",
                "the revocation list is said to have at least %zu kB, for which the device lacks the memory",
                ended->list_size / 1000);
}

int check_report(const data_folder *it, const check *ended) {
  const char *detail = *ended->last_failure ? ended->last_failure : "--verbose shows the requests";
  if (ended->action.kind != SK_SLEEP && ended->list_obstacle == LIST_TOO_SLOW) return report_list(it, ended);
  if (ended->action.kind != SK_SLEEP)
    return report("too-slow", "the check is unfinished after %d s; %s", CHECK_MILLISECONDS / 1000, detail);
  sk_status problem = ended->action.problem;
  if (problem == SK_OK) return 0;
  if (problem == SK_REFUSED) return report_refused(&it->given->proxy, &ended->action);
  if (problem == SK_UNREACHABLE && ended->list_obstacle != LIST_UNHINDERED) return report_list(it, ended);
  bool lacks_answers = problem == SK_UNREACHABLE || problem == SK_NO_TIME || problem == SK_MALFORMED;
  if (lacks_answers && ended->obstacle.kind != OBSTACLE_NONE) return report_obstacle(&it->given->proxy, ended);
  return report_problem(problem, problem == SK_STORAGE_FAILED ? strerror(it->store.write_error) : detail);
}
