/*
 * Verifies a TLS server under a root and its revocation lists, and prints the versions of mbed TLS and of TLS. `npm start`
 * builds and runs it.
 */
#include <stdio.h>

#include "client.h"

int main(int count, char **words) {
  if (count != 6) return fputs("greet ROOT ADDRESS PORT NAME LISTS\n", stderr), 2;
  const struct server server = {.address = words[2], .port = words[3], .name = words[4]};
  struct credentials own;
  struct connection connection;
  load_credentials(&own, words[1], NULL);
  load_lists(&own, words[5]);
  tls_open(&connection, &server, &own);
  printf("%s %s\n", MBEDTLS_VERSION_STRING, mbedtls_ssl_get_version(&connection.tls));
  tls_close(&connection);
  return 0;
}
