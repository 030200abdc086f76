/** Event logs of a machine that boots shim, GRUB and Linux. Digest and data of an event can be changed separately. */
import { createHash } from "node:crypto";

import { claimsOfLog } from "../../../src/attestation/evidence/boot/claims.js";
import { replayEventLog } from "../../../src/attestation/evidence/event-log.js";
import type { Claims } from "../../../src/attestation/evidence/evidence.js";
import { concatBytes, toBytes } from "../../../src/base/crypto/bytes.js";
import { eventLog } from "./made-evidence.js";

export interface MadeEvent {
  readonly register: number;
  readonly measured: Uint8Array | string;
  /** The logged data, if it is not what was measured. */
  readonly data?: Uint8Array | string;
  readonly type?: number;
}

const littleEndian = (value: number, length: number): Uint8Array => toBytes(value, length).toReversed();
export const hashOf = (data: Uint8Array | string): Buffer => createHash("sha256").update(data).digest();

const GUIDS = {
  global: "61dfe48bca93d211aa0d00e098032b8c",
  database: "cbb219d73a3d9645a3bcdad00e67656f",
  shim: "50ab5d6046e00043abb63dd810dd8b23",
};

export function variable(guid: keyof typeof GUIDS, name: string, value: Uint8Array): MadeEvent {
  const lengths = [littleEndian(name.length, 8), littleEndian(value.length, 8)];
  return {
    register: 7,
    measured: concatBytes(Buffer.from(GUIDS[guid], "hex"), ...lengths, Buffer.from(name, "utf16le"), value),
  };
}

const owned = (entry: Uint8Array | string): Uint8Array => concatBytes(new Uint8Array(16), Buffer.from(entry));
export const authority = (certificate: string): MadeEvent => variable("database", "db", owned(certificate));

function revocations(programs: readonly string[]): MadeEvent {
  const sizes = [28 + 48 * programs.length, 0, 48].map((size) => littleEndian(size, 4));
  return variable(
    "database",
    "dbx",
    concatBytes(new Uint8Array(16), ...sizes, ...programs.map((one) => owned(hashOf(one)))),
  );
}

export const grub = (text: string, label = "grub_cmd"): MadeEvent => ({
  register: 8,
  measured: text,
  data: `${label}: ${text}\0`,
});
export const program = (name: string): MadeEvent => ({
  register: 4,
  measured: `code of ${name}`,
  data: Buffer.from(`\\EFI\\${name}.efi`, "utf16le"),
});

export interface MadeBoot {
  readonly secureBoot?: number;
  readonly revoked?: readonly string[];
  readonly signer?: string;
  readonly kernel?: string;
  readonly initrd?: string;
  readonly line?: string;
}

export function bootEvents(boot: MadeBoot = {}): MadeEvent[] {
  const { secureBoot = 1, revoked = ["old shim", "old grub"], signer = "certificate of the vendor" } = boot;
  const { kernel = "linux-1", initrd = "initrd 1", line = "/vmlinuz root=/dev/sda1 ro lockdown=integrity" } = boot;
  return [
    { register: 0, measured: "firmware 1.2" },
    variable("global", "SecureBoot", Uint8Array.of(secureBoot)),
    variable("database", "db", new Uint8Array()),
    revocations(revoked),
    { register: 4, measured: "Calling EFI Application from Boot Option" },
    ...[0, 2, 4, 7].map((register) => ({ register, measured: "\0\0\0\0" })),
    authority(signer),
    program("shim"),
    program("grub"),
    grub(`linux ${line}`),
    program(kernel),
    grub(line, "kernel_cmdline"),
    { register: 9, measured: initrd, data: "/initrd.img\0" },
  ];
}

export function logOf(events: readonly MadeEvent[]): Uint8Array {
  const entries = events.map(({ register, measured, data = measured, type = 0x0d }) => {
    const logged = Buffer.from(data);
    const head = [littleEndian(register, 4), littleEndian(type, 4), littleEndian(1, 4), littleEndian(0x000b, 2)];
    return concatBytes(...head, hashOf(measured), littleEndian(logged.length, 4), logged);
  });
  return concatBytes(eventLog([]).log, ...entries);
}

/** Returns the registers that devices quote, after these events. */
export function registersAfter(events: readonly MadeEvent[]): Map<number, Uint8Array> {
  const zeros = [0, 1, 2, 3, 4, 5, 6, 7, 8, 9, 11, 12].map((register) => [register, new Uint8Array(32)] as const);
  return new Map([...zeros, ...replayEventLog(logOf(events), "sha256").registers]);
}

/** Adds the measurement that identifies all machines of these tests. */
export function endorsed(claims: Claims): Claims {
  return { ...claims, measurements: new Map([...claims.measurements, ["endorsementAuthority", hashOf("maker")]]) };
}

export const claimsAfter = (events: readonly MadeEvent[]): Claims => endorsed(claimsOfLog(logOf(events)));
