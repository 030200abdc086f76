/* A device that enrols and renews by EST. Its folder has root.pem and tls.key, and gets tls.crt. */
#include <mbedtls/pem.h>
#include <stdio.h>
#include <string.h>

#include "client.h"

static const char USAGE[] =
    "client enrol ADDRESS PORT NAME INDEX    reads the one-time code from the standard input\n"
    "client renew ADDRESS PORT NAME\n"
    "NAME is a DNS name in the server's certificate.\n";

/* Replaces the file as a whole, so that an interruption leaves the previous certificate. */
static void store_chain(const mbedtls_x509_crt *chain) {
  static unsigned char text[6144];
  FILE *file = fopen("tls.crt.new", "w");
  if (file == NULL) fail("tls.crt.new", "cannot be created");
  for (size_t length; chain != NULL; chain = chain->next) {
    expect(mbedtls_pem_write_buffer("-----BEGIN CERTIFICATE-----\n", "-----END CERTIFICATE-----\n", chain->raw.p,
                                    chain->raw.len, text, sizeof text, &length),
           "PEM");
    fputs((const char *)text, file);
  }
  if (fclose(file) != 0 || rename("tls.crt.new", "tls.crt") != 0) fail("tls.crt", "cannot be written");
}

int main(int count, char **words) {
  int enrols = count == 6 && strcmp(words[1], "enrol") == 0;
  int renews = count == 5 && strcmp(words[1], "renew") == 0;
  if (!enrols && !renews) return fputs(USAGE, stderr), 2;
  const struct server server = {.address = words[2], .port = words[3], .name = words[4]};
  struct credentials own;
  load_credentials(&own, "root.pem", "tls.key");

  char code[81], login[112];
  if (enrols) {
    if (scanf("%80s", code) != 1) fail("standard input", "has no one-time code");
    snprintf(login, sizeof login, "%.20s:%s", words[5], code);
  } else {
    expect(mbedtls_x509_crt_parse_file(&own.chain, "tls.crt"), "tls.crt");
  }
  est_certify(&server, &own, enrols ? login : NULL);
  store_chain(&own.chain);
  return 0;
}
