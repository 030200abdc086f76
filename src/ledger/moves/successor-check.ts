/**
 * Authenticates the contracts of a successor (docs/protocol/ledger.md, section 1.9): their code is that of a release,
 * and the root CA has signed their addresses and parameters. No function of unknown code is called.
 */
import { AbiCoder, type Provider, dataSlice, getAddress, keccak256 } from "ethers";

import { BoundedMap } from "../../base/collections/bounded-map.js";
import { USUAL_RANGE } from "../block-ranges.js";
import { submittedGenesis } from "./submitted-genesis.js";
import { CONTRACT_NAMES, type MeshAddresses } from "../contracts.js";
import { RELEASES, type Release, isDowngrade, releaseOf } from "../release.js";
import { ANCHOR_SLOTS } from "../storage-layout.js";
import { type CodeAt, knownCode } from "./known-code.js";
import { type MeshAtNode, askAnchor, isSignedBy, rootKeyOf, storedGenesis } from "./root-signature.js";

export interface GenuineSuccessor {
  readonly kind: "genuine";
  readonly release: Release;
  /** Block of the deployment of the group keys. */
  readonly deployedIn: number;
  /** Time of the genesis, if the signature was read from its transaction. */
  readonly begun?: number;
}

export interface RefusedSuccessor {
  /**
   * `newer`: the root CA signed the successor, but this program does not know its code. `unproven`: the code is known,
   * but no signature was found.
   */
  readonly kind: "false" | "newer" | "unproven";
  readonly reason: string;
  /** Whether to cache this verdict permanently, because another check would only repeat a long search. */
  readonly isLasting?: boolean;
}

export type Verdict = GenuineSuccessor | RefusedSuccessor;

const UNSIGNED: Verdict = { kind: "false", reason: "the root CA has not signed its genesis" };
/**
 * How long a rejection is cached. The check runs on every block while a successor is named, and most rejections can
 * change.
 */
const REFUSAL_MILLISECONDS = 60_000;
const REMEMBERED_VERDICTS = 32;
const verdicts = new WeakMap<Provider, BoundedMap<string, { readonly verdict: Verdict; readonly until: number }>>();
/** How many later successors are searched for a stored root signature. */
const MAXIMUM_LATER_MOVES = 8;

/**
 * @param former the anchor that names `next`
 * @param movedIn the block in which `next` claims to have taken over
 * @throws LedgerError if the connection fails
 */
export async function checkSuccessor(
  mesh: MeshAtNode,
  former: string,
  next: MeshAddresses,
  movedIn?: number,
): Promise<Verdict> {
  const known = verdicts.get(mesh.provider) ?? new BoundedMap(REMEMBERED_VERDICTS);
  verdicts.set(mesh.provider, known);
  const key = [mesh.meshId, former, next.anchor, contractsHashOf(next), isConfirmed(mesh, next.anchor)].join();
  // The key includes the move's block, so that a rejection cached before the move is not reused after it.
  const refusalKey = `${key},${movedIn},${isUnmoved(mesh, former)}`;
  const kept = known.get(key) ?? known.get(refusalKey);
  if (kept !== undefined && performance.now() < kept.until) return kept.verdict;
  const verdict = await examine(mesh, former, next, movedIn);
  if (verdict.kind === "genuine") known.set(key, { verdict, until: Infinity });
  else
    known.set(refusalKey, { verdict, until: verdict.isLasting ? Infinity : performance.now() + REFUSAL_MILLISECONDS });
  return verdict;
}

export function isConfirmed({ confirmedAnchors = [] }: Pick<MeshAtNode, "confirmedAnchors">, anchor: string): boolean {
  return confirmedAnchors.some((one) => BigInt(one) === BigInt(anchor));
}

export function isUnmoved({ unmovedAnchor }: Pick<MeshAtNode, "unmovedAnchor">, anchor: string): boolean {
  return unmovedAnchor?.toLowerCase() === anchor.toLowerCase();
}

