/**
 * Checks of a mesh by what is recorded on the ledger. Each finding describes the state, and the consequence if it is
 * bad.
 */
import { marginOf } from "../../../committee/core/margin.js";
import { isAtStandstill } from "../../status.js";
import type { Schedule } from "../shards/view.js";
import { endingFindings } from "./endings.js";
import type { Facts, OfficeFacts } from "./facts.js";
import { fundsFinding } from "./funds.js";
import { ceremonyFinding } from "./handover.js";
import { issuerFindings } from "./issuer.js";
import {
  awayFrom,
  checkValidators,
  mayFail,
  membersFinding,
  portsFinding,
  seatsOf,
  silentCandidatesFinding,
  spareOf,
  whyUnable,
} from "./members.js";
import { nodesFinding } from "./nodes.js";
import { recoveryFinding } from "./recovery.js";
import type { Finding, Level, Seat } from "./view.js";
import { LATE_SECONDS, capital, fleetNamed, isNobody, membersNamed, plural, span } from "../../wording.js";

/** Seconds that a new mesh may take to generate its first group keys before that counts as a problem. */
const FOUNDING_SECONDS = 3_600;

/**
 * Returns when the signature after the one at `time` is overdue: after twice the usual interval plus a tolerance. The
 * tolerance ends early if the newest head expires.
 */
export function overdueFrom({ postedEvery, head }: Facts, time: number): number {
  const due = time + 2 * postedEvery;
  return Math.min(due + LATE_SECONDS, Math.max(due, head?.expires ?? Infinity));
}

/** Titles of the findings that can lead the health summary. */
export const LEDGER = "Ledger";
export const SIGNATURES = "Signatures";

const DISSOLVED: Finding = {
  level: "bad",
  title: SIGNATURES,
  detail:
    "The mesh was dissolved, which is final: it signs nothing any more. Validators get their stakes back with swarmkeep validator exit and withdraw.",
  brief: "dissolved",
  obstacle: "it is dissolved",
  path: "/events?name=Dissolved",
};

const STOLEN: Finding = {
  level: "bad",
  title: "Stolen keys",
  detail:
    "The group keys are declared stolen. The ledger accepts no revocation or other decision of theirs until the founder has completed swarmkeep mesh recover.",
  brief: "keys declared stolen",
  obstacle: "its group keys are declared stolen",
  path: "/events?name=KeysDisabled",
};

/** Returns the findings, sorted by severity and then by importance. */
export function findingsOf(facts: Facts): Finding[] {
  if (facts.isDissolved === true) return [DISSOLVED, chain(facts)];
  const signed = signing(facts);
  const all = [
    chain(facts),
    facts.areKeysDisabled === true ? STOLEN : undefined,
    recoveryFinding(facts),
    signed,
    nodesFinding(facts.nodes),
    committee(facts, signed?.level !== "bad"),
    ceremonyFinding(facts),
    membersFinding(facts, signed?.level),
    silentCandidatesFinding(facts),
    fundsFinding(facts.lowFunds ?? [], facts.labels),
    portsFinding(facts),
    keys(facts),
    list(facts),
    ...endingFindings(facts.endings ?? [], facts.now),
    ...issuerFindings(facts),
    candidates(facts),
    shards(facts),
    successor(facts),
  ];
  const order: readonly Level[] = ["bad", "warning", "note", "good"];
  return all.flatMap((finding) => finding ?? []).toSorted((a, b) => order.indexOf(a.level) - order.indexOf(b.level));
}

const NO_SERVICE = "Until this is resolved, there are no certificates, revocations or handovers.";

