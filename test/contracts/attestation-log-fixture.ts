/** Statements of the swarm for an AttestationLog. */
import { getBytes, hexlify } from "ethers";

import { enforceCall } from "../../src/attestation/ledger/attestation-holds.js";
import { DeadlineTable } from "../../src/attestation/core/attestation-deadlines.js";
import type { AttestationLog } from "../../typechain-types/index.js";
import { type Connection, type Mesh, word } from "./mesh.js";
import { withFleet } from "./shard-map-fixture.js";

export interface LoggedBatch {
  readonly number: bigint;
  readonly previousHead: string;
  readonly root: string;
  readonly records: bigint;
  readonly deadlines: string;
  readonly policyBlock: bigint;
}

/** The first batch; `rest` replaces parts of it. */
export function loggedBatch(rest: Partial<LoggedBatch> = {}): LoggedBatch {
  return {
    number: 1n,
    previousHead: word(0),
    root: word(1),
    records: 3n,
    deadlines: word(5),
    policyBlock: 7n,
    ...rest,
  };
}

export async function deployLog(mesh: Mesh): Promise<AttestationLog> {
  return mesh.on.ethers.deployContract("AttestationLog", [mesh.anchor]) as unknown as Promise<AttestationLog>;
}

/** A log beside a mesh whose registrar has fleet 1. */
export async function withLog(on: Connection): Promise<{ mesh: Mesh; log: AttestationLog }> {
  const mesh = await withFleet(on);
  return { mesh, log: await deployLog(mesh) };
}

function valuesOf({ previousHead, root, deadlines, ...rest }: LoggedBatch) {
  return { ...rest, previousHead: getBytes(previousHead), root: getBytes(root), deadlines: getBytes(deadlines) };
}

/** The head after a batch. */
export async function headOf(mesh: Mesh, log: AttestationLog, batch: LoggedBatch): Promise<Uint8Array> {
  return mesh.digest(log, "AttestationBatch", valuesOf(batch));
}

/** @param signer the mesh whose group key signs */
export async function signBatch(signer: Mesh, log: AttestationLog, batch: LoggedBatch) {
  return signer.swarmSign(log, "AttestationBatch", valuesOf(batch));
}

/** Sends a batch from an account without a role. */
export async function append(mesh: Mesh, log: AttestationLog, batch: LoggedBatch, signed = batch) {
  const { number, previousHead, root, records, deadlines, policyBlock } = batch;
  const signature = await signBatch(mesh, log, signed);
  return log.connect(mesh.stranger).append(number, previousHead, root, records, deadlines, policyBlock, signature);
}

/** Appends a batch with the root of these deadlines. */
export async function logDeadlines(mesh: Mesh, log: AttestationLog, { root }: DeadlineTable): Promise<void> {
  const { number, digest } = await log.head();
  await append(mesh, log, loggedBatch({ number: number + 1n, previousHead: digest, deadlines: hexlify(root) }));
}

/** Enforces deadlines from an account without a role. */
export function enforce(mesh: Mesh, log: AttestationLog, table: DeadlineTable, words = table.words) {
  return mesh.stranger.sendTransaction({
    to: log.target,
    data: enforceCall(
      table,
      words.map((word) => ({ word })),
    ),
  });
}

/** A table in which all devices of fleet 1 have a deadline, and the first one of each word has missed it. */
export function fullTable(words: number, now: number): DeadlineTable {
  const beats = Array.from({ length: 256 * words }, (_, index) => ({
    index,
    fleetId: 1,
    term: 1,
    issued: now,
    deadline: index % 256 === 0 ? now : now + 86_399,
  }));
  return new DeadlineTable().after(beats);
}
