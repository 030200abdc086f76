/**
 * Proves shard maps under the state root of a finalised block. A map's subject is either a whole fleet or a single
 * device.
 */
import { keccak256 } from "ethers";

import { LedgerError } from "../../ledger/errors.js";
import type { MeshReader } from "../../ledger/mesh-reader.js";
import type { VerifiedHeader } from "../../ledger/state-proof.js";
import { mappingSlot } from "../../ledger/storage-layout.js";
import type { MapFields, MapVersion } from "./shard-map-state.js";

/** Storage slots of the `ShardMap` contract. Slot 0, the mapping of used statements, is not needed here. */
const SHARD_SLOTS = {
  /** uint32 from bit 0: the newest version of a subject's map. */
  latest: (fleetId: bigint, subject: bigint): bigint => mappingSlot(subject, mappingSlot(fleetId, 1n)),
  /**
   * A version's three slots: the fields of `IShardMap.Map` that precede the root, packed from bit 0; the root; the
   * holder list's hash.
   */
  record: (fleetId: bigint, subject: bigint, version: bigint): readonly [bigint, bigint, bigint] => {
    const first = mappingSlot(version, mappingSlot(subject, mappingSlot(fleetId, 4n)));
    return [first, first + 1n, first + 2n];
  },
  /** A version's invalidation flag, a bool at bit 0. */
  invalidated: (fleetId: bigint, subject: bigint, version: bigint): bigint =>
    mappingSlot(version, mappingSlot(subject, mappingSlot(fleetId, 5n))),
} as const;

/**
 * Proves that the newest two versions of a shard map match the events, including changes of their validity, and that
 * no later version exists.
 * @param versions the versions of one subject, the newest last
 * @throws LedgerError `bad-proof`
 */
export async function proveShardMaps(
  reader: MeshReader,
  versions: readonly MapVersion[],
  block: VerifiedHeader,
): Promise<void> {
  const recent = versions.slice(-2);
  const [{ fleetId, subject } = { fleetId: 0n, subject: 0n }] = recent;
  const slots = recent.flatMap(({ map: { version } }) => [
    ...SHARD_SLOTS.record(fleetId, subject, version),
    SHARD_SLOTS.invalidated(fleetId, subject, version),
  ]);
  const words = await reader.storage("shards", [SHARD_SLOTS.latest(fleetId, subject), ...slots], block);
  const expected = recent.flatMap(({ map, holders, invalidated, isLeft = false }) =>
    isLeft
      ? [0n, 0n, 0n, 0n]
      : [shardMapWord(map), BigInt(map.root), BigInt(keccak256(holders)), invalidated ? 1n : 0n],
  );
  const latest = recent.at(-1)?.isLeft === true ? 0n : (recent.at(-1)?.map.version ?? 0n);
  const isSame = [latest, ...expected].every((word, i) => word === words[i]);
  if (isSame) return;
  const message = `the logs and the state of the shard map of fleet ${fleetId}, subject ${subject} differ`;
  throw new LedgerError("bad-proof", message, { fleetId, subject, blockNumber: block.number });
}

/** Packs a version's fields as the contract stores them in the first of its three storage slots. */
function shardMapWord(map: MapFields): bigint {
  const { version, scheme, threshold, shards, replicas, validFrom, validUntil, graceSeconds, rotationSeconds } = map;
  const fields = [
    [version, 32n],
    [scheme, 8n],
    [threshold, 8n],
    [shards, 8n],
    [replicas, 8n],
    [validFrom, 48n],
    [validUntil, 48n],
    [graceSeconds, 32n],
    [rotationSeconds, 32n],
  ] as const;
  return fields.reduceRight((word, [value, bits]) => (word << bits) | value, 0n);
}
