/** Members of the test mesh with a validator's code for anonymous credentials, on a ledger in memory and without TLS. */
import { expect } from "chai";
import { hexlify } from "ethers";

import { credentialKeyHash, decodeCredentialKey } from "../../../src/attestation/core/anonymous/credential.js";
import { commit, decodeScalar, g1 } from "../../../src/base/crypto/group.js";
import type { NewestKey, SignedKey } from "../../../src/attestation/ledger/anonymous-credentials.js";
import { HttpError } from "../../../src/base/net/error-body.js";
import type { Exchange } from "../../../src/base/net/server.js";
import { ATTESTATION_PATH } from "../../../src/attestation/core/paths.js";
import type { KeyRound } from "../../../src/attestation/core/anonymous/key-dealing.js";
import { blstBls } from "../../../src/base/runtime/blst.js";
import { silentLogger } from "../../../src/base/runtime/log.js";
import { statementDigest } from "../../../src/base/statements/eip712.js";
import { SwarmkeepError } from "../../../src/base/statements/errors.js";
import { quorumOf } from "../../../src/base/statements/quorum.js";
import { DealingFiles } from "../../../src/attestation/node/anonymous/dealing-files.js";
import { CredentialIssuer } from "../../../src/attestation/node/anonymous/issuing.js";
import { KeyKeeper, type KeyLedger } from "../../../src/attestation/node/anonymous/key-keeper.js";
import { credentialRoutes } from "../../../src/attestation/node/anonymous/routes.js";
import type { CalledRoute, Caller } from "../../../src/committee/node/network/caller.js";
import type { Peers } from "../../../src/committee/node/network/peers.js";
import { type FinalisedBlock, SigningStatus } from "../../../src/committee/node/signing-status.js";
import { attestingOptions } from "../evidence/attesting-members.js";
import { seed } from "../../ca/core/fixtures.js";
import type { TestMesh } from "../../device/mesh-fixture.js";
import { scratchFolder } from "../../base/runtime/scratch.js";
import { PERIOD_SECONDS } from "./dealer.js";
import { callGuarded } from "../../committee/node/network/guarded.js";

export interface Asked {
  readonly path: string;
  readonly body?: Uint8Array | undefined;
  readonly binding?: Uint8Array;
}
export type Answer = (asked: Asked) => Promise<Uint8Array>;

/** Answers a request like a validator's server. */
export async function answerBy(
  routes: readonly CalledRoute[],
  asked: Asked,
  caller: Caller,
  accounts?: ReadonlyMap<number, string>,
): Promise<Uint8Array> {
  const [path = "", search] = asked.path.split("?");
  const [, hash] = /dealings\/(.*)$/.exec(path) ?? [];
  const route = routes.find(
    (one) => one.path === (hash === undefined ? path : `${ATTESTATION_PATH.credentialDealings}/:hash`),
  );
  const given = { body: asked.body, query: new URLSearchParams(search), parameters: { hash } };
  const exchange = { ...given, peer: { address: "127.0.0.1", channelBinding: asked.binding } } as unknown as Exchange;
  return (await callGuarded(route, exchange, caller, accounts)).body as Uint8Array;
}

/** The test mesh takes other errors of kind `network` for failures of the connection. */
function asResponse(error: unknown): never {
  if (!(error instanceof SwarmkeepError) || error.kind !== "network" || error instanceof HttpError) throw error;
  throw new HttpError(error.message, { kind: error.kind, code: error.code, advice: error.advice, status: 503 });
}

export class Member {
  readonly seat: number;
  readonly secret: Uint8Array;
  readonly folder: string;
  isUp = true;
  /** Number of signatures that the keeper has verified. */
  verified = 0;
  /** Replaces the answers of a dishonest member. */
  lie: ((asked: Asked, honest: Answer) => Promise<Uint8Array>) | undefined;
  status!: SigningStatus;
  keeper!: KeyKeeper;
  routes!: readonly CalledRoute[];
  readonly #world: CredentialMembers;

  constructor(world: CredentialMembers, seat: number, folder: string) {
    this.#world = world;
    this.seat = seat;
    this.folder = folder;
    this.secret = seed(`identity ${seat}`).fill(1, 0, 1);
  }

