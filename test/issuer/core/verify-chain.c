/*
 * verify-chain ROOT ISSUER LEAF [CRL...]: verifies PEM files with mbed TLS, or with -DWOLF with wolfSSL, at their defaults.
 * Prints "accepted", "revoked", or the step that failed with the library's code.
 */
#include <stdio.h>
#include <stdlib.h>

static void expect(int ok, const char *step, int code) {
  if (ok) return;
  printf("%s: %d\n", step, code);
  exit(0);
}

#ifdef WOLF
#include <wolfssl/options.h>
#include <wolfssl/ssl.h>
#include <wolfssl/error-ssl.h>

static int is_revoked(int count, char **file) {
  static unsigned char crl[1 << 22];
  wolfSSL_Init();
  WOLFSSL_CERT_MANAGER *manager = wolfSSL_CertManagerNew();
  int code;
  for (int i = 1; i <= 2; i++) {
    code = i == 1 ? WOLFSSL_SUCCESS : wolfSSL_CertManagerVerify(manager, file[i], WOLFSSL_FILETYPE_PEM);
    expect(code == WOLFSSL_SUCCESS, "issuer", code);
    code = wolfSSL_CertManagerLoadCA(manager, file[i], NULL);
    expect(code == WOLFSSL_SUCCESS, "authority", code);
  }
  if (count > 4) wolfSSL_CertManagerEnableCRL(manager, 0);
  for (int i = 4; i < count; i++) {
    size_t length = fread(crl, 1, sizeof crl, fopen(file[i], "rb"));
    code = wolfSSL_CertManagerLoadCRLBuffer(manager, crl, (long)length, WOLFSSL_FILETYPE_PEM);
    expect(code == WOLFSSL_SUCCESS, "crl", code);
  }
  code = wolfSSL_CertManagerVerify(manager, file[3], WOLFSSL_FILETYPE_PEM);
  expect(code == WOLFSSL_SUCCESS || code == CRL_CERT_REVOKED, "leaf", code);
  return code == CRL_CERT_REVOKED;
}
#else
#include <mbedtls/x509_crt.h>

static int is_revoked(int count, char **file) {
  mbedtls_x509_crt root, chain;
  mbedtls_x509_crl crls;
  mbedtls_x509_crt_init(&root);
  mbedtls_x509_crt_init(&chain);
  mbedtls_x509_crl_init(&crls);
  int code = mbedtls_x509_crt_parse_file(&root, file[1]);
  expect(code == 0, "root", code);
  for (int i = 3; i >= 2; i--) {
    code = mbedtls_x509_crt_parse_file(&chain, file[i]);
    expect(code == 0, "chain", code);
  }
  for (int i = 4; i < count; i++) {
    code = mbedtls_x509_crl_parse_file(&crls, file[i]);
    expect(code == 0, "crl", code);
  }
  uint32_t flags = 0;
  code = mbedtls_x509_crt_verify(&chain, &root, &crls, NULL, &flags, NULL, NULL);
  expect(code == 0 || flags == MBEDTLS_X509_BADCERT_REVOKED, "leaf", (int)flags);
  return code != 0;
}
#endif

int main(int count, char **file) {
  expect(count >= 4, "arguments", count);
  puts(is_revoked(count, file) ? "revoked" : "accepted");
}
