/** Swarm signatures over messages that each member builds itself: with BLS in one round, with FROST in two. */
import type { CommitteeMember } from "../../ca/core/committee-list.js";
import { uplink } from "../../base/net/link-speed.js";
import type { SignatureChecks } from "../../base/encoding/signatures.js";
import type { Bls } from "../../base/crypto/bls.js";
import { CryptoError } from "../../base/crypto/errors.js";
import { type SharedEdKey, aggregateShares } from "../../base/crypto/frost.js";
import { type SharedBlsKey, assembleSignature } from "../../base/crypto/threshold-bls.js";
import { CA_PATH } from "../../ca/core/paths.js";
import { combineFrost } from "../../committee/core/frost-combiner.js";
import type { Gathered } from "../../committee/core/gather.js";
import { COSE_ALG, type GroupAlgorithm } from "../../base/statements/cose.js";
import type { AheadPlan } from "../certificates/ahead.js";
import { type BodyFor, type IssuePart, type Signed, askIssue, askPartial, askShare, lied } from "./member-answers.js";
import type { Asking, AskingOptions, Mesh } from "./mesh.js";

/** Signature checks, and the combination of partial signatures. */
export interface SigningChecks extends SignatureChecks {
  readonly bls: Bls;
}

export interface SigningRequest {
  readonly signed: Signed;
  readonly body: BodyFor;
  readonly as?: Asking | undefined;
  readonly signal?: AbortSignal | undefined;
}

/**
 * Returns a BLS swarm signature, 96 bytes, verified under the group key.
 * @throws GatherError with the errors of members; the signal's reason
 */
export async function signByBls(
  mesh: Mesh,
  path: string,
  { signed, body, as, ...asking }: SigningRequest & Pick<AskingOptions, "gathering">,
  checks: SigningChecks,
): Promise<Uint8Array> {
  const ask: AskPartial = (member, stop) => askPartial(mesh, member, { path, body, signed, as, signal: stop }, checks);
  return combineByBls(mesh, signed.message, ask, { ...asking, checks, isIssuance: path === CA_PATH.issue });
}

/** Requests a partial signature from a member. */
export type AskPartial = (member: CommitteeMember, signal: AbortSignal) => Promise<Uint8Array>;

/** Returns the swarm signature from the partial ones of t members, like `signByBls`. */
export async function combineByBls(
  mesh: Mesh,
  message: Uint8Array,
  ask: AskPartial,
  {
    checks,
    ...asking
  }: { readonly checks: SigningChecks } & Pick<AskingOptions, "isIssuance" | "signal" | "gathering">,
): Promise<Uint8Array> {
  const combiner = blsCombiner<Uint8Array>(mesh, checks, message, (partial) => partial);
  await mesh.ask(mesh.quorum.t, ask, { ...asking, findInvalid: combiner.findInvalid });
  return combiner.signature();
}

interface BlsCombiner<Part> {
  readonly findInvalid: NonNullable<AskingOptions<Part>["findInvalid"]>;
  /** The verified swarm signature, once `findInvalid` has found none. */
  signature(): Uint8Array;
}

/** Verifies the swarm signature alone. Only if it is invalid, it verifies each partial signature to find the senders. */
export function blsCombiner<Part>(
  mesh: Mesh,
  checks: SigningChecks,
  message: Uint8Array,
  partialOf: (part: Part) => Uint8Array,
): BlsCombiner<Part> {
  let signature: Uint8Array | undefined;
  return {
    findInvalid(parts) {
      const partials = parts.map(({ member, part }) => ({ seat: member.seat, signature: partialOf(part) }));
      try {
        ({ signature } = assembleSignature(checks.bls, sharedBlsKey(mesh), message, partials));
        return [];
      } catch (error) {
        if (!(error instanceof CryptoError) || error.culprits.length === 0) throw error;
        const { culprits } = error;
        return parts
          .filter(({ member }) => culprits.includes(member.seat))
          .map(({ member }) => ({ member, error: lied(member, "a partial signature that does not verify") }));
      }
    },
    signature: () => signature as Uint8Array,
  };
}

export function sharedBlsKey(mesh: Mesh): SharedBlsKey {
  return {
    groupKey: mesh.trust.keys.bls,
    t: mesh.quorum.t,
    verificationKeys: new Map(mesh.committee.members.map(({ seat, blsKey }) => [seat, blsKey])),
  };
}

