/** Four members with the real modules for small devices, periods and lifetimes of a day, and a quota of 4. */
import { join } from "node:path";

import { decodeError, encodeError, statusOf } from "../../../../src/base/net/error-body.js";
import type { Exchange } from "../../../../src/base/net/server.js";
import { generateTlsKey, tlsIdentity } from "../../../../src/base/net/tls-identity.js";
import { TokenBuckets } from "../../../../src/base/net/token-buckets.js";
import { blstBls } from "../../../../src/base/runtime/blst.js";
import { systemClock } from "../../../../src/base/runtime/clock.js";
import { openDataFolder } from "../../../../src/base/runtime/data-folder.js";
import { silentLogger } from "../../../../src/base/runtime/log.js";
import { JOIN_METHOD } from "../../../../src/base/statements/cose.js";
import { SwarmkeepError } from "../../../../src/base/statements/errors.js";
import { firstKeptPeriod } from "../../../../src/ca/core/issuance-rules.js";
import { agentIssuing } from "../../../../src/ca/node/device-routes.js";
import { issue } from "../../../../src/ca/node/issuing/agent-requests.js";
import { relayedRoutes, relayedTopics } from "../../../../src/ca/node/issuing/coordinating.js";
import { IssuedStore } from "../../../../src/ca/node/issuing/issued-store.js";
import { signedRoute } from "../../../../src/ca/node/issuing/late-repeats.js";
import { ALL_DEVICES } from "../../../../src/ca/node/record/entry-table.js";
import type { TableStore } from "../../../../src/ca/node/replication/table-store.js";
import { confirmedCertificates, confirmedClaims, countsOf } from "../../../../src/ca/record/merging.js";
import { memberRoutes } from "../../../../src/committee/node/member-routes.js";
import type { Caller, CalledRoute, FrostSigning } from "../../../../src/committee/node/published.js";
import { Signer } from "../../../../src/committee/node/signing/signer.js";
import { EstService } from "../../../../src/est/node/service.js";
import { scratchFolder } from "../../../base/runtime/scratch.js";
import { sharedKeys } from "../../../custody/core/shared-key-fixture.js";
import { type EstWorld, context, estWorld } from "../../../est/node/est-world.js";
import { takeOffice } from "../../../est/node/tightening.js";
import { type Holder, NOW } from "../../core/fixtures.js";
import { withoutHandover } from "../replication/without-handover.js";

export const DAY = 86_400;
export const SEATS = [1, 2, 3, 4];
export const keys = sharedKeys(4, "est world");
/** An hour after the beginning of a period. */
const START = NOW - (NOW % DAY) + DAY + 3_600;

const accountOf = (seat: number): string => `0x${String(seat).repeat(40)}`;

/** A request between members. */
export interface Call {
  readonly from: number;
  readonly to: number;
  readonly path: string;
  readonly body: Uint8Array;
  /** Returns the honest answer. */
  answer(): Promise<Uint8Array>;
}

const USE_KINDS = ["code-uses", "signed-uses"] as const;
type UseKind = (typeof USE_KINDS)[number];
type PublishedUse = readonly [UseKind, Uint8Array];

export interface Member {
  readonly issued: IssuedStore;
  readonly est: EstService;
  readonly uses: Readonly<Record<UseKind, TableStore<unknown>>>;
  /** The uses of codes that it has recorded itself. */
  readonly published: readonly PublishedUse[];
  readonly signing: FrostSigning;
  /** Calls a route. Errors are encoded and decoded as in HTTP. */
  call(path: string, body: Uint8Array, caller?: Caller): Promise<Uint8Array>;
  /** Answers a request on the direct route, over a connection with this channel binding. */
  issue(body: Uint8Array, binding: Uint8Array): Promise<Uint8Array>;
  close(): Promise<void>;
}

export class SmallMesh {
  readonly world: EstWorld;
  readonly hints = { issuer: "ed25519", sequence: undefined as number | undefined };
  /** The devices for which a coordinator has taken a request off its address's limit. */
  readonly counted: string[] = [];
  members: Member[] = [];
  /** Aborting it makes the clients of the requests in progress leave. */
  connection = new AbortController();
  network = (call: Call): Promise<Uint8Array> => call.answer();
  readonly #uses: PublishedUse[] = [];
  #term = 0;

  private constructor(world: EstWorld) {
    this.world = world;
  }

  /** @param holders the listed keys of the fleet's devices */
  static async found(holders: readonly Holder[]): Promise<SmallMesh> {
    const mesh = new SmallMesh(await estWorld(holders));
    const { projection, committee } = mesh.world.signingStatus.inOffice();
    takeOffice(mesh.world);
    Object.assign(projection.genesis?.parameters ?? {}, { certificatePeriodSeconds: BigInt(DAY) });
    const policy = { maximumLifetime: BigInt(DAY), quota: 4n, joinMethods: BigInt(JOIN_METHOD.identityKey) };
    Object.assign(projection.fleets.get(1n)?.policy ?? {}, policy);
    Object.assign(committee, { blsKey: keys.bls, accounts: new Map(SEATS.map((seat) => [seat, accountOf(seat)])) });
    await mesh.pass(START - NOW);
    await mesh.replaceMembers();
    return mesh;
  }

  at(seat: number): Member {
    return this.members[seat - 1] as Member;
  }

