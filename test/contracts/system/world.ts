/** What the model knows beyond the ledger: who holds which account and key, what was decided, and what went wrong. */
import { getAddress, id } from "ethers";

import { quorumOf } from "../../../src/base/statements/quorum.js";
import type { IRootSuccession } from "../../../typechain-types/interfaces/IRootSuccession.js";
import { PARAMETERS, blsPublicKey, rootPoint } from "../mesh.js";
import type { Chain, Transaction } from "./chain.js";
import { Dice } from "./dice.js";
import type { Part, Place, Release } from "./place.js";

export const STAKE = PARAMETERS.minimumStake;
export const OPENING_BALANCE = 10_000n * STAKE;
export const YEAR = 365 * 86_400;

/** The honest parties act as one, and so does the adversary. */
export class Party {
  readonly validators: string[] = [];
  readonly registrars: string[] = [];
  /** The account for calls that need no role. */
  sender = "";
  readonly name: string;

  constructor(name: string) {
    this.name = name;
  }
}

export interface Key {
  readonly name: string;
  readonly secret: Uint8Array;
  readonly holders: Set<Party>;
}

export interface GroupKey extends Key {
  /** Whether the adversary has the whole key, and so needs no seats to sign. */
  isStolen: boolean;
  isDeclaredStolen: boolean;
}

/** A root key that the root in force has named as its spare. */
export interface Spare {
  readonly key: Key;
  /** The root key that signed the link. */
  readonly of: Key;
  readonly link: IRootSuccession.RootLinkStruct;
}

/** A transaction with its meaning. */
export interface Sent extends Transaction {
  readonly move: `${Part}.${string}`;
  readonly place: Place;
  /** Keys whose authority the transaction claims. */
  readonly keys: readonly Key[];
}

/** How a party behaves in the seats that it gets in a ceremony. */
export type Conduct = "cooperates" | "stays absent" | "does not deal" | "stays silent" | "acknowledges wrongly";

export type Violation =
  | "declared keys govern"
  | "key without authority is obeyed"
  | "former contracts change an answer"
  | "mesh is captured"
  | "old request takes effect"
  | "stalling candidates are seated again"
  | "candidate is left out of the draw"
  | "epoch ends without a decision"
  | "account has two seats"
  | "removed validator takes office"
  | "decision is lost in a move"
  | "statement is used twice"
  | "dealer has no stake"
  | "former stake is slashed"
  | "honest stake is slashed"
  | "money does not add up"
  | "money is stranded"
  | "theft cannot be ended"
  | "thief's settings outlast the recovery"
  | "cannot recover"
  | "cannot rotate"
  | "cannot move"
  | "cannot dissolve"
  | "unbonding is reset"
  | "recovery of lost keys ends a theft"
  | "stake is locked";

export class World {
  readonly honest = new Party("honest");
  readonly adversary = new Party("adversary");
  /** All deployments, also those to which the mesh never moved. */
  readonly places: Place[] = [];
  /** The places where the mesh has been in office, oldest first. */
  readonly homes: Place[] = [];
  readonly groupKeys = new Map<bigint, GroupKey>();
  readonly rootKeys = new Map<string, Key>();
  spare: Spare | undefined;
  conduct: Conduct = "cooperates";
  isIdle = false;

  /** The stolen key in force, until the honest parties have answered the theft. */
  stolen: string | undefined;

  /** The terms, by place and epoch, that their committee has ended early. */
  readonly endedTerms = new Set<string>();
  /** Time of the newest request for a recovery, and for the spare root key, at each place. */
  readonly recoveryRequests = new Map<Place, number>();
  readonly spareRequests = new Map<Place, number>();
  /** Whether the newest ceremony of a recovery was started for lost keys, which undoes nothing that a thief did. */
  isRecoveringLoss = false;
  /** Honest decisions that the ledger accepted, each with a test of whether it holds at a place. */
  readonly decisions: { readonly name: string; holdsAt(place: Place): Promise<boolean> }[] = [];
  /** Honest validators that failed in a duty, and may be slashed. */
  readonly atFault = new Set<string>();
  /** Honest validators that do nothing at present. */
  readonly offline = new Set<string>();
  /** Transactions that the adversary has seen, and can send again. */
  readonly seen: Sent[] = [];
  /** Transactions that the ledger accepted. */
  readonly accepted: Sent[] = [];

