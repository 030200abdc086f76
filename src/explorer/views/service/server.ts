/**
 * Performance of candidates: rounds of measurements, quality and reputation, and the reward pool. In each epoch's
 * round, members measure a sample of the candidates, commit to their reports, and then reveal them.
 */
import { paysRewards } from "../../../ledger/reward-projection.js";
import { CLASSES, classAt } from "../../../base/statements/classes.js";
import type { Database } from "../../database.js";
import type { Page } from "../../lines.js";
import { eventsNamed } from "../../lists.js";
import { EPOCH, VALIDATOR } from "../../parameters.js";
import {
  type EventRow,
  argsOf,
  eventsAbout,
  listOf,
  newest,
  newestAbout,
  numberOf,
  sourceOf,
  textOf,
} from "../../records.js";
import type { ViewServer } from "../../view.js";
import { TABLES, applyToService, candidatesFrom, earningsOf, forgetServiceAbove, poolNow, ratingOf } from "./table.js";
import {
  type Pool,
  type RoundDetail,
  type RoundLine,
  type RoundOf,
  type RoundState,
  type SeatMeasured,
  type ServedEpoch,
  type ServiceOf,
  manifest,
} from "./view.js";

/** Number of epochs on a validator's page. */
const EPOCHS = 20;
/**
 * Maximum number of events of an epoch: the committee's commitments, reports and credits, and others that mention the
 * epoch.
 */
const STEPS = 1_024;

function eventOf(database: Database, name: string, epoch: number): EventRow | undefined {
  return newestAbout(database, name, "epoch", String(epoch))[0];
}

function roundLine(database: Database, opened: EventRow, now: number): RoundLine {
  const args = argsOf(opened);
  const epoch = numberOf(args, "epoch");
  const steps = eventsAbout(database, "epoch", String(epoch), STEPS);
  const settled = steps.find(({ name }) => name === "RoundSettled");
  const [commitDeadline, revealDeadline] = [numberOf(args, "commitDeadline"), numberOf(args, "revealDeadline")];
  const committed = steps.filter(({ name }) => name === "ReportCommitted").length;
  const reported = steps.filter(({ name }) => name === "ReportRevealed").length;
  const seats = committeeOf(database, epoch).length;
  let state: RoundState = "to be settled";
  if (settled !== undefined) state = argsOf(settled)["isMeasured"] === true ? "measured" : "too few reports";
  else if (now <= commitDeadline && committed < seats) state = "commitments";
  else if (now <= revealDeadline && reported < committed) state = "reports";
  const source = sourceOf(settled ?? opened);
  return {
    epoch,
    state,
    commitDeadline,
    revealDeadline,
    sampled: numberOf(args, "sampled"),
    committed,
    reported,
    source,
  };
}

function committeeOf(database: Database, epoch: number): readonly string[] {
  const office = eventOf(database, "OfficeTaken", epoch);
  return office === undefined ? [] : listOf(argsOf(office), "committee");
}

function roundOf(database: Database, epoch: number, now: number): RoundDetail | undefined {
  const opened = eventOf(database, "RoundOpened", epoch);
  if (opened === undefined) return undefined;
  const line = roundLine(database, opened, now);
  const settled = eventOf(database, "RoundSettled", epoch);
  if (line.state !== "measured" || settled === undefined) return { ...line, seats: [], candidates: [] };
  const result = argsOf(settled);
  const [qualities, parts] = [BigInt(textOf(result, "qualities")), BigInt(textOf(result, "participation"))];
  const reports = BigInt(textOf(result, "reports"));
  const seats = committeeOf(database, epoch).map((account, i): SeatMeasured => {
    const reported = ((reports >> BigInt(i + 1)) & 1n) === 1n;
    return { seat: i + 1, account: account.toLowerCase(), reported, participated: classAt(parts, i) };
  });
  const sample = candidatesFrom(database, numberOf(argsOf(opened), "first"), Math.min(line.sampled, CLASSES.inWord));
  return { ...line, seats, candidates: sample.map((account, i) => ({ account, quality: classAt(qualities, i) })) };
}

function serviceOf(database: Database, account: string): ServiceOf {
  const { earned, owed } = earningsOf(database, account);
  const earnings = new Map(
    newestAbout(database, "Earned", "address", account, EPOCHS).map((row) => {
      const args = argsOf(row);
      return [numberOf(args, "epoch"), textOf(args, "amount")];
    }),
  );
  const items = newestAbout(database, "Credited", "address", account, EPOCHS).map((row): ServedEpoch => {
    const args = argsOf(row);
    const epoch = numberOf(args, "epoch");
    return {
      epoch,
      participated: numberOf(args, "participated"),
      score: numberOf(args, "score"),
      earned: earnings.get(epoch) ?? "0",
      source: sourceOf(row),
    };
  });
  return { ...ratingOf(database, account), earned: String(earned), owed: String(owed), items };
}

export const view: ViewServer = {
  manifest,
  tables: TABLES,
  present: (addresses) => "measurement" in addresses,
  apply: applyToService,
  forgetAbove: forgetServiceAbove,
  routes: [
    {
      path: "/service",
      about: "The reward pool; amounts are wei",
      answer({ database }): Pool {
        const genesis = newest(database, "GenesisAccepted");
        const { paidIn, owed, claimed } = poolNow(database);
        const parameter = (name: string): bigint =>
          BigInt(genesis === undefined ? 0 : numberOf(genesis.args, "parameters", name));
        const parameters = {
          rewardBps: parameter("rewardBps"),
          epochSeconds: parameter("epochSeconds"),
          probesPerEpoch: parameter("probesPerEpoch"),
        };
        return {
          rewardBps: paysRewards(parameters) ? Number(parameters.rewardBps) : 0,
          paidIn: String(paidIn),
          unallotted: String(paidIn - owed - claimed),
          owed: String(owed),
          claimed: String(claimed),
        };
      },
    },
    {
      path: "/rounds",
      about: "Measurements of the candidates, one for each epoch; `account` selects those with a member",
      list: { filters: ["account"] },
      answer: ({ database, now }, query): Page<RoundLine> =>
        eventsNamed(database, "RoundOpened", query, {
          item: (row) => roundLine(database, row, now()),
          isOfAccount: (_, { epoch }, account) =>
            committeeOf(database, epoch).some((member) => member.toLowerCase() === account),
        }),
    },
    {
      path: "/rounds/:epoch",
      about: "The measurement of an epoch with its results; without `round` if there was none",
      parameters: { epoch: EPOCH },
      answer({ database, now }, query): RoundOf {
        const round = roundOf(database, query.number("epoch"), now());
        return round === undefined ? {} : { round };
      },
    },
    {
      path: "/service-of/:account",
      about: "Quality, reputation and rewards of a validator, and its participation in the last epochs in office",
      parameters: { account: VALIDATOR },
      answer: ({ database }, query): ServiceOf => serviceOf(database, query.hex("account")),
    },
  ],
};
