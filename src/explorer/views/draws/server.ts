/** Shows the draw of each committee, and explains its result for a validator. */
import { candidateWeight } from "../../../base/statements/weight.js";
import type { Database } from "../../database.js";
import type { Page } from "../../lines.js";
import { eventsNamed } from "../../lists.js";
import { EPOCH, VALIDATOR, wholeNumber } from "../../parameters.js";
import { notFound, numberIn } from "../../query.js";
import { type EventRow, argsOf, listOf, numberOf, textOf, sourceOf } from "../../records.js";
import type { ViewServer } from "../../view.js";
import { count } from "../../wording.js";
import { isEligible, minimumStake, obstacleAt, validatorNow } from "../validators/table.js";
import { gridOf } from "./grid.js";
import { outcomesOf } from "./outcomes.js";
import { PLACES, TABLES, applyToDraws, drawOf, forgetDrawsAbove, totalNow, weightAt } from "./table.js";
import { epochLine, eventOf, reversionOf, seatsIn, termsAfter } from "./terms.js";
import {
  type DrawnMember,
  type DrawsOf,
  type EpochDetail,
  type EpochLine,
  type Explanation,
  GRID_EPOCHS,
  GRID_VALIDATORS,
  type Grid,
  type Outcome,
  type Turn,
  manifest,
} from "./view.js";

/** Number of reserves that are shown after the members with seats. */
const RESERVES = 8;
/** Number of rotations that a validator's page explains. */
const TURNS = 10;

function turnOf(database: Database, epoch: number, committee: readonly string[]): Turn | undefined {
  const frozen = eventOf(database, "Frozen", epoch);
  if (frozen === undefined) return undefined;
  const args = argsOf(frozen);
  const seats = numberOf(args, "seats");
  const inOffice = new Set(committee.map((account) => account.toLowerCase()));
  const draw = drawOf(database, frozen.id);
  const outcomeOf = outcomesOf(database, frozen, draw);
  const places = draw?.places ?? [];
  const taken = Math.max(seats, places.findLastIndex(({ account }) => inOffice.has(account)) + 1);
  const drawn = places.slice(0, taken + RESERVES).map(({ account, weight, left }, i): DrawnMember => ({
    place: i + 1,
    account,
    weight,
    chance: weight / left,
    inOffice: inOffice.has(account),
    ...outcomeOf(account),
  }));
  const posted = draw === undefined ? undefined : eventOf(database, "BeaconPosted", epoch);
  const beacon = posted === undefined ? undefined : argsOf(posted);
  return {
    epoch,
    seats,
    candidates: numberOf(args, "candidates"),
    // Before the draw, the current total is the right one, since weights stay frozen until the new committee takes
    // office.
    totalWeight: draw?.total ?? totalNow(database),
    frozen: sourceOf(frozen),
    frozenBlock: numberOf(args, "blockNumber"),
    prevrandao: textOf(args, "prevrandao"),
    drawn,
    ...(beacon === undefined || posted === undefined
      ? {}
      : {
          beacon: { value: textOf(beacon, "beacon"), previous: textOf(beacon, "previous"), source: sourceOf(posted) },
        }),
  };
}

/** Describes the result of a candidate with a weight. @param place 0 if it is beyond the stored places */
function resultInWords(result: Exclude<Outcome, { outcome: "unused" }>, place: number, seats: number): string {
  const where = place === 0 ? `after place ${PLACES}` : `in place ${place}`;
  const isReserve = place === 0 || place > seats;
  const drawn = isReserve ? `drawn ${where}, as a reserve for ${seats} seats` : `drawn ${where} of ${seats}`;
  switch (result.outcome) {
    case "seated":
      return `${drawn}, and took seat ${result.seat}${isReserve ? ", since a candidate before it took none" : ""}`;
    case "missed":
      return `${drawn}, but took no seat${result.reason === undefined ? "" : `: ${result.reason}`}`;
    case "not drawn":
      return `not drawn: it was ${where}, and there are ${seats} seats`;
    case "pending":
      return `${drawn}; the committee is not in office yet`;
  }
}

