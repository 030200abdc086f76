/*
 * Runs the commands in its arguments on one configuration of mbed TLS, and prints a line for each. Bytes are
 * hexadecimal.
 *
 *   key POLICY SECRET                       imports the key that later identities have
 *   heap COUNT                              lets only so many allocations of the next `attach` succeed
 *   attach COUNT CERTIFICATE...
 *   trust CERTIFICATE
 *   get PORT NAME | publish PORT NAME TOPIC PAYLOAD
 */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <mbedtls/debug.h>
#include <mbedtls/net_sockets.h>
#include <mbedtls/platform.h>
#include <mbedtls/version.h>
#include <psa/crypto.h>

#include "mqtt.h"
#include "swarmkeep_mbedtls.h"

static char **words;
static mbedtls_ssl_config config;
static mbedtls_x509_crt anchor;
static sk_mbedtls own;
static psa_key_id_t key;
static int allocations = -1;

static const char *word(void) { return *words++; }
static bool is(const char *one, const char *other) { return strcmp(one, other) == 0; }

static sk_bytes bytes(void) {
  const char *text = word();
  const size_t size = strlen(text) / 2;
  uint8_t *data = malloc(size);
  for (size_t i = 0; i < size; i++) sscanf(text + 2 * i, "%2hhx", &data[i]);
  return (sk_bytes){data, size};
}

/* As a write does to a slot. */
static void erase(sk_bytes block) { free(memset((void *)block.data, 0xff, block.size)); }

#if MBEDTLS_VERSION_MAJOR == 3
static void *scarce_calloc(size_t count, size_t size) {
  if (allocations == 0) return NULL;
  if (allocations > 0) allocations--;
  return calloc(count, size);
}

static int random_bytes(void *context, unsigned char *out, size_t size) {
  (void)context;
  return psa_generate_random(out, size);
}
#endif

#if defined(MBEDTLS_DEBUG_C)
/* With a log, mbed TLS describes the certificate that it has not parsed. */
static void discard(void *context, int level, const char *file, int line, const char *text) {
  (void)context, (void)level, (void)file, (void)line, (void)text;
}
#endif

static void import_key(void) {
  const char *policy = word();
  const sk_bytes secret = bytes();
  psa_key_attributes_t attributes = psa_key_attributes_init();
  psa_set_key_type(&attributes,
                   is(policy, "aes") ? PSA_KEY_TYPE_AES : PSA_KEY_TYPE_ECC_KEY_PAIR(PSA_ECC_FAMILY_SECP_R1));
  psa_set_key_usage_flags(&attributes, is(policy, "messages") ? PSA_KEY_USAGE_SIGN_MESSAGE : PSA_KEY_USAGE_SIGN_HASH);
  psa_algorithm_t algorithm = PSA_ALG_ECDSA(PSA_ALG_SHA_256);
  if (is(policy, "deterministic")) algorithm = PSA_ALG_DETERMINISTIC_ECDSA(PSA_ALG_SHA_256);
  if (is(policy, "any-hash")) algorithm = PSA_ALG_ECDSA(PSA_ALG_ANY_HASH);
  if (is(policy, "sha-384")) algorithm = PSA_ALG_ECDSA(PSA_ALG_SHA_384);
  psa_set_key_algorithm(&attributes, algorithm);
  if (psa_import_key(&attributes, secret.data, secret.size, &key) != PSA_SUCCESS) abort();
  erase(secret);
}

static void attach(void) {
  sk_identity identity = {.key = key, .chain_count = (size_t)atoi(word())};
  for (size_t i = 0; i < identity.chain_count; i++) identity.chain[i] = bytes();
  const sk_status status = sk_mbedtls_attach(&own, &config, &identity);
  for (size_t i = 0; i < identity.chain_count; i++) erase(identity.chain[i]);
  allocations = -1;
  static const char *const names[] = {[SK_OK] = "attached",
                                      [SK_NO_ROOM] = "no-room",
                                      [SK_KEY_FAILED] = "key-failed",
                                      [SK_NOT_JOINED] = "not-joined",
                                      [SK_WRONG_KEY] = "wrong-key"};
  puts(names[status]);
}

static void trust(void) {
  const sk_bytes certificate = bytes();
  if (mbedtls_x509_crt_parse_der(&anchor, certificate.data, certificate.size) != 0) abort();
  mbedtls_ssl_conf_ca_chain(&config, &anchor, NULL);
  erase(certificate);
}

