/**
 * Reconstructs a ceremony from its events: who was invited, accepted, dealt, complained and acknowledged in each
 * attempt; who failed or did not respond; and the stake slashed in the same transaction. A transaction may end one
 * attempt and start the next: events before the first one of the next attempt belong to the previous attempt.
 */
import { quorumOf } from "../../../base/statements/quorum.js";
import type { Args } from "../../json.js";
import type { Database } from "../../database.js";
import type { Source } from "../../lines.js";
import { type EventRow, argsOf, eventsAbout, listOf, newest, numberOf, textOf, sourceOf } from "../../records.js";
import { isNobody } from "../../wording.js";
import { ceremonyKind, offenceName } from "../../words.js";
import type { Draft, Person } from "./draft.js";
import { timelineOf } from "./timeline.js";
import { type Attempt, type CeremonyStory, NOT_ACTIVATED, type Participant, type Phase } from "./view.js";

/** Maximum number of events of a ceremony; with 32 seats an attempt has some 150. */
const MOST_EVENTS = 10_000;

export interface Story {
  readonly kind: ReturnType<typeof ceremonyKind>;
  readonly seats: number;
  readonly threshold: number;
  readonly started: Source;
  readonly ended: Source | undefined;
  readonly attempts: readonly Attempt[];
}

function person(people: Map<string, Person>, account: string): Person {
  const key = account.toLowerCase();
  const known = people.get(key) ?? { account: key, seat: 0, invited: 0, counted: false };
  people.set(key, known);
  return known;
}

function inSeat(people: Map<string, Person>, seat: number): Person | undefined {
  return [...people.values()].find((one) => one.seat === seat);
}

/** The committee in office before a block, which deals in a resharing. */
function officeBefore(database: Database, id: number): readonly string[] {
  const row = database.get<EventRow>(
    "SELECT * FROM events WHERE name = 'OfficeTaken' AND id < ? ORDER BY id DESC LIMIT 1",
    id,
  );
  return row === undefined ? [] : listOf(argsOf(row), "committee");
}

/**
 * Reconstructs a ceremony's attempts from its events.
 * @param rows events of one ceremony in the order of the chain, starting with `CeremonyStarted`
 */
export function tellStory(database: Database, rows: readonly EventRow[]): Story | undefined {
  const [first] = rows;
  if (first === undefined || first.name !== "CeremonyStarted") return undefined;
  const begin = argsOf(first);
  const kind = ceremonyKind(textOf(begin, "kind"));
  const committee = kind === "resharing" ? officeBefore(database, first.id) : [];
  const drafts: Draft[] = [];
  let ended: Source | undefined;
  for (const row of rows.slice(1)) {
    const args = argsOf(row);
    const number = numberOf(args, "attempt");
    if (number === 0) continue;
    let draft = drafts.at(-1);
    if (draft?.attempt !== number) {
      draft = newDraft(number, drafts.length === 0 ? first.id : row.id, numberOf(begin, "seats"), committee);
      drafts.push(draft);
    }
    draft.hashes.add(row.hash);
    const isOver = applyStep(draft, row, args);
    // A re-key has a single attempt.
    if (isOver || (kind === "re-key" && row.name === "AttemptFailed")) ended = sourceOf(row);
  }
  drafts[0]?.hashes.add(first.hash);
  drafts.forEach((draft, i) => addCosts(database, draft, drafts[i + 1]?.first ?? Infinity));
  return {
    kind,
    seats: numberOf(begin, "seats"),
    threshold: numberOf(begin, "threshold"),
    started: sourceOf(first),
    ended,
    attempts: drafts.map((draft) => finished(database, draft)),
  };
}

function newDraft(attempt: number, first: number, seats: number, committee: readonly string[]): Draft {
  const dealers = new Map<string, Person>();
  committee.forEach((account, i) => {
    if (!isNobody(account)) person(dealers, account).seat = i + 1;
  });
  return {
    attempt,
    first,
    seats,
    phases: [],
    phase: "accept",
    deadline: 0,
    people: new Map(),
    absent: [],
    dealers,
    failures: [],
    hashes: new Set(),
  };
}

/** Applies an event, and measures the phases. Returns whether it ended the ceremony. */
function applyStep(draft: Draft, row: EventRow, args: Args): boolean {
  const isOver = applyEvent(draft, row, args);
  const { phase, deadline, phases } = draft;
  const last = phases.at(-1);
  if (last?.phase === phase) phases[phases.length - 1] = { ...last, deadline };
  else {
    if (last !== undefined) phases[phases.length - 1] = { ...last, end: row.time };
    if (phase !== "active" && phase !== "failed") phases.push({ phase, start: row.time, deadline });
  }
  return isOver;
}

