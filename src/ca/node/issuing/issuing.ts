/**
 * Issues certificates: checks a device's request, records its serial on disk, and returns this member's part of the
 * signature.
 */
import { fromHex0x } from "../../../base/encoding/hex.js";
import type { ManifestNodes } from "../../core/manifest-nodes.js";
import { Refusal } from "../../../base/encoding/refusal.js";
import type { SignatureChecks } from "../../../base/encoding/signatures.js";
import { CryptoError } from "../../../base/crypto/errors.js";
import type { Projection } from "../../../base/ledger/projection.js";
import { expectToken, overloaded } from "../../../base/net/server-errors.js";
import type { TokenBuckets } from "../../../base/net/token-buckets.js";
import { decodeAhead, encodeAheadAnswer } from "../../core/ahead.js";
import type { CommitmentAnswer, FrostSignRequest, ShareAnswer } from "../../../committee/core/api.js";
import { encodeIssueAnswer } from "../../core/messages.js";
import { type IssuanceOrder, type IssuanceTrust, type RequestChannel, judgeIssuance } from "../../core/issuance.js";
import { type IssuanceLedger, type RegisteredDevice } from "../../core/issuance-rules.js";
import { knownAuthority } from "./authority.js";
import type { Replicating } from "../replication/replication.js";
import type { Inheritance } from "./inheritance.js";
import { FORM, type IssuedBook } from "./issued-book.js";
import {
  type FrostSigning,
  type MemberHost,
  type MeshContext,
  type Signer,
  type SigningStatus,
  formerKeys,
  notInOffice,
} from "../../../committee/node/published.js";
import { type Judged, expectSignedInTime, judgeAlsoLate } from "./late-repeats.js";
import type { IssuanceQueue } from "./queue.js";
import { requesterOf } from "../record/requesters.js";
import type { WordProver } from "./word-prover.js";
import { COSE_ALG } from "../../../base/statements/cose.js";
import { failpoint } from "../../../base/runtime/failpoint.js";
import { PooledSignatures } from "../../../base/runtime/pooled-signatures.js";

/** Returns the state of the projection at its last block, as input for the issuance rules. */
export function issuanceLedger(projection: Projection, block: { number: number; timestamp: number }): IssuanceLedger {
  const parameters = projection.genesis?.parameters;
  return {
    blockTime: block.timestamp,
    certificatePeriodSeconds: Number(parameters?.certificatePeriodSeconds ?? 1n),
    headLifetimeSeconds: Number(parameters?.headLifetimeSeconds ?? 0n),
    deviceAt(index) {
      const device = registeredDevice(projection, index);
      if (device !== undefined) projection.attestation.expectTrusted(BigInt(device.fleetId));
      return device;
    },
    isRevoked: (index) => isRevoked(projection, index, block.number),
    isUnattested: (index) => isUnattested(projection, index, block.number),
  };
}

/** Returns whether a device is revoked or held at a block. */
export function isRevoked(projection: Projection, index: number, block: number): boolean {
  return projection.bitmap.lists(index, block);
}

/** Returns whether a device is held because of its attestation at a block, and for no other reason. */
export function isUnattested({ bitmap }: Projection, index: number, block: number): boolean {
  return bitmap.isUnattested(index, block) && !bitmap.isBarred(index, block);
}

/** Returns a device on the ledger; undefined for an index without a batch. */
export function registeredDevice(projection: Projection, index: number): RegisteredDevice | undefined {
  const batch = projection.batchOf(BigInt(index));
  const fleet = batch && projection.fleets.get(batch.fleetId);
  if (batch === undefined || fleet === undefined) return undefined;
  const { policy } = fleet;
  const appraisal = projection.attestation.policyOf(batch.fleetId);
  return {
    fleetId: Number(batch.fleetId),
    batch: Number(batch.batch),
    manifestRoot: fromHex0x(batch.manifestRoot),
    base: Number(batch.base),
    count: Number(batch.count),
    policy: {
      scopes: policy.scopes,
      maximumLifetime: Number(policy.maximumLifetime),
      quota: Number(policy.quota),
      joinMethods: Number(policy.joinMethods),
      graceSeconds: Number(policy.graceSeconds),
    },
    appraisal: appraisal && fromHex0x(appraisal.digest),
  };
}

export interface IssuingOptions {
  readonly context: MeshContext;
  readonly signingStatus: SigningStatus;
  readonly issued: IssuedBook;
  readonly inheritance: Pick<Inheritance, "learn">;
  readonly replication: Replicating;
  readonly prover: WordProver;
  readonly checks: SignatureChecks;
  /** Nodes of manifests that devices have presented. */
  readonly nodes: ManifestNodes;
  /** Rate limit for each device, applied once the request is verified as the device's own. */
  readonly devices: TokenBuckets;
  readonly queue: IssuanceQueue;
  readonly nowSeconds: () => number;
}

/** A validator as the CA and the parts that build on it find it. */
export interface IssuingHost extends MemberHost {
  /** Judges a device and its requests. */
  readonly issuing: IssuingOptions;
}

export interface IssueOptions extends IssuingOptions, Pick<IssuanceTrust, "namingOf"> {
  /** Returns the other members, which a late repeat needs; without them it is refused. */
  readonly members?: () => Pick<FrostSigning, "committee" | "peers">;
}

/**
 * Answers a request of `CA_PATH.issue`: a partial signature for BLS, nonce commitments for Ed25519, and further
 * commitments for the X.509 form if it is requested. Both forms have their serials on disk before either response is
 * sent.
 * @param ahead the parameter of this name in the request's query (`src/ca/core/ahead.ts`), if present; empty from a
 * device without commitments
 * @param signal aborted if the device no longer waits
 */
