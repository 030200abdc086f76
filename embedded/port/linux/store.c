#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "linux_port.h"

static const char *const SLOT_NAMES[] = {"state.0", "state.1"};
static const char *const COPY_NAMES[] = {".state.0", ".state.1"};

static size_t public_key(void *context, sk_key handle, uint8_t out[SK_P256_KEY_SIZE]) {
  const private_key *key = &((store *)context)->key;
  if (handle != STORE_KEY) return 0;
  memcpy(out, key->public_key, key->public_size);
  return key->public_size;
}

static bool sign(void *context, sk_key handle, sk_bytes message, uint8_t signature[SK_SIGNATURE_SIZE]) {
  return handle == STORE_KEY && key_sign(&((store *)context)->key, message, signature);
}

static sk_bytes read_slot(void *context, unsigned slot) { return ((store *)context)->slots[slot]; }

static bool save_slot(store *it, unsigned slot, sk_bytes content) {
  /* The library needs no atomic write. With one, `status` can read the slots while `run` writes them. */
  if (file_replace(it->folder, SLOT_NAMES[slot], (file_content){NULL, &content, 1})) return true;
  it->write_error = errno;
  return false;
}

bool store_is_saved(const store *it) { return !it->is_unsaved[0] && !it->is_unsaved[1]; }

/* Begins with the file that is not in force. Its new content is ahead of the other file, which may then be replaced. */
bool store_save(store *it) {
  while (!store_is_saved(it)) {
    unsigned slot = it->first_unsaved;
    if (it->is_unsaved[slot] && !save_slot(it, slot, it->slots[slot])) return false;
    it->is_unsaved[slot] = false;
    it->first_unsaved = 1 - slot;
  }
  return true;
}

static sk_bytes concatenated(const sk_bytes *parts, size_t count) {
  size_t size = 0;
  for (size_t i = 0; i < count; i++) size += parts[i].size;
  uint8_t *bytes = malloc(size + 1);
  if (!bytes) return (sk_bytes){NULL, 0};
  size = 0;
  for (size_t i = 0; i < count; size += parts[i++].size)
    if (parts[i].size > 0) memcpy(bytes + size, parts[i].data, parts[i].size);
  return (sk_bytes){bytes, size};
}

static bool write_slot(void *context, unsigned slot, const sk_bytes *parts, size_t count) {
  store *it = context;
  sk_bytes content = concatenated(parts, count);
  if (!content.data) it->write_error = ENOMEM;
  if (!content.data || (!it->may_stay_in_memory && !save_slot(it, slot, content))) {
    file_release(&content);
    return false;
  }
  file_release(&it->slots[slot]);
  it->slots[slot] = content;
  if (store_is_saved(it)) it->first_unsaved = slot;
  it->is_unsaved[slot] = it->may_stay_in_memory;
  if (!it->never_writes) (void)store_save(it);
  return true;
}

bool store_open(store *it, int folder) {
  *it = (store){.port = cryptography_port(), .folder = folder};
  it->port.context = it;
  it->port.public_key = public_key;
  it->port.sign = sign;
  it->port.read_slot = read_slot;
  it->port.write_slot = write_slot;
  it->port.slot_size = SK_SLOT_SIZE;
  for (unsigned slot = 0; slot < 2; slot++)
    if (!file_read(folder, SLOT_NAMES[slot], SK_SLOT_SIZE, &it->slots[slot]) && errno != ENOENT) return false;
  return true;
}

/*
 * A copy is its slot, and then a mark: the SHA-256 of the two files that the slot is ahead of, and `first_unsaved`. The
 * hash binds the copy to this device, and ends it when another process stores anything, such as a new token.
 */
typedef struct {
  uint8_t files_hash[SK_DIGEST_SIZE];
  uint8_t first_unsaved;
} copy_mark;

static copy_mark mark_of(const store *it) {
  copy_mark mark = {.first_unsaved = (uint8_t)it->first_unsaved};
  sk_bytes files[2];
  for (unsigned slot = 0; slot < 2; slot++) (void)file_read(it->folder, SLOT_NAMES[slot], SK_SLOT_SIZE, &files[slot]);
  it->port.sha256(files, 2, mark.files_hash);
  for (unsigned slot = 0; slot < 2; slot++) file_release(&files[slot]);
  return mark;
}

/* Any account that can write a copy controls the device's trust. A spool, with unverified bytes, lacks S_IRUSR. */
static bool is_own_copy(const struct stat *info) {
  return S_ISREG(info->st_mode) && !is_of_stranger(info) && (info->st_mode & (S_IRUSR | S_IWGRP | S_IWOTH)) == S_IRUSR;
}

bool store_copy_unsaved(const store *it, int other_folder) {
  for (unsigned slot = 0; slot < 2; slot++) {
    const char *name = COPY_NAMES[slot];
    struct stat info;
    bool exists = fstatat(other_folder, name, &info, AT_SYMLINK_NOFOLLOW) == 0;
    if (!it->is_unsaved[slot]) {
      if (exists) (void)unlinkat(other_folder, name, 0);
      continue;
    }
    copy_mark mark = mark_of(it);
    sk_bytes parts[] = {it->slots[slot], {(const uint8_t *)&mark, sizeof mark}};
    file_content copy = {NULL, parts, 2};
    if (!(exists && is_own_copy(&info) && file_has(other_folder, name, copy)) &&
        !file_replace(other_folder, name, copy))
      return false;
  }
  return true;
}

static bool read_copy(int folder, const char *name, sk_bytes *copy) {
  int file = openat(folder, name, O_RDONLY | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC);
  if (file < 0) return false;
  struct stat info;
  if (fstat(file, &info) == 0 && is_own_copy(&info)) return file_take(file, SK_SLOT_SIZE + sizeof(copy_mark), copy);
  close(file);
  return false;
}

void store_recall_unsaved(store *it, int other_folder) {
  copy_mark own = mark_of(it);
  for (unsigned slot = 0; slot < 2; slot++) {
    sk_bytes copy;
    if (!read_copy(other_folder, COPY_NAMES[slot], &copy)) continue;
    copy_mark mark = {{0}, 0};
    if (copy.size > sizeof mark) memcpy(&mark, copy.data + copy.size - sizeof mark, sizeof mark);
    if (memcmp(mark.files_hash, own.files_hash, sizeof own.files_hash) != 0) {
      file_release(&copy);
      continue;
    }
    file_release(&it->slots[slot]);
    it->slots[slot] = (sk_bytes){copy.data, copy.size - sizeof mark};
    it->is_unsaved[slot] = true;
    it->first_unsaved = mark.first_unsaved != 0;
  }
}
