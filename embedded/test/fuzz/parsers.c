/* A target for each parser. Where a checksum or a pin would stop every changed input, the target supplies it. */
#include "fuzz.h"
#include "http.h"
#include "linux_port.h"

static const sk_port *const port = &setting.port;
static const sk_trust *const trust = &setting.trust;

/* ---- Tokens ---- */

static bool token_text(sk_bytes input) {
  uint8_t memory[2048];
  sk_token found;
  if (sk_token_decode(port, input, &SK_WRITER(memory), &found) != SK_OK) return false;
  for (unsigned i = 0; i < found.address_count; i++) {
    sk_bytes host;
    uint32_t number;
    if (sk_split_endpoint(sk_token_address(&found, i), &host, &number)) fuzz_touch(host);
  }
  return true;
}

static bool token_content(sk_bytes input) {
  static const uint8_t digits[] = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789._";
  uint8_t memory[4096], digest[32];
  sk_writer text = SK_WRITER(memory);
  sk_put(&text, SK_TEXT("skjoin1_"));
  for (size_t bit = 0; bit < 8 * input.size; bit += 6) {
    const size_t at = bit / 8;
    const unsigned pair = (unsigned)input.data[at] << 8 | (at + 1 < input.size ? input.data[at + 1] : 0U);
    sk_put_byte(&text, digits[pair >> (10 - bit % 8) & 63]);
  }
  sk_hash(port, sk_written(&text), digest);
  sk_put_hex(&text, SK_BYTES(digest, 4));
  return token_text(fuzz_joined(sk_written(&text), SK_NONE));
}

/* ---- Bundles ---- */

static bool bundle(sk_bytes input) {
  uint8_t root[32] = {0};
  sk_trust found;
  if (sk_bundle_reopen(port, input, 0, &found) == SK_OK) sk_hash(port, found.roots.first, root);
  const sk_pins pins = {.root = SK_ARRAY(root), .place.mesh_id = trust->place.mesh_id};
  if (sk_bundle_verify(port, input, &pins, FUZZ_NOW, NULL, &found) != SK_OK) return false;
  for (unsigned i = 0; i < found.committee.size; i++) fuzz_touch(sk_committee_member(&found.committee, i).bls_key);
  /* A device must be able to load whatever it has accepted. */
  FUZZ_CHECK(sk_bundle_reopen(port, input, found.group.transition_ends, &found) == SK_OK);
  return true;
}

/* Two parts: the last bundle, and the offered one, to which a device applies the rule before any signature. */
static bool next_bundle(sk_bytes input) {
  const sk_pins *pins = &setting.token.pins;
  sk_trust last, next;
  bool is_new;
  if (sk_bundle_verify(port, fuzz_part(&input), pins, 0, NULL, &last) != SK_OK) return false;
  if (sk_next_trust(port, NULL, &last, pins, 0, &is_new) != SK_OK) return false;
  if (sk_bundle_decode(port, input, &next) != SK_OK) return false;
  sk_trust followed = next;
  if (sk_lacks_keys(port, &last, &pins->group)) (void)sk_follow_token(port, &last, &followed, pins);
  return sk_next_trust(port, &last, &next, pins, FUZZ_NOW, &is_new) == SK_OK;
}

static bool company(sk_bytes input) {
  uint64_t precedence;
  if (sk_company_verify(port, trust, input, &precedence) != SK_OK) return false;
  sk_identity identity = {.chain = {SK_NONE, trust->last_cross}, .chain_count = 2};
  sk_company_extend(port, trust, input, precedence, FUZZ_NOW, &identity);
  FUZZ_CHECK(identity.chain_count <= SK_CHAIN_LIMIT);
  return true;
}

/* ---- Certificates ---- */

static bool compact(sk_bytes input) {
  sk_compact found;
  return sk_compact_decode(input, &found) == SK_OK;
}

static bool leaf(sk_bytes input) {
  sk_leaf found;
  return sk_leaf_verify(port, trust, input, FUZZ_NOW, &found) == SK_OK;
}

/* Two parts: the mesh's own certificate, and the link. */
static bool authority(sk_bytes input) {
  const sk_bytes own = fuzz_part(&input);
  sk_x509 found;
  return sk_x509_decode(port, own, &found) == SK_OK && sk_authority_verify(port, trust, own) == SK_OK &&
         sk_link_verify(port, trust, own, input) == SK_OK;
}

/* Two parts: the stored certificate, and the answer. */
static bool issued(sk_bytes input) {
  const sk_applicant applicant = {
      .port = port, .trust = trust, .token = &setting.token, .key = FUZZ_KEY, .compact = fuzz_part(&input)};
  sk_issued found;
  return sk_issued_verify(&applicant, input, FUZZ_NOW, &found) == SK_OK;
}

/* ---- The time and revocations ---- */

