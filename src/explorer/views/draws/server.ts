/** Shows the draw of each committee, and explains its result for a validator. */
import type { Database } from "../../database.js";
import type { Page } from "../../lines.js";
import { eventsNamed } from "../../lists.js";
import { EPOCH, VALIDATOR, wholeNumber } from "../../parameters.js";
import { notFound, numberIn } from "../../query.js";
import { type EventRow, argsOf, listOf, numberOf, textOf, sourceOf } from "../../records.js";
import type { ViewServer } from "../../view.js";
import { obstacleAt } from "../validators/table.js";
import { gridOf } from "./grid.js";
import { PLACES, TABLES, applyToDraws, drawOf, forgetDrawsAbove, totalNow, weightAt } from "./table.js";
import { epochLine, eventOf, seatsIn, termsAfter } from "./terms.js";
import {
  type DrawnMember,
  type DrawsOf,
  type EpochDetail,
  type EpochLine,
  type Explanation,
  GRID_EPOCHS,
  GRID_VALIDATORS,
  type Grid,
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
  const drawn = (draw?.places ?? []).slice(0, seats + RESERVES).map(({ account, weight, left }, i): DrawnMember => ({
    place: i + 1,
    account,
    weight,
    chance: weight / left,
    inOffice: inOffice.has(account),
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

/** Explains, for each recent rotation, at which position a validator was drawn or why it was not drawn. */
function explain(database: Database, account: string): Explanation[] {
  const turns = database.all<EventRow>("SELECT * FROM events WHERE name = 'Frozen' ORDER BY id DESC LIMIT ?", TURNS);
  return turns.map((row) => {
    const epoch = numberOf(argsOf(row), "epoch");
    const seats = numberOf(argsOf(row), "seats");
    const draw = drawOf(database, row.id);
    const total = draw?.total ?? totalNow(database);
    const weight = weightAt(database, account, row.id);
    const share = total === 0 ? 0 : weight / total;
    const chance = `it had ${weight.toLocaleString("en-GB")} of a weight of ${total.toLocaleString("en-GB")} (${(100 * share).toFixed(1)}%)`;
    if (weight === 0) {
      const reason = obstacleAt(database, account, row.block) ?? "its weight had not been refreshed";
      return { epoch, place: 0, words: `not drawn: ${reason} when the weights were locked` };
    }
    if (draw === undefined)
      return { epoch, place: 0, words: `not decided yet: the beacon has not been posted; ${chance}` };
    const place = draw.places.findIndex((one) => one.account === account) + 1;
    if (place === 0) return { epoch, place, words: `not drawn: it came after place ${PLACES}; ${chance}` };
    const words =
      place <= seats
        ? `drawn in place ${place} of ${seats}; ${chance}`
        : `not drawn: it was in place ${place}, and there are ${seats} seats; ${chance}`;
    return { epoch, place, words };
  });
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
        const committee = row === undefined ? [] : listOf(argsOf(row), "committee");
        const turn = turnOf(database, epoch, committee);
        if (row === undefined && turn === undefined) throw notFound(`epoch ${epoch}`);
        const [next] = row === undefined ? [] : termsAfter(database, row.id, 1);
        const ended = next === undefined ? {} : { ended: sourceOf(next) };
        return {
          epoch,
          ...(row === undefined ? {} : { office: { ...epochLine(database, row), committee, ...ended } }),
          ...(turn === undefined ? {} : { turn }),
        };
      },
    },
    {
      path: "/draws-of/:account",
      about: "Why a validator was drawn or not in the last draws, and its weight in the next one",
      parameters: { account: VALIDATOR },
      answer({ database }, query): DrawsOf {
        const account = query.hex("account");
        return {
          weight: weightAt(database, account, Number.MAX_SAFE_INTEGER),
          total: totalNow(database),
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
