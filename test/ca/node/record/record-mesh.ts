/** Validators in one process with their real records, handover and registrar's route, and a ledger that a test moves. */
import { join } from "node:path";

import { bls12_381 } from "@noble/curves/bls12-381.js";
import { Wallet, id } from "ethers";

import { fromHex0x } from "../../../../src/base/encoding/hex.js";
import type { Office, Projection } from "../../../../src/ledger/projection.js";
import { RemoteError, retryAfterOf, statusOf } from "../../../../src/base/net/error-body.js";
import type { Exchange } from "../../../../src/base/net/server.js";
import { type Clock, FakeClock, seconds, systemClock } from "../../../../src/base/runtime/clock.js";
import { silentLogger } from "../../../../src/base/runtime/log.js";
import { KEY_TYPE } from "../../../../src/base/statements/cose.js";
import { SwarmkeepError } from "../../../../src/base/statements/errors.js";
import { quorumOf } from "../../../../src/base/statements/quorum.js";
import { FleetRecord } from "../../../../src/fleet/fleet-record.js";
import { certificateSerial } from "../../../../src/ca/core/certificate.js";
import { CA_PATH } from "../../../../src/ca/core/paths.js";
import { openOrReplaceStore } from "../../../../src/ca/node/issuing/damaged-store.js";
import { Inheritance } from "../../../../src/ca/node/issuing/inheritance.js";
import { FORM, type IssuedStore } from "../../../../src/ca/node/issuing/issued-store.js";
import type { CertificateFacts } from "../../../../src/ca/node/record/certificate-log.js";
import { recordRoute } from "../../../../src/ca/node/record/routes.js";
import type { MeshLedger } from "../../../../src/committee/client/ledger.js";
import type { Validators } from "../../../../src/ca/client/swarm-signature.js";
import type { Peers } from "../../../../src/committee/node/published.js";
import { SigningStatus } from "../../../../src/committee/node/signing-status.js";
import { closedLater, scratchFolder } from "../../../base/runtime/scratch.js";
import { address } from "../../../committee/node/addresses.js";

const { x, y } = bls12_381.G1.Point.BASE.toAffine();
/** A public key as the ledger has it (EIP-2537). */
const BLS_KEY = { xHi: x >> 256n, xLo: BigInt.asUintN(256, x), yHi: y >> 256n, yLo: BigInt.asUintN(256, y) };

export const PERIOD_SECONDS = 3_600;
export const PHASE_SECONDS = 1_000_000;
export const NOW = 1_900_000_000;
export const PERIOD = Math.floor(NOW / PERIOD_SECONDS);
export const RULES = { meshId: new Uint8Array(32).fill(3), periodSeconds: PERIOD_SECONDS };
export const [REGISTRAR, RIVAL] = [new Wallet(id("registrar")), new Wallet(id("rival"))];
const SEPARATOR = new Uint8Array(32).fill(4);
export const POLICY = { quota: 2n, maximumLifetime: 43_200n };
/** Fleet 1 has the devices 0 to 255 and 512 to 99,999; fleet 2 those between. */
const FLEETS = new Map([
  [
    1n,
    {
      registrar: REGISTRAR.address,
      policy: POLICY,
      batches: [
        { base: 0n, count: 256n },
        { base: 512n, count: 99_488n },
      ],
    },
  ],
  [2n, { registrar: RIVAL.address, policy: POLICY, batches: [{ base: 256n, count: 256n }] }],
]);

type Answering = (path: string, body: Uint8Array, reader: string) => Promise<Uint8Array>;

export interface Member {
  readonly account: string;
  readonly folder: string;
  readonly issued: IssuedStore;
  readonly inheritance: Inheritance;
  readonly status: SigningStatus;
  /** Replaced to make the member fail, hang or lie. */
  answer: Answering;
}

export const down: Answering = async () => {
  throw new SwarmkeepError("the connection was refused", { kind: "network", code: "down", advice: "Try another one." });
};

export const notFound = (): RemoteError =>
  new RemoteError("there is no such route", {
    status: 404,
    kind: "usage",
    code: "not-found",
    advice: "Check the path.",
  });

