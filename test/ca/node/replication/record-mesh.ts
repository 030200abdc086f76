/** Validators in one process, each with its own folder, its real stores and its replication. They share a ledger and a clock. */
import { createReadStream } from "node:fs";
import { rm } from "node:fs/promises";
import { join } from "node:path";
import { setImmediate as nextTurn } from "node:timers/promises";

import { getAddress, toBeHex } from "ethers";

import type { Office } from "../../../../src/ledger/projection.js";
import { publicKeyStruct } from "../../../../src/ledger/points.js";
import { toHex0x } from "../../../../src/base/encoding/hex.js";
import { TokenBuckets } from "../../../../src/base/net/token-buckets.js";
import { writeAtomically } from "../../../../src/base/runtime/atomic-file.js";
import { FakeClock, seconds } from "../../../../src/base/runtime/clock.js";
import { openDataFolder } from "../../../../src/base/runtime/data-folder.js";
import { nativeSignatures } from "../../../../src/base/runtime/device-signatures.js";
import { silentLogger } from "../../../../src/base/runtime/log.js";
import { SwarmkeepError } from "../../../../src/base/statements/errors.js";
import { estRegistrarRoutes } from "../../../../src/est/node/registrar-routes.js";
import { EstService } from "../../../../src/est/node/service.js";
import { FleetIssuers } from "../../../../src/issuer/node/fleet-issuers.js";
import type { IssuerChain } from "../../../../src/issuer/core/chain.js";
import type { RootDocument } from "../../../../src/ca/node/roots/root-document.js";
import { openRootDocuments } from "../../../../src/ca/node/roots/root-documents.js";
import { IssuedStore } from "../../../../src/ca/node/issuing/issued-store.js";
import type { IssuingOptions } from "../../../../src/ca/node/issuing/issuing.js";
import { RECORD_PATHS } from "../../../../src/ca/node/replication/carrying.js";
import { Replication } from "../../../../src/ca/node/replication/replication.js";
import type { ReplicatedStore } from "../../../../src/ca/node/replication/replicated-store.js";
import type { TableStore } from "../../../../src/ca/node/replication/table-store.js";
import type { CodeUse } from "../../../../src/est/core/code-use.js";
import { RevokedStore } from "../../../../src/ca/node/revocation/revoked-store.js";
import { backUp } from "../../../../src/commands/folders/backup.js";
import { restore } from "../../../../src/commands/folders/restore.js";
import { FROST_KIND } from "../../../../src/committee/core/member-messages.js";
import type { CalledRoute, Peers } from "../../../../src/committee/node/published.js";
import { ledgerEvent } from "../../../ledger/support/events.js";
import { scratchFolder } from "../../../base/runtime/scratch.js";
import { NOW, meshId, p256Holder } from "../../core/fixtures.js";
import { madeChain } from "../../../issuer/core/made-chain.js";
import { type EstWorld, context, estWorld } from "../../../est/node/est-world.js";
import { type TestMember, callRoute, fourMembers } from "../four-members.js";
import { openChainStore } from "../../../../src/issuer/node/chain-store.js";
import { TO_RECIPIENT, backupKey } from "../../../backup-key.js";

export const holder = p256Holder();
export const { trust, first: root } = await madeChain({ meshId, now: NOW });
const DEVICES = 300;

export const accountOf = (number: number): string => getAddress(toBeHex(number, 20));
export const away = () => new SwarmkeepError("away", { kind: "network", code: "connection-refused", advice: "Wait." });

export interface Call {
  readonly from: number;
  readonly to: number;
  readonly path: string;
  readonly body: Uint8Array | undefined;
  /** Returns the honest answer. */
  answer(): Promise<Uint8Array>;
}

/** Parts that a subclass adds to a validator. */
export interface FurtherParts {
  readonly issuing?: Partial<IssuingOptions>;
  readonly routes?: readonly CalledRoute[];
}

export interface BasicParts {
  readonly issued: IssuedStore;
  readonly replication: Replication;
  readonly connect: (accounts: ReadonlyMap<number, string>) => Peers;
}

