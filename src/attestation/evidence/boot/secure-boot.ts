/** State of Secure Boot from PCR 7: the firmware profile, section "PCR[7]", and shim's README.tpm. */
import { sha256 } from "@noble/hashes/sha2.js";

import type { LogEvent } from "../event-log.js";
import type { Bank } from "../tpm/banks.js";
import { type Objection, SEPARATORS, measuredData, variableIn } from "./events.js";

/** GUIDs in the order of their bytes. */
export const GLOBAL_VARIABLE = "61dfe48bca93d211aa0d00e098032b8c";
const SECURITY_DATABASE = "cbb219d73a3d9645a3bcdad00e67656f";
/**
 * The Secure Boot configuration variables. Firmware measures each once before EV_SEPARATOR. A later event with the same
 * name records the entry that authorised a program.
 */
const CONFIGURATION = new Set([
  ...["SecureBoot", "PK", "KEK", "AuditMode", "DeployedMode", "SetupMode"].map((name) => GLOBAL_VARIABLE + name),
  ...["db", "dbx", "dbt", "dbr"].map((name) => SECURITY_DATABASE + name),
]);
/** Settings of shim that authorise no program. */
const SHIM_SETTINGS = new Set(["SbatLevel", "MokListTrusted"]);
/** Bytes of the owner's GUID before a certificate or hash (EFI_SIGNATURE_DATA). */
const OWNER = 16;
const LIST_HEADER = 28;

export interface SecureBoot {
  /** Reason why the log does not show that signatures were enforced; undefined if it does. */
  readonly objection: Objection | undefined;
  /** The entries of db, of the owner's keys or of shim that have authorised a program. */
  readonly authorities: readonly { readonly event: LogEvent; readonly fingerprint: Uint8Array }[];
  /**
   * The event that measured dbx, and the fingerprints of its entries. These are computed lazily, as there may be
   * thousands.
   */
  readonly revoked: { readonly event: LogEvent; readonly fingerprints: () => readonly Uint8Array[] } | undefined;
}

/** Returns the SHA-256 of a certificate or another entry; the hash of a program is its own fingerprint. */
const fingerprintOf = (entry: Uint8Array): Uint8Array => (entry.length === 32 ? entry : sha256(entry));

/** Shim logs its built-in certificate without an owner. */
function withoutOwner(value: Buffer): Buffer {
  const isCertificate =
    value.length > 4 && value.readUInt16BE(0) === 0x3082 && value.readUInt16BE(2) === value.length - 4;
  return isCertificate ? value : value.subarray(OWNER);
}

/** Reads EFI_SIGNATURE_LISTs up to the first damaged one, after which firmware reads none either. */
function entriesOf(lists: Buffer): Uint8Array[] {
  const entries: Uint8Array[] = [];
  for (let at = 0; at + LIST_HEADER <= lists.length;) {
    const end = at + lists.readUInt32LE(at + 16);
    const first = at + LIST_HEADER + lists.readUInt32LE(at + 20);
    const size = lists.readUInt32LE(at + 24);
    if (end > lists.length || first > end || size <= OWNER) break;
    for (at = first; at + size <= end; at += size) entries.push(fingerprintOf(lists.subarray(at + OWNER, at + size)));
    at = end;
  }
  return entries;
}

/**
 * Determines whether Secure Boot was enforced, and which authorities and revocations applied.
 * @param events all of PCR 7
 */
export function secureBootOf(events: readonly LogEvent[], bank: Bank): SecureBoot {
  const objections: Objection[] = [];
  const authorities: SecureBoot["authorities"][number][] = [];
  const configuration = new Map<string, { readonly event: LogEvent; readonly value: Buffer }>();
  let isSeparated = false;
  for (const event of events) {
    const data = measuredData(event, bank);
    const variable = data && variableIn(data);
    if (data === undefined) {
      // An event with unverifiable data could conceal that signature verification was disabled.
      objections.push({ event, problem: "has data that was not measured" });
    } else if (variable === undefined) {
      const text = data.toString("latin1");
      isSeparated ||= SEPARATORS.includes(text);
      if (text.startsWith("UEFI Debug Mode")) objections.push({ event, problem: "shows a debugger" });
    } else {
      const { guid, name, value } = variable;
      if (!isSeparated && CONFIGURATION.has(guid + name) && !configuration.has(name)) {
        configuration.set(name, { event, value });
      } else if (name === "MokSBState") {
        if (value.some((byte) => byte !== 0)) objections.push({ event, problem: "switches off the checks of shim" });
      } else if (!SHIM_SETTINGS.has(name)) {
        authorities.push({ event, fingerprint: fingerprintOf(withoutOwner(value)) });
      }
    }
  }
  const state = configuration.get("SecureBoot");
  if (state === undefined || !isSeparated) objections.push({ problem: "the firmware has not measured its state" });
  else if (state.value.length !== 1 || state.value[0] !== 1)
    objections.unshift({ event: state.event, problem: "shows that it is off" });
  const dbx = configuration.get("dbx");
  const revoked = dbx && { event: dbx.event, fingerprints: () => entriesOf(dbx.value) };
  return { objection: objections[0], authorities, revoked };
}
