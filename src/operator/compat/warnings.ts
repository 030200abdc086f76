/** Tells operators how a decision affects programs and contracts of older versions. */

/** For a replacement of the root key. */
export const EARLIER_AGENTS = [
  "Agents before 0.4.0 know only the first root key. Update them first unless you accept these limits:",
  "  A later re-key ends their TLS under the Ed25519 issuer, and a later recovery cuts them off.",
  "  Their P-256 certificates end within 90 days with --stolen, or unless the first key is a sealed file in this folder.",
];

/** For the announcement of another mesh as the successor. */
export const EARLIER_DEVICE_MESSAGES =
  "warning      it can stop contracts that were built with `DeviceMessages` of version 0.3.0";

/** For a replacement of a registrar whose fleets were not transferred. */
export const EARLIER_TRANSFERS = "Validators before 0.4.0 need `swarmkeep mesh transfer` instead.";
