#include "swarmkeep_mbedtls.h"

#include <string.h>

#include <mbedtls/platform.h>
#include <psa/crypto.h>

#if MBEDTLS_VERSION_NUMBER < 0x03060000 || (MBEDTLS_VERSION_MAJOR == 3 && !defined(MBEDTLS_USE_PSA_CRYPTO))
#error "A key behind a PSA handle needs mbed TLS 4, or 3.6 with MBEDTLS_USE_PSA_CRYPTO"
#endif

/* The key's policy names the variant of ECDSA, and mbed TLS follows it. */
static bool permits_ecdsa(psa_algorithm_t algorithm) {
  const psa_algorithm_t hash = PSA_ALG_SIGN_GET_HASH(algorithm);
  return PSA_ALG_IS_ECDSA(algorithm) && (hash == PSA_ALG_SHA_256 || hash == PSA_ALG_ANY_HASH);
}

/* Finds what would otherwise end each handshake with an error that does not name the key. */
static sk_status check_key(mbedtls_svc_key_id_t key) {
  psa_key_attributes_t attributes = psa_key_attributes_init();
  if (psa_get_key_attributes(key, &attributes) != PSA_SUCCESS) return SK_KEY_FAILED;
  const bool can_sign = psa_get_key_type(&attributes) == PSA_KEY_TYPE_ECC_KEY_PAIR(PSA_ECC_FAMILY_SECP_R1) &&
                        psa_get_key_bits(&attributes) == 256 &&
                        (psa_get_key_usage_flags(&attributes) & PSA_KEY_USAGE_SIGN_HASH) != 0 &&
                        permits_ecdsa(psa_get_key_algorithm(&attributes));
  psa_reset_key_attributes(&attributes);
  return can_sign ? SK_OK : SK_WRONG_KEY;
}

static int wrap_key(mbedtls_pk_context *context, mbedtls_svc_key_id_t key) {
  mbedtls_pk_init(context);
#if MBEDTLS_VERSION_MAJOR >= 4
  return mbedtls_pk_wrap_psa(context, key);
#else
  return mbedtls_pk_setup_opaque(context, key);
#endif
}

/* Returns one block: a list of unparsed certificates, followed by their bytes. */
static mbedtls_x509_crt *copy_chain(const sk_bytes *chain, size_t count) {
  size_t size = count * sizeof(mbedtls_x509_crt);
  for (size_t i = 0; i < count; i++) size += chain[i].size;
  mbedtls_x509_crt *list = mbedtls_calloc(1, size);
  if (list == NULL) return NULL;
  unsigned char *bytes = (unsigned char *)(list + count);
  for (size_t i = 0; i < count; bytes += chain[i++].size) {
    mbedtls_x509_crt_init(&list[i]);
    list[i].raw.p = memcpy(bytes, chain[i].data, chain[i].size);
    list[i].raw.len = chain[i].size;
    list[i].next = i + 1 < count ? &list[i + 1] : NULL;
  }
  return list;
}

sk_status sk_mbedtls_attach(sk_mbedtls *own, mbedtls_ssl_config *config, const sk_identity *identity) {
  /* This empties the configuration's list. mbed TLS would append to it, and a client uses only its first entry. */
  (void)mbedtls_ssl_conf_own_cert(config, NULL, NULL);
  sk_mbedtls_free(own);
  if (identity->chain_count == 0) return SK_NOT_JOINED;

  const mbedtls_svc_key_id_t key = mbedtls_svc_key_id_make(0, identity->key);
  const sk_status status = check_key(key);
  if (status != SK_OK) return status;

  own->chain = copy_chain(identity->chain, identity->chain_count);
  if (own->chain == NULL) return SK_NO_ROOM;
  const bool has_key = wrap_key(&own->key, key) == 0;
  if (has_key && mbedtls_ssl_conf_own_cert(config, own->chain, &own->key) == 0) return SK_OK;
  sk_mbedtls_free(own);
  return has_key ? SK_NO_ROOM : SK_KEY_FAILED;
}

void sk_mbedtls_free(sk_mbedtls *own) {
  if (own->chain == NULL) return;
  mbedtls_pk_free(&own->key);
  mbedtls_free(own->chain);
  own->chain = NULL;
}