export async function until(isDone: () => boolean): Promise<void> {
  while (!isDone()) await systemClock.sleep(2);
}

export function factsOf(
  index: number,
  k: number,
  notBefore = NOW + k,
  way: CertificateFacts["way"] = "own",
): CertificateFacts {
  const serial = certificateSerial({ ...RULES, index, period: Math.floor(notBefore / PERIOD_SECONDS), k });
  const key = { type: KEY_TYPE.ed25519, bytes: new Uint8Array(32).fill(index % 256) };
  return { way, serial, key, notBefore, expires: notBefore + 43_200 };
}

export class RecordMesh {
  /** Deadlines pass only when a test advances it. */
  readonly time = new FakeClock(1000 * NOW);
  readonly clock: Clock = {
    now: () => this.time.now(),
    sleep: (milliseconds, signal) =>
      milliseconds > 1_000 ? this.time.sleep(milliseconds, signal) : systemClock.sleep(2, signal),
  };
  readonly #members = new Map<number, Member>();
  readonly #offices: { readonly office: Office; readonly time: number }[] = [];
  /** Numbers of the ceremonies that were recoveries. */
  readonly recoveries = new Set<bigint>();
  /** Fleets that a move has not copied. */
  readonly uncopied: NonNullable<ReturnType<typeof FLEETS.get>>[] = [];
  /** The generation of the next committee's keys. */
  generation = 1n;
  /** The times of re-keys, by the new generation. */
  readonly successions = new Map<bigint, { readonly since: bigint }>();
  certificateMilliseconds = 0;
  readonly parameters = {
    certificatePeriodSeconds: BigInt(PERIOD_SECONDS),
    phaseSeconds: BigInt(PHASE_SECONDS),
    epochSeconds: 0n,
  };
  readonly rotation: { endedEpoch?: bigint } = {};
  readonly #projection = {
    rotation: this.rotation,
    recoveries: this.recoveries,
    successions: this.successions,
    generation: () => ({ blsKey: BLS_KEY, edKey: "0x" }),
    genesis: { parameters: this.parameters },
    fleets: FLEETS,
    uncopiedFleets: () => this.uncopied,
    fleetsWithUncopied: () => [...FLEETS.values(), ...this.uncopied],
    members: () => [...this.#members.values()],
    office: undefined as Office | undefined,
    takeoverOf: (one: Office) => ({
      before: this.#offices[Number(one.ceremony) - 2]?.office,
      blockNumber: Number(one.ceremony),
    }),
  };

  /** Starts validators 1 to `count`, with the first four in office. */
  static async found(count = 4): Promise<RecordMesh> {
    const mesh = new RecordMesh();
    for (let number = 1; number <= count; number++) await mesh.#start(number, await scratchFolder());
    await mesh.rotate([1, 2, 3, 4]);
    return mesh;
  }

  at(number: number): Member {
    return this.#members.get(number) as Member;
  }

  async #start(number: number, folder: string): Promise<void> {
    const account = address(number);
    const status = new SigningStatus(this.#projection as unknown as Projection);
    Object.assign(status, { doubts: () => undefined, silence: undefined, finalised: { number: 1, timestamp: NOW } });
    const issued = await openOrReplaceStore(folder, silentLogger);
    const common = { signingStatus: status, issued, account, clock: this.clock, log: silentLogger };
    const connect = (accounts: ReadonlyMap<number, string>) =>
      ({
        post: (seat: number, path: string, body: Uint8Array) =>
          this.#call(accounts.get(seat) as string, path, body, account),
        close: () => undefined,
      }) as unknown as Peers;
    const timeOf = async (block: number) => this.#offices[block - 1]?.time as number;
    const inheritance = new Inheritance({
      ...common,
      ...RULES,
      connect,
      timeOf,
      path: join(folder, "inherited"),
      certificateMilliseconds: () => this.certificateMilliseconds,
    });
    closedLater({ close: async () => (inheritance.close(), issued.close()) });
    const route = recordRoute({ ...common, inheritance, separator: SEPARATOR, nowSeconds: () => seconds(this.clock) });
    const answer: Answering = async (path, body, reader) => {
      if (path === CA_PATH.records) return inheritance.answerRange(body, reader);
      return (await route.handle({ body, peer: { address: "127.0.0.1" } } as Exchange, { kind: "anyone" })).body;
    };
    this.#members.set(number, { account, folder, issued, inheritance, status, answer });
  }

