/** A version with one device on the ledger, and that device's one-time signature. */
import { getBytes, hexlify } from "ethers";

import { hmac } from "../../../src/base/runtime/kdf.js";
import { type KeySource, deviceRoot } from "../../../src/shards/keys/derivation.js";
import { EntryTree, decodeEntry, encodePlacedEntry, entryLeaf } from "../../../src/shards/keys/entry.js";
import { generateDevice } from "../../../src/shards/keys/generate.js";
import { type OneTimeSignature, messageDigest, signOnce } from "../../../src/shards/keys/one-time-keys.js";
import { withSeed } from "../../../src/shards/keys/reconstruct.js";
import { SCHEME } from "../../../src/shards/keys/splitting.js";
import { KEY_TYPE } from "../../../src/base/statements/cose.js";
import type { Mesh } from "../../contracts/mesh.js";
import { BATCH, HOLDERS, mapOf } from "../../contracts/shard-map-fixture.js";

export const MESSAGE = "release 7";
export const DIGEST = await messageDigest([Buffer.from(MESSAGE)]);
export const DEVICE = 7;

const source: KeySource = { mac: (message) => hmac(new Uint8Array(32), message), close: () => undefined };

export interface Posting {
  readonly version: number;
  readonly fleetId?: number;
  /** Whether the map is the device's own instead of its fleet's. */
  readonly isOwn?: boolean;
}

export async function postSigningDevice(
  mesh: Mesh,
  { version, fleetId = 1, isOwn = false }: Posting,
): Promise<OneTimeSignature> {
  const context = { meshId: getBytes(mesh.meshId), device: DEVICE, version };
  const sharing = { scheme: SCHEME.shamir, threshold: 3, shards: 5 };
  const oneTime = { count: 2, type: KEY_TYPE.ed25519 };
  const { entry, shards } = await generateDevice(context, { source, chain: new Uint8Array(32), sharing, oneTime });
  const tree = new EntryTree(entryLeaf(entry));
  const placed = encodePlacedEntry({ entry, position: 0, count: 1, path: tree.path(0) });
  const validFrom = await mesh.on.networkHelpers.time.latest();
  const map = mapOf({ version, validFrom, validUntil: validFrom + 30 * 86_400, root: hexlify(tree.root()) });
  const contract = mesh.shards.connect(mesh.registrar);
  await (isOwn ? contract.rotateDevice(BATCH, DEVICE, map, HOLDERS) : contract.rotate(fleetId, map, HOLDERS));
  const fetched = { placed, entry: decodeEntry(entry), sealed: new Map(shards.map(({ bytes }, i) => [i, bytes])) };
  const root = await deviceRoot(source, context.meshId, DEVICE);
  return withSeed(root, context, fetched, (seed) => ({ ...signOnce(seed, 0, 2, oneTime.type, DIGEST), entry: placed }));
}
