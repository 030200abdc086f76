/** Members of a committee that keep the log of attestation records on a chain in this process, connected without TLS. */
import { join } from "node:path";

import { getBytes } from "ethers";
import { network } from "hardhat";

import {
  type AttestationRecord,
  attestationToSign,
  decodeAttestationPayload,
  encodeAttestationRecord,
} from "../../../src/ca/core/attestation-record.js";
import { commit, encodeScalar, g1 } from "../../../src/base/crypto/group.js";
import { evaluate } from "../../../src/base/crypto/lagrange.js";
import { Endpoint } from "../../../src/ledger/endpoint.js";
import { eventDecoder } from "../../../src/ledger/events.js";
import { Projection } from "../../../src/ledger/projection.js";
import type { Call } from "../../../src/ledger/sender.js";
import { LedgerSource } from "../../../src/ledger/source.js";
import { ATTESTATION_PATH } from "../../../src/attestation/core/paths.js";
import { makeFolder } from "../../../src/base/runtime/atomic-file.js";
import { blstBls } from "../../../src/base/runtime/blst.js";
import { type Clock, systemClock } from "../../../src/base/runtime/clock.js";
import type { Journal } from "../../../src/base/runtime/journal.js";
import { silentLogger } from "../../../src/base/runtime/log.js";
import { SwarmkeepError } from "../../../src/base/statements/errors.js";
import { quorumOf } from "../../../src/base/statements/quorum.js";
import { BatchFiles } from "../../../src/attestation/node/batch-files.js";
import { DeadlineStore } from "../../../src/attestation/node/deadline-store.js";
import { LogKeeper } from "../../../src/attestation/node/log-keeper.js";
import { PendingRecords } from "../../../src/attestation/node/pending-records.js";
import { RecordSignatures } from "../../../src/attestation/node/record-signatures.js";
import type { Witnesses } from "../../../src/attestation/node/witnesses.js";
import type { Committee } from "../../../src/committee/node/office/committee.js";
import type { MeshContext } from "../../../src/committee/node/mesh-context.js";
import type { Peers } from "../../../src/committee/node/network/peers.js";
import { SigningStatus } from "../../../src/committee/node/signing-status.js";
import { withLog } from "../../contracts/attestation-log-fixture.js";
import { GROUP_SECRET, PARAMETERS, SCOPES } from "../../contracts/mesh.js";
import { BATCH, POLICY } from "../../contracts/shard-map-fixture.js";
import { type Served, serve } from "../../ledger/support/serve.js";
import { scratchFolder, scratchJournal } from "../../base/runtime/scratch.js";
import { payloadAt } from "./payloads.js";
import { AttestationLogState } from "../../../src/attestation/ledger/attestation-log-state.js";

const SEATS = [1, 2, 3, 4] as const;
const QUORUM = quorumOf(SEATS.length);
/** Shares of the group key of test/contracts/mesh.ts, from a dealer. */
const POLYNOMIAL = [BigInt(`0x${Buffer.from(GROUP_SECRET).toString("hex")}`), 1234n, 5678n];
const shareOf = (seat: number): bigint => evaluate(POLYNOMIAL, seat, g1.order);
const EXTERNAL_AAD = new Uint8Array(32).fill(7);

/** Returns a record with the signature of the group key, or of another secret. */
export function signedRecord(payload: Uint8Array, secret: Uint8Array = GROUP_SECRET): Uint8Array {
  return encodeAttestationRecord(payload, blstBls.sign(secret, attestationToSign(EXTERNAL_AAD, payload)));
}

/** Members on this machine need no patience with each other. */
const hastyClock: Clock = {
  now: () => systemClock.now(),
  sleep: (milliseconds, signal) => systemClock.sleep(milliseconds / 20, signal),
};

/** 32 slots of 12 s. */
export const EPOCH_SECONDS = 384;

export type Answer = (path: string, body?: Uint8Array) => Promise<Uint8Array>;

