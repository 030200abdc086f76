/** Tightens a fleet, and asks the members whether it is tightened (docs/protocol/est.md, "Tightened fleets"). */
import { ifSupported } from "../base/compat/peer.js";
import { fromHex0x, toHex0x } from "../base/encoding/hex.js";
import { type Validators, askPatiently, gatherSwarmSignature } from "../ca/client/swarm-signature.js";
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
import { expectMembersAble } from "./compat/able-members.js";
import { type Delivery, deliverPatiently, whileTransient } from "./deliveries.js";

const ANSWER_MILLISECONDS = 3_000;

export interface TighteningState {
  /** Undefined if the members' answers do not decide it. */
  readonly isTightened: boolean | undefined;
  /** The accounts of the members that did not report the record. */
  readonly missed: readonly string[];
}

/**
 * Checks that t members know tightened fleets. Every quorum then has an honest one among them.
 * @throws SwarmkeepError `members-outdated`
 */
export function expectCanTighten(validators: Validators): Promise<void> {
  return expectMembersAble(validators, "tightened-fleets");
}

/** Asks all members. A fleet counts as tightened if t have its record, and as not tightened if more than n - t lack it. */
export async function tighteningOf(validators: Validators, fleetId: number): Promise<TighteningState> {
  const { members, quorum } = validators;
  const signal = AbortSignal.timeout(ANSWER_MILLISECONDS);
  const request = { method: "GET", path: `${CA_PATH.tightenedFleets}/${fleetId}`, signal } as const;
  const answers = await Promise.all(
    members.map((member) =>
      askPatiently(async () => ifSupported("tightening-state", validators.client(member).request(request)), signal)
        .then((answer) => answer !== undefined && decodeIsTightened(answer.body))
        .catch(() => undefined),
    ),
  );
  const count = (answer: boolean): number => answers.filter((one) => one === answer).length;
  return {
    isTightened: count(true) >= quorum.t ? true : count(false) > quorum.n - quorum.t ? false : undefined,
    missed: members.filter((_, i) => answers[i] !== true).map(({ account }) => toHex0x(account)),
  };
}

/**
 * Has the committee sign a fleet's record, and delivers it to the members.
 * @throws SwarmkeepError `members-outdated`, `not-registrar`, `too-few-parts`, `too-few-validators`
 */
export async function tightenFleet(
  ledger: MeshLedger,
  validators: Validators,
  wallet: Account,
  { fleetId, batches }: Fleet,
): Promise<readonly Delivery[]> {
  await expectCanTighten(validators);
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
