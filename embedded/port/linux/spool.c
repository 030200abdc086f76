/* Collects a long input that nobody has verified yet, without taking the room that other programs need. */
#include <fcntl.h>
#include <string.h>
#include <sys/mman.h>
#include <unistd.h>

#include <utils.h>

#include "linux_port.h"

#define LINE_LIMIT 128
#define BLOCK_SIZE 4096
#define SPOOL_NAME ".spool"
/* A list takes at most these parts of the free room. On a disk, a stored copy and one in PEM may follow. */
#define MEMORY_PARTS 2
#define DISK_PARTS 4

static size_t least(uint64_t one, size_t other) { return one < other ? (size_t)one : other; }

static size_t in_pages(size_t size) {
  size_t page = (size_t)sysconf(_SC_PAGESIZE);
  return (size + page - 1) / page * page;
}

static uint8_t *map(size_t size, int access, int file) {
  void *bytes = mmap(NULL, size, access, file < 0 ? MAP_PRIVATE | MAP_ANONYMOUS : MAP_PRIVATE, file, 0);
  return bytes == MAP_FAILED ? NULL : bytes;
}

void mapping_release(sk_bytes *mapping) {
  if (mapping->data) (void)munmap((void *)mapping->data, mapping->size);
  *mapping = (sk_bytes){NULL, 0};
}

static size_t memory_share(size_t limit) {
  uint64_t share = room_in_memory() / MEMORY_PARTS;
  return least(share > SPOOL_SMALL_SIZE ? share : SPOOL_SMALL_SIZE, limit);
}

/* Moves the content to a file without a name, on the disk with the most room. */
static bool spill(spool *it, size_t needed) {
  int folder = -1;
  size_t room = 0;
  for (size_t i = 0; i < SPOOL_FOLDERS; i++) {
    int other = it->folders[i];
    struct stat info;
    if (fstat(other, &info) != 0 || folder_is_in_memory(other) || faccessat(other, ".", W_OK, 0) != 0) continue;
    size_t share = least(room_in_folder(other) / DISK_PARTS, it->limit);
    if (share > room) folder = other;
    if (share > room) room = share;
  }
  if (folder < 0 || room < needed) return false;
  /* The file is of no use unless it fits into the address space. */
  sk_bytes trial = {map(needed, PROT_NONE, -1), needed};
  if (!trial.data) return false;
  mapping_release(&trial);
  (void)unlinkat(folder, SPOOL_NAME, 0);
  /* The folder's owner could rename the file in time. Without permissions, it cannot pass for a copy of the state. */
  it->file = openat(folder, SPOOL_NAME, O_RDWR | O_CREAT | O_EXCL | O_CLOEXEC, 0);
  (void)unlinkat(folder, SPOOL_NAME, 0);
  if (it->file < 0 || !file_write(it->file, it->memory, it->size)) return false;
  mapping_release(&(sk_bytes){it->memory, it->room});
  it->memory = NULL;
  it->room = room;
  return true;
}

bool spool_begin(spool *it, size_t size) {
  size_t share = memory_share(it->limit);
  /* Pages cost memory only once they are written, so an unknown size gets all that the address space allows. */
  for (it->room = size ? size : share; it->room > 0 && it->room <= share; it->room /= 2) {
    it->memory = map(it->room, PROT_READ | PROT_WRITE, -1);
    if (it->memory) return true;
    if (size) break;
  }
  it->room = 0;
  return size > 0 && spill(it, size);
}

bool spool_append(spool *it, const uint8_t *bytes, size_t size) {
  if (size > it->room - it->size && (it->file >= 0 || !spill(it, it->size + size))) return false;
  if (it->memory) memcpy(it->memory + it->size, bytes, size);
  else if (!file_write(it->file, bytes, size)) return false;
  it->size += size;
  return true;
}

bool spool_decode_pem(spool *it, FILE *text) {
  char line[LINE_LIMIT];
  uint8_t block[BLOCK_SIZE];
  size_t filled = 0;
  if (!spool_begin(it, 0)) return false;
  for (size_t size = 0; fgets(line, sizeof line, text); filled += size) {
    if (sodium_base642bin(block + filled, sizeof block - filled, line, strlen(line), "\r\n", &size, NULL,
                          sodium_base64_VARIANT_ORIGINAL) != 0) {
      if (filled + it->size > 0) break;
      size = 0;
    }
    if (filled + size + LINE_LIMIT <= sizeof block) continue;
    if (!spool_append(it, block, filled + size)) return false;
    filled = size = 0;
  }
  return spool_append(it, block, filled);
}

sk_bytes spool_end(spool *it) {
  const uint8_t *bytes = it->size > 0 ? it->memory : NULL;
  if (it->memory && in_pages(it->size) < it->room)
    (void)munmap(it->memory + in_pages(it->size), it->room - in_pages(it->size));
  if (it->file >= 0) {
    if (!it->memory && it->size > 0) bytes = map(it->size, PROT_READ, it->file);
    close(it->file);
  }
  return (sk_bytes){bytes, bytes ? it->size : 0};
}

/* A read of a mapped file ends the process if the flash fails, so memory comes first. */
sk_bytes mapping_of_file(int file, size_t size) {
  uint8_t *bytes = size <= memory_share(size) ? map(size, PROT_READ | PROT_WRITE, -1) : NULL;
  sk_bytes mapping = {bytes ? bytes : map(size, PROT_READ, file), size};
  if (!mapping.data || (bytes && file_fill(file, bytes, size) != (ssize_t)size)) mapping_release(&mapping);
  return mapping;
}
