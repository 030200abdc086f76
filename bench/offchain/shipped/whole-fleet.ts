/** The run with all devices: a validator's start, memory and day, and a handover. */
import { CA_PATH } from "../../../src/ca/core/paths.js";
import type { LocalMesh } from "../../../src/local/local-mesh.js";
import { note } from "../progress.js";
import { REVOKED_EVERY, fetched, listsDevice, onePercentOf, peakMegabytes } from "../revoked-million.js";
import { newestPeriodOf } from "./aged-records.js";
import { checkSeconds, devicesOf, joinAll, withEach } from "./agents.js";
import { GATEWAYS, addDevices, revokeDevices, serialNumbers, tokensOf } from "./commands.js";
import { type Activity, busiestCores, sumOf } from "./day.js";
import { Gateways } from "./gateways.js";
import { generateDevices, startTime } from "./generated-fleet.js";
import { DAY, MILLION, guideParameters, pidsOf, withShippedMesh } from "./mesh.js";
import {
  SCRAPE_SECONDS,
  asAudited,
  keepScraping,
  openDeviceList,
  scrapeValidators,
  startExplorer,
  startRegistrar,
} from "./monitoring.js";
import { type Devices, addPlant, renewalSeconds } from "./plant.js";
import { renewThroughHandover } from "./renewals.js";
import { type ListRounds, sampleChecks, sampleLists, sampler } from "./samples.js";
import { SAMPLE, measureWholePasses } from "./whole-passes.js";

/** Sizes of the samples. The steady load lasts for a round of the registrar, and the agents' quota for minutes more. */
const FULL = { agents: 900, clients: 200, gateways: 100, rounds: 5, warmUpSeconds: 30, steadySeconds: 300 };
const TRIAL = { agents: 180, clients: 40, gateways: 10, rounds: 3, warmUpSeconds: 0, steadySeconds: 30 };
const SCRAPES = 20;
const WARM_UP_CHECKS = 5;
/** Assumed: somebody opens the explorer's list of devices every hour. */
const DEVICE_LISTS_A_DAY = 24;

/** Revokes 1 % of the devices, and returns further ones for each round: as many as between two checks of a client. */
async function revokeOnePercent(local: LocalMesh, devices: Devices, rounds: number): Promise<ListRounds["rounds"]> {
  const roundOf = (offsets: readonly number[]): ListRounds["rounds"][number] => {
    const revoked = offsets.map((offset) => devices.base + offset);
    const last = revoked.at(-1) as number;
    return { revoked, isListed: listsDevice(local, last, newestPeriodOf(last, devices)) };
  };
  const { revoked, isListed } = roundOf(onePercentOf(devices.count));
  await revokeDevices(local, revoked);
  note(`${revoked.length} devices are revoked: ${(await fetched(local, CA_PATH.crl, isListed)).length} bytes of list`);
  const length = Math.round(checkSeconds() / guideParameters().headSeconds);
  return Array.from({ length: rounds }, (_, round) =>
    roundOf(Array.from({ length }, (_, i) => i * REVOKED_EVERY + 1 + round)),
  );
}

