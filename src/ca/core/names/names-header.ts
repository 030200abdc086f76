/** Header of an answer to an issuance: the device's own names, separated by spaces (docs/protocol.md, section 14.6). */
export const NAMES_HEADER = "swarmkeep-names";
