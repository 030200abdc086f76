#include <sys/random.h>

#include <mbedtls/ecdsa.h>

#include "linux_port.h"

/* The values of one operation, which mbed TLS keeps on the heap. */
typedef struct {
  mbedtls_ecp_group group;
  mbedtls_ecp_point point;
  mbedtls_mpi secret, r, s;
} operation;

static bool begin(operation *it) {
  mbedtls_ecp_group_init(&it->group);
  mbedtls_ecp_point_init(&it->point);
  mbedtls_mpi_init(&it->secret);
  mbedtls_mpi_init(&it->r);
  mbedtls_mpi_init(&it->s);
  return mbedtls_ecp_group_load(&it->group, MBEDTLS_ECP_DP_SECP256R1) == 0;
}

/* Erases and frees the values, and returns `result`. */
static bool end(operation *it, bool result) {
  mbedtls_ecp_group_free(&it->group);
  mbedtls_ecp_point_free(&it->point);
  mbedtls_mpi_free(&it->secret);
  mbedtls_mpi_free(&it->r);
  mbedtls_mpi_free(&it->s);
  return result;
}

/* Supplies the masks against side channels. Nonces are those of RFC 6979, and do not depend on it. */
static int masks(void *context, unsigned char *out, size_t size) {
  (void)context;
  return getrandom(out, size, 0) == (ssize_t)size ? 0 : MBEDTLS_ERR_ECP_RANDOM_FAILED;
}

static bool read_point(operation *it, sk_bytes point) {
  return mbedtls_ecp_point_read_binary(&it->group, &it->point, point.data, point.size) == 0 &&
         mbedtls_ecp_check_pubkey(&it->group, &it->point) == 0;
}

static bool write_point(const operation *it, uint8_t key[65]) {
  size_t size = 0;
  return mbedtls_ecp_point_write_binary(&it->group, &it->point, MBEDTLS_ECP_PF_UNCOMPRESSED, &size, key, 65) == 0;
}

bool p256_expand(sk_bytes point, uint8_t key[65]) {
  operation it;
  return end(&it, begin(&it) && read_point(&it, point) && write_point(&it, key));
}

bool p256_verify(const uint8_t key[65], const uint8_t digest[32], const uint8_t signature[64]) {
  operation it;
  bool is_valid = begin(&it) && read_point(&it, (sk_bytes){key, 65}) &&
                  mbedtls_mpi_read_binary(&it.r, signature, 32) == 0 &&
                  mbedtls_mpi_read_binary(&it.s, signature + 32, 32) == 0 &&
                  mbedtls_ecdsa_verify(&it.group, digest, 32, &it.point, &it.r, &it.s) == 0;
  return end(&it, is_valid);
}

bool p256_public_key(const uint8_t secret[32], uint8_t key[65]) {
  operation it;
  bool is_done = begin(&it) && mbedtls_mpi_read_binary(&it.secret, secret, 32) == 0 &&
                 mbedtls_ecp_mul(&it.group, &it.point, &it.secret, &it.group.G, masks, NULL) == 0 &&
                 write_point(&it, key);
  return end(&it, is_done);
}

bool p256_sign(const uint8_t secret[32], const uint8_t digest[32], uint8_t signature[64]) {
  operation it;
  bool is_done = begin(&it) && mbedtls_mpi_read_binary(&it.secret, secret, 32) == 0 &&
                 mbedtls_ecdsa_sign_det_ext(&it.group, &it.r, &it.s, &it.secret, digest, 32, MBEDTLS_MD_SHA256, masks,
                                            NULL) == 0 &&
                 mbedtls_mpi_write_binary(&it.r, signature, 32) == 0 &&
                 mbedtls_mpi_write_binary(&it.s, signature + 32, 32) == 0;
  return end(&it, is_done);
}
