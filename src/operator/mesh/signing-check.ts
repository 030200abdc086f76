/** Asks validators for their state: the ledger shows a fault only after they have missed a duty. */
import { setMaxListeners } from "node:events";

import { ZeroAddress } from "ethers";

import { fromHex0x } from "../../base/encoding/hex.js";
import { createClient } from "../../base/net/client.js";
import { parseEndpoint } from "../../base/net/endpoint.js";
import { pause } from "../../base/runtime/clock.js";
import { quorumOf } from "../../base/statements/quorum.js";
import type { Status } from "../../committee/core/api.js";
import {
  type Condition,
  REPORT_PATH,
  type StatusReport,
  conditionOf,
  decodeStatusReport,
  isOfHandover,
  isWell,
} from "../../committee/core/condition.js";
import { OLDEST_PEER, predates, reportedVersion } from "../../committee/core/member-version.js";
import { type NodeCount, agreedCount } from "../../committee/core/margin.js";
import { type NamedMember, reportedOperator, reportedMissing } from "../../committee/core/operator-name.js";
import { END_HEADER, type ServedEnd, parseServedEnd } from "../../ca/core/served-end.js";
import { operatorOf } from "./genesis.js";

const TIMEOUT_MILLISECONDS = 10_000;
/** Maximum number of validators that are asked, those in office first: an open mesh may have thousands. */
const MOST_ASKED = 64;

/** The pause before a validator is asked again, while something else delays the result. */
const REFRESH_MILLISECONDS = 2_000;

const SETTLING = { milliseconds: 5_000, interval: 500 } as const;

/** A registered validator, as the ledger has it. */
export interface Registration {
  readonly account: string;
  readonly endpoint: string;
  readonly tlsPin: string;
}

/** The committee in office at the newest block. */
export interface Term {
  /** The members' accounts in seat order, with the zero address for an empty seat. */
  readonly committee: readonly string[];
}

/** The status, version and unverified operator of a validator, or why it gave none. */
export type Reply =
  | (StatusReport & {
      readonly version: string;
      readonly operatorName?: string;
      readonly missingNames?: readonly string[];
      readonly servedEnd?: ServedEnd;
    })
  | {
      readonly failure: string;
      /** Set if the validator has answered, but is so old that its status cannot be read. */
      readonly version?: string;
    };

/**
 * Requests the status of up to `MOST_ASKED` validators. A silent one takes long, so the others are asked again meanwhile.
 * @param otherWork the caller's work during which the replies must not grow old; it is awaited too
 * @returns the latest replies by account
 */
export async function askValidators(
  validators: readonly Registration[],
  committee: readonly string[],
  otherWork?: Promise<unknown>,
): Promise<ReadonlyMap<string, Reply>> {
  const place = ({ account }: Registration): number => (committee.includes(account) ? 0 : 1);
  const asked = validators.toSorted((a, b) => place(a) - place(b)).slice(0, MOST_ASKED);
  const [replies, done] = [new Map<string, Reply>(), new AbortController()];
  const { signal } = done;
  setMaxListeners(0, signal);
  async function ask(validator: Registration): Promise<void> {
    const reply = await replyOf(validator, signal);
    if (signal.aborted) return;
    replies.set(validator.account, reply);
    void pause(REFRESH_MILLISECONDS, signal).then(() => ask(validator));
  }
  await Promise.all([otherWork, ...asked.map(ask)]).finally(() => done.abort());
  return replies;
}

/** Calls `askValidators`, and retries for a few seconds while members are still starting or completing a handover. */
export async function askUntilReady(
  validators: readonly Registration[],
  term: Term,
  otherWork?: Promise<unknown>,
): Promise<ReadonlyMap<string, Reply>> {
  const replies = new Map(await askValidators(validators, term.committee, otherWork));
  for (const end = performance.now() + SETTLING.milliseconds; performance.now() < end;) {
    const answering = validators.filter(({ account }) => "seat" in (replies.get(account) ?? {}));
    const reports = [...replies.values()].flatMap((reply) => ("failure" in reply ? [] : reply));
    const isChanging = new Set(reports.map(({ epoch }) => epoch)).size > 1 && !signingOf(reports, term).canSign;
    if (!isChanging && !reports.some(({ condition }) => isOfHandover(condition))) break;
    await pause(SETTLING.interval);
    for (const [account, reply] of await askValidators(answering, term.committee)) replies.set(account, reply);
  }
  return replies;
}

/**
 * Returns the members that keep the committee from signing, or none as soon as `needed` are ready: unlike
 * `askValidators`, it then waits for no silent member. A handover passes by itself, and counts as ready.
 */
