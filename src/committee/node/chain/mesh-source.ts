/**
 * Read access of a validator or holder to a mesh on the ledger: the endpoints of the mesh file, the current contracts,
 * and finality.
 */
import { isError } from "ethers";

import { toHex0x } from "../../../base/encoding/hex.js";
import { expectAnchor } from "../../../ledger/anchor-check.js";
import { type MeshAddresses, contractsAt } from "../../../ledger/contracts.js";
import type { Endpoint } from "../../../ledger/endpoint.js";
import { expectFitNodes } from "../../../ledger/node-check.js";
import { whenReachable } from "../../../ledger/when-reachable.js";
import { type MoveEvidence, type Places, placesOf } from "../../../ledger/places.js";
import { provenPlaces } from "../../../ledger/proven-places.js";
import { movesIn } from "../../../ledger/snapshot-making.js";
import { readSnapshotFile } from "../../../ledger/snapshot.js";
import { LedgerSource } from "../../../ledger/source.js";
import type { Logger } from "../../../base/runtime/log.js";
import type { MeshFile } from "../../../base/runtime/mesh-file.js";
import { SwarmkeepError } from "../../../base/statements/errors.js";
import type { HistoryMark } from "./history-mark.js";
import { groupOf } from "../../../ledger/endpoints/group.js";
import { LedgerError, isTransientLedgerError } from "../../../ledger/errors.js";

/** The anchor is created within about this many blocks after the first block of its mesh. */
const DEPLOYMENT_BLOCKS = 256;

/** The ledger of a mesh, and its contracts. */
export interface MeshSource {
  readonly source: LedgerSource;
  readonly places: Places;
}

/**
 * Connects to the ledger, and finds the mesh's current contracts.
 * @param snapshotPath the data folder's snapshot; moves recorded in it are not proven again from the node's history
 * @throws LedgerError `endpoints-disagree`, `too-few-endpoints`, `no-mesh`, `unfit-node`, `move-unproven`;
 *   SwarmkeepError `wrong-mesh`
 */
export async function openMeshSource(
  mesh: MeshFile,
  endpoints: readonly Endpoint[],
  snapshotPath?: string,
): Promise<MeshSource> {
  const group = groupOf(endpoints, mesh);
  await expectAnchor(group, mesh.anchor, mesh.deployedBlock);
  let moves: Promise<number> | undefined;
  const followed = { ...mesh, followedMoves: () => (moves ??= storedMoves(mesh, snapshotPath)) };
  const { first, finalityBlocks } = await readMesh(group, followed);
  await expectFitNodes([group], finalityBlocks);
  const source = new LedgerSource({ endpoints: [group], ownNode: mesh.ownNode, finalityBlocks });
  const name = { ...followed, meshId: toHex0x(mesh.meshId) };
  const places = await provenPlaces([{ addresses: first, move: undefined }], name, source, await source.finalised());
  return { source, places };
}

async function storedMoves({ chainId, anchor }: MeshFile, path: string | undefined): Promise<number> {
  // Treat a damaged snapshot as missing, so that every move has to be proven.
  const stored = path === undefined ? undefined : await readSnapshotFile(path).catch(() => undefined);
  if (stored === undefined) return 0;
  const { scope } = stored.snapshot;
  return scope.chainId === chainId && scope.anchor === anchor.toLowerCase() ? movesIn(stored.snapshot) : 0;
}

export interface FollowOptions {
  readonly signal: AbortSignal;
  readonly log: Logger;
  readonly onWait?: (error: unknown) => void;
  readonly snapshotPath?: string;
}

/**
 * Opens the mesh once an endpoint answers, and checks that its chain is the one that this data folder has followed.
 * @throws the errors of `openMeshSource` and `HistoryMark.check`; the signal's reason
 */
export function openFollowedMesh(
  mesh: MeshFile,
  endpoints: readonly Endpoint[],
  mark: HistoryMark,
  { signal, log, onWait, snapshotPath }: FollowOptions,
): Promise<MeshSource> {
  const open = async (): Promise<MeshSource> => {
    const opened = await openMeshSource(mesh, endpoints, snapshotPath);
    await mark.check(opened.source);
    return opened;
  };
  const waiting = (error: unknown): void => {
    log.warn({ error }, "waiting for the ledger");
    onWait?.(error);
  };
  return whenReachable(open, { signal, onWait: waiting, waitsFor: mayBeStarting });
}

/**
 * Returns whether an error may only mean that the node is still syncing. After a crash or disk loss, a node can lack
 * final blocks, state or the mesh's contracts.
 */
function mayBeStarting(error: unknown): boolean {
  // ethers reports a refused call with its own errors.
  if (!(error instanceof LedgerError)) return isError(error, "CALL_EXCEPTION") || isError(error, "UNKNOWN_ERROR");
  const { missing, head, deployedBlock } = error.details;
  if (error.code === "no-mesh") return head === undefined || Number(head) < Number(deployedBlock) + DEPLOYMENT_BLOCKS;
  return isTransientLedgerError(error) || error.code === "bad-proof" || missing === "finality" || missing === "proofs";
}

/** Returns the first contracts of the mesh and its finality rule. */
async function readMesh(
  { provider }: Endpoint,
  mesh: MeshFile & MoveEvidence,
): Promise<{ readonly first: MeshAddresses; readonly finalityBlocks: number }> {
  const { anchor, meshId } = mesh;
  const places = await placesOf(anchor, provider, mesh);
  const contract = contractsAt(places.current.addresses, provider).anchor;
  const found = await contract.meshId();
  if (found !== toHex0x(meshId)) {
    const expected = toHex0x(meshId);
    throw new SwarmkeepError(`the trust anchor at ${anchor} belongs to mesh ${found}, not to ${expected}`, {
      kind: "usage",
      code: "wrong-mesh",
      advice: "Use the mesh file of this ledger.",
      details: { anchor, found, expected },
    });
  }
  const { finalityBlocks } = await contract.parameters();
  return { first: places.first.addresses, finalityBlocks: Number(finalityBlocks) };
}
