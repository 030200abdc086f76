/** A staged mesh with fleets of any size, and a registrar that knows their devices, for the picture of the swarm. */
import { toBeHex } from "ethers";

import { deviceOperator } from "../../src/base/statements/device-operator.js";
import type { Report } from "../../src/explorer/health-reader.js";
import { RegistrarAccess } from "../../src/explorer/registrar-access.js";
import {
  DEVICE_STATES,
  type DeviceState,
  type FleetAnswers,
  type KnownDevice,
} from "../../src/fleet/answers/answers.js";
import { REGISTRAR, accountOf } from "./large-chain.js";
import { type StagedEvent, StagedMesh } from "./staged.js";

export interface Batch {
  readonly fleetId: number;
  readonly base: number;
  readonly count: number;
}

export const DISTRICTS = ["harbour", "old town", "airport", "university", "riverside", "market", "hills", "docks"];

const UNLABELLED = { batch: null, serialNumber: null, mac: null, columns: {} };

/** Seven members in office, with the operators' names. Each step adds a block, one second after the previous one. */
export class Scene extends StagedMesh {
  readonly batches: Batch[] = [];
  readonly labels = new Map(this.members.map((account, i) => [account, `operator ${i + 1}`]));
  /** Accounts that do not answer. */
  readonly away = new Set<string>();
  /** States that the registrar knows, and names, by index. */
  stateOf: (index: number) => DeviceState = () => "active";
  nameOf: (index: number) => string = (index) => `lamp-${index}`;
  issued = 1;

  /** @param end time at which the last scheduled head is posted, a multiple of 10 s */
  constructor(end: number) {
    super();
    this.found(end - 60)
      .handOver(end - 50)
      .certify(end - 39)
      .heads(end - 30, end - 10);
    const grant = { grantId: 1, registrar: REGISTRAR, scopes: ["grp:city"], indexes: 1e9, expiry: end + 86_400 * 365 };
    this.#add(["fleets", "GrantGiven", grant]);
  }

  #add(...events: StagedEvent[]): this {
    return this.at(this.time, { from: REGISTRAR, contract: "fleets", method: "appendBatch", events });
  }

  /** Adds a fleet for each size. */
  fleets(...sizes: number[]): this {
    const first = 1 + Math.max(0, ...this.batches.map(({ fleetId }) => fleetId));
    const registered = sizes.map((_, i): StagedEvent => {
      const scopes = [`grp:city/${DISTRICTS[first + i - 1]?.replace(" ", "-") ?? first + i}`];
      const policy = { scopes, maximumLifetime: 86_400, quota: 4, joinMethods: 1, graceSeconds: 60 };
      return ["fleets", "FleetRegistered", { fleetId: first + i, grantId: 1, policy }];
    });
    return this.#add(...registered).grow(sizes.map((count, i) => [first + i, count]));
  }

  /** Appends batches. Each begins at the next free word of the revocation list, as the contract demands. */
  grow(batches: readonly (readonly [fleetId: number, count: number])[]): this {
    const events = batches.map(([fleetId, count]): StagedEvent => {
      const last = this.batches.at(-1);
      const batch = { fleetId, count, base: last === undefined ? 0 : 256 * Math.ceil((last.base + last.count) / 256) };
      this.batches.push(batch);
      return ["fleets", "BatchAppended", { ...batch, batch: this.batches.length }];
    });
    return this.#add(...events);
  }

  /** Returns the indexes of a fleet's devices, or of all. */
  indexes(fleetId?: number): number[] {
    return this.batches
      .filter((batch) => fleetId === undefined || batch.fleetId === fleetId)
      .flatMap(({ base, count }) => Array.from({ length: count }, (_, i) => base + i));
  }

  list(change: "Revoked" | "Held" | "Released", indexes: Iterable<number>): this {
    const words = new Map<number, bigint>();
    for (const index of indexes) {
      const word = Math.floor(index / 256);
      words.set(word, (words.get(word) ?? 0n) | (1n << BigInt(index % 256)));
    }
    const entries = [...words].map(([word, mask]) => toBeHex(word, 4).slice(2) + toBeHex(mask, 32).slice(2));
    return this.#add(["revocations", change, { reason: 1, entries: `0x${entries.join("")}` }]);
  }

  /** Registers the validator with a number. @param device index of the device that runs it */
  candidate(number: number, device?: number): this {
    const account = accountOf(number);
    if (device === undefined) this.labels.set(account, `operator ${number}`);
    return this.#add(
      ["registry", "ValidatorAdmitted", { account, ...(device !== undefined && { operator: deviceOperator(device) }) }],
      ["registry", "ValidatorRegistered", { account, endpoint: `v${number}.example:8443`, stake: 10n ** 18n }],
    );
  }

  /** Puts the validators with these numbers in office. */
  seat(epoch: number, numbers: readonly number[]): this {
    return this.#add(["groupKeys", "OfficeTaken", { generation: 1, epoch, committee: numbers.map(accountOf) }]);
  }

  /** The validators' own reports. */
  readonly health = {
    issuer: () => ({ deadlines: [], warnings: [] }),
    reports: (): Report[] =>
      Array.from({ length: 40 }, (_, i) => accountOf(i + 1)).map((account) => ({
        account,
        address: `https://${account}`,
        isRegistered: true,
        ...(this.away.has(account)
          ? { awaySince: this.time }
          : { condition: { state: "signs", cause: null, reason: null } }),
      })),
  };

  /** A registrar's data that is read again when `issued` has grown. */
  registrar(): RegistrarAccess {
    return new RegistrarAccess(
      (work) => work(this.#answers()),
      () => 100 * this.issued,
    );
  }

  #answers(): FleetAnswers {
    const { batches, stateOf, nameOf, issued } = this;
    const countStates: FleetAnswers["countStates"] = async (_, { from, to }) => {
      const states = Object.fromEntries(DEVICE_STATES.map((state) => [state, 0])) as Record<DeviceState, number>;
      for (let index = from; index < to; index++) states[stateOf(index)]++;
      return states;
    };
    const fleetName = (fleet: number): string => DISTRICTS[fleet - 1] ?? `district ${fleet}`;
    const knownAt = (index: number): KnownDevice[] =>
      batches
        .filter(({ base, count }) => base <= index && index < base + count)
        .map(({ fleetId: fleet }) => ({ ...UNLABELLED, index, fleet, name: nameOf(index) }));
    return {
      now: this.time,
      warnings: () => [],
      countStates,
      fleets: () =>
        Promise.all(
          [...new Set(batches.map(({ fleetId }) => fleetId))].map(async (fleet) => {
            const { base = 0, count = 0 } = batches.find(({ fleetId }) => fleetId === fleet) ?? {};
            const states = await countStates(fleet, { from: base, to: base + count });
            const named = [{ name: fleetName(fleet), base, count }];
            return { fleet, scopes: [], batches: named, devices: count, states, cloned: 0 };
          }),
        ),
      countRefused: async () => 0,
      devices() {
        throw new Error("the picture must not read every device");
      },
      async *firstDevices({ fleet, from = 0 }) {
        for (const { base, count } of batches.filter(({ fleetId }) => fleetId === fleet)) {
          for (let index = Math.max(from, base); index < base + count; index++) {
            const state = stateOf(index);
            const lastIssued = state === "never-enrolled" || state === "unknown" ? null : issued;
            const known = { ...UNLABELLED, index, fleet: fleet ?? 0 };
            yield { ...known, name: nameOf(index), state, certificate: null, lastIssued, lastRefusal: null };
          }
        }
      },
      fleetNames: () => new Map(batches.map(({ fleetId }) => [fleetId, fleetName(fleetId)])),
      known: async (indexes) => indexes.flatMap(knownAt),
      search: () => Promise.reject(new Error("the picture searches for no device")),
      find: () => Promise.reject(new Error("the picture searches for no device")),
      report: () => Promise.reject(new Error("the picture needs no report")),
    };
  }
}

