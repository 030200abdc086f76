/* Creates folders, and checks who could have made them. */
#include <errno.h>
#include <fcntl.h>
#include <libgen.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "linux_port.h"

#define MOST_LINKS 40 /* as in Linux */

static bool failed(int error) {
  errno = error;
  return false;
}

bool is_of_stranger(const struct stat *info) { return info->st_uid != geteuid() && info->st_uid != 0; }

int folder_open(const char *path) { return open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC); }

/* Gives a new folder its mode whatever the umask, and lets it survive a power cut. */
static bool make_folder(const char *path, mode_t mode) {
  if (mkdir(path, mode) != 0) return errno == EEXIST;
  int folder = open(path, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
  if (folder < 0) return false;
  (void)fchmod(folder, mode);
  int parent = openat(folder, "..", O_RDONLY | O_DIRECTORY | O_CLOEXEC);
  close(folder);
  if (parent < 0) return true;
  (void)fsync(parent);
  close(parent);
  return true;
}

/* Replaces the link at `path`, whose name begins at `start`, by its target, and appends `rest`. */
static bool follow_link(char path[PATH_MAX], size_t start, const char *rest) {
  char target[PATH_MAX];
  ssize_t size = readlink(path, target, sizeof target);
  if (size <= 0) return false;
  if (target[0] == '/') start = 0;
  char whole[PATH_MAX];
  int length = snprintf(whole, sizeof whole, "%.*s%.*s/%s", (int)start, path, (int)size, target, rest);
  if (length < 0 || length >= PATH_MAX) return failed(ENAMETOOLONG);
  memcpy(path, whole, sizeof whole);
  return true;
}

static bool make_path(char path[PATH_MAX], mode_t mode) {
  int links = 0;
  for (size_t start = strspn(path, "/"); path[start];) {
    size_t end = start + strcspn(path + start, "/");
    size_t next = end + strspn(path + end, "/");
    char separator = path[end];
    path[end] = 0;
    struct stat info;
    if (stat(path, &info) != 0) {
      if (errno != ENOENT) return false;
      if (lstat(path, &info) == 0 && S_ISLNK(info.st_mode)) {
        /* Another user's link would choose where this account creates folders. */
        if (is_of_stranger(&info)) return failed(EACCES);
        if (++links > MOST_LINKS) return failed(ELOOP);
        if (!follow_link(path, start, path + next)) return false;
        start = strspn(path, "/");
        continue;
      }
      if (!make_folder(path, path[next] ? FOLDER_PUBLIC : mode)) return false;
    }
    path[end] = separator;
    start = next;
  }
  return true;
}

int folder_create(const char *path, mode_t mode) {
  char copy[PATH_MAX];
  bool fits = (size_t)snprintf(copy, sizeof copy, "%s", path) < sizeof copy || failed(ENAMETOOLONG);
  return fits && make_path(copy, mode) ? folder_open(path) : -1;
}

/* Checks each folder that the path names, and shortens the path meanwhile. */
static bool passes_planted_folder(char *path) {
  struct stat info;
  if (stat(path, &info) != 0) return true;
  while (strcmp(path, "/") != 0 && strcmp(path, ".") != 0 && strcmp(path, "//") != 0) {
    bool is_foreign = is_of_stranger(&info);
    path = dirname(path);
    if (stat(path, &info) != 0 ? is_foreign : is_foreign && info.st_mode & S_IWOTH) return true;
  }
  return false;
}

bool folder_is_planted(const char *path) {
  char copy[PATH_MAX];
  (void)snprintf(copy, sizeof copy, "%s", path);
  return passes_planted_folder(copy) || !realpath(path, copy) || passes_planted_folder(copy);
}
