/* `run`: keeps the certificate, the list and the files for TLS current. */
#include <errno.h>
#include <signal.h>
#include <stdio.h>
#include <time.h>
#include <unistd.h>

#include "clock.h"
#include "agent.h"

/* The agent compares its files this often, both between checks and during a long one. */
#define REPAIR_MILLISECONDS 30000
#define LONGEST_HOOK_PAUSE 900000

typedef struct {
  data_folder *data;
  /* The hook is due at the start too, since an earlier process may have ended between a change and its hook. */
  bool is_hook_due;
  tls_files changed;                 /* since the hook last succeeded */
  uint64_t hook_pause, hook_resumes; /* in milliseconds, after a failure */
  /* Each of these is reported when it begins. */
  bool is_listed, is_clock_wrong, lacks_x509, lacks_twins;
} agent;

static volatile sig_atomic_t is_service;

/* Every write is atomic, so the agent can end at any point. */
static void stop(int number) {
  hook_stop(); /* NOLINT(bugprone-signal-handler,cert-sig30-c,cert-msc54-cpp): it only calls kill */
  _exit(is_service ? 0 : 128 + number);
}

static sigset_t only_hangup(void) {
  sigset_t signals;
  (void)sigemptyset(&signals);
  (void)sigaddset(&signals, SIGHUP);
  return signals;
}

/*
 * Waits for SIGHUP, and then makes all checks and a failed hook due. The signal is always blocked, so it interrupts no
 * request, and stays pending until this call.
 */
static bool takes_hangup(agent *it, uint64_t milliseconds) {
  sigset_t signals = only_hangup();
  struct timespec pause = {(time_t)(milliseconds / 1000), (long)(milliseconds % 1000) * 1000000};
  if (sigtimedwait(&signals, NULL, &pause) != SIGHUP) return false;
  puts("checking now, after SIGHUP");
  sk_check_now(it->data->device);
  it->hook_resumes = 0;
  return true;
}

static int run_hook(agent *it) {
  const options *given = it->data->given;
  bool has_new_revocations = tls_folder_has_new_revocations(given);
  int failure = hook_run(given->hook, given->out, tls_folder_names(it->changed).text, has_new_revocations);
  if (!failure && has_new_revocations) tls_folder_forget_new_revocations(given);
  /* A hook that gives the whole folder to a server has made the copy of the state unusable. */
  if (!store_is_saved(&it->data->store)) data_folder_save(it->data);
  it->is_hook_due = failure != 0;
  if (!failure) it->changed = 0;
  uint64_t pause = it->hook_pause ? 2 * it->hook_pause : REPAIR_MILLISECONDS;
  it->hook_pause = !failure ? 0 : pause < LONGEST_HOOK_PAUSE ? pause : LONGEST_HOOK_PAUSE;
  it->hook_resumes = clock_milliseconds() + it->hook_pause;
  return failure;
}

/* Writes the files that have changed, and runs the hook. */
static int publish(agent *it) {
  const options *given = it->data->given;
  data_folder_save(it->data);
  /* A failing flash gets a list only once in each check. */
  if (it->data->list.write_error != EIO) kept_list_save(it->data);
  sk_identity identity = data_folder_identity(it->data);
  if (!validity_has_x509(&identity)) return 0;
  tls_files written = 0;
  int list_failure = 0;
  int failure = tls_folder_write(it->data, &written, &list_failure);
  if (written) printf("wrote %s\n", tls_folder_names(written).text);
  it->changed |= written;
  bool is_repeated = it->is_hook_due && clock_milliseconds() >= it->hook_resumes;
  it->is_hook_due = it->is_hook_due || written;
  if (!failure && given->hook && (written || is_repeated)) failure = run_hook(it);
  return failure ? failure : list_failure;
}

/* Returns whether a condition has just begun. */
static bool begins(bool *was, bool is) {
  bool has_begun = is && !*was;
  *was = is;
  return has_begun;
}

