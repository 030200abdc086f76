/*
 * The rule for the next bundle. The root key, a spare key or retired group keys can each make a bundle that is valid by
 * itself, so every step is checked with keys that the device already trusts. The letters in comments are those of the
 * rows in docs/protocol/certificates.md, section 1.
 */
#include "verify.h"

/* Row a. Also tells whether the root key is still that of the last bundle. */
static sk_status check_roots_reached(const sk_port *port, const sk_trust *found, const sk_trust *last,
                                     bool *has_same_key) {
  sk_x509 known, root;
  SK_TRY(sk_x509_decode(port, sk_root_in_force(&last->roots), &known));
  bool is_reached = false;
  sk_root_walk walk = sk_roots_walk(&found->roots);
  do {
    SK_TRY(sk_x509_decode(port, walk.certificate, &root));
    *has_same_key = sk_x509_has_same_key(&root, &known);
    is_reached = is_reached || *has_same_key;
  } while (sk_roots_next(&walk));
  return is_reached && (!*has_same_key || root.not_after >= known.not_after) ? SK_OK : SK_ROOT_OLD;
}

static bool has_anchor(const sk_place *found, const sk_place *wanted) {
  return wanted->anchor.size == 0 || (found->chain_id == wanted->chain_id && sk_equal(found->anchor, wanted->anchor));
}

static bool has_contracts(const sk_place *found, const sk_place *wanted) {
  return (wanted->registry.size == 0 || sk_equal(found->registry, wanted->registry)) &&
         (wanted->revocation_list.size == 0 || sk_equal(found->revocation_list, wanted->revocation_list));
}

/* Rows b and c. */
static sk_status check_pins(const sk_port *port, const sk_trust *found, const sk_trust *last, const sk_pins *pins) {
  const sk_roots *roots = &found->roots;
  if (pins->later_root.size > 0) {
    if (roots->body.size == 0 || !sk_roots_have(port, roots, pins->later_root, pins->root)) return SK_ROOT_OLD;
  }
  const bool is_same = last != NULL && sk_equal(last->encoded, found->encoded);
  if (!has_anchor(&found->place, &pins->place)) return SK_WRONG_MESH;
  if (!is_same && !has_contracts(&found->place, &pins->place)) return SK_WRONG_MESH;
  if (last == NULL) return SK_OK;
  const bool is_at_place =
      sk_equal(found->place.mesh_id, last->place.mesh_id) && has_anchor(&found->place, &last->place);
  return is_at_place ? SK_OK : SK_WRONG_MESH;
}

/* Row d. Leaves `recovered` empty if the device has accepted the confirmed keys before. */
static sk_status find_recovery(const sk_port *port, const sk_trust *found, const sk_trust *last, sk_bytes fingerprint,
                               sk_group *recovered) {
  *recovered = (sk_group){0};
  if (fingerprint.size == 0) return SK_OK;
  sk_cross cross;
  for (sk_bytes rest = found->crosses; sk_cross_next(port, &rest, &cross);) {
    if (!sk_has_hash(port, cross.x509.encoded, fingerprint)) continue;
    const sk_group confirmed = {.generation = cross.generation, .keys = cross.keys};
    const bool is_known = last != NULL && sk_bundle_keys(port, last, cross.generation).bls.size > 0;
    if (!is_known || sk_lacks_keys(port, last, &confirmed)) *recovered = confirmed;
    return SK_OK;
  }
  return SK_WRONG_MESH;
}

/* Rows e and f. */
static sk_status check_succession(const sk_port *port, const sk_trust *found, const sk_group *trusted) {
  if (found->group.generation < trusted->generation) return SK_GENERATION_OLD;
  const bool has_keys = sk_same_keys(sk_bundle_keys(port, found, trusted->generation), trusted->keys);
  return has_keys && sk_bundle_succeeds(found, trusted->generation) ? SK_OK : SK_WRONG_MESH;
}

static uint64_t tick_precedence(const sk_trust *trust) {
  return trust->committee.size == 0 ? 0 : trust->committee.tick + 1;
}

static bool is_newer(const sk_trust *found, const sk_trust *last) {
  const uint64_t precedences[][2] = {
      {found->group.generation, last->group.generation},
      {found->roots.generation, last->roots.generation},
      {found->roots.sequence, last->roots.sequence},
      {tick_precedence(found), tick_precedence(last)},
      {found->certified, last->certified},
      {found->roots.body.size > 0 ? found->not_after : 0, last->roots.body.size > 0 ? last->not_after : 0},
  };
  for (size_t i = 0; i < SK_COUNT(precedences); i++) {
    if (precedences[i][0] != precedences[i][1]) return precedences[i][0] > precedences[i][1];
  }
  return false;
}

/* Whether the history says nothing new, so that its signer does not matter. */
static bool is_known_history(const sk_port *port, const sk_trust *found, const sk_trust *last, const sk_pins *pins) {
  if (found->roots.body.size == 0) return true;
  if (last != NULL) return sk_equal(found->roots.body, last->roots.body);
  return pins->group.transition_ends > 0 && sk_has_hash(port, sk_root_in_force(&found->roots), pins->later_root) &&
         sk_same_keys(sk_bundle_keys(port, found, found->roots.generation), pins->group.former);
}

