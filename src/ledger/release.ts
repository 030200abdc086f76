/**
 * Releases of the contracts: detection of a mesh's release, and the differences for callers. Deployed contracts cannot
 * be changed, so each release is supported as long as a mesh uses it.
 */
import { AbiCoder, type Provider, id } from "ethers";

import { LedgerError } from "./errors.js";

export type Release = 1 | 2 | 3 | 4 | 5;

/** Release of the contracts that this program deploys. */
export const NEWEST_RELEASE: Release = 5;

/** Release of an anchor that reports none. */
export const FIRST_RELEASE: Release = 1;

/** Returns why contracts of a release cannot be the target of a move; undefined if they can. */
export function whyNoTarget(release: Release): string | undefined {
  if (release === NEWEST_RELEASE) return undefined;
  return `it has release ${release}, and this version moves a mesh only to release ${NEWEST_RELEASE}`;
}

export const isDowngrade = (from: Release, to: Release): boolean => to < from;

export interface ReleaseRules {
  /** The statement that changes the size of committees. */
  readonly resize: "Resize" | "CommitteeResize";
  /** The statement that requests keys of the next generation. */
  readonly rekey: "Rekey" | "RekeyAfter";
  /**
   * Whether a move to this release accounts for changes made at the old contracts after their data was copied. Members
   * that have begun to exit stay in office. New jail terms, holds and shard map restrictions are copied too. Devices
   * that were registered too late to be copied are revoked.
   */
  readonly copiesLateRecords: boolean;
  /** Whether grants can be cancelled, fleets transferred and validators removed. */
  readonly hasRemedies: boolean;
  /** Whether the anchor names the one that it follows, so that a mesh can move to it. */
  readonly hasPredecessor: boolean;
  /** Whether the committee can replace a successor that it has already named. */
  readonly namesAgain: boolean;
  /** Whether an exiting validator can change its TLS key, endpoint and scope. */
  readonly updatesWhileExiting: boolean;
  /**
   * Whether the anchor stores the root CA's signature, requires it from a successor, and lets a pending move expire.
   */
  readonly guardsMoves: boolean;
  /** Whether the root can be renewed and replaced. */
  readonly changesRoot: boolean;
  /**
   * Whether the contracts read nothing from their predecessor after the move. Until then they also copy removals and
   * limits of shards. Changes from just before the move need the confirmations of t members.
   */
  readonly ignoresPredecessor: boolean;
  /** Whether keys that are declared stolen decide nothing more, and a recovery removes the candidates they admitted. */
  readonly disablesKeys: boolean;
  /** Whether a request for a recovery expires, and one for lost keys can be cancelled until then. */
  readonly cancelsLate: boolean;
  /** Whether the mesh can be dissolved, and the seats of an overdue committee stop binding stakes. */
  readonly canDissolve: boolean;
  /** Whether members weight the Ed25519 dealings of new keys. No program that adds them knows such contracts. */
  readonly weighsDealings: boolean;
  /** Whether the state has the time at which a fleet got its registrar. No program without it knows such contracts. */
  readonly datesTransfers: boolean;
  /** Whether the log takes a passing attestation only from a quorum. No program without that rule knows such contracts. */
  readonly provesPasses: boolean;
  /** Whether a freeze first weighs the candidates that have no weight, so that nobody can leave them out of the draw. */
  readonly completesWeights: boolean;
  /** Whether the committee can end its epoch early. */
  readonly handsOverOnRequest: boolean;
  /** Number of indexes that a batch of `count` devices takes from a grant with `remaining` left. */
  charge(count: bigint, remaining: bigint): bigint;
}

/** Devices in a word of the revocation list; two batches never share one. */
const WORD = 256n;

function chargeWords(count: bigint, remaining: bigint): bigint {
  const words = ((count + WORD - 1n) / WORD) * WORD;
  return words > remaining && count <= remaining ? remaining : words;
}

const chargeDevices = (count: bigint): bigint => count;

const FIRST: ReleaseRules = {
  resize: "Resize",
  rekey: "Rekey",
  copiesLateRecords: false,
  hasRemedies: false,
  hasPredecessor: false,
  namesAgain: false,
  updatesWhileExiting: false,
  guardsMoves: false,
  changesRoot: false,
  ignoresPredecessor: false,
  disablesKeys: false,
  cancelsLate: false,
  canDissolve: false,
  weighsDealings: false,
  datesTransfers: false,
  provesPasses: false,
  completesWeights: false,
  handsOverOnRequest: false,
  charge: chargeDevices,
};
const SECOND: ReleaseRules = {
  ...FIRST,
  resize: "CommitteeResize",
  rekey: "RekeyAfter",
  hasPredecessor: true,
  namesAgain: true,
  updatesWhileExiting: true,
  charge: chargeWords,
};
const THIRD: ReleaseRules = { ...SECOND, copiesLateRecords: true, hasRemedies: true, charge: chargeDevices };
const FOURTH: ReleaseRules = { ...THIRD, guardsMoves: true, changesRoot: true };

export const RELEASES: Readonly<Record<Release, ReleaseRules>> = {
  1: FIRST,
  2: SECOND,
  3: THIRD,
  4: FOURTH,
  5: {
    ...FOURTH,
    ignoresPredecessor: true,
    disablesKeys: true,
    cancelsLate: true,
    canDissolve: true,
    weighsDealings: true,
    datesTransfers: true,
    provesPasses: true,
    completesWeights: true,
    handsOverOnRequest: true,
  },
};

/** Seconds for which a request for a recovery outlasts its window (`REQUEST_LIFETIME` in contracts/Recovery.sol). */
export const REQUEST_LIFETIME = 30 * 86_400;

/** Maximum batches per grant since release 3 (`MAXIMUM_BATCHES` in contracts/FleetRegistry.sol). */
export const MAXIMUM_BATCHES = 16_384;

/** Describes how batches use up a grant at the contracts of a release. */
export const GRANT_COUNTING: Readonly<Record<Release, string>> = {
  1: "each device counts once",
  2: `each batch counts as a multiple of ${WORD} devices, or uses up the rest`,
  3: `each device counts once, in up to ${MAXIMUM_BATCHES} batches`,
  4: `each device counts once, in up to ${MAXIMUM_BATCHES} batches`,
  5: `each device counts once, in up to ${MAXIMUM_BATCHES} batches`,
};

/** The selector of the anchor's `release()` getter, which release 1 does not have. */
const SELECTOR = id("release()").slice(0, 10);

/**
 * Returns the release of the contracts of an anchor.
 * @throws LedgerError `unknown-release`, `no-mesh`, and connection errors
 */
export async function releaseOf(anchor: string, provider: Provider): Promise<Release> {
  const code = await provider.getCode(anchor);
  if (code === "0x") throw new LedgerError("no-mesh", `there is no trust anchor at ${anchor}`, { anchor });
  // Look for the selector in the bytecode instead of calling it. Nodes report an empty revert in many ways, some of
  // which look like node failures.
  if (!code.includes(SELECTOR.slice(2))) return 1;
  const answer = await provider.call({ to: anchor, data: SELECTOR });
  const [found] = AbiCoder.defaultAbiCoder().decode(["uint256"], answer) as unknown as [bigint];
  if (found > 1n && found <= NEWEST_RELEASE) return Number(found) as Release;
  const message = `the contracts of the trust anchor at ${anchor} have release ${found}, which this program does not support`;
  throw new LedgerError("unknown-release", message, { anchor, release: String(found) });
}
