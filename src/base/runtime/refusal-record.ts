/**
 * Files by which a service remembers a refused PIN or passphrase for its timer and the next boot. They hold nothing
 * that derives from the secret, since a mistyped secret is close to the right one. Each line names a version of the
 * secret's file instead, so a corrected file is tried at once.
 */
import { appendFileSync, closeSync, existsSync, fsyncSync, openSync, readFileSync, statSync } from "node:fs";
import { join } from "node:path";

import { decodeText } from "../statements/text.js";
import { serviceStateFolder } from "./service.js";

type Kind = "pin" | "passphrase";

/** The files that people edit. The secret itself comes from a credential, which systemd copies anew at each start. */
const SOURCE_VARIABLES: Readonly<Record<Kind, string>> = {
  pin: "SWARMKEEP_PIN_SOURCE",
  passphrase: "SWARMKEEP_PASSPHRASE_SOURCE",
};
const MAXIMUM_SECRET_BYTES = 4_096;

/** Returns the path of the service's record; undefined outside a service with a state folder. */
export function recordPath(kind: Kind): string | undefined {
  const folder = serviceStateFolder();
  return folder === undefined ? undefined : join(folder, `${kind}-refused`);
}

/** Returns a name for the present version of the secret's file; undefined if no known file has this secret. */
export function sourceVersion(kind: Kind, secret: string): string | undefined {
  const path = process.env[SOURCE_VARIABLES[kind]];
  if (!path) return undefined;
  try {
    const file = statSync(path, { bigint: true });
    if (!file.isFile() || file.size > MAXIMUM_SECRET_BYTES) return undefined;
    // The file may have been corrected since systemd copied it. Its new version must not get the old one's refusal.
    return decodeText(readFileSync(path)).trim() === secret ? `file ${file.ino} changed ${file.ctimeNs}` : undefined;
  } catch {
    return undefined;
  }
}

/** Whether the record has this line. Every record has the empty line, even if it cannot be read. */
export function isRecorded(path: string, line: string): boolean {
  try {
    return readFileSync(path, "utf8").includes(line);
  } catch {
    return line === "" && existsSync(path);
  }
}

/** Appends a line to the record, if the disk allows that. */
export function addToRecord(path: string, line: string): void {
  try {
    const file = openSync(path, "a", 0o600);
    try {
      appendFileSync(file, `${line}\n`);
      fsyncSync(file);
    } finally {
      closeSync(file);
    }
  } catch {
    // The caller has to report the refusal: after an error of the disk, systemd would restart the service.
  }
}
