/* `status`: shows what the data folder has. It makes no request and takes no lock, so it works beside `run`. */
#include <inttypes.h>
#include <stdio.h>

#include <utils.h>

#include "agent.h"

static void print_identity(const sk_identity *identity) {
  char mesh[2 * SK_DIGEST_SIZE + 1];
  printf("device       %" PRIu64 "\n", identity->index);
  printf("scope        %.*s\n", (int)identity->scope.size, (const char *)identity->scope.data);
  printf("mesh         %s\n", sodium_bin2hex(mesh, sizeof mesh, identity->mesh_id.data, identity->mesh_id.size));
  printf("committee    epoch %" PRIu64 ", generation %" PRIu64 "\n", identity->epoch, identity->generation);
  if (identity->compact.size == 0) puts("certificate  none yet");
  else
    printf("certificate  until %s, renewal from %s\n", date_of(identity->expires).text,
           date_of(identity->renews_at).text);
  const char *standing = identity->standing == SK_STANDING_GOOD ? "good" : "revoked or held";
  if (identity->standing == SK_STANDING_UNKNOWN) puts("standing     unknown");
  else printf("standing     %s, by a proof of %s\n", standing, date_of(identity->standing_at).text);
  if (identity->list_expires == 0) puts("list         none");
  else
    printf("list         of %s, until %s\n", date_of(identity->list_issued).text, date_of(identity->list_expires).text);
}

int command_status(const options *given) {
  data_folder *it = NULL;
  int failure = data_folder_open(&it, given);
  if (failure) return failure;
  kept_list_recall(it);
  sk_identity identity = data_folder_identity(it);
  print_identity(&identity);
  printf("key          %s, not encrypted, in %s/" KEY_NAME "\n",
         it->store.key.public_size == SK_P256_KEY_SIZE ? "p256" : "ed25519", given->data);
  return validity_check(&identity, false);
}
