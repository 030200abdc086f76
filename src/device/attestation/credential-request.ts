/**
 * Obtains an anonymous credential from the members of the committee, in two rounds
 * (docs/protocol/anonymous-credentials.md, section 3).
 */
import { randomBytes } from "node:crypto";

import { sha256 } from "@noble/hashes/sha2.js";
import { bytesToHex } from "@noble/hashes/utils.js";

import type { HeldCredential } from "../../attestation/core/anonymous/anonymous-presentation.js";
import { decodeAttestationRecord } from "../../ca/core/attestation-record.js";
import type { CommitteeMember } from "../../ca/core/committee-list.js";
import {
  type CredentialPeriod,
  decodePeriodPayload,
  encodePeriod,
  periodToSign,
} from "../../attestation/core/anonymous/credential-period.js";
import { concatBytes } from "../../base/crypto/bytes.js";
import {
  type Credential,
  claimOf,
  decodeCredentialKey,
  decodeMemberKey,
  encodeCredential,
} from "../../attestation/core/anonymous/credential.js";
import { blind, unblind, verifyCredentialPart } from "../../attestation/core/anonymous/credential-issuance.js";
import { ATTESTATION_PATH } from "../../attestation/core/paths.js";
import {
  type PeriodOffer,
  decodeCredentialPart,
  decodePeriodOffer,
  encodeCredentialRequest,
  requestToSign,
} from "../../attestation/core/anonymous/messages.js";
import type { MemberFailure, MemberPart } from "../../committee/core/gather.js";
import type { DeviceIdentity } from "../../ca/client/provisioning/identity.js";
import type { IssuanceContext } from "../certificates/issuance.js";
import { lied } from "../mesh/member-answers.js";
import { blsCombiner } from "../mesh/swarm-signing.js";

type Context = Pick<IssuanceContext, "mesh" | "checks">;
type Answers<Part> = readonly MemberPart<CommitteeMember, Part>[];

export interface SignedPeriod extends CredentialPeriod {
  /** The encoded statement, including the committee's signature. */
  readonly encoded: Uint8Array;
  /** Keys of the members' shares, by seat. */
  readonly memberKeys: readonly Uint8Array[];
}

/**
 * Returns the members that disagree with the most frequent offer, which is correct since most of t members are honest.
 */
function dissenters(offers: Answers<PeriodOffer>): MemberFailure<CommitteeMember>[] {
  const names = offers.map(({ part }) => bytesToHex(sha256(concatBytes(part.payload, ...part.memberKeys))));
  const count = (name: string): number => names.filter((one) => one === name).length;
  const [most] = names.toSorted((a, b) => count(b) - count(a));
  return offers
    .filter((_, i) => names[i] !== most)
    .map(({ member }) => ({ member, error: lied(member, "another key for credentials than most members") }));
}

/** Returns the key for the period that includes `time`. @throws GatherError; the signal's reason */
export async function requestPeriod(
  { mesh, checks }: Context,
  time: number,
  signal: AbortSignal | undefined,
): Promise<SignedPeriod> {
  const path = `${ATTESTATION_PATH.credentialPeriod}?time=${time}`;
  const ask = async (member: CommitteeMember, stop: AbortSignal): Promise<PeriodOffer> => {
    const offer = decodePeriodOffer((await mesh.request(member, { method: "GET", path, signal: stop })).body);
    decodePeriodPayload(offer.payload);
    return offer;
  };
  let signature = (): Uint8Array => new Uint8Array();
  const findInvalid = (offers: Answers<PeriodOffer>): readonly MemberFailure<CommitteeMember>[] => {
    const others = dissenters(offers);
    if (others.length > 0) return others;
    const message = periodToSign(mesh.trust.externalAad, offers[0]?.part.payload as Uint8Array);
    const combiner = blsCombiner<PeriodOffer>(mesh, checks, message, ({ partial }) => partial);
    signature = () => combiner.signature();
    return combiner.findInvalid(offers);
  };
  const { parts } = await mesh.ask(mesh.quorum.t, ask, { findInvalid, signal });
  const { payload, memberKeys } = (parts[0] as Answers<PeriodOffer>[number]).part;
  return { ...decodePeriodPayload(payload), encoded: encodePeriod(payload, signature()), memberKeys };
}

export interface CredentialInputs {
  readonly period: SignedPeriod;
  /** A positive attestation record that lasts until the end of the period. */
  readonly record: Uint8Array;
  /** Signs with the key that the record attests. */
  readonly signer: DeviceIdentity;
  readonly signal: AbortSignal | undefined;
}

/**
 * Requests an anonymous credential from the committee.
 * @throws GatherError with the errors of members; the signal's reason
 */
export async function requestCredential(
  { mesh }: Context,
  { period: { period, keyNumber, key, memberKeys, encoded }, record, signer, signal }: CredentialInputs,
): Promise<HeldCredential> {
  const { policy } = decodeAttestationRecord(record);
  const blinding = blind(claimOf(policy, period), (length) => randomBytes(length));
  const body = async (channelBinding: Uint8Array): Promise<Uint8Array> => {
    const request = { record, keyNumber, period, blinded: blinding.request, channelBinding };
    const signature = await signer.sign(requestToSign(request, mesh.trust.externalAad));
    return encodeCredentialRequest({ ...request, signature });
  };
  const ask = async (member: CommitteeMember, stop: AbortSignal): Promise<Uint8Array> => {
    const answer = await mesh.request(member, {
      method: "POST",
      path: ATTESTATION_PATH.credential,
      body,
      signal: stop,
    });
    return decodeCredentialPart(answer.body);
  };
  let credential: Credential | undefined;
  // Single parts are verified only if their combination is invalid.
  const findInvalid = (answers: Answers<Uint8Array>): readonly MemberFailure<CommitteeMember>[] => {
    const parts = answers.map(({ member, part }) => ({ seat: member.seat, part }));
    credential = unblind(decodeCredentialKey(key), blinding, parts);
    if (credential !== undefined) return [];
    const invalid = answers.filter(({ member, part }) => {
      const memberKey = decodeMemberKey(memberKeys[member.seat - 1] ?? new Uint8Array());
      return !verifyCredentialPart(memberKey, blinding, part);
    });
    // Valid parts fail together only if more than f members have lied about their keys.
    const senders = invalid.length > 0 ? invalid : answers;
    return senders.map(({ member }) => ({ member, error: lied(member, "an invalid part of a credential") }));
  };
  await mesh.ask(mesh.quorum.t, ask, { findInvalid, signal });
  return { period: encoded, policy, credential: encodeCredential(credential as Credential) };
}
