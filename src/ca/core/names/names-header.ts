/**
 * Header of an answer to an issuance: the device's own names, separated by spaces (docs/protocol/est.md, section 6).
 */
export const NAMES_HEADER = "swarmkeep-names";
