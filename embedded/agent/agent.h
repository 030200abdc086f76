/*
 * The parts of swarmkeep-lite. Each uses only those above it.
 * An int result is 0, or the exit code of a failure that has been reported.
 */
#ifndef AGENT_H
#define AGENT_H

#include "http.h"
#include "linux_port.h"

/* The room for texts, which are cut to it. */
enum { NAME_SIZE = 32, SENTENCE_SIZE = 400, MESSAGE_SIZE = 1024 };

/* ---- report.c ---- */

/* Errors and warnings: a message, a stable code and the next step, on the standard error. */

/* Reports a failure, and returns its exit code. */
int report(const char *code, const char *format, ...) __attribute__((format(printf, 2, 3)));
/* Reports a problem after which the agent goes on. */
void report_warning(const char *code, const char *format, ...) __attribute__((format(printf, 2, 3)));
/* Reports errno for a file or folder. `name` is a file in `path`, or null. */
int report_file(const char *path, const char *name, const char *participle);
/* Reports a failure of the library. `detail` describes the last request or write that has failed. */
int report_problem(sk_status problem, const char *detail);
/* Reports the refusal that is the problem of a sleep. */
int report_refusal(const sk_action *sleep);
/* Reports an answer that is not a validator's, with the code http-NNN. */
int report_foreign_answer(unsigned status, const char *message);

/* Chooses whether the following reports are warnings, after which the agent goes on. Returns the previous choice. */
bool report_as_warnings(bool is_warning);

typedef struct {
  char text[NAME_SIZE];
} date_text;

/* Formats seconds since 1970 as in RFC 3339. */
date_text date_of(uint64_t seconds);

/* ---- proxy.c: chooses the proxy (docs/devices/networks.md) ---- */

typedef struct {
  const char *source;  /* the name of the option or the variable, or null if there is no proxy */
  const char *problem; /* why its value is invalid, or null */
  http_proxy server;
} proxy_setting;

typedef struct {
  char text[HTTP_ADDRESS_SIZE];
} proxy_text;

/*
 * Reads the value of --proxy, or if that is null the environment, and erases the passwords in both.
 * An invalid variable fails only the requests that need it.
 */
int proxy_read(proxy_setting *it, char *option);

bool proxy_is_for(const proxy_setting *it, const char *host, uint16_t port);

/* Returns "the proxy HOST:PORT of SOURCE". */
proxy_text proxy_name(const proxy_setting *it);

int proxy_report_setting(const proxy_setting *it);

/* Returns whether a word may be a proxy's address with a password. */
bool proxy_resembles_login(const char *word);

/* ---- options.c: the command line ---- */

#define NO_GROUP ((gid_t) - 1)

typedef enum {
  COMMAND_HELP,
  COMMAND_VERSION,
  COMMAND_KEY,
  COMMAND_JOIN,
  COMMAND_RUN,
  COMMAND_SIGN,
  COMMAND_STATUS
} command;

typedef struct {
  command command;
  const char *data, *out, *token_file, *key_file, *hook, *content_file, *audience;
  gid_t key_group;           /* that may read tls.key, or NO_GROUP */
  size_t public_key_size;    /* of --key-type, or 0 */
  uint32_t interval_seconds; /* or 0 */
  uint32_t grace_seconds;    /* or 0 */
  size_t list_limit;         /* in bytes, or 0 */
  proxy_setting proxy;
  bool is_once, has_no_crl, is_offline, is_verbose;
} options;

int options_parse(options *given, int count, char **words);
void options_print_help(void);

/* ---- token_file.c ---- */

/* Reads a file with one join token onto the heap, as UTF-8. "-" is the standard input. */
int token_file_read(const char *path, sk_bytes *content);

/* ---- data_folder.c ---- */

/*
 * The device in its data folder:
 *
 *     key.pem            the private key, PKCS#8, unencrypted; written once
 *     state.0, state.1   the library's slots
 *     crl.der            a revocation list with the newest entries
 *     proof.bin          the time and the proof of own_proof.c
 */

#define KEY_NAME "key.pem"
#define LIST_NAME "crl.der"
#define PUBLISHED_LIST_NAME "crl.pem"
#define LIST_LABEL "X509 CRL"

typedef struct {
  sk_bytes der;        /* a mapping; may be empty */
  uint64_t generation; /* of the keys that were trusted when it was taken */
  bool is_outdated;    /* it is of former keys, or older than the slots say, and only better than none */
  struct {
    uint64_t generation, entries, rewrite_at;
  } stored;
  int write_error;       /* errno, while crl.der lacks it */
  struct stat published; /* of crl.pem, when that was last found to have it; or zeros */
  unsigned doublings;    /* of the time for a download */
} kept_list;

typedef struct {
  const options *given;
  store store;
  bool has_copy_of_state; /* --out has what the data folder lacks */
  bool has_warned_of_state;
  sk_device *device;
  kept_list list;
  uint64_t work[SK_WORK_SIZE / sizeof(uint64_t)];
} data_folder;

/*
 * Opens the process's one data folder. `key` and `join` create it, and all commands but `sign` and `status` lock it
 * until the process ends. The other three need a device that has stored a token.
 */
int data_folder_open(data_folder **opened, const options *given);

/* Creates or imports the key, if the folder has none. */
int data_folder_provide_key(data_folder *it);

/*
 * `run` goes on from memory while the folder cannot be written. This tries again, and otherwise leaves a copy of the
 * state in --out, so that the next process neither publishes older files nor renews again. Ends the process if the
 * folder no longer has the key.
 */
void data_folder_save(data_folder *it);
/* Does the same, and says what a restart would lose. */
void data_folder_save_or_warn(data_folder *it);

