/* `sign`: makes a signed message, as `swarmkeep message sign` does. It takes no lock, so it works beside `run`. */
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "agent.h"
#include "clock.h"

/* That of docs/protocol/verification.md, section 5. */
#define CONTENT_LIMIT (1 << 20)

static int check_certificate(const sk_identity *identity) {
  int failure = validity_check_standing(identity);
  if (failure || identity->expires > identity->now) return failure;
  return report("expired", "the certificate expired at %s, and it is %s", date_of(identity->expires).text,
                date_of(identity->now).text);
}

static bool write_and_close(FILE *file, sk_bytes message) {
  if (!file) return false;
  bool is_written = fwrite(message.data, 1, message.size, file) == message.size;
  return fclose(file) == 0 && is_written;
}

/* A program that watches the folder never sees a part of the file. */
static bool replace_file(const char *path, sk_bytes message) {
  char staged[PATH_MAX + sizeof ".XXXXXX"];
  (void)snprintf(staged, sizeof staged, "%s.XXXXXX", path);
  int file = mkstemp(staged);
  if (file < 0) return false;
  (void)fchmod(file, FILE_PUBLIC.mode);
  if (write_and_close(fdopen(file, "wb"), message) && rename(staged, path) == 0) return true;
  (void)unlink(staged);
  return false;
}

static int write_message(const data_folder *it, sk_bytes message) {
  const char *path = it->given->out;
  struct stat info;
  struct stat key;
  if (stat(path, &info) == 0 && fstatat(it->store.folder, KEY_NAME, &key, 0) == 0 && info.st_dev == key.st_dev &&
      info.st_ino == key.st_ino)
    return report("usage", "--out names the device's key");
  /* A pipe, or a link such as /dev/stdout, gets nothing but the message. */
  if (lstat(path, &info) == 0 && !S_ISREG(info.st_mode))
    return write_and_close(fopen(path, "wb"), message) ? 0 : report_file(path, NULL, "written");
  if (!replace_file(path, message)) return report_file(path, NULL, "written");
  bool has_proof = sk_proof_expires(it->device) > 0;
  printf("%zu bytes in %s%s\n", message.size, path, has_proof ? "" : ", without a revocation proof");
  return 0;
}

static int print_message(sk_bytes message) {
  for (size_t at = 0; at < message.size; at++) printf("%02x", message.data[at]);
  puts("");
  return 0;
}

static int sign_content(data_folder *it, sk_bytes content) {
  const options *given = it->given;
  if (data_folder_identity(it).compact.size == 0) return report("not-joined", "the device has no certificate yet");
  int failure = own_proof_provide(it);
  sk_identity identity = data_folder_identity(it);
  if (!failure) failure = check_certificate(&identity);
  if (failure) return failure;
  size_t capacity = content.size + SK_NEIGHBOUR_SIZE;
  uint8_t *out = malloc(capacity);
  if (!out) return report_problem(SK_PORT_FAILED, "");
  sk_bytes message;
  sk_status status =
      sk_sign_message(it->device, clock_milliseconds(), given->audience, content, out, capacity, &message);
  if (status == SK_OK) failure = given->out ? write_message(it, message) : print_message(message);
  else if (status == SK_BAD_CALL) failure = report("usage", "--audience needs 1 to 255 bytes of UTF-8");
  else if (status == SK_NOT_JOINED) failure = report("not-joined", "the join with the newest token is unfinished");
  else failure = report_problem(status, "");
  free(out);
  return failure;
}

int command_sign(const options *given) {
  /* The content comes first, since a pipe can take long, and the message has the time of its signature. */
  sk_bytes content;
  if (!file_read(AT_FDCWD, given->content_file, CONTENT_LIMIT, &content))
    return errno == EFBIG ? report("input-too-large", "the content exceeds the limit of %d bytes", CONTENT_LIMIT)
                          : report_file(given->content_file, NULL, "read");
  data_folder *it = NULL;
  int failure = data_folder_open(&it, given);
  if (!failure) failure = sign_content(it, content);
  file_release(&content);
  return failure;
}
