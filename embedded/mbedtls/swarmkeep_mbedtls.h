/*
 * Makes the device's identity the client certificate of an unchanged mbed TLS 3.6 or 4.
 *
 * mbed TLS cannot parse a certificate that Ed25519 has signed, but a client sends its own without looking into it. It
 * does parse the server's, so that one must not be signed with Ed25519. docs/devices/mbedtls.md is the guide.
 */
#ifndef SWARMKEEP_MBEDTLS_H
#define SWARMKEEP_MBEDTLS_H

#include <mbedtls/ssl.h>

#include "swarmkeep.h"

#ifdef __cplusplus
extern "C" {
#endif

/* The identity in the form of mbed TLS, for one configuration. It starts as all zeros, and its fields are private. */
typedef struct {
  mbedtls_x509_crt *chain;
  mbedtls_pk_context key;
} sk_mbedtls;

/*
 * Replaces the certificate and key of a client's configuration with the identity, whose key is a PSA handle. Call it
 * again when the identity has changed, but not during another call of mbed TLS. Open connections stay open.
 *
 * The certificates are copied to the heap of mbed TLS, since later writes erase their slot. `own` must stay in place
 * while the configuration is in use. After a failure, the configuration has no certificate.
 *
 *   SK_NOT_JOINED  the device has no certificate yet
 *   SK_KEY_FAILED  PSA is not initialised, or has no key with this handle
 *   SK_WRONG_KEY   the key is not a P-256 key pair that permits PSA_KEY_USAGE_SIGN_HASH with ECDSA and SHA-256
 *   SK_NO_ROOM     the heap is full
 */
sk_status sk_mbedtls_attach(sk_mbedtls *own, mbedtls_ssl_config *config, const sk_identity *identity);

/* Frees the copy, after mbedtls_ssl_config_free. The key stays in PSA, and `own` can be used again. */
void sk_mbedtls_free(sk_mbedtls *own);

#ifdef __cplusplus
}
#endif

#endif
