/**
 * Client of the attestation log contract: sets fleets' appraisal policies and proves that a record was logged. A batch
 * here is a set of attestation records whose Merkle root one transaction appends to the log.
 */
import { ZeroHash } from "ethers";

import { AttestationLog__factory } from "../../../typechain-types/factories/AttestationLog__factory.js";
import { fromHex0x, toHex0x } from "../../base/encoding/hex.js";
import { policyDigest } from "../evidence/policy.js";
import { attestationLeaf, batchRoot } from "../core/attestation-chain.js";
import type { AttestationRecord } from "../../ca/core/attestation-record.js";
import { chunks, equalBytes } from "../../base/crypto/bytes.js";
import {
  type FleetAppraisalPolicy,
  type LogBatch,
  type LogLocation,
  readBatches,
  readFleetAppraisalPolicy,
} from "../ledger/attestation-log.js";
import { INTERFACES } from "../../ledger/contracts.js";
import type { Receipt, TransactionSender } from "../../ledger/sender.js";
import { LedgerSource } from "../../ledger/source.js";
import type { VerifiedHeader } from "../../ledger/state-proof.js";
import { TickClock, tickAt, tickTime } from "../../ledger/ticks.js";
import type { MeshFile } from "../../base/runtime/mesh-file.js";
import { SwarmkeepError } from "../../base/runtime/errors.js";
import { domainSeparator } from "../../base/statements/eip712.js";
import { refused } from "../../base/statements/errors.js";
import { type MeshLedger, attestationLogOf, withLedger } from "../../committee/client/ledger.js";
import { isHistoryMissing } from "../../ledger/pruning.js";
import { AttestationLogState } from "../ledger/attestation-log-state.js";
import { type StateOptions, readMeshState } from "../../committee/client/mesh-state.js";
import { openEndpoints } from "../../ledger/endpoints/group.js";

export interface OpenLog extends LogLocation {
  readonly ledger: MeshLedger;
  readonly source: LedgerSource;
  /** The newest final block. */
  readonly block: VerifiedHeader;
}

/**
 * Connects to the ledger, and runs `work` with the attestation log as of the newest final block.
 * @throws SwarmkeepError `no-attestation-log`; LedgerError as `withLedger` and `LedgerSource.finalised`
 */
export async function withAttestationLog<T>(mesh: MeshFile, work: (log: OpenLog) => Promise<T>): Promise<T> {
  const address = attestationLogOf(mesh);
  const { chainId, meshId, ownNode } = mesh;
  return withLedger(mesh, async (ledger) => {
    const { finalityBlocks } = await ledger.contracts.anchor.parameters();
    const endpoints = [openEndpoints(mesh)];
    const source = new LedgerSource({ endpoints, ownNode, finalityBlocks: Number(finalityBlocks) });
    try {
      const separator = domainSeparator({ chainId, meshId, verifyingContract: fromHex0x(address) });
      return await work({ ledger, source, address, separator, block: await source.finalised() });
    } finally {
      source.close();
    }
  });
}

/** Checks that the fleet is registered on the ledger. @throws SwarmkeepError `unknown-fleet` */
export async function expectFleet({ fleets }: MeshLedger["contracts"], fleetId: number): Promise<void> {
  if ((await fleets.fleetOf(fleetId)).grantId !== 0n) return;
  throw new SwarmkeepError(`this mesh has no fleet ${fleetId}`, {
    kind: "usage",
    code: "unknown-fleet",
    advice:
      "Give --fleet a name from `swarmkeep fleet add`, or a number from `swarmkeep fleet list`. The explorer lists all fleets.",
    details: { fleet: fleetId },
  });
}

/**
 * Sets the appraisal policy of a fleet. An empty `encoded` removes the policy.
 * @returns undefined if the fleet has this policy already
 * @throws SwarmkeepError `unknown-fleet`; LedgerError `reverted` if the account is not the fleet's registrar
 */
export async function setAppraisalPolicy(
  { mesh, endpoint, contracts }: Pick<MeshLedger, "mesh" | "endpoint" | "contracts">,
  sender: TransactionSender,
  fleetId: number,
  encoded: Uint8Array,
): Promise<Receipt | undefined> {
  const to = attestationLogOf(mesh);
  await expectFleet(contracts, fleetId);
  const wanted = encoded.length === 0 ? new Uint8Array(32) : policyDigest(encoded);
  const { digest } = await AttestationLog__factory.connect(to, endpoint.provider).policyOf(fleetId);
  if (digest === toHex0x(wanted)) return undefined;
  const data = INTERFACES.attestations.encodeFunctionData("changePolicy", [fleetId, encoded]);
  return sender.send({ to, data, action: "set the appraisal policy" });
}

/**
 * Finds the log batch that contains an attestation record. Each batch's Merkle leaves (the hashes of its records) may
 * come from any member, since they are checked against the batch's root on the ledger.
 * @param fetchLeaves returns the first answer of a member that `read` accepts
 * @throws SwarmkeepError `not-logged`; LedgerError; errors of `fetchLeaves`
 */
export async function batchWith(
  log: OpenLog,
  record: AttestationRecord,
  payload: Uint8Array,
  fetchLeaves: <T>(number: number, read: (body: Uint8Array) => T) => Promise<T>,
): Promise<BatchLocation> {
  const leaf = attestationLeaf(payload);
  for (const batch of await batchesSince(log, record.issued)) {
    const isIn = await fetchLeaves(batch.number, (body) => {
      const leaves = chunks(body, leaf.length);
      if (leaves.length === 0 || !equalBytes(batchRoot(leaves), batch.root)) throw wrongLeaves(batch.number);
      return leaves.some((one) => equalBytes(one, leaf));
    });
    if (isIn) return batch;
  }
  throw refused(
    "not-logged",
    `the ledger has no batch with this record of device ${record.index}`,
    "Try again after the next batch: members make one with every scheduled revocation head.",
    { index: record.index },
  );
}

