#include <ctype.h>
#include <grp.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "agent.h"

#define DEFAULT_DATA "/etc/swarmkeep"
#define LONGEST_TIME 86400UL
#define GREATEST_LIST_LIMIT 64000UL

static const char *const COMMANDS[] = {"--help", "--version", "key", "join", "run", "sign", "status"};
enum {
  KEY = 1 << COMMAND_KEY,
  JOIN = 1 << COMMAND_JOIN,
  RUN = 1 << COMMAND_RUN,
  SIGN = 1 << COMMAND_SIGN,
  STATUS = 1 << COMMAND_STATUS
};

typedef enum {
  DATA,
  TOKEN_FILE,
  KEY_FILE,
  KEY_TYPE,
  OUT,
  KEY_GROUP,
  HOOK,
  ONCE,
  INTERVAL,
  NO_CRL,
  MAX_LIST,
  AUDIENCE,
  MESSAGE_OUT,
  OFFLINE,
  GRACE,
  PROXY,
  VERBOSE,
  FLAG_COUNT
} flag;

static const struct {
  const char *name, *value;
  int commands;
  const char *help;
} FLAGS[FLAG_COUNT] = {
    {"--data", "FOLDER", KEY | JOIN | RUN | SIGN | STATUS,
     "the key and state, on lasting storage; by default " DEFAULT_DATA},
    {"--token-file", "FILE", JOIN, "join: the token, or its row of tokens.csv; - is the standard input"},
    {"--key", "FILE", KEY | JOIN, "key, join: an unencrypted private key in PEM, instead of a new one"},
    {"--key-type", "TYPE", KEY | JOIN, "key, join: ed25519, or by default p256"},
    {"--out", "FOLDER", RUN, "run: where to write tls.key, tls.crt, ca.crt and crl.pem"},
    {"--key-group", "GROUP", RUN, "run: the name or number of a group that may read tls.key, such as a server's"},
    {"--hook", "COMMAND", RUN, "run: a shell command for the start and each change of these files"},
    {"--once", "", RUN, "run: renew if that is due, write the files, and exit"},
    {"--interval", "TIME", RUN, "run: the time between checks, such as 30s, 10m or 4h"},
    {"--no-crl", "", RUN, "run: fetch no revocation list; only if no program here verifies peers"},
    {"--max-list", "KB", RUN, "run: refuse a longer list; by default only the free room limits it"},
    {"--audience", "TEXT", SIGN, "sign: receiver and purpose, which the verifier requires too"},
    {"--out", "FILE", SIGN, "sign: where to write the message, instead of printing its hexadecimal digits"},
    {"--offline", "", SIGN, "sign: make no request; without a valid stored proof, the verifier needs its own"},
    {"--grace", "TIME", SIGN, "sign: use a revocation proof for this long after its expiry, at most 24h"},
    {"--proxy", "ADDRESS", JOIN | RUN | SIGN,
     "join, run, sign: HOST:PORT or http://USER:PASSWORD@HOST:PORT; by default $http_proxy"},
    {"--verbose", "", JOIN | RUN | SIGN, "join, run, sign: log each request"},
};

void options_print_help(void) {
  puts(
      "Usage: swarmkeep-lite COMMAND [OPTIONS]\n\n"
      "Keeps a small device's certificate from a Swarmkeep mesh current.\n\n"
      "  join     get the first certificate, with a token from `swarmkeep fleet add`\n"
      "  run      renew it, and keep the files for TLS current; SIGHUP makes it check now\n"
      "  sign     sign a FILE of at most 1 MiB as a message, also beside `run`; - is the standard input\n"
      "  status   show the stored certificate, standing and list, without a request\n"
      "  key      create the key if there is none, and print its public half for a list of devices\n");
  for (flag i = 0; i < FLAG_COUNT; i++)
    printf("  %s %-*s %s\n", FLAGS[i].name, 18 - (int)strlen(FLAGS[i].name), FLAGS[i].value, FLAGS[i].help);
  puts(
      "\nThe key is not encrypted: only the mode 0600 of key.pem and tls.key protects it.\n"
      "Only the agent `swarmkeep` has sealed keys, TPMs and tokens, attestation, the P-256 issuer, mirrors,\n"
      "lists within seconds, shards, sealing and custody.");
}