export async function issue(
  options: IssueOptions,
  request: Uint8Array,
  channel: RequestChannel,
  ahead?: string,
  signal?: AbortSignal,
): Promise<Uint8Array> {
  const sessions = ahead === undefined ? undefined : ahead === "" ? [] : decodeAhead(ahead);
  const { context, signingStatus, issued, checks, nodes, devices, queue } = options;
  const device = new PooledSignatures();
  const { signer, committee, projection, finalised } = signingStatus.inOffice();
  const trust = {
    externalAad: context.separators.anchor,
    meshId: context.meshId,
    generation: committee.generation,
    keys: committee.keys,
    former: formerKeys(projection, committee.generation, options.nowSeconds()),
    crlUrl: knownAuthority(projection, committee.generation)?.facts.crlUrl,
    namingOf: options.namingOf,
  };
  const ledger = issuanceLedger(projection, finalised);
  const judge = (asOf: IssuanceLedger): IssuanceOrder =>
    judgeIssuance(
      request,
      trust,
      asOf,
      channel,
      options.nowSeconds(),
      { bls: checks.bls, device },
      { nodes, hasSigned: (index, message) => issued.hasSigned(index, message) },
    );
  const { members } = options;
  const { order, lateness } = await signedByDevice(device, (): Judged<IssuanceOrder> =>
    members === undefined ? { order: judge(ledger) } : judgeAlsoLate(judge, ledger),
  );
  expectToken(devices.take(String(order.serial.index)), `for device ${order.serial.index}`);
  const { index } = order.serial;
  const inTurn = queue.run({ index, signal }, async () => {
    if (lateness !== undefined && members !== undefined) {
      const messages = [order.message, ...(order.x509 === undefined ? [] : [order.x509])];
      await expectSignedInTime(issued, members, { serial: order.serial, messages, lateness, ledger });
    }
    return sign(options, signer, order, sessions);
  });
  return inTurn.catch((error: unknown) => {
    // Agents of the releases choose their times before they wait for Retry-After, and give up at a refusal. Outside the
    // queue, which would note it as one more refusal: the device would never learn that its period has ended.
    throw error === lateness && queue.wasPutOff(index) ? overloaded(1) : error;
  });
}

/** Records the error with which a request of `CA_PATH.issue` ends, for the device's registrar. */
export function noteRefusal(
  options: IssuingOptions,
  error: unknown,
  request: Uint8Array,
  channel: RequestChannel,
): void {
  const { context, signingStatus, issued, checks, nowSeconds } = options;
  issued.refusals.note(error, "own", nowSeconds(), () => {
    const { committee, projection, finalised } = signingStatus.inOffice();
    const { generation, keys } = committee;
    const former = formerKeys(projection, generation, nowSeconds());
    const trust = { externalAad: context.separators.anchor, meshId: context.meshId, generation, keys, former };
    return requesterOf(request, channel, { trust, ledger: issuanceLedger(projection, finalised), checks });
  });
}

/** Records and signs a certificate that was judged in the term of `signer`. */
async function sign(
  { signingStatus, issued, inheritance, prover }: IssuingOptions,
  signer: Signer,
  order: IssuanceOrder,
  sessions: readonly FrostSignRequest[] | undefined,
): Promise<Uint8Array> {
  await inheritance.learn(order.serial);
  // At the newest block: the device may have been revoked while it waited.
  await prover.prove(order.serial.index, signingStatus.inOffice().finalised);
  await Promise.all([
    issued.claim(order.serial, order.message, FORM.compact, { ...order.fields, way: "own" }),
    order.x509 === undefined ? undefined : issued.claim(order.serial, order.x509, FORM.x509),
  ]);
  // A member that left office in the meantime has reported its records to the next committee, and signs nothing more.
  if (signingStatus.inOffice().signer !== signer) throw notInOffice();
  failpoint("issuing.before-answer");
  const asker = `device ${order.serial.index}`;
  const commit = (message: Uint8Array): CommitmentAnswer => {
    const { session, commitment } = signer.commit(message, asker);
    return { ...commitment, session };
  };
  const isByBls = order.algorithm === COSE_ALG.bls;
  const answer = {
    compact: isByBls ? await signer.partialInPool(order.message) : commit(order.message),
    x509: order.x509 === undefined ? undefined : commit(order.x509),
  };
  if (sessions === undefined) return encodeIssueAnswer(answer);
  const messages = [...(isByBls ? [] : [order.message]), ...(order.x509 === undefined ? [] : [order.x509])];
  return encodeAheadAnswer({
    answer,
    shares:
      sessions.length === messages.length ? messages.map((message, i) => shareAhead(signer, message, sessions[i])) : [],
    next: messages.map(() => signer.commitAhead("device")),
  });
}

/** Returns null for commitments that do not fit: the device continues with those in the response. */
function shareAhead(signer: Signer, message: Uint8Array, session: FrostSignRequest | undefined): ShareAnswer | null {
  try {
    return session === undefined ? null : signer.shareAhead(message, session);
  } catch (error) {
    if (error instanceof CryptoError) return null;
    throw error;
  }
}

/**
 * Returns the result of `judge`, unless a signature that it assumed to be valid is not: that error takes precedence.
 */
async function signedByDevice<T>(device: PooledSignatures, judge: () => T): Promise<T> {
  const [judgement] = await Promise.allSettled([new Promise<T>((resolve) => resolve(judge()))]);
  if (!(await device.allValid())) {
    throw new Refusal("bad-signature", "the request, or a key in it, is not signed by the device for this mesh");
  }
  if (judgement.status === "rejected") throw judgement.reason;
  return judgement.value;
}
