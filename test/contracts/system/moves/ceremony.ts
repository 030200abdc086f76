/**
 * Calls in a ceremony. The model holds each group key whole, so dealings have valid proofs and commitments, but no
 * shares. All parties derive the same outcome from the numbers of ceremony and attempt.
 */
import { AbiCoder, getBytes, hexlify, id, keccak256 } from "ethers";

import { makeDealing } from "../../../../src/base/crypto/dealing.js";
import { commit, ed, g1 } from "../../../../src/base/crypto/group.js";
import { qualifiedHash, verificationPath, verificationRoot } from "../../../../src/base/crypto/outcome.js";
import { blsPublicKey, blsSign } from "../../mesh.js";
import type { Actor, Moves } from "../actor.js";
import { type Place, addressOf } from "../place.js";
import type { GroupKey } from "../world.js";

export const Kind = { KeyGeneration: 0n, Resharing: 1n, KeyReplacement: 2n } as const;

const abi = AbiCoder.defaultAbiCoder();

/** The share of seat i is i, in every committee. */
const VERIFICATION_KEYS = Array.from({ length: 32 }, (_, i) => ({
  seat: i + 1,
  g1: g1.encode(commit(g1, BigInt(i + 1))),
  ed25519: ed.encode(commit(ed, BigInt(i + 1))),
}));

export const hasSeat = (seats: bigint, seat: number): boolean => ((seats >> BigInt(seat)) & 1n) === 1n;

/** The newest ceremony, with the accounts of its receivers and dealers by seat. */
export async function ceremonyAt({ ceremony, groupKeys }: Place) {
  const number = await ceremony.current();
  const [status, receivers] = [await ceremony.statusOf(number), [...(await ceremony.receiversOf(number))]];
  const dealers = status.kind === Kind.Resharing ? [...(await groupKeys.committee())] : receivers;
  return { status, receivers, dealers, attempt: [number, status.attempt] as const };
}

async function outcomeOf({ world, place }: Actor) {
  const { status, receivers, dealers, attempt } = await ceremonyAt(place);
  const fresh = () => world.groupKeyOf(getBytes(id(`${place.name} ${attempt.join()}`)).fill(1, 0, 1));
  const key = status.kind === Kind.Resharing ? ((await world.groupKeyAt(place)) as GroupKey) : fresh();
  const good = status.dealt & ~status.disqualified;
  const counted = dealers.map((_, i) => i + 1).filter((seat) => hasSeat(good, seat));
  const combined = counted.length === 0 ? [1] : counted.slice(0, Number(status.dealersNeeded));
  const blsKey = blsPublicKey(key.secret);
  const hashed = {
    qualified: hexlify(qualifiedHash(attempt[0], Number(attempt[1]), combined)),
    verificationRoot: hexlify(verificationRoot(VERIFICATION_KEYS.slice(0, receivers.length || 4))),
    blsKeyHash: keccak256(abi.encode(["uint256[4]"], [Object.values(blsKey)])),
    edKey: keccak256(key.secret),
  };
  const outcome = { verificationRoot: hashed.verificationRoot, blsKey, edKey: hashed.edKey };
  return { key, good, hashed, outcome, hash: keccak256(abi.encode(["bytes32[4]"], [Object.values(hashed)])) };
}

/** Returns the arguments of an activation. It is signed properly if the party has the seats or the key for that. */
async function activation(a: Actor) {
  const { status, receivers, attempt } = await ceremonyAt(a.place);
  const { key, hashed, outcome } = await outcomeOf(a);
  const generation = (await a.place.groupKeys.generation()) + (status.kind === Kind.Resharing ? 0n : 1n);
  const values = { generation, epoch: (await a.place.groupKeys.epoch()) + 1n, ...hashed };
  const canSign = a.world.hasThreshold(a.party, receivers) || (key.isStolen && !a.isHonest);
  if (status.kind === Kind.Resharing) a.keys.push(key);
  const signature = blsSign(canSign ? key.secret : a.dice.secret(), await a.digest("ceremony", "Activation", values));
  return [...attempt, outcome, signature] as const;
}

/** Chooses the sender among `accounts`, and returns its seat. */
const seatAmong = (a: Actor, accounts: readonly string[]): number => accounts.indexOf(a.sendAs(accounts)) + 1 || 1;

export const CEREMONY_MOVES = {
  async "ceremony.accept"(a) {
    const { receivers, attempt } = await ceremonyAt(a.place);
    const key = blsPublicKey(a.dice.secret());
    return a.place.ceremony.accept.populateTransaction(...attempt, seatAmong(a, receivers), key);
  },
  async "ceremony.deal"(a) {
    const { status, receivers, dealers, attempt } = await ceremonyAt(a.place);
    const dealer = seatAmong(a, dealers);
    const isResharing = status.kind === Kind.Resharing;
    const dealing = makeDealing({
      context: {
        meshId: getBytes(await a.place.anchor.meshId()),
        contract: getBytes(addressOf(a.place.ceremony)),
        ceremony: attempt[0],
        attempt: Number(attempt[1]),
      },
      dealer,
      t: Number(status.threshold) || 3,
      receivers: Array.from({ length: receivers.length || 4 }, () => undefined),
      ...(isResharing && { constants: { g1: BigInt(dealer), ed25519: BigInt(dealer) } }),
      random: a.dice.bytes,
    });
    const opening = isResharing ? verificationPath(VERIFICATION_KEYS.slice(0, dealers.length), dealer) : [];
    return a.place.ceremony.deal.populateTransaction(...attempt, dealer, dealing, opening);
  },
  async "ceremony.acknowledge"(a, { isWrong = a.mostly(false, true) }) {
    const { receivers, attempt } = await ceremonyAt(a.place);
    const { good, hash } = await outcomeOf(a);
    const seat = seatAmong(a, receivers);
    return a.place.ceremony.acknowledge.populateTransaction(...attempt, seat, good, isWrong ? id(hash) : hash);
  },
  "ceremony.activate": async (a) => a.place.ceremony.activate.populateTransaction(...(await activation(a))),
  "generations.activateRecovery": async (a) =>
    a.place.generations.activateRecovery.populateTransaction(...(await activation(a))),
  async "generations.activateRekey"(a) {
    const { status } = await ceremonyAt(a.place);
    const { blsKeyHash, edKey } = (await outcomeOf(a)).hashed;
    const generation = (await a.place.groupKeys.generation()) + 1n;
    const link = { generation, ceremony: status.ceremony, blsKeyHash, edKey, since: status.deadline };
    const succession = await a.swarmSign("anchor", "KeySuccession", link);
    return a.place.generations.activateRekey.populateTransaction(...(await activation(a)), succession);
  },
} satisfies Moves;
