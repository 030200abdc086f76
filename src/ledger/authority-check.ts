/**
 * The part of the comparison in state-check.ts that decides who has authority in a mesh: its parameters, its root keys
 * and their certificates, its validators, and its recoveries.
 */
import { keccak256 } from "ethers";

import type { MeshAddresses } from "./contracts.js";
import type { Member } from "./members.js";
import { g1Bytes } from "./points.js";
import type { Projection } from "./projection.js";
import {
  ANCHOR_SLOTS,
  GENERATIONS_SLOTS,
  OFFICE_SLOTS,
  PARAMETER_BITS,
  REGISTRY_SLOTS,
  arraySlot,
  bitsOf,
  mappingSlot,
} from "./storage-layout.js";

/**
 * With more candidates than this, only their number and the members in office are proven. Under open admission anyone
 * can add candidates, and a node keeps the state of a block only for minutes.
 */
const MAXIMUM_CANDIDATES = 1_024;
/** Values of `IValidatorRegistry.State`. */
const STATES = { admitted: 1n, active: 2n, exiting: 3n, exited: 4n } as const;
const LINK_WORDS = 6;

export interface AuthorityCheck {
  readonly projection: Projection;
  /** The contracts in use. */
  readonly addresses: MeshAddresses;
  /** The anchors that the mesh has left, oldest first. */
  readonly formerAnchors: readonly string[];
  /** Returns proven words of a contract. */
  readonly prove: (address: string, slots: readonly bigint[]) => Promise<bigint[]>;
}

/**
 * Returns the first thing that differs, as the subject of a sentence; undefined if nothing does. The caller has proven
 * the keys and the term in office.
 * @throws LedgerError
 */
export async function authorityDifference(check: AuthorityCheck): Promise<string | undefined> {
  return (
    (await parameterDifference(check)) ??
    (await rootDifference(check)) ??
    (await certificateDifference(check)) ??
    (await committeeDifference(check)) ??
    (await candidateDifference(check)) ??
    (await recoveryDifference(check))
  );
}

async function parameterDifference({ projection, addresses, prove }: AuthorityCheck) {
  const [low = 0n, high = 0n] = await prove(addresses.anchor, ANCHOR_SLOTS.parameters);
  let packed = (high << 256n) | low;
  for (const name of Object.keys(PARAMETER_BITS) as (keyof typeof PARAMETER_BITS)[]) {
    if (projection.genesis?.parameters[name] !== bitsOf(packed, 0n, PARAMETER_BITS[name]))
      return `the parameter ${name}`;
    packed >>= PARAMETER_BITS[name];
  }
  return undefined;
}

/** Compares the replacements of the root key. An anchor that the mesh has left accepts no further one. */
async function rootDifference({ projection, addresses, formerAnchors, prove }: AuthorityCheck) {
  const stored: bigint[] = [];
  for (const anchor of [...formerAnchors, addresses.anchor]) {
    const [count = 0n] = await prove(anchor, [ANCHOR_SLOTS.rootLinks]);
    const words = await prove(anchor, elementSlots(ANCHOR_SLOTS.rootLinks, LINK_WORDS * Number(count)));
    // Skip the coordinates of the key, which the certificate contains.
    stored.push(...words.filter((_, i) => i % LINK_WORDS >= 2));
  }
  const known = projection.rootChanges.flatMap((change) =>
    "isSpare" in change ? [keccak256(change.certificate), change.isSpare, change.r, change.s].map(BigInt) : [],
  );
  return known.join() === stored.join() ? undefined : "the history of the root key";
}

async function certificateDifference({ projection, addresses, formerAnchors, prove }: AuthorityCheck) {
  const { certificates, office } = projection;
  const generations = Array.from({ length: Number(office?.generation ?? 0n) }, (_, i) => BigInt(i + 1));
  const hashes = await prove(addresses.anchor, generations.map(ANCHOR_SLOTS.certificateHash));
  const wrong =
    [...certificates.keys()].find((generation) => !generations.includes(generation)) ??
    generations.find((generation, i) => {
      // Former anchors are not asked. They still accept certificates, so a replaced root key could prevent every start.
      if (hashes[i] === 0n && formerAnchors.length > 0) return false;
      const newest = certificates.get(generation);
      return hashes[i] !== (newest === undefined ? 0n : BigInt(keccak256(newest)));
    });
  return wrong === undefined ? undefined : `the newest cross-certificate of generation ${wrong}`;
}

