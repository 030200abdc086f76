/* What presentations and signed messages share (docs/protocol/small-devices.md, section 8). */
#ifndef SK_NEIGHBOURS_H
#define SK_NEIGHBOURS_H

#include "device.h"

enum { SK_AUDIENCE_LIMIT = 255 };

/* The circumstances of one call that verifies. */
typedef struct {
  sk_device *device;
  uint64_t now;  /* 0 if it is unknown */
  uint64_t time; /* at which the proof has to be valid: now, the time of receipt, or else the known time */
  uint64_t grace;
  bool is_message, has_verified_bls;
} sk_check;

/* ---- neighbour_signatures.c ---- */

/* These two return SK_AGAIN in place of a second BLS verification. */
sk_status sk_check_certificate_signature(sk_check *check, sk_keys keys, const sk_compact *certificate);
sk_status sk_check_head_signature(sk_check *check, const sk_proof *proof);
/* Returns the algorithm of the certified key. */
int64_t sk_device_alg(const sk_compact *certificate);
/* `prefix` has the Sig_structure up to the payload's content, and gets that too if the key is Ed25519. */
sk_status sk_check_device_signature(const sk_port *port, const sk_compact *certificate, int64_t alg, sk_writer *prefix,
                                    sk_bytes payload, sk_bytes signature);

/* ---- neighbour_policy.c ---- */

/* Fails unless the device can meet neighbours. Returns its own certificate. */
sk_status sk_own_certificate(const sk_device *device, sk_compact *own);
sk_status sk_check_begin(sk_check *check, sk_device *device, uint64_t now_ms, const sk_policy *policy);
/* Returns no bytes for a null pointer. */
sk_bytes sk_string(const char *text);
bool sk_is_audience(sk_bytes text);
/* Finds the keys of a certificate. One of later keys is a hint to fetch the bundle. */
sk_status sk_check_generation(sk_device *device, const sk_compact *certificate, uint64_t time, sk_keys *keys);
sk_status sk_check_scope(const sk_check *check, const sk_policy *policy, sk_bytes scope);
sk_neighbour sk_accepted(const sk_check *check, const sk_compact *certificate, const sk_proof *proof);

/* ---- heads.c ---- */

sk_status sk_check_fresh(const sk_check *check, const sk_proof *proof);
/* Checks the head's dates, order and signature, and remembers it. The word must be in its tree. */
sk_status sk_check_head(sk_check *check, const sk_proof *proof);
/* Writes the device's own proof as a byte string. */
void sk_put_own_proof(const sk_device *device, sk_writer *writer);

#endif
