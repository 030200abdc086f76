/** History of a mesh's rotations from the ledger: beacons, weights, and the inputs of the weights at the time. */
import { fromHex0x } from "../../base/encoding/hex.js";
import { blsPublicKey, signatureBytes } from "../../ledger/points.js";
import type { Projection } from "../../ledger/projection.js";
import type { BeaconChain, KeyPeriod } from "../../committee/core/beacon-chain.js";
import type { DrawCandidate, DrawInputs } from "../../committee/core/draw-explanation.js";
import { SwarmkeepError } from "../../base/runtime/errors.js";
import type { MeshLedger } from "../../committee/client/ledger.js";
import {
  type MeshState,
  type StateOptions,
  readMeshState,
  readWholeHistory,
} from "../../committee/client/mesh-state.js";

const ROTATION: StateOptions = {
  contracts: ["registry", "ceremony", "groupKeys", "revocations", "rotation", "measurement", "reputation", "rewards"],
};

/** Reads the present state, with the newest epochs if it comes from a snapshot. @throws LedgerError */
export async function readRotationState(ledger: MeshLedger): Promise<MeshState> {
  return readMeshState(ledger, ROTATION);
}

/** Reads all epochs. @throws LedgerError `history-missing` unless the node has all events of the mesh */
export async function readRotationHistory(ledger: MeshLedger): Promise<Projection> {
  return (await readWholeHistory(ledger, ROTATION)).projection;
}

/** Reads the inputs of a draw: from the present state if it still has them. @throws as `drawInputsOf` and `readRotationHistory` */
export async function readDraw(ledger: MeshLedger, epoch: bigint): Promise<DrawInputs> {
  const { projection, snapshotBlock } = await readRotationState(ledger);
  const [oldest = 0n] = projection.rotation.turns.keys();
  const isKept = snapshotBlock === undefined || epoch >= oldest;
  return drawInputsOf(isKept ? projection : await readRotationHistory(ledger), epoch);
}

/** Returns the chain of beacons with the keys that signed them. */
export function beaconChainOf(ledger: MeshLedger, projection: Projection): BeaconChain {
  const keys: KeyPeriod[] = projection.offices().map(({ epoch, blsKey }) => ({
    fromEpoch: epoch,
    blsKey: blsPublicKey(blsKey),
  }));
  return {
    chainId: ledger.mesh.chainId,
    meshId: ledger.mesh.meshId,
    rotation: fromHex0x(ledger.addresses.rotation),
    keys: keys.filter((key, i) => i === 0 || !sameKey(key, keys[i - 1] as KeyPeriod)),
    links: [...projection.rotation.turns.values()].flatMap(({ epoch, blockNumber, prevrandao, beacon }) =>
      beacon === undefined
        ? []
        : [
            {
              epoch,
              blockNumber,
              prevrandao: fromHex0x(prevrandao),
              previous: fromHex0x(beacon.previous),
              rotation: fromHex0x(ledger.places.at(beacon.postedIn).addresses.rotation),
              signature: signatureBytes(beacon.signature),
              value: fromHex0x(beacon.value),
            },
          ],
    ),
  };
}

function sameKey(a: KeyPeriod, b: KeyPeriod): boolean {
  return Buffer.from(a.blsKey).equals(b.blsKey);
}

/** Returns all inputs of an epoch's draw. @throws SwarmkeepError `no-draw` */
export function drawInputsOf(projection: Projection, epoch: bigint): DrawInputs {
  const turn = projection.rotation.turns.get(epoch);
  if (turn?.beacon === undefined) {
    const known = [...projection.rotation.turns.values()].filter(({ beacon }) => beacon !== undefined);
    const range = known.length === 0 ? "none" : `${known[0]?.epoch} to ${known.at(-1)?.epoch}`;
    throw new SwarmkeepError(`the committee of epoch ${epoch} was not drawn`, {
      kind: "usage",
      code: "no-draw",
      advice: `Draws were made for epochs ${range}; the first committee is that of the genesis, without a draw.`,
      details: { epoch: String(epoch) },
    });
  }
  const offices = projection.offices();
  const office = offices.find((one) => one.epoch === epoch);
  // A re-key, a recovery and the previous committee's return after a failed probation also begin an epoch, without a
  // draw.
  const started = office && projection.ceremonies.get(office.ceremony)?.[0];
  const isResharing = started?.name === "CeremonyStarted" && started.args.kind === 1n;
  const isOfTurn = isResharing && offices.find(({ ceremony }) => ceremony === office?.ceremony) === office;
  const candidates = projection.membersAt(turn.frozenIn).slice(0, turn.candidates);
  return {
    epoch,
    beacon: fromHex0x(turn.beacon.value),
    seats: turn.seats,
    weights: turn.weights,
    committee: isOfTurn ? office?.committee : undefined,
    isDisplaced: office !== undefined && !isOfTurn,
    candidates: candidates.map((member, rank): DrawCandidate => ({
      account: member.account,
      weighedBy: turn.weighedBy[rank],
      barred: projection.barOf(member, turn.frozenIn),
    })),
  };
}
