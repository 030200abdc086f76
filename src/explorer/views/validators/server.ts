/** Lists validators, and shows a single one: its part in each ceremony, why it had no seat, and slashes. */
import { id } from "ethers";

import type { Database } from "../../database.js";
import type { Page } from "../../lines.js";
import { readPage } from "../../lists.js";
import { VALIDATOR, oneOf } from "../../parameters.js";
import { notFound } from "../../query.js";
import { type EventRow, argsOf, newest, newestAbout, newestBy, seenIn, sourceOf, textOf } from "../../records.js";
import type { ViewContext, ViewServer } from "../../view.js";
import { plural, short } from "../../wording.js";
import { ether, offenceName } from "../../words.js";
import { isRated } from "../service/table.js";
import { deviceOfOperator } from "../../../base/statements/device-operator.js";
import { ceremonyOf } from "../ceremonies/story.js";
import type { CeremonyStory } from "../ceremonies/view.js";
import { seatsIn } from "../draws/terms.js";
import { type BatchRow, batchOfDevice } from "../fleets/table.js";
import {
  TABLES,
  type ValidatorRow,
  applyToValidators,
  forgetValidatorsAbove,
  noteSenders,
  isEligible,
  minimumStake,
  obstacleAt,
  validatorAt,
  validatorNow,
} from "./table.js";
import {
  type CeremonyPart,
  type Slash,
  type ValidatorCounts,
  type ValidatorDetail,
  type ValidatorLine,
  manifest,
} from "./view.js";

/** The values of the state filter. `office` selects the current committee's members. */
const STATES = ["all", "office", "active", "admitted", "exiting", "exited"] as const;
/** Number of ceremonies on a validator's page. */
const CEREMONIES = 20;
/** Maximum number of slashes on a validator's page. */
const SLASHES = 200;

/** Seats of the committee in office by account; empty seats are omitted. */
export function seatsNow(database: Database): ReadonlyMap<string, number> {
  const office = newest(database, "OfficeTaken");
  return office === undefined ? new Map() : seatsIn(office.row);
}

function lineOf(database: Database, row: ValidatorRow, seats: ReadonlyMap<string, number>): ValidatorLine {
  const { account, state, operator, stake, endpoint, scope, quality, reputation } = row;
  const last = newestBy(database, account);
  return {
    account,
    state,
    operator,
    stake,
    endpoint,
    scope,
    seat: seats.get(account) ?? 0,
    quality,
    reputation,
    isRated: isRated(database, account),
    source: sourceOf(row),
    ...(last === undefined ? {} : { seen: seenIn(last) }),
  };
}

function slashesOf(database: Database, account: string): Slash[] {
  return newestAbout(database, "Slashed", "address", account, SLASHES).map((row) => {
    const args = argsOf(row);
    return {
      offence: offenceName(args["offence"]),
      amount: textOf(args, "amount"),
      left: textOf(args, "stake"),
      source: sourceOf(row),
    };
  });
}

/** A validator's actions in a ceremony, or why it did not take part. */
export function partIn(database: Database, account: string, detail: CeremonyStory): CeremonyPart {
  const { ceremony, list, seats } = detail;
  const newestAttempt = list[0];
  const of = { ceremony, attempt: newestAttempt?.attempt ?? 0 };
  const failures = list.flatMap((attempt) => attempt.failures).filter((one) => one.account === account);
  const [failure] = failures;
  const one = newestAttempt?.participants.find((participant) => participant.account === account);
  const dealer = newestAttempt?.dealers.find((participant) => participant.account === account);
  const fined = failures.reduce((sum, { cost }) => sum + BigInt(cost), 0n);
  const attempts = list.filter((attempt) => attempt.failures.some((one) => one.account === account)).length;
  const often = failures.length > 1 ? `, ${failures.length} failures in ${plural(attempts, "attempt")}` : "";
  const paid = fined === 0n ? "" : `, which cost ${ether(fined.toString())}`;
  const bad = failure === undefined ? "" : `${failure.words}${often}${paid}`;
  if (one !== undefined || dealer !== undefined) {
    const dealt = (one?.dealt ?? dealer?.dealt) !== undefined;
    const did = [
      ...(one === undefined ? [] : [one.accepted !== undefined ? "accepted" : "was invited"]),
      ...(dealt ? [one === undefined ? "dealt as a member of the previous committee" : "dealt"] : []),
      ...(one?.acknowledged === undefined ? [] : ["acknowledged its shares"]),
    ];
    const words = [...(did.length === 0 ? [] : [did.join(", ")]), ...(bad === "" ? [] : [bad])].join("; ");
    return { ...of, seat: one?.seat ?? 0, words: words === "" ? "nothing yet" : words, failed: failure !== undefined };
  }
  if (failure !== undefined) return { ...of, seat: 0, words: bad, failed: true };
  return { ...of, seat: 0, words: `not invited: ${whyNot(database, account, detail, seats)}`, failed: false };
}

/**
 * Explains why a validator had no seat in a ceremony. A resharing invites the drawn candidates; only the first key
 * generation invites them in the order of the registry, up to the number of seats.
 */
