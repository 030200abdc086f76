/** A registrar's folder with inventories, and a ledger and a record that tests write. */
import { join } from "node:path";

import { toBeHex } from "ethers";

import type { LedgerEvent } from "../../../src/ledger/events.js";
import { LIGHT_KDF } from "../../../src/base/runtime/sealed-file.js";
import { KEY_TYPE } from "../../../src/base/statements/cose.js";
import { openDeviceFinder } from "../../../src/fleet/answers/device-finder.js";
import { FleetLedger } from "../../../src/fleet/answers/fleet-ledger.js";
import { KeptTallies } from "../../../src/fleet/answers/kept-tallies.js";
import { RegistrarAnswers } from "../../../src/fleet/answers/registrar-answers.js";
import { ValidatorsRecord } from "../../../src/fleet/answers/validators-record.js";
import { provisionBatch } from "../../../src/fleet/factory.js";
import { type DeviceRefusal, type IssuedCertificate, clonesIn } from "../../../src/fleet/fleet-record.js";
import { InventoryWriter } from "../../../src/fleet/inventory/inventory-file.js";
import { batchesFolder, createRegistrarFolder } from "../../../src/fleet/registrar-folder.js";
import { shardStanding } from "../../../src/shards/client/registrar/shard-standing.js";
import { ShardMapState } from "../../../src/shards/ledger/shard-map-state.js";
import { scratchFolder } from "../../base/runtime/scratch.js";
import { TEST_MESH } from "../../base/runtime/test-mesh-file.js";
import { PASSPHRASE } from "../../cli/command-line.js";
import { Projection } from "../../../src/ledger/projection.js";

export const NOW = 1_800_000_000;
const OWN = `0x${"11".repeat(20)}`;

/** Serial number, MAC address, name and site of the devices from 0 on. */
export const LAMPS = [
  ["SN-0417", "02:00:5e:00:00:0a", "Pumpe Süd", "Berlin"],
  ["002", "02:00:5e:00:00:0b", "twin", "Berlin"],
  ["SN-0419", "02:00:5e:00:00:0c", "twin", "Köln"],
  ["4", "", "=1+1", "Köln"],
  ["9000", "", "\u001b[2Jevil\u202e", ""],
  ["5", "", "SN-0417 spare", ""],
];

interface MadeBatch {
  readonly name: string;
  readonly base: number;
  readonly rows: readonly string[][];
  readonly fleetId?: number;
}

const BATCHES: readonly MadeBatch[] = [
  { name: "lamps", base: 0, rows: LAMPS, fleetId: 1 },
  // Its indexes have been given to another registrar.
  { name: "draft", base: 256, rows: [["SN-9999", "", "twin", ""]] },
];

/** @returns the folder's path */
export async function makeRegistrar(hasInventory = true): Promise<string> {
  const path = join(await scratchFolder(), "registrar");
  const registrar = await createRegistrarFolder(path, PASSPHRASE, TEST_MESH, LIGHT_KDF);
  for (const { name, base, rows, fleetId } of BATCHES) {
    const writer = new InventoryWriter();
    for (const row of rows) writer.add(row);
    const batch = await provisionBatch(join(batchesFolder(registrar), name), {
      mesh: TEST_MESH,
      lots: [{ join: "identity-key", keyType: KEY_TYPE.ed25519, count: rows.length }],
      base,
      deviceClass: 0,
      scope: "grp:city/lamps",
      lifetimeSeconds: 3_600,
      periodSeconds: 3_600,
      validators: [],
      accounts: [],
      devicePassphrase: PASSPHRASE,
      sealer: registrar.sealer,
      deviceCost: LIGHT_KDF,
      ...(hasInventory && { inventory: writer.finish(["Site"]) }),
    });
    if (fleetId !== undefined) await batch.save({ ...batch.facts, registered: { fleetId, batch: 0 } });
  }
  await registrar.close();
  return path;
}

export function event(contract: string, name: LedgerEvent["name"], args: object, blockNumber = 1): LedgerEvent {
  return { contract, name, args, blockNumber, transactionHash: "0x", logIndex: 0 } as LedgerEvent;
}

/** Returns the `entries` of an event for one device of the first word. */
export const entryOf = (index: number): string => `0x00000000${toBeHex(1n << BigInt(index), 32).slice(2)}`;

