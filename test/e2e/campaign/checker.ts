/** Judges the history of a campaign by the four checks of docs/internals/consortium-tests.md. It reads nothing else, not even a clock. */
import { type Event, type History, eventsOf } from "./history.js";
import { SITES } from "./plan.js";

export const LIMIT_SECONDS = {
  request: 30,
  health: 30,
  /** From the end of all faults until a device gets a certificate and a new head. */
  service: 90,
  /** From the end of a fault until its site works. A member that was restored or lost its seat needs a rotation. */
  site: 300,
  /** Between two rotations. */
  rotation: 600,
} as const;
const QUORUM = 3;

export interface Violation {
  readonly check: 1 | 2 | 3 | 4;
  readonly at: number;
  readonly problem: string;
}

type Finding = readonly [at: number, problem: string];
type Span = readonly [from: number, to: number];
interface Sample {
  readonly at: number;
  readonly ok: boolean;
  readonly detail?: string;
}

/** Also judges the history of a running campaign: a limit counts only once it has passed. */
export function violationsOf(history: History): Violation[] {
  const checks = [
    [1, [failedRequests, lateRevocations, expiredHeads]],
    [2, [omissions, losses, forks]],
    [3, [lateRecoveries, stalledRotations, slashings]],
    [4, [falseHealth, falseStatus]],
  ] as const;
  return checks.flatMap(([check, rules]) =>
    rules.flatMap((rule) => [...rule(history)].map(([at, problem]) => ({ check, at, problem }))),
  );
}

const endOf = (history: History): number => history.at(-1)?.at ?? 0;
const isRevocation = ({ operation }: Event<"request">): boolean => operation.startsWith("revoke");
const acknowledged = (history: History) => eventsOf(history, "request").filter(({ error }) => error === undefined);
const headsOf = (history: History) => eventsOf(history, "list").filter(({ form }) => form === "head");
const hasFailed = ({ began, at, error }: Event<"request">): boolean =>
  error !== undefined || at - began > LIMIT_SECONDS.request;
const overlaps = (spans: readonly Span[], from: number, to: number): boolean =>
  spans.some(([first, last]) => first <= to && from <= last);

/** Returns the times in which several sites were faulty. A site is faulty until it has recovered. */
function outagesOf(history: History): Span[] {
  const faulty = new Set<number>();
  const outages: [number, number][] = [];
  for (const event of history) {
    if (event.type === "fault") faulty.add(event.site);
    if (event.type === "recovered") faulty.delete(event.site);
    const open = outages.find(([, to]) => to === Infinity);
    if (faulty.size > 1 && open === undefined) outages.push([event.at, Infinity]);
    if (faulty.size <= 1 && open !== undefined) open[1] = event.at;
  }
  return outages;
}

/** Returns the requests to which the first check applies. */
export function owedRequests(history: History): Event<"request">[] {
  const outages = outagesOf(history);
  return eventsOf(history, "request").filter(
    ({ began, at }) => !overlaps(outages, began, Math.min(at, began + LIMIT_SECONDS.request)),
  );
}

function* failedRequests(history: History): Iterable<Finding> {
  for (const { operation, device, began, at, error } of owedRequests(history).filter(hasFailed)) {
    yield [began, `"${operation}" of device ${device} ended after ${Math.round(at - began)} s: ${error ?? "too late"}`];
  }
}

function* lateRevocations(history: History): Iterable<Finding> {
  const [outages, heads] = [outagesOf(history), headsOf(history)];
  for (const { device, began, at } of acknowledged(history).filter(isRevocation)) {
    const due = at + LIMIT_SECONDS.request;
    const listed = heads.find(({ revoked }) => revoked.includes(device))?.at ?? endOf(history);
    if (listed > due && !overlaps(outages, began, due)) yield [at, `no head listed revoked device ${device} in time`];
  }
}

function* expiredHeads(history: History): Iterable<Finding> {
  const outages = outagesOf(history);
  let valid: number | undefined;
  for (const { at, expires } of [...headsOf(history), { at: endOf(history), expires: Infinity }]) {
    const since = valid ?? at;
    if (expires <= (valid ?? -Infinity)) continue;
    if (at > since && !outages.some(([from, to]) => from <= since && at <= to))
      yield [since, "the newest head expired"];
    valid = expires;
  }
}

/** A block of this ledger is final at once, and a list states the time for which it was signed. */
function* omissions(history: History): Iterable<Finding> {
  const lists = eventsOf(history, "list");
  for (const { device, time } of eventsOf(history, "revoked")) {
    const list = lists.find(
      ({ issued, from, to, revoked }) => issued >= time && from <= device && device < to && !revoked.includes(device),
    );
    if (list !== undefined)
      yield [list.at, `the ${list.form} of ${list.issued} omits device ${device}, revoked at ${time}`];
  }
}

