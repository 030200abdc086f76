/** Decides whether a mesh has moved to a named successor, is moving there, or stays (docs/protocol/ledger.md, section 3.9). */
import { type Provider, toBeHex } from "ethers";

import { quorumOf } from "../../statements/quorum.js";
import { type MeshAddresses, contractsAt } from "../contracts.js";
import { Endpoint } from "../endpoint.js";
import { LedgerError } from "../errors.js";
import { LAG_BLOCKS } from "../pruning.js";
import { RELEASES, releaseOf } from "../release.js";
import { ANCHOR_SLOTS, OFFICE_SLOTS, bitsOf } from "../storage-layout.js";
import type { MoveEvidence, NamedSuccessor, Place, PlaceReader } from "./place.js";
import { type StoredState, addressIn, moveWindow, storedAddresses } from "./stored-state.js";
import { type Verdict, checkSuccessor, isConfirmed, isUnmoved } from "./successor-check.js";

/** A mesh, with the values of its mesh file. */
export interface FollowedMesh extends MoveEvidence {
  readonly meshId: string;
  readonly chainId: bigint;
  /** The successor as a running reader has judged it last. */
  readonly judged?: NamedSuccessor | undefined;
}

export interface Reading {
  readonly mesh: FollowedMesh;
  readonly state: StoredState;
  /** Nodes that have to agree on whether a successor is genuine. */
  readonly providers: readonly [Provider, ...Provider[]];
}

/** `DEPLOYMENT_LIFETIME` of contracts/TrustAnchor.sol, which readers apply to successors of earlier releases. */
const DEPLOYMENT_SECONDS = 30 * 86_400;
const EXPIRED = { kind: "ended", reason: "the time for the move is over" } as const;
const IMPOSSIBLE = { kind: "false", reason: "it claims a move in a block that did not exist yet" } as const;
const REPLACED = { kind: "ended", reason: "it is bound to group keys that are not in office" } as const;

/** Its `examine` throws LedgerError `unknown-release`, `move-unproven` and `endpoints-disagree`. */
export function placeReader(reading: Reading): PlaceReader {
  const { state } = reading;
  return {
    async successorOf(anchor) {
      const [chainId = 0n, next, meshId = 0n] = await state.words(anchor, ANCHOR_SLOTS.successor);
      return { chainId, anchor: addressIn(next), meshId: toBeHex(meshId, 32) };
    },
    addressesOf: (anchor) => storedAddresses(state, anchor),
    async moveTo(groupKeys) {
      const [word = 0n] = await state.words(groupKeys, [OFFICE_SLOTS.move]);
      if (word === 0n) return undefined;
      return { blockNumber: Number(bitsOf(word, 0n, 64n)), deployedIn: Number(bitsOf(word, 64n, 64n)) };
    },
    examine: (former, claimed, earlierMoves) =>
      examine(reading, former, claimed, earlierMoves).catch((cause: unknown) => {
        throw failedCheck(claimed.addresses.anchor, cause);
      }),
  };
}

/** `safe`: the root CA has signed it, or the anchor checks that itself. `unproven`: it may be a true one that waits. */
export type Naming = "safe" | "unproven" | "false";

/** Judges a successor that `former` has named at some time, and to which the mesh has not moved. */
export async function judgeNaming(reading: Reading, former: MeshAddresses, anchor: string): Promise<Naming> {
  try {
    const releases = await Promise.all(reading.providers.map((provider) => releaseOf(former.anchor, provider)));
    if (releases.every((release) => RELEASES[release].guardsMoves)) return "safe";
    const addresses = await storedAddresses(reading.state, anchor);
    const { kind } = await agreedVerdict(reading, former, { addresses, move: undefined });
    if (kind !== "unproven") return kind === "false" ? kind : "safe";
    const [office = 0n] = await reading.state.words(addresses.groupKeys, [OFFICE_SLOTS.current]);
    return office === 0n && !isUnmoved(reading.mesh, former.anchor) ? kind : "false";
  } catch (cause) {
    if (cause instanceof LedgerError && cause.code === "no-mesh" && cause.details["anchor"] === anchor) return "false";
    throw failedCheck(anchor, cause);
  }
}

/** ethers has its own errors for a node's refusals. Followers repeat a step only after a LedgerError. */
function failedCheck(anchor: string, cause: unknown): LedgerError {
  if (cause instanceof LedgerError) return cause;
  return new LedgerError(
    "rpc",
    `the successor ${anchor} could not be checked: ${String(cause).slice(0, 200)}`,
    { anchor },
    cause,
  );
}

