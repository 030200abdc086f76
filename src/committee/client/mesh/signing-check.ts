/** Asks validators whether they run and hold a share: the ledger shows that only after they have missed a duty. */
import { ZeroAddress } from "ethers";

import { fromHex0x } from "../../../base/encoding/hex.js";
import { createClient } from "../../../base/net/client.js";
import { parseEndpoint } from "../../../base/net/endpoint.js";
import { CLOCK_SKEW_SECONDS } from "../../../base/statements/cose.js";
import { quorumOf } from "../../../base/statements/quorum.js";
import { PATH, type Status, decodeStatus } from "../../core/api.js";
import { reportedVersion } from "../../core/member-version.js";

const TIMEOUT_MILLISECONDS = 10_000;
/** Maximum number of validators that are asked, those in office first: an open mesh may have thousands. */
const MOST_ASKED = 64;
/** Scheduled heads that a validator may miss on a chain whose blocks are final at once. */
const MISSED_HEADS = 4;

/** A registered validator, as the ledger has it. */
export interface Registration {
  readonly account: string;
  readonly endpoint: string;
  readonly tlsPin: string;
}

/** The status and version of a validator, or why it gave none. */
export type Reply = (Status & { readonly version: string }) | { readonly failure: string };

/** @returns the replies by account */
export async function askValidators(
  validators: readonly Registration[],
  committee: readonly string[],
): Promise<ReadonlyMap<string, Reply>> {
  const place = ({ account }: Registration): number => (committee.includes(account) ? 0 : 1);
  const asked = validators.toSorted((a, b) => place(a) - place(b)).slice(0, MOST_ASKED);
  return new Map(await Promise.all(asked.map(async (one) => [one.account, await replyOf(one)] as const)));
}

async function replyOf({ endpoint, tlsPin }: Registration): Promise<Reply> {
  try {
    const client = createClient({ endpoint: parseEndpoint(endpoint), trust: { kind: "pin", pin: fromHex0x(tlsPin) } });
    const request = { method: "GET", path: PATH.status, timeoutMilliseconds: TIMEOUT_MILLISECONDS } as const;
    const { body, headers } = await client.request(request).finally(() => client.close());
    return { ...decodeStatus(body), version: reportedVersion(headers) };
  } catch (error) {
    return { failure: error instanceof Error ? error.message : String(error) };
  }
}

/** The committee in office at the newest block. */
export interface Term {
  readonly generation: number;
  readonly epoch: number;
  /** By seat; the zero address for an empty one. */
  readonly committee: readonly string[];
  readonly headSeconds: number;
  readonly headLifetimeSeconds: number;
  readonly finalityBlocks: number;
}

export interface Presence {
  readonly answers: boolean;
  /** Why it does not answer, or cannot sign although it answers. */
  readonly problem?: string;
}

export interface Signing {
  readonly canSign: boolean;
  /** Number of members of one committee that answer, hold their share and follow the ledger. */
  readonly ready: number;
  readonly needed: number;
}

/**
 * Validators sign nothing once their final block is older than a head's lifetime (`ledger-watch.ts`). Where the next block
 * makes a block final, slow finality explains no delay, so a few missed heads already show that revocations do not arrive.
 */
function isBehind({ time, blockTime }: Status, { headSeconds, headLifetimeSeconds, finalityBlocks }: Term): boolean {
  const stalledAfter = finalityBlocks === 1 ? MISSED_HEADS * headSeconds : Infinity;
  return time - blockTime > Math.min(headLifetimeSeconds, stalledAfter) + CLOCK_SKEW_SECONDS;
}

export function presenceOf(account: string, reply: Reply, term: Term): Presence {
  if ("failure" in reply) return { answers: false, problem: reply.failure };
  if (isBehind(reply, term)) {
    const age =
      reply.blockTime === 0 ? "it has not read the ledger" : `its ledger is ${reply.time - reply.blockTime} s old`;
    return { answers: true, problem: age };
  }
  const isCurrent = reply.generation === term.generation && reply.epoch === term.epoch;
  const lacksShare = isCurrent && reply.seat === 0 && term.committee.includes(account);
  return lacksShare ? { answers: true, problem: "it has no share of the group keys" } : { answers: true };
}

/** Counts by committee: the previous one signs until the block of a handover is final, and shares of two do not combine. */
export function signingOf(replies: Iterable<Reply>, term: Term): Signing {
  const seats = new Map<string, Set<number>>();
  for (const reply of replies) {
    if ("failure" in reply || reply.seat === 0 || isBehind(reply, term)) continue;
    const committee = `${reply.generation}/${reply.epoch}`;
    seats.set(committee, (seats.get(committee) ?? new Set()).add(reply.seat));
  }
  const ready = Math.max(0, ...[...seats.values()].map(({ size }) => size));
  const hasOffice = term.committee.some((account) => account !== ZeroAddress);
  const needed = hasOffice ? quorumOf(term.committee.length).t : 0;
  return { canSign: hasOffice && ready >= needed, ready, needed };
}