function applyEvent(draft: Draft, row: EventRow, args: Args): boolean {
  const { people, failures } = draft;
  const source = sourceOf(row);
  const dealers = draft.dealers.size > 0 ? draft.dealers : people;
  const fail = (one: Person | undefined, words: string, isMissed = false): void => {
    failures.push({ account: one?.account ?? "", seat: one?.seat ?? 0, words, isMissed, cost: "0", source });
  };
  const miss = (one: Person, duty: string): void => fail(one, `did not ${duty}`, true);
  const failSilentDealers = (): void => {
    for (const one of dealers.values()) if (one.dealt === undefined && one.seat > 0) miss(one, "deal in time");
  };
  const complainant = (): Person | undefined => {
    const one = inSeat(people, numberOf(args, "receiver"));
    if (one !== undefined) one.judged = true;
    return one;
  };
  const disqualify = (words: string): void => {
    fail(inSeat(dealers, numberOf(args, "dealer")), words);
    // A dealing was disqualified, which changes the resulting shares. So earlier acknowledgements are void.
    for (const one of people.values()) one.acknowledged = undefined;
  };
  if (textOf(args, "deadline") !== "") draft.deadline = numberOf(args, "deadline");
  switch (row.name) {
    case "Invited": {
      const invited = new Set(
        listOf(args, "accounts")
          .filter((account) => !isNobody(account))
          .map((one) => one.toLowerCase()),
      );
      for (const [account, one] of people) {
        if (invited.has(account) || one.accepted !== undefined) continue;
        miss(one, "accept in time, and was replaced by the next candidate");
        draft.absent.push({ ...one, until: row.time });
        people.delete(account);
      }
      for (const account of invited) person(people, account).invited ||= row.time;
      break;
    }
    case "Accepted":
      person(people, textOf(args, "account")).accepted = source;
      break;
    case "Seated": {
      const seated = listOf(args, "accounts").map((account) => account.toLowerCase());
      for (const [account, one] of people) {
        if (seated.includes(account)) continue;
        miss(one, "accept in time; its seat remains empty");
        draft.absent.push({ ...one, until: row.time });
        people.delete(account);
      }
      for (const [i, account] of seated.entries()) if (!isNobody(account)) person(people, account).seat = i + 1;
      draft.phase = "deal";
      break;
    }
    case "Dealt": {
      const dealer = inSeat(dealers, numberOf(args, "dealer"));
      if (dealer !== undefined) dealer.dealt = source;
      break;
    }
    case "Dealings":
      failSilentDealers();
      draft.phase = "complain";
      break;
    case "ComplaintUpheld":
      complainant();
      disqualify(`dealt an invalid share to seat ${numberOf(args, "receiver")}`);
      break;
    case "ComplaintRefuted":
      fail(complainant(), `complained about a valid share of seat ${numberOf(args, "dealer")}`);
      break;
    case "CommitmentMalformed":
      disqualify(`dealt a commitment (number ${numberOf(args, "index")}) that cannot be decoded`);
      break;
    case "Closed": {
      const counted = BigInt(textOf(args, "counted") || 0);
      for (const one of dealers.values()) one.counted = ((counted >> BigInt(one.seat)) & 1n) === 1n;
      for (const one of people.values()) if (one.judged !== true) miss(one, "confirm its shares in time");
      draft.phase = "acknowledge";
      break;
    }
    case "Acknowledged": {
      const one = inSeat(people, numberOf(args, "receiver"));
      if (one !== undefined) Object.assign(one, { acknowledged: source, judged: true });
      break;
    }
    case "AttemptFailed":
      if (draft.phase === "accept") {
        for (const one of people.values()) if (one.accepted === undefined) miss(one, "accept in time");
      }
      if (draft.phase === "deal") failSilentDealers();
      if (draft.phase === "acknowledge") {
        for (const one of people.values())
          if (one.acknowledged === undefined) miss(one, "acknowledge its shares in time");
      }
      draft.cause = causeOf(draft);
      draft.phase = "failed";
      break;
    case "Activated":
      draft.phase = "active";
      draft.deadline = 0;
      return true;
    default:
  }
  return false;
}

