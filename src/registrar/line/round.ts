/** The first half of a round, in the folder turn: turns the waiting orders into batches, and mines them. */
import { randomBytes } from "node:crypto";

import { bytesToHex } from "@noble/hashes/utils.js";

import { hasCode } from "../../base/runtime/errors.js";
import { failpoint } from "../../base/runtime/failpoint.js";
import { retry } from "../../base/runtime/retry.js";
import { NO_KEY } from "../../ca/core/first-boot.js";
import { type BatchFacts, type BatchFolder, discardBatch, openBatchFolder } from "../../fleet/batch-folder.js";
import { fatalSettingProblems } from "../../fleet/device-settings.js";
import { type DeviceLot, provisionBatch } from "../../fleet/factory.js";
import { expectCsrPermitted, expectTermsFit } from "../../fleet/fleet-policy.js";
import { compromisedKey, compromisedKeys } from "../../fleet/former-ca/compromised-keys.js";
import { importRows } from "../../fleet/inventory/given-rows.js";
import { type Inventory, openInventory } from "../../fleet/inventory/inventory.js";
import { nextBase } from "../../fleet/registrar.js";
import { batchPath } from "../batches.js";
import type { Connection } from "../connections.js";
import type { RegistrarSession } from "../session.js";
import { type Appended, appendNew, settleBatch, withNewestBatch } from "./appending.js";
import { refuseDuplicates } from "./duplicates.js";
import { type FleetFacts, fleetFacts, keepProfileOnLine, provisioningOf, settingsContextOf } from "./mesh-facts.js";
import { type Order, type Placement, badSetting } from "./order.js";

/** How often a batch is made anew because another registrar has taken its indexes. */
const BASE_ATTEMPTS = 10;

/** A mined batch, and the orders that have devices in it. */
export interface Mined extends Appended {
  readonly name: string;
  readonly fleet: FleetFacts;
  readonly placements: ReadonlyMap<Order, Placement>;
  /** Whether an earlier attempt may have sent codes for these devices. */
  readonly isContinued: boolean;
}

/** Receives the outcome of each order as soon as it is known. */
export interface Outcomes {
  mined(mined: Mined): void;
  failed(order: Order, error: unknown): void;
}

/** The values that all devices of a batch share. */
type Terms = Pick<BatchFacts, "scope" | "lifetimeSeconds" | "deviceClass" | "firstBoot" | "lastingNames">;

export class Round {
  readonly #turn: RegistrarSession;
  readonly #connection: Connection;
  readonly #outcomes: Outcomes;

