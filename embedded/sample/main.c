/*
 * A sensor that joins a mesh by its listed key, keeps its certificate current, publishes readings to an MQTT broker,
 * and authenticates its neighbours. docs/devices/microcontrollers.md explains it, and runs it on an emulator.
 */
#include <stdio.h>
#include <string.h>

#include <mbedtls/psa_util.h>

#include "board.h"
#include "mqtt.h"
#include "swarmkeep_mbedtls.h"

#define KEY_ID 1
#define AUDIENCE "sensors"
#define MINUTE_MS 60000

/* The kinds of frames between neighbours. */
enum { CHALLENGE = 1, PRESENTATION, PROOF };

static sk_psa psa;
static sk_device *device;
static uint64_t work[6144 / 8];
static uint8_t received[8192]; /* a token, an answer of a validator, or an event */
static uint8_t outgoing[SK_NEIGHBOUR_SIZE];

/* ---- The broker ---- */

static mbedtls_ssl_config tls_config;
static mbedtls_x509_crt broker_ca;
static sk_mbedtls tls_identity;

static bool set_up_tls(void) {
  mbedtls_ssl_config_init(&tls_config);
  mbedtls_ssl_conf_ca_chain(&tls_config, &broker_ca, NULL);
#if MBEDTLS_VERSION_MAJOR < 4
  mbedtls_ssl_conf_rng(&tls_config, mbedtls_psa_get_random, MBEDTLS_PSA_RANDOM_STATE);
#endif
  const sk_bytes ca = board_setting("broker-ca", received, sizeof received);
  return mbedtls_ssl_config_defaults(&tls_config, MBEDTLS_SSL_IS_CLIENT, MBEDTLS_SSL_TRANSPORT_STREAM,
                                     MBEDTLS_SSL_PRESET_DEFAULT) == 0 &&
         (ca.size == 0 || mbedtls_x509_crt_parse_der(&broker_ca, ca.data, ca.size) == 0);
}

static void publish(sk_bytes reading) {
  uint8_t broker[64], topic[96];
  board_setting("broker", broker, sizeof broker);
  board_setting("topic", topic, sizeof topic);
  mbedtls_ssl_context tls;
  mbedtls_ssl_init(&tls);
  mbedtls_ssl_set_bio(&tls, NULL, board_send, board_receive, NULL);
  int error = board_connect() ? mbedtls_ssl_setup(&tls, &tls_config) : MBEDTLS_ERR_SSL_CONN_EOF;
  if (error == 0) error = mbedtls_ssl_set_hostname(&tls, (const char *)broker);
  if (error == 0) error = mqtt_publish(&tls, (const char *)topic, reading.data, reading.size);
  mbedtls_ssl_free(&tls);
  board_disconnect();
  if (error == 0) board_log("published to %s", topic);
  else board_log("cannot publish (%d)", error);
}

/* ---- Neighbours ---- */

static uint8_t challenge[32];
static uint64_t challenge_ends_ms, proofs_from_ms;

static void challenge_neighbour(void) {
  if (psa_generate_random(challenge, sizeof challenge) != PSA_SUCCESS) return;
  challenge_ends_ms = board_milliseconds() + MINUTE_MS;
  board_transmit(CHALLENGE, (sk_bytes){challenge, sizeof challenge});
}

/* Hands the newest head to a neighbour that is behind. The proof follows its device's index, in this chip's byte order.
 */
static void hand_over_proof(void) {
  sk_bytes proof;
  uint64_t index;
  if (sk_get_proof(device, outgoing + sizeof index, sizeof outgoing - sizeof index, &proof, &index) != SK_OK) return;
  memmove(outgoing + sizeof index, proof.data, proof.size);
  memcpy(outgoing, &index, sizeof index);
  board_transmit(PROOF, (sk_bytes){outgoing, sizeof index + proof.size});
}

/*
 * SK_AGAIN comes between two BLS verifications: feed the watchdog there. Anybody can send frames, and each challenge
 * costs a signature, so limit their rate to what your battery allows.
 */