export class LogMember {
  readonly seat: number;
  readonly projection = new Projection().register(AttestationLogState);
  readonly status = new SigningStatus(this.projection);
  pending!: PendingRecords;
  signatures!: RecordSignatures;
  files!: BatchFiles;
  deadlines!: DeadlineStore;
  keeper!: LogKeeper;
  /** Members with different values cannot reach each other. */
  side = 0;
  /** Replaces the answers of a dishonest member. */
  lie: ((honest: Answer) => Answer) | undefined;
  readBlock = 0;
  readonly #world: LogWorld;
  readonly #folder: string;
  #journal!: Journal;

  constructor(world: LogWorld, seat: number, folder: string) {
    this.#world = world;
    this.seat = seat;
    this.#folder = folder;
  }

  get deadlinesPath(): string {
    return join(this.#folder, "deadlines.cbor");
  }

  get batchesPath(): string {
    return join(this.#folder, "batches");
  }

  get journal(): Journal {
    return this.#journal;
  }

  /** Opens the files, as after a start of the process. */
  async start(): Promise<void> {
    const { world, seat } = { world: this.#world, seat: this.seat };
    this.#journal = await scratchJournal(join(this.#folder, "attested"));
    this.pending = await PendingRecords.open(this.#journal);
    await makeFolder(this.batchesPath);
    this.files = await BatchFiles.open(this.batchesPath);
    this.deadlines = await DeadlineStore.open(this.deadlinesPath, silentLogger);
    const share = encodeScalar(shareOf(seat));
    const signer = {
      seat,
      partial: (message: Uint8Array) => ({
        seat,
        partial: blstBls.sign(share, message),
        evidence: new Uint8Array(64),
      }),
    };
    const verificationKeys = new Map(SEATS.map((one) => [one as number, commit(g1, shareOf(one)).toBytes()]));
    const groupKey = blstBls.publicKey(GROUP_SECRET);
    const blsKey = { groupKey, t: QUORUM.t, verificationKeys };
    const committee = { quorum: QUORUM, generation: 1, keys: { bls: groupKey }, blsKey } as unknown as Committee;
    Object.assign(this.status, { committee, signer, silence: undefined, doubts: () => undefined });
    const peers = this.#peers();
    const context = {
      chainId: 31337n,
      meshId: getBytes(world.mesh.meshId),
      addresses: { anchor: String(world.mesh.anchor.target) },
      separators: { anchor: EXTERNAL_AAD },
    } as MeshContext;
    const { source, clock } = world;
    const shared = { context, signingStatus: this.status, pending: this.pending, source, bls: blstBls, clock };
    this.signatures = new RecordSignatures(shared);
    this.keeper = new LogKeeper({
      ...shared,
      address: world.address,
      signatures: this.signatures,
      files: this.files,
      deadlines: this.deadlines,
      witnesses: (): readonly Witnesses[] => [{ peers, ...QUORUM }, ...world.ousted],
      sender: { send: (call: Call) => world.send(call) } as never,
      office: () => ({ peers }),
      staggerSeconds: 3,
      log: silentLogger,
    });
  }

  /** Closes the files and opens them again: whatever was only in memory is lost. */
  async restart(): Promise<void> {
    this.keeper.close();
    await this.#journal.close();
    await this.start();
  }

  async answer(path: string, body?: Uint8Array): Promise<Uint8Array> {
    if (body !== undefined) return this.keeper.sign(body);
    const [, root, from] = /([0-9a-f]{64})?\?from=(\d+)$/.exec(path) ?? [];
    if (root !== undefined) return this.deadlines.page(root, Number(from));
    if (from !== undefined) return this.keeper.pendingPage(Number(from));
    return this.keeper.content(Number(path.slice(ATTESTATION_PATH.batch.length + 1)));
  }

  #peers(): Peers {
    const ask = async (seat: number, path: string, body?: Uint8Array): Promise<Uint8Array> => {
      const other = this.#world.member(seat);
      if (other.side !== this.side) {
        throw new SwarmkeepError("not reachable", { kind: "network", code: "peer-gone", advice: "Wait." });
      }
      const honest: Answer = (asked, content) => other.answer(asked, content);
      return (other.lie?.(honest) ?? honest)(path, body);
    };
    return {
      seats: SEATS.filter((seat) => seat !== this.seat),
      post: (seat, path, body) => ask(seat, path, body),
      get: (seat, path) => ask(seat, path),
      close: () => undefined,
    };
  }
}

export class LogWorld {
  readonly members: LogMember[] = [];
  readonly mesh: Awaited<ReturnType<typeof withLog>>["mesh"];
  readonly log: Awaited<ReturnType<typeof withLog>>["log"];
  readonly address: string;
  readonly source: LedgerSource;
  readonly #served: Served;
  clock = hastyClock;
  /** The committee that a recovery has replaced, if there is one. */
  ousted: readonly Witnesses[] = [];
  /** First blocks of Ethereum's epochs, once a test has begun these. */
  readonly #checkpoints: number[] = [];

  private constructor({ mesh, log }: Awaited<ReturnType<typeof withLog>>, address: string, served: Served) {
    this.mesh = mesh;
    this.log = log;
    this.address = address;
    this.#served = served;
    const endpoints = [new Endpoint({ url: served.url, chainId: 31337n })];
    this.source = new LedgerSource({ endpoints, ownNode: true, finalityBlocks: 1 });
  }

  /** @param clock of members' patience with each other */
  static async open(clock = hastyClock): Promise<LogWorld> {
    const made = await withLog(await network.create());
    // Intervals, and the first member in the stagger, follow from the chain's time, which begins at the wall clock. The
    // stagger of `interval` must not reach into the next one.
    const { time } = made.mesh.on.networkHelpers;
    const cycle = SEATS.length * PARAMETERS.headSeconds;
    await time.increaseTo((Math.floor((await time.latest()) / cycle) + 1) * cycle);
    const served = await serve(made.mesh.on.provider);
    const world = new LogWorld(made, await made.log.getAddress(), served);
    world.clock = clock;
    for (const seat of SEATS) {
      const member = new LogMember(world, seat, await scratchFolder());
      await member.start();
      world.members.push(member);
    }
    await world.read();
    return world;
  }

  member(seat: number): LogMember {
    return this.members[seat - 1] as LogMember;
  }

  async close(): Promise<void> {
    for (const { keeper } of this.members) keeper.close();
    this.source.close();
    await this.#served.close();
  }

  get url(): string {
    return this.#served.url;
  }

  /** Time of the last block that was read. */
  get now(): number {
    return this.members[0]?.status.finalised?.timestamp ?? 0;
  }

  issuedOf(payload: Uint8Array): number {
    return decodeAttestationPayload(payload).issued;
  }

  /** Creates the payload of a record that is valid now. */
  async record(rest: Partial<AttestationRecord> = {}): Promise<Uint8Array> {
    return payloadAt(await this.mesh.on.networkHelpers.time.latest(), rest);
  }

  /** Has members sign a record, as if its machine had asked them. If they are a quorum, it returns their signature. */
  async attest(seats: readonly number[], rest?: Partial<AttestationRecord>): Promise<Uint8Array> {
    const payload = await this.record(rest);
    for (const seat of seats) await this.member(seat).pending.add(payload);
    if (seats.length >= QUORUM.t)
      for (const seat of seats) await this.member(seat).signatures.take(signedRecord(payload));
    return payload;
  }

  /** Has members sign many records. */
  async attestAll(seats: readonly number[], payloads: readonly Uint8Array[]): Promise<void> {
    await Promise.all(seats.flatMap((seat) => payloads.map((payload) => this.member(seat).pending.add(payload))));
  }

  /** Registers a further fleet. @returns the index of its first device */
  async addFleet(devices: number): Promise<number> {
    const { fleets, registrar } = this.mesh;
    const base = Math.ceil(Number(await fleets.nextIndex()) / 256) * 256;
    await fleets.connect(registrar).registerFleet(1, SCOPES, POLICY, BATCH.manifestRoot, base, devices);
    await this.read();
    return base;
  }

  /** Lets some members read the chain, and do what is due. */
  async read(members: readonly LogMember[] = this.members): Promise<void> {
    await this.mesh.on.networkHelpers.mine();
    const checkpoint = this.#checkpoints.at(-3) ?? this.#checkpoints[0];
    const finalised = await (checkpoint === undefined ? this.source.finalised() : this.source.block(checkpoint));
    const { mesh, source } = this;
    const contracts = ["anchor", "registry", "fleets", "revocations", "shards", "rotation", "ceremony", "groupKeys"];
    const addresses = Object.fromEntries(
      contracts.map((name) => [name, String(mesh[name as "anchor"].target)]),
    ) as Record<string, string>;
    const followed = [mesh.anchor, mesh.groupKeys, mesh.fleets, mesh.revocations].map(({ target }) => String(target));
    const none = { generations: "0x", recovery: "0x", measurement: "0x", reputation: "0x", rewards: "0x" };
    const decode = eventDecoder({ ...addresses, ...none, attestations: this.address } as never);
    await Promise.all(
      members.map(async (member) => {
        const from = member.readBlock + 1;
        const logs =
          from > finalised.number ? [] : await source.logs([...followed, this.address], from, finalised.number);
        member.readBlock = finalised.number;
        for (const log of logs) member.projection.apply(decode(log));
        Object.assign(member.status, { finalised, office: member.projection.office });
        await member.keeper.advance(finalised);
      }),
    );
  }

  /**
   * Shows the members a recovery in the next block. The chain keeps its group key, so their shares stay valid.
   * @param answer of the replaced members, which are unreachable by default
   */
  async recover(answer: Answer = () => Promise.reject(new Error("not reachable"))): Promise<void> {
    const ask = (_seat: number, path: string): Promise<Uint8Array> => answer(path);
    const peers = { seats: [...SEATS], get: ask, post: ask, close: () => undefined };
    this.ousted = [{ peers, ...QUORUM, isOusted: true }];
    await this.mesh.on.networkHelpers.mine();
    const blockNumber = await this.mesh.on.networkHelpers.time.latestBlock();
    for (const { projection } of this.members) {
      const args = { ...projection.office, ceremony: (projection.office?.ceremony ?? 0n) + 1n };
      projection.recoveries.add(args.ceremony);
      projection.apply({ contract: "groupKeys", name: "OfficeTaken", args, blockNumber } as never);
    }
    await this.read();
  }

  /** Moves the chain to the next interval of batches, and lets every member wait out its delay. */
  async interval(members: readonly LogMember[] = this.members): Promise<void> {
    await this.mesh.on.networkHelpers.time.increase(PARAMETERS.headSeconds);
    for (let position = 0; position <= SEATS.length; position++) {
      await this.read(members);
      await this.mesh.on.networkHelpers.time.increase(3);
    }
    await this.read(members);
  }

  /** Begins the next epoch of Ethereum, which finalises the first block of the last but one, and lets the members read that. */
  async epoch(): Promise<void> {
    const { time } = this.mesh.on.networkHelpers;
    await time.increaseTo((Math.floor((await time.latest()) / EPOCH_SECONDS) + 1) * EPOCH_SECONDS);
    this.#checkpoints.push(await time.latestBlock());
    await this.read();
  }

  async send({ to, data }: Call): Promise<object> {
    const sent = await this.mesh.stranger.sendTransaction({ to: to as string, data: data as string });
    const receipt = await sent.wait();
    return { transactionHash: sent.hash, gasUsed: receipt?.gasUsed ?? 0n, blockNumber: receipt?.blockNumber ?? 0 };
  }
}
