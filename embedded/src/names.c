/* Scopes, validators' endpoints, and the name of a mesh. */
#include "verify.h"

/* One attribute, the common name, as a UTF8String. */
#define MESH_NAME_START SK_TEXT("\x30\x22\x31\x20\x30\x1e\x06\x03\x55\x04\x03\x0c\x17Swarmkeep mesh ")

static bool is_geohash(sk_bytes text) {
  for (size_t i = 0; i < text.size; i++) {
    const uint8_t c = text.data[i];
    if (!sk_is_digit(c) && !(sk_is_lower(c) && c != 'a' && c != 'i' && c != 'l' && c != 'o')) return false;
  }
  return text.size >= 1 && text.size <= 12;
}

static bool is_group_path(sk_bytes text) {
  unsigned segments = 1;
  uint8_t previous = '/';
  for (size_t i = 0; i < text.size; previous = text.data[i++]) {
    const uint8_t c = text.data[i];
    if (c == '/' && previous != '/') segments++;
    else if (!sk_is_digit(c) && !sk_is_lower(c) && c != '-') return false;
  }
  return previous != '/' && segments <= 8;
}

bool sk_is_scope(sk_bytes scope) {
  if (sk_starts_with(scope, SK_TEXT("geo:"))) return is_geohash(sk_from(scope, 4));
  return scope.size <= 64 && sk_starts_with(scope, SK_TEXT("grp:")) && is_group_path(sk_from(scope, 4));
}

bool sk_split_endpoint(sk_bytes endpoint, sk_bytes *host, uint32_t *port) {
  size_t digits = endpoint.size;
  while (digits > 0 && sk_is_digit(endpoint.data[digits - 1])) digits--;
  if (endpoint.size > SK_ENDPOINT_LIMIT || digits < 2 || endpoint.data[digits - 1] != ':') return false;
  if (digits == endpoint.size || endpoint.size - digits > 5) return false;
  *port = 0;
  for (size_t i = digits; i < endpoint.size; i++) *port = 10 * *port + (uint32_t)(endpoint.data[i] - '0');

  const bool is_ipv6 = digits > 3 && endpoint.data[0] == '[' && endpoint.data[digits - 2] == ']';
  *host = is_ipv6 ? SK_BYTES(endpoint.data + 1, digits - 3) : SK_BYTES(endpoint.data, digits - 1);
  for (size_t i = 0; i < host->size; i++) {
    const uint8_t c = sk_to_lower(host->data[i]);
    const bool fits = is_ipv6 ? c == ':' || (c >= 'a' && c <= 'f') : c == '-' || sk_is_lower(c);
    if (!fits && !sk_is_digit(c) && c != '.') return false;
  }
  return true;
}

bool sk_is_mesh_name(sk_bytes name) {
  for (size_t i = MESH_NAME_START.size; i < name.size; i++) {
    if (!sk_is_digit(name.data[i]) && (name.data[i] < 'a' || name.data[i] > 'f')) return false;
  }
  return name.size == SK_MESH_NAME_SIZE && sk_starts_with(name, MESH_NAME_START);
}

sk_bytes sk_mesh_name(sk_bytes mesh_id, uint8_t out[SK_MESH_NAME_SIZE]) {
  sk_writer name = {out, SK_MESH_NAME_SIZE, 0, false};
  sk_put(&name, MESH_NAME_START);
  sk_put_hex(&name, SK_BYTES(mesh_id.data, 4));
  return sk_written(&name);
}