static int parse_time(flag name, const char *text, uint32_t *seconds) {
  char *unit = NULL;
  unsigned long number = strtoul(text, &unit, 10);
  unsigned long factor = !strcmp(unit, "s") ? 1 : !strcmp(unit, "m") ? 60 : !strcmp(unit, "h") ? 3600 : 0;
  if (!isdigit((unsigned char)*text) || factor == 0 || number == 0 || number > LONGEST_TIME / factor)
    return report("usage", "%s needs a time from 1s to 24h, such as 10m, not \"%s\"", FLAGS[name].name, text);
  *seconds = (uint32_t)(number * factor);
  return 0;
}

static int parse_list_limit(const char *text, size_t *bytes) {
  char *end = NULL;
  unsigned long number = strtoul(text, &end, 10);
  if (!isdigit((unsigned char)*text) || *end || number == 0 || number > GREATEST_LIST_LIMIT)
    return report("usage", "--max-list needs kilobytes from 1 to %lu, not \"%s\"", GREATEST_LIST_LIMIT, text);
  *bytes = 1000 * number;
  return 0;
}

static int parse_key_type(const char *text, size_t *size) {
  *size = !strcmp(text, "p256") ? SK_P256_KEY_SIZE : !strcmp(text, "ed25519") ? SK_ED25519_KEY_SIZE : 0;
  return *size ? 0 : report("usage", "--key-type needs p256 or ed25519, not \"%s\"", text);
}

/* A name comes before a number, as with chgrp. */
static int parse_group(const char *text, gid_t *id) {
  const struct group *named = getgrnam(text);
  char *end = NULL;
  unsigned long number = strtoul(text, &end, 10);
  if (!named && (!isdigit((unsigned char)*text) || *end || number >= NO_GROUP))
    return report("usage", "--key-group needs a group of this machine, or its number, not \"%s\"", text);
  *id = named ? named->gr_gid : (gid_t)number;
  return 0;
}

/* Returns the flag of a command that the first `size` characters name, or FLAG_COUNT. */
static flag flag_of(command name, const char *word, size_t size) {
  flag i = 0;
  while (i < FLAG_COUNT &&
         (!(FLAGS[i].commands & 1 << name) || strlen(FLAGS[i].name) != size || strncmp(FLAGS[i].name, word, size) != 0))
    i++;
  return i;
}

/* Collects the value of each flag, given as `--flag VALUE` or `--flag=VALUE`. A switch gets its name as its value. */
static int collect(command name, int count, char **words, const char *values[FLAG_COUNT], const char **file) {
  for (int at = 0; at < count; at++) {
    const char *word = words[at];
    size_t size = strcspn(word, "=");
    flag i = flag_of(name, word, size);
    if (name == COMMAND_SIGN && (*word != '-' || !word[1])) {
      if (*file) return report("usage", "`sign` takes one file, but word %d is a second", at + 2);
      *file = word;
      continue;
    }
    /* A word that is not a flag may be a part of a token, which must not reach a log. */
    if (*word != '-' || memchr(word, '@', size))
      return report("usage", "`%s` takes only options, such as %s, but word %d is not one", COMMANDS[name],
                    1 << name == JOIN ? "--token-file FILE" : "--data FOLDER", at + 2);
    if (i == FLAG_COUNT)
      return report("usage", "`%s` has no option %.*s", COMMANDS[name], (int)strcspn(word, "=: "), word);
    if (values[i]) return report("usage", "%s is given twice", FLAGS[i].name);
    if (!*FLAGS[i].value && word[size]) return report("usage", "%s takes no value", FLAGS[i].name);
    if (!*FLAGS[i].value) values[i] = word;
    else if (word[size]) values[i] = word + size + 1;
    else if (at + 1 < count && strncmp(words[at + 1], "--", 2) != 0) values[i] = words[++at];
    if (!values[i] || !*values[i]) return report("usage", "%s needs a value: %s", FLAGS[i].name, FLAGS[i].value);
  }
  return 0;
}