function* losses(history: History): Iterable<Finding> {
  const audits = eventsOf(history, "audit");
  const issued = new Set<string>();
  for (const request of acknowledged(history)) {
    const { at, device, serial } = request;
    const later = audits.filter(({ began }) => began >= at);
    if (isRevocation(request) && later.some(({ revoked }) => !revoked.includes(device)))
      yield [at, `the ledger lacks the acknowledged revocation of device ${device}`];
    if (serial === undefined) continue;
    if (later.some(({ serials }) => !serials.includes(serial)))
      yield [at, `the record lacks certificate ${serial} of device ${device}`];
    if (issued.has(serial)) yield [at, `serial ${serial} was issued twice`];
    issued.add(serial);
  }
  const last = acknowledged(history).at(-1)?.at ?? 0;
  for (const { at } of eventsOf(history, "end")) {
    if (!audits.some(({ began }) => began >= last)) yield [at, "the records could not be read at the end"];
  }
}

function* forks(history: History): Iterable<Finding> {
  const hashes = new Map<number, string>();
  for (const { at, site, number, hash } of eventsOf(history, "block")) {
    if ((hashes.get(number) ?? hash) === hash) hashes.set(number, hash);
    else yield [at, `site ${site} has another block ${number}`];
  }
}

/** Returns, for the end of each fault, the seconds until the mesh served devices and until the site worked. */
export function recoveriesOf(history: History): { at: number; site: number; ofService: number; ofSite: number }[] {
  const [requests, heads, recovered] = [acknowledged(history), headsOf(history), eventsOf(history, "recovered")];
  const never = history.at(-1)?.type === "end" ? Infinity : endOf(history);
  return eventsOf(history, "healed").map(({ at, site }) => {
    const until = (event: Event | undefined): number => (event?.at ?? never) - at;
    const certificate = requests.find((one) => one.at >= at && one.serial !== undefined);
    const ofService = Math.max(until(certificate), until(heads.find((one) => one.at >= at && one.expires > one.at)));
    return { at, site, ofService, ofSite: until(recovered.find((one) => one.site === site && one.at >= at)) };
  });
}

function* lateRecoveries(history: History): Iterable<Finding> {
  for (const { at, site, ofService, ofSite } of recoveriesOf(history)) {
    if (ofService > LIMIT_SECONDS.service) yield [at, `service did not return in time after the fault of site ${site}`];
    if (ofSite > LIMIT_SECONDS.site) yield [at, `site ${site} did not recover in time`];
  }
}

function* stalledRotations(history: History): Iterable<Finding> {
  let previous = history[0]?.at ?? 0;
  for (const time of [...eventsOf(history, "rotated").map((one) => one.time), endOf(history)]) {
    if (time - previous > LIMIT_SECONDS.rotation) yield [previous, "the committee stopped rotating"];
    previous = time;
  }
}

/** A member that is down for a whole phase rightly pays for its missing dealing. */
function* slashings(history: History): Iterable<Finding> {
  for (const { time, account, offence } of eventsOf(history, "slashed")) {
    if (offence !== "MissingDealing") yield [time, `${account} was slashed for ${offence}`];
  }
}

/** Compares two series. Each sample holds until the next one of its series. */
function* disagreements(name: string, reports: Sample[], experiences: Sample[]): Iterable<Finding> {
  const isReport = new Set(reports);
  let report: Sample | undefined;
  let experience: Sample | undefined;
  let since: number | undefined;
  for (const sample of [...reports, ...experiences].sort((a, b) => a.at - b.at)) {
    if (isReport.has(sample)) report = sample;
    else experience = sample;
    if (report === undefined || experience === undefined) continue;
    since = report.ok === experience.ok ? undefined : (since ?? sample.at);
    if (since === undefined || sample.at - since <= LIMIT_SECONDS.health) continue;
    yield report.ok
      ? [since, `${name} reported no fault while devices were not served: ${experience.detail}`]
      : [since, `${name} reported a fault while devices were served: ${report.detail}`];
    // One finding for each disagreement.
    since = Infinity;
  }
}

function* falseHealth(history: History): Iterable<Finding> {
  for (const site of SITES) {
    const samples = (type: "health" | "probe") => eventsOf(history, type).filter((one) => one.site === site);
    yield* disagreements(`/health of site ${site}`, samples("health"), samples("probe"));
  }
}

function* falseStatus(history: History): Iterable<Finding> {
  const reports = eventsOf(history, "status");
  const serving = new Set<number>();
  const experiences = eventsOf(history, "probe").map(({ at, site, ok }) => {
    serving[ok ? "add" : "delete"](site);
    return { at, ok: serving.size >= QUORUM, detail: `${serving.size} members served` };
  });
  yield* disagreements("mesh status", reports, experiences);
}
