/**
 * The state of a mesh, judged by what is recorded on the ledger: the newest signature of the swarm, and what was last
 * seen of each member. All pages and the API show this result.
 */
import { marginOf } from "../../../committee/core/margin.js";
import { isAtStandstill } from "../../status.js";
import type { Facts } from "./facts.js";
import { LEDGER, SIGNATURES, findingsOf, overdueFrom } from "./findings.js";
import { HANDOVER } from "./handover.js";
import { seatsOf, spareOf } from "./members.js";
import { NODES } from "./nodes.js";
import { RECOVERY } from "./recovery.js";
import type { Deadline, Finding, Health, Level } from "./view.js";
import { LATE_SECONDS, capital, fleetNamed } from "../../wording.js";
import { firstFailure } from "../../../ca/core/time-left.js";

const DEADLINES = 8;
/** Titles of the findings about members and ledger nodes that are away, and empty seats. */
const MEMBERS: ReadonlySet<string> = new Set(["Member", "Members", "Committee", NODES]);
const TITLES: Readonly<Record<Level, string>> = {
  good: "The mesh is healthy",
  note: "The mesh is healthy",
  warning: "The mesh works, but needs attention",
  bad: "The mesh is not healthy",
};

/** While the node is unavailable, evaluates the facts as of the last known block. */
function asKnown(facts: Facts): Facts {
  const { problem, blockTime } = facts.status;
  return problem === undefined ? facts : { ...facts, now: blockTime };
}

export function healthOf(given: Facts): Health {
  const facts = asKnown(given);
  const { office, nodes, signature, now, status } = facts;
  const findings = findingsOf(facts);
  const worst = findings.find(isProblem);
  const level = findings[0]?.level ?? "note";
  const seats = office === undefined ? [] : seatsOf(office);
  const isSigning = !findings.some((one) => one.title === SIGNATURES && one.level === "bad");
  const told = toldOf(facts, findings);
  const briefs = told.filter(isProblem).map(({ brief, title }) => brief ?? title.toLowerCase());
  const deadlines = [...(facts.endings ?? []), ...(facts.issuer?.deadlines ?? [])];
  const first = firstFailure({ ...facts.lasting, deadlines, isSigning: isSigning && !isAtStandstill(facts), now });
  const spare = office && marginOf(Math.min(isSigning ? Infinity : -1, spareOf(office, seats)), nodes);
  return {
    level,
    title: titleOf(facts, level, findings),
    ...(worst === undefined ? {} : { problem: worst.title }),
    ...(briefs.length === 0 ? {} : { brief: capital(briefs.join(", ")) }),
    words: told.map(({ detail }) => detail).join(" "),
    ...remedyOf(facts, findings),
    ...obstacleIn(findings),
    findings,
    asOf: now,
    validatorsAsked: facts.validatorsAsked,
    ...(first === undefined ? {} : { timeLeft: first }),
    ...(status.problem === undefined ? {} : { next: nextOf(facts) }),
    ...(signature === undefined ? {} : { signature }),
    ...(spare === undefined ? {} : { spare }),
    ...(nodes === undefined ? {} : { ledgerNodes: nodes }),
    seats,
    silentCandidates: office?.silentCandidates ?? [],
  };
}

/** @param findings worst first */
function obstacleIn(findings: readonly Finding[]): Pick<Health, "obstacle"> {
  const { obstacle: reason, level } = findings.find(({ obstacle }) => obstacle !== undefined) ?? {};
  return reason === undefined ? {} : { obstacle: { reason, isCertain: level === "bad" } };
}

function isProblem({ level }: Finding): boolean {
  return level === "bad" || level === "warning";
}

function titleOf(facts: Facts, level: Level, findings: readonly Finding[]): string {
  const { status, began, office, isDissolved, validatorsAsked } = facts;
  if (isDissolved === true) return "The mesh is dissolved";
  if (status.problem !== undefined) return "The state of the mesh is unknown";
  if (began === undefined) return "The mesh has not started";
  if (office === undefined && (level === "good" || level === "note")) return "The mesh is being set up";
  const isSigning = findings.some((one) => one.title === SIGNATURES && one.level === "good");
  if ((validatorsAsked && isSigning) || level === "bad") return TITLES[level];
  return level === "warning" ? "The mesh needs attention" : "The ledger shows no problem";
}