/* Returns the device's identity, which is empty before a token is stored. */
sk_identity data_folder_identity(const data_folder *it);

/* ---- new_entries.c ---- */

/* Returns whether a list has a serial number that a list in PEM lacks. A null or unreadable one lacks all. */
bool list_has_new_entries(sk_bytes list, FILE *published);

/* ---- kept_list.c: the revocation list, of which the agent has one copy in memory ---- */

/* Loads the newer one of crl.der and, in `run`, of crl.pem, and shows it to the library. */
void kept_list_recall(data_folder *it);

/* Takes over a mapping that the library has just accepted. */
void kept_list_take(data_folder *it, sk_bytes *list);

/* Writes crl.der if that is due, and if the list leaves room for the other files. Otherwise sets `write_error`. */
void kept_list_save(data_folder *it);
void kept_list_save_or_warn(data_folder *it);

/* Returns whether the crl.pem of a folder has the list. */
bool kept_list_is_in(data_folder *it, int folder);

/* Opens the crl.pem of a folder, or returns null. */
FILE *kept_list_open_published(int folder);

/* ---- list_download.c: receives a list ---- */

typedef struct {
  http_sink sink;
  data_folder *data;
  spool spool;
  uint64_t began;
  bool has_released; /* the kept list has made room */
  bool lacks_room, is_late;
  size_t size; /* as announced, or as far as it has arrived */
} list_download;

/* The download must not move afterwards. */
void list_download_begin(list_download *it, data_folder *data, size_t limit);
/* Returns what the sink has got, as a mapping. */
sk_bytes list_download_content(list_download *it, bool is_complete);
/* Keeps or releases the content. */
void list_download_end(list_download *it, sk_bytes *content, bool is_accepted);

/* ---- validity.c: judges whether peers accept the device ---- */

/* The machine's clock counts as wrong beyond this. */
#define CLOCK_TOLERANCE_SECONDS 60

/* Returns the validators' time, or the machine's if they have not given one. */
uint64_t validity_now(const sk_identity *identity);

/* Returns whether the device has its own X.509 certificate and the mesh's. */
bool validity_has_x509(const sk_identity *identity);

void validity_warn_of_twins(void);

/* Fails if the device is revoked or held. */
int validity_check_standing(const sk_identity *identity);
/* Fails also if the device lacks a valid X.509 certificate, or a valid list that it needs. */
int validity_check(const sk_identity *identity, bool needs_list);

/* ---- check.c: makes the library's requests ---- */

/* `join` and `run --once` begin no request after this time. */
#define CHECK_MILLISECONDS 300000

/* The outcome of the requests from one sleep of the library to the next. It begins as zeros. */
typedef struct {
  sk_action action; /* the last one */
  char last_failure[MESSAGE_SIZE];
  /* What has kept the last request from its validator, as far as the agent can tell. */
  struct {
    enum { OBSTACLE_NONE, OBSTACLE_SETTING, OBSTACLE_PROXY, OBSTACLE_ANSWER } kind;
    unsigned status; /* of the answer */
    char message[MESSAGE_SIZE];
  } obstacle;
  bool has_reached_mesh; /* an answer has passed the library's checks */
  /* Why a list has not arrived, if that was not up to the server. */
  enum { LIST_UNHINDERED, LIST_TOO_LONG, LIST_NO_ROOM, LIST_TOO_SLOW } list_obstacle;
  size_t list_size;
  bool skips_lists; /* until the round ends */
} check;

/* Runs the library until it sleeps. Returns false if it is still busy after the first request that ends too late. */
bool check_continue(data_folder *it, check *current, uint32_t milliseconds);
/* Reports what was due, and has failed or is unfinished. */
int check_report(const data_folder *it, const check *ended);

/* ---- own_proof.c ---- */

/* Gives the library a time and the device's revocation proof. Succeeds without a proof only with --offline. */
int own_proof_provide(data_folder *data);

/* ---- tls_folder.c ---- */

/* The files for TLS software, as `swarmkeep device run` writes them (docs/protocol/agent.md, section 7). */

/* A set of files has one bit for each. */
typedef unsigned tls_files;

typedef struct {
  char text[NAME_SIZE];
} tls_file_names;

/* Creates the folder, so that a wrong path fails at the start. Warns if --no-crl leaves its list to expire. */
int tls_folder_prepare(const data_folder *it);

/*
 * Replaces the files that differ from the stored identity and list, and adds them to `changed`. A list that cannot be
 * written does not hold back the others, and is only a `list_failure`.
 */
int tls_folder_write(data_folder *it, tls_files *changed, int *list_failure);

/* Returns whether crl.pem has gained an entry since the following function was last called, by any process. */
bool tls_folder_has_new_revocations(const options *given);
void tls_folder_forget_new_revocations(const options *given);

/* Returns the names, separated by spaces. */
tls_file_names tls_folder_names(tls_files files);

/* ---- hook.c ---- */

/*
 * The user's command, which gets SWARMKEEP_FOLDER and SWARMKEEP_CHANGED as with `swarmkeep device run`. It also gets
 * SWARMKEEP_NEW_REVOCATIONS, since a small device has no openssl with which a hook could compare lists.
 */

/* Waits at most a minute for the command, and not for programs that it leaves in the background. */
int hook_run(const char *script, const char *folder, const char *changed, bool has_new_revocations);

/* Ends a running hook. Safe in a signal handler. */
void hook_stop(void);

/* ---- key.c, join.c, run.c, sign.c, status.c ---- */

int command_key(const options *given);
int command_join(const options *given);
int command_run(const options *given);
int command_sign(const options *given);
int command_status(const options *given);

#endif
