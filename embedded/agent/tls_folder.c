#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include <utils.h>

#include "agent.h"

/* In the order of their replacement. A server may start as soon as tls.crt exists, so that comes last. */
enum { KEY, ANCHORS, LIST, CHAIN, FILE_COUNT };
static const char *const NAMES[FILE_COUNT] = {"tls.key", "ca.crt", PUBLISHED_LIST_NAME, "tls.crt"};

#define MOST_KEPT_KEYS 100
/* An empty file. It exists from before crl.pem gains an entry until the hook has succeeded, and so outlasts a kill. */
#define MARK_NAME ".new-revocations"

/* Returns the owner and mode that the user has given a file, unless another user could have planted it. */
static file_access access_of(int folder, const char *path, int file) {
  file_access usual = file == KEY ? FILE_PRIVATE : FILE_PUBLIC;
  struct stat old;
  struct stat around;
  if (fstatat(folder, NAMES[file], &old, AT_SYMLINK_NOFOLLOW) != 0 || !S_ISREG(old.st_mode) ||
      fstat(folder, &around) != 0)
    return usual;
  bool is_shared = around.st_mode & (file == KEY && around.st_gid != getegid() ? S_IWOTH | S_IWGRP : S_IWOTH);
  bool is_planted = is_shared && old.st_uid != geteuid() && old.st_uid != around.st_uid;
  bool is_exposed = file == KEY && (old.st_mode & S_IROTH) && (is_shared || old.st_size == 0);
  if (!is_planted && !is_exposed) return (file_access){old.st_mode & 0777, old.st_uid, old.st_gid};
  if (file == KEY) report_warning("access-not-kept", "only this account can read the new %s/tls.key", path);
  return usual;
}

static void warn_of_lost_owner(int folder, const char *path, int file, file_access access) {
  struct stat info;
  if (access.user == (uid_t)-1 || fstatat(folder, NAMES[file], &info, 0) != 0) return;
  if (info.st_uid != access.user || info.st_gid != access.group)
    report_warning("owner-not-kept", "%s/%s was replaced, but this account may not give it to user %u and group %u",
                   path, NAMES[file], (unsigned)access.user, (unsigned)access.group);
}

/* The device's key never changes, so a tls.key that differs is somebody else's, and may be its only copy. */
static int keep_foreign_key(int folder, const char *path) {
  struct stat info;
  if (fstatat(folder, NAMES[KEY], &info, AT_SYMLINK_NOFOLLOW) != 0 || !S_ISREG(info.st_mode) || info.st_size == 0)
    return 0;
  for (int number = 1; number <= MOST_KEPT_KEYS; number++) {
    char name[NAME_SIZE];
    (void)snprintf(name, sizeof name, "tls.key.old-%d", number);
    if (fstatat(folder, name, &info, AT_SYMLINK_NOFOLLOW) == 0) continue;
    if (renameat(folder, NAMES[KEY], folder, name) != 0) return report_file(path, name, "written");
    report_warning("tls-key-kept", "tls.key was not this device's key, and was moved to %s/%s", path, name);
    return 0;
  }
  return report("tls-key-kept", "%s has tls.key.old-%d, so no further key can be moved aside", path, MOST_KEPT_KEYS);
}

/*
 * Gives the group a key that was written without --key-group, or reports why the group could not get a new one. The
 * content is compared again, since the folder's owner can move another private file into the key's place.
 */
static int share_key(int folder, const char *path, file_content content, gid_t group) {
  int key = file_open_if_equal(folder, NAMES[KEY], content);
  struct stat info;
  bool is_shared = key >= 0 && fstat(key, &info) == 0 &&
                   ((info.st_gid == group && info.st_mode & S_IRGRP) ||
                    (fchown(key, (uid_t)-1, group) == 0 && fchmod(key, (info.st_mode & S_IRWXU) | S_IRGRP) == 0));
  int failure = is_shared ? 0 : report_file(path, NAMES[KEY], "given to the group of --key-group");
  if (key >= 0) close(key);
  return failure;
}

/* A long list that cannot fit is not begun, since it would fill the disk or the memory for a while. */
static int stage_list(int folder, const char *path, file_content list, file_access access) {
  size_t size = list.parts->size / PEM_LINE_BYTES * PEM_LINE_LENGTH;
  if (size > SPOOL_SMALL_SIZE && size > room_in_folder(folder))
    return report("list-no-room", "%s has no room for a new " PUBLISHED_LIST_NAME " of %zu kB", path, size / 1000);
  return file_stage(folder, NAMES[LIST], list, access) ? 0 : report_file(path, NAMES[LIST], "written");
}

/* Leaves the mark if the staged list has new entries. Without its mark, that list is discarded until the next try. */
static int mark_new_revocations(int folder, const char *path, sk_bytes list) {
  FILE *published = kept_list_open_published(folder);
  bool has_new_entries = list_has_new_entries(list, published);
  if (published) (void)fclose(published);
  if (!has_new_entries || file_replace(folder, MARK_NAME, (file_content){NULL, NULL, 0})) return 0;
  int failure = report_file(path, MARK_NAME, "written");
  file_discard(folder, NAMES[LIST]);
  return failure;
}

bool tls_folder_has_new_revocations(const options *given) {
  int folder = folder_open(given->out);
  if (folder < 0) return false;
  struct stat info;
  bool is_marked = fstatat(folder, MARK_NAME, &info, AT_SYMLINK_NOFOLLOW) == 0;
  close(folder);
  return is_marked;
}

