/**
 * Read access of a validator or holder to a mesh on the ledger: the endpoints of the mesh file, the current contracts,
 * and finality.
 */
import { toHex0x } from "../../../base/encoding/hex.js";
import { expectAnchor } from "../../../base/ledger/anchor-check.js";
import { type MeshAddresses, contractsAt } from "../../../base/ledger/contracts.js";
import { Endpoint } from "../../../base/ledger/endpoint.js";
import { LedgerError } from "../../../base/ledger/errors.js";
import { expectFitNodes } from "../../../base/ledger/node-check.js";
import { whenReachable } from "../../../base/ledger/when-reachable.js";
import { type MoveEvidence, type Places, placesOf } from "../../../base/ledger/places.js";
import { provenPlaces } from "../../../base/ledger/proven-places.js";
import { movesIn } from "../../../base/ledger/snapshot-making.js";
import { readSnapshotFile } from "../../../base/ledger/snapshot.js";
import { LedgerSource } from "../../../base/ledger/source.js";
import type { Logger } from "../../../base/runtime/log.js";
import type { MeshFile } from "../../../base/runtime/mesh-file.js";
import { SwarmkeepError } from "../../../base/statements/errors.js";
import type { HistoryMark } from "./history-mark.js";

/** @throws SwarmkeepError `too-few-endpoints` */
export function openEndpoints(mesh: MeshFile): readonly [Endpoint, ...Endpoint[]] {
  // Most nodes offer subscriptions at the same address; others are polled for new blocks.
  const [first, ...others] = mesh.rpc.map(
    (url) => new Endpoint({ url, webSocketUrl: url.replace(/^http/, "ws"), chainId: mesh.chainId }),
  );
  if (first !== undefined) return [first, ...others];
  throw new SwarmkeepError("the mesh file contains no RPC endpoint", {
    kind: "usage",
    code: "too-few-endpoints",
    advice: "Add the address of a node to `rpc`.",
  });
}

/** The ledger of a mesh, and its contracts. */
export interface MeshSource {
  readonly source: LedgerSource;
  readonly places: Places;
}

/**
 * @param snapshotPath the data folder's snapshot, whose moves need no proof from the node's history
 * @throws LedgerError `endpoints-disagree`, `too-few-endpoints`, `no-mesh`, `unfit-node`, `move-unproven`;
 * SwarmkeepError `wrong-mesh`
 */
export async function openMeshSource(
  mesh: MeshFile,
  endpoints: readonly Endpoint[],
  snapshotPath?: string,
): Promise<MeshSource> {
  await Promise.all(endpoints.map((endpoint) => expectAnchor(endpoint, mesh.anchor, mesh.deployedBlock)));
  let moves: Promise<number> | undefined;
  const followed = { ...mesh, followedMoves: () => (moves ??= storedMoves(mesh, snapshotPath)) };
  const { first, finalityBlocks } = await agreedMesh(endpoints, followed);
  await expectFitNodes(endpoints, finalityBlocks);
  const source = new LedgerSource({ endpoints, ownNode: mesh.ownNode, finalityBlocks });
  const name = { ...followed, meshId: toHex0x(mesh.meshId) };
  const places = await provenPlaces([{ addresses: first, move: undefined }], name, source, await source.finalised());
  return { source, places };
}

async function storedMoves({ chainId, anchor }: MeshFile, path: string | undefined): Promise<number> {
  // A damaged file confirms no move.
  const stored = path === undefined ? undefined : await readSnapshotFile(path).catch(() => undefined);
  if (stored === undefined) return 0;
  const { scope } = stored.snapshot;
  return scope.chainId === chainId && scope.anchor === anchor.toLowerCase() ? movesIn(stored.snapshot) : 0;
}

interface FollowOptions {
  readonly signal: AbortSignal;
  readonly log: Logger;
  readonly onWait?: () => void;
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
    onWait?.();
  };
  return whenReachable(open, { signal, onWait: waiting });
}

/** Returns the first contracts of the mesh and its finality rule, on which all endpoints have to agree. */
async function agreedMesh(
  endpoints: readonly Endpoint[],
  mesh: MeshFile & MoveEvidence,
): Promise<{ readonly first: MeshAddresses; readonly finalityBlocks: number }> {
  const { anchor, meshId } = mesh;
  const answers = await Promise.all(
    endpoints.map(async ({ provider }) => {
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
    }),
  );
  const [answer, ...others] = answers;
  if (answer === undefined || others.some((other) => JSON.stringify(other) !== JSON.stringify(answer))) {
    throw new LedgerError(
      "endpoints-disagree",
      `the ledger endpoints return different contracts for the anchor ${anchor}`,
    );
  }
  return answer;
}
