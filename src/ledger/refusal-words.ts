/** The error messages with which geth, reth, Nethermind, Besu and development nodes reject a transaction. */
export const ALREADY_KNOWN = /already ?known|already imported|\bknown transaction/i;
export const NO_FUNDS = /insufficient ?funds|enough funds|up-?front cost.* exceeds/i;
export const WRONG_NONCE = /nonce.{0,20}too (low|high)|invalid nonce/i;
