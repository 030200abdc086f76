/** A party that builds one transaction for one place: its signatures, and random arguments that have a chance. */
import { type BigNumberish, type ContractTransaction, ZeroAddress, getBytes } from "ethers";

import {
  type StatementName,
  domainSeparator,
  isForContract,
  statementDigest,
} from "../../../src/base/statements/eip712.js";
import { blsSign, rootSign } from "../mesh.js";
import type { Dice } from "./dice.js";
import { type Part, type Place, addressOf, firstOf, isCompanion } from "./place.js";
import type { Key, Party, Spare, World } from "./world.js";

/** Arguments that the caller chooses. A move draws the others. */
export interface Wish {
  readonly from?: string;
  readonly account?: string;
  readonly accounts?: readonly string[];
  readonly value?: bigint;
  /** A number of seats, a grant or a device. */
  readonly number?: bigint;
  readonly isCompromised?: boolean;
  readonly isWrong?: boolean;
  readonly successor?: Place;
  readonly spare?: Spare;
}

export type Move = (actor: Actor, wish: Wish) => Promise<ContractTransaction>;
export type Moves = Readonly<Record<`${Part}.${string}`, Move>>;

/** Values of a statement; bytes are in hexadecimal. */
type Values = Readonly<Record<string, BigNumberish | boolean>>;

export class Actor {
  /** The keys whose authority the transaction claims. */
  readonly keys: Key[] = [];
  readonly world: World;
  readonly party: Party;
  readonly place: Place;
  readonly dice: Dice;
  /** The sender. */
  from: string;

  constructor(world: World, party: Party, place: Place, from = party.sender) {
    this.world = world;
    this.party = party;
    this.place = place;
    this.dice = world.dice;
    this.from = from;
  }

  get isHonest(): boolean {
    return this.party === this.world.honest;
  }

  get now(): number {
    return this.world.chain.now;
  }

  /** Returns an expiry. The adversary's statements last for ever. No two are equal, so that no statement is a replay. */
  expiry(): bigint {
    return BigInt((this.isHonest ? this.now + 86_400 : 2 ** 39) + this.dice.below(86_400));
  }

  /** Returns the value that an honest party would use, or sometimes for the adversary one of the others. */
  mostly<T>(usual: T, ...others: T[]): T {
    return this.isHonest || this.dice.chance(70) ? usual : this.dice.pick(others);
  }

  /** Sends from one of `accounts` that the party holds, if there is one and no sender was chosen. */
  sendAs(accounts: readonly string[]): string {
    const own = accounts.filter((one) => this.party.validators.includes(one) || this.party.registrars.includes(one));
    if (this.from === this.party.sender && own.length > 0) this.from = this.dice.pick(own);
    return this.from;
  }

  ownAccount(): string {
    return this.dice.pick([...this.party.validators, this.party.sender]);
  }

  /** Returns any account, preferably one with a role. */
  async anyAccount(): Promise<string> {
    const { groupKeys, recovery, registry } = this.place;
    const groups = [await groupKeys.committee(), await recovery.members(), await registry.candidates()];
    const group = this.dice.pick([...groups, this.world.accounts]);
    return this.dice.pick(group.length === 0 ? [ZeroAddress] : group);
  }

  /** @param domain the contract that accepts the statement, or any address */
  async digest(domain: Part | `0x${string}`, name: StatementName, values: Values): Promise<Uint8Array> {
    const place = isForContract(name) ? this.place : firstOf(this.place);
    const verifyingContract = getBytes(domain.startsWith("0x") ? domain : addressOf(place[domain as Part]));
    const meshId = getBytes(await firstOf(place).anchor.meshId());
    const encoded = Object.entries(values).map(([field, value]) => [
      field,
      typeof value === "string" ? getBytes(value) : BigInt(value),
    ]);
    const separator = domainSeparator({ chainId: 31337n, verifyingContract, meshId });
    return statementDigest(separator, name, Object.fromEntries(encoded));
  }

  /** Signs with the group key in force if the party can, and otherwise with what it has. */
  async swarmSign(domain: Part | `0x${string}`, name: StatementName, values: Values) {
    const { world, party } = this;
    const place = isCompanion(domain as Part) ? world.home : this.place;
    const key = (await world.canSign(party, place))
      ? ((await world.groupKeyAt(place)) as Key)
      : this.#otherKey([...world.groupKeys.values()].filter(({ isStolen }) => isStolen));
    this.keys.push(key);
    return blsSign(key.secret, await this.digest(domain, name, values));
  }

  /** Signs with the root key in force if the party has it, and otherwise with what it has. */
  async rootSign(domain: Part, name: StatementName, values: Values) {
    const inForce = await this.world.rootKeyAt(this.place);
    const key = inForce.holders.has(this.party) ? inForce : this.#otherKey([...this.world.rootKeys.values()]);
    this.keys.push(key);
    return rootSign(key.secret, await this.digest(domain, name, values));
  }

  #otherKey(keys: readonly Key[]): Key {
    const held = this.isHonest ? [] : keys.filter(({ holders }) => holders.has(this.party));
    if (held.length > 0) return this.dice.pick(held);
    return { name: "an invented key", secret: this.dice.secret(), holders: new Set() };
  }
}
