/** Derives the expiry deadlines of the root certificate, of grants and of shards from the ledger. */
import type { Validity } from "../../base/encoding/x509/x509-root.js";
import { DEADLINES, type Deadline, deadlineOf, stateOf } from "../../base/statements/deadlines.js";
import { scopeContains } from "../../base/statements/scope.js";
import { isLasting } from "../../base/statements/grant-term.js";
import { covers, grantOptions, isOfHosts, nameSpaceOfScope, shownSpaces } from "./names/name-grants.js";
import { isOfUsages } from "./profiles/profile-spaces.js";
import type { Overlap } from "./roots/overlap.js";

type Whole = bigint | number;

export interface EndingGrant {
  readonly grantId: Whole;
  /** Zero if the grant was cancelled. */
  readonly registrar: string;
  readonly scopes: readonly string[];
  readonly indexes: Whole;
  readonly expiry: Whole;
}

export interface GrantedFleet {
  readonly fleetId: Whole;
  readonly grantId: Whole;
  readonly registrar: string;
}

/** The parts of a projection that have deadlines. */
interface LedgerState {
  readonly grants: ReadonlyMap<bigint, EndingGrant>;
  readonly fleets: ReadonlyMap<bigint, GrantedFleet>;
}

interface Postings {
  readonly postings: ReadonlyMap<
    bigint,
    readonly { readonly terms: Readonly<Record<"validFrom" | "validUntil" | "graceSeconds", Whole>> }[]
  >;
}

/**
 * How long a registrar's missed deadline is reported mesh-wide. The expiry may be deliberate, so afterwards only the
 * registrar's own `doctor` reports it.
 */
export const REPORTED_SECONDS = 90 * 86_400;
/**
 * Limits on the deadlines reported per subject and the fleets named in a command, since registrars control both counts.
 */
const MOST_OF_SUBJECT = 16;
const MOST_FLEETS = 64;

const isNobody = (account: string): boolean => /^0x0+$/.test(account);

/** Returns whether a grant has all rights of a scope, which may encode a name space. */
function contains({ scopes }: EndingGrant, inner: string): boolean {
  const name = nameSpaceOfScope(inner);
  return scopes.some((outer) => {
    const space = nameSpaceOfScope(outer);
    return name === undefined ? scopeContains(outer, inner) : space !== undefined && covers(space, name);
  });
}

/**
 * Returns the expiry of each grant that has a date, unless its registrar's longer-lasting grants cover all its scopes and
 * fleets.
 */
export function grantDeadlines(grants: readonly EndingGrant[], fleets: readonly GrantedFleet[]): Deadline[] {
  const inForce = grants.filter(({ registrar }) => !isNobody(registrar));
  // Group the grants and fleets once instead of searching them for each grant: validators run this every few seconds,
  // and registrars can create any number of fleets.
  const byRegistrar = Map.groupBy(inForce, ({ registrar }) => registrar);
  const byGrant = Map.groupBy(fleets, ({ grantId }) => grantId);
  return inForce.flatMap((grant) => {
    const { grantId, registrar, indexes, expiry } = grant;
    if (isLasting(expiry)) return [];
    const scopes = [...grant.scopes];
    const later = (byRegistrar.get(registrar) ?? []).filter((one) => one.expiry > expiry);
    const own = (byGrant.get(grantId) ?? []).map(({ fleetId }) => fleetId);
    const ending = scopes.filter((scope) => !later.some((one) => contains(one, scope)));
    if (ending.length + own.length === 0) return [];
    const forDevices = scopes.filter((scope) => nameSpaceOfScope(scope) === undefined);
    const successor = later.findLast((one) => forDevices.every((scope) => contains(one, scope)));
    const names = ending.flatMap((scope) => nameSpaceOfScope(scope) ?? []);
    const terms = [
      ...(forDevices.length > 0 && successor === undefined ? ["--scope", ...forDevices, "--indexes", indexes] : []),
      ...grantOptions(names),
    ];
    const target = successor === undefined ? "" : ` --grant ${successor.grantId}`;
    const commands = [
      ...(terms.length > 0 ? [`mesh grant --registrar ${registrar} ${terms.join(" ")}`] : []),
      ...(own.length > 0 ? [`fleet take --fleet ${own.slice(0, MOST_FLEETS).join(" ")}${target}`] : []),
    ];
    const subject = own.length === 0 && names.length === ending.length ? "name-grant" : "grant";
    const what = names.some(isOfUsages) ? "" : "the names in ";
    const name = `grant ${grantId}${names.length === 0 ? "" : ` with ${what}${shownSpaces(names)}`}`;
    const stops = [...(subject === "grant" ? [DEADLINES.grant.stops] : []), ...lossesOf(names)].join("; ");
    return deadlineOf(subject, Number(expiry), { id: Number(grantId), registrar, name, stops, commands });
  });
}

