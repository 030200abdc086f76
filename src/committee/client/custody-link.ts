/**
 * A root's or an account's key in custody. A file names the folder of the client that may use the key, the key's name there, and its
 * public key, which detects another key in its place. Custody is an optional part, so commands supply it.
 */
import { bytesToHex, hexToBytes } from "@noble/hashes/utils.js";

import { equalBytes } from "../../base/crypto/bytes.js";
import type { CurveName } from "../../base/crypto/ecdsa/types.js";
import { JsonFields } from "../../base/encoding/json-fields.js";
import type { DigestKey } from "../../base/ledger/digest-signer.js";
import { readIfPresent, writeAtomically } from "../../base/runtime/atomic-file.js";
import { SwarmkeepError } from "../../base/runtime/errors.js";
import { parseJsonObject } from "../../base/statements/json.js";
import { decodeText } from "../../base/statements/text.js";

const FORMAT = "swarmkeep-custody-link/1";

export interface CustodyPlace {
  /** Data folder of `swarmkeep keys`, as an absolute path. */
  readonly folder: string;
  readonly key: string;
}

/** Opens a key of that curve. It stays usable until the command ends. */
export type Custody = (place: CustodyPlace, curve: CurveName) => Promise<DigestKey>;

/** Writes the file for a key. */
export function linkToCustody(path: string, place: CustodyPlace, { publicKey }: DigestKey): Promise<void> {
  const fields = { format: FORMAT, folder: place.folder, key: place.key, publicKey: bytesToHex(publicKey) };
  return writeAtomically(path, `${JSON.stringify(fields, undefined, 2)}\n`);
}

/**
 * Returns the key that a file names; undefined without the file. Custody is opened for the first signature, so that commands without
 * one work while it is away.
 * @throws SwarmkeepError `folder-damaged`
 */
export async function readCustodyLink(
  path: string,
  curve: CurveName,
  custody: Custody | undefined,
): Promise<DigestKey | undefined> {
  const content = await readIfPresent(path, 16_384);
  if (content === undefined) return undefined;
  // Operators edit `folder` after they have moved it.
  const object = parseJsonObject(decodeText(content), (problem) => damaged(path, problem));
  const fields = new JsonFields(object, ({ name, wanted, line }) => damaged(path, `${line}${name} must be ${wanted}`));
  if (fields.value("format") !== FORMAT) throw fields.invalid("format", JSON.stringify(FORMAT));
  const textOf = (name: string): string => fields.text(name, "a text", (text) => text !== "" && text.length < 4_096);
  const place = { folder: textOf("folder"), key: textOf("key") };
  const isPoint = (text: string): boolean => /^04[0-9a-f]{128}$/.test(text);
  const publicKey = hexToBytes(fields.text("publicKey", "65 bytes in hexadecimal", isPoint));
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

/** @param expected the file that has the right public key */
export function otherCustodyKey({ folder, key }: CustodyPlace, expected: string): SwarmkeepError {
  return new SwarmkeepError(`the key ${key} in ${folder} is not that of ${expected}`, {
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
