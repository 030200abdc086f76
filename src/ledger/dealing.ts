/**
 * Reads a dealing from the transaction that posted it, and checks it against the hashes of its event
 * (docs/protocol/committee.md, section 1.2).
 */
import { AbiCoder, type FunctionFragment, concat, dataSlice, keccak256 } from "ethers";

import { parseDealing, sealedRoot, verifyDealingProof, type Dealing } from "../base/crypto/dealing.js";
import { g1ToEip2537 } from "../base/crypto/points.js";
import type { CeremonyKind } from "../base/crypto/transcript.js";
import { fromHex0x, toHex0x } from "../base/encoding/hex.js";
import { INTERFACES } from "./contracts.js";
import { LedgerError } from "./errors.js";
import type { LedgerEventNamed } from "./events.js";
import type { Places } from "./places.js";
import type { LedgerSource, LedgerTransaction } from "./source.js";

/** Parameters that determine the length of a ceremony's dealings. */
export interface DealingShape {
  readonly kind: CeremonyKind;
  /** Number of receivers. */
  readonly seats: number;
  /** Number of coefficients for each key. */
  readonly threshold: number;
}

/** The mesh to which a dealing has to belong. */
export interface DealingMesh {
  readonly meshId: Uint8Array;
  readonly places: Pick<Places, "contractAt">;
}

export interface PostedDealing {
  readonly bytes: Uint8Array;
  readonly dealing: Dealing;
}

export function shapeOf({ args: { kind, seats, threshold } }: LedgerEventNamed<"CeremonyStarted">): DealingShape {
  return { kind: kind === 1n ? "resharing" : "generation", seats: Number(seats), threshold: Number(threshold) };
}

/**
 * Returns a dealing's bytes from the cache, or fetches and caches them.
 * @param known the cache, `Projection.dealings`
 * @throws errors of `readDealing`
 */
export async function dealingBytes(
  known: Map<string, Uint8Array>,
  ...[source, mesh, event, shape]: Parameters<typeof readDealing>
): Promise<Uint8Array> {
  const bytes = known.get(event.transactionHash) ?? (await readDealing(source, mesh, event, shape)).bytes;
  known.set(event.transactionHash, bytes);
  return bytes;
}

/**
 * Fetches and decodes a dealing.
 * @throws LedgerError `behind` or `history-missing` if no endpoint has the transaction, `bad-proof` if its bytes do not match the event
 */
export async function readDealing(
  source: LedgerSource,
  { places, meshId }: DealingMesh,
  event: LedgerEventNamed<"Dealt">,
  shape: DealingShape,
): Promise<PostedDealing> {
  // The event has no hash of the proof, so a copy that only one endpoint vouches for needs this further check.
  const verify = (copy: LedgerTransaction): void => {
    const { dealing } = dealingIn(copy, places, event, shape);
    const { ceremony, attempt, dealer } = event.args;
    const context = { meshId, contract: fromHex0x(copy.to as string), ceremony, attempt: Number(attempt) };
    if (!verifyDealingProof(context, Number(dealer), dealing)) throw refusal(event, "has an invalid proof");
  };
  return dealingIn(await source.transaction(event.transactionHash, event.blockNumber, verify), places, event, shape);
}

function refusal({ transactionHash, args }: LedgerEventNamed<"Dealt">, what: string, cause?: unknown): LedgerError {
  const details = { transaction: transactionHash, dealer: args.dealer };
  return new LedgerError("bad-proof", `transaction ${transactionHash} ${what}`, details, cause);
}

/** Decodes the dealing of a transaction, and compares it with the hashes of its event. */
function dealingIn(
  transaction: LedgerTransaction,
  places: DealingMesh["places"],
  event: LedgerEventNamed<"Dealt">,
  { kind, seats, threshold }: DealingShape,
): PostedDealing {
  if (places.contractAt(transaction.to ?? "") !== "ceremony") throw refusal(event, "is not a call of the key ceremony");
  let bytes: Uint8Array;
  let dealing: Dealing;
  try {
    bytes = dealingOf(transaction.input);
    dealing = parseDealing(bytes, kind, seats, threshold);
  } catch (cause) {
    throw refusal(event, "contains no dealing", cause);
  }
  const { ephemeralHash, g1Hash, edHash, sealedRoot: root } = event.args;
  const same =
    keccak256(g1ToEip2537(dealing.ephemeralKey)) === ephemeralHash &&
    keccak256(concat(dealing.g1Commitments)) === g1Hash &&
    keccak256(concat(dealing.edCommitments)) === edHash &&
    toHex0x(sealedRoot(dealing)) === root;
  if (!same) throw refusal(event, `does not contain the dealing of seat ${event.args.dealer}`);
  return { bytes, dealing };
}

/**
 * Decodes the argument `dealing` of a call of `deal` as leniently as the contract does: every member must be able to
 * read what the contract accepts. For example, the last argument needs no padding.
 */
function dealingOf(input: string): Uint8Array {
  const { selector, inputs } = INTERFACES.ceremony.getFunction("deal") as FunctionFragment;
  if (!input.startsWith(selector)) throw new RangeError(`the call begins with ${input.slice(0, 10)}, not ${selector}`);
  return fromHex0x(AbiCoder.defaultAbiCoder().decode(inputs, dataSlice(input, 4), true).getValue("dealing") as string);
}