export async function missingForQuorum(
  members: readonly (Registration & { readonly operator: string })[],
  needed: number,
): Promise<NamedMember[]> {
  const enough = new AbortController();
  setMaxListeners(0, enough.signal);
  const [ready, names] = [new Set<Registration>(), new Map<string | undefined, string>()];
  const waiting = new Set<Registration>();
  async function ask(member: Registration): Promise<void> {
    const reply = await replyOf(member, enough.signal);
    if ("failure" in reply) return;
    for (const name of namesIn(reply)) names.set(operatorOf(name), name);
    const { condition } = reply;
    if (condition.cause === "quorum") waiting.add(member);
    else if (isWell(condition) || isOfHandover(condition)) ready.add(member);
    if (ready.size >= needed) enough.abort();
  }
  await Promise.all(members.map(ask));
  // Others wait for a member that rebuilds its records, although it signs lists with them.
  if (ready.size > 0 && ready.size + waiting.size >= needed) return [];
  const unready = members.filter((one) => !ready.has(one));
  const causes = unready.filter((one) => !waiting.has(one));
  return (causes.length > 0 ? causes : unready).map(({ account, endpoint, operator }) => ({
    endpoint: endpoint || account,
    operatorName: names.get(operator),
  }));
}

async function replyOf({ endpoint, tlsPin }: Registration, signal: AbortSignal): Promise<Reply> {
  let version: string | undefined;
  try {
    const client = createClient({ endpoint: parseEndpoint(endpoint), trust: { kind: "pin", pin: fromHex0x(tlsPin) } });
    const request = { method: "GET", path: REPORT_PATH, timeoutMilliseconds: TIMEOUT_MILLISECONDS, signal } as const;
    const { body, headers } = await client.request(request).finally(() => client.close());
    version = reportedVersion(headers);
    const [operatorName, missingNames] = [reportedOperator(headers), reportedMissing(headers)];
    const servedEnd = parseServedEnd(headers?.[END_HEADER]);
    return {
      ...decodeStatusReport(body),
      version,
      ...(missingNames.length > 0 && { missingNames }),
      ...(servedEnd && { servedEnd }),
      ...(operatorName && { operatorName }),
    };
  } catch (error) {
    if (version !== undefined && predates(version, OLDEST_PEER))
      return { failure: `it runs Swarmkeep ${version}, whose status cannot be read`, version };
    return { failure: error instanceof Error ? error.message : String(error) };
  }
}

/** Returns the unverified names of operators in a reply. */
export function namesIn(reply: Reply): string[] {
  return "failure" in reply ? [] : [reply.operatorName ?? [], reply.missingNames ?? []].flat();
}

export interface Presence {
  readonly answers: boolean;
  /** Why the validator is unreachable, or is reachable but cannot sign. */
  readonly problem?: string;
}

export interface Signing {
  readonly canSign: boolean;
  /** Number of members of one committee that sign, or wait only for a quorum. */
  readonly ready: number;
  readonly needed: number;
}

/** Returns the condition that a validator reports; undefined if it answers with a status that is too old to read. */
export function conditionBy(reply: Reply): Condition | undefined {
  if ("failure" in reply) return reply.version === undefined ? conditionOf("network", reply.failure) : undefined;
  const { isAble: _, ...condition } = reply.condition;
  return condition;
}

export function presenceOf(reply: Reply): Presence {
  const [condition, answers] = [conditionBy(reply), reply.version !== undefined];
  if (condition !== undefined && isWell(condition)) return { answers };
  return { answers, problem: condition?.reason ?? ("failure" in reply ? reply.failure : reply.condition.state) };
}

/**
 * Determines whether the mesh can sign. Members are counted separately for each committee, because the previous
 * committee signs until a handover is final, and shares of different committees cannot be combined.
 */
export function signingOf(replies: Iterable<Reply>, term: Term): Signing {
  const seated = [...replies].flatMap((reply) => ("failure" in reply || reply.seat === 0 ? [] : reply));
  const signing = seated.filter(({ condition }) => condition.state === "signs");
  const waiting = seated.filter(({ condition }) => condition.cause === "quorum");
  const ready = mostOfOneCommittee([...signing, ...waiting]);
  const hasOffice = term.committee.some((account) => account !== ZeroAddress);
  const needed = hasOffice ? quorumOf(term.committee.length).t : 0;
  return { canSign: hasOffice && mostOfOneCommittee(signing) >= needed, ready, needed };
}

/** Returns the votes on a consortium's ledger, as the members in office report them. */
export function ledgerNodesOf(replies: ReadonlyMap<string, Reply>, { committee }: Term): NodeCount | undefined {
  if (committee.length === 0) return undefined;
  const counts = committee
    .map((account) => replies.get(account))
    .map((one) => (one && "seat" in one ? one.nodes : undefined));
  return agreedCount(quorumOf(committee.length).f, counts);
}

function mostOfOneCommittee(members: readonly Status[]): number {
  const seats = new Map<string, Set<number>>();
  for (const { generation, epoch, seat } of members) {
    const committee = `${generation}/${epoch}`;
    seats.set(committee, (seats.get(committee) ?? new Set()).add(seat));
  }
  return Math.max(0, ...[...seats.values()].map(({ size }) => size));
}
