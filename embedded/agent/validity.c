#include <inttypes.h>
#include <time.h>

#include "agent.h"

uint64_t validity_now(const sk_identity *identity) { return identity->now ? identity->now : (uint64_t)time(NULL); }

bool validity_has_x509(const sk_identity *identity) { return identity->chain_count > 0 && identity->anchor_count > 0; }

void validity_warn_of_twins(void) {
  report_warning("twins-missing",
                 "by an unsigned hint, the fleet uses the P-256 issuer, but this agent gets only Ed25519");
}

int validity_check_standing(const sk_identity *identity) {
  if (identity->standing != SK_STANDING_LISTED) return 0;
  return report("revoked", "the revocation list names this device, %" PRIu64 ", so peers with that list refuse it",
                identity->index);
}

int validity_check(const sk_identity *identity, bool needs_list) {
  int failure = validity_check_standing(identity);
  if (failure) return failure;
  uint64_t now = validity_now(identity);
  if (identity->compact.size == 0) return report("tls-files-invalid", "the device has no certificate yet");
  if (identity->expires <= now)
    return report("tls-files-invalid", "the certificate expired at %s", date_of(identity->expires).text);
  if (!validity_has_x509(identity)) return report("no-x509", "the device lacks its X.509 certificate, or the mesh's");
  if (!needs_list || identity->list_expires > now) return 0;
  if (identity->list_expires == 0) return report("tls-files-invalid", "the device has no revocation list yet");
  return report("tls-files-invalid", "the revocation list expired at %s", date_of(identity->list_expires).text);
}
