#include <errno.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>
#include <time.h>

#include "agent.h"

/* The exit codes of `swarmkeep`. */
enum { FAULT = 1, USAGE = 2, MACHINE = 3, REFUSED = 4, NETWORK = 5 };

typedef struct {
  const char *code;
  int exit_code;
  const char *advice;
} remedy;

#define NEW_TOKEN "get a new token (`swarmkeep fleet add FLEET --reissue DEVICE --out FILE`), and `join` with it."
#define CHECK_KERNEL "Check that memory is free, and that the kernel has getrandom, as from Linux 3.17 on."
#define RESTORE_KEY "Restore key.pem. Without it, the registrar has to run `swarmkeep fleet replace`."
#define MESH_IS_BUSY "The validators are busy. Repeat the command later, or start `run`, which waits for its turn."
#define MESH_IS_SHORT "Validators are down or too slow: tell their operators. `run` keeps trying."
#define ASK_REGISTRAR "Ask the fleet's registrar: a hold can be released, a revocation is permanent."
#define WITHOUT_PROXY "To go without it, list the validators in no_proxy, and leave out --proxy."
#define GIVE_LOGIN "Check the user and password in http://USER:PASSWORD@HOST:PORT. The proxy has to offer Basic."

/* The last row of each table is for all other codes. */
static const remedy OWN[] = {
    {"usage", USAGE, "See `swarmkeep-lite --help`."},
    {"not-joined", USAGE,
     "Run `swarmkeep-lite join --token-file FILE` first, or select the device's folder with --data."},
    {"bad-join-token", USAGE, "Give a text file with only this device's token or row, from `swarmkeep fleet add`."},
    {"join-token-cut", USAGE, "Copy this device's whole token or row from tokens.csv again, as one line."},
    {"join-token-foreign", USAGE, "Give this device's token, or choose another folder with --data."},
    {"input-too-large", USAGE, "Sign a hash of the content instead, or split it."},
    {"bad-key", USAGE, "Give a P-256 or Ed25519 key as `openssl pkey` writes it, without a passphrase."},
    {"wrong-key", USAGE, "Give the listed key with --key and an empty folder, or use the token of this device's key."},
    {"key-exists", USAGE,
     "Leave out --key and --key-type, or choose another folder with --data. Keys are never replaced."},
    {"key-missing", MACHINE, RESTORE_KEY},
    {"key-changed", MACHINE, RESTORE_KEY},
    {"state-damaged", MACHINE,
     "Try again, with the version that wrote them. Otherwise remove state.0 and state.1, " NEW_TOKEN},
    {"folder-locked", MACHINE, "Stop that process first, or choose another folder with --data."},
    {"file-missing", MACHINE, "Check the path."},
    {"file-forbidden", MACHINE,
     "Give the agent's account access to that path, on a writable file system. It creates no target of another user's "
     "link."},
    {"file-exposed", MACHINE, "If you trust its content, give it to the agent's account, with mode 0700 or 0600."},
    {"not-a-file", MACHINE, "Give a file in this folder."},
    {"file-too-large", MACHINE, "Check that the path refers to the right file."},
    {"disk-full", MACHINE, "Free some space; data stored earlier is not affected."},
    {"file-error", MACHINE, "Check the path, the disk and the system log."},
    {"storage-failed", MACHINE, "Make the data folder writable, or free some space; `run` then stores the state."},
    {"key-failed", MACHINE, CHECK_KERNEL},
    {"port-failed", MACHINE, CHECK_KERNEL},
    {"hook-failed", MACHINE, "Test the command manually. While `run` is running, it is repeated until it succeeds."},
    {"tls-key-kept", MACHINE, "Delete that file when no program needs it."},
    {"key-unreachable", MACHINE, "Put --out outside the data folder, or let the group enter that folder."},
    {"owner-not-kept", MACHINE, "Add the agent's account to that group, or run it as root; then set the owner again."},
    {"access-not-kept", MACHINE, "Let only its owner write to the folder; then set the file's owner and mode again."},
    {"crl-not-kept", USAGE, "If a program reads this file, run the agent without --no-crl. Otherwise delete the file."},
    {"device-clock-wrong", MACHINE, "Set the machine's clock: other programs verify certificates by it."},
    {"no-x509", REFUSED,
     "If this persists, new group keys wait for `swarmkeep mesh certify`, or the fleet has no X.509."},
    {"twins-missing", REFUSED, "Ask the fleet's registrar. If its peers accept only P-256, use the agent `swarmkeep`."},
    {"revoked", REFUSED, ASK_REGISTRAR},
    {"expired", REFUSED, "Keep `swarmkeep-lite run` running, which renews the certificate."},
    {"tls-files-invalid", NETWORK, "Repeat `join` if it has failed. Otherwise `run` names the cause in a warning."},
    {"unreachable", NETWORK,
     "Check the network, and that the validators run Swarmkeep 0.7.0 or later, with their routes without TLS."},
    {"bad-proxy", USAGE, "Write http://HOST:PORT or http://USER:PASSWORD@HOST:PORT, and percent-encode the password."},
    {"proxy-unreachable", NETWORK, "Check the proxy's address, and that it runs. " WITHOUT_PROXY},
    {"no-time", NETWORK, "Check that the device reaches most validators, within 20 s for each request."},
    {"too-slow", NETWORK, "Try again; `run` does so itself. On a slow link, choose a longer --interval, or --no-crl."},
    {"list-too-long", NETWORK, "If this persists, raise --max-list, or leave it out."},
    {"list-no-room", MACHINE,
     "Renewals go on, but crl.pem will expire. If this persists, free memory, put --out on a disk, or use --no-crl."},
    {"list-too-slow", NETWORK, "`run` allows more time at each attempt, but `run --once` does not."},
    {"list-not-stored", MACHINE, "Make the data folder writable, or free some space; `run` then stores the list."},
    {"no-room", FAULT, "Report this to Swarmkeep's maintainers."},
    {NULL, NETWORK,
     "Try again; `run` does so itself. If this persists, a proxy alters answers. After a recovery, " NEW_TOKEN},
};

