#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#include <utils.h>

#include "agent.h"

#define KEY_FILE_LIMIT 16384

static int not_joined(const options *given) { return report("not-joined", "%s has no device", given->data); }

/* Checks that an open folder is private, and locks it. */
static int claim_folder(const options *given, int folder) {
  struct stat info;
  if (fstat(folder, &info) != 0) return report_file(given->data, NULL, "opened");
  if (info.st_mode & (S_IWGRP | S_IWOTH) || is_of_stranger(&info))
    return report("file-exposed", "another user can write to %s, and so choose whom the device trusts", given->data);
  if (fstatat(folder, KEY_NAME, &info, 0) == 0 && (info.st_mode & (S_IRWXG | S_IRWXO) || is_of_stranger(&info)))
    return report("file-exposed", "another user has access to %s/" KEY_NAME, given->data);
  if (given->command == COMMAND_SIGN) return 0;
  /* The kernel holds this lock, so it costs no write and cannot outlast a crash. */
  if (flock(folder, LOCK_EX | LOCK_NB) == 0) return 0;
  return errno == EWOULDBLOCK ? report("folder-locked", "%s is in use by another swarmkeep-lite", given->data)
                              : report_file(given->data, NULL, "locked");
}

static int open_folder(const options *given, int *folder) {
  bool creates = given->command == COMMAND_KEY || given->command == COMMAND_JOIN;
  *folder = creates ? folder_create(given->data, FOLDER_PRIVATE) : folder_open(given->data);
  if (*folder < 0 && !creates && errno == ENOENT) return not_joined(given);
  if (*folder < 0) return report_file(given->data, NULL, creates ? "created" : "opened");
  return given->command == COMMAND_STATUS ? 0 : claim_folder(given, *folder);
}

/* Parses and releases the text of a key. */
static bool take_key(private_key *key, sk_bytes *text) {
  bool is_valid = key_from_pem(key, (const char *)text->data);
  file_release(text);
  return is_valid;
}

static int load_key(data_folder *it) {
  const char *path = it->given->data;
  sk_bytes text;
  if (file_read(it->store.folder, KEY_NAME, KEY_FILE_LIMIT, &text))
    return take_key(&it->store.key, &text) ? 0 : report("key-missing", "%s/" KEY_NAME " is damaged", path);
  return errno == ENOENT ? 0 : report_file(path, KEY_NAME, "read");
}

/* The library compares the key with the certified one. */
static int open_device(data_folder *it) {
  const options *given = it->given;
  sk_options settings = {.wants_list = given->command == COMMAND_RUN && !given->has_no_crl,
                         .interval_seconds = given->interval_seconds,
                         .wants_neighbours = given->command == COMMAND_SIGN,
                         .only_signs = given->command == COMMAND_SIGN};
  sk_status status = sk_open(&it->device, &it->store.port, &settings, it->work, sizeof it->work);
  bool needs_key = status == SK_KEY_FAILED || (status == SK_OK && data_folder_identity(it).mesh_id.size > 0);
  if (needs_key && it->store.key.public_size == 0)
    return report("key-missing", "%s has a device, but not its " KEY_NAME, given->data);
  if (status == SK_WRONG_KEY) return report("key-changed", "%s/" KEY_NAME " is not the certified key", given->data);
  /* The library takes a slot of zeros for erased flash, but a file of zeros is a damaged one. */
  if (status == SK_STATE_DAMAGED || (status == SK_OK && !needs_key && it->store.slots[1].size > 0))
    return report("state-damaged", "neither state.0 nor state.1 in %s has a state that this version reads",
                  given->data);
  return status == SK_OK ? 0 : report_problem(status, "");
}

/* Only `run` can use a state that is not stored. The key and the token are on disk before anything is sent. */
static void recall_unsaved(data_folder *it) {
  it->store.may_stay_in_memory = true;
  int out = folder_open(it->given->out);
  if (out < 0) return;
  store_recall_unsaved(&it->store, out);
  close(out);
}

