/** The states on the ledger that keep a custodian from getting shares (docs/protocol/custody.md, section 8). */

/**
 * `held` is a registrar's hold of the custodian's device, and `unattested` a hold because of its attestation. `jailed`
 * applies to validators.
 */
export type Exclusion = "revoked" | "held" | "unattested" | "jailed";

export const EXCLUSION_TEXT: Readonly<Record<Exclusion, string>> = {
  revoked: "its device is revoked",
  held: "its registrar has put its device on hold",
  unattested: "its device is on hold for a failed or missed attestation",
  jailed: "its validator is jailed",
};
