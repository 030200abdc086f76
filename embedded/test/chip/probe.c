/*
 * Lets the tests in test/embedded/chip call the library on the emulator, like ../driver.c on the host. It reports the
 * instructions and the stack of each command. Arguments and values are byte strings, and numbers are big-endian.
 */
#include <string.h>

#include "qemu.h"

#define KEY 1
#define WORK_SIZE 6144
#define REGISTER(address) (*(volatile uint32_t *)(address)) /* NOLINT(performance-no-int-to-ptr) */
/* The board's first timer counts down at 25 MHz. With `-icount shift=0`, an instruction takes 1 ns. */
#define TIMER_CONTROL REGISTER(0x40000000)
#define TIMER_VALUE REGISTER(0x40000004)
#define TIMER_RELOAD REGISTER(0x40000008)
#define INSTRUCTIONS_PER_TICK 40
#define RESET_CONTROL REGISTER(0xe000ed0c)

static sk_psa psa;
static sk_device *device;
static uint64_t work[WORK_SIZE / 8];

static uint8_t input[16384], output[16384], made[4096];
static size_t taken, printed;

/* Each argument has two bytes of its size before it, and a zero after it. */
static sk_bytes bytes(void) {
  const sk_bytes argument = {input + taken + 2, (size_t)input[taken] << 8 | input[taken + 1]};
  taken += argument.size + 3;
  return argument;
}

static const char *text(void) { return (const char *)bytes().data; }

static uint64_t number(void) {
  const sk_bytes digits = bytes();
  uint64_t value = 0;
  for (size_t i = 0; i < digits.size; i++) value = value << 8 | digits.data[i];
  return value;
}

static void print(sk_bytes value) {
  output[printed++] = (uint8_t)(value.size >> 8);
  output[printed++] = (uint8_t)value.size;
  if (value.size > 0) memcpy(output + printed, value.data, value.size);
  printed += value.size;
}

static void print_number(uint64_t value) {
  value = __builtin_bswap64(value);
  print(BYTES_OF(value));
}

static void print_text(const char *value) { print((sk_bytes){(const uint8_t *)value, value ? strlen(value) : 0}); }

/* ---- The board and the port ---- */

/* Runs twice so many instructions. */
static sk_status spin(void) {
  uint32_t count = (uint32_t)number();
  __asm__ volatile("1: subs %0, #1\n bne 1b" : "+r"(count) : : "cc");
  return SK_OK;
}

static sk_status reset_chip(void) {
  for (RESET_CONTROL = 0x05fa0004;;) continue;
  return SK_OK;
}

static sk_status reload_flash(void) {
  flash_load();
  return SK_OK;
}

static sk_status of_psa(psa_status_t status) {
  print_number((uint64_t)-status);
  return status == PSA_SUCCESS ? SK_OK : SK_KEY_FAILED;
}

/* Stores a known key, as a factory would. */
static sk_status import_key(void) {
  psa_key_attributes_t attributes = psa_key_attributes_init();
  psa_set_key_type(&attributes, PSA_KEY_TYPE_ECC_KEY_PAIR(PSA_ECC_FAMILY_SECP_R1));
  psa_set_key_algorithm(&attributes, (psa_algorithm_t)number());
  const sk_bytes secret = bytes();
  psa_set_key_usage_flags(&attributes, PSA_KEY_USAGE_SIGN_HASH | (number() ? PSA_KEY_USAGE_EXPORT : 0));
  psa_set_key_id(&attributes, KEY);
  psa_key_id_t id;
  (void)psa_crypto_init();
  return of_psa(psa_import_key(&attributes, secret.data, secret.size, &id));
}

static sk_status export_key(void) {
  size_t size;
  return of_psa(psa_export_key(KEY, made, sizeof made, &size));
}

static sk_status open_port(void) {
  const sk_status status = of_psa(sk_psa_open(&psa, KEY, &board_flash));
  print(BYTES_OF(psa.public_key));
  return status;
}

static sk_status expand(void) {
  if (!psa.port.expand_p256(bytes(), made)) return SK_MALFORMED;
  print((sk_bytes){made, SK_P256_KEY_SIZE});
  return SK_OK;
}

