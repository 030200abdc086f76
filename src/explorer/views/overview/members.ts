/**
 * Derives each member's status from its latest activity. A missed duty marks a member as silent only until its next
 * transaction, since a late member is not down.
 */
import { marginOf } from "../../../committee/core/margin.js";
import type { Facts, OfficeFacts, SeatFacts } from "./facts.js";
import type { Finding, Level, Seat } from "./view.js";
import { capital, isNobody, listed, membersNamed, span } from "../../wording.js";

/**
 * Number of missed posts of a revocation head after which a member counts as silent. A single one may only mean
 * that another member was faster.
 */
const MISSED_POSTS = 2;

function silenceOf({ seen, missed, missedPosts }: SeatFacts): string | undefined {
  if (missed !== undefined && (seen?.source.time ?? 0) < missed.time) return missed.words;
  return missedPosts < MISSED_POSTS ? undefined : `did not post ${missedPosts} heads for which it was first`;
}

export function seatsOf({ seats }: OfficeFacts): Seat[] {
  return seats.map((one) => {
    const { missed: _, missedPosts: __, outage, ...seat } = one;
    // Do not flag a member whose only problem is that it cannot reach a quorum.
    if (seat.condition?.cause === "quorum" || seat.isPreparing) return seat;
    if (outage !== undefined) return { ...seat, silent: outage.words, ...(!outage.isWaiting && { isDown: true }) };
    const silent = one.sound && seat.condition?.state !== "signs" ? silenceOf(one) : undefined;
    return silent === undefined ? seat : { ...seat, silent };
  });
}

/** Maximum number of endpoints that a remedy names. */
const NAMED = 5;

/** Returns advice for the operator about validators that miss their duties. */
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

/** Formats the remaining fault tolerance: "no other may fail", "2 more may fail". */
export function mayFail(spare: number): string {
  return `${spare <= 0 ? "no other" : `${spare} more`} may fail`;
}

/** Number of seats that may still fail before the swarm cannot sign. */
export function spareOf({ margin }: OfficeFacts, seats: readonly Seat[]): number {
  return margin - seats.filter(({ sound, silent }) => sound && silent !== undefined).length;
}

/**
 * Reports the members that are down or silent.
 * @param signing "bad" if a signature is overdue
 */
export function membersFinding({ office, nodes, now, labels }: Facts, signing: Level | undefined): Finding | undefined {
  if (office === undefined) return undefined;
  const seats = seatsOf(office);
  const silent = seats.filter((seat) => seat.silent !== undefined);
  const [first] = silent;
  if (first === undefined) return undefined;
  const isOne = silent.length === 1;
  const spare = spareOf(office, seats);
  const [it, is] = isOne ? ["it", "it is"] : ["them", "they are"];
  const isDown = silent.every((seat) => seat.isDown);
  const isKnown = silent.every((seat) => seat.isDown || seat.condition !== undefined);
  const margin = mayFail(marginOf(spare, nodes));
  let rest = isKnown ? margin : `if ${is} down, ${margin}`;
  if (spare >= 0 && signing === "bad") rest = `at least ${spare + 1} more cannot sign or post`;
  if (spare < 0) rest = `without ${it} the committee cannot sign`;
  const newest = Math.max(0, ...silent.map(({ seen }) => seen?.source.time ?? 0));
  const last = newest === 0 ? "never seen on the ledger" : `last seen ${span(now - newest)} ago`;
  const several = isDown
    ? "are down"
    : silent.some((seat) => seat.isDown)
      ? "are down or silent"
      : "missed their last duties";
  const what = isOne ? String(first.silent) : isKnown && !isDown ? "do not sign" : several;
  return {
    level: "warning",
    title: isOne ? "Member" : "Members",
    detail: `${capital(membersNamed(silent, labels))} ${what}${isKnown ? "" : `, ${last}`}: ${rest}.`,
    brief: `${membersNamed(silent)} ${isDown ? "down" : isKnown ? "not signing" : "silent"}`,
    path: isOne ? `/validators/${first.account}` : "/validators",
    remedy: checkValidators(awayFrom(office)),
  };
}

/**
 * Reports candidates without a seat that may be down, except those already reported for leaving a seat empty. Signing
 * does not depend on them.
 */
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
 * Says why the committee cannot sign, if the members' reports show that. No signature outweighs them: it may predate
 * the last failure.
 */
export function whyUnable({ office }: Facts): string | undefined {
  if (office?.seats.some(({ outage }) => outage !== undefined) !== true) return undefined;
  const signing = office.seats.filter(({ account, outage }) => !isNobody(account) && outage === undefined);
  const waiting = office.seats.filter(({ outage }) => outage?.isWaiting);
  // If only one member is polled, its report of a missing quorum may be the only evidence.
  const isTold =
    waiting.some(({ condition }) => condition?.cause === "quorum") &&
    signing.every(({ condition }) => condition === undefined);
  if (signing.length >= office.t && !isTold) return undefined;
  const up = signing.length + waiting.length;
  if (up >= office.t) return `seat ${waiting[0]?.seat} ${waiting[0]?.outage?.words}`;
  return `${up === 0 ? "none" : `only ${up}`} of ${office.n} members ${up > 1 ? "are" : "is"} up, and ${office.t} are needed`;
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
