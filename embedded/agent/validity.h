/* Judges whether peers accept the device. */
#ifndef VALIDITY_H
#define VALIDITY_H

#include "swarmkeep.h"

/* Returns the validators' time, or the machine's if they have not given one. */
uint64_t validity_now(const sk_identity *identity);

/* Returns whether the device has its own X.509 certificate and the mesh's. */
bool validity_has_x509(const sk_identity *identity);

/* Fails if the device is revoked or held. */
int validity_check_standing(const sk_identity *identity);
/* Fails also if the device lacks a valid X.509 certificate, or a valid list that it needs. */
int validity_check(const sk_identity *identity, bool needs_list);

#endif
