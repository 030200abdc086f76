/* Fetches the certificates above the device's own (docs/protocol/small-devices.md, section 7). */
#include "device.h"

/* ---- The mesh's own certificate, which also confirms the cross-certificate against a thief of the root key ---- */

static uint64_t authority_due(const sk_device *device) {
  const sk_trust *trust = &device->trust;
  if (trust->certified != trust->group.generation) return SK_NEVER;
  return sk_equal(device->state.cross, trust->last_cross) ? SK_NEVER : 0;
}

/* The committee has signed for every cross-certificate that it has ever served, so an earlier pair can be replayed. */
bool sk_is_earlier_cross(const sk_device *device, sk_bytes encoded) {
  sk_x509 cross, stored, root;
  if (sk_x509_decode(device->port, encoded, &cross) != SK_OK) return false;
  if (sk_x509_decode(device->port, device->state.cross, &stored) != SK_OK) return false;
  const bool is_earlier = cross.not_after < stored.not_after ||
                          (cross.not_after == stored.not_after && cross.not_before < stored.not_before);
  return is_earlier && sk_x509_has_same_key(&stored, &cross) &&
         sk_x509_decode(device->port, sk_root_in_force(&device->trust.roots), &root) == SK_OK &&
         sk_x509_is_issued_by(device->port, &stored, &root);
}

static sk_status authority_take(sk_device *device, sk_bytes body) {
  /* Its dates are those of the cross-certificate, and so of the bundle. */
  SK_TRY(sk_authority_verify(device->port, &device->trust, body));
  SK_TRY(sk_trust_dates(device));
  if (sk_is_earlier_cross(device, device->trust.last_cross)) return SK_ROOT_OLD;
  sk_state next = device->state;
  next.authority = body;
  next.cross = device->trust.last_cross;
  return sk_commit(device, &next);
}

const sk_task sk_authority_task = {
    .due = authority_due,
    .take = authority_take,
    .path = "/x509/mesh.crt",
    .answer_limit = SK_X509_LIMIT,
};

/* ---- The link to the previous keys, which members sign only if no revocation is lost by it ---- */

static uint64_t link_due(const sk_device *device) {
  const bool is_wanted = sk_now(device) < device->trust.group.transition_ends && sk_has_authority(device);
  return is_wanted && !sk_has_link(device) ? 0 : SK_NEVER;
}

static sk_status link_take(sk_device *device, sk_bytes body) {
  SK_TRY(sk_link_verify(device->port, &device->trust, device->state.authority, body));
  sk_state next = device->state;
  next.link = body;
  return sk_commit(device, &next);
}

const sk_task sk_link_task = {
    .due = link_due,
    .take = link_take,
    .path = "/x509/link.crt",
    .answer_limit = SK_X509_LIMIT,
    .is_optional = true,
};

/* ---- The company chain, which is fetched only after a header has announced a later version ---- */

static uint64_t company_due(const sk_device *device) {
  return device->session.company_hint > device->state.company_precedence ? 0 : SK_NEVER;
}

static sk_status company_take(sk_device *device, sk_bytes body) {
  sk_state next = device->state;
  SK_TRY(sk_company_verify(device->port, &device->trust, body, &next.company_precedence));
  next.company = body;
  return next.company_precedence > device->state.company_precedence ? sk_commit(device, &next) : SK_OK;
}

static void company_give_up(sk_device *device) { device->session.company_hint = 0; }

const sk_task sk_company_task = {
    .due = company_due,
    .take = company_take,
    .give_up = company_give_up,
    .path = "/v1/company-chain",
    .answer_limit = SK_COMPANY_LIMIT,
    .is_optional = true,
};
