/**
 * Verifies the chain of beacons without the ledger (docs/protocol/committee.md, section 2.2). Each beacon is the hash
 * of the unique signature by the swarm's key over the previous beacon and a block, so a valid chain is the only
 * possible one for these blocks.
 */
import { keccak_256 } from "@noble/hashes/sha3.js";
import { bytesToHex } from "@noble/hashes/utils.js";

import type { Bls } from "../../base/crypto/bls.js";
import { equalBytes } from "../../base/crypto/bytes.js";
import { g2ForLedger } from "../../base/crypto/points.js";
import { fromHex0x, toHex0x } from "../../base/encoding/hex.js";
import * as v from "../../base/encoding/schema.js";
import { domainSeparator, statementDigest } from "../../base/statements/eip712.js";
import { SwarmkeepError } from "../../base/statements/errors.js";

/** One beacon, with the signed fields. */
export interface BeaconLink {
  /** The epoch whose committee this beacon selects. */
  readonly epoch: bigint;
  /** The previous beacon; the mesh id for the first. 32 bytes. */
  readonly previous: Uint8Array;
  /** The block in which the candidates' weights were frozen for the draw. */
  readonly blockNumber: bigint;
  /** The PREVRANDAO value of block `blockNumber`, 32 bytes. */
  readonly prevrandao: Uint8Array;
  /** The committee's signature, 96 bytes. */
  readonly signature: Uint8Array;
  /** keccak256 of the signature in EIP-2537 encoding. */
  readonly value: Uint8Array;
  /**
   * Address of the Rotation contract that accepted this beacon, 20 bytes. Defaults to `BeaconChain.rotation`. The
   * address changes when a mesh moves.
   */
  readonly rotation?: Uint8Array | undefined;
}

/** A group key and the first epoch whose committee had it. */
export interface KeyPeriod {
  readonly fromEpoch: bigint;
  /** 48 bytes. */
  readonly blsKey: Uint8Array;
}

export interface BeaconChain {
  readonly chainId: bigint;
  readonly meshId: Uint8Array;
  /** Address of the Rotation contract, 20 bytes. */
  readonly rotation: Uint8Array;
  /** The group keys, in ascending order of epoch. */
  readonly keys: readonly KeyPeriod[];
  readonly links: readonly BeaconLink[];
}

/** Enough for eleven years with an epoch of one hour. */
const MAXIMUM_LINKS = 100_000;

/**
 * Verifies each beacon's signature, and its link to the previous beacon.
 * @throws SwarmkeepError `beacon-broken`, naming the epoch and the error
 */
export function verifyBeaconChain(chain: BeaconChain, bls: Pick<Bls, "verify">): void {
  const { chainId, meshId, rotation, keys, links } = chain;
  let at: Uint8Array | undefined;
  let separator: Uint8Array = new Uint8Array();
  let [previous, last] = [meshId, 0n];
  for (const link of links) {
    const { epoch, blockNumber, prevrandao, signature, value, rotation: verifyingContract = rotation } = link;
    if (at === undefined || !equalBytes(at, verifyingContract)) {
      // Each Rotation contract starts a new beacon chain, seeded with the mesh id.
      [at, previous] = [verifyingContract, meshId];
      separator = domainSeparator({ chainId, meshId, verifyingContract });
    }
    if (epoch <= last) throw broken(epoch, `its epoch does not follow ${last}`);
    if (!equalBytes(link.previous, previous)) throw broken(epoch, "it does not refer to the previous beacon");
    const key = keys.findLast(({ fromEpoch }) => fromEpoch < epoch);
    if (key === undefined) throw broken(epoch, "no group key was in office before that epoch");
    const digest = statementDigest(separator, "Beacon", { epoch, previous, blockNumber, prevrandao });
    if (!bls.verify(key.blsKey, digest, signature)) throw broken(epoch, "the group key did not sign it");
    if (!equalBytes(value, beaconValue(signature))) throw broken(epoch, "it is not the hash of its signature");
    [previous, last] = [value, epoch];
  }
}

/**
 * Compares the keys of a chain with independently known group keys.
 * @param expected keys by generation, 48 bytes each; a chain may contain fewer
 * @throws SwarmkeepError `wrong-key`
 */
