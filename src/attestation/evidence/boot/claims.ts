/**
 * Derives claims (facts for a policy to check) from a verified TPM quote's event log and kernel image signature. A log
 * "explains" a PCR if replaying its events gives the quoted value.
 */
import { equalBytes } from "../../../base/crypto/bytes.js";
import { type EventLog, type LogEvent, banksOfLog, parseEventLog, registersOf } from "../event-log.js";
import type { Claims } from "../evidence.js";
import { BANK_BYTES, type Bank, PREFERRED_BANKS } from "../tpm/banks.js";
import { type Boot, PCR, digestOf, variableIn } from "./events.js";
import { IMAGE_SIGNER, type ImageSignature, imageSigner } from "./image-signature.js";
import { GLOBAL_VARIABLE } from "./secure-boot.js";

/** The PCRs for firmware, boot loader and Secure Boot (0-7), GRUB (8, 9), and a unified kernel image (11, 12). */
export const DEFAULT_REGISTERS: readonly number[] = [0, 1, 2, 3, 4, 5, 6, 7, 8, 9, 11, 12];
/** Length of UEFI_VARIABLE_DATA of SecureBoot. */
const SECURE_BOOT_BYTES = 53;

export interface QuotedBoot {
  readonly bank: Bank;
  /** The verified PCR values, by PCR number. */
  readonly registers: ReadonlyMap<number, Uint8Array>;
  readonly eventLog: Uint8Array | null;
  readonly imageSignature?: ImageSignature | undefined;
}

export type BootClaims = Pick<Claims, "measurements" | "boot" | "usesSha1">;

/**
 * Replays the log against the quote. A register that does not match is marked unexplained instead of forged, since the
 * system may have extended it after the log ended.
 */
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

/** Returns the variable SecureBoot if it is the first event of PCR 7, which only the firmware can have measured. */
function secureBootIn({ bank, explained }: Boot): Uint8Array | undefined {
  const [first] = explained.get(PCR.secureBoot) ?? [];
  if (first?.data.length !== SECURE_BOOT_BYTES || !equalBytes(digestOf(bank, first.data), first.digest))
    return undefined;
  const variable = variableIn(Buffer.from(first.data));
  const isState = variable?.guid === GLOBAL_VARIABLE && variable.name === "SecureBoot" && variable.value.length === 1;
  return isState ? first.data.subarray(-1) : undefined;
}

/**
 * Returns the claims that follow from a quote's event log and kernel image signature.
 * @throws Refusal `malformed`; EvidenceError for the signature of an image
 */
export function bootClaims(quoted: QuotedBoot): BootClaims {
  const { bank, registers, eventLog, imageSignature } = quoted;
  const measurements = new Map<string, Uint8Array>();
  let boot: Boot | undefined;
  if (eventLog !== null) {
    boot = bootOf(parseEventLog(eventLog, bank), quoted);
    const secureBoot = secureBootIn(boot);
    if (secureBoot !== undefined) measurements.set("secureBoot", secureBoot);
  }
  if (imageSignature !== undefined) {
    measurements.set(IMAGE_SIGNER, imageSigner(imageSignature, bank, registers.get(PCR.image)));
  }
  return { measurements, boot, usesSha1: bank === "sha1" };
}

/**
 * Returns the claims that a machine would have after booting as this event log describes. Nothing is verified, so use
 * it only for files that the registrar supplies.
 */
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
