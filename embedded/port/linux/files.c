#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include <utils.h>

#include "linux_port.h"

#define PEM_LINE_SIZE 80
#define STAGED_NAME_SIZE 32

/* Closes a file without changing errno, and returns `result`. */
static bool closed(int file, bool result) {
  int error = errno;
  close(file);
  errno = error;
  return result;
}

ssize_t file_fill(int file, uint8_t *out, size_t size) {
  size_t done = 0;
  while (done < size) {
    ssize_t count = read(file, out + done, size - done);
    if (count == 0) break;
    if (count < 0) return -1;
    done += (size_t)count;
  }
  return (ssize_t)done;
}

bool file_read(int folder, const char *name, size_t limit, sk_bytes *content) {
  *content = (sk_bytes){NULL, 0};
  int file = strcmp(name, "-") == 0 ? dup(STDIN_FILENO) : openat(folder, name, O_RDONLY | O_CLOEXEC);
  return file >= 0 && file_take(file, limit, content);
}

bool file_take(int file, size_t limit, sk_bytes *content) {
  struct stat info;
  /* The files of /proc state a size of 0. */
  bool is_shorter = fstat(file, &info) == 0 && S_ISREG(info.st_mode) && info.st_size > 0 && info.st_size < (off_t)limit;
  size_t room = is_shorter ? (size_t)info.st_size : limit;
  uint8_t *bytes = malloc(room + 1);
  ssize_t size = bytes ? file_fill(file, bytes, room + 1) : -1;
  if (size < 0 || (size_t)size > room) {
    int error = size < 0 ? errno : EFBIG;
    free(bytes);
    errno = error;
    return closed(file, false);
  }
  bytes[size] = 0;
  *content = (sk_bytes){bytes, (size_t)size};
  return closed(file, true);
}

void file_release(sk_bytes *content) {
  if (content->data) sodium_memzero((void *)content->data, content->size);
  free((void *)content->data);
  *content = (sk_bytes){NULL, 0};
}

/* Passes a content in blocks to a function, so that a large list is never in memory as PEM. */
#define BLOCK_SIZE 4096
typedef struct {
  int file;
  bool (*take)(int file, const uint8_t *block, size_t size);
  bool has_failed;
  size_t size;
  uint8_t block[BLOCK_SIZE];
} stream;

static void flush(stream *out) {
  out->has_failed = out->has_failed || !out->take(out->file, out->block, out->size);
  out->size = 0;
}

static void put(stream *out, const void *bytes, size_t size) {
  for (size_t i = 0; i < size; i++) {
    if (out->size == BLOCK_SIZE) flush(out);
    out->block[out->size++] = ((const uint8_t *)bytes)[i];
  }
}

static void put_pem(stream *out, const char *label, sk_bytes der) {
  char line[PEM_LINE_SIZE];
  put(out, line, (size_t)snprintf(line, sizeof line, "-----BEGIN %s-----\n", label));
  for (size_t at = 0; at < der.size; at += PEM_LINE_BYTES) {
    size_t size = der.size - at < PEM_LINE_BYTES ? der.size - at : PEM_LINE_BYTES;
    sodium_bin2base64(line, sizeof line, der.data + at, size, sodium_base64_VARIANT_ORIGINAL);
    put(out, line, strlen(line));
    put(out, "\n", 1);
  }
  put(out, line, (size_t)snprintf(line, sizeof line, "-----END %s-----\n", label));
}

static bool pass_content(int file, file_content content, bool (*take)(int, const uint8_t *, size_t)) {
  stream out = {.file = file, .take = take};
  for (size_t i = 0; i < content.count; i++) {
    if (content.label) put_pem(&out, content.label, content.parts[i]);
    else put(&out, content.parts[i].data, content.parts[i].size);
  }
  flush(&out);
  sodium_memzero(out.block, sizeof out.block);
  return !out.has_failed;
}

static bool compare_block(int file, const uint8_t *block, size_t size) {
  uint8_t stored[BLOCK_SIZE];
  return file_fill(file, stored, size) == (ssize_t)size && sodium_memcmp(stored, block, size) == 0;
}

bool file_write(int file, const uint8_t *block, size_t size) {
  for (size_t done = 0; done < size;) {
    ssize_t count = write(file, block + done, size - done);
    if (count < 0) return false;
    done += (size_t)count;
  }
  return true;
}

int file_open_if_equal(int folder, const char *name, file_content content) {
  /* Without O_NONBLOCK, a named pipe in the file's place would stop the agent. */
  int file = openat(folder, name, O_RDONLY | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC);
  uint8_t more = 0;
  if (file < 0 || (pass_content(file, content, compare_block) && read(file, &more, 1) == 0)) return file;
  close(file);
  errno = ESTALE;
  return -1;
}

bool file_has(int folder, const char *name, file_content content) {
  int file = file_open_if_equal(folder, name, content);
  return file >= 0 && closed(file, true);
}

typedef struct {
  char text[STAGED_NAME_SIZE];
} staged_name;

static staged_name staged(const char *name) {
  staged_name next;
  (void)snprintf(next.text, sizeof next.text, ".%s.next", name);
  return next;
}

void file_discard(int folder, const char *name) {
  int error = errno;
  staged_name next = staged(name);
  (void)unlinkat(folder, next.text, 0);
  errno = error;
}

bool file_stage(int folder, const char *name, file_content content, file_access access) {
  staged_name next = staged(name);
  file_discard(folder, name);
  int file = openat(folder, next.text, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
  if (file < 0) return false;
  /* The permissions of one group must not pass to another. */
  if (fchown(file, access.user, access.group) != 0 && fchown(file, (uid_t)-1, access.group) != 0)
    access.mode = (access.mode & 0707) | (access.mode & 07) << 3;
  if (closed(file, pass_content(file, content, file_write) && fchmod(file, access.mode) == 0 && fsync(file) == 0))
    return true;
  file_discard(folder, name);
  return false;
}

bool file_commit(int folder, const char *name) {
  staged_name next = staged(name);
  return renameat(folder, next.text, folder, name) == 0 && fsync(folder) == 0;
}

bool file_replace(int folder, const char *name, file_content content) {
  return file_stage(folder, name, content, FILE_PRIVATE) && file_commit(folder, name);
}
