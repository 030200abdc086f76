/* The functions of sk_port that have files of their own. Their context is an sk_psa. */
#ifndef PSA_PARTS_H
#define PSA_PARTS_H

#include "swarmkeep_psa.h"

/* flash_slots.c */
sk_bytes sk_flash_read_slot(void *context, unsigned slot);
bool sk_flash_write_slot(void *context, unsigned slot, const sk_bytes *parts, size_t count);

/* p256_point.c */
bool sk_p256_expand(sk_bytes point, uint8_t key[65]);

#endif