function whyNot(database: Database, account: string, { kind, started, list }: CeremonyStory, seats: number): string {
  const reason = obstacleAt(database, account, started.block);
  if (reason !== undefined) return reason;
  if (kind === "resharing") return "the seats went to candidates that were drawn before it";
  if (kind === "re-key") return "it was not among the members that replace the group keys";
  const position = validatorAt(database, account, started.block)?.position ?? 0;
  const before = database.get<{ count: number }>(
    "SELECT count(*) AS count FROM validators WHERE until IS NULL AND position < ?",
    position,
  );
  const place = (before?.count ?? 0) + 1;
  const invited = list.at(-1)?.participants.length ?? seats;
  return `it is a reserve: it is number ${place} in the list, and the first ${Math.min(seats, invited)} eligible validators have seats`;
}

function detailOf(context: ViewContext, account: string): ValidatorDetail {
  const { database } = context;
  const row = validatorNow(database, account);
  if (row === undefined) throw notFound(`validator ${account}`);
  const minimum = minimumStake(database);
  const numbers = database.all<EventRow>(
    "SELECT * FROM events WHERE name = 'CeremonyStarted' ORDER BY id DESC LIMIT ?",
    CEREMONIES,
  );
  const ceremonies = numbers.flatMap((event) => ceremonyOf(database, textOf(argsOf(event), "ceremony")) ?? []);
  const label = context.labels.get(account);
  return {
    ...lineOf(database, row, seatsNow(database)),
    ...(label !== undefined && id(label) === row.operator ? { operatorName: label } : {}),
    tlsPin: row.tlsPin,
    withdrawable: row.withdrawable,
    eligible: isEligible(database, row, minimum),
    minimumStake: minimum.toString(),
    slashes: slashesOf(database, account),
    parts: ceremonies.map((detail) => partIn(database, account, detail)),
  };
}

export const view: ViewServer = {
  manifest,
  tables: TABLES,
  apply: applyToValidators,
  noteSenders,
  forgetAbove: forgetValidatorsAbove,
  routes: [
    {
      path: "/validators",
      about: "Validators with stake, quality, reputation, seat in office, and their newest transaction",
      parameters: { state: oneOf("state of the validators; `office` for the committee in office", STATES, "all") },
      list: {
        sorts: {
          account: "account",
          stake: "gwei",
          quality: "quality",
          reputation: "reputation",
          endpoint: "endpoint",
          seen: "seen",
        },
        filters: ["account", "fleet"],
        isOldestFirst: true,
      },
      answer({ database }, query): Page<ValidatorLine> {
        const state = query.required("state");
        const seats = seatsNow(database);
        const members = [...seats.keys()];
        const [condition, values] =
          state === "office"
            ? [`AND account IN (${members.map(() => "?").join(", ")})`, members]
            : state === "all"
              ? ["", []]
              : ["AND state = ?", [state]];
        const batchOf = (row: ValidatorRow): BatchRow | undefined => {
          const device = deviceOfOperator(row.operator);
          return device === undefined ? undefined : batchOfDevice(database, device);
        };
        return readPage<ValidatorRow, ValidatorLine>(database, query, {
          sql: `SELECT * FROM validators WHERE until IS NULL ${condition}`,
          values,
          isOfAccount: ({ account }, _, wanted) => account === wanted,
          // A validator belongs to a fleet if it runs on a gateway, which is one of that fleet's devices.
          isOfFleet: (row, _, fleetId) => batchOf(row)?.fleetId === fleetId,
          key: "position",
          counts: "rows",
          item: (row) => lineOf(database, row, seats),
        });
      },
    },
    {
      path: "/validator-counts",
      about: "Numbers of validators by state",
      answer({ database }): ValidatorCounts {
        const rows = database.all<{ state: string; count: number }>(
          "SELECT state, count(*) AS count FROM validators WHERE until IS NULL GROUP BY state",
        );
        const of = (state: string): number => rows.find((row) => row.state === state)?.count ?? 0;
        const counts = { active: of("active"), admitted: of("admitted"), exiting: of("exiting"), exited: of("exited") };
        const office = seatsNow(database).size;
        return { office, all: counts.active + counts.admitted + counts.exiting + counts.exited, ...counts };
      },
    },
    {
      path: "/validators/:account",
      about: "A validator with its part in the last ceremonies, and the stake it lost",
      missing: "the account is not a validator",
      parameters: { account: VALIDATOR },
      answer: (context, query) => detailOf(context, query.hex("account")),
    },
  ],
  search({ database }, text) {
    if (text.length < 3) return [];
    // The beginning of an account, the hash of a TLS key, or a complete endpoint.
    const key = text.toLowerCase();
    const rows = /^0x[0-9a-f]{2,39}$/.test(key)
      ? database.all<ValidatorRow>(
          "SELECT * FROM validators WHERE until IS NULL AND account >= ? AND account < ? ORDER BY account LIMIT 5",
          key,
          `${key}g`,
        )
      : /^0x[0-9a-f]{64}$/.test(key)
        ? database.all<ValidatorRow>("SELECT * FROM validators WHERE tlsPin = ? AND until IS NULL LIMIT 5", key)
        : database.all<ValidatorRow>("SELECT * FROM validators WHERE endpoint = ? AND until IS NULL LIMIT 5", text);
    return rows.map(({ account, endpoint }) => ({
      kind: "Validator",
      title: endpoint === "" ? account : `${endpoint} (${short(account)})`,
      path: `/validators/${account}`,
    }));
  },
};
