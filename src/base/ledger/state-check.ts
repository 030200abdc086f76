/**
 * Compares a projection with the storage of the contracts, by proofs under the state root of the final block that it
 * has reached. Nodes keep the state of few blocks, so a snapshot is checked together with the events that follow it.
 */
import { g1Bytes } from "./points.js";
import { toHex0x } from "../encoding/hex.js";
import { MeshReader } from "./mesh-reader.js";
import type { Places } from "./places.js";
import type { Projection } from "./projection.js";
import type { LedgerSource } from "./source.js";
import type { VerifiedHeader } from "./state-proof.js";
import { ATTESTATION_SLOTS } from "./attestation-slots.js";
import { FLEET_SLOTS, REVOCATION_SLOTS, bitsOf } from "./storage-layout.js";

/** geth proves at most 1,024 slots in one request. */
const SLOTS_AT_ONCE = 512;

export interface StateCheck {
  readonly projection: Projection;
  readonly source: LedgerSource;
  readonly places: Places;
  readonly attestationLog: string | undefined;
  /** A longer revocation list is not compared. */
  readonly maximumWords?: number;
}

/** Returns the first thing that differs, as the subject of a sentence; undefined if nothing does. @throws LedgerError */
export async function stateDifference(check: StateCheck, block: VerifiedHeader): Promise<string | undefined> {
  const { projection, source, places, attestationLog, maximumWords = Infinity } = check;
  if (projection.genesis === undefined) return "the genesis";
  const keys = await new MeshReader(source, places).groupKeys(block);
  const { office } = projection;
  const names = ["generation", "epoch", "ceremony", "edKey", "verificationRoot"] as const;
  const isSame =
    office === undefined
      ? keys.epoch === 0n
      : names.every((name) => keys[name] === office[name]) && keys.blsKey === toHex0x(g1Bytes(office.blsKey));
  if (!isSame) return "the committee in office";

  const { addresses } = places.at(block.number);
  const highest = [...projection.fleets.keys()].reduce((most, id) => (id > most ? id : most), 0n);
  const ids = Array.from({ length: Number(highest) + 1 }, (_, i) => BigInt(i + 1));
  const slots = [FLEET_SLOTS.nextIndex, ...ids.map(FLEET_SLOTS.fleet)];
  const [next = 0n, ...fleets] = await provenWords(source, addresses.fleets, slots, block);
  const fleetId = ids.find((id, i) => {
    const [fleet, word = 0n] = [projection.fleets.get(id), fleets[i]];
    const batches = BigInt(fleet?.batches.length ?? 0);
    return bitsOf(word, 0n, 192n) !== BigInt(fleet?.policyHash ?? 0) || bitsOf(word, 224n, 32n) !== batches;
  });
  if (fleetId !== undefined) return `fleet ${fleetId}`;
  if (bitsOf(next, 0n, 64n) !== projection.nextIndexAt(block.number)) return "the number of devices";

  const count = projection.wordCountAt(block.number);
  if (count > maximumWords) return undefined;
  const words = Array.from({ length: count }, (_, word) => word);
  const { bitmap } = projection;
  const lists = [
    [addresses.revocations, REVOCATION_SLOTS.revoked, (word: number) => bitmap.at(word, block.number).revoked],
    [addresses.revocations, REVOCATION_SLOTS.held, (word: number) => bitmap.at(word, block.number).held],
    [attestationLog, ATTESTATION_SLOTS.held, (word: number) => bitmap.unattested(word)],
  ] as const;
  for (const [address, slotOf, expected] of lists) {
    if (address === undefined) continue;
    const proven = await provenWords(source, address, words.map(slotOf), block);
    const word = words.find((one) => proven[one] !== expected(one));
    if (word !== undefined) return `word ${word} of the revocation list`;
  }
  return undefined;
}

export async function provenWords(
  source: LedgerSource,
  address: string,
  slots: readonly bigint[],
  block: VerifiedHeader,
): Promise<bigint[]> {
  const words: bigint[] = [];
  for (let at = 0; at < slots.length; at += SLOTS_AT_ONCE) {
    words.push(...(await source.storage(address, slots.slice(at, at + SLOTS_AT_ONCE), block)));
  }
  return words;
}