  get caller(): Caller {
    const account = hexlify(this.#world.mesh.validator(this.seat).account);
    return { kind: "validator", account, tlsKey: new Uint8Array(), by: "certificate" };
  }

  /** Loses all state but its files, like a new process. */
  start(): void {
    const world = this.#world;
    const { mesh } = world;
    const { signingStatus } = attestingOptions(mesh, mesh.validator(this.seat));
    const signer = { ...signingStatus.signer, seat: this.seat };
    const state = { finalised: signingStatus.finalised, committee: world.committee, signer };
    this.status = Object.assign(new SigningStatus(signingStatus.projection), state, {
      silence: undefined,
      doubts: () => undefined,
    });
    const ask = (seat: number, asked: Asked): Promise<Uint8Array> => world.member(seat).answer(asked, this.caller);
    const peers: Peers = {
      seats: mesh.validators.map(({ seat }) => seat).filter((seat) => seat !== this.seat),
      get: (seat, path) => ask(seat, { path }),
      post: (seat, path, body) => ask(seat, { path, body }),
      close: () => undefined,
    };
    this.keeper = new KeyKeeper({
      ledger: world,
      signingStatus: this.status,
      identities: () => world.round().identities,
      secret: this.secret,
      peers: () => peers,
      files: new DealingFiles(this.folder),
      staggerSeconds: 5,
      bls: { ...blstBls, verify: (...given) => (this.verified++, blstBls.verify(...given)) },
      log: silentLogger,
    });
    this.startIssuer();
  }

  /** Restores the quotas. */
  startIssuer(): void {
    const { mesh } = this.#world;
    const options = attestingOptions(mesh, mesh.validator(this.seat));
    const issuer = new CredentialIssuer({ ...options, signingStatus: this.status, keeper: this.keeper });
    this.routes = credentialRoutes(this.keeper, issuer, this.status);
  }

  async answer(asked: Asked, caller: Caller = { kind: "anyone" }): Promise<Uint8Array> {
    if (!this.isUp) throw new Error("not reachable");
    const honest: Answer = (one) => answerBy(this.routes, one, caller, this.status.committee?.accounts);
    return this.lie === undefined ? honest(asked) : this.lie(asked, honest);
  }
}

export class CredentialMembers implements KeyLedger {
  readonly separator = seed("credentials");
  readonly mesh: TestMesh;
  readonly members: Member[] = [];
  /** The keys on the ledger. */
  readonly keys: (SignedKey & { readonly epoch: number })[] = [];
  epoch = 1;
  #time = 0;

  private constructor(mesh: TestMesh) {
    this.mesh = mesh;
  }

  static async of(mesh: TestMesh): Promise<CredentialMembers> {
    const world = new CredentialMembers(mesh);
    for (const validator of mesh.validators) {
      const member = new Member(world, validator.seat, await scratchFolder());
      world.members.push(member);
      member.start();
      validator.credentials = (call) => member.answer(call).catch(asResponse);
    }
    return world;
  }

  member(seat: number): Member {
    return this.members[seat - 1] as Member;
  }

  get committee() {
    const { n, keys, trust, validators } = this.mesh;
    const accounts = new Map(validators.map(({ seat, account }) => [seat, hexlify(account)]));
    const { generation } = trust;
    return { generation, epoch: this.epoch, quorum: quorumOf(n), keys: trust.keys, blsKey: keys.bls, accounts };
  }

  /** The round of the next key. */
  round(): KeyRound {
    const identities = this.members.map(({ secret }) => commit(g1, decodeScalar(g1, secret)));
    return { separator: this.separator, number: this.keys.length + 1, epoch: this.epoch, identities };
  }

  nextEpoch(): void {
    this.epoch++;
    for (const { status } of this.members) Object.assign(status, { committee: this.committee });
  }

  async newest(): Promise<NewestKey> {
    const { number = 0, epoch = 0, dealingsHash = new Uint8Array(32) } = this.keys.at(-1) ?? {};
    return { number, epoch, dealingsHash, periodSeconds: PERIOD_SECONDS };
  }

  async has(number: number): Promise<boolean> {
    return this.keys.length >= number;
  }

  /** Checks what the contract checks. */
  async set(signed: SignedKey): Promise<void> {
    const { number, key, dealingsHash, signature } = signed;
    const values = { number, epoch: this.epoch, keyHash: credentialKeyHash(decodeCredentialKey(key)), dealingsHash };
    const digest = statementDigest(this.separator, "CredentialKey", values);
    expect(number).to.equal(this.keys.length + 1);
    expect(blstBls.verify(this.mesh.trust.keys.bls, digest, signature)).to.equal(true);
    this.keys.push({ ...signed, epoch: this.epoch });
  }

  /** Lets the members that are up read blocks, one stagger apart; by default until the delays of all are over. */
  async run(blocks = this.members.length + 3): Promise<void> {
    for (let block = 0; block < blocks; block++) {
      const finalised = { timestamp: (this.#time += 5) } as FinalisedBlock;
      await Promise.all(this.members.filter(({ isUp }) => isUp).map(({ keeper }) => keeper.advance(finalised)));
    }
  }

  async close(): Promise<void> {
    await Promise.all(this.members.map(({ keeper }) => keeper.close()));
  }
}
