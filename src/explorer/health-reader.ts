/**
 * Polls `/health` of the configured validators for facts that are not on the ledger: whether they run and sign, and the
 * state of the P-256 issuer and the roots' CRLs.
 */
import * as v from "../base/encoding/schema.js";
import { DOCUMENT_SUBJECTS, type RootDeadline } from "../ca/core/roots/document-deadlines.js";
import { pause, untilAborted } from "../base/runtime/clock.js";
import { type Condition, conditionIn, conditionOf, isOfHandover, isWell } from "../committee/core/condition.js";
import { type NodeCount, nodeCountItems, readNodeCount } from "../committee/core/margin.js";
import { fetched } from "./requests/fetched.js";
import { type ServedEnd, parseServedEnd } from "../ca/core/served-end.js";

export interface IssuerState {
  /**
   * For each certificate or CRL, the latest expiry that any validator reports. The others may not have received its
   * renewal yet.
   */
  readonly deadlines: readonly RootDeadline[];
  /** Warnings about keys, such as after a failed handover, each once. */
  readonly warnings: readonly string[];
}

/** The newest result for one address. */
export interface Report {
  /** Scheme, host and port at which the validator was asked. */
  readonly address: string;
  /** The validator's account in lower case; undefined if this address has never reported an account. */
  readonly account?: string | undefined;
  /** Time of the first of the requests that failed in a row, seconds since 1970; undefined if it answers. */
  readonly awaySince?: number;
  /** Set if the validator was asked at its registered endpoint, which devices use, and not at a side port. */
  readonly isRegistered?: true;
  /** Start of a wait that a handover can explain, seconds since 1970. Removed once the wait has lasted too long. */
  readonly passingSince?: number;
  /** The state that the validator reports. */
  readonly condition?: Condition | undefined;
  /** The votes on a consortium's ledger, as this validator sees them. */
  readonly nodes?: NodeCount | undefined;
  /** The number of its newest revocation head. */
  readonly headNumber?: number;
  /** Kept from its last answer while it is away. */
  readonly servedEnd?: ServedEnd | undefined;
}

type Fields = Readonly<Record<string, unknown>>;

const MAXIMUM_BYTES = 65_536;
const MAXIMUM_WARNINGS = 4;
const MAXIMUM_WARNING_LENGTH = 400;
/** Time for which members may wait after a handover before that counts as a problem. */
const PASSING_SECONDS = 15;
const NONE: IssuerState = { deadlines: [], warnings: [] };

const isSentence = (value: unknown): value is string =>
  typeof value === "string" && value.length <= MAXIMUM_WARNING_LENGTH;

function isDeadline(value: unknown): value is RootDeadline {
  const { subject, ends, warnsFrom, warning } = v.fieldsOf(value);
  const isKnown = DOCUMENT_SUBJECTS.some((known) => known === subject);
  return isKnown && [ends, warnsFrom].every(Number.isSafeInteger) && (warning === undefined || isSentence(warning));
}

/** Returns the valid parts of the field `issuer`. */
function stateIn(health: Fields): IssuerState {
  const issuer = v.fieldsOf(health["issuer"]);
  const listOf = (value: unknown): unknown[] => (Array.isArray(value) ? value : []);
  const deadlines = listOf(issuer["deadlines"]).filter(isDeadline);
  const warnings = listOf(issuer["warnings"]).filter(isSentence);
  return { deadlines, warnings: warnings.filter((text) => !deadlines.some(({ warning }) => warning === text)) };
}

/** Returns the field `ledgerNodes` if it is valid. */
function nodesIn({ ledgerNodes }: Fields): Pick<Report, "nodes"> {
  try {
    return { nodes: readNodeCount(nodeCountItems(ledgerNodes as NodeCount), "ledgerNodes") };
  } catch {
    return {};
  }
}

/** Returns the unverified names of its operator, and of those whose members it misses. */
function namesIn(health: Fields): string[] {
  const missing: unknown[] = Array.isArray(health["missingMembers"]) ? health["missingMembers"] : [];
  return [health, ...missing].map((one) => v.fieldsOf(one)["operatorName"]).filter(isSentence);
}

function reportIn(address: string, health: Fields): Report {
  const { account, head, firstEnd } = health;
  const servedEnd = parseServedEnd(firstEnd);
  return {
    condition:
      conditionIn(health) ?? (health["ok"] === false ? conditionOf("network", "it reports no state") : undefined),
    ...nodesIn(health),
    ...(Number.isSafeInteger(head) && { headNumber: head as number }),
    ...(servedEnd && { servedEnd }),
    address,
    account: typeof account === "string" && /^0x[0-9a-f]{40}$/i.test(account) ? account.toLowerCase() : undefined,
  };
}

