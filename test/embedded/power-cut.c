/*
 * Preloaded into a program, ends it at the write, fsync or rename whose number is POWER_CUT_AT. Each file that was
 * written but not synchronised loses its second half, as it might in a power cut.
 */
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <unistd.h>

#define MOST_FILES 64

static struct {
  ino_t inode; /* 0 once it is synchronised */
  int file;
} unsynced[MOST_FILES];
static int file_count;

static void step(void) {
  static int steps;
  if (++steps != atoi(getenv("POWER_CUT_AT"))) return;
  struct stat info;
  for (int i = 0; i < file_count; i++)
    if (unsynced[i].inode &&
        (fstat(unsynced[i].file, &info) != 0 || ftruncate(unsynced[i].file, info.st_size / 2) != 0))
      abort();
  _exit(99);
}

ssize_t write(int file, const void *bytes, size_t size) {
  ssize_t count = syscall(SYS_write, file, bytes, size);
  struct stat info;
  if (fstat(file, &info) != 0 || !S_ISREG(info.st_mode)) return count;
  if (file_count == MOST_FILES) abort();
  if (file_count == 0 || unsynced[file_count - 1].inode != info.st_ino) {
    unsynced[file_count].inode = info.st_ino;
    unsynced[file_count++].file = dup(file);
  }
  step();
  return count;
}

int fsync(int file) {
  struct stat info;
  if (fstat(file, &info) != 0) return -1;
  for (int i = 0; i < file_count; i++)
    if (unsynced[i].inode == info.st_ino) unsynced[i].inode = 0;
  step();
  return 0;
}

int renameat(int from_folder, const char *from, int to_folder, const char *to) {
  int result = (int)syscall(SYS_renameat2, from_folder, from, to_folder, to, 0);
  step();
  return result;
}