int data_folder_open(data_folder **opened, const options *given) {
  static data_folder it;
  *opened = &it;
  it.given = given;
  int folder = -1;
  int failure = open_folder(given, &folder);
  if (failure) return failure;
  if (!store_open(&it.store, folder)) return report_file(given->data, "state.*", "read");
  if (given->command == COMMAND_RUN) recall_unsaved(&it);
  if (given->command == COMMAND_SIGN) it.store.may_stay_in_memory = it.store.never_writes = true;
  /* Even reading a key of P-256 needs random bytes, and without them it would seem damaged. */
  uint8_t sample = 0;
  if (!it.store.port.random(it.store.port.context, &sample, 1)) return report_problem(SK_PORT_FAILED, "");
  failure = load_key(&it);
  if (!failure) failure = open_device(&it);
  if (failure || given->command == COMMAND_KEY || given->command == COMMAND_JOIN) return failure;
  return data_folder_identity(&it).mesh_id.size == 0 ? not_joined(given) : 0;
}

static int choose_key(const options *given, private_key *key) {
  size_t size = given->public_key_size ? given->public_key_size : SK_P256_KEY_SIZE;
  if (!given->key_file) return key_generate(key, size) ? 0 : report("key-failed", "no key can be generated");
  sk_bytes text;
  if (!file_read(AT_FDCWD, given->key_file, KEY_FILE_LIMIT, &text)) return report_file(given->key_file, NULL, "read");
  return take_key(key, &text) ? 0 : report("bad-key", "%s has no private key that the agent can use", given->key_file);
}

static bool write_key(const data_folder *it) {
  uint8_t buffer[KEY_DER_LIMIT];
  sk_bytes der = key_private_der(&it->store.key, buffer);
  bool is_written = file_replace(it->store.folder, KEY_NAME, (file_content){"PRIVATE KEY", &der, 1});
  sodium_memzero(buffer, sizeof buffer);
  return is_written;
}

int data_folder_provide_key(data_folder *it) {
  const options *given = it->given;
  private_key *key = &it->store.key;
  if (key->public_size > 0) {
    private_key wanted = *key;
    int failure = given->key_file ? choose_key(given, &wanted) : 0;
    bool is_same = memcmp(wanted.public_key, key->public_key, key->public_size) == 0 &&
                   (!given->public_key_size || given->public_key_size == key->public_size);
    sodium_memzero(&wanted, sizeof wanted);
    return failure || is_same ? failure : report("key-exists", "%s already has another key", given->data);
  }
  int failure = choose_key(given, key);
  return failure || write_key(it) ? failure : report_file(given->data, KEY_NAME, "written");
}

/* An erased key has to stay erased, but a running agent would write it to --out again. */
static void end_without_key(const data_folder *it) {
  if (faccessat(it->store.folder, KEY_NAME, F_OK, 0) == 0 || errno != ENOENT) return;
  report_as_warnings(false);
  exit(report("key-missing", "%s/" KEY_NAME " has been removed, so the agent ends", it->given->data));
}

void data_folder_save(data_folder *it) {
  end_without_key(it);
  (void)store_save(&it->store);
  if (it->has_warned_of_state && store_is_saved(&it->store)) {
    it->has_warned_of_state = false;
    puts("the device's state is stored again");
  }
  int out = store_is_saved(&it->store) ? folder_open(it->given->out) : folder_create(it->given->out, FOLDER_PUBLIC);
  it->has_copy_of_state = out >= 0 && !folder_is_planted(it->given->out) && store_copy_unsaved(&it->store, out);
  if (out >= 0) close(out);
}

void data_folder_save_or_warn(data_folder *it) {
  data_folder_save(it);
  if (store_is_saved(&it->store)) return;
  it->has_warned_of_state = true;
  report_warning("storage-failed",
                 "the device's state cannot be written to %s: %s. Renewals go on from memory, but %s%s%s loses the "
                 "certificates, revocations and changes of the mesh since the last write",
                 it->given->data, strerror(it->store.write_error),
                 it->has_copy_of_state ? "a restart with " : "a restart", it->has_copy_of_state ? it->given->out : "",
                 it->has_copy_of_state ? " emptied, as by a boot," : "");
}

sk_identity data_folder_identity(const data_folder *it) {
  sk_identity identity;
  return sk_get_identity(it->device, &identity) == SK_OK ? identity : (sk_identity){0};
}
