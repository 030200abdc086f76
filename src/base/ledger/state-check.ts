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
import {
  ANCHOR_SLOTS,
  FLEET_SLOTS,
  RECOVERY_SLOTS,
  REVOCATION_SLOTS,
  bitsOf,
  stolenGeneration,
} from "./storage-layout.js";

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
  const used = new Set([...projection.fleets.values()].map(({ grantId }) => grantId));
  const grants = [...projection.grants.values()].filter(({ grantId }) => used.has(grantId));
  const grantSlots = grants.map(({ grantId }) => FLEET_SLOTS.grant(grantId));
  const slots = [FLEET_SLOTS.nextIndex, ...ids.map(FLEET_SLOTS.fleet), ...grantSlots];
  const [next = 0n, ...records] = await provenWords(source, addresses.fleets, slots, block);
  const fleetId = ids.find((id, i) => {
    const { policyHash = 0, grantId = 0n, batches = [] } = projection.fleets.get(id) ?? {};
    return records[i] !== (BigInt(policyHash) | (grantId << 192n) | (BigInt(batches.length) << 224n));
  });
  if (fleetId !== undefined) return `fleet ${fleetId}`;
  // Members obey a registrar's signature, so a hidden cancellation would leave a stolen key its rights.
  const grant = grants.find(
    ({ registrar }, i) => bitsOf(records[ids.length + i] ?? 0n, 0n, 160n) !== BigInt(registrar),
  );
  if (grant !== undefined) return `the registrar of grant ${grant.grantId}`;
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
    // Members keep the holds that were released under a false naming.
    const mayHaveMore = address === attestationLog && !projection.attestation.isTrusted("holds");
    const word = words.find((one) =>
      mayHaveMore ? ((proven[one] ?? 0n) & ~expected(one)) !== 0n : proven[one] !== expected(one),
    );
    if (word !== undefined) return `word ${word} of the revocation list`;
  }
  return undefined;
}

/** Whether the genesis is not final yet, as for validators that start right after it was sent. @throws LedgerError */
export async function isBeforeGenesis(check: StateCheck, block: VerifiedHeader): Promise<boolean> {
  if (check.projection.genesis !== undefined) return false;
  const words = await check.source.storage(check.places.first.addresses.anchor, ANCHOR_SLOTS.contracts, block);
  return words.every((word) => word === 0n);
}

/** Whether the root CA and over a third of the committee have declared the keys in office stolen. @throws LedgerError */
export async function areKeysStolen({ source, places }: Pick<StateCheck, "source" | "places">): Promise<boolean> {
  const block = await source.finalised();
  const { recovery } = places.at(block.number).addresses;
  const [standing = 0n] = await source.storage(recovery, [RECOVERY_SLOTS.standing], block);
  const stolen = stolenGeneration(standing);
  return stolen !== undefined && stolen === (await new MeshReader(source, places).groupKeys(block)).generation;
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
