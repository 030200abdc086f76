#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "agent.h"

/* Of docs/protocol/certificates.md, section 4.1. */
#define LONGEST_LIST (1 << 26)
#define DISK_BLOCK_SIZE 4096

static void release(kept_list *list) {
  mapping_release(&list->der);
  list->is_outdated = false;
  list->published = (struct stat){0};
}

static bool is_same_time(struct timespec one, struct timespec other) {
  return one.tv_sec == other.tv_sec && one.tv_nsec == other.tv_nsec;
}

/* A long list would keep a router's processor busy, so it is compared again only after a change of the file. */
bool kept_list_is_in(data_folder *it, int folder) {
  struct stat *known = &it->list.published;
  struct stat info;
  if (it->list.der.size == 0 || fstatat(folder, PUBLISHED_LIST_NAME, &info, AT_SYMLINK_NOFOLLOW) != 0) return false;
  bool is_known = it->list.der.size > SPOOL_SMALL_SIZE && info.st_dev == known->st_dev &&
                  info.st_ino == known->st_ino && info.st_size == known->st_size &&
                  is_same_time(info.st_ctim, known->st_ctim);
  if (!is_known && !file_has(folder, PUBLISHED_LIST_NAME, (file_content){LIST_LABEL, &it->list.der, 1})) return false;
  *known = info;
  return true;
}

/* ---- crl.der ---- */

static void note_stored(data_folder *it) {
  sk_identity identity = data_folder_identity(it);
  it->list.stored.generation = it->list.generation;
  it->list.stored.entries = identity.list_entries;
  it->list.stored.rewrite_at = (identity.list_issued + identity.list_expires) / 2;
}

/* To spare the flash, new dates alone are written only after half of the stored list's lifetime. */
static bool is_due(const data_folder *it) {
  const kept_list *list = &it->list;
  sk_identity identity = data_folder_identity(it);
  return list->der.size > 0 && !list->is_outdated &&
         (list->generation != list->stored.generation || identity.list_entries != list->stored.entries ||
          identity.list_issued >= list->stored.rewrite_at);
}

/* The list leaves room for its successor and for the slots, and on the disk of --out for two versions of crl.pem. */
static bool leaves_room(const data_folder *it) {
  struct stat data;
  struct stat out;
  bool is_beside_out =
      fstat(it->store.folder, &data) == 0 && stat(it->given->out, &out) == 0 && data.st_dev == out.st_dev;
  uint64_t slots = it->store.slots[0].size + it->store.slots[1].size + DISK_BLOCK_SIZE;
  return room_in_folder(it->store.folder) >= (uint64_t)it->list.der.size * (is_beside_out ? 4 : 2) + slots;
}

void kept_list_save(data_folder *it) {
  it->list.write_error = 0;
  if (!is_due(it)) return;
  if (!leaves_room(it)) it->list.write_error = ENOSPC;
  else if (file_replace(it->store.folder, LIST_NAME, (file_content){NULL, &it->list.der, 1})) note_stored(it);
  else it->list.write_error = errno;
}

void kept_list_save_or_warn(data_folder *it) {
  kept_list_save(it);
  if (it->list.write_error)
    report_warning("list-not-stored",
                   "%s/" LIST_NAME
                   " cannot be written: %s. After a boot without a network, the device would have an "
                   "older revocation list, or none",
                   it->given->data, strerror(it->list.write_error));
}

void kept_list_take(data_folder *it, sk_bytes *list) {
  release(&it->list);
  it->list.der = *list;
  *list = (sk_bytes){NULL, 0};
  it->list.generation = data_folder_identity(it).generation;
  kept_list_save(it);
}

/* ---- The start ---- */

/* Returns the open file, or -1. Without O_NONBLOCK, a named pipe in its place would stop the agent. */
static int open_regular(int folder, const char *name, struct stat *info) {
  int file = openat(folder, name, O_RDONLY | O_NONBLOCK | O_CLOEXEC);
  if (file < 0 || (fstat(file, info) == 0 && S_ISREG(info->st_mode))) return file;
  close(file);
  return -1;
}

/* A list is outdated after a re-key, or if a slot was written and crl.der was not. */
static void recall_stored(data_folder *it) {
  struct stat info;
  int file = open_regular(it->store.folder, LIST_NAME, &info);
  if (file < 0) return;
  if (info.st_size <= LONGEST_LIST) it->list.der = mapping_of_file(file, (size_t)info.st_size);
  close(file);
  sk_status status = sk_recall_list(it->device, it->list.der);
  it->list.is_outdated = status == SK_HEAD_ROLLBACK || status == SK_BAD_SIGNATURE;
  it->list.generation = data_folder_identity(it).generation;
  if (status == SK_OK) note_stored(it);
  else if (!it->list.is_outdated) release(&it->list);
}

FILE *kept_list_open_published(int folder) {
  struct stat info;
  int file = open_regular(folder, PUBLISHED_LIST_NAME, &info);
  FILE *text = file < 0 ? NULL : fdopen(file, "r");
  if (!text && file >= 0) close(file);
  return text;
}

static void recall_published(data_folder *it, int folder) {
  FILE *text = kept_list_open_published(folder);
  if (!text) return;
  release(&it->list);
  spool decoded = {.folders = {folder, it->store.folder}, .limit = LONGEST_LIST, .file = -1};
  bool has_room = spool_decode_pem(&decoded, text);
  (void)fclose(text);
  sk_bytes list = spool_end(&decoded);
  if (has_room && sk_recall_list(it->device, list) == SK_OK) {
    kept_list_take(it, &list);
    return;
  }
  mapping_release(&list);
  recall_stored(it);
  /* A list that cannot be read may be the newer one. */
  if (!has_room) it->list.is_outdated = true;
}

void kept_list_recall(data_folder *it) {
  release(&it->list);
  recall_stored(it);
  int folder = it->given->out ? folder_open(it->given->out) : -1;
  if (folder < 0) return;
  if (!kept_list_is_in(it, folder)) recall_published(it, folder);
  close(folder);
}