const policy = { scopes: ["grp:city"], maximumLifetime: 3_600n, quota: 4n, joinMethods: 7n, graceSeconds: 60n };
const batchOf = (fleetId: bigint, batch: bigint, base: bigint, count: number): LedgerEvent =>
  event("fleets", "BatchAppended", { fleetId, batch, base, count: BigInt(count), manifestRoot: toBeHex(1, 32) });

/** Fleet 1 has `lamps`, and two devices that the folder lacks. Fleet 2 belongs to another registrar. */
const REGISTERED = [
  event("anchor", "GenesisAccepted", { parameters: { certificatePeriodSeconds: 600n } }),
  event("fleets", "GrantGiven", { grantId: 1n, registrar: OWN }),
  event("fleets", "GrantGiven", { grantId: 2n, registrar: `0x${"22".repeat(20)}` }),
  event("fleets", "FleetRegistered", { fleetId: 1n, grantId: 1n, policy }),
  batchOf(1n, 0n, 0n, LAMPS.length),
  event("fleets", "FleetRegistered", { fleetId: 2n, grantId: 2n, policy }),
  batchOf(2n, 0n, 256n, 3),
  batchOf(1n, 1n, 512n, 2),
];

/** Returns a certificate for an hour, of an age in seconds. */
export function issued(index: number, age: number): IssuedCertificate {
  const serial = `${index}f${age}`.padStart(28, "a").padStart(32, "0");
  const notBefore = NOW - age;
  return { index, serial, key: "", notBefore, expires: notBefore + 3_600, way: "own", hasTwin: false, witnesses: 3 };
}

export function refusal(index: number, age: number, code: string, isProven = true): DeviceRefusal {
  const texts = { code, message: `the reason of ${code}`, advice: `The remedy of ${code}.` };
  return { index, time: NOW - age, ...texts, way: "own", isProven, isConfirmed: true, members: [] };
}

export interface World {
  readonly events?: readonly LedgerEvent[];
  /** As the validators return them: by device, and then by time. */
  readonly certificates?: readonly IssuedCertificate[];
  readonly refusals?: readonly DeviceRefusal[];
  /** Of each reading of the record. */
  readonly failure?: Error;
  readonly begins?: number;
  /** Receives the range of each reading of the record. */
  readonly onRead?: (from: number, to: number) => void;
}

export function ledgerOf(events: readonly LedgerEvent[] = []): FleetLedger {
  const state = { projection: new Projection().register(ShardMapState), events };
  for (const event of [...REGISTERED, ...events]) state.projection.apply(event);
  return new FleetLedger(OWN, state, async (block) => NOW - 1_000 + block);
}

export async function answersOf(path: string, world: World = {}): Promise<RegistrarAnswers> {
  const { events = [], certificates = [], refusals = [], failure, begins = 0 } = world;
  const ledger = ledgerOf(events);
  const pagesOf = <Item extends { readonly index: number }>(all: readonly Item[]) =>
    async function* ({ from = 0, to = 1_024 } = {}) {
      if (failure !== undefined) throw failure;
      world.onRead?.(from, to);
      yield { from, to, items: all.filter(({ index }) => from <= index && index < to), missing: [], begins };
    };
  const record = new ValidatorsRecord(ledger, () => ({
    certificates: pagesOf(certificates),
    async *lastCertificates(range) {
      const last = certificates.filter(({ index }, i) => certificates[i + 1]?.index !== index);
      for await (const part of pagesOf(last)(range)) yield { ...part, clones: clonesIn(certificates) };
    },
    refusals: pagesOf(refusals),
    certificateWith: async (serial) => certificates.find((one) => one.serial === serial),
    close: () => undefined,
  }));
  return new RegistrarAnswers({
    now: NOW,
    ledger,
    record,
    tallies: new KeptTallies(path, TEST_MESH.meshId, "command"),
    finder: await openDeviceFinder(
      path,
      (serial) => record.deviceOf(serial),
      async (indexes) => ledger.revokedAmong(indexes),
    ),
    attestation: async () => ({ state: "not-required", attested: null, deadline: null }),
    shards: (device, scope) => shardStanding(ledger.projection.stateOf(ShardMapState), { ...device, scope }, NOW),
  });
}
