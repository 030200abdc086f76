/** Shows the draw of each committee, and explains its result for a validator. */
import type { Database } from "../../database.js";
import type { Page } from "../../lines.js";
import { eventsNamed } from "../../lists.js";
import { EPOCH, VALIDATOR } from "../../parameters.js";
import { notFound, numberIn } from "../../query.js";
import { type EventRow, argsOf, listOf, newest, newestAbout, numberOf, textOf, sourceOf } from "../../records.js";
import type { ViewServer } from "../../view.js";
import { obstacleAt } from "../validators/table.js";
import { PLACES, TABLES, applyToDraws, drawOf, forgetDrawsAbove, totalNow, weightAt } from "./table.js";
import {
  type DrawnMember,
  type DrawsOf,
  type EpochDetail,
  type EpochLine,
  type Explanation,
  type Turn,
  manifest,
} from "./view.js";

/** Number of reserves that are shown after the members with seats. */
const RESERVES = 8;
/** Number of rotations that a validator's page explains. */
const TURNS = 10;

/** Returns the newest event with this name that refers to the epoch. */
function eventOf(database: Database, name: string, epoch: number): EventRow | undefined {
  return newestAbout(database, name, "epoch", String(epoch))[0];
}

/**
 * Seconds from the end of the previous term until a committee took office; undefined if that term did not end regularly.
 * @param office the event with which it took office
 */
function handoverSeconds(database: Database, office: EventRow): number | undefined {
  const before = database.get<{ time: number }>(
    "SELECT time FROM events WHERE name = 'OfficeTaken' AND id < ? ORDER BY id DESC LIMIT 1",
    office.id,
  );
  const term = numberOf(newest(database, "GenesisAccepted")?.args ?? {}, "parameters", "epochSeconds");
  const ended = (before?.time ?? Infinity) + term;
  return term === 0 || office.time < ended ? undefined : office.time - ended;
}

export function epochLine(database: Database, row: EventRow): EpochLine {
  const args = argsOf(row);
  const epoch = numberOf(args, "epoch");
  const wentBack = database.get("SELECT 1 FROM events WHERE hash = ? AND name = 'OfficeReverted' LIMIT 1", row.hash);
  const frozen = eventOf(database, "Frozen", epoch);
  const how = wentBack !== undefined ? "went back" : frozen === undefined ? "key generation" : "drawn";
  const seats = listOf(args, "committee").length;
  const took = how === "drawn" ? handoverSeconds(database, row) : undefined;
  return {
    epoch,
    generation: numberOf(args, "generation"),
    seats,
    how,
    ceremony: textOf(args, "ceremony"),
    ...(took === undefined ? {} : { handoverSeconds: took }),
    source: sourceOf(row),
  };
}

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
      about: "Committees that took office; `account` selects those with a member",
      list: { filters: ["account"] },
      answer: ({ database }, query): Page<EpochLine> =>
        eventsNamed(database, "OfficeTaken", query, {
          item: (row) => epochLine(database, row),
          isOfAccount: (row, _, account) =>
            listOf(argsOf(row), "committee").some((one) => one.toLowerCase() === account),
        }),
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
        const next =
          row === undefined
            ? undefined
            : database.get<EventRow>(
                "SELECT * FROM events WHERE name = 'OfficeTaken' AND id > ? ORDER BY id LIMIT 1",
                row.id,
              );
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
