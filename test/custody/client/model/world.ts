/** All parties of a run: the owner's clients, a second customer, custodians, and what attackers have collected. */
import { join } from "node:path";

import { bytesToHex } from "@noble/hashes/utils.js";

import { equalBytes } from "../../../../src/base/crypto/bytes.js";
import type { Target } from "../../../../src/custody/core/mandate.js";
import { type KeyRecord, recordDigest } from "../../../../src/custody/core/record.js";
import type { CompleteRecord } from "../../../../src/custody/core/succession.js";
import type { TlsIdentity } from "../../../../src/base/net/tls-identity.js";
import { CustodianClient } from "../../../../src/custody/client/custodian-client.js";
import { type Rotation, createKey } from "../../../../src/custody/client/custody-keys.js";
import { FakeClock } from "../../../../src/base/runtime/clock.js";
import { scratchFolder } from "../../../base/runtime/scratch.js";
import { CustodianServer, newKey, revokedPins } from "../custodian-servers.js";
import { KEEPER } from "../keeper.js";
import { Client } from "./client.js";
import type { Ledger } from "./ledger.js";
import { Machine } from "./machine.js";
import type { Attacker, Sequence, Setting, Values } from "./steps.js";

/** Both customers have a key of this name. */
export const NAME = "key";
/** In seconds. */
export const DELAY = 3_600;
export const SILENCE = 86_400;
export const MONTH = 30 * 86_400;

/** A version with its receipts, which an attacker has not sent yet. */
export interface Withheld extends CompleteRecord {
  readonly by: TlsIdentity;
}

export class World {
  readonly setting: Setting;
  readonly ledger: Ledger;
  readonly clock = new FakeClock();
  readonly machines: Machine[] = [];
  /** Clients of the owner, in the order in which they become the customer. */
  readonly #clients: readonly Client[];
  readonly #folder: string;
  readonly #connections = new Map<TlsIdentity, CustodianClient>();
  #handovers = 0;
  #paths = 0;

  readonly neighbour: Client;
  /** The second customer's key, which no step changes. */
  neighbourKey!: KeyRecord;
  /** All versions of the owner's key that any party has seen, by digest. */
  readonly versions = new Map<string, KeyRecord>();
  /** The record with which the owner used its key last. */
  record!: KeyRecord;
  /** Folder of the key's recovery files. */
  recovery = "";
  hasMesh = false;
  /** The approved change or handover. */
  approved: Rotation | undefined;
  /** The copies of each client's folder, the oldest first. */
  readonly backups = new Map<Client, Client[]>();
  /** The versions of a transit key as the owner first saw them. */
  transit: { readonly record: KeyRecord; created?: number }[] = [];
  /** The custodian that has failed, until the repair. */
  failed: { readonly machine: Machine; readonly cause: Values<"fail">["cause"] } | undefined;

  /** The refresh that a dishonest custodian has withheld before its last failure. */
  lastRefresh: KeyRecord | undefined;

  /** The thief's copy of the client that is the customer. */
  stolen: Client | undefined;
  /** Its copies of clients that were replaced. */
  readonly former: Client[] = [];
  withheld: Withheld[] = [];
  /** Whether unfinished versions may take up the places that custodians have for the key. */
  isCrowded = false;
  /** Whether dishonest custodians may have taken up the places for repairs. */
  isObstructed = false;

  private constructor(setting: Setting, ledger: Ledger, folder: string, neighbour: Client, clients: Client[]) {
    this.setting = setting;
    this.ledger = ledger;
    this.#folder = folder;
    this.neighbour = neighbour;
    this.#clients = clients;
  }

  static async open({ setting, steps }: Sequence, ledger: Ledger): Promise<World> {
    const folder = await scratchFolder();
    const client = (name: string): Promise<Client> => Client.create(join(folder, name), ledger);
    const handovers = steps.filter(({ event }) => event === "approve-handover").length;
    const clients = await Promise.all(Array.from({ length: handovers + 1 }, (_, i) => client(`owner-${i}`)));
    return new World(setting, ledger, folder, await client("neighbour"), clients);
  }

