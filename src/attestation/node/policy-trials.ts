/**
 * Appraises the latest evidence of a fleet's devices against a policy that the registrar has not set yet
 * (docs/protocol/attestation.md, section 12).
 */
import { addressKey } from "../../base/net/addresses.js";
import { expectToken } from "../../base/net/server-errors.js";
import { TokenBuckets } from "../../base/net/token-buckets.js";
import { statementDigest } from "../../base/statements/eip712.js";
import { refused } from "../../base/statements/errors.js";
import { when } from "../../base/statements/time.js";
import type { IssuingOptions } from "../../ca/node/published.js";
import { type CalledRoute, expectOfRegistrar } from "../../committee/node/published.js";
import { ATTESTATION_PATH } from "../core/paths.js";
import {
  TRIAL_PAGE,
  TRIAL_REQUEST_BYTES,
  TRIAL_SECONDS,
  type TrialPage,
  type TrialVerdict,
  decodeTrialRequest,
  encodeTrialPage,
} from "../core/policy-trial.js";
import type { Claims } from "../evidence/evidence.js";
import { judge } from "../evidence/findings.js";
import { evidenceKind } from "../evidence/kinds.js";
import { type AttestationPolicy, decodePolicy, policyDigest } from "../evidence/policy.js";

/** Memory for the claims of all devices: those of about 1,000 machines with an event log, or 15,000 without. */
const ROOM_BYTES = 64 << 20;
/** Estimated memory per entry and per event, in addition to the request bytes that the claims retain. */
const ENTRY_BYTES = 3_072;
const EVENT_BYTES = 320;
/** Rate limit for pages per source address. */
const PAGES = { perSecond: 4, burst: 64 } as const;
/**
 * Time budget in milliseconds for all trials, and for one page. Otherwise a registrar could stall a member with
 * deliberately expensive event logs and policies.
 */
const WORK = { perSecond: 100, burst: 4_000 } as const;
const PAGE_MILLISECONDS = 100;
/** A page starts only if this much of the time budget remains, since its last verdict may overrun. */
const RESERVED_MILLISECONDS = 1_000;

export interface Shown {
  readonly index: number;
  readonly issued: number;
  readonly kind: number;
  readonly claims: Claims;
  /** Length of the request. */
  readonly bytes: number;
}

function weightOf({ claims: { boot }, bytes }: Shown): number {
  const events = [...(boot?.explained.values() ?? []), ...(boot?.unexplained.values() ?? [])];
  return ENTRY_BYTES + bytes + EVENT_BYTES * events.reduce((sum, { length }) => sum + length, 0);
}

/**
 * Stores the claims (verified measurements) from each device's latest evidence. They are kept only in memory, so a
 * trial may have no verdict for some devices, and reports that.
 */
export class LastClaims {
  readonly #room: number;
  /** The claims by device index, oldest first. */
  readonly #shown = new Map<number, Shown>();
  #used = 0;

  constructor(room = ROOM_BYTES) {
    this.#room = room;
  }

  add(shown: Shown): void {
    const known = this.#shown.get(shown.index);
    if (known !== undefined) this.#remove(known);
    this.#shown.set(shown.index, shown);
    this.#used += weightOf(shown);
    for (const oldest of this.#shown.values()) {
      if (this.#used <= this.#room) break;
      this.#remove(oldest);
    }
  }

  #remove(shown: Shown): void {
    this.#shown.delete(shown.index);
    this.#used -= weightOf(shown);
  }

  /**
   * Appraises the devices that `isWanted` selects, in index order. Stops once `isLate` returns true, but not before the
   * first device.
   */
  page(
    policy: AttestationPolicy,
    isWanted: (index: number) => boolean,
    isLate: () => boolean,
  ): Omit<TrialPage, "devices"> {
    const all = [...this.#shown.values()].filter(({ index }) => isWanted(index)).toSorted((a, b) => a.index - b.index);
    const verdicts: TrialVerdict[] = [];
    for (const { index, issued, kind, claims } of all.slice(0, TRIAL_PAGE)) {
      verdicts.push({ index, issued, kind, ...judge(claims, evidenceKind(kind), policy) });
      if (isLate()) break;
    }
    return { verdicts, next: all[verdicts.length]?.index ?? null };
  }
}

/** Answers the fleet's registrar alone, since verdicts under chosen policies reveal what machines run. Nothing is signed or stored. */
export function trialRoute(
  { context, signingStatus, nowSeconds }: Pick<IssuingOptions, "context" | "signingStatus" | "nowSeconds">,
  last: LastClaims,
  now: () => number = () => performance.now(),
): CalledRoute {
  const pages = new TokenBuckets(PAGES);
  const work = new TokenBuckets({ ...WORK, now });
  return {
    method: "POST",
    path: ATTESTATION_PATH.trial,
    bodyBytes: TRIAL_REQUEST_BYTES,
    handle({ body, peer }) {
      expectToken(pages.take(addressKey(peer.address)), "for trials of policies from this address");
      const { fleetId, issued, policy, signature, from } = decodeTrialRequest(body);
      if (Math.abs(issued - nowSeconds()) > TRIAL_SECONDS) {
        const problem = `the time of the trial is more than ${TRIAL_SECONDS} s from this member's, ${when(nowSeconds())}`;
        throw refused("trial-expired", problem, "Check the clock, and run the command again.");
      }
      const { projection } = signingStatus;
      const values = { fleetId, policyHash: policyDigest(policy), issued };
      const digest = statementDigest(context.separators.fleets, "PolicyTrial", values);
      expectOfRegistrar(projection, { fleetId, digest, signature, devices: [] }, "trials");
      const isWanted = (index: number): boolean =>
        index >= from && projection.batchOf(BigInt(index))?.fleetId === BigInt(fleetId);
      const batches = projection.fleets.get(BigInt(fleetId))?.batches ?? [];
      const devices = batches.reduce((sum, { count }) => sum + Number(count), 0);
      expectToken(work.wait("all", RESERVED_MILLISECONDS), "for trials of policies");
      const start = now();
      const page = last.page(decodePolicy(policy), isWanted, () => now() - start >= PAGE_MILLISECONDS);
      work.take("all", Math.min(now() - start, RESERVED_MILLISECONDS));
      return { body: encodeTrialPage({ ...page, devices }) };
    },
  };
}
