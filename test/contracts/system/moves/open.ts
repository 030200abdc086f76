/** Calls that any account may send. */
import { id } from "ethers";

import type { IFleetRegistry } from "../../../../typechain-types/interfaces/IFleetRegistry.js";
import type { Actor, Moves } from "../actor.js";
import { ABIS, type Place } from "../place.js";
import { STAKE } from "../world.js";
import { DEVICES, SCOPE } from "./registrar.js";
import { CERTIFICATE } from "./root.js";

const newestRequest = async ({ place }: Actor) => (await place.recovery.standing()).number;
const term = async ({ place: { groupKeys } }: Actor) =>
  [await groupKeys.epoch(), [...(await groupKeys.committee())]] as [bigint, string[]];

async function batchesOf({ world }: Actor, place: Place): Promise<IFleetRegistry.BatchStruct[]> {
  const logs = await world.chain.connection.ethers.provider.getLogs({
    address: place.fleets,
    topics: ABIS.fleets.encodeFilterTopics("BatchAppended", []),
    fromBlock: 0,
  });
  return logs.map((log) => ABIS.fleets.parseLog(log)?.args.toObject() as IFleetRegistry.BatchStruct);
}

/** Calls that copy from the predecessor. */
export const COPYING_MOVES = {
  "anchor.permitCopy": (a) => a.place.anchor.permitCopy.populateTransaction(),
  "registry.adopt": (a) => a.place.registry.adopt.populateTransaction(a.mostly(1_000, 1)),
  "registry.adoptAgain": (a) => a.place.registry.adoptAgain.populateTransaction(a.world.accounts),
  "fleets.adoptGrants": (a) => a.place.fleets.adoptGrants.populateTransaction(a.mostly(1_000, 1)),
  async "fleets.adoptBatches"(a) {
    const { end } = await a.place.fleets.adoption();
    const batches = (await batchesOf(a, a.place.from ?? a.place)).filter(({ base }) => BigInt(base) < end);
    return a.place.fleets.adoptBatches.populateTransaction(batches);
  },
  "revocations.adopt": (a) => a.place.revocations.adopt.populateTransaction(0, a.mostly(1_000, 1)),
  "revocations.revokeUncopied": (a) => a.place.revocations.revokeUncopied.populateTransaction(100),
  async "shards.adopt"({ place }) {
    const subjects = [];
    for (const subject of [0n, ...DEVICES.map((index) => index + 1n)]) {
      if ((await (place.from ?? place).shards.latestVersion(1, subject)) !== 0n) subjects.push(subject);
    }
    return place.shards.adopt.populateTransaction(1, subjects);
  },
  "shards.adoptLimits": (a) => a.place.shards.adoptLimits.populateTransaction(1, [id(SCOPE)], DEVICES),
} satisfies Moves;

export const OPEN_MOVES = {
  ...COPYING_MOVES,
  "anchor.completeRootReplacement": (a) => a.place.anchor.completeRootReplacement.populateTransaction(CERTIFICATE),
  "attestations.undoStolenDecisions": (a) => a.place.attestations.undoStolenDecisions.populateTransaction(),
  "groupKeys.revertOffice": (a) => a.place.groupKeys.revertOffice.populateTransaction(),
  "ceremony.startKeyGeneration": (a) => a.place.ceremony.startKeyGeneration.populateTransaction(),
  "ceremony.startResharing": (a) => a.place.ceremony.startResharing.populateTransaction(),
  "ceremony.advance": async (a) => a.place.ceremony.advance.populateTransaction(await a.place.ceremony.current()),
  "recovery.beginRecovery": async (a) => a.place.recovery.beginRecovery.populateTransaction(await newestRequest(a)),
  "recovery.startRecovery": async (a) => a.place.recovery.startRecovery.populateTransaction(await newestRequest(a)),
  async "rotation.refresh"(a) {
    const ranks = Array.from({ length: Number(await a.place.registry.candidateCount()) }, (_, rank) => rank);
    return a.place.rotation.refresh.populateTransaction(ranks.filter(() => a.mostly(true, false)));
  },
  "rotation.freeze": (a) => a.place.rotation.freeze.populateTransaction(),
  "measurement.settle": async (a) => a.place.measurement.settle.populateTransaction(...(await term(a))),
  "reputation.credit": async (a) => a.place.reputation.credit.populateTransaction(...(await term(a))),
  "rewards.allot": async (a) => a.place.rewards.allot.populateTransaction(...(await term(a))),
  "rewards.close": (a) => a.place.rewards.close.populateTransaction(),
  "rewards.payIn": (a) => a.place.rewards.payIn.populateTransaction(1, { value: STAKE / 7n }),
} satisfies Moves;
