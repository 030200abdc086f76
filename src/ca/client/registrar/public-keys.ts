/** Reads public keys that were generated in devices or elsewhere, in common formats. */
import { createPublicKey } from "node:crypto";

import { bytesToHex } from "@noble/hashes/utils.js";

import type { DeviceKey } from "../../../base/encoding/cose-key.js";
import { DerReader } from "../../../base/encoding/der.js";
import { isPem, parsePem, unexpected } from "../../../base/encoding/pem.js";
import { REQUEST_LABELS, verifyCertificateRequest } from "../../core/x509/pkcs10.js";
import { Refusal } from "../../../base/encoding/refusal.js";
import { deviceKeyOf } from "../device/identity.js";
import { nativeSignatures } from "../../../base/runtime/device-signatures.js";
import { SwarmkeepError } from "../../../base/runtime/errors.js";
import { decodeText } from "../../../base/statements/text.js";
import { lineWithKey, readKeyTable } from "./key-table.js";
import { type CertifiedKey, expectDeviceKey, readTlsOnlyKey } from "../../../base/encoding/certified-key.js";

/** The place of each key that was read for a batch. Two devices with one key could take each other's identity. */
export type KeyPlaces = Map<string, string>;

/** A block, in a text that `parsePem` has accepted. */
const BLOCK = /-----BEGIN [^\r\n]*?-----[^-]*-----END [^\r\n]*?-----/g;
const BLOCK_IN_CELL = /(\S[;\t,]|")-----BEGIN /;

/**
 * Returns every key in a file: PEM blocks `PUBLIC KEY` and `CERTIFICATE REQUEST` (whose signature is verified), or one
 * key on each line in hexadecimal, 32 bytes for Ed25519 and 33 (SEC 1 compressed) for P-256, also as the only such
 * column of a table (CSV), whose cells may have PEM too.
 * @param places keys of the batch's other files; those of this one are added
 * @throws SwarmkeepError `bad-public-key`, `repeated-public-key`, naming the line or block
 */
export function readPublicKeys(content: Uint8Array, path: string, places: KeyPlaces = new Map()): DeviceKey[] {
  const keys: DeviceKey[] = [];
  const take = (key: DeviceKey, place: string): void => {
    const name = Buffer.from(key.bytes).toString("latin1");
    const earlier = places.get(name);
    if (earlier !== undefined) {
      throw new SwarmkeepError(`${place} of ${path} has the same key as ${earlier}`, {
        kind: "usage",
        code: "repeated-public-key",
        advice: "Remove the repeated row, or ask the factory for the right key: each device needs its own.",
        details: { path },
      });
    }
    places.set(name, `${place} of ${path}`);
    keys.push(key);
  };
  const text = decodeText(content);
  const readTable = (table: string): void =>
    readKeyTable(table, { take: (key, line) => take(key, `line ${line}`), refusal: (problem) => bad(path, problem) });
  if (!isPem(text)) readTable(text);
  else if (BLOCK_IN_CELL.test(text)) {
    const digits = pemKeys(text, path, expectDeviceKey).map(({ key }) => bytesToHex(key.bytes));
    readTable(withoutBlocks(text, digits));
  } else {
    for (const { key, name } of pemKeys(text, path, expectDeviceKey)) take(key, name);
    const line = lineWithKey(withoutBlocks(text, []));
    if (line !== undefined)
      throw bad(path, `line ${line} has a key in hexadecimal digits between PEM blocks: use a file for each form`);
  }
  if (keys.length === 0) throw bad(path, "it contains no key");
  return keys;
}

/** Replaces each block by its value, if it has one. All lines keep their numbers. */
function withoutBlocks(text: string, values: readonly string[]): string {
  let next = 0;
  return text.replace(BLOCK, (block) => (values[next++] ?? "") + block.replace(/[^\r\n]+/g, ""));
}

/** Returns the first key in a file, for a one-time code: in PEM also P-384 and RSA. @throws as `readPublicKeys` */
export function readKeyToCertify(content: Uint8Array, path: string): CertifiedKey | undefined {
  const text = decodeText(content);
  if (!isPem(text) || BLOCK_IN_CELL.test(text)) return readPublicKeys(content, path)[0];
  return pemKeys(text, path, (key) => key)[0]?.key;
}

function pemKeys<Key>(
  text: string,
  path: string,
  accept: (key: CertifiedKey) => Key,
): { readonly key: Key; readonly name: string }[] {
  const reading = <T>(read: () => T, where = ""): T => {
    try {
      return read();
    } catch (cause) {
      throw bad(path, `${where}${cause instanceof Error ? cause.message : String(cause)}`, cause);
    }
  };
  return reading(() => parsePem(text)).map((block) => {
    const { label, der, name } = block;
    if (label !== "PUBLIC KEY" && !REQUEST_LABELS.includes(label)) {
      throw bad(path, unexpected(block, "PUBLIC KEY or CERTIFICATE REQUEST").message);
    }
    const read = (): CertifiedKey =>
      label === "PUBLIC KEY"
        ? (readTlsOnlyKey(new DerReader(der, "key")) ??
          deviceKeyOf(createPublicKey({ key: Buffer.from(der), format: "der", type: "spki" })))
        : verifyCertificateRequest(der, nativeSignatures).key;
    return { key: reading(() => accept(read()), `${name}: `), name };
  });
}

function bad(path: string, problem: string, cause?: unknown): SwarmkeepError {
  const own = cause instanceof Refusal ? cause.advice : undefined;
  return new SwarmkeepError(`${path} cannot be read: ${problem}`, {
    kind: "usage",
    code: "bad-public-key",
    advice:
      own ??
      "Provide PEM of Ed25519 or P-256 public keys or PKCS#10 requests, or one key on each line in hexadecimal digits.",
    details: { path },
    cause,
  });
}
