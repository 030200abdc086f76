/** Validators with the P-256 issuer's keys in one process: real files, routes and projections, a fake clock, and no sockets. */
import { createPublicKey, randomBytes, verify } from "node:crypto";
import { mkdirSync, readdirSync } from "node:fs";
import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";

import { bytesToNumberBE, numberToBytesBE } from "@noble/curves/utils.js";
import { p256 } from "@noble/curves/nist.js";
import { expect } from "chai";

import { type Step, decodeEcdsaRequest } from "../../../../src/base/crypto/ecdsa/messages.js";
import { g1 } from "../../../../src/base/crypto/group.js";
import { toHex0x } from "../../../../src/base/encoding/hex.js";
import { subjectPublicKeyInfo } from "../../../../src/base/encoding/public-key-info.js";
import { Projection } from "../../../../src/ledger/projection.js";
import { decodeError, encodeError, statusOf } from "../../../../src/base/net/error-body.js";
import { typed } from "../../../../src/base/net/server-errors.js";
import { type TlsIdentity, generateTlsKey, tlsIdentity } from "../../../../src/base/net/tls-identity.js";
import { blstBls as bls } from "../../../../src/base/runtime/blst.js";
import { FakeClock, seconds } from "../../../../src/base/runtime/clock.js";
import { silentLogger } from "../../../../src/base/runtime/log.js";
import { type Metrics, createMetrics } from "../../../../src/base/runtime/metrics.js";
import { LIGHT_KDF, type Sealer, openSealer } from "../../../../src/base/runtime/sealed-file.js";
import { SwarmkeepError, refused } from "../../../../src/base/statements/errors.js";
import { quorumOf } from "../../../../src/base/statements/quorum.js";
import type { CertifiedIssuer, IssuerChain } from "../../../../src/issuer/core/chain.js";
import { ISSUER_LIFETIME } from "../../../../src/issuer/core/issuer-certificate.js";
import { ISSUER_KEY_PATH } from "../../../../src/issuer/core/key-messages.js";
import { type SignedIssuerRecord, decodeIssuerRecords, publicKeyOfRecord } from "../../../../src/issuer/core/record.js";
import {
  type StepResult,
  decodeStepResults,
  decodeSteps,
  encodeStepResults,
  encodeSteps,
} from "../../../../src/issuer/core/step-batch.js";
import { type IssuerKeys, openIssuerKeys } from "../../../../src/issuer/node/key/issuer-keys.js";
import { type HeldShare, KeyFiles } from "../../../../src/issuer/node/key/key-files.js";
import { keyRoutes } from "../../../../src/issuer/node/key/routes.js";
import { ISSUER_KIND, type IssuerTopic } from "../../../../src/issuer/node/signing.js";
import type { Committee } from "../../../../src/committee/node/office/committee.js";
import { SigningStatus } from "../../../../src/committee/node/signing-status.js";

export const EXTERNAL_AAD = new Uint8Array(32).fill(5);
export const DAY = 86_400;

/** A request between two validators, which are numbered from 1. */
export interface Message {
  readonly from: number;
  readonly to: number;
  readonly kind: Step | "batch" | "getRecords" | "getTermKey" | "postRecord";
  readonly body: Uint8Array;
  readonly signal: AbortSignal | undefined;
}
/** Stands between two validators; `deliver` may be called any number of times. */
export type Link = (message: Message, deliver: (body?: Uint8Array) => Promise<Uint8Array>) => Promise<Uint8Array>;

export const lost = (): Promise<never> => Promise.reject(new Error("the message is lost"));
export const noRoute = (): Promise<never> => Promise.reject(refused("not-found", "no such route", "Check the path."));
export const accountOf = (id: number): string => `0x${id.toString(16).padStart(40, "a")}`;
const scalar = (): bigint => bytesToNumberBE(randomBytes(48)) % g1.order;

interface Process {
  readonly keys: IssuerKeys;
  readonly metrics: Metrics;
  readonly life: { isDead: boolean };
}