void tls_folder_forget_new_revocations(const options *given) {
  int folder = folder_open(given->out);
  if (folder < 0) return;
  (void)unlinkat(folder, MARK_NAME, 0);
  close(folder);
}

/* Stages all files before it replaces any, so that a full disk cannot leave a key beside another's certificate. */
static int replace(int folder, const options *given, const file_content contents[FILE_COUNT], tls_files *changed,
                   int *list_failure) {
  const char *path = given->out;
  file_access access[FILE_COUNT];
  tls_files staged = 0;
  int failure = 0;
  for (int file = 0; file < FILE_COUNT && !failure; file++) {
    if (file == LIST || contents[file].count == 0 || file_has(folder, NAMES[file], contents[file])) continue;
    access[file] = access_of(folder, path, file);
    if (file == KEY && given->key_group != NO_GROUP)
      access[KEY] = (file_access){(access[KEY].mode & S_IRWXU) | S_IRGRP, access[KEY].user, given->key_group};
    if (file_stage(folder, NAMES[file], contents[file], access[file])) staged |= 1U << file;
    else failure = report_file(path, NAMES[file], "written");
  }
  if (!failure && contents[LIST].count > 0) {
    access[LIST] = access_of(folder, path, LIST);
    *list_failure = stage_list(folder, path, contents[LIST], access[LIST]);
    if (!*list_failure && given->hook) *list_failure = mark_new_revocations(folder, path, *contents[LIST].parts);
    if (!*list_failure) staged |= 1U << LIST;
  }
  if (!failure && staged & 1U << KEY) failure = keep_foreign_key(folder, path);
  for (int file = 0; file < FILE_COUNT; file++) {
    if (!(staged & 1U << file)) continue;
    if (!failure && !file_commit(folder, NAMES[file])) failure = report_file(path, NAMES[file], "replaced");
    if (failure) {
      file_discard(folder, NAMES[file]);
      continue;
    }
    *changed |= 1U << file;
    warn_of_lost_owner(folder, path, file, access[file]);
  }
  return failure || given->key_group == NO_GROUP ? failure : share_key(folder, path, contents[KEY], given->key_group);
}

/* Another user could have made the folder in a place like /tmp, to be given the key as the owner of tls.key. */
static int open_folder(const char *path, int *folder) {
  *folder = folder_create(path, FOLDER_PUBLIC);
  if (*folder < 0) return report_file(path, NULL, "created");
  if (!folder_is_planted(path)) return 0;
  close(*folder);
  return report("file-exposed",
                "%s belongs to another user, or lies in a folder of theirs, in a place where everybody can write",
                path);
}

static bool has_list(int folder) {
  struct stat info;
  return fstatat(folder, NAMES[LIST], &info, 0) == 0 && S_ISREG(info.st_mode);
}

int tls_folder_write(data_folder *it, tls_files *changed, int *list_failure) {
  const char *path = it->given->out;
  sk_identity identity = data_folder_identity(it);
  int folder = -1;
  int failure = open_folder(path, &folder);
  if (failure || folder < 0) return failure;
  bool writes_list =
      it->list.der.size > 0 && !(it->list.is_outdated && has_list(folder)) && !kept_list_is_in(it, folder);
  uint8_t buffer[KEY_DER_LIMIT];
  sk_bytes key = key_private_der(&it->store.key, buffer);
  file_content contents[FILE_COUNT] = {
      [KEY] = {"PRIVATE KEY", &key, 1},
      [ANCHORS] = {"CERTIFICATE", identity.anchors, identity.anchor_count},
      [LIST] = {LIST_LABEL, &it->list.der, writes_list ? 1 : 0},
      [CHAIN] = {"CERTIFICATE", identity.chain, identity.chain_count},
  };
  failure = replace(folder, it->given, contents, changed, list_failure);
  sodium_memzero(buffer, sizeof buffer);
  close(folder);
  return failure;
}

/* Names a folder on the way to tls.key that the group cannot enter. Another user's may be the server's own. */
static void warn_of_closed_folder(const options *given) {
  char *path = realpath(given->out, NULL);
  for (char *end = path ? strchr(path, '\0') : NULL; end && end > path; end = strrchr(path, '/')) {
    *end = '\0';
    struct stat info;
    if (stat(path, &info) != 0 || is_of_stranger(&info)) continue;
    if (info.st_mode & (info.st_gid == given->key_group ? S_IXGRP : S_IXOTH)) continue;
    report_warning("key-unreachable", "the group of --key-group cannot enter %s, and so cannot read tls.key", path);
    break;
  }
  free(path);
}

int tls_folder_prepare(const data_folder *it) {
  const options *given = it->given;
  int folder = -1;
  int failure = open_folder(given->out, &folder);
  if (failure || folder < 0) return failure;
  /* The file stays, since a server without it may accept revoked peers. */
  if (has_list(folder) && given->has_no_crl)
    report_warning("crl-not-kept", "%s/crl.pem is no longer updated, and will expire", given->out);
  if (given->key_group != NO_GROUP) warn_of_closed_folder(given);
  close(folder);
  return 0;
}

tls_file_names tls_folder_names(tls_files files) {
  tls_file_names names = {""};
  size_t size = 0;
  for (int file = 0; file < FILE_COUNT; file++)
    if (files & 1U << file)
      size += (size_t)snprintf(names.text + size, sizeof names.text - size, "%s%s", size ? " " : "", NAMES[file]);
  return names;
}