  /** Moves the clock and the ledger's time, and ends earlier periods. */
  async pass(seconds: number): Promise<void> {
    const now = (this.world.now += seconds);
    Object.assign(this.world.signingStatus, { finalised: { number: 1, timestamp: now } });
    for (const { issued } of this.members) await issued.forgetBefore(firstKeptPeriod(now, DAY));
  }

  /**
   * Replaces all members. The new ones get the claims and certificates by the rules of a handover, and the given codes
   * with their uses.
   * @param silent the seats that report nothing
   */
  async replaceMembers(codes: readonly Uint8Array[] = [], silent: readonly number[] = []): Promise<void> {
    const reporting = this.members.filter((_, i) => !silent.includes(i + 1));
    const claims = reporting.map(({ issued }) => issued.page(ALL_DEVICES, 0));
    const counts = countsOf(
      reporting.map(({ issued }) => issued.certificates.page(ALL_DEVICES, 0)),
      1,
    );
    this.#uses.push(...reporting.flatMap((member) => member.published));
    for (const member of this.members) await member.close();
    this.#term++;
    this.members = await Promise.all(SEATS.map((seat) => this.#open(seat)));
    for (const member of this.members) {
      await member.issued.inherit(confirmedClaims(claims, { n: 4, f: 1 }));
      await member.issued.certificates.takeOver(confirmedCertificates(counts, 1), (one) => (counts.get(one) ?? 0) >= 3);
      for (const message of codes) await member.est.codes.take(message);
      for (const [kind, use] of this.#uses) await member.uses[kind].merge([use], this.world.now);
    }
  }

  async #open(seat: number): Promise<Member> {
    const { world, hints } = this;
    const folder = await openDataFolder(join(await scratchFolder(), "validator"), "validator");
    const issued = await IssuedStore.open(await folder.folder("issued"));
    const signer = new Signer({
      seat,
      shares: { g1: keys.blsShares.get(seat) as Uint8Array, ed25519: keys.edShares.get(seat) as Uint8Array },
      edKey: keys.ed25519,
      registrySeparator: context.separators.registry,
      identity: await tlsIdentity(await generateTlsKey()),
      bls: blstBls,
      nowMilliseconds: () => Date.now(),
      assertCanSign: () => undefined,
    });
    const { committee, projection } = world.signingStatus.inOffice();
    const stores: TableStore<unknown>[] = [];
    const issuing = {
      ...world.issuing,
      signingStatus: { committee, projection, inOffice: () => ({ ...world.signingStatus.inOffice(), signer }) },
      issued,
      inheritance: Object.assign(world.coverage, { learn: async () => undefined }),
      replication: { ...withoutHandover(), term: this.#term, add: (...added: never[]) => stores.push(...added) },
      devices: new TokenBuckets({ perSecond: 1, burst: 16, now: () => 1_000 * world.now }),
    };
    const est = await EstService.open({
      ...issuing,
      coverage: world.coverage,
      folder,
      office: () => ({ signing }),
    } as never);
    const host = {
      ...issuing,
      issuing,
      bls: blstBls,
      term: () => ({ office: { signing }, expectOffice: () => ({ signing }) }),
    };
    const options = agentIssuing(
      host as never,
      {
        naming: est.naming,
        firstBootCodes: est.firstBoot,
        fleetIssuers: { ofDevice: () => hints },
        roots: { signed: hints },
      } as never,
    );
    const itself: Caller = { kind: "validator", account: accountOf(seat), tlsKey: signer.tlsKey, by: "certificate" };
    const post = (to: number, path: string, body: Uint8Array = new Uint8Array()): Promise<Uint8Array> =>
      this.network({ from: seat, to, path, body, answer: () => this.at(to).call(path, body, itself) });
    const signing: FrostSigning = {
      committee,
      signer,
      peers: { seats: SEATS.filter((other) => other !== seat), post, get: (to, path) => post(to, path), close() {} },
      topics: relayedTopics(options),
      clock: systemClock,
      log: silentLogger,
    };
    const routes = [...relayedRoutes(options), ...memberRoutes(host as never, {} as never), signedRoute(issued)];
    const published: PublishedUse[] = [];
    const uses = Object.fromEntries(stores.map((store) => [store.kind.name, store])) as Member["uses"];
    for (const kind of USE_KINDS) {
      const put = uses[kind].put.bind(uses[kind]);
      uses[kind].put = (records) => (published.push(...records.map((one) => [kind, one] as const)), put(records));
    }
    const signalOf = (): AbortSignal => this.connection.signal;
    const countFor = (name: string): void => void this.counted.push(name);
    return {
      issued,
      est,
      uses,
      published,
      signing,
      async call(path, body, caller = { kind: "anyone" }) {
        const route = routes.find((one) => one.path === path) as CalledRoute;
        try {
          return (await route.handle({ body, countFor, signal: signalOf() } as Exchange, caller)).body;
        } catch (error) {
          throw error instanceof SwarmkeepError ? decodeError(statusOf(error), undefined, encodeError(error)) : error;
        }
      },
      issue: (body, binding) => issue(options, body, { binding, device: undefined }),
      async close() {
        for (const part of [est, issued, folder]) await part.close();
      },
    };
  }

  async close(): Promise<void> {
    for (const member of this.members) await member.close();
    await this.world.close();
  }
}