  readonly steps: string[] = [];
  /** Each is a kind of violation, a colon, and details. */
  readonly violations = new Set<`${Violation}: ${string}`>();
  /** Runs after an honest transaction has become public, and before it is mined. */
  beforeHonest: (pending: Sent) => Promise<void> = async () => undefined;

  readonly chain: Chain;
  readonly dice: Dice;
  /** Chooses the invited candidates that are late or leave, without changing what {@link dice} chooses next. */
  readonly leavingDice: Dice;
  /** The release to which the mesh moves. */
  readonly target: Release;
  readonly #names = new Map<string, string>();

  constructor(chain: Chain, seed: number, target: Release) {
    this.target = target;
    this.chain = chain;
    this.dice = new Dice(`system ${seed}`);
    this.leavingDice = new Dice(`leaving ${seed}`);
  }

  get home(): Place {
    return this.homes.at(-1) as Place;
  }

  get accounts(): string[] {
    return [...this.#names.keys()];
  }

  /** Whether the invariants apply to a place. Those of an earlier release cannot be mended, only left. */
  isJudged(place: Place): boolean {
    return place.release === this.target;
  }

  nameOf(account: string): string {
    return this.#names.get(account) ?? account;
  }

  async newAccount(party: Party, role: "validators" | "registrars" | "sender"): Promise<string> {
    // All runs use the same accounts, so that they share the slow proofs of possession.
    const account = getAddress(id(`account ${this.#names.size}`).slice(0, 42));
    this.#names.set(account, `${party.name} ${role.replace(/s$/, "")} ${this.#names.size}`);
    await this.chain.open(account, OPENING_BALANCE);
    if (role === "sender") party.sender = account;
    else party[role].push(account);
    return account;
  }

  newRootKey(party: Party): Key {
    const key = { name: `root key ${this.rootKeys.size}`, secret: this.dice.secret(), holders: new Set([party]) };
    this.rootKeys.set(rootPoint(key.secret)[0], key);
    return key;
  }

  /** Returns the group key with this secret. Nobody holds it at first. */
  groupKeyOf(secret: Uint8Array): GroupKey {
    const [id, name] = [blsPublicKey(secret).xLo, `group key ${this.groupKeys.size}`];
    const key = this.groupKeys.get(id) ?? {
      name,
      secret,
      holders: new Set(),
      isStolen: false,
      isDeclaredStolen: false,
    };
    this.groupKeys.set(id, key);
    return key;
  }

  /** The group key in force at a place; before a move, that of its predecessor. */
  async groupKeyAt(place: Place): Promise<GroupKey | undefined> {
    const key = this.groupKeys.get((await place.groupKeys.blsKey()).xLo);
    return key ?? (place.from && this.groupKeyAt(place.from));
  }

  async rootKeyAt(place: Place): Promise<Key> {
    return this.rootKeys.get((await place.anchor.currentRoot()).x) as Key;
  }

  /** Whether a party has enough of these seats for a signature. */
  hasThreshold(party: Party, committee: readonly string[]): boolean {
    const isHelped = party === this.honest && this.conduct === "cooperates";
    const signers = isHelped ? [...party.validators, ...this.adversary.validators] : party.validators;
    return (
      committee.length > 0 && committee.filter((one) => signers.includes(one)).length >= quorumOf(committee.length).t
    );
  }

  async canSign(party: Party, place: Place): Promise<boolean> {
    const key = await this.groupKeyAt(place);
    if (key === undefined || !key.holders.has(party)) return false;
    if (party === this.adversary) return key.isStolen;
    return this.hasThreshold(party, await (this.homes.includes(place) ? place : this.home).groupKeys.committee());
  }

  /** Runs `work` without moves of the adversary in between. */
  async undisturbed<T>(work: () => Promise<T>): Promise<T> {
    const { beforeHonest } = this;
    this.beforeHonest = async () => undefined;
    const result = await work();
    this.beforeHonest = beforeHonest;
    return result;
  }

  /** Runs `work` while the honest members send nothing. */
  async whileIdle(work: () => Promise<void>): Promise<void> {
    this.isIdle = true;
    await work();
    this.isIdle = false;
  }

  note(step: string): void {
    this.steps.push(step);
  }

  violate(kind: Violation, detail: string): void {
    if (this.violations.has(`${kind}: ${detail}`)) return;
    this.violations.add(`${kind}: ${detail}`);
    this.note(`VIOLATION: ${kind}: ${detail}`);
  }
}
