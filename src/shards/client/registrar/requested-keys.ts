/**
 * The keys that devices have named in requests for their roots, in `shards/requested-FLEET.sealed`. Every version has
 * their sealed roots, so that a device may sleep after its request. The keys are public, but the file is sealed, since
 * a substituted key would get a root. A row is u64 device | u8 replaceable | u8 key type | key, padded to 33 bytes.
 */
import { join } from "node:path";

import type { DeviceKey } from "../../../base/encoding/cose-key.js";
import { readIfPresent } from "../../../base/runtime/atomic-file.js";
import { u64 } from "../../../base/runtime/kdf.js";
import type { Sealer } from "../../../base/runtime/sealed-file.js";
import { KEY_TYPE } from "../../../base/statements/cose.js";
import { MAXIMUM_KEY_BYTES } from "../../keys/fleet-key.js";

const ROW_LENGTH = 43;

export interface RequestedKey {
  readonly key: DeviceKey;
  /** Whether a request that only a certificate authenticates may name another key. */
  readonly isReplaceable: boolean;
}

interface Files {
  readonly sealer: Sealer;
  /** The registrar's folder `shards`. */
  readonly folder: string;
}

const pathOf = (folder: string, fleetId: number): string => join(folder, `requested-${fleetId}.sealed`);
const purposeOf = (fleetId: number): string => `requested keys of fleet ${fleetId}`;

/** Returns the keys by device. @throws SwarmkeepError `sealed-file-damaged` */
export async function readRequestedKeys(
  { sealer, folder }: Files,
  fleetId: number,
): Promise<Map<number, RequestedKey>> {
  const path = pathOf(folder, fleetId);
  const content = await readIfPresent(path, MAXIMUM_KEY_BYTES);
  const rows = Buffer.from(content === undefined ? [] : sealer.unseal(purposeOf(fleetId), content, path));
  const keys = new Map<number, RequestedKey>();
  for (let at = 0; at < rows.length; at += ROW_LENGTH) {
    const [type, length] = rows[at + 9] === KEY_TYPE.ed25519 ? [KEY_TYPE.ed25519, 32] : [KEY_TYPE.p256, 33];
    const key = { type, bytes: rows.subarray(at + 10, at + 10 + length) };
    keys.set(Number(rows.readBigUInt64BE(at)), { key, isReplaceable: rows[at + 8] === 1 });
  }
  return keys;
}

/** The caller holds the fleet's lock. */
export async function saveRequestedKeys(
  { sealer, folder }: Files,
  fleetId: number,
  keys: ReadonlyMap<number, RequestedKey>,
): Promise<void> {
  const rows = [...keys].map(([device, { key, isReplaceable }]) =>
    Buffer.concat([u64(device), Uint8Array.of(Number(isReplaceable), key.type), key.bytes], ROW_LENGTH),
  );
  await sealer.write(pathOf(folder, fleetId), purposeOf(fleetId), Buffer.concat(rows));
}

/** Lets a first-boot device name another key, once. The caller holds the fleet's lock. */
export async function allowNewKey(files: Files, fleetId: number, device: number): Promise<void> {
  const keys = await readRequestedKeys(files, fleetId);
  const known = keys.get(device);
  if (known !== undefined) await saveRequestedKeys(files, fleetId, keys.set(device, { ...known, isReplaceable: true }));
}