static sk_status signature(void) {
  enum { ES256 = 7, EDDSA = 8 };
  const sk_port *port = &psa.port;
  const uint64_t algorithm = number();
  const sk_bytes key = bytes(), message = bytes(), value = bytes();
  uint8_t point[65], digest[32];
  port->sha256(&message, 1, digest);
  bool is_valid;
  if (algorithm == ES256) {
    is_valid = value.size == 64 && port->expand_p256(key, point) && port->verify_p256(point, digest, value.data);
  } else if (algorithm == EDDSA) {
    is_valid = value.size == 64 && key.size == 32 && port->verify_ed25519(key.data, message, value.data);
  } else {
    is_valid = value.size == 96 && key.size == 48 && port->verify_bls(key.data, (sk_bytes){0}, message, value.data);
  }
  return is_valid ? SK_OK : SK_BAD_SIGNATURE;
}

/* ---- The public interface ---- */

static sk_status open_device(void) {
  const sk_options options = {.wants_neighbours = true, .wants_bls_certificate = number() != 0};
  print_number(sizeof work + sizeof psa);
  return sk_open(&device, &psa.port, &options, work, sizeof work);
}

static sk_status join(void) { return sk_join(device, bytes(), KEY); }

static sk_status next_action(void) {
  sk_action action;
  const sk_status status = sk_next(device, number(), &action);
  print_number(action.kind);
  print_number(action.identity_changed);
  print_text(action.host);
  print_text(action.path);
  print(action.body);
  print_number(action.until_ms);
  print_text(sk_code(action.problem));
  print_text(action.refusal);
  return status;
}

static sk_status answer(void) {
  const uint64_t now_ms = number();
  sk_response response = {.status = (unsigned)number()};
  response.headers = bytes();
  response.body = bytes();
  return sk_answer(device, now_ms, &response);
}

static sk_status identity(void) {
  sk_identity found;
  const sk_status status = sk_get_identity(device, &found);
  if (status != SK_OK) return status;
  print_number(found.generation);
  print_number(found.standing);
  print(found.compact);
  print_number(found.epoch);
  print_number(found.chain_count);
  print_number(found.anchor_count);
  return SK_OK;
}

static sk_status present(void) {
  const sk_bytes challenge = bytes();
  sk_bytes presentation = {0};
  const sk_status status = sk_present(device, challenge, text(), made, sizeof made, &presentation);
  print(presentation);
  return status;
}

static sk_status verify_presentation(void) {
  const uint64_t now_ms = number();
  const sk_policy policy = {.audience = text()};
  const sk_bytes challenge = bytes();
  sk_neighbour neighbour;
  return sk_verify_presentation(device, now_ms, &policy, challenge, bytes(), &neighbour);
}

static sk_status sign_message(void) {
  const uint64_t now_ms = number();
  const char *audience = text();
  sk_bytes message = {0};
  const sk_status status = sk_sign_message(device, now_ms, audience, bytes(), made, sizeof made, &message);
  print(message);
  return status;
}

static sk_status verify_message(void) {
  const uint64_t now_ms = number();
  const sk_policy policy = {.audience = text()};
  sk_neighbour neighbour;
  const sk_status status = sk_verify_message(device, now_ms, &policy, bytes(), &neighbour);
  print(neighbour.content);
  return status;
}

static const struct {
  const char *name;
  sk_status (*run)(void);
} commands[] = {
    {"spin", spin},
    {"reset", reset_chip},
    {"reload", reload_flash},
    {"import", import_key},
    {"export", export_key},
    {"port", open_port},
    {"expand", expand},
    {"signature", signature},
    {"open", open_device},
    {"join", join},
    {"next", next_action},
    {"answer", answer},
    {"identity", identity},
    {"present", present},
    {"verify-presentation", verify_presentation},
    {"sign-message", sign_message},
    {"verify-message", verify_message},
};

int main(void) {
  TIMER_RELOAD = TIMER_VALUE = UINT32_MAX;
  TIMER_CONTROL = 1;
  for (;;) {
    host_call("command", NULL, 0, input, sizeof input);
    taken = printed = 0;
    const char *name = text();
    size_t i = 0;
    while (strcmp(name, commands[i].name) != 0) {
      if (++i == sizeof commands / sizeof *commands) return 1;
    }
    uintptr_t stack;
    __asm__ volatile("mov %0, sp" : "=r"(stack));
    stack_paint();
    const uint32_t began = TIMER_VALUE;
    const char *code = sk_code(commands[i].run());
    const uint32_t cost[] = {(began - TIMER_VALUE) * INSTRUCTIONS_PER_TICK, stack - stack_low_mark()};
    const sk_bytes result[] = {{(const uint8_t *)code, strlen(code)}, BYTES_OF(cost), {output, printed}};
    report_memory();
    host_call("result", result, 3, NULL, 0);
  }
}
