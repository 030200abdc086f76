/**
 * Demonstrates a rotation: the committee changes, and the gateway is drawn into it. The meter, which reads
 * no ledger, renews its certificate after the handover with the committee list signed by the swarm, which it verifies
 * with the unchanged group key that it has pinned.
 */
import { toHex0x } from "../base/encoding/hex.js";
import { newestCeremony } from "../ledger/newest-ceremony.js";
import type { Progress } from "../terminal/progress.js";
import type { Page } from "./chapters.js";
import type { Fleet } from "./fleet-story.js";
import { type LocalMesh, holdEpoch, until } from "../local/local-mesh.js";

/** Phases of a handover, as numbered by the contract: from accepting a seat to acknowledging the outcome. */
const [FIRST_PHASE, LAST_PHASE] = [1n, 4n];
/** Maximum number of rotations until the gateway is drawn. */
const MOST_ROTATIONS = 5;

/** Lets the committee rotate, and returns the next epoch once it has begun. @param meanwhile is called repeatedly */
export async function resumeRotation({ ledger, running }: LocalMesh, meanwhile?: () => Promise<void>): Promise<bigint> {
  const { groupKeys } = ledger.contracts;
  const seen = await groupKeys.epoch();
  let epoch = seen;
  holdEpoch(running, false);
  await until(running, `a committee after that of epoch ${seen} is in office`, 180, async () => {
    await meanwhile?.();
    epoch = await groupKeys.epoch();
    return epoch > seen;
  });
  return epoch;
}

/** Rotates until the gateway has a seat, which almost always takes one rotation, and then holds that epoch. */
export async function tellRotationStory(
  local: LocalMesh,
  { meter }: Fleet,
  gateway: string,
  progress: Progress,
): Promise<Page> {
  const { ledger, running } = local;
  const { groupKeys, rotation, ceremony } = ledger.contracts;
  /** Returns whether shares are being dealt at the moment. */
  const isHandingOver = async (): Promise<boolean> => {
    const phase = (await newestCeremony(ceremony))?.status.phase ?? 0n;
    return phase >= FIRST_PHASE && phase <= LAST_PHASE;
  };
  const certificate = await meter.agent.certificate();
  const key = toHex0x(meter.agent.trust?.keys.ed25519 ?? new Uint8Array());
  let [newest, seats, renewals] = [0n, 0n, 0];
  for (let shown = 1; seats === 0n || renewals === 0; shown++) {
    if (shown > MOST_ROTATIONS) throw new Error("the gateway was not drawn, or no running handover was observed");
    const { office, seat, during } = await progress.step("rotation", async () => {
      let meanwhile = "";
      const epoch = await resumeRotation(local, async () => {
        if (meanwhile !== "" || !(await isHandingOver())) return;
        await meter.agent.renew({ attempts: 30 });
        meanwhile = " as the meter renews";
      });
      holdEpoch(running, true);
      const [posted] = await rotation.queryFilter(rotation.filters.BeaconPosted(epoch));
      const drawn = posted === undefined ? "" : `drawn by beacon ${posted.args.beacon.slice(2, 10)}..., `;
      const own = await groupKeys.seatOf(gateway);
      const its = own > 0n ? `; gateway in seat ${own}` : "";
      const detail = `epoch ${epoch}: ${drawn}keys reshared${meanwhile}${its}`;
      return { detail, value: { office: epoch, seat: own, during: meanwhile === "" ? 0 : 1 } };
    });
    [newest, seats, renewals] = [office, seats + seat, renewals + during];
    await progress.step("renew", async () => {
      const renewed = await meter.agent.renew({ attempts: 30 });
      const isSame =
        key === (await groupKeys.edKey()) && key === toHex0x(meter.agent.trust?.keys.ed25519 ?? new Uint8Array());
      if (!isSame || renewed.generation !== certificate?.generation) throw new Error("the group key has changed");
      return {
        detail: `the meter, by the new committee; public key ${key.slice(2, 10)}... unchanged`,
        value: undefined,
      };
    });
  }
  await tellMeasurements(ledger, progress);
  return { shows: "The committee of this epoch, and its draw", path: `/epochs/${newest}` };
}

/**
 * Prints the committee's latest quality measurements of the candidates. Prints nothing if no measurement succeeded, as
 * can happen on a busy machine.
 */
async function tellMeasurements({ contracts }: LocalMesh["ledger"], progress: Progress): Promise<void> {
  const { measurement, reputation, registry } = contracts;
  const rounds = await measurement.queryFilter(measurement.filters.RoundSettled());
  const last = rounds.findLast(({ args }) => args.isMeasured);
  const ranks = Array.from({ length: Number(await registry.candidateCount()) }, (_, rank) => rank);
  const classes = await Promise.all(ranks.map(async (rank) => Number(await measurement.qualityOf(rank))));
  // A candidate that has joined since the round, as the gateway may have, is not measured yet.
  const probed = ranks.filter((rank) => classes[rank] !== 0);
  if (last === undefined || probed.length === 0) return;
  await progress.step("measured", async () => {
    const qualities = classes.filter((quality) => quality !== 0);
    const accounts = await registry.candidatesAt(probed);
    const scores = await Promise.all(accounts.map(async (account) => Number(await reputation.scoreOf(account))));
    const of = (values: readonly number[]): string =>
      [...new Set([Math.min(...values), Math.max(...values)])].join(" to ");
    const measured = `${probed.length} candidates, by probes in epoch ${last.args.epoch}`;
    return { detail: `${measured}: quality ${of(qualities)} of 15, reputation ${of(scores)} of 15`, value: undefined };
  });
}
