/**
 * Meaning of events in a replayed log. A machine can change the type and the data of any event, and append events to any register,
 * without breaking the replay (go-attestation, "Verifying TPM Boot Events and Untrusted Metadata"). So rules never read types, read
 * only data whose hash is the digest, and have to hold for all events of a register instead of for one.
 */
import { createHash } from "node:crypto";

import { bytesToHex } from "@noble/hashes/utils.js";

import { equalBytes } from "../../../base/crypto/bytes.js";
import type { LogEvent } from "../event-log.js";
import type { Bank } from "../tpm/banks.js";

/** Uses of registers: the firmware profile, and the UAPI group's "Linux TPM PCR Registry". */
export const PCR = { applications: 4, secureBoot: 7, commands: 8, files: 9, image: 11, parameters: 12 } as const;

/** The logged events of the PCRs that a TPM quote covers. */
export interface Boot {
  readonly bank: Bank;
  /** The events of each quoted PCR for which replaying them gives the quoted value. */
  readonly explained: ReadonlyMap<number, readonly LogEvent[]>;
  /** The events of quoted PCRs for which the replay gives another value. Rules do not trust them. */
  readonly unexplained: ReadonlyMap<number, readonly LogEvent[]>;
}

export const digestOf = (bank: Bank, data: Uint8Array | string): Uint8Array => createHash(bank).update(data).digest();

const asBuffer = (data: Uint8Array): Buffer => Buffer.from(data.buffer, data.byteOffset, data.length);

/** GRUB logs these labels before a text without measuring them; Red Hat's patches omit the colon. */
const GRUB_LABEL = /^(?:grub_cmd|(?:grub_)?kernel_cmdline|module_cmdline):? /;

/**
 * Returns the part of an event's data that was measured; undefined if none was. Loaders log up to two more bytes than they hash: the
 * end of a string, or in shim before 15.3 one byte of padding.
 */
export function measuredData({ data, digest }: LogEvent, bank: Bank): Buffer | undefined {
  const all = asBuffer(data);
  const start = GRUB_LABEL.exec(all.toString("latin1", 0, 24))?.[0].length ?? 0;
  return [0, 1, 2]
    .map((cut) => all.subarray(start, Math.max(start, all.length - cut)))
    .find((part) => equalBytes(digestOf(bank, part), digest));
}

/** Measured by systemd 261 into PCR 0 to 7, 9 and 12 to 14 when the initrd starts. */
export const OS_SEPARATOR = "os-separator";
/** EV_SEPARATOR without an error: firmware measures it before it starts the boot loader. */
export const SEPARATORS = ["\0\0\0\0", "\xff\xff\xff\xff"];
const MARKERS = [
  ...SEPARATORS,
  OS_SEPARATOR,
  "Calling EFI Application from Boot Option",
  "Returning from EFI Application from Boot Option",
];
/**
 * Matches the text that systemd measures for its NV-index registers, which differs between machines. It is safe to
 * ignore, because such a short ASCII text cannot be a program.
 */
const NV_REGISTER = /^nvpcr-(?:separator|init(?:ialization)?:[\w:.-]{1,256})$/;

/** Returns whether an event only marks a step of the boot, and measures neither code nor configuration. */
export function isMarker(event: LogEvent, bank: Bank): boolean {
  const text = measuredData(event, bank)?.toString("latin1");
  return text !== undefined && (MARKERS.includes(text) || NV_REGISTER.test(text));
}

/** UEFI_VARIABLE_DATA. */
export interface Variable {
  /** The vendor GUID in hex, in stored byte order. */
  readonly guid: string;
  readonly name: string;
  readonly value: Buffer;
}

export function variableIn(data: Buffer): Variable | undefined {
  if (data.length < 32) return undefined;
  const nameEnd = 32 + 2 * Number(data.readBigUInt64LE(16));
  const end = nameEnd + Number(data.readBigUInt64LE(24));
  // Old versions of shim measure padding after the value.
  if (nameEnd === 32 || end > data.length) return undefined;
  const name = data.toString("utf16le", 32, nameEnd);
  return { guid: bytesToHex(data.subarray(0, 16)), name, value: data.subarray(nameEnd, end) };
}

/** Characters of an event's description. */
const LABEL_LENGTH = 48;
/** Bytes of an event's data in which its description is sought. */
const LABEL_SOURCE = 1_024;

/** Returns the name of a variable, or else the longest text in the data, such as the path of a file. */
function labelOf({ data }: LogEvent): string {
  const all = asBuffer(data);
  const start = all.toString("latin1", 0, LABEL_SOURCE);
  // In a UEFI device path, the node's length precedes the file name and can look like a character, so strip it.
  const wide = (start.match(/(?:[ -~]\0){4,}/g) ?? []).map((run) => run.replaceAll("\0", "").replace(/^.(?=\\)/, ""));
  const texts = [...wide, ...(start.match(/[ -~]{5,}/g) ?? [])];
  const longest = texts.reduce((best, text) => (text.length > best.length ? text : best), "");
  const name = variableIn(all)?.name ?? "";
  return (/^\w+$/.test(name) ? name : longest).trim().slice(0, LABEL_LENGTH);
}

/** Names an event for people, in printable ASCII. The description is the machine's claim, and decides nothing. */
export function eventInWords(event: LogEvent): string {
  const label = labelOf(event);
  const digest = bytesToHex(event.digest.subarray(0, 4));
  return `event ${event.number} of PCR ${event.register} (${label === "" ? "" : `${label}, `}${digest})`;
}

/** The reason why a machine's boot violates a policy rule. */
export interface Objection {
  readonly problem: string;
  readonly event?: LogEvent | undefined;
  /** The value that a policy would have to list. */
  readonly value?: string | undefined;
}
