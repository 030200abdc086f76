/**
 * Decides whether a validator takes an issuer chain that it cannot check against an earlier one of the same root key
 * (docs/protocol/issuer.md, section 4). The root's signature is not enough then, since its key may be stolen.
 */
import { join } from "node:path";

import { makeFolder, readIfPresent, writeAtomically } from "../../base/runtime/atomic-file.js";
import { SwarmkeepError } from "../../base/statements/errors.js";
import { quorumOf } from "../../base/statements/quorum.js";
import { type IssuerChain, continues } from "../core/chain.js";
import { hasNoDocument, underRootInForce } from "../../ca/core/roots/document-paths.js";
import { type DocumentKind, signerOf } from "../../ca/core/roots/document-kinds.js";
import { approvalCode } from "../core/chain-kind.js";
import type { CommitteeAnswers, Replicating } from "../../ca/node/replication/replication.js";

/** Shorter than the time for which the founder's command waits for this validator. */
const ASKING_MILLISECONDS = 3_000;

export interface ChainAdmission {
  readonly kind: DocumentKind<IssuerChain>;
  readonly replication: Pick<Replicating, "askCommittees">;
  /** The folder `approvals` of the validator. */
  readonly approvals: string;
}

/** Compares a member's chain with the offered one. `unknown` is for a member that gave no valid answer. */
type Verdict = "agrees" | "differs" | "has-none" | "unknown";

/** The prefix keeps a code from being taken for the digest of an approved proposal. */
const approvalPath = (folder: string, code: string): string => join(folder, `p256-root-${code}`);

/** Stores the operator's approval of the P-256 root with this `approvalCode`. */
export async function approveP256Root(folder: string, code: string): Promise<void> {
  await makeFolder(folder);
  await writeAtomically(approvalPath(folder, code), "");
}

/**
 * Admits a chain that continues the stored one or that of f + 1 members, that this validator's operator has approved,
 * or that is the mesh's first.
 * @param stored also if a replaced root key has signed it
 * @throws SwarmkeepError `not-approved`
 */
export async function admitChain(
  { kind, replication, approvals }: ChainAdmission,
  offered: IssuerChain,
  stored: IssuerChain | undefined,
): Promise<void> {
  // The store itself compares chains of one root key.
  if (stored !== undefined && (signerOf(stored) >= signerOf(offered) || continues(offered, stored))) return;
  if ((await readIfPresent(approvalPath(approvals, approvalCode(offered)), 64)) !== undefined) return;

  const verdictOf = (body: Uint8Array): Verdict => {
    const theirs = kind.verify(body);
    // A member that is behind this validator may still have a P-256 root that was since replaced.
    const isBehind = stored !== undefined && signerOf(theirs) <= signerOf(stored);
    return !isBehind && continues(offered, theirs) ? "agrees" : "differs";
  };
  const done = new AbortController();
  const signal = AbortSignal.any([done.signal, AbortSignal.timeout(ASKING_MILLISECONDS)]);
  const committees = replication.askCommittees(underRootInForce(kind.path), kind.maximumLength, signal);
  const tallies = committees.map((committee) => new Tally(committee));
  const [current, previous] = tallies;
  // The mesh's chain is at t members, so at f + 1 honest ones. During a handover they may all be in the previous committee.
  const isAdmitted = (hasEnded: boolean): boolean =>
    tallies.some((tally) => tally.exceedsF("agrees")) ||
    (stored === undefined &&
      current?.hasNoOtherChain === true &&
      (previous === undefined || (hasEnded ? !previous.exceedsF("differs") : previous.hasNoOtherChain)));
  const counted = committees.flatMap(({ answers }, position) =>
    answers.map(async (answer) => {
      const verdict = await answer.then(verdictOf).catch((error) => (hasNoDocument(error) ? "has-none" : "unknown"));
      tallies[position]?.add(verdict);
      if (isAdmitted(false)) done.abort();
    }),
  );
  await Promise.all(counted);
  if (isAdmitted(true)) return;
  throw new SwarmkeepError(
    `too few members confirm issuer chain ${offered.sequence}, and its P-256 root is not approved`,
    {
      kind: "refused",
      code: "not-approved",
      advice: "Check that the members run. If the founder has not signed this chain, the root key is stolen.",
    },
  );
}

/** The verdicts of one committee. */
class Tally {
  readonly #seats: number;
  readonly #counts: Record<Verdict, number>;

  constructor({ seats, hasOwnSeat }: CommitteeAnswers) {
    this.#seats = seats;
    this.#counts = { agrees: 0, differs: 0, "has-none": Number(hasOwnSeat), unknown: 0 };
  }

  add(verdict: Verdict): void {
    this.#counts[verdict]++;
  }

  exceedsF(verdict: Verdict): boolean {
    return this.#counts[verdict] > quorumOf(this.#seats).f;
  }

  /** Whether n - f members have no chain, or one that the offered chain continues. */
  get hasNoOtherChain(): boolean {
    return this.#counts.agrees + this.#counts["has-none"] >= quorumOf(this.#seats).a;
  }
}
