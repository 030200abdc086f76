/* Measures the free memory and disk space. The kernel grants more memory than it has, and then kills a process. */
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/statvfs.h>
#include <sys/sysinfo.h>
#include <sys/vfs.h>

#include "linux_port.h"

/* From linux/magic.h. */
#define TMPFS_TYPE 0x01021994U
#define RAMFS_TYPE 0x858458f6U

#define GROUPS "/sys/fs/cgroup"
#define UNIFIED_GROUP "0::"
#define LINE_SIZE 512
#define KIB 1024
#define UNLIMITED UINT64_MAX

/* Reads the rest of the first line that begins with `start`. */
static bool read_line(const char *folder, const char *name, const char *start, char rest[LINE_SIZE]) {
  char line[LINE_SIZE + NAME_MAX];
  (void)snprintf(line, sizeof line, "%s/%s", folder, name);
  FILE *file = fopen(line, "re");
  if (!file) return false;
  bool is_found = false;
  while (!is_found && fgets(line, LINE_SIZE, file)) is_found = strncmp(line, start, strlen(start)) == 0;
  (void)fclose(file);
  if (is_found) (void)snprintf(rest, LINE_SIZE, "%.*s", (int)strcspn(line + strlen(start), "\n"), line + strlen(start));
  return is_found;
}

static uint64_t read_number(const char *folder, const char *name, const char *start, uint64_t otherwise) {
  char text[LINE_SIZE];
  char *end = text;
  uint64_t number = read_line(folder, name, start, text) ? strtoull(text, &end, 10) : 0;
  return end == text ? otherwise : number;
}

static uint64_t free_in_machine(void) {
  uint64_t available = read_number("/proc", "meminfo", "MemAvailable:", UNLIMITED);
  if (available != UNLIMITED) return available * KIB;
  struct sysinfo info;
  return sysinfo(&info) == 0 ? (uint64_t)info.freeram * info.mem_unit : 0;
}

/* A service or a container may have a limit of its own (cgroup v2). Its page cache can be reclaimed, so it is free. */
uint64_t room_in_memory(void) {
  uint64_t room = free_in_machine();
  char own[LINE_SIZE];
  char group[LINE_SIZE + sizeof GROUPS];
  if (!read_line("/proc/self", "cgroup", UNIFIED_GROUP, own)) return room;
  (void)snprintf(group, sizeof group, GROUPS "%s", own);
  for (char *end = group + strlen(group); end && end >= group + strlen(GROUPS); end = strrchr(group, '/')) {
    *end = 0;
    uint64_t limit = read_number(group, "memory.max", "", UNLIMITED);
    if (limit == UNLIMITED) continue;
    uint64_t used = read_number(group, "memory.stat", "anon ", 0) + read_number(group, "memory.stat", "shmem ", 0);
    uint64_t left = limit > used ? limit - used : 0;
    if (left < room) room = left;
  }
  return room;
}

bool folder_is_in_memory(int folder) {
  struct statfs info;
  return fstatfs(folder, &info) == 0 && ((uint32_t)info.f_type == TMPFS_TYPE || (uint32_t)info.f_type == RAMFS_TYPE);
}

uint64_t room_in_folder(int folder) {
  struct statvfs info;
  bool has_size = fstatvfs(folder, &info) == 0 && info.f_blocks > 0;
  uint64_t room = has_size ? (uint64_t)info.f_bavail * info.f_frsize : UNLIMITED;
  /* A quarter of the memory stays for the other programs. */
  uint64_t memory = folder_is_in_memory(folder) ? room_in_memory() / 4 * 3 : UNLIMITED;
  return memory < room ? memory : room;
}
