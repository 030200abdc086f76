/** Recognises evidence that revision 1 of the appraisal rules refuses. Members up to version 0.2.0 implement it. */
import { bytesToHex } from "@noble/hashes/utils.js";

import { equalBytes } from "../../../base/crypto/bytes.js";
import { DER, readSequence } from "../../../base/encoding/der.js";
import { type EventLog, banksOfLog, registersOf } from "../event-log.js";
import type { Claims } from "../evidence.js";
import type { Bank } from "../tpm/banks.js";

/** Revision 1 refuses a log whose events do not explain a quoted register below this number. */
const FIRMWARE_REGISTERS = 8;

/** Returns the claim that only a later revision accepts the evidence, if `isNew`. */
export function revisionClaim(isNew: boolean): Pick<Claims, "revision"> {
  return isNew ? { revision: 2 } : {};
}

/**
 * Returns whether revision 1 accepts the log. It refuses SHA-1, padding after the last event, a hardware root of trust
 * (H-CRTM) without a locality event, and firmware PCRs that were extended after the log ended.
 */
export function isOfFirstRevision(
  log: EventLog,
  encoded: Uint8Array,
  bank: Bank,
  registers: ReadonlyMap<number, Uint8Array>,
): boolean {
  if (bank === "sha1" || log.length < encoded.length || !banksOfLog(encoded).includes(bank)) return false;
  const withoutTypes = { ...log, events: log.events.map((event) => ({ ...event, type: 0 })) };
  return [...registersOf(withoutTypes, bank)].every(
    ([number, value]) => number >= FIRMWARE_REGISTERS || equalBytes(registers.get(number) ?? value, value),
  );
}

/**
 * Returns whether a certificate or CRL has RSASSA-PSS parameters without `trailerField`. Revision 1 refuses those.
 */
export function lacksTrailer(signed: Uint8Array): boolean {
  const reader = readSequence(signed, "evidence", "signed");
  reader.any();
  return /^06092a864886f70d01010a(?!.*a303020101$)/.test(bytesToHex(reader.content(DER.sequence)));
}
