/* `join`: stores a token, and gets the first certificate. After a failure, a repetition or `run` goes on from there. */
#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "agent.h"

#define TOKEN_FILE_LIMIT 65536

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
    return report("join-token-cut", "%s has a cut or mistyped join token, or none, or several", given->token_file);
  if (status == SK_TOKEN_FOREIGN)
    return report("join-token-foreign", "%s holds device %" PRIu64 ", but the token belongs to another", given->data,
                  data_folder_identity(it).index);
  return status == SK_OK ? 0 : report_problem(status, strerror(it->store.write_error));
}

int command_join(const options *given) {
  sk_bytes text;
  if (!file_read(AT_FDCWD, given->token_file, TOKEN_FILE_LIMIT, &text))
    return report_file(given->token_file, NULL, "read");
  data_folder *it = NULL;
  int failure = store_token(given, &it, text);
  file_release(&text);
  if (failure) return failure;
  check first = {0};
  (void)check_continue(it, &first, CHECK_MILLISECONDS);
  sk_identity identity = data_folder_identity(it);
  /* With the certificate, the token is spent, so the rest is left to `run`. */
  report_as_warnings(identity.is_enrolled);
  failure = check_report(it, &first);
  report_as_warnings(false);
  if (failure && !identity.is_enrolled) return failure;
  failure = validity_check_standing(&identity);
  if (failure) return failure;
  if (identity.fleet_expects_twins) validity_warn_of_twins();
  printf("joined as device %" PRIu64 " in %.*s, with a certificate until %s\n", identity.index,
         (int)identity.scope.size, (const char *)identity.scope.data, date_of(identity.expires).text);
  printf("the key in %s/" KEY_NAME " is not encrypted: only its mode 0600 protects it\n", given->data);
  return 0;
}