/**
 * Completes a report from the validator's previous one: since when it is unreachable, and whether its wait for a
 * handover has just begun.
 */
function following(before: Report | undefined, report: Report, now: number): Report {
  if (report.awaySince !== undefined) {
    const { awaySince = report.awaySince, servedEnd } = before ?? {};
    return { ...report, awaySince, ...(servedEnd && { servedEnd }) };
  }
  // Members miss their quorum while the others wait.
  if (!isOfHandover(report.condition) && report.condition?.cause !== "quorum") return report;
  // A validator that returns from an outage is not up before it signs.
  const wasWell = before === undefined || (before.condition !== undefined && isWell(before.condition));
  const passingSince = wasWell ? now : before.passingSince;
  return passingSince !== undefined && now - passingSince < PASSING_SECONDS ? { ...report, passingSince } : report;
}

export class HealthReader {
  readonly #addresses: readonly string[];
  readonly #now: () => number;
  readonly #stop = new AbortController();
  readonly #reports = new Map<string, Report>();
  readonly #askMembers: ((now: number) => Promise<readonly Report[]>) | undefined;
  readonly #onNames: ((names: readonly string[]) => void) | undefined;
  #ofMembers: readonly Report[] = [];
  #issuer = NONE;

  /** @param urls addresses of validators' metrics @param now seconds since 1970 */
  constructor(
    urls: readonly string[],
    now: () => number = () => Date.now() / 1000,
    askMembers?: (now: number) => Promise<readonly Report[]>,
    onNames?: (names: readonly string[]) => void,
  ) {
    this.#onNames = onNames;
    this.#askMembers = askMembers;
    this.#addresses = [...new Set(urls.map((url) => new URL(url).origin))];
    this.#now = now;
  }

  /** Returns the last known state of the P-256 issuer and the roots' CRLs. */
  issuer(): IssuerState {
    return this.#issuer;
  }

  /** Returns one report for each address that was asked. */
  reports(): readonly Report[] {
    return [...this.#addresses.flatMap((address) => this.#reports.get(address) ?? []), ...this.#ofMembers];
  }

  /** Polls the validators every `everyMs`, until `close`. */
  async run(everyMs: number): Promise<void> {
    const { signal } = this.#stop;
    while ((this.#addresses.length > 0 || this.#askMembers !== undefined) && !signal.aborted) {
      await untilAborted(Promise.all([this.read(), this.#readMembers()]), signal).catch(() => undefined);
      await pause(everyMs, signal);
    }
  }

  close(): void {
    this.#stop.abort();
  }

  /** Polls all side ports once. If none answers, the last known state of the issuer is kept. */
  async read(): Promise<void> {
    const states = (await Promise.all(this.#addresses.map((address) => this.#ask(address)))).flat();
    if (states.length === 0) return;
    const ascending = states.flatMap(({ deadlines }) => deadlines).toSorted((a, b) => a.ends - b.ends);
    this.#issuer = {
      deadlines: [...new Map(ascending.map((deadline) => [deadline.subject, deadline])).values()],
      warnings: [...new Set(states.flatMap(({ warnings }) => warnings))].slice(0, MAXIMUM_WARNINGS),
    };
  }

  async #readMembers(): Promise<void> {
    const before = new Map(this.#ofMembers.map((report) => [report.account, report]));
    const now = this.#now();
    const reports = (await this.#askMembers?.(now)) ?? [];
    this.#ofMembers = reports.map((report) => following(before.get(report.account), report, now));
  }

  async #ask(address: string): Promise<IssuerState[]> {
    const now = this.#now();
    try {
      // A validator that may not sign gives its reason with status 503.
      const body = await fetched(`${address}/health`, MAXIMUM_BYTES, this.#stop.signal, [503]);
      const health = v.readJson(v.anyObject, body, v.unexpected(address));
      this.#reports.set(address, following(this.#reports.get(address), reportIn(address, health), now));
      this.#onNames?.(namesIn(health));
      return [stateIn(health)];
    } catch {
      const before = this.#reports.get(address);
      this.#reports.set(address, following(before, { address, account: before?.account, awaySince: now }, now));
      return [];
    }
  }
}