async function measureOn(
  local: LocalMesh,
  size: number,
  wholePasses: readonly Activity[],
): Promise<Record<string, number>> {
  const sizes = size < MILLION ? TRIAL : FULL;
  const notePeaks = async (after: string): Promise<number> => {
    const peaks = await Promise.all(pidsOf(local).map(peakMegabytes));
    note(`peaks after ${after}: ${peaks.map(Math.round).join(", ")} MB`);
    return Math.max(...peaks);
  };
  const emptyStart = await startTime(local);
  await addDevices(local, GATEWAYS, serialNumbers("GW", 0, sizes.gateways));
  const first = await addPlant(local, sizes.agents + sizes.clients);
  const generated = await generateDevices(local, first, size - first.count);
  const fullStart = await startTime(local);
  await notePeaks("the start");
  const rounds = await revokeOnePercent(local, generated, sizes.rounds);
  await notePeaks("the revocations");

  await asAudited(local, first.fleetId);
  const registrar = await startRegistrar(local);
  await startExplorer(local);
  await notePeaks("the registrar's first round");
  const sample = await sampler(local);
  const deviceList = await sample("the explorer's devices", 1, () => openDeviceList(local));
  const scrape = await sample("a scrape", SCRAPES, async () => {
    for (let i = 0; i < SCRAPES; i++) await scrapeValidators(local);
  });

  const agents = await devicesOf(local, first.tokens);
  const clients = agents.splice(0, sizes.clients);
  const servers = await devicesOf(local, await tokensOf(local, GATEWAYS));
  await joinAll([...servers, ...clients]);
  const firstList = await sampleChecks(sample, "a first list", clients);
  // The validators of a million have long compiled this code.
  for (let turn = 0; turn < WARM_UP_CHECKS; turn++) await sampleChecks(sample, "warming up", clients);
  const gateways = new Gateways();
  try {
    await gateways.start(servers);
    const { list, check } = await sampleLists(local, sample, { gateways, clients, rounds });
    const join = await sample("a join", agents.length, () => joinAll(agents));
    const renewal = await sample("a renewal", clients.length, () => withEach(clients, (agent) => agent.renew()));
    await notePeaks("the samples");

    void keepScraping(local, registrar);
    const perSecond = MILLION / renewalSeconds(first);
    const { steadySecond, handover, ...rows } = await renewThroughHandover(local, agents, { ...sizes, perSecond });
    const firstCheck = await sampleChecks(sample, "a check in a new term", clients);
    const rest = sumOf([1, steadySecond], [-perSecond, renewal], [-1 / SCRAPE_SECONDS, scrape]);
    const scale = MILLION / size;
    const counted: Activity[] = [
      { name: "renewals", cost: renewal, timesADay: perSecond * DAY },
      { name: "scrapes", cost: scrape, timesADay: DAY / SCRAPE_SECONDS },
      {
        name: "the rest of a second: ledger, comparing records, registrar's rounds, waits",
        cost: rest,
        timesADay: DAY,
      },
      {
        name: "clients' checks, with the list's changes",
        cost: check,
        timesADay: MILLION * (DAY / checkSeconds() - 1),
      },
      { name: "clients' first checks in a new term", cost: firstCheck, timesADay: MILLION },
      { name: "lists, until all gateways have them", cost: list, timesADay: DAY / guideParameters().headSeconds },
      { name: "the explorer's list of devices", cost: sumOf([scale, deviceList]), timesADay: DEVICE_LISTS_A_DAY },
      { name: "the handover", cost: handover, timesADay: 1 },
      ...wholePasses,
    ];
    const ofJoiningDay: Activity[] = [
      { name: "joins, if all are on one day", cost: join, timesADay: MILLION },
      { name: "their first lists", cost: firstList, timesADay: MILLION },
    ];
    note(
      `peaks of the registrar and the explorer: ${await Promise.all([registrar.pid, local.running.explorer?.pid as number].map(peakMegabytes))} MB`,
    );
    return {
      shippedValidatorMegabytes: await notePeaks("the handover"),
      shippedStartOverEmpty: fullStart / emptyStart,
      shippedValidatorCores: busiestCores(counted, ofJoiningDay),
      ...rows,
    };
  } finally {
    await gateways.stop();
  }
}

/** @param size at least 5,000; below a million it is a trial, with smaller samples */
export async function measureWholeFleet(size = MILLION): Promise<Record<string, number>> {
  const { activities, shippedRegistrarGigabytes } = await measureWholePasses(Math.min(SAMPLE, Math.ceil(size / 10)));
  const rows = await withShippedMesh((local) => measureOn(local, size, activities));
  return { ...rows, shippedRegistrarGigabytes };
}
