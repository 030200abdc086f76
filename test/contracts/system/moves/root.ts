/** Calls that need a signature of a root key. */
import { AbiCoder, type ParamType, id, keccak256 } from "ethers";

import { FAR, PARAMETERS, SCOPES, rootPoint, rootSign } from "../../mesh.js";
import type { Actor, Moves } from "../actor.js";
import { ABIS, addressOf } from "../place.js";
import type { Spare } from "../world.js";

export const CERTIFICATE = "0x3001";

/** Returns the hash of one field of a function's first argument. */
function hashOf(struct: readonly ParamType[] | undefined, field: string, value: unknown): string {
  const type = struct?.[0]?.components?.find(({ name }) => name === field) as ParamType;
  return keccak256(AbiCoder.defaultAbiCoder().encode([type], [value]));
}

const membersOf = (accounts: readonly string[]) => accounts.map((account) => ({ account, operator: id(account) }));

/** Creates a root key, and names it as the next one with the party's best root key. */
export async function nameRoot(a: Actor, isSpare: boolean): Promise<Spare> {
  const key = a.world.newRootKey(a.party);
  const [x, y] = rootPoint(key.secret);
  const named = { x, y, certificateHash: keccak256(CERTIFICATE), isSpare };
  const number = (await a.place.anchor.currentRoot()).number + 1n;
  const [r, s] = await a.rootSign("anchor", "RootSuccession", { number, ...named });
  return { key, of: await a.world.rootKeyAt(a.place), link: { ...named, r, s } };
}

export const ROOT_MOVES = {
  async "anchor.submitGenesis"(a, { accounts = [], account }) {
    const { anchor, registry, ceremony, groupKeys, fleets, revocations, rotation } = a.place;
    const contracts = Object.entries({ registry, ceremony, groupKeys, fleets, revocations, rotation });
    const genesis = {
      meshId: await anchor.meshId(),
      contracts: Object.fromEntries(contracts.map(([name, contract]) => [name, addressOf(contract)])) as never,
      parameters: { ...PARAMETERS, recoverySeconds: a.isHonest ? PARAMETERS.recoverySeconds : 1 },
      members: membersOf(accounts),
      registrars: account ? [{ account, scopes: SCOPES, indexes: 100_000n, candidates: 2n, expiry: FAR }] : [],
    };
    const { inputs } = ABIS.anchor.getFunction("submitGenesis") ?? {};
    const parts = ["contracts", "parameters", "members", "registrars"] as const;
    const hashes = Object.fromEntries(parts.map((part) => [`${part}Hash`, hashOf(inputs, part, genesis[part])]));
    const signature = await a.rootSign("anchor", "Genesis", { meshId: genesis.meshId, ...hashes });
    return anchor.submitGenesis.populateTransaction(genesis, ...signature);
  },
  async "anchor.certifyKeys"(a) {
    const [generation, certificate] = [a.mostly(await a.place.groupKeys.generation(), 1n), a.dice.word()];
    const values = { generation, certificateHash: keccak256(certificate) };
    const signature = await a.rootSign("anchor", "KeyCertification", values);
    return a.place.anchor.certifyKeys.populateTransaction(generation, certificate, ...signature);
  },
  async "anchor.renewRoot"(a) {
    const certificate = a.dice.word();
    const signature = await a.rootSign("anchor", "RootRenewal", { certificateHash: keccak256(certificate) });
    return a.place.anchor.renewRoot.populateTransaction(certificate, ...signature);
  },
  async "anchor.replaceRoot"(a, { spare }) {
    // The link of the spare is public, even where its key is not.
    const known = a.isHonest || a.dice.chance(50) ? spare : a.world.spare;
    const { key, link } = known ?? (await nameRoot(a, a.mostly(false, true)));
    const [number, expiry] = [(await a.place.anchor.currentRoot()).number + 1n, a.expiry()];
    const { x, y, certificateHash, isSpare } = link as Record<"x" | "y" | "certificateHash", string> & typeof link;
    const values = { number, x, y, certificateHash, isSpare, overlapUntil: 0, expiry };
    const secret = key.holders.has(a.party) ? key.secret : a.dice.secret();
    const [r, s] = rootSign(secret, await a.digest("anchor", "RootReplacement", values));
    const signature = await a.swarmSign("anchor", "RootReplacement", values);
    return a.place.anchor.replaceRoot.populateTransaction(link, CERTIFICATE, 0, expiry, r, s, signature);
  },
  async "anchor.dissolve"(a) {
    const values = { beneficiary: a.party.sender, expiry: a.expiry() };
    const [r, s] = await a.rootSign("anchor", "Dissolution", values);
    const signature = await a.swarmSign("anchor", "Dissolution", values);
    return a.place.anchor.dissolve.populateTransaction(values.beneficiary, values.expiry, r, s, signature);
  },
  async "recovery.requestRecovery"(a, { accounts, isCompromised = a.dice.chance(50) }) {
    const { recovery, groupKeys } = a.place;
    const named = accounts ?? a.dice.shuffled(a.party.validators).slice(0, 4);
    const members = membersOf(named.toSorted((one, other) => (BigInt(one) < BigInt(other) ? -1 : 1)));
    const number = (await recovery.standing()).number + 1n;
    const terms = { number, generation: await groupKeys.generation(), isCompromised };
    const membersHash = hashOf(ABIS.recovery.getFunction("requestRecovery")?.inputs, "members", members);
    const signature = await a.rootSign("recovery", "Recovery", { ...terms, membersHash });
    return recovery.requestRecovery.populateTransaction({ ...terms, members }, ...signature);
  },
} satisfies Moves;
