/* Finds the one join token in a file as people save it, or names what the file is instead. */
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "agent.h"

/* Two rows of the longest tokens fit, also in UTF-16, so the rest of a whole tokens.csv need not be read. */
#define TOKEN_FILE_LIMIT 65536
#define TOKEN_PREFIX "skjoin1_"
/* White space, quotes, and the bytes of the byte order marks. */
#define BLANK " \t\r\n\"'\xef\xbb\xbf\xfe\xff"

static bool starts_with(const char *text, const char *start) { return strncmp(text, start, strlen(start)) == 0; }

/* A token is ASCII, so this turns one in UTF-16 of either byte order into UTF-8. Other characters do not matter. */
static size_t remove_zeros(char *text, size_t size) {
  size_t kept = 0;
  for (size_t at = 0; at < size; at++)
    if (text[at] != '\0') text[kept++] = text[at];
  memset(text + kept, 0, size + 1 - kept);
  return kept;
}

/* Returns why a text is not that of one token, or null. */
static const char *fault_of(const char *text) {
  const char *first = strstr(text, TOKEN_PREFIX);
  if (first) return strstr(first + 1, TOKEN_PREFIX) ? "has the tokens of several devices" : NULL;
  if (text[strspn(text, BLANK)] == '\0') return "is empty";
  /* The signatures of ZIP, which .xlsx and .ods use, and of .xls. */
  if (starts_with(text, "PK\x03\x04") || starts_with(text, "\xd0\xcf\x11\xe0"))
    return "is a spreadsheet or an archive, not text";
  if (strstr(text, "swarmkeep-device/")) return "is a provisioning file, which only `swarmkeep device init` takes";
  return "has no join token, which begins with " TOKEN_PREFIX;
}

int token_file_read(const char *path, sk_bytes *content) {
  const bool is_input = strcmp(path, "-") == 0;
  const char *name = is_input ? "the standard input" : path;
  *content = (sk_bytes){NULL, 0};
  char *text = malloc(TOKEN_FILE_LIMIT + 2);
  FILE *file = !text ? NULL : is_input ? stdin : fopen(path, "rb");
  /* A buffer would keep a copy of the secret. */
  if (file) (void)setvbuf(file, NULL, _IONBF, 0);
  size_t size = file ? fread(text, 1, TOKEN_FILE_LIMIT + 1, file) : 0;
  int failure = !file || ferror(file) ? report_file(name, NULL, "read") : 0;
  if (file && !is_input) (void)fclose(file);
  *content = (sk_bytes){(uint8_t *)text, text ? remove_zeros(text, size) : 0};
  const char *fault = failure || !text ? NULL : fault_of(text);
  if (fault) failure = report("bad-join-token", "%s %s", name, fault);
  if (!failure && size > TOKEN_FILE_LIMIT) {
    errno = EFBIG;
    failure = report_file(name, NULL, "read");
  }
  if (failure) file_release(content);
  return failure;
}