/** Checks whether the committee can sign, from validators' health reports and the newest signature on the ledger. */
function signing(facts: Facts): Finding | undefined {
  const { office, signature, head, now, postedEvery, status } = facts;
  if (office === undefined) return undefined;
  const title = SIGNATURES;
  const why = whyUnable(facts);
  if (why !== undefined)
    return {
      level: "bad",
      title,
      detail: `The committee cannot sign: ${why}. ${NO_SERVICE}`,
      brief: "cannot sign",
      obstacle: why,
      path: "/validators",
      remedy: checkValidators(awayFrom(office)),
    };
  if (signature === undefined)
    return { level: "note", title, detail: "The ledger has no signature of the committee yet." };
  const { time, hash } = signature.source;
  const path = `/transactions/${hash}`;
  const age = span(Math.max(0, now - time));
  // No signature can be posted while the chain is halted, so in that case judge by the last block's time.
  if (Math.min(now, isAtStandstill(facts) ? status.blockTime : now) <= overdueFrom(facts, time)) {
    const { level, words } = meaningOfSignature(facts, office);
    const detail = `${words}: last signature ${age} ago.`;
    return { level, title, detail, path, ...(level === "warning" && { obstacle: words.toLowerCase() }) };
  }
  if (head === undefined)
    return {
      level: "note",
      title,
      detail: `The last signature on the ledger is ${age} old. Validators post no heads in this mesh, so the ledger does not show whether they sign.`,
      path,
    };
  return {
    level: "bad",
    title,
    detail: `No signature on the ledger for ${age}, although one is due every ${span(postedEvery)}: fewer than ${office.t} of ${office.n} members are up, or none can pay for transactions. ${NO_SERVICE}`,
    brief: `no signature for ${age}`,
    obstacle: `the ledger has had no signature for ${age}`,
    path,
    remedy: checkValidators(suspects(facts)),
  };
}

/** Says what a signature that is not overdue shows. It proves only the past, so any doubt about the present prevails. */
function meaningOfSignature(facts: Facts, office: OfficeFacts): { readonly level: Level; readonly words: string } {
  const { validatorsAsked, status, nodes, areKeysDisabled } = facts;
  if (spareOf(office, seatsOf(office)) < 0)
    return { level: "warning", words: "Too few members are known to be up and eligible" };
  if (!validatorsAsked) return { level: "good", words: "Validators not asked" };
  if (status.phase !== "live" || isAtStandstill(facts) || marginOf(0, nodes) < 0 || areKeysDisabled === true)
    return { level: "note", words: "The ledger does not confirm that the committee signs" };
  return { level: "good", words: "Signing works" };
}

/**
 * Returns the members that may be causing a signing outage: the silent members or, if those do not explain it, all
 * members, least recently seen first.
 */
function suspects({ office }: Facts): readonly { readonly endpoint: string }[] {
  if (office === undefined) return [];
  const lastSeen = ({ seen }: Seat): number => seen?.source.time ?? 0;
  const seats = seatsOf(office).filter(({ sound }) => sound);
  const silent = seats.filter((seat) => seat.silent !== undefined);
  return [
    ...(seats.length - silent.length < office.t ? silent : seats.toSorted((a, b) => lastSeen(a) - lastSeen(b))),
    ...office.absent.filter(({ isBack }) => !isBack),
  ];
}

function chain(facts: Facts): Finding {
  const { now, status } = facts;
  const title = LEDGER;
  if (status.problem !== undefined) {
    const { message, advice } = status.problem;
    return { level: "bad", title, detail: `${capital(message)}. ${advice} Data is shown as of block ${status.block}.` };
  }
  const behind = status.head - status.block;
  if (status.phase !== "live")
    return { level: "note", title, detail: `The index is ${plural(behind, "block")} behind and catching up.` };
  const age = Math.max(0, now - status.blockTime);
  if (isAtStandstill(facts))
    return {
      level: "warning",
      title,
      detail: `No new block for ${span(age)}: the ledger is at a standstill, and nothing can be posted.`,
      obstacle: `the ledger has had no new block for ${span(age)}`,
      remedy: `Check whether the node at ${status.node} is connected to its chain.`,
    };
  return { level: "good", title, detail: `Block ${status.block}, ${span(age)} ago.`, path: `/blocks/${status.block}` };
}

/**
 * Reports whether a committee is in office, and whether any of its seats are empty or no longer eligible.
 * @param isSigning false if signatures are overdue
 */
