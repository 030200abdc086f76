/**
 * Determines whether a mesh has moved to the successor contracts that its trust anchor names, is still moving, or stays
 * on its current contracts (docs/protocol/ledger.md, section 1.9).
 */
import { type Provider, toBeHex } from "ethers";

import { quorumOf } from "../../base/statements/quorum.js";
import { type MeshAddresses, contractsAt } from "../contracts.js";
import { Endpoint, endpointBehind } from "../endpoint.js";
import { LedgerError } from "../errors.js";
import { LAG_BLOCKS } from "../pruning.js";
import { RELEASES, releaseOf } from "../release.js";
import { ANCHOR_SLOTS, OFFICE_SLOTS, bitsOf } from "../storage-layout.js";
import type { MoveEvidence, NamedSuccessor, Place, PlaceReader } from "./place.js";
import { type StoredState, addressIn, moveWindow, storedAddresses } from "./stored-state.js";
import { type Verdict, checkSuccessor, isConfirmed, isUnmoved } from "./successor-check.js";
import { EndpointGroup } from "../endpoints/group.js";

/** The mesh to follow, as described by its mesh file. */
export interface FollowedMesh extends MoveEvidence {
  readonly meshId: string;
  readonly chainId: bigint;
  /** This process's previous verdict on the successor. */
  readonly judged?: NamedSuccessor | undefined;
}

export interface Reading {
  readonly mesh: FollowedMesh;
  readonly state: StoredState;
  /** If this provider wraps an endpoint group, a quorum must agree on whether a successor is genuine. */
  readonly provider: Provider;
}

/**
 * How long a successor has to take over: `DEPLOYMENT_LIFETIME` of contracts/TrustAnchor.sol. Successors before release
 * 4 do not enforce this limit, so this module applies it to them.
 */
const DEPLOYMENT_SECONDS = 30 * 86_400;
const EXPIRED = { kind: "ended", reason: "the time for the move is over" } as const;
const GIVEN_UP = { kind: "ended", reason: "it has the copies of a move that was given up" } as const;
const IMPOSSIBLE = { kind: "false", reason: "it claims a move in a block that did not exist yet" } as const;
const REPLACED = { kind: "ended", reason: "it is bound to group keys that are not in office" } as const;

/**
 * Creates a reader that authenticates successors. Its `examine` throws LedgerError `unknown-release`, `move-unproven`
 * or `endpoints-disagree`.
 */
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

/**
 * The verdict on a named successor. `safe`: the root CA has signed it, or the anchor verifies that itself. `unproven`:
 * no signature was found, but it may be genuine and has not taken over. `false`: it must not be trusted.
 */
export type Naming = "safe" | "unproven" | "false";

/**
 * Decides whether the trust anchor at `anchor` can be trusted. The `former` contracts have named it as their successor
 * at some time, but the mesh has not moved to it.
 */
