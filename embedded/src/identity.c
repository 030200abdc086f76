/* Puts the stored certificates together for TLS software, as they apply at this time. */
#include "device.h"

uint64_t sk_mark(sk_bytes certificate) {
  return certificate.size < 8 ? 0 : sk_number(sk_from(certificate, certificate.size - 8));
}

static bool has_key(const sk_port *port, sk_bytes encoded, sk_bytes key) {
  sk_x509 certificate;
  return sk_x509_decode(port, encoded, &certificate) == SK_OK && sk_equal(certificate.key, key);
}

bool sk_has_authority(const sk_device *device) {
  return SK_WITH_X509 && has_key(device->port, device->state.authority, device->trust.group.keys.ed25519);
}

bool sk_has_link(const sk_device *device) {
  sk_x509 link, authority;
  return sk_x509_decode(device->port, device->state.link, &link) == SK_OK &&
         sk_x509_decode(device->port, device->state.authority, &authority) == SK_OK &&
         sk_link_matches(device->port, &link, &authority, &device->trust.group);
}

static bool is_issuer_of(const sk_port *port, sk_bytes cross, const sk_x509 *leaf) {
  sk_x509 issuer;
  uint8_t digest[32];
  if (sk_x509_decode(port, cross, &issuer) != SK_OK) return false;
  sk_hash(port, issuer.key_info, digest);
  return sk_equal(sk_from(sk_x509_extension(leaf, OID_AUTHORITY_KEY_ID).value, 4), SK_BYTES(digest, 20));
}

static sk_bytes choose_cross(const sk_device *device, const sk_x509 *leaf, uint64_t now) {
  const sk_roots *roots = &device->trust.roots;
  /* During the overlap of two roots, peers that know only the old one accept its cross-certificate (root.md). */
  const bool stays = now < roots->overlap_until && sk_mark(roots->former_cross) == device->state.leaf_cross_mark;
  if ((stays || leaf->not_after <= roots->overlap_until) && is_issuer_of(device->port, roots->former_cross, leaf)) {
    return roots->former_cross;
  }
  if (is_issuer_of(device->port, device->state.cross, leaf)) return device->state.cross;
  /* The leaf is of the previous keys, and about to be renewed. Those of the trusted keys await confirmation. */
  sk_cross cross;
  for (sk_bytes rest = device->trust.crosses; sk_cross_next(device->port, &rest, &cross);) {
    if (cross.generation == device->trust.group.generation) continue;
    if (is_issuer_of(device->port, cross.x509.encoded, leaf)) return cross.x509.encoded;
  }
  return SK_NONE;
}

static void add_chain(const sk_device *device, uint64_t now, sk_identity *identity) {
  const sk_state *state = &device->state;
  sk_x509 leaf;
  if (sk_x509_decode(device->port, state->leaf, &leaf) != SK_OK) return;
  const sk_bytes cross = choose_cross(device, &leaf, now);
  if (cross.size == 0) return;
  identity->chain[identity->chain_count++] = state->leaf;
  identity->chain[identity->chain_count++] = cross;
  if (SK_WITH_COMPANY)
    sk_company_extend(device->port, &device->trust, state->company, state->company_precedence, now, identity);
}

static void add_anchors(const sk_device *device, uint64_t now, sk_identity *identity) {
  const sk_state *state = &device->state;
  const bool is_in_transition = now < device->trust.group.transition_ends;
  if (sk_has_authority(device) ||
      (is_in_transition && has_key(device->port, state->authority, device->trust.group.former.ed25519))) {
    identity->anchors[identity->anchor_count++] = state->authority;
    if (is_in_transition && sk_has_link(device)) identity->anchors[identity->anchor_count++] = state->link;
  } else if (state->authority.size > 0 && state->leaf.size > 0) {
    /* An empty file would not fail closed: servers keep their old anchors if a reload fails. */
    identity->anchors[identity->anchor_count++] = state->leaf;
  }
}

sk_status sk_get_identity(const sk_device *device, sk_identity *identity) {
  const sk_state *state = &device->state;
  *identity = (sk_identity){
      .mesh_id = device->token.pins.place.mesh_id,
      .index = device->token.index,
      .scope = device->token.scope,
      .key = (sk_key)state->key,
      .generation = state->bundle.size > 0 ? device->trust.group.generation : device->token.pins.group.generation,
      .epoch = device->trust.committee.epoch,
      .now = sk_now(device),
      .is_enrolled = state->compact.size > 0 && !state->must_join,
      .fleet_expects_twins = device->session.expects_twins,
      .compact = state->compact,
      .standing = (sk_standing)state->standing,
      .standing_at = state->head.issued,
      .list_issued = device->list.issued,
      .list_expires = device->list.expires,
      .list_entries = device->list_entries,
  };
  if (device->writes == 0) return SK_NOT_JOINED;
  sk_compact compact;
  if (sk_compact_decode(state->compact, &compact) != SK_OK) return SK_OK;
  identity->not_before = compact.claims.not_before;
  identity->expires = compact.claims.expires;
  identity->renews_at = sk_max(sk_renewal_time(device, &compact), identity->not_before);
  if (!SK_WITH_X509) return SK_OK;
  add_chain(device, sk_now_at_least(device), identity);
  add_anchors(device, sk_now_at_least(device), identity);
  return SK_OK;
}

bool sk_note_identity(sk_device *device) {
  sk_identity identity;
  if (sk_get_identity(device, &identity) != SK_OK) return false;
  if (identity.compact.size == 0 && identity.standing != SK_STANDING_LISTED) return false;
  const uint8_t standing = (uint8_t)identity.standing;
  sk_bytes parts[4 + SK_CHAIN_LIMIT] = {{&standing, 1}, identity.compact, identity.anchors[0], identity.anchors[1]};
  memcpy(parts + 4, identity.chain, sizeof identity.chain);
  uint8_t previous[32];
  memcpy(previous, device->identity_hash, sizeof previous);
  device->port->sha256(parts, SK_COUNT(parts), device->identity_hash);
  return !sk_equal(SK_ARRAY(previous), SK_ARRAY(device->identity_hash));
}
