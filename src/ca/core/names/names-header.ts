/**
 * Header of an answer to an issuance: the device's own names, separated by spaces (docs/protocol/est.md, section 6).
 */
export const NAMES_HEADER = "swarmkeep-names";

/**
 * The query parameter of a certificate request by which an agent states that it can retry with the registrar's common
 * name after the refusal `common-name-differs`.
 */
export const TAKES_COMMON_NAME = "common-name";