export async function judgeNaming(reading: Reading, former: MeshAddresses, anchor: string): Promise<Naming> {
  try {
    if (RELEASES[await releaseOf(former.anchor, reading.provider)].guardsMoves) return "safe";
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

/** Wraps an ethers error in a LedgerError, because ledger followers retry only after a LedgerError. */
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
  // Fail if this program cannot follow a genuine move, because the old contracts no longer receive revocations.
  if (verdict.kind === "newer") {
    throw new LedgerError("unknown-release", `the mesh has moved to the trust anchor ${anchor}: ${verdict.reason}`, {
      anchor,
    });
  }
  if (isConfirmed(mesh, anchor)) return undefined;
  const ignored = { anchor, addresses: undefined, obstacle: { kind: verdict.kind, reason: verdict.reason } };
  if (verdict.kind === "false" || isUnmoved(mesh, former.anchor)) return ignored;
  // A successor that once claimed a move in a future block stays rejected, even after the chain reaches that block.
  if (mesh.judged?.anchor === anchor && mesh.judged.obstacle === IMPOSSIBLE) return mesh.judged;
  // Accept a move that this program had already followed before a restart. An anchor's successor cannot change once it
  // has taken over, so the number of moves followed is enough to recognise that move.
  if (earlierMoves < ((await mesh.followedMoves?.()) ?? 0)) return undefined;
  if (await isShownElsewhere(mesh, former, claimed)) return undefined;
  if (move.blockNumber > (await state.block()) + LAG_BLOCKS) return { ...ignored, obstacle: IMPOSSIBLE };
  // Fail even if the former contracts still look active. That does not disprove the move, because any account can relay
  // the committee's statements to them.
  throw new LedgerError(
    "move-unproven",
    `the trust anchor ${anchor} claims to have taken over the mesh from ${former.anchor}, but ${verdict.reason}`,
    { anchor, former: former.anchor },
  );
}

/** Whether the root CA's signature was found in a node's history. It is verified locally, so one node is enough. */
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
  { mesh, provider }: Reading,
  former: MeshAddresses,
  { addresses, move }: Place,
): Promise<Verdict> {
  const ask = (node: { readonly provider: Provider }): Promise<Verdict> =>
    checkSuccessor({ ...mesh, provider: node.provider }, former.anchor, addresses, move?.blockNumber);
  const group = endpointBehind(provider);
  if (!(group instanceof EndpointGroup)) return ask({ provider });
  const key = (verdict: Verdict): string => {
    // Let "unproven" agree with "signature found": a node that has pruned the root CA's signature still confirms the
    // contract code.
    if (verdict.kind === "unproven" || hasSignature(verdict)) return "known code";
    return verdict.kind === "genuine" ? `release ${verdict.release}` : verdict.kind;
  };
  const agreed = await group.pool.agreed({ what: `the successor ${addresses.anchor}`, ask, key });
  if (agreed.kind !== "unproven") return agreed;
  return (await group.pool.several(ask, (verdicts) => verdicts.some(hasSignature))).find(hasSignature) ?? agreed;
}

/** Describes a successor that does not claim to have taken over. */
async function pending(
  { state, provider }: Reading,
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
    const { generation, isOfKeysInOffice, until, isRenewed, copiedUnder } = await moveWindow(state, former, anchor);
    if (!isOfKeysInOffice || (namedBy !== 0n && namedBy !== generation)) {
      return { anchor, addresses: undefined, obstacle: REPLACED };
    }
    if (copiedUnder !== 0n && copiedUnder !== expiry) return { anchor, addresses: undefined, obstacle: GIVEN_UP };
    const isInTime = now <= until && (isRenewed || now <= expiry);
    return isInTime
      ? { anchor, addresses, isUnderWay: true, ...(isRenewed && { isRenewed }) }
      : { anchor, addresses: undefined, obstacle: EXPIRED };
  }
  // A successor older than release 4 can take over even after expiry, so members keep copying revocations to it.
  const isInTime = now <= expiry && now <= (verdict.begun ?? 0) + DEPLOYMENT_SECONDS;
  const isOver = !isInTime && RELEASES[await releaseOf(former.anchor, provider)].namesAgain;
  const isUnderWay = isInTime || (await isReadyToTakeOver(provider, former, addresses));
  return { anchor, addresses, isUnderWay, ...(isOver && { obstacle: EXPIRED }) };
}

/**
 * Whether a successor has the copied fleet data and the members' stakes that it needs to take over. Devices that are
 * registered at the old contracts from now on would be lost in that takeover.
 */
async function isReadyToTakeOver(provider: Provider, former: MeshAddresses, next: MeshAddresses): Promise<boolean> {
  const { fleets, registry } = contractsAt(next, provider);
  if ((await fleets.adoption()).end === 0n) return false;
  const committee = await contractsAt(former, provider).groupKeys.committee();
  const seats = await registry.eligibleAmong([...committee]);
  return committee.filter((_, i) => bitsOf(seats, BigInt(i), 1n) === 1n).length >= quorumOf(committee.length).t;
}
