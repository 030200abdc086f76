/**
 * The fleet key that a replaced master has passed on to its successor (docs/protocol/shards.md, section 11), in
 * `shards/carried-FLEET-NAME.sealed`. The file's name and the key's mask derive from the successor. So the file takes
 * effect at the moment when the master changes, and is useless without a master's token.
 */
import { join } from "node:path";

import { bytesToHex } from "@noble/hashes/utils.js";

import { hmac, u64, wipe } from "../../../base/runtime/kdf.js";
import type { Sealer } from "../../../base/runtime/sealed-file.js";
import { TAG } from "../../../base/statements/tags.js";
import type { MeshLedger } from "../../../committee/client/ledger.js";
import type { MapName } from "../../core/messages.js";
import type { KeySource } from "../../keys/derivation.js";
import { masterPart } from "../../keys/fleet-key.js";

interface MasterFiles {
  readonly sealer: Sealer;
  /** The registrar's folder `shards`. */
  readonly folder: string;
  readonly source: KeySource;
}

export type GeneratorFiles = MasterFiles & { readonly ledger: MeshLedger };
type Access = MasterFiles & { readonly meshId: Uint8Array };

export interface CarriedKey {
  readonly key: Uint8Array;
  /** The first version that depends on no secret from before the replacement; 0 if there was no replacement. */
  readonly firstVersion: number;
}

const purposeOf = (fleetId: number): string => `carried key of fleet ${fleetId}`;

function pathOf(folder: string, fleetId: number, part: Uint8Array): string {
  const name = bytesToHex(hmac(part, TAG.carriedKey, Uint8Array.of(0)).subarray(0, 8));
  return join(folder, `carried-${fleetId}-${name}.sealed`);
}

function masked(key: Uint8Array, part: Uint8Array): Uint8Array {
  const result = hmac(part, TAG.carriedKey, Uint8Array.of(1));
  for (const [i, byte] of result.entries()) result[i] = byte ^ (key[i] as number);
  return result;
}

/** Returns a fleet's key, which the caller erases: the carried one, or else that of the master itself. */
export async function fleetKeyOf({ sealer, folder, source, meshId }: Access, fleetId: number): Promise<CarriedKey> {
  const part = await masterPart(source, meshId, fleetId);
  const stored = await sealer.readIfPresent(pathOf(folder, fleetId, part), purposeOf(fleetId));
  if (stored === undefined) return { key: part, firstVersion: 0 };
  const firstVersion = Number(Buffer.from(stored.subarray(0, 8)).readBigUInt64BE());
  const key = masked(stored.subarray(8), part);
  wipe(part, stored);
  return { key, firstVersion };
}

/** @param successor has the new master as its source */
export async function carryKey(successor: Access, fleetId: number, { key, firstVersion }: CarriedKey): Promise<void> {
  const { sealer, folder, source, meshId } = successor;
  const part = await masterPart(source, meshId, fleetId);
  const content = Buffer.concat([u64(firstVersion), masked(key, part)]);
  await sealer.write(pathOf(folder, fleetId, part), purposeOf(fleetId), content).finally(() => wipe(part, content));
}

/** Returns `CarriedKey.firstVersion`. */
export async function firstVersionOf(files: GeneratorFiles | Access, fleetId: number): Promise<number> {
  const meshId = "meshId" in files ? files.meshId : files.ledger.mesh.meshId;
  const { key, firstVersion } = await fleetKeyOf({ ...files, meshId }, fleetId);
  wipe(key);
  return firstVersion;
}

/** Returns whether a version was begun before the master was replaced. */
export async function isOfFormerMaster(
  files: GeneratorFiles | Access,
  { fleetId, version }: Omit<MapName, "subject">,
): Promise<boolean> {
  return version < (await firstVersionOf(files, fleetId));
}