const every = (indexes: readonly number[], step: number, first = 0): number[] =>
  indexes.filter((_, i) => i % step === first);

/** Meshes by their number of devices. */
export const SCENES: Readonly<Record<string, (scene: Scene) => void>> = {
  3: (scene) => scene.fleets(3).list("Revoked", [2]).seat(1, [1, 2, 3, 4]),
  50(scene) {
    scene.fleets(19, 13, 10, 8).list("Revoked", [258]).list("Held", [5]);
    scene.candidate(8, 514).candidate(9).seat(2, [1, 2, 8, 4, 5, 6, 7]);
    scene.stateOf = (index) => (index === 770 ? "overdue" : index > 773 ? "never-enrolled" : "active");
    scene.nameOf = (index) => (index === 514 ? "gateway" : `lamp-${index}`);
  },
  10_000(scene) {
    scene.fleets(5_200, 2_700, 1_300, 680, 120);
    scene.list("Revoked", [...every(scene.indexes(), 977), ...scene.indexes(2).slice(1_000, 1_150)]);
    scene.list("Held", [...every(scene.indexes(3), 400, 7), scene.indexes(5)[40] ?? 0]);
    scene.candidate(8, scene.indexes(5)[11]).candidate(9).seat(2, [1, 2, 8, 4, 5, 6, 7]);
    scene.stateOf = (index) =>
      index % 1_500 === 77 ? "overdue" : index > 4_900 && index < 5_200 ? "never-enrolled" : "active";
  },
  1_000_000(scene) {
    scene.fleets(380_000, 240_000, 150_000, 90_000, 55_000, 35_000, 20_000, 14_000, ...Array<number>(16).fill(1_000));
    scene.list("Revoked", [...every(scene.indexes(), 41_000, 9), ...scene.indexes(2).slice(100_000, 112_500)]);
    scene.list("Held", scene.indexes(3).slice(30_000, 35_200));
    for (let number = 8; number <= 30; number++) scene.candidate(number);
    scene.seat(2, [1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12, 13]);
    scene.stateOf = (index) =>
      index % 90_000 === 50_077 ? "overdue" : index > 350_000 && index < 380_000 ? "never-enrolled" : "active";
  },
};