export class Validator {
  readonly mesh: KeyMesh;
  readonly id: number;
  readonly identity: TlsIdentity;
  readonly status = new SigningStatus(new Projection());
  readonly folder: string;
  /** The process is killed when it reaches this failpoint. */
  diesAt: string | undefined;
  /** Whether it reads no further blocks. */
  isBehind = false;
  topic: IssuerTopic = (request, { number }) => Uint8Array.of(number, ...request);
  /** Replaces the mesh's chain. */
  chain: Chain | undefined;
  #process: Process | undefined;
  #applied = 0;

  constructor(mesh: KeyMesh, id: number, identity: TlsIdentity) {
    this.mesh = mesh;
    this.id = id;
    this.identity = identity;
    this.folder = join(mesh.folder, String(id));
    mkdirSync(this.folder);
    this.status.silence = undefined;
    this.status.doubts = () => undefined;
  }

  get isUp(): boolean {
    return this.#process?.life.isDead === false;
  }

  get keys(): IssuerKeys {
    return (this.#process as Process).keys;
  }

  get states(): string[] {
    return this.keys.status().keys.map(({ state }) => state);
  }

  witnessedUntil = Infinity;

  /** Starts a process from the folder, with new term keys. */
  async start(): Promise<void> {
    await this.kill();
    const { mesh, id } = this;
    const [life, metrics] = [{ isDead: false }, createMetrics(false)];
    const keys = await openIssuerKeys({
      folder: this.folder,
      sealer: mesh.sealer,
      witnessed: (time) => Math.min(time, this.witnessedUntil),
      signingStatus: this.status,
      account: accountOf(id),
      identity: this.identity,
      externalAad: EXTERNAL_AAD,
      chain: () => this.chain ?? mesh.chain,
      blockTime: async (number) => mesh.blockTimes[number] as number,
      topics: new Map(Object.values(ISSUER_KIND).map((kind) => [kind, (...order) => this.topic(...order)])),
      connect({ accounts, seat: own }) {
        const send = (seat: number, path: string, body?: Uint8Array, signal?: AbortSignal): Promise<Uint8Array> =>
          life.isDead ? lost() : mesh.send(id, mesh.idOf(accounts.get(seat) as string), path, body, signal);
        const seats = [...accounts.keys()].filter((seat) => seat !== own);
        return {
          seats,
          post: send,
          get: (seat, path, { signal } = {}) => send(seat, path, undefined, signal),
          close: () => undefined,
        };
      },
      failpoint: (name) => {
        if (name === this.diesAt) [life.isDead, this.diesAt] = [true, undefined];
        if (life.isDead) throw new Error(`killed at ${name}`);
      },
      monotonic: () => mesh.clock.now() - mesh.suspended,
      onBehind: () => undefined,
      clock: mesh.clock,
      log: silentLogger,
      bls,
      metrics,
    });
    this.#process = { keys, metrics, life };
  }

  async kill(): Promise<void> {
    if (this.#process === undefined) return;
    this.#process.life.isDead = true;
    await this.#process.keys.close();
  }

  /** Reads the ledger up to its last block. */
  follow(): void {
    const { mesh, status } = this;
    if (this.isBehind) return;
    for (const event of mesh.events.slice(this.#applied)) status.projection.apply(event as never);
    this.#applied = mesh.events.length;
    status.finalised = { number: mesh.blockTimes.length, timestamp: mesh.now } as never;
    const { office } = status.projection;
    if (office === undefined || office === status.office) return;
    const { committee, shares } = mesh.ceremonies[Number(office.ceremony)] as Ceremony;
    const seat = office.committee.indexOf(accountOf(this.id)) + 1;
    const partial = (message: Uint8Array) => ({ partial: bls.sign(shares[seat - 1] as Uint8Array, message) });
    status.office = office;
    status.committee = { ...committee, epoch: Number(office.epoch) };
    status.signer = seat === 0 ? undefined : ({ seat, partial } as never);
  }

  /** Returns the shares that a thief of folder and passphrase finds. */
  async stolen(): Promise<HeldShare[]> {
    return (
      await KeyFiles.open({
        folder: this.folder,
        sealer: this.mesh.sealer,
        log: silentLogger,
        failpoint: () => undefined,
      })
    ).shares();
  }

  get shareFiles(): number {
    return readdirSync(this.folder).filter((name) => name.endsWith(".share")).length;
  }

  async metric(line: string): Promise<number> {
    const found = (await (this.#process as Process).metrics.text())
      .split("\n")
      .find((one) => one.startsWith(`${line} `));
    return Number(found?.slice(line.length) ?? 0);
  }

  records(number = 1): SignedIssuerRecord[] {
    return decodeIssuerRecords(this.keys.records(number));
  }

  /** Has a signature made, and verifies it with OpenSSL under the certified key. @returns the issuer's number */
  async sign(number?: number, request: Uint8Array = randomBytes(8)): Promise<number> {
    const { message, signature, issuer } = await this.keys.sign(
      ISSUER_KIND.leaf,
      request,
      new AbortController().signal,
      number,
    );
    const certified = this.mesh.chain.issuers.find((one) => one.number === issuer.number) as CertifiedIssuer;
    const key = createPublicKey({
      key: Buffer.from(subjectPublicKeyInfo(certified.certificate.key)),
      format: "der",
      type: "spki",
    });
    expect([...message]).to.deep.equal([issuer.number, ...request]);
    expect(verify("sha256", message, { key, dsaEncoding: "ieee-p1363" }, signature), "the signature verifies").to.equal(
      true,
    );
    return issuer.number;
  }
}

type Chain = Pick<IssuerChain, "lastNumber" | "wanted" | "issuers">;
interface Ceremony {
  readonly ids: readonly number[];
  readonly committee: Committee;
  /** Of the BLS key, by seat. */
  readonly shares: readonly Uint8Array[];
}

export class KeyMesh {
  readonly folder: string;
  readonly sealer: Sealer;
  readonly clock = new FakeClock();
  readonly validators: Validator[] = [];
  readonly events: object[] = [];
  readonly blockTimes: number[] = [];
  readonly ceremonies: Ceremony[] = [];
  chain: Chain = { lastNumber: 1, wanted: 1, issuers: [] };
  link: Link = (_, deliver) => deliver();
  /** Carries batches of several steps. Without it, each step of a batch passes through `link` separately. */
  batchLink: Link | undefined;
  epoch = 0;
  /** Milliseconds that have passed only on the wall clock. */
  suspended = 0;
  #generation = 1;
  #secret = scalar();
  /** Ceremonies of the committee in office and of the previous one. */
  #offices: number[] = [];

  private constructor(folder: string, sealer: Sealer) {
    this.folder = folder;
    this.sealer = sealer;
  }

  /** Starts `count` validators, with the first `seats` in office and a chain that wants key 1. */
  static async start(count = 4, seats = 4, admission = 0n): Promise<KeyMesh> {
    const folder = await mkdtemp(join(tmpdir(), "issuer-keys-"));
    const mesh = new KeyMesh(folder, await openSealer(join(folder, "sealer.json"), "test", LIGHT_KDF));
    mesh.emit("GenesisAccepted", { parameters: { admission } });
    for (let id = 1; id <= count; id++) {
      const validator = new Validator(mesh, id, await tlsIdentity(await generateTlsKey()));
      mesh.validators.push(validator);
      mesh.emit("ValidatorRegistered", { account: accountOf(id), tlsPin: toHex0x(validator.identity.pin) }, "registry");
      await validator.start();
    }
    mesh.#takeOffice(mesh.#ceremony(Array.from({ length: seats }, (_, i) => i + 1)));
    return mesh;
  }

  /** Like `start`, and key 1 is generated and certified. */
  static async certified(count = 4, seats = 4): Promise<KeyMesh> {
    const mesh = await KeyMesh.start(count, seats);
    await mesh.untilHeld();
    mesh.certify(mesh.at(1).records()[0] as SignedIssuerRecord);
    return mesh;
  }

  async close(): Promise<void> {
    await Promise.all(this.validators.map((validator) => validator.kill()));
    await rm(this.folder, { recursive: true });
  }

  get now(): number {
    return seconds(this.clock);
  }

  /** The committee in office, by seat. */
  get office(): Validator[] {
    return (this.ceremonies[this.#offices[0] as number] as Ceremony).ids.map((id) => this.at(id));
  }

  at(id: number): Validator {
    return this.validators[id - 1] as Validator;
  }

  idOf(account: string): number {
    return this.validators.findIndex(({ id }) => accountOf(id) === account) + 1;
  }

  /** Adds a final block with one event. */
  emit(name: string, args: object, contract = "other"): void {
    this.events.push({ name, args, contract, blockNumber: this.blockTimes.push(this.now) - 1 });
    for (const validator of this.validators) validator.follow();
  }

  /** Puts a committee into office, on probation. */
  rotate(ids: readonly number[]): void {
    this.#takeOffice(this.#ceremony(ids));
    this.emit("ProbationBegan", { head: BigInt(this.epoch) });
  }

  passProbation(): void {
    this.emit("HeadPosted", { number: BigInt(this.epoch) });
  }

  /** Returns office to the previous committee. */
  revert(): void {
    this.#takeOffice(this.#offices[1] as number);
  }

  /** Replaces the group keys, as a re-key or a recovery does. */
  replaceKeys(ids: readonly number[]): void {
    [this.#generation, this.#secret] = [this.#generation + 1, scalar()];
    this.#takeOffice(this.#ceremony(ids));
  }

  /** Moves to other contracts, whose events repeat the registry and the committee. */
  move(admission = 0n): void {
    this.emit("GenesisAccepted", { parameters: { admission } });
    for (const { id, identity } of this.office)
      this.emit("ValidatorRegistered", { account: accountOf(id), tlsPin: toHex0x(identity.pin) }, "registry");
    this.epoch--;
    this.#takeOffice(this.#offices[0] as number);
  }

  want(): void {
    const number = this.chain.lastNumber + 1;
    this.chain = { ...this.chain, lastNumber: number, wanted: number };
  }

  /** Adds a certificate with the fields that validators read. */
  certify(record: SignedIssuerRecord, leavesFrom = this.now): void {
    const key = { type: 2, bytes: p256.Point.fromBytes(publicKeyOfRecord(record)).toBytes(true) };
    const certificate = { key, notBefore: this.now, notAfter: this.now + ISSUER_LIFETIME } as never;
    const { number, generation } = record;
    this.chain = {
      ...this.chain,
      wanted: undefined,
      issuers: [...this.chain.issuers, { number, generation, leavesFrom, certificate }],
    };
  }

  /** Lets time pass in steps, after each of which all running validators finish their work. */
  async run(total: number, step = 1): Promise<void> {
    for (let passed = 0; passed < total; passed += step) {
      await this.clock.advance(1_000 * step);
      for (const validator of this.validators) validator.follow();
      await Promise.all(this.validators.filter(({ isUp }) => isUp).map(({ keys }) => keys.advance()));
    }
  }

  async until(what: string, isDone: () => boolean, limit = 120): Promise<void> {
    for (let passed = 0; passed < limit && !isDone(); passed++) await this.run(1);
    expect(isDone(), `${what} within ${limit} s`).to.equal(true);
  }

  /** Runs until these members have a share and its signed record. */
  untilHeld(members = this.office.filter(({ isUp }) => isUp), number = this.chain.lastNumber): Promise<void> {
    const holds = (member: Validator): boolean => {
      const key = member.keys.status().keys.find((one) => one.number === number);
      return (
        key?.state === "ready" || (key?.state === "uncertified" && key.epoch === this.epoch && member.shareFiles > 0)
      );
    };
    return this.until(`key ${number} with ${members.map(({ id }) => id).join()}`, () => members.every(holds));
  }

  /** Sends a request through `link` to the routes of a validator. Without a body it is a GET. */
  send(from: number, to: number, path: string, body?: Uint8Array, signal?: AbortSignal): Promise<Uint8Array> {
    if (body !== undefined && path.startsWith(ISSUER_KEY_PATH.batch))
      return this.#sendBatch({ from, to, kind: "batch", body, signal }, path);
    const read = path.startsWith(ISSUER_KEY_PATH.termKey) ? "getTermKey" : "getRecords";
    const kind = body === undefined ? read : "postRecord";
    return this.link({ from, to, kind, body: body ?? new Uint8Array(), signal }, (sent = body) =>
      this.deliver(from, to, path, body && sent),
    );
  }

  async #sendBatch(message: Message, path: string): Promise<Uint8Array> {
    const { from, to, body } = message;
    const steps = decodeSteps(body);
    if (steps.length > 1 && this.batchLink !== undefined)
      return this.batchLink(message, (sent = body) => this.deliver(from, to, path, sent));
    const results = steps.map(async (step): Promise<StepResult> => {
      const own = { ...message, kind: decodeEcdsaRequest(step).kind, body: step };
      try {
        return { status: 200, body: await this.link(own, (sent = step) => this.#deliverStep(own, path, sent)) };
      } catch (error) {
        // A lost request fails as a whole, which only a batch of one step can show.
        if (steps.length === 1 && !(error instanceof SwarmkeepError)) throw error;
        return { status: statusOf(typed(error)), body: encodeError(typed(error)) };
      }
    });
    return encodeStepResults(await Promise.all(results));
  }

  /** Delivers a step in a batch of its own, and returns its answer or throws its refusal. */
  async #deliverStep({ from, to }: Message, path: string, step: Uint8Array): Promise<Uint8Array> {
    const { status, body } = decodeStepResults(
      await this.deliver(from, to, path, encodeSteps([step])),
      1,
    )[0] as StepResult;
    if (status !== 200) throw decodeError(status, undefined, body);
    return body;
  }

  async deliver(from: number, to: number, path: string, body?: Uint8Array): Promise<Uint8Array> {
    const receiver = this.at(to);
    if (!receiver.isUp) return lost();
    const [, base, parameter] = /^(.*?)(?:\/(\d+))?$/.exec(path) as string[];
    const method = body === undefined ? "GET" : "POST";
    const route = keyRoutes(
      () => receiver.keys,
      () => undefined,
    ).find((one) => one.method === method && one.path.replace(/\/:.*/, "") === base);
    if (route === undefined) throw new Error(`no route for ${path}`);
    const caller = { kind: "validator", account: accountOf(from) } as never;
    route.admit?.({} as never, caller);
    const answer = await route.handle(
      { body: body?.slice(), parameters: { number: parameter, epoch: parameter } } as never,
      caller,
    );
    return receiver.isUp ? (answer.body as Uint8Array).slice() : lost();
  }

  #ceremony(ids: readonly number[]): number {
    const quorum = quorumOf(ids.length);
    const polynomial = [this.#secret, ...Array.from({ length: quorum.t - 1 }, scalar)];
    const at = (x: number): Uint8Array =>
      numberToBytesBE(
        polynomial.reduceRight((sum, one) => (sum * BigInt(x) + one) % g1.order),
        32,
      );
    const shares = ids.map((_, i) => at(i + 1));
    const groupKey = bls.publicKey(at(0));
    const blsKey = {
      groupKey,
      t: quorum.t,
      verificationKeys: new Map(shares.map((share, i) => [i + 1, bls.publicKey(share)])),
    };
    const committee = { generation: this.#generation, quorum, blsKey, keys: { bls: groupKey } } as never;
    return this.ceremonies.push({ ids, committee, shares }) - 1;
  }

  #takeOffice(ceremony: number): void {
    this.#offices = [ceremony, ...this.#offices.slice(0, 1)];
    const committee = (this.ceremonies[ceremony] as Ceremony).ids.map(accountOf);
    this.emit("OfficeTaken", {
      generation: BigInt(this.#generation),
      epoch: BigInt(++this.epoch),
      ceremony: BigInt(ceremony),
      committee,
    });
  }
}

/** Returns a function that starts a mesh, which is closed after the test. */
export function keyMeshes(): (start?: Promise<KeyMesh>) => Promise<KeyMesh> {
  const open: KeyMesh[] = [];
  afterEach(() => Promise.all(open.splice(0).map((mesh) => mesh.close())));
  return async (start = KeyMesh.certified()) => {
    const mesh = await start;
    open.push(mesh);
    return mesh;
  };
}

export const newest = (validator: Validator, number = 1): SignedIssuerRecord =>
  validator.records(number)[0] as SignedIssuerRecord;
export const shareFiles = (mesh: KeyMesh): number[] => mesh.validators.map((validator) => validator.shareFiles);
