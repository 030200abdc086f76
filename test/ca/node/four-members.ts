/** Four members with the keys and the ledger of an `EstWorld`, which call each other's routes and topics directly. */
import { blstBls } from "../../../src/base/runtime/blst.js";
import type { Exchange } from "../../../src/base/net/server.js";
import { systemClock } from "../../../src/base/runtime/clock.js";
import { silentLogger } from "../../../src/base/runtime/log.js";
import { SwarmkeepError } from "../../../src/base/statements/errors.js";
import { signedBySwarm } from "../../../src/ca/core/x509/x509-authority.js";
import {
  PATH,
  decodeFrostSignRequest,
  encodeCommitmentAnswer,
  encodeShareAnswer,
} from "../../../src/committee/core/api.js";
import { decodeFrostBatch, encodeBatchAnswer } from "../../../src/committee/core/frost-batch.js";
import { FROST_KIND, decodeFrostCommitRequest } from "../../../src/committee/core/member-messages.js";
import {
  type CalledRoute,
  type Caller,
  type FrostSigning,
  type FrostTopics,
  type Peers,
  signByCommittee,
} from "../../../src/committee/node/published.js";
import { OneRound } from "../../../src/committee/node/signing/one-round.js";
import { SignerScheduler } from "../../../src/committee/node/signing/signer-scheduler.js";
import { answerBatch, commitTo } from "../../../src/committee/node/signing/frost-signing.js";
import { Signer } from "../../../src/committee/node/signing/signer.js";
import { sharedKeys } from "../../custody/core/shared-key-fixture.js";
import { type EstWorld, context } from "../../est/node/est-world.js";

export interface TestMember extends FrostSigning {
  topics: FrostTopics;
  routes: CalledRoute[];
  isAway: boolean;
  /** A path for which it gets no requests. */
  loses?: string | undefined;
  /** A path for which it answers 404. */
  lacks?: string | undefined;
  onCall?: (path: string) => void;
}

const SEATS = [1, 2, 3, 4];
const failure = (kind: "network" | "usage", code: string): SwarmkeepError =>
  new SwarmkeepError(code, { kind, code, advice: "Try another." });

/** Calls a route as another validator. */
export async function callRoute(
  routes: readonly CalledRoute[],
  method: string,
  target: string,
  body?: Uint8Array,
): Promise<Uint8Array> {
  const { pathname, searchParams } = new URL(target, "https://member");
  for (const route of routes.filter((one) => one.method === method)) {
    const found = new RegExp(`^${route.path.replace(/:(\w+)/, "(?<$1>[^/]+)")}$`).exec(pathname);
    if (found === null) continue;
    const exchange = {
      body,
      query: new Map(searchParams),
      parameters: found.groups ?? {},
      peer: { address: "127.0.0.1" },
    };
    return (await route.handle(exchange as unknown as Exchange, { kind: "validator" } as Caller)).body;
  }
  throw failure("usage", "not-found");
}

export function fourMembers(world: EstWorld): TestMember[] {
  const keys = sharedKeys(4, "est world");
  async function call(seat: number, method: string, target: string, body: Uint8Array): Promise<Uint8Array> {
    const { signer, topics, routes, isAway, loses, lacks, onCall } = members[seat - 1] as TestMember;
    onCall?.(target);
    if (isAway || loses === target) throw failure("network", "connection-refused");
    if (lacks === target) throw failure("usage", "not-found");
    if (target === PATH.frostBatch) {
      return encodeBatchAnswer(await answerBatch(signer, topics, { ...decodeFrostBatch(body), tlsKey: signer.tlsKey }));
    }
    if (target === PATH.frostCommit) {
      const order = decodeFrostCommitRequest(body);
      return encodeCommitmentAnswer(await commitTo(signer, topics, { ...order, tlsKey: signer.tlsKey }));
    }
    if (target === PATH.frostSign) {
      const { session, commitments } = decodeFrostSignRequest(body);
      return encodeShareAnswer(await signer.share(session, commitments));
    }
    return callRoute(routes, method, target, body);
  }
  const members = SEATS.map((seat): TestMember => {
    const peers: Peers = {
      seats: SEATS.filter((other) => other !== seat),
      post: (other, path, body) => call(other, "POST", path, body),
      get: (other, path) => call(other, "GET", path, new Uint8Array()),
      close: () => undefined,
    };
    const signer = new Signer({
      seat,
      shares: { g1: keys.blsShares.get(seat) as Uint8Array, ed25519: keys.edShares.get(seat) as Uint8Array },
      edKey: keys.ed25519,
      registrySeparator: context.separators.registry,
      identity: world.identity,
      bls: blstBls,
      nowMilliseconds: () => Date.now(),
      assertCanSign: () => undefined,
    });
    const { committee } = world.signingStatus.inOffice();
    const fixed = { committee, signer, peers, clock: systemClock, log: silentLogger };
    return { ...fixed, topics: {}, routes: [], isAway: false };
  });
  return members;
}

/** Lets a member sign in one round while it is busy, as in a daemon. @param now milliseconds */
export function signInOneRound(member: TestMember, now: () => number): void {
  const scheduler = new SignerScheduler(member.peers.seats, member.signer.seat, now);
  Object.assign(member, { scheduler, oneRound: new OneRound({ ...member, scheduler, now }) });
}

/** Returns a certificate under the world's group key, without any check. */
export async function certified(world: EstWorld, tbs: Uint8Array): Promise<Uint8Array> {
  const members = fourMembers(world);
  for (const member of members) member.topics = { [FROST_KIND.est]: () => ({ message: tbs }) };
  const order = { kind: FROST_KIND.est, number: 0, request: undefined };
  const { signature } = await signByCommittee(members[0] as TestMember, order, new AbortController().signal);
  return signedBySwarm(tbs, signature);
}
