/** Tightens a fleet, and asks the members whether it is tightened (docs/protocol/est.md, "Tightened fleets"). */
import { fromHex0x, toHex0x } from "../base/encoding/hex.js";
import { inParallel } from "../base/runtime/in-parallel.js";
import { type Validators, askPatiently, gatherSwarmSignature, openValidators } from "../ca/client/swarm-signature.js";
import { CA_PATH } from "../ca/core/paths.js";
import {
  decodeIsTightened,
  encodeTightening,
  encodeTighteningRequest,
  tighteningDigest,
} from "../ca/core/tightening.js";
import type { MeshLedger } from "../committee/client/ledger.js";
import { decodePartialAnswer } from "../committee/core/api.js";
import { type Account, signAsAccount } from "../ledger/account.js";
import type { Batch, Fleet } from "../ledger/projection.js";
import { type Delivery, deliverPatiently, whileTransient } from "./deliveries.js";
import { permitsCsr } from "./fleet-policy.js";
import type { FleetPolicy } from "./registrar.js";

const ANSWER_MILLISECONDS = 3_000;
const FLEETS_AT_ONCE = 8;

export interface TighteningState {
  /** Undefined if the members' answers do not decide it. */
  readonly isTightened: boolean | undefined;
  /** The accounts of the members that did not report the record. */
  readonly missed: readonly string[];
}

/** Asks all members. A fleet counts as tightened if t have its record, and as not tightened if more than n - t lack it. */
export async function tighteningOf(validators: Validators, fleetId: number): Promise<TighteningState> {
  const { members, quorum } = validators;
  const signal = AbortSignal.timeout(ANSWER_MILLISECONDS);
  const request = { method: "GET", path: `${CA_PATH.tightenedFleets}/${fleetId}`, signal } as const;
  const answers = await Promise.all(
    members.map((member) =>
      askPatiently(async () => validators.client(member).request(request), signal)
        .then((answer) => decodeIsTightened(answer.body))
        .catch(() => undefined),
    ),
  );
  const count = (answer: boolean): number => answers.filter((one) => one === answer).length;
  return {
    isTightened: count(true) >= quorum.t ? true : count(false) > quorum.n - quorum.t ? false : undefined,
    missed: members.filter((_, i) => answers[i] !== true).map(({ account }) => toHex0x(account)),
  };
}

/** Returns `isTightened` by fleet, for reports that must not fail while the committee is away. */
export async function tighteningsOf(
  ledger: MeshLedger,
  fleets: readonly number[],
): Promise<ReadonlyMap<number, boolean | undefined>> {
  const states = new Map<number, boolean | undefined>();
  const validators = fleets.length === 0 ? undefined : await openValidators(ledger).catch(() => undefined);
  if (validators === undefined) return states;
  await inParallel(fleets, FLEETS_AT_ONCE, async (fleet) => {
    states.set(fleet, (await tighteningOf(validators, fleet)).isTightened);
  }).finally(() => validators.close());
  return states;
}

/** Describes the greatest risk that tightening removes from a fleet with this policy. */
export function untightenedRisk(policy: Pick<FleetPolicy, "joinMethods">): string {
  return permitsCsr(policy)
    ? "one dishonest validator can take over a device whose TLS connection it answers"
    : "the registrar's key alone can enrol another key for a device of any batch";
}

/**
 * Has the committee sign a fleet's record, and delivers it to the members.
 * @throws SwarmkeepError `not-registrar`, `too-few-parts`, `too-few-validators`
 */
export async function tightenFleet(
  ledger: MeshLedger,
  validators: Validators,
  wallet: Account,
  { fleetId, batches }: Fleet,
): Promise<readonly Delivery[]> {
  const fleet = { fleetId: Number(fleetId), manifestRoot: fromHex0x((batches[0] as Batch).manifestRoot) };
  const digest = tighteningDigest(ledger.separator("fleets"), fleet);
  const body = encodeTighteningRequest({ ...fleet, signature: await signAsAccount(wallet, digest) });
  const signature = await gatherSwarmSignature(validators, digest, async (client, signal) => {
    const ask = () => client.request({ method: "POST", path: CA_PATH.tighten, body, signal });
    return decodePartialAnswer((await whileTransient(ask, signal)).body);
  });
  const record = encodeTightening({ ...fleet, generation: validators.trust.generation, signature });
  return deliverPatiently(ledger, validators, CA_PATH.tightenedFleets, record, "tightening");
}
