/** HTTP routes at which a member gives a device its joint shard, and certifies its key (docs/protocol/joint-shards.md). */
import { equalBytes } from "../../base/crypto/bytes.js";
import { encodeCbor } from "../../base/encoding/cbor.js";
import { indexParameter } from "../../base/net/parameters.js";
import { expectToken, overloaded } from "../../base/net/server-errors.js";
import type { Answer, Exchange, Peer } from "../../base/net/server.js";
import { TokenBuckets } from "../../base/net/token-buckets.js";
import type { Metrics } from "../../base/runtime/metrics.js";
import { FairQueue } from "../../base/runtime/work-queue.js";
import { type SwarmkeepError, refused } from "../../base/statements/errors.js";
import type { RefusalLog } from "../../ca/node/published.js";
import { encodePartialAnswer } from "../../committee/core/api.js";
import {
  type CalledRoute,
  type CallerOptions,
  expectCertifiedDevice,
  expectRecentRevocations,
} from "../../committee/node/published.js";
import {
  type JointEntry,
  decodeJointEntryPayload,
  jointClaims,
  jointEntryPayload,
  jointEntryToSign,
} from "../core/joint/entry.js";
import { JOINT_REFUSAL, REQUEST_NUMBER, decodeJointShardRequest, encodeJointShard } from "../core/joint/messages.js";
import { jointName } from "../core/joint/name.js";
import { type JointTerms, encodeJointTerms } from "../core/joint/terms.js";
import { SHARD_PATH } from "../core/paths.js";
import { type AskingDevice, type MapProofOptions, namedDevice, proveVersions } from "./current-version.js";
import { differs, expectCurrentTurn, jointTermsFor } from "./joint-terms.js";
import type { JointTurns } from "./joint-turns.js";
import { signedBy } from "./signed-request.js";

export interface JointOptions extends MapProofOptions {
  readonly calling: CallerOptions;
  readonly turns: Pick<JointTurns, "claim">;
  readonly refusals: Pick<RefusalLog, "note">;
  readonly metrics: Pick<Metrics, "counter">;
}

/** Rate limit for the signed requests of one device. A key takes two. */
const DEVICE_RATE = { perSecond: 2, burst: 64, maximumKeys: 32_768 } as const;
/** Limits for the signed requests of all devices, which leave most of the server's request slots to other routes. */
const QUEUE = { atOnce: 8, waiting: 56, retrySeconds: 2 } as const;

/** Answers an authenticated request. */
type Serve = (
  options: JointOptions,
  request: Uint8Array,
  device: AskingDevice,
  terms: JointTerms,
  query: Exchange["query"],
) => Promise<Uint8Array> | Uint8Array;

export function jointRoutes(options: JointOptions): CalledRoute[] {
  const { calling, signingStatus, metrics, nowSeconds } = options;
  const signed = metrics.counter(
    "swarmkeep_joint_signatures_total",
    "Partial signatures for the joint keys of devices: shards, and certified entries",
    ["kind"],
  );
  const devices = new TokenBuckets({ ...DEVICE_RATE, now: () => 1000 * nowSeconds() });
  const queue = new FairQueue(
    QUEUE.atOnce,
    () => overloaded(QUEUE.retrySeconds),
    () => QUEUE.waiting,
  );

  const forDevice = async (kind: string, serve: Serve, exchange: Exchange): Promise<Answer> => {
    const { body, query, peer, signal, countFor } = exchange;
    expectNoChannelKey(peer);
    const { projection, committee, expectIssued } = signingStatus.inOffice();
    const { request, caller, shown } = signedBy(calling, body, peer.channelBinding);
    const device = expectCertifiedDevice(caller);
    // A thief of the previous group keys could otherwise have keys of any device certified under the new ones.
    if (shown.generation !== committee.generation) expectIssued(shown);
    const name = `device ${device.index}`;
    countFor?.(name);
    expectToken(devices.take(name), `for the joint keys of ${name}`);
    const fleetId = projection.batchOf(BigInt(device.index))?.fleetId ?? 0n;
    // Registrars take turns, so that one with many fleets or short periods does not displace the others.
    const answer = await queue.run(projection.fleets.get(fleetId)?.registrar ?? "", async () => {
      signal.throwIfAborted();
      return serve(options, request, device, await provenTerms(options, Number(fleetId), device), query);
    });
    signed.inc({ kind });
    return { body: answer };
  };

  return [
    {
      method: "GET",
      path: `${SHARD_PATH.jointTerms}/:fleet`,
      async handle({ parameters: { fleet }, query, peer }) {
        expectNoChannelKey(peer);
        const terms = await provenTerms(options, indexParameter(fleet), namedDevice(query));
        return { body: encodeJointTerms(terms), isCheap: true };
      },
    },
    { method: "POST", path: SHARD_PATH.jointShard, handle: (exchange) => forDevice("shard", giveShard, exchange) },
    { method: "POST", path: SHARD_PATH.jointEntry, handle: (exchange) => forDevice("entry", certify, exchange) },
  ];
}

