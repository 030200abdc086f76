/**
 * Demonstrates rotations: the committee changes automatically, and the gateway is drawn into it. The meter, which reads
 * no ledger, renews its certificate after each handover with the committee list signed by the swarm, which it verifies
 * with the unchanged group key that it has pinned.
 */
import { toHex0x } from "../base/encoding/hex.js";
import { newestCeremony } from "../ledger/newest-ceremony.js";
import type { Progress } from "../terminal/progress.js";
import type { Fleet } from "./fleet-story.js";
import { type LocalMesh, until } from "../local/local-mesh.js";

const ROTATIONS = 2;
/** Phases of a handover, as numbered by the contract: from accepting a seat to acknowledging the outcome. */
const [FIRST_PHASE, LAST_PHASE] = [1n, 4n];
/** Maximum number of rotations until the gateway is drawn. */
const MOST_ROTATIONS = 5;

export async function tellRotationStory(
  { ledger, running }: LocalMesh,
  { meter }: Fleet,
  gateway: string,
  progress: Progress,
): Promise<void> {
  const { groupKeys, rotation, ceremony } = ledger.contracts;
  /** Returns whether shares are being dealt at the moment. */
  const isHandingOver = async (): Promise<boolean> => {
    const phase = (await newestCeremony(ceremony))?.status.phase ?? 0n;
    return phase >= FIRST_PHASE && phase <= LAST_PHASE;
  };
  // The first devices were certified in epoch 1; other epochs may have followed in the meantime.
  const certificate = await meter.agent.certificate();
  const key = toHex0x(meter.agent.trust?.keys.ed25519 ?? new Uint8Array());
  for (
    let shown = 1, seen = 1n, seats = 0n, renewals = 0;
    shown <= ROTATIONS || seats === 0n || renewals === 0;
    shown++
  ) {
    if (shown > MOST_ROTATIONS) throw new Error("the gateway was not drawn, or no running handover was observed");
    const { office, seat, during } = await progress.step("rotation", async () => {
      let epoch = 0n;
      let meanwhile = "";
      await until(running, `a committee after that of epoch ${seen} is in office`, 180, async () => {
        if (meanwhile === "" && (await isHandingOver())) {
          await meter.agent.renew({ attempts: 30 });
          meanwhile = " while the meter renews";
        }
        epoch = await groupKeys.epoch();
        return epoch > seen;
      });
      const [posted] = await rotation.queryFilter(rotation.filters.BeaconPosted(epoch));
      const drawn = posted === undefined ? "" : `drawn by beacon ${posted.args.beacon.slice(2, 10)}..., `;
      const own = await groupKeys.seatOf(gateway);
      const its = own > 0n ? `; the gateway has seat ${own}` : "";
      const detail = `epoch ${epoch}: ${drawn}keys reshared${meanwhile}${its}`;
      return { detail, value: { office: epoch, seat: own, during: meanwhile === "" ? 0 : 1 } };
    });
    [seen, seats, renewals] = [office, seats + seat, renewals + during];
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
}

/**
 * Prints the committee's latest quality measurements of the candidates. Prints nothing if no measurement succeeded, as
 * can happen on a busy machine.
 */
async function tellMeasurements({ contracts }: LocalMesh["ledger"], progress: Progress): Promise<void> {
  const { measurement, reputation, registry } = contracts;
  const rounds = await measurement.queryFilter(measurement.filters.RoundSettled());
  const last = rounds.findLast(({ args }) => args.isMeasured);
  if (last === undefined) return;
  await progress.step("measured", async () => {
    const ranks = Array.from({ length: Number(await registry.candidateCount()) }, (_, rank) => rank);
    const qualities = await Promise.all(ranks.map(async (rank) => Number(await measurement.qualityOf(rank))));
    const accounts = await registry.candidatesAt(ranks);
    const scores = await Promise.all(accounts.map(async (account) => Number(await reputation.scoreOf(account))));
    const of = (values: readonly number[]): string => `${Math.min(...values)} to ${Math.max(...values)}`;
    const measured = `${ranks.length} candidates, by probes in epoch ${last.args.epoch}`;
    return { detail: `${measured}: quality ${of(qualities)} of 15, reputation ${of(scores)} of 15`, value: undefined };
  });
}