export function expectBeaconKeys({ keys }: BeaconChain, expected: readonly Uint8Array[]): void {
  let next = 0;
  for (const { fromEpoch, blsKey } of keys) {
    while (next < expected.length && !equalBytes(expected[next] as Uint8Array, blsKey)) next += 1;
    if (next < expected.length) continue;
    throw new SwarmkeepError(
      `epochs from ${fromEpoch} on have another group key than the ${expected.length === 1 ? "one" : "next of those"} given`,
      {
        kind: "refused",
        code: "wrong-key",
        advice: "Use the group keys of a trust bundle, in order of generation: swarmkeep cert show <bundle>.",
        details: { fromEpoch: String(fromEpoch), found: bytesToHex(blsKey) },
      },
    );
  }
}

/** Returns the beacon for a signature. @throws CryptoError for an invalid point */
export function beaconValue(signature: Uint8Array): Uint8Array {
  return keccak_256(g2ForLedger(signature));
}

function broken(epoch: bigint, what: string): SwarmkeepError {
  return new SwarmkeepError(`the beacon of epoch ${epoch} is invalid: ${what}`, {
    kind: "refused",
    code: "beacon-broken",
    advice: "Get the chain again from another source; if it is on the ledger itself, do not trust that ledger.",
    details: { epoch: String(epoch) },
  });
}

/** Formats a file for later verification: JSON, bytes in hexadecimal, integers of 64 bits in decimal text. */
export function formatBeaconChain({ chainId, meshId, rotation, keys, links }: BeaconChain): string {
  const value = {
    format: 1,
    chainId: String(chainId),
    meshId: toHex0x(meshId),
    rotation: toHex0x(rotation),
    keys: keys.map(({ fromEpoch, blsKey }) => ({ fromEpoch: String(fromEpoch), blsKey: toHex0x(blsKey) })),
    beacons: links.map(({ epoch, previous, blockNumber, prevrandao, signature, value: beacon, rotation: at }) => ({
      epoch: String(epoch),
      previous: toHex0x(previous),
      blockNumber: String(blockNumber),
      prevrandao: toHex0x(prevrandao),
      signature: toHex0x(signature),
      value: toHex0x(beacon),
      ...(at === undefined || equalBytes(at, rotation) ? {} : { rotation: toHex0x(at) }),
    })),
  };
  return `${JSON.stringify(value, undefined, 2)}\n`;
}

const UINT64 = v.pipe(
  v.text("an integer of 64 bits in decimal text", (text) => /^[0-9]{1,20}$/.test(text) && BigInt(text) < 1n << 64n),
  v.transform((text) => BigInt(text)),
);

function bytes(length: number): v.Schema<Uint8Array> {
  const wanted = `0x and ${2 * length} hexadecimal digits in lower case`;
  return v.pipe(v.text(wanted, new RegExp(`^0x[0-9a-f]{${2 * length}}$`)), v.transform(fromHex0x));
}

const LINK = v.object({
  epoch: UINT64,
  previous: bytes(32),
  blockNumber: UINT64,
  prevrandao: bytes(32),
  signature: bytes(96),
  value: bytes(32),
  rotation: v.optional(bytes(20)),
});
const CHAIN = v.object({
  format: v.literal(1),
  chainId: UINT64,
  meshId: bytes(32),
  rotation: bytes(20),
  keys: v.list(v.object({ fromEpoch: UINT64, blsKey: bytes(48) }), MAXIMUM_LINKS),
  beacons: v.list(LINK, MAXIMUM_LINKS),
});

/**
 * Parses a file that `formatBeaconChain` has written.
 * @throws SwarmkeepError `beacon-file-damaged`, naming the field
 */
export function parseBeaconChain(text: string): BeaconChain {
  const { chainId, meshId, rotation, keys, beacons } = v.readEdited(CHAIN, text, damaged);
  return { chainId, meshId, rotation, keys, links: beacons };
}

function damaged(problem: string, cause?: unknown): SwarmkeepError {
  return new SwarmkeepError(`the file is not a valid chain of beacons: ${problem}`, {
    kind: "usage",
    code: "beacon-file-damaged",
    advice: "Create the file again with `swarmkeep beacon verify --out <file>`.",
    cause,
  });
}
