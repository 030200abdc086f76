/*
 * Chooses the next request: the task whose round has begun, or else the first that is due and not pausing, and a server
 * that it has not asked in this round. The servers are the members of the committee list, followed by the token's
 * addresses. No answer interrupts a round, or moves its sender forward (docs/protocol/small-devices.md, section 4).
 */
#include "device.h"

enum {
  HTTP_OK = 200,
  TIMEOUT_MS = 10000,
  FIRST_PAUSE_SECONDS = 4,
  LONGEST_PAUSE_SECONDS = 900,
  LISTED_PAUSE_SECONDS = 3600, /* a revoked device would otherwise load the mesh for ever */
  PAUSE_DOUBLINGS = 10,
  PAUSE_SPREAD_PERCENT = 50,
  RETRY_AFTER_LIMIT = 300
};

/* A task that is switched off is null, so that the linker drops its code. */
static const sk_task *const tasks[TASK_COUNT] = {
    [TASK_BUNDLE] = &sk_bundle_task,
    [TASK_TIME] = &sk_time_task,
    [TASK_AUTHORITY] = SK_WITH_X509 ? &sk_authority_task : NULL,
    [TASK_LINK] = SK_WITH_X509 ? &sk_link_task : NULL,
    [TASK_CERTIFICATE] = &sk_certificate_task,
    [TASK_STANDING] = &sk_standing_task,
    [TASK_COMPANY] = SK_WITH_X509 && SK_WITH_COMPANY ? &sk_company_task : NULL,
    [TASK_LIST] = SK_WITH_LISTS ? &sk_list_task : NULL,
};

static uint64_t due_ms(const sk_device *device, unsigned task) {
  const bool has_trust = device->trust.encoded.size > 0 && !device->state.follows_token;
  const bool is_current = device->session.has_time && sk_trust_dates(device) == SK_OK;
  if (tasks[task] == NULL || (task > TASK_BUNDLE && !has_trust) || (task > TASK_TIME && !is_current)) return SK_NEVER;
  if (SK_WITH_NEIGHBOURS && device->options.only_signs && task != TASK_TIME && task != TASK_STANDING) return SK_NEVER;
  return tasks[task]->due(device);
}

/* ---- Servers ---- */

/* Returns a server's endpoint, or nothing for an address of the token that is also a member's. */
static sk_bytes endpoint_of(const sk_device *device, unsigned server) {
  const sk_committee *committee = &device->trust.committee;
  if (server < committee->size) return sk_committee_member(committee, server).endpoint;
  const sk_bytes address = sk_token_address(&device->token, server - committee->size);
  for (unsigned i = 0; i < committee->size; i++) {
    if (sk_equal(address, sk_committee_member(committee, i).endpoint)) return SK_NONE;
  }
  return address;
}

static bool address(sk_device *device, unsigned server, sk_action *action) {
  sk_bytes host;
  uint32_t port;
  if (!sk_split_endpoint(endpoint_of(device, server), &host, &port) || port > UINT16_MAX) return false;
  memcpy(device->host, host.data, host.size);
  device->host[host.size] = '\0';
  action->host = device->host;
  action->port = (uint16_t)port;
  return true;
}

/* Addresses the action to a server that the task has not tried. Members come first, beginning at the task's turn. */
static bool choose_server(sk_device *device, unsigned task, sk_action *action) {
  sk_session *session = &device->session;
  sk_progress *progress = &session->progress[task];
  const unsigned members = device->trust.committee.size, others = device->token.address_count;
  const unsigned count = members + (tasks[task]->is_for_members ? 0 : others);
  /* Silent servers wait for the second pass, so that one that is down delays only one task. */
  for (unsigned step = 0; step < 2 * count; step++) {
    const unsigned turn = device->turns[task] + step % count;
    const unsigned server = step % count < members ? turn % members : members + turn % others;
    const uint64_t bit = UINT64_C(1) << server;
    if (((progress->tried | (step < count ? session->silent : 0)) & bit) != 0) continue;
    progress->tried |= bit;
    session->server = server;
    if (address(device, server, action)) return true;
  }
  return false;
}

/* ---- Rounds ---- */