  async #call(account: string, path: string, body: Uint8Array, reader: string): Promise<Uint8Array> {
    const member = [...this.#members.values()].find((one) => one.account === account) as Member;
    return member.answer(path, body, reader).catch((error: unknown) => {
      if (!(error instanceof SwarmkeepError) || error.code === "down") throw error;
      const { message, kind, code, advice } = error;
      throw new RemoteError(message, {
        status: statusOf(error),
        kind,
        code,
        advice,
        retryAfter: retryAfterOf(error) ?? 1,
      });
    });
  }

  /** @param meanwhile changes the path of its database while it is stopped */
  async restart(number: number, meanwhile?: (database: string) => Promise<void>): Promise<void> {
    const { inheritance, issued, folder } = this.at(number);
    inheritance.close();
    await issued.close();
    await meanwhile?.(join(folder, "issued", "issued.sqlite"));
    await this.#start(number, folder);
    await this.#begin(this.at(number));
  }

  /** Puts a committee into office. @param idle members that take over nothing in this term */
  async rotate(numbers: readonly number[], idle: readonly number[] = []): Promise<void> {
    const ceremony = BigInt(this.#offices.length + 1);
    const committee = numbers.map((number) => address(number));
    const office = { generation: this.generation, epoch: ceremony, ceremony, committee } as unknown as Office;
    this.#offices.push({ office, time: seconds(this.clock) });
    this.#projection.office = office;
    for (const [number, member] of this.#members) await this.#begin(member, idle.includes(number));
  }

  async #begin({ account, status, inheritance }: Member, isIdle = false): Promise<void> {
    const [now, before] = [this.#offices.at(-1), this.#offices.at(-2)];
    if (now === undefined) return;
    const holdsSeat = now.office.committee.includes(account);
    await inheritance.begin(
      now.office,
      before && { office: before.office, isDisputed: status.isDisputed },
      now.time,
      holdsSeat && !isIdle,
    );
    Object.assign(status, { committee: { epoch: Number(now.office.epoch) }, signer: holdsSeat ? {} : undefined });
  }

  /** Lets time pass in steps until `isDone`. Each step wakes a waiting task once, however long it is. */
  async passUntil(milliseconds: number, isDone: () => boolean): Promise<void> {
    for (await this.clock.sleep(1); !isDone(); await this.clock.sleep(1)) {
      this.time.set(this.time.now() + milliseconds);
      await this.time.advance(0);
    }
  }

  /** Waits until members have taken over everything. @param hurries lets each grace pass, for members that never answer */
  async settled(numbers: readonly number[], hurries = false): Promise<void> {
    while (!numbers.every((number) => !this.at(number).inheritance.isPending)) {
      await systemClock.sleep(2);
      if (hurries) await this.time.advance(1_000);
    }
  }

  /** Has members record a certificate, as its signers do. */
  async sign(numbers: readonly number[], index: number, k = 0, facts = factsOf(index, k)): Promise<void> {
    const serial = { index, period: Math.floor(facts.notBefore / PERIOD_SECONDS), k };
    await Promise.all(numbers.map((number) => this.at(number).issued.claim(serial, facts.serial, FORM.compact, facts)));
  }

  record(wallet = REGISTRAR, fleetId = 1): FleetRecord {
    const connect = async () => {
      const committee = this.#projection.office?.committee ?? [];
      return {
        quorum: quorumOf(committee.length),
        members: committee.map((account) => ({ account: fromHex0x(account), name: account, endpoint: "here" })),
        client: ({ name }: { name: string }) => ({
          request: async ({ path, body }: { path: string; body: Uint8Array }) => ({
            body: await this.#call(name, path, body, ""),
          }),
        }),
        close: () => undefined,
      } as unknown as Validators;
    };
    const ledger = { separator: () => SEPARATOR } as unknown as MeshLedger;
    return new FleetRecord({ ledger, wallet, fleetId, clock: this.clock, connect });
  }
}