async function provenTerms(options: JointOptions, fleetId: number, device: AskingDevice): Promise<JointTerms> {
  expectRecentRevocations(options.calling);
  // A refusal needs no proof. The terms are read again, since the ledger may advance during the proof.
  jointTermsFor(options, fleetId, device);
  await proveVersions(options, fleetId, 0);
  return jointTermsFor(options, fleetId, device);
}

const giveShard: Serve = ({ context, signingStatus, nowSeconds }, request, { index }, terms) => {
  const asked = decodeJointShardRequest(request);
  expectCurrentTurn(terms, index, asked, nowSeconds());
  const { signer } = signingStatus.inOffice();
  return encodeJointShard({ seat: signer.seat, partial: signer.jointShard(jointName(context.meshId, index, asked)) });
};

const certify: Serve = async (options, payload, device, terms, query) => {
  const { context, signingStatus, turns, refusals, nowSeconds } = options;
  const number = indexParameter(query.get(REQUEST_NUMBER) ?? "0");
  const entry = decodeJointEntryPayload(payload);
  const expectFits = (current: JointTerms): void => {
    expectCurrentTurn(current, device.index, entry, nowSeconds());
    const rebuilt = { ...entry, ...jointClaims(current, device.index, entry.period, entry.turn) };
    if (equalBytes(jointEntryPayload(rebuilt), payload)) return;
    const fields = (Object.keys(rebuilt) as (keyof JointEntry)[]).filter(
      (name) => !equalBytes(encodeCbor(rebuilt[name]), encodeCbor(entry[name])),
    );
    throw differs(`other values than this member's ledger for ${fields.join(", ")}`);
  };
  expectFits(terms);
  if (!(await turns.claim(entry, nowSeconds(), number))) {
    const refusal = turnTaken(entry);
    refusals.note(refusal, "own", nowSeconds(), () => ({ index: device.index, isProven: true }));
    throw refusal;
  }
  // A revocation or a new version may have become final during the write.
  expectFits(jointTermsFor(options, terms.fleetId, device));
  const { signer } = signingStatus.inOffice();
  return encodePartialAnswer(signer.partial(jointEntryToSign(context.separators.anchor, payload)));
};

/** A registrar has its devices' channel keys, so it could pose as this member on such a connection. */
function expectNoChannelKey({ pskIdentity }: Peer): void {
  if (pskIdentity === undefined) return;
  throw refused(
    "wrong-channel",
    "joint shards are not served on a connection with a channel key",
    "Connect without a pre-shared key, and pin the member's TLS key.",
  );
}

function turnTaken({ device, version, period, turn }: JointEntry): SwarmkeepError {
  return refused(
    JOINT_REFUSAL.turnTaken,
    `this member has certified another key of device ${device} for turn ${turn} of period ${period}`,
    "The device takes its next turn. That is expected after `swarmkeep restore`; otherwise its folder or its key may have been copied.",
    { device, version, period, turn },
  );
}