/* Keeps the failure of a majority, if there is one (Boyer and Moore), so that one liar does not choose the advice. */
static void note_failure(sk_progress *progress, unsigned server, sk_status problem, sk_bytes refusal) {
  if (problem == SK_UNREACHABLE) {
    /* Any answer says more than a server that is down. */
    if (progress->problem == SK_OK) progress->problem = problem;
  } else if (progress->lead == 0) {
    progress->problem = problem;
    progress->server = (uint8_t)server;
    progress->lead = 1;
    sk_writer text = SK_WRITER(progress->refusal);
    sk_put(&text, refusal);
    sk_put_byte(&text, '\0');
  } else if (problem == progress->problem &&
             sk_equal(refusal, SK_BYTES(progress->refusal, strlen(progress->refusal)))) {
    progress->lead++;
  } else {
    progress->lead--;
  }
}

/* Keeps the longest waits of the round in order. The one at position f is at most an honest member's. */
static void note_wait(sk_session *session, sk_bytes headers) {
  uint16_t wait = (uint16_t)sk_min(sk_header_number(headers, SK_TEXT("retry-after:")), RETRY_AFTER_LIMIT);
  for (size_t i = 0; i < SK_COUNT(session->waits); i++) {
    const uint16_t kept = session->waits[i];
    if (kept >= wait) continue;
    session->waits[i] = wait;
    wait = kept;
  }
}

static sk_bytes code_of_status(unsigned status, sk_writer text) {
  sk_put(&text, SK_TEXT("http-"));
  sk_put_decimal(&text, status);
  return sk_written(&text);
}

static void end_round(sk_device *device, unsigned task) {
  sk_progress *progress = &device->session.progress[task];
  note_failure(progress, 0, SK_UNREACHABLE, SK_NONE);
  if (tasks[task]->give_up != NULL) tasks[task]->give_up(device);
  /* Refusals have given their own hints, except those of the time. */
  const bool is_explained =
      progress->problem == SK_STORAGE_FAILED || (progress->problem == SK_REFUSED && task != TASK_TIME);
  if (!is_explained && !tasks[task]->is_optional) sk_want_bundle(device);
  const bool is_listed = task == TASK_CERTIFICATE && device->state.standing == SK_STANDING_LISTED;
  const uint64_t pause = sk_min((uint64_t)FIRST_PAUSE_SECONDS << sk_min(progress->failures, PAUSE_DOUBLINGS),
                                is_listed ? LISTED_PAUSE_SECONDS : LONGEST_PAUSE_SECONDS);
  const uint32_t wait_ms = UINT32_C(1000) * device->session.waits[device->trust.committee.faults];
  progress->resumes_ms = sk_ms_after(device, pause, PAUSE_SPREAD_PERCENT) + wait_ms;
  progress->failures++;
  progress->tried = 0;
  progress->answers = 0;
}

/* Makes the action the task's next request. Returns false if its round is over. */
static bool send_next(sk_device *device, unsigned task, sk_action *action) {
  sk_session *session = &device->session;
  sk_progress *progress = &session->progress[task];
  if (progress->tried == 0) {
    progress->problem = SK_OK;
    progress->lead = 0;
    memset(session->waits, 0, sizeof session->waits);
    /* Of any f + 1 rounds of a task in a row, one begins at an honest member. */
    device->turns[task]++;
  }
  /* A coordinator can spoil a serial, and can add rounds to shift a rotation. So each one is drawn. */
  if (task == TASK_CERTIFICATE)
    (void)device->port->random(device->port->context, (uint8_t *)&device->turns[task], sizeof *device->turns);
  sk_action request = {
      .kind = SK_SEND,
      .path = device->path,
      .answer_limit = (size_t)sk_max(tasks[task]->answer_limit, SK_REFUSAL_LIMIT),
      .timeout_ms = tasks[task]->timeout_ms > 0 ? tasks[task]->timeout_ms : TIMEOUT_MS,
      .is_list = task == TASK_LIST,
      .refusal = "",
  };
  if (!choose_server(device, task, &request)) return false;
  sk_writer path = SK_WRITER(device->path);
  sk_put(&path, SK_BYTES(tasks[task]->path, strlen(tasks[task]->path)));
  const sk_status status = tasks[task]->ask == NULL ? SK_OK : tasks[task]->ask(device, &path, &request);
  sk_put_byte(&path, '\0');
  if (status != SK_OK) {
    progress->problem = status;
    return false;
  }
  session->is_open = true;
  session->task = task;
  session->sent_ms = device->now_ms;
  *action = request;
  return true;
}

