/**
 * Revocation: signs for the fleet's registrar or the device itself, and submits revocations by devices, which have no
 * account on the ledger (docs/protocol/ledger.md, section 1.6; docs/protocol/certificates.md, section 4).
 */
import { keccak_256 } from "@noble/hashes/sha3.js";

import { toHex0x } from "../../../base/encoding/hex.js";
import { checkManifest } from "../../core/manifest.js";
import { expectWithinGrace, verifyDeviceRevocation } from "../../core/revocation-request.js";
import type { SignatureChecks } from "../../../base/encoding/signatures.js";
import { concatBytes, equalBytes, toBytes } from "../../../base/crypto/bytes.js";
import { INTERFACES } from "../../../ledger/contracts.js";
import { LedgerError } from "../../../ledger/errors.js";
import { signatureStruct } from "../../../ledger/points.js";
import type { Projection } from "../../../ledger/projection.js";
import type { TransactionSender } from "../../../ledger/sender.js";
import type { PartialAnswer } from "../../../committee/core/api.js";
import { type RevokeRequest, decodeRevokeRequest, decodeSignedRevocation } from "../../core/messages.js";
import { MAXIMUM_EXPIRY_SECONDS, MAXIMUM_WORDS, revocationDigest, revocationEntries } from "../../core/revocation.js";
import { statementDigest } from "../../../base/statements/eip712.js";
import { SwarmkeepError, refused } from "../../../base/statements/errors.js";
import { when } from "../../../base/statements/time.js";
import { hexOf } from "../../record/entries.js";
import type { CertificateLog } from "../record/certificate-log.js";
import { registeredDevice } from "../issuing/issuing.js";
import {
  type MeshContext,
  type SigningStatus,
  committeeTrust,
  recover,
  type CommitteeTrust,
} from "../../../committee/node/published.js";
import type { RevocationReason } from "../../../base/statements/cose.js";

/**
 * Minimum seconds for which a revocation transaction counts as pending. If the mesh's ceremony phase is longer, that is
 * used instead, since a phase always exceeds the chain's time to finality (`mesh-times.ts`).
 */
const LEAST_UNDER_WAY_SECONDS = 900;

export interface RevokingOptions {
  /** Verifies an ACME client's signed revocation request. `endsDevice` is true if it revokes the whole device. */
  readonly judgeAcmeRevocation: (
    request: Uint8Array,
    trust: ReturnType<typeof trustOf>,
  ) => { readonly index: number; readonly reason: RevocationReason; readonly endsDevice: boolean };
  readonly context: MeshContext;
  readonly signingStatus: SigningStatus;
  readonly checks: SignatureChecks;
  readonly sender: Pick<TransactionSender, "send">;
  /** This validator's transactions by statement, so that it pays for no device twice before its revocation is final. */
  readonly submitted: Map<string, Submission>;
  readonly nowSeconds: () => number;
  /** Keeps who has requested a revocation, which the ledger does not show. */
  readonly record?: Pick<CertificateLog, "noteRevocation">;
}

export interface Submission {
  /** The devices, by word. */
  readonly masks: ReadonlyMap<number, bigint>;
  /** Resolves when a block has the statement: with the transaction's hash, or undefined if another one was first. */
  readonly mined: Promise<string | undefined>;
  /**
   * When the transaction was sent, in seconds since 1970. Entries expire, so that a transaction that a reorganisation
   * has dropped can be sent again.
   */
  readonly time: number;
}

function alreadyRevoked(): SwarmkeepError {
  return new SwarmkeepError("all of these devices are revoked, or their revocation is pending", {
    kind: "refused",
    code: "already-revoked",
    advice: "No action is needed.",
  });
}

