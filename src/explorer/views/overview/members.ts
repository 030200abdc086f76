/**
 * Members in office by what was last seen of them. A missed duty counts until the next transaction: a member that was
 * late is not down.
 */
import type { Facts, OfficeFacts, SeatFacts } from "./facts.js";
import type { Finding, Level, Seat } from "./view.js";
import { LATE_SECONDS, capital, isNobody, listed, membersNamed, span } from "../../wording.js";

/** A single missed turn may only mean that another member was faster. */
const MISSED_TURNS = 2;

function silenceOf({ seen, missed, missedTurns }: SeatFacts): string | undefined {
  if (missed !== undefined && (seen?.source.time ?? 0) < missed.time) return missed.words;
  return missedTurns < MISSED_TURNS ? undefined : `did not post ${missedTurns} heads in its turn`;
}

export function seatsOf({ seats }: OfficeFacts): Seat[] {
  return seats.map((one) => {
    const { missed: _, missedTurns: __, outage, ...seat } = one;
    if (outage !== undefined) return { ...seat, silent: outage.words, isDown: true };
    const silent = one.sound ? silenceOf(one) : undefined;
    return silent === undefined ? seat : { ...seat, silent };
  });
}

/** Maximum number of endpoints that a remedy names. */
const NAMED = 5;

/** First step if validators do not perform their duties. */
export function checkValidators(validators: readonly { readonly endpoint: string }[]): string {
  const endpoints = validators.flatMap(({ endpoint }) => (endpoint === "" ? [] : endpoint));
  const more = endpoints.length > NAMED ? [`${endpoints.length - NAMED} more`] : [];
  const which = endpoints.length === 0 ? "" : ` at ${listed([...endpoints.slice(0, NAMED), ...more])}`;
  return `Check whether the ${validators.length === 1 ? "validator" : "validators"}${which} can run, reach the chain and pay for transactions.`;
}

/** Silent members, and the validators that left seats empty and are not back. */
export function awayFrom(office: OfficeFacts): readonly { readonly endpoint: string }[] {
  return [
    ...seatsOf(office).filter(({ silent }) => silent !== undefined),
    ...office.absent.filter(({ isBack }) => !isBack),
  ];
}

/** "no other may fail", "2 more may fail" */
export function mayFail(spare: number): string {
  return `${spare <= 0 ? "no other" : `${spare} more`} may fail`;
}

/** Number of seats that may still fail before the swarm cannot sign. */
export function spareOf({ margin }: OfficeFacts, seats: readonly Seat[]): number {
  return margin - seats.filter(({ sound, silent }) => sound && silent !== undefined).length;
}

/** @param signing "good" if the ledger has a recent signature, "bad" if one is overdue */
export function membersFinding({ office, now, labels }: Facts, signing: Level | undefined): Finding | undefined {
  if (office === undefined) return undefined;
  const seats = seatsOf(office);
  const silent = seats.filter((seat) => seat.silent !== undefined);
  const [first] = silent;
  if (first === undefined) return undefined;
  const isOne = silent.length === 1;
  const spare = spareOf(office, seats);
  const [it, is] = isOne ? ["it", "it is"] : ["them", "they are"];
  const isDown = silent.every((seat) => seat.isDown);
  let rest = isDown ? mayFail(spare) : `if ${is} down, ${mayFail(spare)}`;
  if (spare >= 0 && signing === "bad") rest = `at least ${spare + 1} more cannot sign or post`;
  if (spare < 0)
    rest =
      signing === "good"
        ? "some of them must be up, since the committee signs"
        : `without ${it} the committee cannot sign`;
  const newest = Math.max(0, ...silent.map(({ seen }) => seen?.source.time ?? 0));
  const last = newest === 0 ? "never seen on the ledger" : `last seen ${span(now - newest)} ago`;
  const several = isDown
    ? "are down"
    : silent.some((seat) => seat.isDown)
      ? "are down or silent"
      : "missed their last duties";
  const what = isOne ? String(first.silent) : several;
  return {
    level: "warning",
    title: isOne ? "Member" : "Members",
    detail: `${capital(membersNamed(silent, labels))} ${what}${isDown ? "" : `, ${last}`}: ${rest}.`,
    brief: `${membersNamed(silent)} ${isDown ? "down" : "silent"}`,
    path: isOne ? `/validators/${first.account}` : "/validators",
    remedy: checkValidators(awayFrom(office)),
  };
}

/** Candidates that may be down, unless empty seats show that. The committee does not depend on them. */
export function silentCandidatesFinding({ office, labels }: Facts): Finding | undefined {
  const silent = office?.silentCandidates.filter(
    ({ account }) => !office.absent.some((one) => one.account === account),
  );
  const [first] = silent ?? [];
  if (silent === undefined || first === undefined) return undefined;
  const who = membersNamed(
    silent.map(({ account }) => ({ account, seat: 0 })),
    labels,
  );
  const isOne = silent.length === 1;
  const isDown = silent.every((one) => one.isDown);
  const several = isDown
    ? "are down"
    : silent.some((one) => one.isDown)
      ? "are down or silent"
      : "missed their last duties";
  return {
    level: "note",
    title: "Not in office",
    detail: `${who} ${isOne ? first.silent : several}${isDown ? "" : ", and may be down"}.`,
    path: isOne ? `/validators/${first.account}` : "/validators",
  };
}

/**
 * Number of members that may sign if side ports show that these are too few; otherwise undefined. A later signature on
 * the ledger refutes ports that do not answer.
 */
export function tooFewUp({ office, signature }: Facts): number | undefined {
  const signed = signature?.source.time ?? 0;
  const up = office?.seats.filter(
    ({ account, outage }) =>
      !isNobody(account) && (outage === undefined || signed > (outage.since ?? Infinity) + LATE_SECONDS),
  );
  const hasOutage = office?.seats.some(({ outage }) => outage !== undefined) === true;
  return hasOutage && up !== undefined && up.length < office.t ? up.length : undefined;
}

export function portsFinding({ office }: Facts): Finding | undefined {
  const ports = office?.failingPorts ?? [];
  if (ports.length === 0) return undefined;
  const more = ports.length > NAMED ? [`${ports.length - NAMED} more`] : [];
  return {
    level: "warning",
    title: "Metrics",
    detail: `There is no answer from ${listed([...ports.slice(0, NAMED), ...more])}: a validator is down, or its side port cannot be reached.`,
    brief: "metrics missing",
    remedy: "Run `swarmkeep mesh status`, which asks each validator, and check the addresses of --metrics.",
  };
}