/* Sends a request for the first task that is ready. Otherwise sets the end and the problem of the sleep. */
static void choose_action(sk_device *device, sk_action *action) {
  sk_session *session = &device->session;
  /* Hints wait for the end of the round, or a member could keep a request from the others until it is too old. */
  const bool is_in_round =
      session->progress[session->task].tried != 0 && due_ms(device, session->task) <= device->now_ms;
  for (unsigned task = is_in_round ? session->task : 0; task < TASK_COUNT; task++) {
    sk_progress *progress = &session->progress[task];
    uint64_t ready_ms = due_ms(device, task);
    if (ready_ms <= device->now_ms) {
      ready_ms = sk_max(progress->resumes_ms, tasks[task]->held_until == NULL ? 0 : tasks[task]->held_until(device));
      const bool is_ready = ready_ms <= device->now_ms;
      if (is_ready && send_next(device, task, action)) return;
      /* A hold ends the round too, so that the next request is not left to the members that remain. */
      if (is_ready || is_in_round) {
        end_round(device, task);
        *action = (sk_action){.kind = SK_WORK, .refusal = ""};
        return;
      }
      if (action->problem == SK_OK && !tasks[task]->is_optional) {
        action->problem = progress->problem == SK_OK ? SK_UNREACHABLE : progress->problem;
        if (action->problem == SK_REFUSED && address(device, progress->server, action))
          action->refusal = progress->refusal;
      }
    }
    action->until_ms = sk_min(action->until_ms, ready_ms);
  }
  if (action->problem == SK_OK) action->problem = device->unsaved;
  session->silent = 0;
}

/* Stores that the transition period is over, so that a restart without the time does not trust the previous keys again.
 */
static uint64_t close_transition(sk_device *device) {
  const uint64_t ends = device->trust.group.transition_ends, ends_ms = sk_ms_at(device, ends);
  if (device->state.saved_at >= ends) return SK_NEVER;
  if (ends_ms > device->now_ms) return ends_ms;
  sk_state next = device->state;
  next.link = SK_NONE;
  /* After a failure, the next call tries again. */
  (void)sk_commit(device, &next);
  return SK_NEVER;
}

sk_status sk_next(sk_device *device, uint64_t now_ms, sk_action *action) {
  if (device->session.is_open) (void)sk_answer(device, now_ms, &(sk_response){0});
  device->now_ms = now_ms;
  *action = (sk_action){.kind = SK_SLEEP, .until_ms = SK_NEVER, .refusal = ""};
  if (device->writes == 0) return SK_NOT_JOINED;
  if (sk_wants_neighbours(device)) (void)sk_known_time(device); /* counts from the start */
  action->until_ms = close_transition(device);
  choose_action(device, action);
  action->identity_changed = sk_note_identity(device);
  return SK_OK;
}

sk_status sk_answer(sk_device *device, uint64_t now_ms, const sk_response *response) {
  sk_session *session = &device->session;
  if (!session->is_open) return SK_BAD_CALL;
  session->is_open = false;
  device->now_ms = now_ms;
  const sk_task *task = tasks[session->task];
  sk_progress *progress = &session->progress[session->task];

  sk_status result = SK_UNREACHABLE;
  sk_refusal refusal = {0};
  uint8_t memory[SK_CODE_LIMIT];
  if (response->status == HTTP_OK) {
    result = task->take(device, response->body);
    session->is_open = result == SK_AGAIN;
    if (session->is_open) return SK_AGAIN;
  } else if (response->status == 0) {
    session->silent |= UINT64_C(1) << session->server;
  } else {
    result = SK_REFUSED;
    refusal = sk_refusal_decode(response->body);
    if (refusal.code.size == 0) refusal.code = code_of_status(response->status, SK_WRITER(memory));
    note_wait(session, response->headers);
    if (task->refused != NULL && task->refused(device, &refusal)) progress->tried = 0;
  }
  if (result == SK_STORAGE_FAILED) {
    /* The answer was valid, and no other server can mend the flash. The round ends with this problem. */
    progress->tried = UINT64_MAX;
    progress->lead = 0;
  }
  if (result == SK_OK) progress->answers++;
  else note_failure(progress, session->server, result, refusal.code);
  if (due_ms(device, session->task) > now_ms) *progress = (sk_progress){0};
  if (response->status != 0) sk_follow_hints(device, response, result);
  return result;
}