/** Why an attempt failed in its current phase. */
function causeOf({ phase, people, seats }: Draft): string {
  if (phase === "accept") return "too few validators accepted";
  if (phase === "deal") return "too few members dealt";
  if (phase === "complain") return "too few dealings were valid";
  const acknowledged = [...people.values()].filter((one) => one.acknowledged !== undefined);
  return acknowledged.length < quorumOf(seats).a ? "too few members acknowledged their shares" : NOT_ACTIVATED;
}

/**
 * Adds the stake that was slashed in the ceremony's own transactions.
 * @param next row id of the first event of the next attempt
 */
function addCosts(database: Database, draft: Draft, next: number): void {
  for (const hash of draft.hashes) {
    const slashes = database.all<EventRow>("SELECT * FROM events WHERE hash = ? AND name = 'Slashed'", hash);
    for (const row of slashes.filter(({ id }) => id > draft.first && id < next)) {
      const args = argsOf(row);
      const account = textOf(args, "account").toLowerCase();
      const cost = textOf(args, "amount");
      const at = draft.failures.findIndex(
        (one) => one.account === account && one.source.hash === hash && one.cost === "0",
      );
      const known = draft.failures[at];
      if (known !== undefined) draft.failures[at] = { ...known, cost };
      else
        draft.failures.push({
          account,
          seat: (draft.dealers.get(account) ?? draft.people.get(account))?.seat ?? 0,
          words: `was slashed for ${offenceName(args["offence"])}`,
          isMissed: false,
          cost,
          source: sourceOf(row),
        });
    }
  }
}

function finished(database: Database, draft: Draft): Attempt {
  const { attempt, phase, cause, deadline, people, dealers, failures, hashes } = draft;
  let gas = 0;
  for (const hash of hashes) {
    gas += database.get<{ gasUsed: number }>("SELECT gasUsed FROM transactions WHERE hash = ?", hash)?.gasUsed ?? 0;
  }
  const sorted = (map: Map<string, Person>): Participant[] =>
    [...map.values()].toSorted((a, b) => a.seat - b.seat || (a.account < b.account ? -1 : 1));
  const timeline = timelineOf(draft);
  return {
    attempt,
    phase,
    ...(cause === undefined ? {} : { cause }),
    deadline,
    participants: sorted(people),
    dealers: sorted(dealers),
    failures,
    gas,
    timeline,
  };
}

const NEXT: Readonly<Record<Phase, string>> = {
  accept:
    "Invited members post their one-time keys. Members that miss the deadline are replaced by the next candidates.",
  deal: "Dealers post their dealings. Dealers that miss the deadline are slashed.",
  complain: "Receivers check their shares, and either complain or acknowledge the outcome.",
  acknowledge:
    "The remaining receivers acknowledge their new shares. With enough acknowledgements and a signature the committee takes office.",
  active: "Completed: its committee took office.",
  failed: "This attempt failed; the next one starts.",
};

/** Events of a ceremony in the order of the chain. */
export function eventsOfCeremony(database: Database, ceremony: string): readonly EventRow[] {
  return eventsAbout(database, "ceremony", ceremony, MOST_EVENTS).filter(({ contract }) => contract === "ceremony");
}

/**
 * Returns a ceremony, reconstructed from its stored events.
 * @param newest row id of the last event to consider; the index may have later ones
 */
export function ceremonyOf(database: Database, ceremony: string, newest = Infinity): CeremonyStory | undefined {
  const story = tellStory(
    database,
    eventsOfCeremony(database, ceremony).filter(({ id }) => id <= newest),
  );
  if (story === undefined) return undefined;
  const { kind, seats, threshold, started, ended, attempts } = story;
  const last = attempts.at(-1);
  const phase = last?.phase ?? "accept";
  return {
    ceremony,
    kind,
    seats,
    threshold,
    attempts: attempts.length,
    phase,
    deadline: last?.deadline ?? 0,
    words: last?.timeline.words ?? "has just started",
    failures: attempts.reduce((sum, { failures }) => sum + failures.length, 0),
    started,
    ...(ended === undefined ? {} : { ended }),
    list: attempts.toReversed(),
    gas: attempts.reduce((sum, { gas }) => sum + gas, 0),
    next:
      phase === "failed" && ended !== undefined ? "The ceremony failed; the previous keys remain in use." : NEXT[phase],
  };
}

/** Number of the newest ceremony; undefined before the first. */
export function newestCeremony(database: Database): string | undefined {
  const row = newest(database, "CeremonyStarted");
  return row === undefined ? undefined : textOf(row.args, "ceremony");
}
