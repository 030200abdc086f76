/** What members do without a decision: they take part in ceremonies, post heads, and watch for hostile requests. */
import { Phase } from "../ceremony-fixture.js";
import { act } from "./act.js";
import { Kind, ceremonyAt, hasSeat } from "./moves/ceremony.js";
import type { Place } from "./place.js";
import type { Party, World } from "./world.js";

export const isRunning = (phase: bigint): boolean => phase !== Phase.None && phase < Phase.Active;

/** Does what the present phase of a ceremony asks of a party's seats. */
export async function takePart(world: World, party: Party, place: Place): Promise<void> {
  const { status, receivers, dealers } = await ceremonyAt(place);
  // The adversary does not obstruct a ceremony that it controls.
  const isObstructing = party === world.adversary && !world.hasThreshold(party, receivers);
  const conduct = isObstructing ? world.conduct : "cooperates";
  const due = (accounts: readonly string[], done: bigint) =>
    accounts.filter((one, i) => party.validators.includes(one) && !hasSeat(done, i + 1) && !world.offline.has(one));

  if (status.phase === Phase.Accept && conduct !== "stays absent") {
    for (const from of due(receivers, status.accepted)) await act(world, party, place, "ceremony.accept", { from });
  } else if (status.phase === Phase.Deal && conduct !== "does not deal") {
    const hasShares = party === world.adversary || (await world.groupKeyAt(place))?.holders.has(party);
    if (status.kind === Kind.Resharing && !hasShares) return;
    for (const from of due(dealers, status.dealt)) await act(world, party, place, "ceremony.deal", { from });
  } else if ((status.phase === Phase.Complain || status.phase === Phase.Acknowledge) && conduct !== "stays silent") {
    const isWrong = conduct === "acknowledges wrongly";
    for (const from of due(receivers, status.acknowledged)) {
      await act(world, party, place, "ceremony.acknowledge", { from, isWrong });
    }
  }
}

/** Cancels a request for a recovery that names accounts of the adversary. */
async function cancelHostileRequest(world: World): Promise<void> {
  const { honest, home } = world;
  const { stage, isCompromised } = await home.recovery.standing();
  if (stage !== Stage.Requested || isCompromised || (await isRequestOf(honest, home))) return;
  await act(world, honest, home, "recovery.cancelRecovery");
}

export const Stage = { None: 0n, Requested: 1n, Cancelled: 2n, Begun: 3n } as const;

async function isRequestOf(party: Party, { recovery }: Place): Promise<boolean> {
  return (await recovery.members()).every((account) => party.validators.includes(account));
}

/** Lets time pass. The honest members first do their duties, undisturbed, as they would within that time. */
export async function wait(world: World, seconds: number): Promise<void> {
  const { chain, honest, home } = world;
  const end = chain.now + Math.max(seconds, 0);
  await world.undisturbed(async () => {
    if (world.isIdle) return;
    await takePart(world, honest, home);
    await cancelHostileRequest(world);
    if (world.offline.size > 0 || !(await home.groupKeys.inProbation()) || !(await world.canSign(honest, home))) return;
    const due = Number(await home.anchor.tickTime((await home.groupKeys.probation()).head));
    if (due > end) return;
    await chain.wait(Math.max(due - chain.now, 0));
    await act(world, honest, home, "revocations.postHead");
  });
  if (seconds > 0) world.note(`  ${seconds} s pass`);
  await chain.wait(end - chain.now);
}

export const waitUntil = (world: World, time: bigint): Promise<void> => wait(world, Number(time) - world.chain.now);
