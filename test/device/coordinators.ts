/** Gives the validators of a `TestMesh` the real modules for renewals through one member. They call each other directly. */
import type { Exchange } from "../../src/base/net/server.js";
import { tlsIdentity } from "../../src/base/net/tls-identity.js";
import { TokenBuckets } from "../../src/base/net/token-buckets.js";
import { systemClock } from "../../src/base/runtime/clock.js";
import { silentLogger } from "../../src/base/runtime/log.js";
import { quorumOf } from "../../src/base/statements/quorum.js";
import { CA_PATH } from "../../src/ca/core/paths.js";
import type { DeviceSettings } from "../../src/ca/core/relayed-renewal.js";
import { IssuedStore } from "../../src/ca/node/issuing/issued-store.js";
import { IssuanceQueue } from "../../src/ca/node/issuing/queue.js";
import { certifierOf } from "../ca/node/issuing/certified-ledger.js";
import { relayedRoutes, relayedTopics } from "../../src/ca/node/issuing/coordinating.js";
import type { SmallDeviceOptions } from "../../src/ca/node/issuing/small-device-signer.js";
import { type MemberRouteOptions, memberRoutes } from "../../src/committee/node/member-routes.js";
import type { Caller, MemberHost, Peers } from "../../src/committee/node/published.js";
import { OneRound } from "../../src/committee/node/signing/one-round.js";
import { SignerScheduler } from "../../src/committee/node/signing/signer-scheduler.js";
import { Signer } from "../../src/committee/node/signing/signer.js";
import { scratchFolder } from "../base/runtime/scratch.js";
import { externalAad, meshId } from "../ca/core/fixtures.js";
import { type TestMesh, type Validator, checks, refused } from "./mesh-fixture.js";

export interface Coordinator {
  readonly issued: IssuedStore;
  readonly peers: Peers;
  /** The paths that other members have requested. */
  readonly calls: string[];
  readonly committee: { epoch: number };
  settings: DeviceSettings;
  call(path: string, body: Uint8Array, caller?: Caller): Promise<Uint8Array>;
}

/** Returns the members in the order of their seats. The caller closes their `issued`. */
export async function addCoordinators(mesh: TestMesh): Promise<Coordinator[]> {
  const accounts = new Map(mesh.validators.map(({ seat }) => [seat, `account ${seat}`]));
  const nowSeconds = (): number => Math.floor(mesh.clock.now() / 1000);

  async function start(validator: Validator): Promise<Coordinator> {
    const { seat } = validator;
    const { keys, trust } = mesh;
    const committee = {
      generation: 1,
      epoch: 1,
      quorum: quorumOf(mesh.n),
      keys: { ...trust.keys, verificationKeys: [] },
      accounts,
      edKey: keys.ed25519,
      blsKey: keys.bls,
    };
    const signer = new Signer({
      seat,
      shares: { g1: keys.blsShares.get(seat) as Uint8Array, ed25519: keys.edShares.get(seat) as Uint8Array },
      edKey: keys.ed25519,
      registrySeparator: new Uint8Array(32),
      identity: await tlsIdentity(validator.tlsKey.export({ format: "der", type: "pkcs8" })),
      bls: checks.bls,
      nowMilliseconds: () => Date.now(),
      assertCanSign: () => undefined,
    });
    const itself: Caller = { kind: "validator", account: `account ${seat}`, tlsKey: signer.tlsKey, by: "certificate" };
    const peers = {
      seats: [...accounts.keys()].filter((other) => other !== seat),
      async post(to, path, body) {
        const { coordinator, misbehaviour } = mesh.validator(to);
        if (coordinator === undefined) throw refused("malformed", "this version does not know the request");
        if (misbehaviour !== undefined) throw new Error("the member does not respond");
        const other = members[to - 1] as Coordinator;
        other.calls.push(path);
        return other.call(path, body, itself);
      },
    } satisfies Partial<Peers> as unknown as Peers;
    const certify = await certifierOf(mesh.trust.keys);
    const inOffice = () => ({
      committee,
      signer,
      projection: certify(mesh.projection()),
      finalised: { number: 1, timestamp: nowSeconds() },
    });
    const options = {
      context: { meshId, separators: { anchor: externalAad } },
      signingStatus: { inOffice, committee },
      issued: await IssuedStore.open(await scratchFolder()),
      inheritance: { learn: async () => undefined, recordReaches: Infinity },
      prover: {
        async prove(index: number) {
          if (mesh.revoked.has(index)) throw refused("revoked", "the device is revoked");
        },
      },
      checks,
      devices: new TokenBuckets({ perSecond: 1, burst: 16, now: () => 0 }),
      queue: new IssuanceQueue({ fleetOf: () => 1n }),
      nowSeconds,
      namingOf: (index: number) => mesh.namingOf?.(index),
      members: () => signing,
      settingsOf: async () => member.settings,
    } as unknown as SmallDeviceOptions;
    const combining = {
      committee,
      signer,
      peers,
      scheduler: new SignerScheduler(peers.seats, seat, () => 0),
      log: silentLogger,
    };
    const topics = relayedTopics(options);
    const signing = {
      ...combining,
      topics,
      oneRound: new OneRound({ ...combining, now: () => 0 }),
      clock: systemClock,
    };
    const host = { ...options, term: () => ({ office: { signing } }) } as unknown as MemberHost;
    const routes = [...relayedRoutes(options), ...memberRoutes(host, {} as MemberRouteOptions)];
    const member: Coordinator = {
      issued: options.issued,
      peers,
      calls: [],
      committee,
      settings: { issuer: "ed25519", names: [], rootSequence: undefined },
      async call(path, body, caller = { kind: "anyone" }) {
        const route = routes.find((one) => one.path === path);
        if (route === undefined) throw refused("not-found", `nothing is at ${path}`);
        return (await route.handle({ body } as Exchange, caller)).body;
      },
    };
    validator.coordinator = ({ body }) => member.call(CA_PATH.renew, body);
    return member;
  }

  const members = await Promise.all(mesh.validators.map(start));
  return members;
}
