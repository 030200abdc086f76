/** Collects the data of the overview from the index. */
import { costOf } from "../../fees.js";
import { notableIn } from "../../lists.js";
import { ONE_OFF } from "../../purposes.js";
import { type EventRow, field, newest, numberOf, sourceOf, textOf } from "../../records.js";
import type { ViewContext, ViewServer } from "../../view.js";
import { ceremonyLine } from "../ceremonies/server.js";
import { eventLine } from "../events/line.js";
import { fleetTotals } from "../fleets/table.js";
import { countsNow } from "../revocation/table.js";
import { factsOf } from "./facts.js";
import { deadlinesOf, healthOf } from "./health.js";
import { type Health, type Overview, manifest } from "./view.js";

const RECENT = 12;
const DAY = 86_400;

function overviewOf(context: ViewContext): Overview {
  const { database } = context;
  const facts = factsOf(context);
  const { now, office, ceremony, head } = facts;
  const health = healthOf(facts);
  const genesis = newest(database, "GenesisAccepted");
  const beacon = newest(database, "BeaconPosted");
  const count = (sql: string, ...values: number[]): number =>
    database.get<{ count: number | null }>(sql, ...values)?.count ?? 0;
  const { fleets, devices } = fleetTotals(database);
  const today = Math.floor(now / DAY);
  const cost = costOf(database, today);
  const recent = database.all<EventRow>(`${notableIn("events")} ORDER BY id DESC LIMIT ?`, RECENT);
  return {
    meshId: textOf(genesis?.args ?? {}, "meshId"),
    ...(genesis === undefined ? {} : { genesis: sourceOf(genesis.row) }),
    health,
    findings: health.findings,
    ...(office === undefined ? {} : { office: { ...office, seats: health.seats } }),
    ...(beacon === undefined
      ? {}
      : {
          beacon: {
            epoch: numberOf(beacon.args, "epoch"),
            value: textOf(beacon.args, "beacon"),
            source: sourceOf(beacon.row),
          },
        }),
    ...(ceremony === undefined ? {} : { ceremony: ceremonyLine(ceremony) }),
    ...(head === undefined ? {} : { head }),
    deadlines: deadlinesOf(facts),
    totals: {
      validators: count("SELECT count(*) AS count FROM validators WHERE until IS NULL"),
      fleets,
      devices,
      ...countsNow(database),
      gasToday: cost.gas,
      feesToday: cost.wei.toString(),
      feesYesterday: costOf(database, today - 1).wei.toString(),
      oneOffFeesToday: costOf(database, today, ONE_OFF).wei.toString(),
    },
    parameters: (field(genesis?.args ?? {}, "parameters") ?? {}) as Record<string, string>,
    recent: recent.map((row) => eventLine(database, row)),
    asOf: health.asOf,
  };
}

export const view: ViewServer = {
  manifest,
  routes: [
    {
      path: "/overview",
      about:
        "State of the mesh, committee in office, deadlines, totals, parameters and the newest events that are not routine",
      answer: overviewOf,
    },
    {
      path: "/health",
      about:
        "State of the mesh: `level` (good, note, warning or bad), `words`, all findings, the newest signature of the committee, and what was last seen of each seat",
      answer: (context): Health => healthOf(factsOf(context)),
    },
  ],
};