/** Returns clauses that say what happens when a grant of name spaces ends. */
function lossesOf(spaces: readonly string[]): string[] {
  const acme = spaces.some(isOfHosts) ? "ACME orders fail, and " : "";
  return [
    ...(spaces.every(isOfUsages) ? [] : [`${acme}certificates of devices lose these names`]),
    ...(spaces.some(isOfUsages)
      ? ["devices lose these usages, and get no certificates if their profile has no other extended key usage"]
      : []),
  ];
}

function shardDeadlines({ fleets }: LedgerState, { postings }: Postings): Deadline[] {
  return [...postings].flatMap(([fleetId, versions]) => {
    const [terms, fleet] = [versions.at(-1)?.terms, fleets.get(fleetId)];
    if (terms === undefined || fleet === undefined || isNobody(fleet.registrar)) return [];
    const [from, until] = [Number(terms.validFrom), Number(terms.validUntil)];
    return deadlineOf("shards", until + Number(terms.graceSeconds), {
      id: Number(fleetId),
      registrar: fleet.registrar,
      name: `the newest version of the shards of fleet ${fleetId}`,
      warnsFrom: until - Math.floor((until - from) / 10),
      commands: [`shards generate --fleet ${fleetId}`],
    });
  });
}

/**
 * @param cross the newest cross-certificate in service, which ends with the root; undefined if there is none yet
 * @param overlap the root's overlap, if it is running
 */
export function ledgerDeadlines(
  state: LedgerState,
  records: Postings,
  cross: Validity | undefined,
  overlap: Overlap | undefined,
): Deadline[] {
  return [
    cross === undefined ? [] : deadlineOf("root", cross.notAfter),
    overlap === undefined ? [] : deadlineOf("root-overlap", overlap.until),
    grantDeadlines([...state.grants.values()], [...state.fleets.values()]),
    shardDeadlines(state, records),
  ].flat();
}

/** Selects the deadlines that reports about the whole mesh show, the earliest first. */
export function mostUrgent(all: readonly Deadline[], now: number): Deadline[] {
  const reported = all
    .filter(({ registrar, ends }) => registrar === undefined || now < ends + REPORTED_SECONDS)
    .toSorted((a, b) => a.ends - b.ends);
  // Apply the limit per state and interleave the registrars, so that no state or registrar crowds out other warnings.
  const groups = Map.groupBy(reported, (one) => `${one.subject} ${stateOf(one, now)}`);
  const shown = new Set([...groups.values()].flatMap((group) => inTurns(group).slice(0, MOST_OF_SUBJECT)));
  return reported.filter((one) => shown.has(one));
}

/** Returns the first deadline of each registrar, then the second of each, and so on. */
function inTurns(all: readonly Deadline[]): Deadline[] {
  return [...Map.groupBy(all, ({ registrar }) => registrar).values()]
    .flatMap((own) => [...own.entries()])
    .toSorted(([a], [b]) => a - b)
    .map(([, one]) => one);
}
