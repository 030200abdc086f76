/**
 * Checks that the other members appraise evidence correctly, which affects their reputation
 * (docs/protocol/attestation.md, section 9). Machines collect partial signatures themselves, so a member sees its
 * peers' verdicts only by requesting them.
 */
import { randomInt } from "node:crypto";

import { sha256 } from "@noble/hashes/sha2.js";

import { type Appraisal, recordPayload } from "../evidence/appraisal.js";
import { REVISION } from "../evidence/revision.js";
import { MAXIMUM_ATTESTATION_LENGTH } from "../core/attestation-request.js";
import { equalBytes } from "../../base/crypto/bytes.js";
import { expectToken } from "../../base/net/server-errors.js";
import { TokenBuckets } from "../../base/net/token-buckets.js";
import { ATTESTATION_PATH } from "../core/paths.js";
import { type VerdictCheck, decodeVerdictCheck, encodeVerdictCheck } from "../core/verdict-check.js";
import type { Logger } from "../../base/runtime/log.js";
import { SwarmkeepError } from "../../base/statements/errors.js";
import { type CalledRoute, type InOfficeParts, expectValidator } from "../../committee/node/published.js";
import type { IssuingOptions } from "../../ca/node/published.js";

/** Rate limit per member. Each check takes two requests. */
const CHECKS = { perSecond: 2, burst: 8 } as const;

/** Returns the SHA-256 of the record's payload, or zeros if the appraisal rules refuse the evidence. */
function verdictOn(appraisal: Appraisal): Uint8Array {
  try {
    return sha256(recordPayload(appraisal));
  } catch (error) {
    if (error instanceof SwarmkeepError) return new Uint8Array(32);
    throw error;
  }
}

/** Answers other members' checks. Nothing is signed or stored. */
export function verdictCheckRoute({
  context,
  signingStatus,
  checks,
}: Pick<IssuingOptions, "context" | "signingStatus" | "checks">): CalledRoute {
  const quota = new TokenBuckets(CHECKS);
  return {
    method: "POST",
    path: ATTESTATION_PATH.verdictCheck,
    bodyBytes: MAXIMUM_ATTESTATION_LENGTH,
    handle({ body }, caller) {
      const { account } = expectValidator(caller);
      const { generation, keys } = signingStatus.inOffice().committee;
      expectToken(quota.take(account), "to compare verdicts");
      const trust = { externalAad: context.separators.anchor, generation, groupKey: keys.bls, bls: checks.bls };
      return { body: verdictOn({ ...decodeVerdictCheck(body), trust }) };
    },
  };
}

export interface VerdictChecksOptions {
  /** Returns the peers and their participation tracker, or undefined if this validator is not in office. */
  readonly office: () => Pick<InOfficeParts, "peers" | "participation"> | undefined;
  /** Minimum seconds between two checks. */
  readonly everySeconds: () => number;
  readonly nowSeconds: () => number;
  readonly log: Logger;
}

interface Question {
  readonly body: Uint8Array;
  readonly verdict: Uint8Array;
}

export class VerdictChecks {
  readonly #options: VerdictChecksOptions;
  #last = -Infinity;

  constructor(options: VerdictChecksOptions) {
    this.#options = options;
  }

  /**
   * Asks the other members to appraise the same evidence, unless a check ran recently. They also get a copy with one
   * bit flipped, in random order, which exposes members that skip signature verification. Never rejects.
   */
  async check(appraisal: Appraisal & VerdictCheck): Promise<void> {
    const { office, everySeconds, nowSeconds, log } = this.#options;
    const parts = office();
    if (parts === undefined || nowSeconds() < this.#last + everySeconds()) return;
    this.#last = nowSeconds();
    try {
      const both = [appraisal, { ...appraisal, evidence: withBitChanged(appraisal.evidence) }];
      const ordered = randomInt(2) === 0 ? both : both.toReversed();
      const questions = ordered.map((one) => ({
        body: encodeVerdictCheck({ ...one, revision: REVISION }),
        verdict: verdictOn(one),
      }));
      await Promise.all(parts.peers.seats.map((seat) => this.#ask(parts, seat, questions)));
    } catch (error) {
      log.warn({ error }, "the verdicts of the other members were not checked");
    }
  }

  async #ask(
    { peers, participation }: Pick<InOfficeParts, "peers" | "participation">,
    seat: number,
    questions: readonly Question[],
  ): Promise<void> {
    for (const { body, verdict } of questions) {
      const answer = await peers.post(seat, ATTESTATION_PATH.verdictCheck, body).catch(() => undefined);
      if (answer !== undefined && equalBytes(answer, verdict)) continue;
      if (answer !== undefined) this.#options.log.warn({ seat }, "a member has another verdict on the same evidence");
      return participation.count("verdict", seat, false);
    }
    participation.count("verdict", seat, true);
  }
}

function withBitChanged(evidence: Uint8Array): Uint8Array {
  const at = randomInt(evidence.length);
  return evidence.map((byte, i) => (i === at ? byte ^ (1 << randomInt(8)) : byte));
}