export type RecordValidator = Awaited<ReturnType<RecordMesh["open"]>>;

export class RecordMesh {
  readonly clock = new FakeClock(1_000 * NOW);
  readonly world: EstWorld;
  readonly running = new Map<number, RecordValidator>();
  /** The roots under which the validators verify documents. */
  readonly trust = { ...trust };
  readonly warnings: string[] = [];
  committee: readonly number[] = [];
  network = (call: Call): Promise<Uint8Array> => call.answer();
  readonly seats: TestMember[];
  readonly #top: string;
  #epoch = 0n;
  #rotatedAt = NOW;

  protected constructor(world: EstWorld, top: string) {
    [this.world, this.#top, this.seats] = [world, top, fourMembers(world)];
  }

  static async found(committee: readonly number[]): Promise<RecordMesh> {
    const mesh = new RecordMesh(await estWorld(Array.from({ length: DEVICES }, () => holder)), await scratchFolder());
    await mesh.rotate(committee);
    return mesh;
  }

  at(number: number): RecordValidator {
    return this.running.get(number) as RecordValidator;
  }

  pathOf(number: number): string {
    return join(this.#top, `${number}`);
  }

  protected furtherParts?(number: number, parts: BasicParts): FurtherParts;

  async open(number: number) {
    const { clock, world } = this;
    const { projection } = world.signingStatus;
    const folder = await openDataFolder(this.pathOf(number), "validator");
    const issued = await IssuedStore.open(await folder.folder("issued"));
    const log = { ...silentLogger, warn: (_: unknown, message = "") => void this.warnings.push(message) };
    const connect = (accounts: ReadonlyMap<number, string>): Peers => {
      const call = (seat: number, path: string, body?: Uint8Array) =>
        this.#call(number, Number(accounts.get(seat)), path, body);
      return { seats: [...accounts.keys()], get: (seat, path) => call(seat, path), post: call, close: () => undefined };
    };
    const replication = await Replication.open({
      folder: folder.path,
      account: accountOf(number),
      projection,
      connect,
      rest: async () => undefined,
      clock,
      log,
    });
    const [stores, add] = [[] as ReplicatedStore<unknown>[], replication.add.bind(replication)];
    replication.add = (...added) => (stores.push(...added), add(...added));
    const further = this.furtherParts?.(number, { issued, replication, connect });
    const devices = new TokenBuckets({ perSecond: 99, burst: 999 });
    const issuing = { ...world.issuing, issued, replication, devices, ...further?.issuing };
    const office = () => ({ signing: this.seats[this.committee.indexOf(number)] });
    const est = await EstService.open({ coverage: world.coverage, ...issuing, folder, office } as never);
    const state = { hasSeat: false, isReady: false };
    const revoked = await RevokedStore.open({
      path: folder.file(RECORD_PATHS.revokedCertificates),
      externalAad: context.separators.anchor,
      keys: () => world.signingStatus.committee,
      projection,
      signatures: nativeSignatures,
      hasSeat: () => state.hasSeat,
    });
    const path = folder.file(RECORD_PATHS.fleetIssuers);
    const issuers = await FleetIssuers.open({ ...issuing, path, separator: context.separators.fleets, projection });
    replication.add(revoked.store, issuers.store);
    const documents = await openRootDocuments({ folder, mesh: this.trust as never }, issuing);
    const chainPart = await openChainStore({ folder }, issuing, documents);
    const chainRecords = (chainPart.chain as RootDocument<IssuerChain>).store;
    const limited = () => undefined;
    const routes = [
      ...replication.routes,
      ...revoked.routes,
      ...issuers.routes(limited),
      ...documents.routes,
      ...chainPart.routes,
      ...estRegistrarRoutes(est, { projection, limited }),
      ...(further?.routes ?? []),
    ] as CalledRoute[];
    const request = (target: string, body?: Uint8Array) => callRoute(routes, body ? "POST" : "GET", target, body);
    return Object.assign(state, {
      number,
      folder,
      issued,
      replication,
      est,
      uses: stores.find(({ kind }) => kind.name === "code-uses") as TableStore<CodeUse>,
      revoked,
      issuers,
      chain: chainPart.chain,
      chainRecords,
      routes,
      request,
    });
  }

  #call(from: number, to: number, path: string, body?: Uint8Array): Promise<Uint8Array> {
    const answer = () => this.running.get(to)?.request(path, body) ?? Promise.reject(away());
    return this.network({ from, to, path, body, answer });
  }

  /** Lets validators read the block in which the current committee took office. Starts those that do not run. */
  async follow(...numbers: readonly number[]): Promise<void> {
    for (const number of numbers) if (!this.running.has(number)) this.running.set(number, await this.open(number));
    for (const validator of numbers.map((number) => this.at(number))) {
      const seat = this.committee.indexOf(validator.number);
      Object.assign(validator, { hasSeat: seat >= 0, isReady: false });
      Object.assign(this.seats[seat] ?? {}, { topics: { [FROST_KIND.est]: validator.est.topic } });
      const office = this.world.signingStatus.projection.office as Office;
      validator.replication.begin({ office, age: this.world.now - this.#rotatedAt, isDisputed: false });
      void validator.replication.whenReady().then(() => (validator.isReady = true));
    }
    await this.pass(0);
    await this.pass(1);
  }

  /** @param behind validators that have not read the block yet */
  async rotate(committee: readonly number[], behind: readonly number[] = []): Promise<void> {
    const epoch = ++this.#epoch;
    const { bls, ed25519 } = (this.world.signingStatus.committee as NonNullable<EstWorld["signingStatus"]["committee"]>)
      .keys;
    const keys = { blsKey: publicKeyStruct(bls), edKey: toHex0x(ed25519) };
    const office = { generation: 1n, epoch, ceremony: epoch, committee: committee.map(accountOf), ...keys };
    this.world.signingStatus.projection.apply({
      ...ledgerEvent("groupKeys", "OfficeTaken", office),
      blockNumber: Number(epoch),
    });
    [this.committee, this.#rotatedAt] = [committee, this.world.now];
    await this.follow(...[...new Set([...this.running.keys(), ...committee])].filter((one) => !behind.includes(one)));
  }

  /** Advances the clock in steps, and lets the readings that are due in each step end. */
  async pass(duration: number, steps = 1): Promise<void> {
    for (let step = 0; step < steps; step++) {
      this.clock.set(this.clock.now() + (1_000 * duration) / steps);
      this.world.now = seconds(this.clock);
      Object.assign(this.world.signingStatus.finalised ?? {}, { timestamp: this.world.now });
      await this.clock.advance(0);
      // Readings, then carried records, then the end of the handover.
      for (let stage = 0; stage < 3; stage++) {
        await Promise.all([...this.running.values()].map(({ replication }) => replication.idle()));
        await nextTurn();
      }
    }
  }

  async stop(...numbers: readonly number[]): Promise<void> {
    for (const { number, replication, est, issued, folder } of numbers.map((one) => this.at(one))) {
      this.running.delete(number);
      for (const part of [replication, est, issued, folder]) await part.close();
    }
  }

  async backUp(number: number): Promise<void> {
    await backUp(this.pathOf(number), `${this.pathOf(number)}.backup`, { ...TO_RECIPIENT, withShares: true });
  }

  /** Restores a stopped validator, over its folder or after the loss of its disk. */
  async restore(number: number, replace: boolean): Promise<void> {
    const path = this.pathOf(number);
    if (!replace) await rm(path, { recursive: true });
    await restore(createReadStream(`${path}.backup`), path, { name: "backup", key: backupKey, replace });
    // The command notes the time of the system's clock.
    await writeAtomically(join(path, "restored.json"), JSON.stringify({ restoredAt: this.world.now }));
  }

  async close(): Promise<void> {
    await this.stop(...this.running.keys());
    await this.world.close();
  }
}
