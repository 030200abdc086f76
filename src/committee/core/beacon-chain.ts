/**
 * Verifies the chain of beacons without the ledger (docs/protocol.md, section 13.2). Each beacon is the hash of the
 * unique signature by the swarm's key over the previous beacon and a block, so a valid chain is the only possible one
 * for these blocks.
 */
import { keccak_256 } from "@noble/hashes/sha3.js";
import { bytesToHex } from "@noble/hashes/utils.js";

import type { Bls } from "../../base/crypto/bls.js";
import { equalBytes } from "../../base/crypto/bytes.js";
import { g2ForLedger } from "../../base/crypto/points.js";
import { fromHex0x, toHex0x } from "../../base/encoding/hex.js";
import { JsonFields } from "../../base/encoding/json-fields.js";
import { domainSeparator, statementDigest } from "../../base/statements/eip712.js";
import { SwarmkeepError } from "../../base/statements/errors.js";
import { parseJsonObject } from "../../base/statements/json.js";

/** One beacon, with the signed fields. */
export interface BeaconLink {
  /** Epoch of the committee that it selects. */
  readonly epoch: bigint;
  /** The previous beacon; the mesh id for the first. 32 bytes. */
  readonly previous: Uint8Array;
  /** Block of the freeze. */
  readonly blockNumber: bigint;
  /** Of that block, 32 bytes. */
  readonly prevrandao: Uint8Array;
  /** The swarm's signature, 96 bytes. */
  readonly signature: Uint8Array;
  /** keccak256 of the signature in EIP-2537 encoding. */
  readonly value: Uint8Array;
  /**
   * Address of the Rotation contract that accepted it, 20 bytes; by default that of the chain. It changes when a mesh
   * moves.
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
  /** Ascending. */
  readonly keys: readonly KeyPeriod[];
  readonly links: readonly BeaconLink[];
}

/** Enough for eleven years with an epoch of one hour. */
const MAXIMUM_LINKS = 100_000;

/** @throws SwarmkeepError `beacon-broken`, naming the epoch and the error */
export function verifyBeaconChain(chain: BeaconChain, bls: Pick<Bls, "verify">): void {
  const { chainId, meshId, rotation, keys, links } = chain;
  let at: Uint8Array | undefined;
  let separator: Uint8Array = new Uint8Array();
  let [previous, last] = [meshId, 0n];
  for (const link of links) {
    const { epoch, blockNumber, prevrandao, signature, value, rotation: verifyingContract = rotation } = link;
    if (at === undefined || !equalBytes(at, verifyingContract)) {
      // The chain of each contract begins with the mesh id.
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

/** @throws SwarmkeepError `beacon-file-damaged`, naming the field */
export function parseBeaconChain(text: string): BeaconChain {
  const file = new JsonFields(parseJsonObject(text, damaged), ({ name, wanted }) =>
    damaged(`its field ${name} must be ${wanted}`),
  );
  file.oneOf("format", [1]);
  return {
    chainId: integer(file, "chainId"),
    meshId: bytes(file, "meshId", 32),
    rotation: bytes(file, "rotation", 20),
    keys: file.objects("keys", MAXIMUM_LINKS).map((key) => ({
      fromEpoch: integer(key, "fromEpoch"),
      blsKey: bytes(key, "blsKey", 48),
    })),
    links: file.objects("beacons", MAXIMUM_LINKS).map((link) => ({
      epoch: integer(link, "epoch"),
      previous: bytes(link, "previous", 32),
      blockNumber: integer(link, "blockNumber"),
      prevrandao: bytes(link, "prevrandao", 32),
      signature: bytes(link, "signature", 96),
      value: bytes(link, "value", 32),
      ...(link.value("rotation") === undefined ? {} : { rotation: bytes(link, "rotation", 20) }),
    })),
  };
}

function integer(fields: JsonFields, name: string): bigint {
  const fits = (text: string): boolean => /^[0-9]{1,20}$/.test(text) && BigInt(text) < 1n << 64n;
  return BigInt(fields.text(name, "an integer of 64 bits in decimal text", fits));
}

function bytes(fields: JsonFields, name: string, length: number): Uint8Array {
  const wanted = `0x and ${2 * length} hexadecimal digits in lower case`;
  return fromHex0x(fields.text(name, wanted, new RegExp(`^0x[0-9a-f]{${2 * length}}$`)));
}

function damaged(problem: string, cause?: unknown): SwarmkeepError {
  return new SwarmkeepError(`the file is not a valid chain of beacons: ${problem}`, {
    kind: "usage",
    code: "beacon-file-damaged",
    advice: "Create the file again with `swarmkeep beacon verify --out <file>`.",
    cause,
  });
}