type BatchLocation = Pick<LogBatch, "number" | "blockNumber" | "root">;

/**
 * Returns the batches of attestation records that were logged in final blocks since `time`.
 *
 * If the node has pruned those blocks, returns all batches in the committee's snapshot and all later ones, newest
 * first. The order matters: members delete the leaves of old batches, so a search that began with the oldest batch
 * would fail before it reached the right one.
 */
async function batchesSince(log: OpenLog, time: number): Promise<readonly BatchLocation[]> {
  const { ledger, source, block } = log;
  try {
    return await readBatches(log, await blockAt(ledger, source, time, block), block);
  } catch (error) {
    const state = isHistoryMissing(error) ? await readMeshState(ledger, ATTESTATION_STATE) : undefined;
    if (state?.snapshotBlock === undefined) throw error;
    return batchesOfSnapshot(log, state.projection.stateOf(AttestationLogState), state.snapshotBlock);
  }
}

async function batchesOfSnapshot(
  log: OpenLog,
  book: AttestationLogState,
  last: number,
): Promise<readonly BatchLocation[]> {
  const { number: newest = 0n, head = ZeroHash } = book.newest ?? {};
  const later = await readBatches(
    log,
    { number: Number(newest), blockNumber: last, digest: fromHex0x(head) },
    log.block,
  );
  const known = book.batchesAfter(0n).map(({ number, blockNumber, root }) => {
    return { number: Number(number), blockNumber, root: fromHex0x(root) };
  });
  return [...known, ...later].toReversed();
}

export const ATTESTATION_STATE: StateOptions = { contracts: ["attestations"], parts: [AttestationLogState] };

/**
 * Returns a fleet's appraisal policy in the newest final block.
 * @throws SwarmkeepError `no-policy`, `unknown-fleet`; LedgerError
 */
export async function policyOfFleet(log: OpenLog, fleetId: number): Promise<FleetAppraisalPolicy> {
  const found = await readFleetAppraisalPolicy(log, BigInt(fleetId), log.block, (digest) => policyInState(log, digest));
  if (found !== undefined) return found;
  await expectFleet(log.ledger.contracts, fleetId);
  throw refused(
    "no-policy",
    `fleet ${fleetId} has no appraisal policy on the ledger`,
    "Its registrar sets one with `swarmkeep attest policy set`; a new policy appears once its block is final.",
    { fleet: fleetId },
  );
}

/**
 * Returns SHA-256 of the appraisal policy of the fleet in which the ledger has a device.
 * @throws SwarmkeepError `unknown-device`, `no-policy`; LedgerError
 */
export async function policyOfDevice(log: OpenLog, device: number): Promise<Uint8Array> {
  const { projection } = await readMeshState(log.ledger, ATTESTATION_STATE);
  const batch = projection.batchOf(BigInt(device));
  if (batch !== undefined) return (await policyOfFleet(log, Number(batch.fleetId))).digest;
  throw refused("unknown-device", `this mesh has no device ${device}`, "Check the index, and the mesh file.", {
    index: device,
  });
}

/**
 * Refuses a device that is revoked or held now, since its record may be from before a theft or a failed attestation.
 * @throws SwarmkeepError `revoked`, `on-hold`; LedgerError
 */
export async function expectNotExcluded({ ledger, address }: OpenLog, device: number): Promise<void> {
  if (await ledger.contracts.revocations.isRevoked(device)) {
    throw refused("revoked", `device ${device} is revoked or held`, "Do not trust the device.", { index: device });
  }
  if (!(await AttestationLog__factory.connect(address, ledger.endpoint.provider).isHeld(device))) return;
  throw refused(
    "on-hold",
    `device ${device} has failed an attestation, or missed its deadline`,
    "Do not trust the device until it has passed an attestation.",
    { index: device },
  );
}

/**
 * Looks up a fleet's current appraisal policy by its SHA-256 in the projection. Returns the encoded policy in hex.
 * @throws LedgerError
 */
async function policyInState({ ledger }: OpenLog, digest: string): Promise<string | undefined> {
  const { projection } = await readMeshState(ledger, ATTESTATION_STATE);
  return projection.stateOf(AttestationLogState).policyWith(digest)?.policy;
}

/** Returns the last block at or before the time of a revocation head. */
async function blockAt(
  { contracts, mesh }: MeshLedger,
  source: LedgerSource,
  time: number,
  final: VerifiedHeader,
): Promise<number> {
  const [start, { tickSeconds, headSeconds, headLifetimeSeconds }] = await Promise.all([
    contracts.anchor.start(),
    contracts.anchor.parameters(),
  ]);
  const parameters = {
    start: Number(start),
    tickSeconds: Number(tickSeconds),
    headSeconds: Number(headSeconds),
    headLifetimeSeconds: Number(headLifetimeSeconds),
  };
  const tick = Math.max(0, tickAt(parameters, time));
  // The attestation record can be newer than the newest final block. Start from that block in this case.
  if (tickTime(parameters, tick) >= final.timestamp) return final.number;
  const clock = new TickClock(parameters, mesh.deployedBlock, (number) => source.block(number));
  return clock.referenceBlock(tick, final);
}

function wrongLeaves(number: number): SwarmkeepError {
  return new SwarmkeepError(`the member's answer does not have the root of batch ${number} on the ledger`, {
    kind: "network",
    code: "bad-answer",
    advice: "Ask another member with --validator.",
    details: { number },
  });
}