/** Returns this member's part of a revocation's signature. @throws SwarmkeepError of kind `refused`, Refusal */
export function coSignRevocation(options: RevokingOptions, body: Uint8Array, binding: Uint8Array): PartialAnswer {
  const { context, signingStatus } = options;
  const { signer, projection } = signingStatus.governing();
  const request = decodeRevokeRequest(body);
  const asked = askedBy(options, projection, request, binding);
  expectExpiry("revocation", asked.expiry, options.nowSeconds());
  const entries = revocationEntries(asked.indexes);
  if (entries.words.length > MAXIMUM_WORDS) throw tooManyWords(entries.words.length);
  const digest = revocationDigest(context.separators.revocations, entries, asked.reason, asked.expiry);
  if (request.by !== "registrar") {
    const [kind, index] = [request.by === "device" ? "device" : "acme", asked.indexes[0] as number] as const;
    options.record?.noteRevocation({ kind, index, time: asked.expiry, subject: hexOf(digest).slice(0, 32) });
  }
  return signer.partial(digest);
}

function tooManyWords(words: number): SwarmkeepError {
  return refused(
    "too-many-words",
    `these devices are in ${words} words of the revocation list, but a transaction can change only ${MAXIMUM_WORDS}`,
    "Revoke fewer devices at once.",
  );
}

/**
 * Checks that a request was signed for the TLS connection on which it arrived.
 * @throws SwarmkeepError `wrong-channel`
 */
export function expectSameChannel(signed: Uint8Array, binding: Uint8Array): void {
  if (equalBytes(signed, binding)) return;
  throw refused(
    "wrong-channel",
    "the request was made for another connection",
    "Sign this connection's exporter value.",
  );
}

interface Asked {
  readonly indexes: readonly number[];
  readonly reason: number;
  readonly expiry: number;
}

/**
 * Checks that an expiry is in the future, and at most `MAXIMUM_EXPIRY_SECONDS` away.
 * @param what the device's request, for errors
 * @throws SwarmkeepError `bad-expiry`
 */
export function expectExpiry(what: string, expiry: number, now: number): void {
  if (expiry <= now || expiry > now + MAXIMUM_EXPIRY_SECONDS) {
    throw refused(
      "bad-expiry",
      `the ${what} expires at ${when(expiry)}, but the current time is ${when(now)}`,
      `Choose an expiry within ${MAXIMUM_EXPIRY_SECONDS} s.`,
    );
  }
}

function askedBy(options: RevokingOptions, projection: Projection, request: RevokeRequest, binding: Uint8Array): Asked {
  if (request.by === "registrar") return byRegistrar(options, projection, request);
  if (request.by === "device") return byDevice(options, request.request, binding);
  const { index, reason, endsDevice } = options.judgeAcmeRevocation(request.request, trustOf(options));
  if (endsDevice) return { indexes: [index], reason, expiry: request.expiry };
  throw refused(
    "only-certificate",
    `the request revokes one certificate, and not device ${index}`,
    "Send it to a validator with the current version of the program.",
  );
}

/** Returns the keys that verify certificates: the current group keys and, shortly after a re-key, the previous ones. */
export function trustOf({ context, signingStatus, nowSeconds }: RevokingOptions): CommitteeTrust & { now: number } {
  const now = nowSeconds();
  return { ...committeeTrust(context, signingStatus.inOffice(), now), now };
}

function byRegistrar(
  { context }: RevokingOptions,
  projection: Projection,
  request: Extract<RevokeRequest, { by: "registrar" }>,
): Asked {
  const { indexes, reason, expiry, signature } = request;
  const indexesHash = keccak_256(concatBytes(...indexes.map((index) => toBytes(index, 32))));
  const digest = statementDigest(context.separators.revocations, "RevocationRequest", { indexesHash, reason, expiry });
  const account = recover(digest, signature);
  for (const index of indexes) {
    const batch = projection.batchOf(BigInt(index));
    const fleet = batch && projection.fleets.get(batch.fleetId);
    if (fleet?.registrar.toLowerCase() !== account) {
      throw refused(
        "not-registrar",
        `the request is signed by ${account}, who did not register device ${index}`,
        "Sign the request with the account that registered the fleet.",
      );
    }
  }
  return { indexes, reason, expiry };
}