static const remedy REFUSALS[] = {
    {"code-used", REFUSED,
     "The token was used for another key. If by a stranger, tell the registrar. Otherwise " NEW_TOKEN},
    {"wrong-code", REFUSED, "If the token has expired or was replaced, " NEW_TOKEN},
    {"malformed", NETWORK, "A join by token needs validators of Swarmkeep 0.8.0 or later: have them upgraded first."},
    {"grace-over", REFUSED, "If this persists, the certificate expired too long ago: " NEW_TOKEN},
    {"generation-old", REFUSED, "If this persists, the validators cannot confirm its key: " NEW_TOKEN},
    {"revoked", REFUSED, ASK_REGISTRAR},
    {"on-hold", REFUSED, ASK_REGISTRAR},
    {"not-listed", NETWORK, "A new device has no revocation proof until the next list; `run` asks again."},
    {"quota-exceeded", REFUSED, "Wait for the fleet's next period; `run` does so itself."},
    {"overloaded", NETWORK, MESH_IS_BUSY},
    {"too-many-requests", NETWORK, MESH_IS_BUSY},
    {"too-few-validators", NETWORK, MESH_IS_SHORT},
    {"place-in-doubt", NETWORK, MESH_IS_SHORT},
    {"keys-not-certified", NETWORK, "If this persists, ask the founder to run `swarmkeep mesh certify`."},
    {"plain-routes-off", REFUSED,
     "Ask the operators for `swarmkeep validator init --plain-routes`, or use `swarmkeep`."},
    {NULL, NETWORK, "Try again; `run` does so itself. See Swarmkeep's reference of errors."},
};