/* Returns whether a word after the command is the value of a flag, or the flag with its value. */
static bool belongs_to(flag i, char **words, int at) {
  size_t size = strlen(FLAGS[i].name);
  if (at == 0) return false;
  if (strncmp(words[at], "--", 2) != 0) return !strcmp(words[at - 1], FLAGS[i].name);
  return !strncmp(words[at], FLAGS[i].name, size) && words[at][size] == '=';
}

int options_parse(options *given, int count, char **words) {
  *given = (options){.command = COMMAND_HELP};
  if (count <= 0) return report("usage", "give a command: join, run, sign, status or key");
  for (int at = 0; at < count; at++)
    if (!strcmp(words[at], "--help") || !strcmp(words[at], "-h") || !strcmp(words[0], "help")) return 0;
  /* Errors repeat paths and values. */
  for (int at = 0; at < count; at++)
    if (strstr(words[at], "skjoin1_"))
      return report("usage", "word %d has a join token; give a file with it, or - for the standard input", at + 1);
  for (int at = 0; at < count; at++)
    if (proxy_resembles_login(words[at]) && !belongs_to(PROXY, words, at) && !belongs_to(HOOK, words, at) &&
        !belongs_to(AUDIENCE, words, at))
      return report("usage", "word %d seems to have a password; give --proxy ADDRESS after the command", at + 1);
  command name = COMMAND_VERSION;
  while (strcmp(COMMANDS[name], words[0]) != 0)
    if (name++ == COMMAND_STATUS)
      return report("usage", "give join, run, sign, status or key, not \"%.20s\"", words[0]);

  const char *values[FLAG_COUNT] = {0};
  const char *file = NULL;
  int failure = collect(name, count - 1, words + 1, values, &file);
  if (failure) return failure;
  *given = (options){
      .command = name,
      .data = values[DATA] ? values[DATA] : DEFAULT_DATA,
      .out = values[name == COMMAND_SIGN ? MESSAGE_OUT : OUT],
      .content_file = file,
      .audience = values[AUDIENCE],
      .token_file = values[TOKEN_FILE],
      .key_file = values[KEY_FILE],
      .hook = values[HOOK],
      .key_group = NO_GROUP,
      .is_once = values[ONCE] != NULL,
      .has_no_crl = values[NO_CRL] != NULL,
      .is_offline = values[OFFLINE] != NULL,
      .is_verbose = values[VERBOSE] != NULL,
  };
  if (name == COMMAND_JOIN && !given->token_file) return report("usage", "`join` needs --token-file FILE");
  if (name == COMMAND_RUN && !given->out) return report("usage", "`run` needs --out FOLDER");
  if (name == COMMAND_SIGN && (!file || !given->audience))
    return report("usage", "`sign` needs a FILE, or - for the standard input, and --audience TEXT");
  if (values[KEY_FILE] && values[KEY_TYPE]) return report("usage", "give --key or --key-type, not both");
  if (values[ONCE] && values[INTERVAL]) return report("usage", "give --once or --interval, not both");
  if (values[MAX_LIST]) failure = parse_list_limit(values[MAX_LIST], &given->list_limit);
  if (!failure && values[KEY_TYPE]) failure = parse_key_type(values[KEY_TYPE], &given->public_key_size);
  if (!failure && values[KEY_GROUP]) failure = parse_group(values[KEY_GROUP], &given->key_group);
  if (!failure && values[INTERVAL]) failure = parse_time(INTERVAL, values[INTERVAL], &given->interval_seconds);
  if (!failure && values[GRACE]) failure = parse_time(GRACE, values[GRACE], &given->grace_seconds);
  if (!failure) failure = proxy_read(&given->proxy, (char *)values[PROXY]);
  return failure;
}
