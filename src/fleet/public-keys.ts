/**
 * Reads public keys that were generated in devices or elsewhere, from any list that an inventory can be
 * (docs/protocol/device-lists.md).
 */
import type { CertifiedKey } from "../base/encoding/certified-key.js";
import type { DeviceKey } from "../base/encoding/cose-key.js";
import { parsePem } from "../base/encoding/pem.js";
import { Refusal } from "../base/encoding/refusal.js";
import { SwarmkeepError } from "../base/runtime/errors.js";
import { decodeText } from "../base/statements/text.js";
import { RowLocations, readDeviceList } from "./inventory/device-list.js";
import { manifestKeyIn, readKeyBlock } from "./inventory/key-cell.js";
import { type RowOptions, isPlainPem } from "./inventory/list-rows.js";
import { ListProblem, type ListSource } from "./inventory/list-source.js";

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

/** Returns the first key in a file, for a one-time code: in PEM also P-384 and RSA. @throws as `addPublicKeys` */
export async function readKeyToCertify(content: Uint8Array, path: string): Promise<CertifiedKey | undefined> {
  const text = decodeText(content);
  if (!isPlainPem(text)) return (await readPublicKeys(content, path))[0];
  try {
    return parsePem(text).map((block) => readKeyBlock(block).key)[0];
  } catch (error) {
    if (error instanceof ListProblem) throw bad(path, `a block ${error.message}`, error.advice);
    throw error instanceof Refusal ? bad(path, error.message, error.advice) : error;
  }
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