static void warn_of_clock(agent *it, const sk_identity *identity) {
  uint64_t own = (uint64_t)time(NULL);
  uint64_t now = validity_now(identity);
  if (begins(&it->is_clock_wrong, (own > now ? own - now : now - own) > CLOCK_TOLERANCE_SECONDS))
    report_warning("device-clock-wrong", "this machine's clock shows %s, but the validators' time is %s",
                   date_of(own).text, date_of(now).text);
}

static int run_once(agent *it) {
  check only = {0};
  (void)check_continue(it->data, &only, CHECK_MILLISECONDS);
  report_as_warnings(true);
  int problem = check_report(it->data, &only);
  report_as_warnings(false);
  sk_identity identity = data_folder_identity(it->data);
  warn_of_clock(it, &identity);
  if (identity.fleet_expects_twins) validity_warn_of_twins();
  data_folder_save_or_warn(it->data);
  kept_list_save_or_warn(it->data);
  int failure = publish(it);
  if (failure) return failure;
  failure = validity_check(&identity, !it->data->given->has_no_crl);
  return failure && problem && identity.standing != SK_STANDING_LISTED ? problem : failure;
}

/* Publishes the stored files if they are usable, since validators can take minutes to fail. */
static void restore(agent *it) {
  sk_identity identity = data_folder_identity(it->data);
  bool lacks_list = it->data->list.der.size == 0 && !it->data->given->has_no_crl;
  if (identity.expires > validity_now(&identity) && !lacks_list) (void)publish(it);
}

static void announce_changes(agent *it) {
  sk_identity identity = data_folder_identity(it->data);
  warn_of_clock(it, &identity);
  if (begins(&it->lacks_twins, it->lacks_twins || identity.fleet_expects_twins)) validity_warn_of_twins();
  if (it->is_listed && identity.standing == SK_STANDING_GOOD) puts("the device's hold has ended");
  if (begins(&it->is_listed, identity.standing == SK_STANDING_LISTED)) (void)validity_check_standing(&identity);
}

/* Repairs the files meanwhile. The kernel does not count a suspension in one wait, so none is long. */
static void wait_until(agent *it, uint64_t end) {
  for (;;) {
    uint64_t now = clock_milliseconds();
    uint64_t next = now + REPAIR_MILLISECONDS;
    if (it->hook_resumes > now && it->hook_resumes < next) next = it->hook_resumes;
    if (end < next) next = end;
    if (takes_hangup(it, next > now ? next - now : 0) || next == end) return;
    (void)publish(it);
  }
}

/* Does what is due, and waits until more is. On a slow link something is always due, so the library never sleeps. */
static void check_and_wait(agent *it) {
  check current = {0};
  uint64_t end = clock_milliseconds() + CHECK_MILLISECONDS;
  while (!check_continue(it->data, &current, REPAIR_MILLISECONDS) && clock_milliseconds() < end) {
    restore(it);
    announce_changes(it);
    (void)takes_hangup(it, 0);
  }
  (void)check_report(it->data, &current);
  data_folder_save_or_warn(it->data);
  kept_list_save_or_warn(it->data);
  (void)publish(it);
  announce_changes(it);
  sk_identity identity = data_folder_identity(it->data);
  if (begins(&it->lacks_x509, identity.compact.size > 0 && !validity_has_x509(&identity)))
    report_warning("no-x509", "the device lacks its X.509 certificate, or the mesh's, so TLS fails");
  wait_until(it, current.action.kind == SK_SLEEP ? current.action.until_ms : 0);
}

int command_run(const options *given) {
  is_service = !given->is_once;
  sigset_t hangup = only_hangup();
  (void)sigprocmask(SIG_BLOCK, &hangup, NULL);
  (void)signal(SIGTERM, stop);
  (void)signal(SIGINT, stop);
  agent it = {.is_hook_due = true};
  int failure = data_folder_open(&it.data, given);
  if (!failure) failure = tls_folder_prepare(it.data);
  if (failure) return failure;
  if (!given->has_no_crl) kept_list_recall(it.data);
  if (given->is_once) return run_once(&it);
  report_as_warnings(true);
  restore(&it);
  for (;;) check_and_wait(&it);
}
