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

/** The first version whose validators transfer fleets with the approvals of a registrar's replacement. */
export const TRANSFERS_SINCE = "0.4.0";