/* tinyproxy answers a wrong password with 401. */
static const remedy FOREIGN_ANSWERS[] = {
    {"http-401", NETWORK, GIVE_LOGIN},
    {"http-407", NETWORK, GIVE_LOGIN},
    {"http-403", NETWORK, "Have the proxy allow this device, and the validators' hosts and ports. " WITHOUT_PROXY},
    {"http-5", NETWORK, "See the proxy's log, and check that it reaches the validators. " WITHOUT_PROXY},
    {NULL, NETWORK, "Check whether the network needs a login in a browser, or a proxy filters these requests."},
};

static bool warns;

bool report_as_warnings(bool is_warning) {
  bool previous = warns;
  warns = is_warning;
  return previous;
}

static int print(const remedy *table, bool is_warning, const char *code, const char *message) {
  while (table->code && strcmp(table->code, code) != 0) table++;
  (void)fprintf(stderr, "%s: %s (%s)\n  %s\n", is_warning ? "warning" : "error", message, code, table->advice);
  return table->exit_code;
}

int report(const char *code, const char *format, ...) {
  char message[MESSAGE_SIZE];
  va_list values;
  va_start(values, format);
  (void)vsnprintf(message, sizeof message, format, values);
  va_end(values);
  return print(OWN, warns, code, message);
}

void report_warning(const char *code, const char *format, ...) {
  char message[MESSAGE_SIZE];
  va_list values;
  va_start(values, format);
  (void)vsnprintf(message, sizeof message, format, values);
  va_end(values);
  (void)print(OWN, true, code, message);
}

static const char *code_of(int error) {
  if (error == ENOENT) return "file-missing";
  if (error == EISDIR) return "not-a-file";
  if (error == EFBIG) return "file-too-large";
  if (error == ENOSPC || error == EDQUOT) return "disk-full";
  return error == EACCES || error == EPERM || error == EROFS ? "file-forbidden" : "file-error";
}

int report_file(const char *path, const char *name, const char *participle) {
  int error = errno;
  return report(code_of(error), "%s%s%s cannot be %s: %s", path, name ? "/" : "", name ? name : "", participle,
                strerror(error));
}

int report_refusal(const sk_action *sleep) {
  char message[SENTENCE_SIZE];
  (void)snprintf(message, sizeof message, "%s:%u has refused a request, in an unsigned answer", sleep->host,
                 (unsigned)sleep->port);
  return print(REFUSALS, warns, sleep->refusal, message);
}

int report_foreign_answer(unsigned status, const char *message) {
  char code[sizeof "http-4294967295"];
  (void)snprintf(code, sizeof code, "http-%u", status);
  const remedy *row = FOREIGN_ANSWERS;
  while (row->code && strncmp(row->code, code, strlen(row->code)) != 0) row++;
  return print(&(remedy){NULL, row->exit_code, row->advice}, warns, code, message);
}

int report_problem(sk_status problem, const char *detail) {
  const char *code = sk_code(problem);
  switch (problem) {
    case SK_UNREACHABLE:
      return report(code, "no validator has answered; %s", detail);
    case SK_NO_TIME:
      return report(code, "too few validators have signed the same time");
    case SK_STORAGE_FAILED:
      return report(code, "the device's state cannot be written: %s", detail);
    case SK_KEY_FAILED:
      return report(code, "the device's key cannot sign");
    case SK_PORT_FAILED:
      return report(code, "the agent gets no random bytes or no memory");
    case SK_WRONG_KEY:
      return report(code, "the token or the stored certificate is for another key");
    case SK_NO_ROOM:
      return report(code, "the mesh's data exceeds the agent's limits");
    default:
      return report(code, "the validators' answers have failed a check, and were dropped; %s", detail);
  }
}

date_text date_of(uint64_t seconds) {
  date_text date = {"an invalid date"};
  time_t time = (time_t)seconds;
  struct tm parts;
  if ((uint64_t)time == seconds && gmtime_r(&time, &parts))
    (void)strftime(date.text, sizeof date.text, "%FT%TZ", &parts);
  return date;
}