  /** Starts the first custodians, and gives them the second customer's key. */
  async start(): Promise<void> {
    const { custodians, threshold, mesh } = this.setting;
    for (let i = 0; i < custodians; i++) await this.newMachine();
    const servers = this.machines.map(({ server }) => server);
    const key = { ...newKey(servers, threshold, this.neighbour.identity.pin), recoveryRecipients: [KEEPER] };
    this.neighbourKey = await this.neighbour.command((access) => createKey(access, NAME, key));
    for (const machine of this.machines) await machine.backUp();
    for (const client of this.#clients) this.backups.set(client, [await client.copyTo(this.newPath())]);
    if (mesh === "first") await this.addMesh();
  }

  get owner(): Client {
    return this.#clients[this.#handovers] as Client;
  }

  /** The client that the next handover names. */
  get heir(): Client {
    return this.#clients[this.#handovers + 1] as Client;
  }

  /** Clients that were the customer, whether they were stolen or not. */
  get replaced(): readonly Client[] {
    return this.#clients.slice(0, this.#handovers);
  }

  get liars(): readonly Machine[] {
    return this.machines.slice(0, this.setting.liars);
  }

  handOver(): void {
    this.#handovers++;
    // The new client cannot read the labels of the previous one.
    this.transit = this.transit.map(({ record }) => ({ record }));
    if (this.stolen !== undefined) this.former.push(this.stolen);
    this.stolen = undefined;
  }

  async addMesh(): Promise<void> {
    for (const client of this.#clients.slice(this.#handovers)) await client.addMesh();
    this.hasMesh = true;
  }

  /** An honest custodian that serves both customers. */
  async newMachine(): Promise<Machine> {
    const customers = [...this.#clients, this.neighbour].map(({ identity }) => bytesToHex(identity.pin));
    const machine = new Machine(await CustodianServer.start(this.newPath(), customers, this.clock));
    this.machines.push(machine);
    return machine;
  }

  machineOf({ pin }: Target): Machine {
    return this.machines.find(({ target }) => equalBytes(target.pin, pin)) as Machine;
  }

  /** The custodian at a place of the owner's key. */
  machineAt(place: number): Machine {
    const { custodians } = this.record.plan;
    return this.machineOf(custodians[place % custodians.length] as Target);
  }

  /** Some custodians of the owner's key, from the one at a place on. */
  reached({ to, place }: Values<"demand">): readonly Machine[] {
    const { length: all } = this.record.plan.custodians;
    const length = { all, one: 1, half: Math.ceil(all / 2), "all-but-one": all - 1 }[to];
    return Array.from({ length }, (_, i) => this.machineAt(place + i));
  }

  newPath(): string {
    return join(this.#folder, String(this.#paths++));
  }

  /** The keys with which an attacker can authenticate; it prefers the first. */
  identitiesOf(attacker: Attacker): readonly TlsIdentity[] {
    if (attacker === "liar") return this.liars.map(({ server }) => server.identity);
    const clients = { thief: [this.stolen as Client], former: this.former.toReversed(), neighbour: [this.neighbour] };
    return clients[attacker].map(({ identity }) => identity);
  }

  /** Sends any request in the name of an identity, without the checks of a client's folder. */
  as(identity: TlsIdentity): CustodianClient {
    const client = this.#connections.get(identity) ?? new CustodianClient(identity);
    this.#connections.set(identity, client);
    return client;
  }

  note(record: KeyRecord): void {
    this.versions.set(bytesToHex(recordDigest(record)), record);
  }

  /** Lets time pass, and has each running custodian do its periodic work once. */
  async pass(seconds: number): Promise<void> {
    await this.clock.advance(1_000 * seconds);
    for (const { server } of this.machines.filter(({ isRunning }) => isRunning)) {
      await server.custodian?.deleteDue();
      await server.caretaker?.look();
    }
  }

  async close(): Promise<void> {
    for (const client of this.#connections.values()) client.close();
    for (const machine of this.machines) {
      revokedPins.delete(bytesToHex(machine.target.pin));
      await machine.stop();
    }
  }
}
