/** Finds the joint versions that seal for an owner's key. */
import { equalBytes } from "../../base/crypto/bytes.js";
import { fromHex0x } from "../../base/encoding/hex.js";
import { Refusal } from "../../base/encoding/refusal.js";
import type { MeshLedger } from "../../committee/client/ledger.js";
import { readMeshState, readWholeHistory } from "../../committee/client/mesh-state.js";
import { isHistoryMissing } from "../../ledger/pruning.js";
import { jointSettingsOf } from "../core/joint/settings.js";
import { type MapFields, ShardMapState } from "../ledger/shard-map-state.js";

export type OwnerVersions = {
  readonly fleetId: number;
  /** The versions for the key, in ascending order. */
  readonly versions: readonly number[];
  /** Whether the fleet's newest version is among them. */
  readonly isNewest: boolean;
  readonly newest: number;
  /** The oldest version that was compared. Nodes and snapshots may lack earlier ones. */
  readonly comparedFrom: number;
};

interface Posted {
  readonly map: MapFields;
  readonly holders: string;
}

/** Compares the key with every fleet that has shards. @throws LedgerError as `readMeshState` */
export async function ownerVersions(ledger: MeshLedger, owner: Uint8Array): Promise<OwnerVersions[]> {
  const options = { contracts: ["shards"], parts: [ShardMapState] } as const;
  // The state drops versions a month after their end, but their data still needs the key.
  const { projection, events } = await readWholeHistory(ledger, options).catch((error: unknown) =>
    isHistoryMissing(error) ? readMeshState(ledger, options) : Promise.reject(error),
  );
  const book = projection.stateOf(ShardMapState);
  return [...projection.fleets.keys()].flatMap((fleetId) => {
    const posted: Posted[] = [
      ...events.flatMap(({ name, args }) =>
        name === "MapRotated" && args.fleetId === fleetId && args.subject === 0n
          ? { map: args.terms, holders: args.holders }
          : [],
      ),
      ...book.versions(fleetId, 0n),
    ];
    const last = posted.at(-1);
    if (last === undefined) return [];
    const matching = posted.filter((one) => isFor(owner, one));
    return {
      fleetId: Number(fleetId),
      versions: numbersOf(matching),
      isNewest: matching.some(({ map }) => map.version === last.map.version && map.root === last.map.root),
      newest: Number(last.map.version),
      comparedFrom: numbersOf(posted)[0] as number,
    };
  });
}

function numbersOf(posted: readonly Posted[]): number[] {
  return [...new Set(posted.map(({ map }) => Number(map.version)))].sort((a, b) => a - b);
}

function isFor(owner: Uint8Array, { map, holders }: Posted): boolean {
  try {
    return equalBytes(jointSettingsOf(fromHex0x(map.root), fromHex0x(holders)).owner, owner);
  } catch (error) {
    if (error instanceof Refusal) return false;
    throw error;
  }
}
