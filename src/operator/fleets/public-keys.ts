/** Reads public keys that were generated in devices or elsewhere, in common formats. */
import { createPublicKey } from "node:crypto";

import type { DeviceKey } from "../../certificate/cose-key.js";
import { isPem, parsePem, unexpected } from "../../certificate/pem.js";
import { REQUEST_LABELS, verifyCertificateRequest } from "../../certificate/pkcs10.js";
import { Refusal } from "../../certificate/refusal.js";
import { deviceKeyOf } from "../../device/identity.js";
import { nativeSignatures } from "../../runtime/device-signatures.js";
import { SwarmkeepError } from "../../runtime/errors.js";
import { decodeText } from "../../statements/text.js";
import { readKeyTable } from "./key-table.js";

/** The place of each key that was read for a batch. Two devices with one key could take each other's identity. */
export type KeyPlaces = Map<string, string>;

/**
 * Returns every key in a file: PEM blocks `PUBLIC KEY` and `CERTIFICATE REQUEST` (whose signature is verified), or one
 * key on each line in hexadecimal, 32 bytes for Ed25519 and 33 (SEC 1 compressed) for P-256, also as the only such
 * column of a table (CSV).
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
  if (isPem(text)) readPemKeys(text, path, take);
  else readKeyTable(text, { take: (key, line) => take(key, `line ${line}`), refusal: (problem) => bad(path, problem) });
  if (keys.length === 0) throw bad(path, "it contains no key");
  return keys;
}

function readPemKeys(text: string, path: string, take: (key: DeviceKey, place: string) => void): void {
  const reading = <T>(read: () => T, where = ""): T => {
    try {
      return read();
    } catch (cause) {
      throw bad(path, `${where}${cause instanceof Error ? cause.message : String(cause)}`, cause);
    }
  };
  for (const block of reading(() => parsePem(text))) {
    const { label, der, name } = block;
    if (label !== "PUBLIC KEY" && !REQUEST_LABELS.includes(label)) {
      throw bad(path, unexpected(block, "PUBLIC KEY or CERTIFICATE REQUEST").message);
    }
    const read = (): DeviceKey =>
      label === "PUBLIC KEY"
        ? deviceKeyOf(createPublicKey({ key: Buffer.from(der), format: "der", type: "spki" }))
        : verifyCertificateRequest(der, nativeSignatures).key;
    take(reading(read, `${name}: `), name);
  }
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