static void take_frame(uint8_t kind, sk_bytes frame) {
  const uint64_t now_ms = board_milliseconds();
  sk_status status;
  uint64_t index;
  if (kind == CHALLENGE) {
    sk_bytes presentation;
    status = sk_present(device, frame, AUDIENCE, outgoing, sizeof outgoing, &presentation);
    if (status == SK_OK) board_transmit(PRESENTATION, presentation);
    else board_log("cannot present itself (%s)", sk_code(status));
  } else if (kind == PRESENTATION && now_ms < challenge_ends_ms) {
    /* After a reset without the mesh, this accepts certificates and proofs that have expired meanwhile. */
    const sk_policy policy = {.audience = AUDIENCE, .allows_unknown_time = true};
    const sk_bytes asked = {challenge, sizeof challenge};
    sk_neighbour neighbour;
    challenge_ends_ms = 0;
    do status = sk_verify_presentation(device, now_ms, &policy, asked, frame, &neighbour);
    while (status == SK_AGAIN);
    if (status == SK_OK) board_log("accepted device %lu", (unsigned long)neighbour.index);
    else board_log("refused its neighbour (%s)", sk_code(status));
    if (status == SK_HEAD_ROLLBACK) hand_over_proof();
  } else if (kind == PROOF && frame.size > sizeof index && now_ms >= proofs_from_ms) {
    const sk_bytes proof = {frame.data + sizeof index, frame.size - sizeof index};
    memcpy(&index, frame.data, sizeof index);
    proofs_from_ms = now_ms + MINUTE_MS; /* a forged one can cost seconds */
    while (sk_take_proof(device, now_ms, proof, index) == SK_AGAIN) continue;
  } else {
    board_log("ignored a frame");
  }
}

/* ---- The mesh ---- */

static void use_identity(void) {
  sk_identity identity;
  if (sk_get_identity(device, &identity) != SK_OK || identity.chain_count == 0) return;
  const sk_status status = sk_mbedtls_attach(&tls_identity, &tls_config, &identity);
  if (status != SK_OK) board_log("cannot use its certificate for TLS (%s)", sk_code(status));
  if (identity.standing == SK_STANDING_LISTED) board_log("is revoked or held");
  if (identity.standing != SK_STANDING_GOOD || identity.now == 0 || identity.now >= identity.expires) return;
  board_log("is device %lu, certified for %lu minutes by the keys of generation %lu", (unsigned long)identity.index,
            (unsigned long)(identity.expires - identity.now) / 60, (unsigned long)identity.generation);
}

static void sleep_until(uint64_t until_ms) {
  const board_event event = board_wait(until_ms, received, sizeof received);
  if (event.cause == BOARD_READING) publish(event.content);
  if (event.cause == BOARD_BUTTON) challenge_neighbour();
  if (event.cause == BOARD_FRAME) take_frame(event.kind, event.content);
}

int main(void) {
  const sk_options options = {.wants_neighbours = true};
  sk_status status = sk_psa_open(&psa, KEY_ID, &board_flash) == PSA_SUCCESS ? SK_OK : SK_KEY_FAILED;
  if (status == SK_OK) status = sk_open(&device, &psa.port, &options, work, sizeof work);
  if (status != SK_OK) {
    board_log("cannot start (%s)", sk_code(status));
    return 1;
  }
  /* The same token again changes nothing. */
  const sk_bytes token = board_setting("token", received, sizeof received);
  if (token.size > 0) status = sk_join(device, token, KEY_ID);
  if (status != SK_OK) board_log("cannot use its token (%s)", sk_code(status));
  if (!set_up_tls()) board_log("has no valid CA for its broker");

  for (sk_action action; sk_next(device, board_milliseconds(), &action) == SK_OK;) {
    if (action.identity_changed) use_identity();
    if (action.kind == SK_SEND) {
      const sk_response response = board_http(&action, received, sizeof received);
      while (sk_answer(device, board_milliseconds(), &response) == SK_AGAIN) continue;
    } else if (action.kind == SK_SLEEP) {
      if (action.problem != SK_OK)
        board_log("will ask the mesh again (%s)", *action.refusal ? action.refusal : sk_code(action.problem));
      sleep_until(action.until_ms);
    }
  }

  /* The loop ends only if the device has no token. */
  char *hex = (char *)outgoing;
  for (size_t i = 0; i < sizeof psa.public_key; i++) snprintf(hex + 2 * i, 3, "%02x", psa.public_key[i]);
  board_log("needs a token for the public key %s", hex);
  return 0;
}