static int get(mbedtls_ssl_context *tls, const char *name) {
  char text[4096];
  const int length = snprintf(text, sizeof text, "GET / HTTP/1.0\r\nHost: %s\r\n\r\n", name);
  int count = mbedtls_ssl_write(tls, (const uint8_t *)text, (size_t)length);
  if (count < 0) return count;
  do count = mbedtls_ssl_read(tls, (uint8_t *)text, sizeof text);
  while (count == MBEDTLS_ERR_SSL_WANT_READ || count == MBEDTLS_ERR_SSL_RECEIVED_NEW_SESSION_TICKET);
  for (int i = 0; i < count; i++) putchar(text[i] < ' ' ? ' ' : text[i]);
  return count < 0 ? count : 0;
}

/*
 * A flight leaves in one piece. A forged certificate leaves an error in OpenSSL's queue, so that nginx resets the
 * connection instead of answering if it then has to wait for the next record.
 */
static uint8_t flight[8192];
static size_t flight_size;

static int hold(void *net, const unsigned char *data, size_t size) {
  (void)net;
  if (size > sizeof flight - flight_size) abort();
  memcpy(flight + flight_size, data, size);
  flight_size += size;
  return (int)size;
}

static int send_flight(void *net) {
  const int count = flight_size == 0 ? 0 : mbedtls_net_send(net, flight, flight_size);
  flight_size = 0;
  return count;
}

static int receive(void *net, unsigned char *out, size_t size) {
  const int count = send_flight(net);
  return count < 0 ? count : mbedtls_net_recv(net, out, size);
}

static void call(bool is_mqtt) {
  const char *port = word(), *name = word(), *topic = is_mqtt ? word() : "", *payload = is_mqtt ? word() : "";
  mbedtls_net_context net;
  mbedtls_ssl_context tls;
  mbedtls_net_init(&net);
  mbedtls_ssl_init(&tls);
  if (mbedtls_ssl_setup(&tls, &config) != 0 || mbedtls_ssl_set_hostname(&tls, name) != 0) abort();
  if (mbedtls_net_connect(&net, "127.0.0.1", port, MBEDTLS_NET_PROTO_TCP) != 0) abort();
  mbedtls_ssl_set_bio(&tls, &net, is_mqtt ? mbedtls_net_send : hold, receive, NULL);
  const int error = is_mqtt ? mqtt_publish(&tls, topic, (const uint8_t *)payload, strlen(payload)) : get(&tls, name);
  (void)send_flight(&net);
  if (error == 0) {
    puts(mbedtls_ssl_get_version(&tls));
  } else if (error == MBEDTLS_ERR_X509_CERT_VERIFY_FAILED) {
    const uint32_t flags = mbedtls_ssl_get_verify_result(&tls);
    puts(flags == MBEDTLS_X509_BADCERT_CN_MISMATCH ? "server-misnamed" : "server-untrusted");
  } else {
    printf("error -0x%04x\n", (unsigned)-error);
  }
  mbedtls_ssl_free(&tls);
  mbedtls_net_free(&net);
}

int main(int count, char **arguments) {
  (void)count;
  mbedtls_ssl_config_init(&config);
#if MBEDTLS_VERSION_MAJOR == 3
  mbedtls_platform_set_calloc_free(scarce_calloc, free);
  mbedtls_ssl_conf_rng(&config, random_bytes, NULL);
#endif
#if defined(MBEDTLS_DEBUG_C)
  mbedtls_debug_set_threshold(4);
  mbedtls_ssl_conf_dbg(&config, discard, NULL);
#endif
  if (psa_crypto_init() != PSA_SUCCESS) abort();
  mbedtls_ssl_config_defaults(&config, MBEDTLS_SSL_IS_CLIENT, MBEDTLS_SSL_TRANSPORT_STREAM, MBEDTLS_SSL_PRESET_DEFAULT);
  puts(MBEDTLS_VERSION_STRING);
  for (words = arguments + 1; *words != NULL;) {
    const char *command = word();
    if (is(command, "key")) import_key();
    if (is(command, "heap")) allocations = atoi(word());
    if (is(command, "attach")) attach();
    if (is(command, "trust")) trust();
    if (is(command, "get") || is(command, "publish")) call(is(command, "publish"));
  }
  mbedtls_ssl_config_free(&config);
  sk_mbedtls_free(&own);
  sk_mbedtls_free(&own);
  mbedtls_x509_crt_free(&anchor);
  /* The key has to outlast the glue. */
  if (psa_destroy_key(key) != PSA_SUCCESS) abort();
  mbedtls_psa_crypto_free();
  return 0;
}
