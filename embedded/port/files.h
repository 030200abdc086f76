/*
 * Files that are replaced as a whole, so that a power cut leaves the old or the new content.
 * `folder` is an open folder or AT_FDCWD. A function that fails sets errno.
 */
#ifndef FILES_H
#define FILES_H

#include <sys/types.h>

#include "swarmkeep.h"

typedef struct {
  const char *label; /* writes each part as a block of PEM; without a label, the parts are concatenated */
  const sk_bytes *parts;
  size_t count;
} file_content;

typedef struct {
  mode_t mode;
  uid_t user; /* -1 for the process's own */
  gid_t group;
} file_access;

#define FILE_PRIVATE ((file_access){0600, (uid_t) - 1, (gid_t) - 1})
#define FILE_PUBLIC ((file_access){0644, (uid_t) - 1, (gid_t) - 1})

/* Opens a folder, and creates it with `mode` if it is missing. Returns -1 for a failure. */
int folder_create(const char *path, mode_t mode);

/* Reads a file onto the heap, with a zero byte after it. "-" is the standard input. EFBIG means more than `limit`. */
bool file_read(int folder, const char *name, size_t limit, sk_bytes *content);
/* Erases and frees bytes on the heap. */
void file_release(sk_bytes *content);

/* Returns whether `name` is a regular file with exactly this content. */
bool file_has(int folder, const char *name, file_content content);

/* Writes the next version of a file beside it. An owner that this process may not set is left out. */
bool file_stage(int folder, const char *name, file_content content, file_access access);
/* Puts that version in place. Symbolic links are replaced, not followed. */
bool file_commit(int folder, const char *name);
/* Removes that version, if it is there. */
void file_discard(int folder, const char *name);

/* Stages and commits a private file. */
bool file_replace(int folder, const char *name, file_content content);

#endif