export interface IssuanceSigning extends Omit<SigningRequest, "signed"> {
  /** The compact form. */
  readonly compact: Signed & { readonly algorithm: GroupAlgorithm };
  /** TBSCertificate of the X.509 form, if it is requested. */
  readonly x509: Signed | undefined;
}

export interface IssuedSignatures {
  /** 96 bytes by BLS, 64 by Ed25519. */
  readonly compact: Uint8Array;
  /** 64 bytes. */
  readonly x509: Uint8Array | undefined;
}

/**
 * Returns the swarm's signatures for a request. The device is the combiner: it continues with the first t members that
 * answered the first round correctly. A member that fails in either round is excluded from the next attempt. With
 * earlier commitments of t members, one round is enough.
 * @throws GatherError with the errors of members if too few are left; the signal's reason
 */
export async function signIssuance(
  mesh: Mesh,
  { compact, x509, body, as, signal }: IssuanceSigning,
  checks: SigningChecks,
): Promise<IssuedSignatures> {
  const byBls = compact.algorithm === COSE_ALG.bls;
  if (byBls && x509 === undefined) {
    const signature = await signByBls(mesh, CA_PATH.issue, { signed: compact, body, as, signal }, checks);
    return { compact: signature, x509: undefined };
  }
  const { n, t } = mesh.quorum;
  const key: SharedEdKey = {
    groupKey: mesh.trust.keys.ed25519,
    t,
    n,
    verificationKeys: new Map(mesh.committee.members.map(({ seat, ed25519Key }) => [seat, ed25519Key])),
  };
  const signed = [...(byBls ? [] : [compact]), ...(x509 === undefined ? [] : [x509])];
  const combiner = blsCombiner<IssuePart>(mesh, checks, compact.message, ({ partial }) => partial as Uint8Array);
  const plan = await mesh.planAhead(signed.length);
  const commit = (exclude: ReadonlySet<number>, ahead?: AheadPlan): Promise<Gathered<CommitteeMember, IssuePart>> => {
    const request = { body, compact: byBls ? compact : undefined, x509, signed, plan: ahead, as };
    return mesh.ask(t, (member, stop) => askIssue(mesh, member, { ...request, signal: stop }, checks), {
      ...(byBls && { findInvalid: combiner.findInvalid }),
      exclude,
      first: ahead?.seats,
      isIssuance: true,
      signal,
    });
  };
  const finish = (signatures: readonly Uint8Array[]): IssuedSignatures =>
    byBls
      ? { compact: combiner.signature(), x509: signatures[0] }
      : { compact: signatures[0] as Uint8Array, x509: signatures[1] };

  let first: Gathered<CommitteeMember, IssuePart> | undefined = await commit(new Set(), plan);
  const early = plan && signaturesAhead(key, signed, plan, first.parts);
  if (early !== undefined) return finish(early);
  const { signatures } = await combineFrost<CommitteeMember, IssuePart>({
    key,
    messages: signed.map(({ message }) => message),
    async commit(exclude) {
      const gathered = first ?? (await commit(exclude));
      first = undefined;
      return gathered;
    },
    committed: ({ committed }) => committed,
    share(member, which, session, signing) {
      const stop = AbortSignal.any([uplink.timeout(ROUND_TWO_MILLISECONDS), ...(signal ? [signal] : [])]);
      const named = signed[which] as Signed;
      return askShare(mesh, member, { session, signing, signed: named, as, signal: stop }, checks);
    },
    wrongShare: (member) => lied(member, "an invalid signature share"),
    signal,
  });
  return finish(signatures);
}

type IssueParts = Gathered<CommitteeMember, IssuePart>["parts"];

/**
 * The signatures from shares in the first round; undefined if one is missing or invalid, which the regular rounds will
 * resolve.
 */
function signaturesAhead(
  key: SharedEdKey,
  signed: readonly Signed[],
  { seats, commitments }: AheadPlan,
  parts: IssueParts,
): readonly Uint8Array[] | undefined {
  if (!parts.every(({ member, part }) => seats.has(member.seat) && part.shares.every(Boolean))) return undefined;
  if (parts.some(({ part }) => part.shares.length !== signed.length)) return undefined;
  try {
    return signed.map(({ message }, which) => {
      const shares = new Map(parts.map(({ member, part }) => [member.seat, part.shares[which] as Uint8Array]));
      return aggregateShares(key, { message, commitments: commitments[which] ?? [] }, shares);
    });
  } catch (error) {
    if (error instanceof CryptoError) return undefined;
    throw error;
  }
}

/** Time limit for a signer's share before the others continue without it. */
const ROUND_TWO_MILLISECONDS = 5_000;
