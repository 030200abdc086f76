/** Keys that another client has exported. */
import { malformed } from "../../base/encoding/refusal.js";
import { equalBytes } from "../../base/crypto/bytes.js";
import { CURVES } from "../../base/crypto/ecdsa/curve.js";
import { isBlsKey, isEd25519Key } from "../../base/crypto/points.js";
import { isEcdsa } from "../core/plan.js";
import { type KeyRecord, decodeRecord, publicKeysOf, recordDigest } from "../core/record.js";
import { SwarmkeepError } from "../../base/runtime/errors.js";
import type { DirectoryClient } from "./directory-client.js";
import type { KeyFolder } from "./key-folder.js";

/**
 * Decodes a key record that another client has exported, and validates its public keys.
 * @throws Refusal `malformed`; SwarmkeepError from `checkPlan`
 */
export function exportedRecord(exported: Uint8Array): KeyRecord {
  const record = decodeRecord(exported);
  if (!isEd25519Key(record.keys.ed25519)) throw malformed("record.ed25519", "is not a valid Ed25519 key");
  if (!isBlsKey(record.keys.bls)) throw malformed("record.bls", "is not a valid BLS key");
  const { kind, threshold } = record.plan;
  if (isEcdsa(kind)) CURVES[kind].points(record.keys.ecdsa as Uint8Array, threshold, "record.ecdsa");
  return record;
}

/**
 * Whether two records can be versions of the same key. The ledger check alone is not enough, because a forged record
 * can name another customer and so another directory.
 */
function isSameKey(one: KeyRecord, other: KeyRecord): boolean {
  const identity = ({ plan: { kind, keyId, customer }, keys }: KeyRecord): Buffer =>
    Buffer.concat([Buffer.from(kind), keyId, customer, publicKeysOf({ keys })]);
  return identity(one).equals(identity(other));
}

/**
 * Adds a key of another client, after a comparison with the ledger if the client has a mesh.
 * @param isProven whether the record is known to be genuine, so that the ledger need not list it yet
 * @throws SwarmkeepError `key-exists` for another key, or a newer version, under the name; `record-outdated`
 */
export async function addRecord(
  { folder, directory }: { readonly folder: KeyFolder; readonly directory?: Pick<DirectoryClient, "reader"> },
  name: string,
  record: KeyRecord,
  { created, isProven = false }: { readonly created?: number | undefined; readonly isProven?: boolean } = {},
): Promise<KeyRecord> {
  await directory?.reader.expectListed(record, !isProven);
  const before = await folder.find(name);
  const isNewer =
    before?.record !== undefined &&
    isSameKey(before.record, record) &&
    before.record.plan.version <= record.plan.version;
  // Do not rewrite an identical record, which would discard its pending and unfinished work.
  if (before?.record !== undefined && equalBytes(recordDigest(before.record), recordDigest(record))) return record;
  if (before === undefined || isNewer) {
    await folder.write(name, { record, pending: undefined, unfinished: undefined }, created);
    return record;
  }
  throw new SwarmkeepError(`there is another key, or a newer version, under the name ${name}`, {
    kind: "usage",
    code: "key-exists",
    advice: "Choose another name.",
    details: { name },
  });
}