  constructor(turn: RegistrarSession, connection: Connection, outcomes: Outcomes) {
    [this.#turn, this.#connection, this.#outcomes] = [turn, connection, outcomes];
  }

  /** Adds the orders of one fleet. @throws an error that concerns all orders without an outcome */
  async run(fleetId: number, orders: readonly Order[]): Promise<void> {
    let inventory = await this.#settledInventory();
    const [fleet, base] = await this.#nextPlace(fleetId);
    await keepProfileOnLine(this.#turn, this.#connection, fleetId);
    const registered = new Set(inventory.batches.flatMap(({ name, facts }) => (facts.registered ? [name] : [])));
    const isPlaced = ({ attempt }: Order): boolean => registered.has(attempt.earlier?.batch ?? "");
    for (const [name, own] of Map.groupBy(orders.filter(isPlaced), ({ attempt }) => attempt.earlier?.batch ?? "")) {
      const placements = new Map(own.map((order) => [order, order.attempt.earlier as Placement]));
      const batch = await openBatchFolder(batchPath(this.#turn.registrar, name));
      this.#outcomes.mined({ name, batch, block: 0, fleet, placements, isContinued: true });
    }
    const newest = { fleetId, batch: fleet.nextBatch - 1 };
    inventory = await withNewestBatch(this.#turn, this.#connection.ledger, inventory, newest);
    const first = inventory.batches.find(({ facts }) => facts.registered?.fleetId === fleetId)?.facts;
    const kinds = new Map<string, { readonly terms: Terms; readonly orders: Order[] }>();
    for (const order of orders.filter((one) => !isPlaced(one))) {
      const terms = await checkedTerms(order, fleet, first).catch((error) => this.#outcomes.failed(order, error));
      if (terms === undefined) continue;
      const kind = kinds.get(JSON.stringify(terms)) ?? { terms, orders: [] };
      kinds.set(JSON.stringify(terms), kind);
      kind.orders.push(order);
    }
    let place: readonly [FleetFacts, number] | undefined = [fleet, base];
    for (const { terms, orders: own } of kinds.values()) {
      if (place === undefined) inventory = await openInventory(this.#turn.folder);
      await this.#refuseCompromised(own);
      const entries = own.flatMap((order) => order.entries);
      await refuseDuplicates(this.#connection.ledger, inventory, fleetId, entries);
      const attempt = async (): Promise<void> => {
        const [facts, at] = place ?? (await this.#nextPlace(fleetId));
        place = undefined;
        await this.#place(own, { ...terms, base: at, lineFleet: fleetId }, facts);
      };
      await retry(attempt, {
        attempts: BASE_ATTEMPTS,
        delayAfter: (error) => (hasCode(error, "base-moved") ? 0 : undefined),
      });
    }
  }

  async #refuseCompromised(orders: readonly Order[]): Promise<void> {
    const known = await compromisedKeys(this.#turn.folder);
    for (const { order, position, key } of orders.flatMap(({ entries }) => entries))
      if (key !== undefined && known.has(key)) order.refuse(position, compromisedKey(`devices[${position}]`));
  }

  #nextPlace(fleetId: number): Promise<[FleetFacts, number]> {
    return Promise.all([fleetFacts(this.#turn, this.#connection, fleetId), nextBase(this.#connection.ledger)]);
  }

  /** Opens the inventory once the ledger has decided about all batches of earlier rounds. */
  async #settledInventory(): Promise<Inventory> {
    const turn = this.#turn;
    const inventory = await openInventory(turn.folder);
    const open = inventory.batches.filter(({ facts }) => facts.lineFleet !== undefined && !facts.registered);
    for (const { name } of open) {
      await settleBatch(turn, this.#connection, await openBatchFolder(batchPath(turn.registrar, name)));
    }
    return open.length === 0 ? inventory : openInventory(turn.folder);
  }

  /** Makes one batch of the devices that are not refused. Each try has a new name, so a note fits only its own batch. */
  async #place(given: readonly Order[], facts: NewFacts, fleet: FleetFacts): Promise<void> {
    for (const order of given) if (order.entries.length === 0) this.#outcomes.failed(order, order.refusal);
    const orders = given.filter((order) => order.entries.length > 0);
    if (orders.length === 0) return;
    const name = newName();
    const placements = placementsIn(name, orders);
    await Promise.all([...placements].map(([order, placement]) => order.attempt.note(placement)));
    const batch = await this.#provision(name, orders, facts);
    failpoint("line.after-provisioning");
    const context = settingsContextOf(this.#turn, this.#connection);
    const problems = await fatalSettingProblems(context, { fleetId: facts.lineFleet, batch: name }).catch(
      (error: unknown) => discardBatch(batch).then(() => Promise.reject(error)),
    );
    if (problems.length > 0) {
      await discardBatch(batch);
      const entries = orders.flatMap((order) => order.entries);
      for (const problem of problems) {
        const entry = entries[problem.device - facts.base];
        if (entry === undefined) throw problem.error;
        entry.order.refuse(entry.position, badSetting(entry, problem, facts.base));
      }
      return this.#place(orders, facts, fleet);
    }
    const place = { fleetId: facts.lineFleet, batch: fleet.nextBatch };
    const appended = await appendNew(this.#turn, this.#connection, batch, place);
    failpoint("line.after-registration");
    this.#outcomes.mined({ ...appended, name, fleet, placements, isContinued: false });
  }

  /** Writes no deliveries: the answers have the provisioning files, and devices request their shard roots later. */
  async #provision(name: string, orders: readonly Order[], facts: NewFacts): Promise<BatchFolder> {
    const { registrar, passphrase } = this.#turn;
    const rows = orders.flatMap((order) => order.entries.map(({ row }) => row));
    const { keys, inventory } = importRows(rows);
    const lot: DeviceLot = {
      join: facts.firstBoot === "est" ? "csr" : "identity-key",
      publicKeys: facts.firstBoot === undefined ? keys : { length: rows.length, at: () => NO_KEY },
    };
    return provisionBatch(batchPath(registrar, name), {
      ...(await provisioningOf(this.#connection)),
      ...facts,
      lots: [lot],
      inventory,
      deliveries: 0,
      accounts: [],
      devicePassphrase: passphrase,
      sealer: registrar.sealer,
    });
  }
}

type NewFacts = Terms & { readonly base: number; readonly lineFleet: number };

/** @param first the fleet's first batch in the folder @throws SwarmkeepError if the fleet's policy forbids the terms */
async function checkedTerms(order: Order, fleet: FleetFacts, first: BatchFacts | undefined): Promise<Terms> {
  const [{ request }, { policy }] = [order, fleet];
  const firstBoot = order.hasKeys ? undefined : (request.firstBoot ?? first?.firstBoot ?? "agent");
  const terms: Terms = {
    scope: request.scope ?? first?.scope ?? (policy.scopes[0] as string),
    lifetimeSeconds: request.lifetimeSeconds ?? first?.lifetimeSeconds ?? policy.maximumLifetime,
    deviceClass: request.deviceClass ?? first?.deviceClass ?? 0,
    ...(firstBoot && { firstBoot }),
    ...(first?.lastingNames && { lastingNames: first.lastingNames }),
  };
  expectTermsFit(terms, policy);
  if (firstBoot === "est" || (order.hasKeys && order.codeSeconds !== undefined)) {
    expectCsrPermitted(policy, "codes for EST clients");
    await fleet.expectX509();
  }
  return terms;
}

function placementsIn(batch: string, orders: readonly Order[]): Map<Order, Placement> {
  let next = 0;
  return new Map(
    orders.map((order) => {
      const positions = order.entries.map(({ position }) => [position, next++] as const);
      return [order, { batch, positions, refused: order.refused }];
    }),
  );
}

/** Returns a name such as `line-20300131-235959-0123abcd`. */
function newName(): string {
  const time = new Date().toISOString().replace(/[-:]/g, "").replace("T", "-").slice(0, 15);
  return `line-${time}-${bytesToHex(randomBytes(4))}`;
}