async function committeeDifference({ projection, addresses, prove }: AuthorityCheck) {
  const { office } = projection;
  if (office === undefined) return undefined;
  const keys = projection.generation(office.generation);
  if (keys?.edKey !== office.edKey || keccak256(g1Bytes(keys.blsKey)) !== keccak256(g1Bytes(office.blsKey))) {
    return `the key of generation ${office.generation}`;
  }
  const [current = 0n] = await prove(addresses.groupKeys, [OFFICE_SLOTS.current]);
  const slot = OFFICE_SLOTS.committees[bitsOf(current, 0n, 8n) === 0n ? 0 : 1];
  const [seats, ...accounts] = await prove(addresses.groupKeys, [slot, ...elementSlots(slot, office.committee.length)]);
  const isSame =
    seats === BigInt(accounts.length) && office.committee.every((account, i) => BigInt(account) === accounts[i]);
  return isSame ? undefined : "the list of members in office";
}

async function candidateDifference({ projection, addresses: { registry }, prove }: AuthorityCheck) {
  const [inFirstRelease = 0n, inLater = 0n] = await prove(registry, [
    REGISTRY_SLOTS.candidates - 1n,
    REGISTRY_SLOTS.candidates,
  ]);
  const shift = inFirstRelease === 0n ? 0n : 1n;
  const all = projection.members();
  if (BigInt(all.length) !== (shift === 0n ? inLater : inFirstRelease)) return "the number of candidates";
  const seated = new Set(projection.office?.committee);
  const chosen = [...all.entries()].filter(
    ([, { account }]) => all.length <= MAXIMUM_CANDIDATES || seated.has(account),
  );
  const slots = chosen.flatMap(([rank, { account }]) => {
    const record = mappingSlot(BigInt(account), REGISTRY_SLOTS.validators - shift);
    return [arraySlot(REGISTRY_SLOTS.candidates - shift, rank), record, record + 1n, record + 2n, record + 3n];
  });
  const words = await prove(registry, slots);
  const wrong = chosen.find(([, member], i) => !isStoredAs(member, words.slice(5 * i, 5 * i + 5)));
  return wrong && `the validator ${wrong[1].account}`;
}

function isStoredAs(member: Member, [account, record = 0n, operator, blsKeyHash, tlsPin]: readonly bigint[]): boolean {
  const { contact } = member;
  return (
    account === BigInt(member.account) &&
    bitsOf(record, 0n, 8n) === STATES[member.state] &&
    bitsOf(record, 8n, 96n) === member.stake &&
    bitsOf(record, 168n, 64n) === member.jailedUntil &&
    // A removal clears the operator in the contract only.
    (operator === 0n || operator === BigInt(member.operator)) &&
    blsKeyHash === (contact === undefined ? 0n : BigInt(keccak256(g1Bytes(contact.blsKey)))) &&
    tlsPin === BigInt(contact?.tlsPin ?? 0)
  );
}

/** Compares the newest recovery. A committee that missed it would take over the records of the one that it replaces. */
async function recoveryDifference({ projection, addresses, formerAnchors, prove }: AuthorityCheck) {
  const [word = 0n] = await prove(addresses.generations, [GENERATIONS_SLOTS.recovery]);
  const stored = bitsOf(word, 8n, 64n);
  const newest = [...projection.recoveries].reduce((last, one) => (one > last ? one : last), 0n);
  return stored === newest || (stored === 0n && formerAnchors.length > 0) ? undefined : "the newest recovery";
}

function elementSlots(array: bigint, words: number): bigint[] {
  return Array.from({ length: words }, (_, offset) => arraySlot(array, offset));
}