/** Explains, for each recent rotation, at which position a validator was drawn, and whether it took a seat. */
function explain(database: Database, account: string): Explanation[] {
  const turns = database.all<EventRow>("SELECT * FROM events WHERE name = 'Frozen' ORDER BY id DESC LIMIT ?", TURNS);
  return turns.map((row) => {
    const epoch = numberOf(argsOf(row), "epoch");
    const draw = drawOf(database, row.id);
    const result = outcomesOf(database, row, draw)(account);
    const place = (draw?.places.findIndex((one) => one.account === account) ?? -1) + 1;
    if (result.outcome === "unused")
      return { epoch, place, words: "the draw was not used: this epoch's committee came into office in another way" };
    const weight = weightAt(database, account, row.id);
    if (weight === 0) {
      const reason = obstacleAt(database, account, row.block) ?? "it had no weight";
      const seated =
        result.outcome === "seated" && `took seat ${result.seat}, which no drawn candidate filled, although`;
      return { epoch, place, words: `${seated || "not drawn:"} ${reason} when the weights were locked` };
    }
    const total = draw?.total ?? totalNow(database);
    const chance = `it had ${count(weight)} of a weight of ${count(total)} (${((100 * weight) / total).toFixed(1)}%)`;
    const words =
      draw === undefined
        ? "not decided yet: the beacon has not been posted"
        : resultInWords(result, place, numberOf(argsOf(row), "seats"));
    return { epoch, place, words: `${words}; ${chance}` };
  });
}

function calculationOf(database: Database, account: string): DrawsOf["calculation"] {
  const [row, minimum] = [validatorNow(database, account), minimumStake(database)];
  if (row === undefined || minimum === 0n || !isEligible(database, row, minimum)) return undefined;
  const { stake, quality, reputation } = row;
  const weight = candidateWeight({ stake: BigInt(stake), minimumStake: minimum, quality, reputation });
  return { stake, minimumStake: String(minimum), quality, reputation, ...weight };
}

function officeOf(database: Database, row: EventRow): NonNullable<EpochDetail["office"]> {
  const [next] = termsAfter(database, row.id, 1);
  const [beganBy, endedBy] = [reversionOf(database, row), next && reversionOf(database, next)];
  return {
    ...epochLine(database, row),
    committee: listOf(argsOf(row), "committee"),
    edKey: textOf(argsOf(row), "edKey"),
    ...(next && { ended: sourceOf(next) }),
    ...(beganBy && { beganBy }),
    ...(endedBy && { endedBy }),
  };
}

export const view: ViewServer = {
  manifest,
  tables: TABLES,
  present: (addresses) => "rotation" in addresses,
  apply: applyToDraws,
  forgetAbove: forgetDrawsAbove,
  routes: [
    {
      path: "/epochs",
      about:
        "Committees that took office, with the members that joined and left; `account` selects those with a member",
      list: { filters: ["account"] },
      answer: ({ database }, query): Page<EpochLine> =>
        eventsNamed(database, "OfficeTaken", query, {
          item: (row) => epochLine(database, row),
          isOfAccount: (row, _, account) => seatsIn(row).has(account),
        }),
    },
    {
      path: "/epoch-grid",
      about: `Who had a seat, joined, left or was a candidate: up to ${GRID_VALIDATORS} validators in ${GRID_EPOCHS} epochs`,
      missing: "no committee took office in the epoch `until`",
      parameters: {
        until: wholeNumber("last epoch; by default the current one"),
        skip: wholeNumber("number of validators to leave out; those with a seat come first", { otherwise: "0" }),
      },
      answer({ database }, query): Grid {
        const until = query.optionalNumber("until");
        const last = until === undefined ? undefined : eventOf(database, "OfficeTaken", until);
        if (until !== undefined && last === undefined) throw notFound(`committee of epoch ${until}`);
        return gridOf(database, last, query.number("skip"));
      },
    },
    {
      path: "/epochs/:epoch",
      about: "The committee of an epoch, and its draw, replayed from weights and beacon",
      missing: "the epoch has no committee and no draw",
      parameters: { epoch: EPOCH },
      answer({ database }, query): EpochDetail {
        const epoch = query.number("epoch");
        const row = eventOf(database, "OfficeTaken", epoch);
        const office = row && officeOf(database, row);
        const turn = turnOf(database, epoch, office?.committee ?? []);
        if (office === undefined && turn === undefined) throw notFound(`epoch ${epoch}`);
        return { epoch, ...(office && { office }), ...(turn && { turn }) };
      },
    },
    {
      path: "/draws-of/:account",
      about: "Why a validator was drawn or not in the last draws, and its weight in the next one",
      parameters: { account: VALIDATOR },
      answer({ database }, query): DrawsOf {
        const account = query.hex("account");
        const calculation = calculationOf(database, account);
        return {
          weight: weightAt(database, account, Number.MAX_SAFE_INTEGER),
          total: totalNow(database),
          ...(calculation && { calculation }),
          items: explain(database, account),
        };
      },
    },
  ],
  search({ database }, text) {
    const number = numberIn(text, "epoch");
    const row = number === undefined ? undefined : eventOf(database, "OfficeTaken", number);
    return row === undefined ? [] : [{ kind: "Epoch", title: `Epoch ${number}`, path: `/epochs/${number}` }];
  },
};
