/** Ceremonies under way: the handover to the next committee after an epoch, and the generation of keys. */
import { type CeremonyStory, type Failure, NOT_ACTIVATED } from "../ceremonies/view.js";
import type { Facts } from "./facts.js";
import { checkValidators, whyUnable } from "./members.js";
import type { Finding } from "./view.js";
import { LATE_SECONDS, capital, firstClause, membersNamed, plural, span } from "../../wording.js";

/** Tolerance for a draw and a resharing after the end of an epoch: the length of the epoch, within these bounds. */
const PATIENCE_SECONDS = { least: 120, most: 3_600 } as const;

export const HANDOVER = "Handover";

function failuresIn({ list }: CeremonyStory): readonly Failure[] {
  return list.find((attempt) => attempt.failures.length > 0)?.failures ?? [];
}

/** Returns advice for the operator if members missed deadlines. */
function remedyOf(running: CeremonyStory, { office }: Facts): { readonly remedy?: string } {
  const late = new Set(failuresIn(running).map(({ account }) => account));
  const members = office?.seats.filter(({ account }) => late.has(account)) ?? [];
  return members.length === 0 ? {} : { remedy: checkValidators(members) };
}

/** The newest failures: "seats 4 and 6 did not accept in time"; undefined if there are none. */
function reasonOf(running: CeremonyStory, { office, labels }: Facts): string | undefined {
  const failures = failuresIn(running);
  // Mention a missed activation separately, because no member's failure explains it.
  const last = running.list.find(({ cause }) => cause !== undefined);
  const unexplained = last?.cause === NOT_ACTIVATED ? [`in attempt ${last.attempt}, ${NOT_ACTIVATED}`] : [];
  if (failures.length + unexplained.length === 0) return undefined;
  const seats = new Map(office?.seats.map(({ account, seat }) => [account, seat]));
  const byReason = new Map<string, Set<string>>();
  for (const { words, account } of failures) {
    const reason = firstClause(words);
    byReason.set(reason, (byReason.get(reason) ?? new Set()).add(account));
  }
  return [...byReason]
    .map(([reason, some]) => {
      const members = [...some].map((account) => ({ account, seat: seats.get(account) ?? 0 }));
      return `${membersNamed(members, labels)} ${reason}`;
    })
    .concat(unexplained)
    .join("; ");
}

function phaseOf({ phase, attempts, deadline }: CeremonyStory, now: number): string {
  const left = now > deadline ? `its deadline passed ${span(now - deadline)} ago` : `${span(deadline - now)} left`;
  return `attempt ${attempts}, phase ${phase}, ${left}`;
}

/** Describes the first step of the handover that has not happened on the ledger yet. */
function missingStep({ draw, candidates: { eligible, seats } }: Facts, epoch: number): string {
  if (eligible < seats) return `only ${plural(eligible, "validator is", "validators are")} eligible for ${seats} seats`;
  if (draw?.epoch !== epoch) return "the weights for its draw have not been locked";
  return draw.hasBeacon ? "its key ceremony has not started" : "the beacon for its draw has not been posted";
}

/** Reports on the handover between the end of an epoch and the next committee taking office. */
function handoverFinding(facts: Facts, running: CeremonyStory | undefined): Finding | undefined {
  const { office, now } = facts;
  if (office?.until === undefined || now <= office.until) return undefined;
  const { least, most } = PATIENCE_SECONDS;
  const patience = Math.min(most, Math.max(least, office.until - office.source.time));
  const over = now - office.until;
  const next = office.epoch + 1;
  const isDelayed = (running?.attempts ?? 1) > 1;
  // A first attempt that keeps its deadlines makes progress, even if it takes longer than an epoch.
  const isStuck = running === undefined || isDelayed ? over > patience : now > running.deadline + LATE_SECONDS;
  const reason = running && reasonOf(running, facts);
  const step = running === undefined ? missingStep(facts, next) : phaseOf(running, now);
  const hasBegun = running !== undefined || office.rotationBegan !== undefined;
  const regular = whyUnable(facts) !== undefined ? "waits for a quorum" : hasBegun ? "is under way" : "is due";
  const state = isStuck ? `has been stuck for ${span(over)}` : isDelayed ? "is delayed" : regular;
  return {
    level: isStuck || isDelayed ? "warning" : "note",
    title: HANDOVER,
    ...(isStuck || isDelayed ? { brief: isStuck ? `handover stuck for ${span(over)}` : "handover delayed" } : {}),
    detail: `The handover to epoch ${next} ${state}: ${[...(reason === undefined ? [] : [reason]), step].join("; ")}. The committee of epoch ${office.epoch} stays in office until then.`,
    path: running === undefined ? "/epochs" : `/ceremonies/${running.ceremony}`,
    ...((isStuck || isDelayed) && running !== undefined ? remedyOf(running, facts) : {}),
  };
}

export function ceremonyFinding(facts: Facts): Finding | undefined {
  const { ceremony, now } = facts;
  const running = ceremony?.ended === undefined ? ceremony : undefined;
  const handover = handoverFinding(facts, running?.kind === "resharing" ? running : undefined);
  if (handover !== undefined || running === undefined) return handover;
  const { kind, deadline, attempts } = running;
  const reason = reasonOf(running, facts);
  const isLate = now > deadline + LATE_SECONDS;
  return {
    level: isLate || attempts > 1 ? "warning" : "note",
    title: "Ceremony",
    detail: `${capital(kind)} (ceremony ${running.ceremony}): ${phaseOf(running, now)}${reason === undefined ? "" : `; ${reason}`}.`,
    path: `/ceremonies/${running.ceremony}`,
    ...(isLate || attempts > 1 ? remedyOf(running, facts) : {}),
  };
}