function committee({ office, nodes, began, now, labels }: Facts, isSigning: boolean): Finding | undefined {
  const title = "Committee";
  if (began === undefined)
    return { level: "bad", title, detail: "The mesh has not started: its genesis document has not been submitted." };
  if (office === undefined) {
    const level = now - began > FOUNDING_SECONDS ? "bad" : "note";
    const detail = "No committee is in office yet: the members first have to generate the group keys.";
    return { level, title, detail, path: "/ceremonies" };
  }
  const { n, t, margin, epoch, seats, absent } = office;
  const empty = seats.filter(({ account }) => isNobody(account));
  const lost = seats.filter(({ sound, account }) => !sound && !isNobody(account));
  if (margin < 0)
    return {
      level: "bad",
      title,
      detail: `Only ${t + margin} of ${n} members are still eligible, but ${t} are needed for a signature: it takes members that are leaving, jailed or slashed.`,
      path: "/validators",
    };
  // If members are silent or signatures are overdue, the findings about those problems already say how many more
  // members may fail.
  const isComplete = isSigning && seatsOf(office).every(({ silent }) => silent === undefined);
  if (lost.length + empty.length > 0) {
    const are = (some: readonly unknown[]): string => (some.length === 1 ? "is" : "are");
    const away = awayFrom(office);
    const who = absent.map(({ account }) => ({ account, seat: 0 }));
    const why = who.length === 0 ? "" : `, since ${membersNamed(who, labels)} did not accept in time`;
    const parts = [
      ...(empty.length === 0 ? [] : [`${membersNamed(empty)} ${are(empty)} empty until the next handover${why}`]),
      ...(lost.length === 0 ? [] : [`${membersNamed(lost, labels)} ${are(lost)} no longer eligible`]),
    ];
    return {
      level: "warning",
      title,
      detail: `${capital(parts.join("; "))}${isComplete ? `: ${mayFail(marginOf(margin, nodes))}` : ""}.`,
      brief: empty.length > 0 ? `${membersNamed(empty)} empty` : `${membersNamed(lost)} not eligible`,
      path: "/validators",
      ...(away.length === 0 ? {} : { remedy: checkValidators(away) }),
    };
  }
  if (!isComplete) return undefined;
  const least = marginOf(margin, nodes);
  const rest = least < margin ? `, but of the ledger's nodes ${mayFail(least)}` : `, so ${margin} may fail`;
  return {
    level: "good",
    title,
    detail: `${n} members in office for epoch ${epoch}; ${t} are needed for a signature${rest}.`,
    path: "/validators",
  };
}

const CERTIFY = "Run `swarmkeep mesh certify` with the root CA.";

function keys({ office, certified }: Facts): Finding | undefined {
  if (office === undefined) return undefined;
  const title = "Group keys";
  const which = `generation ${office.generation}`;
  if (!certified)
    return {
      level: "warning",
      title,
      detail: `The root CA has not certified the keys of ${which} yet: devices do not accept them.`,
      path: "/certificates",
      remedy: CERTIFY,
    };
  return { level: "good", title, detail: `Keys of ${which}, certified by the root CA.`, path: "/certificates" };
}

function list(facts: Facts): Finding | undefined {
  const { head, office, now, headSeconds, headLifetimeSeconds, postedEvery, signature } = facts;
  if (office === undefined) return undefined;
  const title = "Revocation list";
  const path = "/revocation";
  if (head === undefined) {
    const late = now - office.source.time > headSeconds + LATE_SECONDS;
    const detail =
      "There is no head on the ledger yet. Validators may be configured not to post heads; devices then get them only from validators.";
    return { level: late ? "warning" : "note", title, detail, path };
  }
  const age = span(Math.max(0, now - head.issued));
  if (now > head.expires && postedEvery >= headLifetimeSeconds && now <= overdueFrom(facts, head.issued))
    return {
      level: "note",
      title,
      detail: `The ledger gets a head every ${span(postedEvery)}, which is valid for ${span(headLifetimeSeconds)}. In between, only validators have a valid one.`,
      path,
    };
  if (now > head.expires)
    return {
      level: "bad",
      title,
      detail: `The newest head on the ledger expired ${span(now - head.expires)} ago: verifiers refuse all devices under it.`,
      path,
    };
  const isLate = now > overdueFrom(facts, head.issued);
  // Report late heads only if the committee can sign; otherwise the finding about signatures covers them.
  if (
    isLate &&
    whyUnable(facts) === undefined &&
    signature !== undefined &&
    now <= overdueFrom(facts, signature.source.time)
  )
    return {
      level: "warning",
      title,
      detail: `The newest head on the ledger is ${age} old, although the committee signs; one is due every ${span(postedEvery)}.`,
      path,
    };
  return {
    level: isLate ? "warning" : "good",
    title,
    detail: `Head ${head.number}, ${age} old, valid for another ${span(head.expires - now)}.`,
    path,
  };
}

