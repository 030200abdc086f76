/**
 * Reads public keys that were generated in devices or elsewhere, from any list that an inventory can be
 * (docs/protocol/device-lists.md).
 */
import type { CertifiedKey } from "../base/encoding/certified-key.js";
import type { DeviceKey } from "../base/encoding/cose-key.js";
import { hasBinaryData, objectsOfFile } from "../base/encoding/files/certificate-file.js";
import { leafAmong } from "../base/encoding/files/outline.js";
import { Refusal } from "../base/encoding/refusal.js";
import { SwarmkeepError } from "../base/runtime/errors.js";
import { decodeText } from "../base/statements/text.js";
import { isContainer } from "./inventory/container-rows.js";
import { RowLocations, readDeviceList } from "./inventory/device-list.js";
import { manifestKeyIn, readOwnKey } from "./inventory/key-cell.js";
import { type RowOptions, isPlainPem } from "./inventory/list-rows.js";
import { ListProblem, type ListSource } from "./inventory/list-source.js";
import { cellsOf } from "./inventory/pem-rows.js";

/**
 * Adds the keys of a list to `keys`, and drops its other columns.
 * @param places keys of the batch's other files; those of this one are added
 * @throws SwarmkeepError `bad-public-key`, `repeated-public-key`, naming the line or block
 */
export async function addPublicKeys(
  keys: { push(key: DeviceKey): unknown },
  source: ListSource,
  places: RowLocations,
  options: RowOptions = {},
): Promise<void> {
  try {
    await readDeviceList(source, ["key"], options, ({ found }) => found && keys.push(manifestKeyIn(found)), places);
  } catch (error) {
    throw error instanceof ListProblem ? bad(source.path, error.message, error.advice) : error;
  }
}

/** Returns every key in a small file. @throws as `addPublicKeys` */
export async function readPublicKeys(
  content: Uint8Array,
  path: string,
  places = new RowLocations(),
): Promise<DeviceKey[]> {
  const keys: DeviceKey[] = [];
  await addPublicKeys(keys, { path, content }, places);
  return keys;
}

/** Returns the first key in a file, for a one-time code: outside tables also P-384 and RSA. @throws as `addPublicKeys` */
export async function readKeyToCertify(content: Uint8Array, path: string): Promise<CertifiedKey | undefined> {
  if (!isPlainPem(decodeText(content)) && !isContainer(content)) return (await readPublicKeys(content, path))[0];
  try {
    return readOwnKey(objectsOfFile(content))?.key;
  } catch (error) {
    if (error instanceof ListProblem) throw bad(path, `a block ${error.message}`, error.advice);
    throw error instanceof Refusal ? bad(path, error.message, error.advice) : error;
  }
}

/** Returns a file with one device's key as the text that the library and the API take. @throws Refusal `malformed` */
export function keyFileText(content: Uint8Array): string {
  const text = decodeText(content);
  if (!hasBinaryData(text)) return text;
  const objects = objectsOfFile(content);
  // PEM would give the entries of PKCS#7 an order, so the leaf is chosen here.
  const leaf = leafAmong(objects);
  return cellsOf(leaf ? [leaf, ...objects.filter(({ kind }) => kind === "CRL")] : objects).join("\n");
}

function bad(path: string, problem: string, advice: string | undefined): SwarmkeepError {
  return new SwarmkeepError(`${path} cannot be read: ${problem}`, {
    kind: "usage",
    code: "bad-public-key",
    advice:
      advice ??
      "Provide Ed25519 or P-256 public keys, PKCS#10 requests or certificates: as PEM, or one in each row in hexadecimal digits or base64.",
    details: { path },
  });
}
