/** A `RecordMesh` whose validators also hand over their serials, serve EST over TLS, and delete what has expired. */
import { join } from "node:path";

import type { Wallet } from "ethers";

import type { DeviceKey } from "../../../../src/base/encoding/cose-key.js";
import { fromHex0x } from "../../../../src/base/encoding/hex.js";
import { decodeX509Certificate } from "../../../../src/base/encoding/x509/x509.js";
import { TokenBuckets } from "../../../../src/base/net/token-buckets.js";
import { silentLogger } from "../../../../src/base/runtime/log.js";
import { createMetrics } from "../../../../src/base/runtime/metrics.js";
import { quorumOf } from "../../../../src/base/statements/quorum.js";
import { firstKeptPeriod } from "../../../../src/ca/core/issuance-rules.js";
import { CA_PATH } from "../../../../src/ca/core/paths.js";
import { memberCertificateToSign } from "../../../../src/ca/core/x509/x509-leaf.js";
import { neededAuthority } from "../../../../src/ca/node/issuing/authority.js";
import { Inheritance } from "../../../../src/ca/node/issuing/inheritance.js";
import { signedRoute } from "../../../../src/ca/node/issuing/late-repeats.js";
import { recordRoute } from "../../../../src/ca/node/record/routes.js";
import { FROST_KIND } from "../../../../src/committee/core/member-messages.js";
import type { CalledRoute, FrostTopic } from "../../../../src/committee/node/published.js";
import { FleetRecord } from "../../../../src/fleet/fleet-record.js";
import type { Office } from "../../../../src/ledger/projection.js";
import { UNHURRIED } from "../../../base/net/unhurried.js";
import { scratchFolder } from "../../../base/runtime/scratch.js";
import { context, estWorld } from "../../../est/node/est-world.js";
import { memberFields, meshId } from "../../core/fixtures.js";
import { certified } from "../four-members.js";
import { until } from "../record/record-mesh.js";
import { type BasicParts, type FurtherParts, RecordMesh, accountOf, holder } from "../replication/record-mesh.js";
import { DAY, ModelLedger } from "./ledger.js";

export const QUORUM = quorumOf(4);

export class IssuingMesh extends RecordMesh {
  readonly ledger = new ModelLedger(this.world);
  /** The replicated stores of each validator. */
  readonly #inheritances = new Map<number, Inheritance>();
  #since = 0;
  #serverCertificate: { readonly encoded: Uint8Array; readonly renewAt: number } | undefined;
  readonly #presented = new WeakMap<object, Uint8Array>();

  static async create(): Promise<IssuingMesh> {
    return new IssuingMesh(await estWorld([holder]), await scratchFolder());
  }

  protected override furtherParts(number: number, { issued, connect }: BasicParts): FurtherParts {
    const common = { ...this.world.issuing, issued, account: accountOf(number), clock: this.clock, log: silentLogger };
    const [path, timeOf] = [join(this.pathOf(number), "inherited"), async (block: number) => this.ledger.timeOf(block)];
    const inheritance = new Inheritance({ ...common, connect, timeOf, path, certificateMilliseconds: () => 0 });
    this.#inheritances.set(number, inheritance);
    const handover: CalledRoute = {
      method: "POST",
      path: CA_PATH.records,
      // Calls in this mesh have no caller, and only members read the records.
      handle: ({ body }) => ({ body: inheritance.answerRange(body, accountOf(this.committee[0] as number)) }),
    };
    const record = recordRoute({ ...common, inheritance, separator: context.separators.fleets });
    return {
      issuing: { inheritance, devices: new TokenBuckets({ perSecond: 1, burst: 16 }) },
      routes: [handover, record, signedRoute(issued)],
    };
  }

  override async rotate(committee: readonly number[]): Promise<void> {
    this.#since = this.world.now;
    await super.rotate(committee);
    await this.stop(...[...this.running.keys()].filter((number) => !committee.includes(number)));
  }

  /** Returns when the validators have completed their handovers. */
  override async follow(...numbers: readonly number[]): Promise<void> {
    const { projection, committee } = this.world.signingStatus.inOffice();
    const office = projection.office as Office;
    Object.assign(committee, { epoch: Number(office.epoch) });
    await super.follow(...numbers);
    const before = projection.takeoverOf(office)?.before;
    const begun = numbers.map(async (number) => {
      const { hasSeat, routes, est } = this.at(number);
      // The members share one TLS key here, but the last one must not be able to use handshakes with the others.
      const topic: FrostTopic = (order) =>
        est.topic(order.seat === QUORUM.n ? { ...order, tlsKey: new Uint8Array(91) } : order);
      Object.assign(this.seats[this.committee.indexOf(number)] ?? {}, { routes, topics: { [FROST_KIND.est]: topic } });
      await this.#inheritances
        .get(number)
        ?.begin(office, before && { office: before, isDisputed: false }, this.#since, hasSeat);
    });
    await Promise.all(begun);
    await until(() => numbers.every((number) => this.#inheritances.get(number)?.isPending === false));
    while (!this.committee.every((number) => this.at(number).isReady)) await this.pass(1);
  }

  override async stop(...numbers: readonly number[]): Promise<void> {
    for (const number of numbers) this.#inheritances.get(number)?.close();
    await super.stop(...numbers);
  }

  /** Lets time pass, and does what a daemon does after a block. */
  async advance(seconds: number): Promise<void> {
    await this.pass(seconds);
    this.ledger.mine();
    const { now } = this.world;
    for (const { issued, replication } of this.running.values()) {
      replication.sweep(now);
      await issued.forgetBefore(firstKeptPeriod(now, DAY));
      await issued.tidy(now, { meshId, periodSeconds: DAY });
      await replication.idle();
    }
  }

  /** Returns the port of a member's EST server, which presents a current certificate of the committee. */
  async portOf(number: number): Promise<number> {
    const [{ est }, { identity }] = [this.at(number), this.world];
    const quiet = { log: silentLogger, explain: () => undefined, limits: UNHURRIED };
    const server =
      est.server ?? (await est.listen({ listen: "127.0.0.1:0", identity, metrics: createMetrics(false), ...quiet }));
    const certificate = await this.#certificateOfServers();
    if (this.#presented.get(server) !== certificate) est.renew({ key: identity.key, chain: [certificate] });
    this.#presented.set(server, certificate);
    return server.port;
  }

  async #certificateOfServers(): Promise<Uint8Array> {
    const { now, identity } = this.world;
    if (this.#serverCertificate === undefined || this.#serverCertificate.renewAt <= now) {
      const key = decodeX509Certificate(identity.certificate, "identity").key as DeviceKey;
      const { authority } = neededAuthority(this.ledger.projection, 1);
      const toSign = memberCertificateToSign(memberFields({ key, notBefore: now, expires: now + DAY }), authority);
      this.#serverCertificate = { encoded: await certified(this.world, toSign), renewAt: now + DAY / 2 };
    }
    return this.#serverCertificate.encoded;
  }

  /** Returns the reader from which a registrar's reports are made. */
  recordOf(wallet: Wallet, fleetId: number): FleetRecord {
    const validators = {
      quorum: QUORUM,
      members: this.committee.map((number) => ({ account: fromHex0x(accountOf(number)), number, endpoint: "here" })),
      client: ({ number }: { number: number }) => ({
        request: async ({ path, body }: { path: string; body: Uint8Array }) => ({
          body: await this.at(number).request(path, body),
        }),
      }),
      close: () => undefined,
    };
    const ledger = { separator: () => context.separators.fleets };
    return new FleetRecord({ ledger, wallet, fleetId, clock: this.clock, connect: async () => validators } as never);
  }
}