async function examine(
  reading: Reading,
  former: MeshAddresses,
  claimed: Place,
  earlierMoves: number,
): Promise<NamedSuccessor | undefined> {
  const { addresses, move } = claimed;
  const { anchor } = addresses;
  const { mesh, state } = reading;
  const verdict = await agreedVerdict(reading, former, claimed);
  if (move === undefined) return pending(reading, former, addresses, verdict);
  if (verdict.kind === "genuine") return undefined;
  // The former contracts get no revocations after a true move, so a reader that cannot follow must not stay there.
  if (verdict.kind === "newer") {
    throw new LedgerError("unknown-release", `the mesh has moved to the trust anchor ${anchor}: ${verdict.reason}`, {
      anchor,
    });
  }
  if (isConfirmed(mesh, anchor)) return undefined;
  const ignored = { anchor, addresses: undefined, obstacle: { kind: verdict.kind, reason: verdict.reason } };
  if (verdict.kind === "false" || isUnmoved(mesh, former.anchor)) return ignored;
  // The claim stays false when the chain reaches its block.
  if (mesh.judged?.anchor === anchor && mesh.judged.obstacle === IMPOSSIBLE) return mesh.judged;
  // A naming is final after its move, so the number of a move identifies it.
  if (earlierMoves < ((await mesh.followedMoves?.()) ?? 0)) return undefined;
  if (await isShownElsewhere(mesh, former, claimed)) return undefined;
  if (move.blockNumber > (await state.block()) + LAG_BLOCKS) return { ...ignored, obstacle: IMPOSSIBLE };
  // Activity at the former contracts proves nothing: any account can relay the committee's statements to them.
  throw new LedgerError(
    "move-unproven",
    `the trust anchor ${anchor} claims to have taken over the mesh from ${former.anchor}, but ${verdict.reason}`,
    { anchor, former: former.anchor },
  );
}

/** Returns whether a signature was read from a node's history. It proves itself, so one node is enough. */
function hasSignature(verdict: Verdict): boolean {
  return verdict.kind === "genuine" && verdict.begun !== undefined;
}

async function isShownElsewhere(
  mesh: FollowedMesh,
  former: MeshAddresses,
  { addresses, move }: Place,
): Promise<boolean> {
  const answers = await Promise.allSettled(
    (mesh.rpc ?? []).map(async (url) => {
      const endpoint = new Endpoint({ url, chainId: mesh.chainId });
      const at = { ...mesh, provider: endpoint.provider };
      return checkSuccessor(at, former.anchor, addresses, move?.blockNumber).finally(() => endpoint.close());
    }),
  );
  return answers.some((answer) => answer.status === "fulfilled" && hasSignature(answer.value));
}

async function agreedVerdict(
  { mesh, providers }: Reading,
  former: MeshAddresses,
  { addresses, move }: Place,
): Promise<Verdict> {
  const verdicts = await Promise.all(
    providers.map((provider) => checkSuccessor({ ...mesh, provider }, former.anchor, addresses, move?.blockNumber)),
  );
  // A node without the history has still confirmed the code.
  const fromHistory = verdicts.some(hasSignature);
  const [first, ...others] = verdicts.filter(({ kind }) => kind !== "unproven" || !fromHistory);
  if (first !== undefined && others.every(({ kind }) => kind === first.kind)) return first;
  const { anchor } = addresses;
  throw new LedgerError("endpoints-disagree", `the ledger endpoints disagree on the successor ${anchor}`, { anchor });
}

/** Describes a successor that does not claim to have taken over. */
async function pending(
  { state, providers }: Reading,
  former: MeshAddresses,
  addresses: MeshAddresses,
  verdict: Verdict,
): Promise<NamedSuccessor> {
  const { anchor } = addresses;
  const [now, [expiry = 0n, namedBy = 0n]] = await Promise.all([
    state.time(),
    state.words(former.anchor, ANCHOR_SLOTS.naming),
  ]);
  if (verdict.kind !== "genuine") {
    const { kind, reason } = verdict;
    return { anchor, addresses: undefined, isUnderWay: kind === "newer" && now <= expiry, obstacle: { kind, reason } };
  }
  if (RELEASES[verdict.release].guardsMoves) {
    const { generation, isOfKeysInOffice, until, isRenewed } = await moveWindow(state, former, anchor);
    if (!isOfKeysInOffice || (namedBy !== 0n && namedBy !== generation)) {
      return { anchor, addresses: undefined, obstacle: REPLACED };
    }
    const isInTime = now <= until && (isRenewed || now <= expiry);
    return isInTime
      ? { anchor, addresses, isUnderWay: true, ...(isRenewed && { isRenewed }) }
      : { anchor, addresses: undefined, obstacle: EXPIRED };
  }
  // These contracts can take over at any time, so members keep copying revocations to them.
  const isInTime = now <= expiry && now <= (verdict.begun ?? 0) + DEPLOYMENT_SECONDS;
  const isOver = !isInTime && RELEASES[await releaseOf(former.anchor, providers[0])].namesAgain;
  const isUnderWay = isInTime || (await isReadyToTakeOver(providers[0], former, addresses));
  return { anchor, addresses, isUnderWay, ...(isOver && { obstacle: EXPIRED }) };
}

/** Returns whether a successor has the copies and stakes to take over, which loses all devices that are added now. */
async function isReadyToTakeOver(provider: Provider, former: MeshAddresses, next: MeshAddresses): Promise<boolean> {
  const { fleets, registry } = contractsAt(next, provider);
  if ((await fleets.adoption()).end === 0n) return false;
  const committee = await contractsAt(former, provider).groupKeys.committee();
  const seats = await registry.eligibleAmong([...committee]);
  return committee.filter((_, i) => bitsOf(seats, BigInt(i), 1n) === 1n).length >= quorumOf(committee.length).t;
}