/**
 * Selects the findings for the summary: a requested recovery, signing, the most severe problem, unavailable members, and
 * a late handover.
 */
function toldOf(facts: Facts, findings: readonly Finding[]): readonly Finding[] {
  const { status, office } = facts;
  const named = (title: string): Finding | undefined => findings.find((finding) => finding.title === title);
  // Lead with a halted ledger, which explains missing signatures, or with the ceremony if there are no keys yet.
  const lead = isAtStandstill(facts) ? LEDGER : office === undefined ? "Ceremony" : SIGNATURES;
  const hidden = status.problem === undefined ? [RECOVERY, lead] : [RECOVERY, lead, LEDGER];
  const others = findings.filter((finding) => !hidden.includes(finding.title) && isProblem(finding));
  // Prefer causes (unavailable members) over consequences (expired heads).
  const isCause = ({ title }: Finding): boolean => MEMBERS.has(title);
  const causes = named(SIGNATURES)?.level === "bad" ? others.filter(isCause) : [];
  const problems =
    causes.length > 0 ? causes : others.filter((one, i) => i === 0 || isCause(one) || one.title === HANDOVER);
  const told = [named(RECOVERY), named(lead), ...problems].flatMap((finding) => finding ?? []);
  return told.length === 0 ? findings.slice(0, 1) : told;
}

/** The remedy for the most severe problem that has one. An unavailable node has its own advice. */
function remedyOf({ status }: Facts, findings: readonly Finding[]): Pick<Health, "remedy"> {
  const remedy = findings.find((finding) => finding.remedy !== undefined)?.remedy;
  return remedy === undefined || status.problem !== undefined ? {} : { remedy };
}

/** The consequences of an unavailable ledger node. */
function nextOf({ status: { phase, chainId }, freshnessSeconds }: Facts): string {
  if (phase === "wrong-network") return `The explorer continues when the node serves chain ${chainId} again.`;
  if (phase === "no-mesh") return "The explorer continues when the node has the mesh again.";
  return (
    "The explorer asks the node again every second, and continues without a restart. Validators that use the same node " +
    `issue certificates for at most ${freshnessSeconds} s more, and no new revocation heads; others are not affected.`
  );
}

/** Returns the mesh's deadlines. Each overdue deadline also has a finding of at least warning level. */
export function deadlinesOf(given: Facts): Deadline[] {
  if (given.isDissolved === true) return [];
  const facts = asKnown(given);
  const { ceremony, office, head, headLifetimeSeconds, postedEvery, shards, now, labels } = facts;
  const list: Deadline[] = [];
  const add = (title: string, at: number, path: string, overdue = at): void => {
    list.push({ title, at, path, isOverdue: now > overdue });
  };
  if (ceremony !== undefined && ceremony.ended === undefined) {
    const { ceremony: number, phase, deadline } = ceremony;
    add(`ceremony ${number}: ${phase} ends`, deadline, `/ceremonies/${number}`, deadline + LATE_SECONDS);
  }
  if (office?.until !== undefined && office.until > now && office.rotationBegan === undefined) {
    const isStopped = obstacleIn(findingsOf(facts)).obstacle?.isCertain === true;
    const next = isStopped ? "but no committee is drawn until the mesh signs" : "and the next committee is drawn";
    add(`rotation: epoch ${office.epoch} ends, ${next}`, office.until, "/epochs");
  }
  if (head !== undefined) {
    const { issued, expires, number } = head;
    add("next scheduled revocation head", issued + postedEvery, "/revocation", overdueFrom(facts, issued));
    const isRare = postedEvery >= headLifetimeSeconds;
    add(`revocation head ${number} expires`, expires, "/revocation", isRare ? overdueFrom(facts, issued) : expires);
  }
  for (const { fleetId, turn, current } of shards) {
    if (turn === undefined) continue;
    const title = `shards of ${fleetNamed(fleetId, labels)}: version ${turn.version} ${turn.kind === "begins" ? "begins" : "is due"}`;
    add(title, turn.at, `/shards/${fleetId}/0`, current === undefined ? Infinity : turn.at);
  }
  return list.toSorted((a, b) => a.at - b.at).slice(0, DEADLINES);
}