async function examine(mesh: MeshAtNode, former: string, next: MeshAddresses, movedIn?: number): Promise<Verdict> {
  const { provider } = mesh;
  const rootKey = await rootKeyOf(mesh, former);
  const anchor = await knownCode("anchor", next.anchor, codeReader(provider));
  if (anchor === undefined) {
    return isSignedBy(rootKey, mesh, next.anchor, await storedGenesis(provider, next.anchor))
      ? { kind: "newer", reason: "the root CA has signed it, but this version of the program does not know its code" }
      : { kind: "false", reason: "it has neither the code of a trust anchor nor the root CA's signature" };
  }
  const code = await examineCode(mesh, former, next, anchor.release);
  if (code.kind !== "genuine") return code;

  const parametersHash = keccak256(await askAnchor(provider, next.anchor, "parameters"));
  const isValid = ({ signature }: { readonly signature: string }): boolean =>
    isSignedBy(rootKey, mesh, next.anchor, { contractsHash: contractsHashOf(next), parametersHash, signature });
  if (RELEASES[code.release].guardsMoves) return isValid(await storedGenesis(provider, next.anchor)) ? code : UNSIGNED;
  if (isConfirmed(mesh, next.anchor) || (await hasSignedSuccessor(rootKey, mesh, next.anchor))) return code;
  // If the mesh file denies this move, search only one block range. That still finds a typical genesis if the file is
  // wrong.
  const isDenied = isUnmoved(mesh, former);
  const submitted = await submittedGenesis(
    provider,
    next.anchor,
    code.deployedIn,
    movedIn,
    isDenied ? USUAL_RANGE : undefined,
  );
  if (typeof submitted === "object" && submitted.signatures.some((signature) => isValid({ signature }))) {
    return { ...code, begun: submitted.time };
  }
  return {
    kind: "unproven",
    reason: `the root CA has not signed its genesis, or the node does not show that from block ${code.deployedIn} on`,
    ...((isDenied || submitted === "out-of-reach") && { isLasting: true }),
  };
}

/** Checks everything except the root CA's signature. @param release the release that the anchor's code matches */
async function examineCode(mesh: MeshAtNode, former: string, next: MeshAddresses, release: Release): Promise<Verdict> {
  const { provider } = mesh;
  if (!(await follows(provider, next.anchor, release, former))) {
    return { kind: "false", reason: `it was not deployed to follow the trust anchor ${former}` };
  }
  if (isDowngrade(await releaseOf(former, provider), release)) {
    return { kind: "false", reason: `its release ${release} is older than that of the mesh` };
  }
  const names = CONTRACT_NAMES.filter((name) => name !== "anchor");
  const codes = await Promise.all(names.map((name) => knownCode(name, next[name], codeReader(provider), [release])));
  const wrong = names[codes.indexOf(undefined)];
  if (wrong !== undefined) {
    return {
      kind: "false",
      reason: `its contract ${wrong} at ${next[wrong]} does not have the code of release ${release}`,
    };
  }
  // Before the move, no getter returns the deployment block, so find it among the immutable values. All the others are
  // addresses, hashes or the chain id.
  const isBlock = (value: bigint): boolean => value <= Number.MAX_SAFE_INTEGER && value !== mesh.chainId;
  const deployedIn = codes[names.indexOf("groupKeys")]?.immutables.find(isBlock) ?? mesh.chainId;
  return { kind: "genuine", release, deployedIn: Number(deployedIn) };
}

/**
 * Whether a later anchor stores a valid root CA signature. Each anchor's code identifies its predecessor, back to
 * `anchor`, so that signature also vouches for earlier moves whose signatures the node may have pruned.
 */
async function hasSignedSuccessor(rootKey: Uint8Array, mesh: MeshAtNode, anchor: string): Promise<boolean> {
  const { provider } = mesh;
  let former = anchor;
  for (let moves = 0; moves < MAXIMUM_LATER_MOVES; moves++) {
    const next = getAddress(dataSlice(await provider.getStorage(former, ANCHOR_SLOTS.successor[1]), 12));
    const code = await knownCode("anchor", next, codeReader(provider));
    if (code === undefined || !(await follows(provider, next, code.release, former))) return false;
    if (RELEASES[code.release].guardsMoves) return isSignedBy(rootKey, mesh, next, await storedGenesis(provider, next));
    former = next;
  }
  return false;
}

async function follows(provider: Provider, anchor: string, release: Release, former: string): Promise<boolean> {
  return (
    RELEASES[release].hasPredecessor && BigInt(await askAnchor(provider, anchor, "predecessor")) === BigInt(former)
  );
}

function contractsHashOf({ registry, ceremony, groupKeys, fleets, revocations, rotation }: MeshAddresses): string {
  const named = [registry, ceremony, groupKeys, fleets, revocations, rotation];
  return keccak256(AbiCoder.defaultAbiCoder().encode(["address[6]"], [named]));
}

function codeReader(provider: Provider): CodeAt {
  return (address) => provider.getCode(address);
}
