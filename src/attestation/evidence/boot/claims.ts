/** Claims that the event log and the signature of a kernel image add to a verified quote. */
import { equalBytes } from "../../../base/crypto/bytes.js";
import { type EventLog, type LogEvent, banksOfLog, parseEventLog, registersOf } from "../event-log.js";
import type { Claims } from "../evidence.js";
import { BANK_BYTES, type Bank, PREFERRED_BANKS } from "../tpm/banks.js";
import { type Boot, PCR, digestOf, variableIn } from "./events.js";
import { IMAGE_SIGNER, type ImageSignature, imageSigner } from "./image-signature.js";
import { GLOBAL_VARIABLE } from "./secure-boot.js";

/** Firmware, boot loader and Secure Boot; GRUB's commands and files; a unified kernel image and its command line. */
export const DEFAULT_REGISTERS: readonly number[] = [0, 1, 2, 3, 4, 5, 6, 7, 8, 9, 11, 12];
/** Revision 1 refuses a log whose events do not explain a quoted register below this number. */
const FIRMWARE_REGISTERS = 8;
/** Length of UEFI_VARIABLE_DATA of SecureBoot. */
const SECURE_BOOT_BYTES = 53;

export interface QuotedBoot {
  readonly bank: Bank;
  /** Verified values by number. */
  readonly registers: ReadonlyMap<number, Uint8Array>;
  readonly eventLog: Uint8Array | null;
  readonly imageSignature?: ImageSignature | undefined;
}

export type BootClaims = Pick<Claims, "measurements" | "boot" | "usesSha1" | "revision">;

/** A register that the system has extended since the log ended is not forged, only unexplained. */
function bootOf(log: EventLog, { bank, registers }: QuotedBoot): Boot {
  const replayed = registersOf(log, bank);
  const [explained, unexplained] = [new Map<number, LogEvent[]>(), new Map<number, LogEvent[]>()];
  for (const [number, value] of registers) {
    const isExplained = equalBytes(replayed.get(number) ?? new Uint8Array(BANK_BYTES[bank]), value);
    const events = log.events.filter(({ register }) => register === number);
    (isExplained ? explained : unexplained).set(number, events);
  }
  return { bank, explained, unexplained };
}

/** Returns the variable SecureBoot if it is the first event of PCR 7, which is certainly by firmware. */
function secureBootIn({ bank, explained }: Boot): Uint8Array | undefined {
  const [first] = explained.get(PCR.secureBoot) ?? [];
  if (first?.data.length !== SECURE_BOOT_BYTES || !equalBytes(digestOf(bank, first.data), first.digest))
    return undefined;
  const variable = variableIn(Buffer.from(first.data));
  const isState = variable?.guid === GLOBAL_VARIABLE && variable.name === "SecureBoot" && variable.value.length === 1;
  return isState ? first.data.subarray(-1) : undefined;
}

/** Returns whether revision 1 accepts the log: it knows neither SHA-1, padding, an H-CRTM without a locality nor later extensions. */
function isOfFirstRevision(log: EventLog, encoded: Uint8Array, { bank, registers }: QuotedBoot): boolean {
  if (bank === "sha1" || log.length < encoded.length || !banksOfLog(encoded).includes(bank)) return false;
  const withoutTypes = { ...log, events: log.events.map((event) => ({ ...event, type: 0 })) };
  return [...registersOf(withoutTypes, bank)].every(
    ([number, value]) => number >= FIRMWARE_REGISTERS || equalBytes(registers.get(number) ?? value, value),
  );
}

/** @throws Refusal `malformed`; EvidenceError for the signature of an image */
export function bootClaims(quoted: QuotedBoot): BootClaims {
  const { bank, registers, eventLog, imageSignature } = quoted;
  const measurements = new Map<string, Uint8Array>();
  let isNew = bank === "sha1" || imageSignature !== undefined;
  let boot: Boot | undefined;
  if (eventLog !== null) {
    const log = parseEventLog(eventLog, bank);
    boot = bootOf(log, quoted);
    const secureBoot = secureBootIn(boot);
    if (secureBoot !== undefined) measurements.set("secureBoot", secureBoot);
    isNew ||= !isOfFirstRevision(log, eventLog, quoted);
  }
  if (imageSignature !== undefined) {
    measurements.set(IMAGE_SIGNER, imageSigner(imageSignature, bank, registers.get(PCR.image)));
  }
  return { measurements, boot, usesSha1: bank === "sha1", revision: isNew ? 2 : undefined };
}

/** Returns the claims of a machine that has booted as a log says, without any verification: for files of a registrar. */
export function claimsOfLog(eventLog: Uint8Array, wanted: readonly Bank[] = PREFERRED_BANKS): Claims {
  const banks = banksOfLog(eventLog);
  const bank = [...wanted, ...PREFERRED_BANKS].find((one) => banks.includes(one)) ?? "sha256";
  const zeros = DEFAULT_REGISTERS.map((number) => [number, new Uint8Array(BANK_BYTES[bank])] as const);
  const replayed = registersOf(parseEventLog(eventLog, bank), bank);
  const registers = new Map(zeros.map(([number, zero]) => [number, replayed.get(number) ?? zero]));
  const { measurements, ...claims } = bootClaims({ bank, registers, eventLog });
  const values = [...registers].map(([number, value]) => [`pcr${number}`, value] as const);
  const others = { nonce: new Uint8Array(), versions: new Map(), status: undefined, isDebug: false };
  return { ...claims, ...others, measurements: new Map([...values, ...measurements]) };
}