function candidates({ candidates: { eligible, seats }, office }: Facts): Finding | undefined {
  if (seats === 0 || eligible >= seats) return undefined;
  const level: Level = office === undefined ? "bad" : "warning";
  return {
    level,
    title: "Candidates",
    detail: `${plural(eligible, "validator is", "validators are")} eligible for ${seats} seats.`,
    path: "/validators",
    remedy: "Admit more validators with `swarmkeep mesh admit`, or start those that were admitted.",
  };
}

function shards({ shards: all, now, labels }: Facts): Finding | undefined {
  const [first] = all;
  if (first === undefined) return undefined;
  const title = "Shards";
  const told = (some: readonly Schedule[]): Pick<Finding, "title" | "path"> & { readonly fleets: string } => {
    const [one] = some;
    const many = some.length !== 1 || one === undefined;
    return {
      title,
      fleets: many ? `${some.length} fleets` : fleetNamed(one.fleetId, labels),
      path: many ? "/shards" : `/shards/${one.fleetId}/0`,
    };
  };
  const invalid = all.filter(({ current }) => current?.joint !== undefined && current.joint.settings === undefined);
  if (invalid.length > 0) {
    const { fleets, ...place } = told(invalid);
    return {
      level: "warning",
      ...place,
      detail: `The joint shards of ${fleets} have invalid settings: devices get no new keys.`,
      remedy: "Post a new version with `swarmkeep shards generate --joint ...`.",
    };
  }
  // Find fleets whose next version of shards is overdue. Their generator is probably not running, and can still be
  // started in time while the current version is valid. `endingFindings` reports the end of a joint version.
  const late = all.filter(
    ({ current, latest, turn }) => current !== undefined && latest.joint === undefined && (turn?.at ?? 0) < now,
  );
  if (late.length > 0) {
    const { fleets, ...place } = told(late);
    return {
      level: "warning",
      ...place,
      detail: `The next version of the shards of ${fleets} is overdue.`,
      remedy: "Check whether `swarmkeep shards run` runs.",
    };
  }
  const over = all.filter(({ current, turn }) => current === undefined && turn?.kind !== "begins");
  if (over.length > 0) {
    const { fleets, ...place } = told(over);
    return {
      level: "note",
      ...place,
      detail: `No version of the shards of ${fleets} is valid: devices cannot rebuild their keys.`,
    };
  }
  const joint = all.filter(({ latest }) => latest.joint !== undefined);
  const kept = all.filter(({ latest }) => latest.joint === undefined);
  const next = Math.min(...kept.flatMap(({ turn }) => turn?.at ?? []));
  const sentences = [
    joint.length > 0 && `The committee generates the shards of ${told(joint).fleets} jointly.`,
    kept.length > 0 &&
      `Keys of ${told(kept).fleets} are kept in shards; the next version starts in ${span(next - now)}.`,
  ];
  const { fleets: _, ...place } = told(all);
  return { level: "good", ...place, detail: sentences.filter(Boolean).join(" ") };
}

function successor({ successor: next, successorObstacle: obstacle }: Facts): Finding | undefined {
  if (next === undefined) return undefined;
  return {
    level: obstacle?.kind === "false" ? "bad" : "warning",
    title: "Successor",
    detail: `The committee named a successor of this mesh: ${next}.${obstacle === undefined ? "" : ` It is not followed: ${obstacle.reason}.`}`,
  };
}
