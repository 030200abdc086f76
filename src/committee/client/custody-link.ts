/**
 * Link files for root keys and account keys that are held in custody. A link file records the custody client's data
 * folder, the key's name, and its public key, so that a substituted key is detected. Custody is optional, so commands
 * pass in the function that opens the key.
 */
import { bytesToHex, hexToBytes } from "@noble/hashes/utils.js";

import { equalBytes } from "../../base/crypto/bytes.js";
import type { CurveName } from "../../base/crypto/ecdsa/types.js";
import * as v from "../../base/encoding/schema.js";
import type { DigestKey } from "../../ledger/digest-signer.js";
import { readIfPresent, writeAtomically } from "../../base/runtime/atomic-file.js";
import { SwarmkeepError } from "../../base/runtime/errors.js";

const FORMAT = "swarmkeep-custody-link/1";

export interface CustodyKeyLocation {
  /** Data folder of `swarmkeep keys`, as an absolute path. */
  readonly folder: string;
  readonly key: string;
}

/** Opens a key of that curve. It stays usable until the command ends. */
export type Custody = (place: CustodyKeyLocation, curve: CurveName) => Promise<DigestKey>;

/** Writes the link file for a key. */
export function linkToCustody(path: string, place: CustodyKeyLocation, { publicKey }: DigestKey): Promise<void> {
  const fields = { format: FORMAT, folder: place.folder, key: place.key, publicKey: bytesToHex(publicKey) };
  return writeAtomically(path, `${JSON.stringify(fields, undefined, 2)}\n`);
}

const TEXT = v.text("a text", (text) => text !== "" && text.length < 4_096);
const LINK = v.object({
  format: v.literal(FORMAT),
  folder: TEXT,
  key: TEXT,
  publicKey: v.text("65 bytes in hexadecimal", /^04[0-9a-f]{128}$/),
});

/**
 * Returns the key to which a link file refers, or undefined if the file does not exist. Custody is not contacted until
 * the first signature, so commands that sign nothing work while custodians are unreachable.
 * @throws SwarmkeepError `folder-damaged`
 */
export async function readCustodyLink(
  path: string,
  curve: CurveName,
  custody: Custody | undefined,
): Promise<DigestKey | undefined> {
  const content = await readIfPresent(path, 16_384);
  if (content === undefined) return undefined;
  // Errors name the field and line, because operators edit this file by hand after moving the custody folder.
  const link = v.readEdited(LINK, content, (problem) => damaged(path, problem));
  const place = { folder: link.folder, key: link.key };
  const publicKey = hexToBytes(link.publicKey);
  return {
    publicKey,
    async sign(digest) {
      if (custody === undefined) throw withoutCustody(path);
      const key = await custody(place, curve);
      if (equalBytes(key.publicKey, publicKey)) return key.sign(digest);
      throw otherCustodyKey(place, path);
    },
  };
}

/**
 * Returns the error for a key in custody whose public key is not the recorded one.
 * @param expected the file that has the right public key
 */
export function otherCustodyKey({ folder, key }: CustodyKeyLocation, expected: string): SwarmkeepError {
  return new SwarmkeepError(`the key ${key} in ${folder} does not match the public key in ${expected}`, {
    kind: "usage",
    code: "custody-key-differs",
    advice: "Name the key with that public key; `swarmkeep keys show` prints it.",
    details: { folder, key },
  });
}

function withoutCustody(path: string): SwarmkeepError {
  return new SwarmkeepError(`${path} names a key in custody, with which this command cannot sign`, {
    kind: "usage",
    code: "custody-not-here",
    advice: "Use the commands `swarmkeep mesh` and `swarmkeep fleet` on this folder.",
    details: { path },
  });
}

function damaged(path: string, problem: string): SwarmkeepError {
  return new SwarmkeepError(`${path} cannot be read: ${problem}`, {
    kind: "environment",
    code: "folder-damaged",
    advice: "Correct this field, or restore the file from a backup: it identifies the key in custody.",
    details: { path },
  });
}