/* A part for each member's answer. */
static bool signed_time(sk_bytes input) {
  static const uint8_t nonce[32] = {0};
  sk_times times = {0};
  int64_t offset = 0;
  for (unsigned position = 0; position <= trust->committee.size; position++) {
    (void)sk_times_add(port, trust, &times, position, nonce, fuzz_part(&input), 100, 1000);
  }
  return sk_times_agree(&times, trust->committee.quorum, true, &offset);
}

static bool proof(sk_bytes input) {
  sk_proof verified;
  (void)sk_proof_verify(port, trust, input, FUZZ_INDEX, 0, &verified);
  return sk_proof_verify(port, trust, input, FUZZ_INDEX, FUZZ_NOW, &verified) == SK_OK;
}

static bool crl(sk_bytes input) {
  sk_head head;
  sk_bytes entries;
  if (sk_crl_verify(port, trust, input, FUZZ_NOW, &head, &entries) != SK_OK) return false;
  fuzz_touch(entries);
  return true;
}

/* ---- Unsigned data ---- */

static bool refusal(sk_bytes input) {
  const sk_refusal found = sk_refusal_decode(input);
  fuzz_touch(found.code);
  fuzz_touch(found.signature);
  FUZZ_CHECK(found.code.size <= SK_CODE_LIMIT);
  return found.code.size > 0;
}

static bool headers(sk_bytes input) {
  fuzz_touch(sk_header(input, SK_TEXT("swarmkeep-cross:")));
  return sk_header_number(input, SK_TEXT("retry-after:")) > 0;
}

/* ---- The agent ---- */

static bool http(sk_bytes input) {
  http_head head;
  if (http_parse_head(input, &head) != HTTP_COMPLETE) return false;
  fuzz_touch(head.headers);
  FUZZ_CHECK(head.size <= input.size && head.size <= HTTP_HEAD_LIMIT);
  return true;
}

/* A body has the same content and end, whether it arrives at once or byte by byte. */
static bool http_content(sk_bytes input) {
  http_head head;
  if (http_parse_head(input, &head) != HTTP_COMPLETE || head.size == input.size) return false;
  const sk_bytes sent = sk_from(input, head.size);
  uint8_t *content = (uint8_t *)fuzz_joined(sent, SK_NONE).data;
  size_t size = sent.size, done = 0;
  http_body whole = http_body_begin(&head), split = whole;
  const http_progress progress = http_body_decode(&whole, content, &size);
  http_progress last = HTTP_INCOMPLETE;
  for (size_t at = 0; at < sent.size; at++) {
    uint8_t byte = sent.data[at];
    size_t count = 1;
    last = http_body_decode(&split, &byte, &count);
    FUZZ_CHECK(count == 0 || (done < size && content[done] == byte));
    done += count;
  }
  FUZZ_CHECK(last == progress && done == size);
  return progress == HTTP_COMPLETE;
}

/* Messages name the host, so it has to come from behind the password. */
static bool proxy_address(sk_bytes input) {
  const char *text = (const char *)fuzz_joined(input, SK_TEXT("\0")).data;
  http_proxy proxy;
  if (http_parse_proxy(text, &proxy) != NULL) return false;
  const char *at = strrchr(text, '@');
  proxy.host[strcspn(proxy.host, "%")] = '\0';
  FUZZ_CHECK(proxy.port > 0 && *proxy.host && strstr(at ? at : text, proxy.host) && !strpbrk(proxy.login, "\r\n"));
  return true;
}

/* Two parts: the host, and the exceptions. */
static bool no_proxy(sk_bytes input) {
  const char *host = (const char *)fuzz_joined(fuzz_part(&input), SK_TEXT("\0")).data;
  return http_bypasses_proxy((const char *)fuzz_joined(input, SK_TEXT("\0")).data, host, 7400);
}

static bool pem_key(sk_bytes input) {
  private_key key;
  return key_from_pem(&key, (const char *)fuzz_joined(input, SK_TEXT("\0")).data);
}

static bool pem_list(sk_bytes input) {
  FILE *text = input.size > 0 ? fmemopen((void *)input.data, input.size, "r") : NULL;
  if (!text) return false;
  spool decoded = {.folders = {-1, -1}, .limit = input.size, .file = -1};
  const bool has_room = spool_decode_pem(&decoded, text);
  (void)fclose(text);
  sk_bytes list = spool_end(&decoded);
  fuzz_touch(list);
  mapping_release(&list);
  return has_room && decoded.size > 0;
}

const fuzz_target parser_targets[] = {
    {"token-text", token_text},
    {"token-content", token_content},
    {"bundle", bundle},
    {"next-bundle", next_bundle},
    {"company", company},
    {"compact", compact},
    {"leaf", leaf},
    {"authority", authority},
    {"issued", issued},
    {"time", signed_time},
    {"proof", proof},
    {"crl", crl},
    {"refusal", refusal},
    {"headers", headers},
    {"http", http},
    {"http-content", http_content},
    {"proxy-address", proxy_address},
    {"no-proxy", no_proxy},
    {"pem-key", pem_key},
    {"pem-list", pem_list},
    {NULL, NULL},
};
