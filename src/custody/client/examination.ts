/**
 * Examines custodians or candidates: asks each for its trust beacon (a signed status report), measures latency and
 * bandwidth, and looks its machine up on the ledger.
 */
import { seconds, systemClock } from "../../base/runtime/clock.js";
import { nativeSignatures } from "../../base/runtime/device-signatures.js";
import { SwarmkeepError } from "../../base/runtime/errors.js";
import { inParallel } from "../../base/runtime/in-parallel.js";
import { withLedger } from "../../committee/client/ledger.js";
import type { AttestationRequirement } from "../core/attested.js";
import { type TrustBeacon, decodeBeacon } from "../core/beacon.js";
import type { Target } from "../core/mandate.js";
import type { Access } from "./catching-up.js";
import type { CustodianClient } from "./custodian-client.js";
import { type Machine, expectCurrentPolicy, readMachines, uncheckedMachine } from "./machines.js";

/** Number of custodians that are queried concurrently. */
const AT_ONCE = 16;
/** Size of the download that measures a custodian's bandwidth. */
const SAMPLE_BYTES = 65_536;

interface Answer {
  readonly beacon: TrustBeacon;
  /** Whether this client may create keys there. */
  readonly isCustomer: boolean;
  /** Milliseconds. */
  readonly latency: number;
  /** Bytes per second. */
  readonly bandwidth: number;
}

interface Probed<T> {
  readonly target: T;
  readonly answer?: Answer;
  /** Why there is no valid answer. */
  readonly silence?: string;
}

export type Examined<T extends Target = Target> = Probed<T> & Machine;

export interface Examination<T extends Target = Target> {
  /** In the order of the request. */
  readonly custodians: readonly Examined<T>[];
  /** Why the ledger was not read, or why the requirement does not hold for any custodian. */
  readonly failure?: SwarmkeepError | undefined;
}

/** Reports failures of the ledger instead of throwing, since lists of custodians are most needed during an outage. */
export async function examine<T extends Target>(
  { folder, custodians: client }: Access,
  targets: readonly T[],
  requirement?: AttestationRequirement,
): Promise<Examination<T>> {
  const probed = await inParallel(targets, AT_ONCE, (target) => probe(client, target));
  const showing = probed.map(({ target, answer }) => ({ target, shown: answer?.beacon.attestation }));
  let machines = showing.map(uncheckedMachine);
  let failure = folder.ledger === undefined && requirement !== undefined ? noMesh() : undefined;
  if (folder.ledger !== undefined) {
    await withLedger(folder.ledger.mesh, async (ledger) => {
      machines = await readMachines(ledger, showing, requirement);
      if (requirement !== undefined) await expectCurrentPolicy(ledger, requirement);
    }).catch((error: unknown) => {
      failure = error instanceof SwarmkeepError ? error : callFailure(error);
    });
  }
  return { custodians: probed.map((one, i) => ({ ...one, ...(machines[i] as Machine) })), failure };
}

/** Records the bandwidth in the reputation store. */
async function probe<T extends Target>(client: CustodianClient, target: T): Promise<Probed<T>> {
  const { pin, endpoint } = target;
  // Each beacon must have a higher number than the previous one, which prevents replays.
  let after: number | undefined;
  const timed = async (padding: number) => {
    const start = performance.now();
    const { beacon: encoded, isCustomer } = await client.beacon({ pin, endpoint }, padding);
    const milliseconds = performance.now() - start;
    const beacon = decodeBeacon(encoded, pin, {
      signatures: nativeSignatures,
      nowSeconds: seconds(systemClock),
      after,
    });
    after = beacon.number;
    return { beacon, isCustomer, milliseconds };
  };
  try {
    // The first request opens the connection, so its time is not a latency.
    const { beacon, isCustomer } = await timed(0);
    const { milliseconds: latency } = await timed(0);
    const transfer = Math.max(1, (await timed(SAMPLE_BYTES)).milliseconds - latency);
    const bandwidth = Math.round((1_000 * SAMPLE_BYTES) / transfer);
    client.trust?.noteBandwidth(pin, bandwidth);
    return { target, answer: { beacon, isCustomer, latency, bandwidth } };
  } catch (error) {
    if (!(error instanceof Error)) throw error;
    return { target, silence: error.message };
  }
}

/** Converts the error of a contract call that a node has refused. @throws any other error */
function callFailure(error: unknown): SwarmkeepError {
  if (!(error instanceof Error) || !("shortMessage" in error)) throw error;
  return new SwarmkeepError(
    `the ledger did not return the state of the custodians' machines: ${String(error.shortMessage)}`,
    {
      kind: "network",
      code: "attestation-unchecked",
      advice: "Try again, and check the nodes in the client's mesh file if this lasts.",
      cause: error,
    },
  );
}

function noMesh(): SwarmkeepError {
  return new SwarmkeepError("this client has no mesh on whose ledger it could check the attestation of custodians", {
    kind: "usage",
    code: "attestation-unchecked",
    advice: "Run `swarmkeep keys init --mesh mesh.json`.",
  });
}