function byDevice(options: RevokingOptions, encoded: Uint8Array, binding: Uint8Array): Asked {
  const { projection } = options.signingStatus.inOffice();
  const asked = verifyDeviceRevocation(encoded, trustOf(options), options.checks, "unknown");
  const { index, reason, expiry, channelBinding, subject } = asked;
  expectSameChannel(channelBinding, binding);
  const device = registeredDevice(projection, index);
  if (subject instanceof Uint8Array) {
    expectWithinGrace(subject, device?.policy.graceSeconds ?? 0, options.nowSeconds());
  } else {
    if (device === undefined || !equalBytes(device.manifestRoot, subject.root)) {
      throw refused(
        "unknown-device",
        `device ${index} is not in a batch with this root`,
        "Check the provisioning file.",
      );
    }
    checkManifest(
      { ...subject, index },
      { ...subject, root: device.manifestRoot, base: device.base, count: device.count },
    );
  }
  return { indexes: [index], reason, expiry };
}

/**
 * Submits a revocation signed by the committee to the ledger.
 * @returns the transaction's hash
 * @throws SwarmkeepError, `already-revoked` if it would change nothing, also because another transaction was first;
 *   LedgerError
 */
export async function submitRevocation(options: RevokingOptions, body: Uint8Array): Promise<string> {
  const { context, signingStatus, checks, sender } = options;
  const { committee, projection, finalised } = signingStatus.governing();
  const revocation = decodeSignedRevocation(body);
  const digest = revocationDigest(context.separators.revocations, revocation, revocation.reason, revocation.expiry);
  if (!checks.bls.verify(committee.keys.bls, digest, revocation.signature)) {
    throw refused(
      "bad-signature",
      "the revocation is not signed by the committee",
      "Collect the members' partial signatures again.",
    );
  }
  const { words, masks, reason, expiry, signature } = revocation;
  const { submitted, nowSeconds } = options;
  const now = nowSeconds();
  const underWay = Math.max(LEAST_UNDER_WAY_SECONDS, Number(projection.genesis?.parameters.phaseSeconds ?? 0n));
  for (const [name, { time }] of submitted) if (time + underWay < now) submitted.delete(name);
  const wanted = words.map((word, i) => [word, BigInt(toHex0x(masks[i] as Uint8Array))] as const);
  const earlier = new Set<Submission["mined"]>();
  const isNew = wanted.some(([word, mask]) => {
    let missing = mask & ~projection.bitmap.at(word, finalised.number).revoked;
    for (const submission of submitted.values()) {
      const covered = missing & (submission.masks.get(word) ?? 0n);
      if (covered !== 0n) earlier.add(submission.mined);
      missing &= ~covered;
    }
    return missing !== 0n;
  });
  if (!isNew) {
    // Wait until the earlier transactions are mined. Callers take `already-revoked` as a confirmation, and a pending
    // transaction can still be lost.
    await Promise.all(earlier);
    throw alreadyRevoked();
  }
  const values = [words, masks.map((mask) => toHex0x(mask)), reason, expiry, signatureStruct(signature)];
  const data = INTERFACES.revocations.encodeFunctionData("revoke", values);
  // Batches begin at multiples of 256, so a word belongs to one fleet.
  const fleetId = projection.batchOf(256n * BigInt(wanted.find(([, mask]) => mask !== 0n)?.[0] ?? 0))?.fleetId;
  const ration = { registrar: projection.fleets.get(fleetId ?? 0n)?.registrar ?? "no registrar" };
  const mined = sender.send({ to: context.addresses.revocations, data, action: "revoke devices", ration }).then(
    ({ transactionHash }) => transactionHash,
    (error: unknown) => {
      submitted.delete(toHex0x(digest));
      // Another validator's transaction was first: the ledger accepts a statement once.
      if (error instanceof LedgerError && error.details["error"] === "StatementUsed") return undefined;
      throw error;
    },
  );
  submitted.set(toHex0x(digest), { masks: new Map(wanted), mined, time: now });
  const hash = await mined;
  if (hash === undefined) throw alreadyRevoked();
  return hash;
}
