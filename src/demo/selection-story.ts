/**
 * Demonstrates which custodians an operation asks: the customer measures them, and its minimal set changes when one of
 * them slows down.
 */
import { equalBytes } from "../base/crypto/bytes.js";
import type { OpenAccess } from "../custody/client/access.js";
import { offeredCandidates } from "../custody/client/candidates.js";
import { judgeCandidates } from "../custody/client/choosing.js";
import type { KeyPlan } from "../custody/core/plan.js";
import { type Standing, selectCustodians } from "../custody/core/selection.js";
import { type LocalMesh, until } from "../local/local-mesh.js";
import { foundingMembers } from "../operator/mesh/founders.js";
import { alignColumns } from "../terminal/command.js";
import type { Progress } from "../terminal/progress.js";
import { whileThrottled } from "./signals.js";

/** A key, and the operation with it that is shown. */
export interface KeyUse {
  readonly plan: KeyPlan;
  /** Length of the operation's message. */
  readonly bytes: number;
  perform(): Promise<void>;
}

interface Named {
  readonly name: string;
  /** The process of a custodian that is a validator. */
  readonly pid: number | undefined;
}

interface Ranked extends Named, Standing {
  readonly isChosen: boolean;
}

export async function tellSelectionStory(
  local: LocalMesh,
  access: OpenAccess,
  { plan, bytes, perform }: KeyUse,
  progress: Progress,
): Promise<void> {
  const named = await namesOf(local, plan);
  /** Returns the custodians in the order in which the next operation asks them. */
  const rank = async (): Promise<Ranked[]> => {
    const standings = (await access.custodians.trust?.standings(plan.custodians.map(({ pin }) => pin))) ?? [];
    const { order, chosen } = selectCustodians(plan, standings, bytes);
    return order.map((i, place) => ({
      ...(named[i] as Named),
      ...(standings[i] as Standing),
      isChosen: place < chosen,
    }));
  };

  const before = await progress.step("chosen", async () => {
    await measure(local, access, plan);
    const ranked = await rank();
    return { detail: `just enough to sign, the fastest of the trusted: ${chosenIn(ranked)}`, value: ranked };
  });
  progress.say(tableOf(before));

  const { name, pid } = before.find((one) => one.pid !== undefined) ?? {};
  if (pid === undefined) throw new Error("no custodian is a validator of this machine");
  const after = await progress.step("slowed", async () => {
    let ranked = before;
    await whileThrottled(pid, () =>
      until(local.running, `the customer no longer chooses ${name}`, 60, async () => {
        await perform();
        ranked = await rank();
        return !ranked.some((one) => one.isChosen && one.pid === pid);
      }),
    );
    return { detail: `${name} is throttled; signing goes on, now with ${chosenIn(ranked)}`, value: ranked };
  });
  progress.say(tableOf(after));
}

/** Names validators after their operators, as the explorer does. One custodian may be no validator. */
async function namesOf({ operator, running }: LocalMesh, { custodians }: KeyPlan): Promise<Named[]> {
  const members = await foundingMembers(operator.folder.path);
  return custodians.map(({ endpoint }) => {
    const validator = running.validators.find(({ ready }) => ready["listening"] === endpoint);
    if (validator === undefined) return { name: "standalone", pid: undefined };
    const account = String(validator.ready["account"]).toLowerCase();
    const member = members.find((one) => one.account.toLowerCase() === account);
    return { name: member?.name ?? validator.name, pid: validator.pid };
  });
}

/** Fetches the trust beacons of the key's custodians and of the ledger's offers, as a client does for a new key. */
async function measure({ mesh }: LocalMesh, access: OpenAccess, { custodians }: KeyPlan): Promise<void> {
  const offers = await offeredCandidates(mesh, access.folder.identity.pin, []);
  const others = custodians.filter(({ pin }) => !offers.some((offer) => equalBytes(offer.pin, pin)));
  await judgeCandidates(access, { candidates: [...offers, ...others] });
}

function chosenIn(ranked: readonly Ranked[]): string {
  return ranked.flatMap(({ name, isChosen }) => (isChosen ? name : [])).join(", ");
}

function tableOf(ranked: readonly Ranked[]): string {
  const rows = ranked.map(({ name, isChosen, latency, trust, bandwidth }) => [
    name,
    (latency === undefined ? "unknown" : `${latency.toFixed(1)} ms`).padStart(9),
    trust.toFixed(2).padStart(5),
    (bandwidth === undefined ? "unknown" : `${(bandwidth / 1e6).toFixed(1)} MB/s`).padStart(9),
    isChosen ? "chosen" : "",
  ]);
  return alignColumns([["custodian", "  latency", "trust", "bandwidth", ""], ...rows])
    .map((line) => `${" ".repeat(19)}${line}`)
    .join("\n");
}
