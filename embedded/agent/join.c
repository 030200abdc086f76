/* `join`: stores a token, and gets the first certificate. After a failure, a repetition or `run` goes on from there. */
#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "agent.h"

#define TOKEN_FILE_LIMIT 65536
#define TOKEN_START "skjoin1_"
#define TOKEN_LETTERS "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789._"

/* Finds the token in a text, which may be its whole row of tokens.csv. */
static int find_token(const char *path, const char *text, sk_bytes *token) {
  const char *start = strstr(text, TOKEN_START);
  if (!start) return report("join-token-cut", "%s has no join token, which begins with " TOKEN_START, path);
  *token = (sk_bytes){(const uint8_t *)start, strspn(start, TOKEN_LETTERS)};
  return strstr(start + token->size, TOKEN_START) ? report("join-token-cut", "%s has several join tokens", path) : 0;
}

static int store_token(const options *given, data_folder **opened, sk_bytes token) {
  int failure = data_folder_open(opened, given);
  if (failure) return failure;
  data_folder *it = *opened;
  bool is_key_new = it->store.key.public_size == 0;
  failure = data_folder_provide_key(it);
  if (failure) return failure;
  sk_status status = sk_join(it->device, token, STORE_KEY);
  /* Nothing names the new key yet, and it would block an attempt with the right one. */
  if (is_key_new && (status == SK_TOKEN_DAMAGED || status == SK_WRONG_KEY))
    (void)unlinkat(it->store.folder, KEY_NAME, 0);
  if (status == SK_TOKEN_DAMAGED)
    return report("join-token-cut", "the token in %s is cut or mistyped", given->token_file);
  if (status == SK_TOKEN_FOREIGN)
    return report("join-token-foreign", "%s holds device %" PRIu64 ", but the token belongs to another", given->data,
                  data_folder_identity(it).index);
  return status == SK_OK ? 0 : report_problem(status, NULL, strerror(it->store.write_error));
}

int command_join(const options *given) {
  sk_bytes text;
  if (!file_read(AT_FDCWD, given->token_file, TOKEN_FILE_LIMIT, &text))
    return report_file(given->token_file, NULL, "read");
  sk_bytes token = {NULL, 0};
  data_folder *it = NULL;
  int failure = find_token(given->token_file, (const char *)text.data, &token);
  if (!failure) failure = store_token(given, &it, token);
  file_release(&text);
  uint64_t until_ms = 0;
  if (!failure) failure = exchange_until_idle(it, &until_ms);
  if (failure) return failure;
  sk_identity identity = data_folder_identity(it);
  failure = validity_check_standing(&identity);
  if (failure) return failure;
  printf("joined as device %" PRIu64 " in %.*s, with a certificate until %s\n", identity.index,
         (int)identity.scope.size, (const char *)identity.scope.data, date_of(identity.expires).text);
  printf("the key in %s/" KEY_NAME " is not encrypted: only its mode 0600 protects it\n", given->data);
  return 0;
}