/* Row j. Only the previous keys sign a succession, so their thief could otherwise prolong the transition period. */
static sk_status limit_transition(sk_trust *found, const sk_group *trusted, bool is_from_last) {
  sk_group *group = &found->group;
  if (group->generation != trusted->generation || group->transition_ends == 0) return SK_OK;
  const bool has_same_former = trusted->transition_ends > 0 && sk_same_keys(group->former, trusted->former);
  if (has_same_former && (is_from_last || group->transition_ends == trusted->transition_ends)) {
    group->transition_ends = sk_min(group->transition_ends, trusted->transition_ends);
    return SK_OK;
  }
  group->transition_ends = 0;
  return found->certified == group->generation ? SK_OK : SK_WRONG_MESH;
}

/* Row k. */
static bool lacks_something(const sk_trust *found, const sk_trust *last, uint64_t now) {
  if (last->committee.size > 0 && found->committee.size == 0) return true;
  if (last->roots.body.size > 0) {
    if (found->roots.body.size == 0) return true;
    if (found->roots.generation == last->roots.generation && found->roots.sequence < last->roots.sequence) return true;
  }
  const uint64_t generation = last->group.generation;
  if (found->group.generation != generation) return false;
  return tick_precedence(found) < tick_precedence(last) ||
         (now < last->group.transition_ends && found->group.transition_ends == 0) ||
         (last->certified == generation && found->certified != generation);
}

/* Row l. */
static sk_status accept(const sk_trust *found, bool *is_new) {
  const uint64_t in_office = found->committee.size > 0 ? found->committee.issued : found->not_before;
  *is_new = found->group.transition_ends <= in_office + SK_DAY_SECONDS + SK_TRANSITION_SECONDS;
  return *is_new ? SK_OK : SK_WRONG_MESH;
}

sk_status sk_next_trust(const sk_port *port, const sk_trust *last, sk_trust *next, const sk_pins *pins, uint64_t now,
                        bool *is_new) {
  *is_new = false;
  bool has_same_root_key = false;
  sk_group recovered;
  if (last != NULL) SK_TRY(check_roots_reached(port, next, last, &has_same_root_key));
  SK_TRY(check_pins(port, next, last, pins));
  SK_TRY(find_recovery(port, next, last, pins->recovered, &recovered));

  const bool is_from_last = last != NULL && recovered.keys.bls.size == 0;
  const sk_group *trusted = recovered.keys.bls.size > 0 ? &recovered : &pins->group;
  if (is_from_last) trusted = &last->group;
  if (trusted->keys.bls.size == 0) return accept(next, is_new);
  SK_TRY(check_succession(port, next, trusted));

  if (is_from_last && has_same_root_key && !has_contracts(&next->place, &last->place)) return SK_WRONG_MESH; /* g */
  if (is_from_last && now <= last->not_after && !is_newer(next, last)) return SK_OK;                         /* h */
  if (next->roots.generation < trusted->generation && !is_known_history(port, next, last, pins)) {
    return SK_ROOT_FORGED; /* i */
  }
  SK_TRY(limit_transition(next, trusted, is_from_last));
  if (is_from_last && lacks_something(next, last, now)) return now <= last->not_after ? SK_OK : SK_EXPIRED;
  return accept(next, is_new);
}

bool sk_lacks_keys(const sk_port *port, const sk_trust *trust, const sk_group *wanted) {
  const sk_keys known = sk_bundle_keys(port, trust, wanted->generation);
  /* A device that is beyond the keys stays there: the token may be old, and its keys stolen since. */
  if (known.bls.size == 0) return trust->group.generation < wanted->generation;
  /* A thief of the previous keys can sign a succession to recovered ones, which would keep the stolen ones valid. */
  const bool keeps_stolen =
      trust->group.generation == wanted->generation && trust->group.transition_ends > 0 && wanted->transition_ends == 0;
  return keeps_stolen || !sk_same_keys(known, wanted->keys);
}

sk_status sk_follow_token(const sk_port *port, const sk_trust *last, sk_trust *next, const sk_pins *pins) {
  const sk_group offered = next->group; /* each use of the rule can shorten the transition period */
  bool is_new;
  /* After this check, all generations from the token's on follow from its keys. */
  SK_TRY(sk_next_trust(port, NULL, next, pins, 0, &is_new));
  sk_cross cross;
  bool is_certified = false;
  for (sk_bytes rest = next->crosses; !is_certified && sk_cross_next(port, &rest, &cross);) {
    is_certified = cross.generation >= pins->group.generation;
  }
  next->group = offered;
  const bool follows = sk_next_trust(port, last, next, pins, 0, &is_new) == SK_OK && is_new;
  if (follows && !sk_lacks_keys(port, next, &pins->group)) return SK_OK;
  if (!is_certified) return SK_GENERATION_UNKNOWN;

  uint8_t fingerprint[32];
  sk_hash(port, cross.x509.encoded, fingerprint);
  sk_pins confirmed = *pins;
  confirmed.recovered = SK_ARRAY(fingerprint);
  next->group = offered;
  SK_TRY(sk_next_trust(port, last, next, &confirmed, 0, &is_new));
  return is_new ? SK_OK : SK_WRONG_MESH;
}
