/** Decides whether a mesh has moved to a named successor, is moving there, or stays (docs/protocol/ledger.md, section 3.9). */
import { type Provider, toBeHex } from "ethers";

import { type MeshAddresses, contractsAt } from "../contracts.js";
import { LedgerError } from "../errors.js";
import { RELEASES, releaseOf } from "../release.js";
import { ANCHOR_SLOTS, OFFICE_SLOTS, bitsOf } from "../storage-layout.js";
import type { NamedSuccessor, Place, PlaceReader } from "./place.js";
import { type StoredState, addressIn, moveWindow, storedAddresses } from "./stored-state.js";
import { type Verdict, checkSuccessor } from "./successor-check.js";

/** A mesh, with the values of its mesh file. */
export interface FollowedMesh {
  readonly meshId: string;
  readonly chainId: bigint;
  readonly confirmedAnchors?: readonly string[] | undefined;
}

interface Reading {
  readonly mesh: FollowedMesh;
  readonly state: StoredState;
  /** Nodes that have to agree on whether a successor is genuine. */
  readonly providers: readonly [Provider, ...Provider[]];
}

/** `DEPLOYMENT_LIFETIME` of contracts/TrustAnchor.sol, which readers apply to successors of earlier releases. */
const DEPLOYMENT_SECONDS = 30 * 86_400;
const EXPIRED = { kind: "ended", reason: "the time for the move is over" } as const;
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
    examine: (former, claimed) =>
      examine(reading, former, claimed).catch((cause: unknown) => {
        if (cause instanceof LedgerError) throw cause;
        // ethers has its own errors for a node's refusals. Followers repeat a step only after a LedgerError.
        const { anchor } = claimed.addresses;
        throw new LedgerError(
          "rpc",
          `the successor ${anchor} could not be checked: ${String(cause).slice(0, 200)}`,
          { anchor },
          cause,
        );
      }),
  };
}

async function examine(reading: Reading, former: MeshAddresses, claimed: Place): Promise<NamedSuccessor | undefined> {
  const { addresses, move } = claimed;
  const { anchor } = addresses;
  const { confirmedAnchors } = reading.mesh;
  const verdict = await agreedVerdict(reading, former, claimed);
  if (move === undefined) return pending(reading, former, addresses, verdict);
  if (verdict.kind === "genuine") return undefined;
  // The former contracts get no revocations after a true move, so a reader that cannot follow must not stay there.
  if (verdict.kind === "newer") {
    throw new LedgerError("unknown-release", `the mesh has moved to the trust anchor ${anchor}: ${verdict.reason}`, {
      anchor,
    });
  }
  if (confirmedAnchors?.some((one) => BigInt(one) === BigInt(anchor))) return undefined;
  if (verdict.kind === "unproven" && confirmedAnchors === undefined) {
    // A head of a later block shows that the committee has stayed.
    const head = await contractsAt(former, reading.providers[0]).revocations.latestHead();
    if (head.blockNumber <= move.blockNumber) {
      throw new LedgerError(
        "move-unproven",
        `the trust anchor ${anchor} claims to have taken over the mesh, but ${verdict.reason}`,
        { anchor },
      );
    }
  }
  return { anchor, addresses: undefined, obstacle: verdict };
}

async function agreedVerdict(
  { mesh, providers }: Reading,
  former: MeshAddresses,
  { addresses, move }: Place,
): Promise<Verdict> {
  const verdicts = await Promise.all(
    providers.map((provider) => checkSuccessor({ ...mesh, provider }, former.anchor, addresses, move?.blockNumber)),
  );
  // A node without the history has confirmed the code, and the signature from another node's history proves itself.
  const fromHistory = verdicts.some(
    (one) => one.kind === "false" || (one.kind === "genuine" && one.begun !== undefined),
  );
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
    return { anchor, addresses: undefined, isUnderWay: verdict.kind === "newer" && now <= expiry, obstacle: verdict };
  }
  if (RELEASES[verdict.release].guardsMoves) {
    const { generation, isOfKeysInOffice, until, isRenewed } = await moveWindow(state, former, anchor);
    if (!isOfKeysInOffice || (namedBy !== 0n && namedBy !== generation)) {
      return { anchor, addresses: undefined, obstacle: REPLACED };
    }
    const isInTime = now <= until && (isRenewed || now <= expiry);
    return isInTime ? { anchor, addresses, isUnderWay: true } : { anchor, addresses: undefined, obstacle: EXPIRED };
  }
  // These contracts can take over at any time, so members keep copying revocations to them.
  const isUnderWay = now <= expiry && now <= (verdict.begun ?? 0) + DEPLOYMENT_SECONDS;
  const isOver = !isUnderWay && RELEASES[await releaseOf(former.anchor, providers[0])].namesAgain;
  return { anchor, addresses, isUnderWay, ...(isOver && { obstacle: EXPIRED }) };
}
