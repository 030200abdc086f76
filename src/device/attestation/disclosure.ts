/**
 * Discloses single measurements of this machine's attestation record, with the swarm's signature
 * (docs/protocol/anonymous-credentials.md, section 5).
 */
import { randomBytes } from "node:crypto";

import { equalBytes } from "../../base/crypto/bytes.js";
import { ENDORSEMENT_AUTHORITY } from "../../attestation/evidence/evidence.js";
import { evidenceKind } from "../../attestation/evidence/kinds.js";
import { type AttestationPolicy, decodePolicy, encodePolicy, policyDigest } from "../../attestation/evidence/policy.js";
import { parsePolicyFile } from "../../attestation/evidence/policy-file.js";
import { verifyActivation } from "../../attestation/evidence/tpm/activation.js";
import { decodeAttestationRecord } from "../../ca/core/attestation-record.js";
import {
  type Measurement,
  commitmentsPayload,
  commitmentsToSign,
  encodeDisclosure,
} from "../../attestation/core/anonymous/claim-disclosure.js";
import { ATTESTATION_PATH } from "../../attestation/core/paths.js";
import { encodeClaimRequest, openingsOf } from "../../attestation/core/anonymous/claim-request.js";
import { coseStatementDigest } from "../../committee/core/evidence.js";
import { seconds } from "../../base/runtime/clock.js";
import { SwarmkeepError } from "../../base/runtime/errors.js";
import { activationTrust } from "./attestation.js";
import { policyOfRecord } from "./attested-issuance.js";
import type { IssuanceContext } from "../certificates/issuance.js";
import { type RoundsOptions, askInRounds } from "../mesh/rounds.js";
import { signByBls } from "../mesh/swarm-signing.js";
import type { EvidenceSource } from "../../attestation/client/evidence-source.js";

export interface DisclosureOptions extends RoundsOptions {
  readonly names: readonly string[];
  readonly source: EvidenceSource;
}

/** Returns the record's policy, which decided what was measured; undefined if neither the device nor the mesh has it any more. */
async function policyOf(
  context: IssuanceContext,
  record: Uint8Array,
  signal?: AbortSignal,
): Promise<AttestationPolicy | undefined> {
  const file = await context.store.attestationPolicy();
  const own = file && encodePolicy(parsePolicyFile(file, "the appraisal policy"));
  if (own !== undefined && equalBytes(policyDigest(own), decodeAttestationRecord(record).policy))
    return decodePolicy(own);
  try {
    return decodePolicy(await policyOfRecord(context, signal));
  } catch (error) {
    if (error instanceof SwarmkeepError && error.code === "no-attestation-policy") return undefined;
    throw error;
  }
}

/** Measures the machine again, since a record has only the digest. The result is by ascending name. */
async function measure(
  context: IssuanceContext,
  record: Uint8Array,
  { source, signal }: DisclosureOptions,
): Promise<Measurement[]> {
  const policy = await policyOf(context, record, signal);
  const { kind, evidence } = await source(new Uint8Array(randomBytes(32)), signal, policy);
  const { measurements, endorsement } = evidenceKind(kind).verify(evidence, seconds(context.clock));
  const all = new Map(measurements);
  if (endorsement)
    all.set(ENDORSEMENT_AUTHORITY, verifyActivation(endorsement.activation, activationTrust(context)).authority);
  return [...all].map(([name, value]) => ({ name, value })).toSorted((a, b) => (a.name < b.name ? -1 : 1));
}

/**
 * Returns a disclosure for `verifyClaimDisclosure`. Members sign commitments to all measurements, and do not learn which are opened.
 * @throws SwarmkeepError `no-record`, `unknown-claim`, `too-few-validators`, or the validators' reason; errors of the source
 */
export async function discloseClaims(context: IssuanceContext, options: DisclosureOptions): Promise<Uint8Array> {
  const { store, mesh, checks } = context;
  const { names, signal } = options;
  const record = await store.attestation();
  if (record === undefined) {
    throw new SwarmkeepError("this device has no attestation record", {
      kind: "usage",
      code: "no-record",
      advice: "Run `swarmkeep attest` first.",
    });
  }
  await mesh.ensureCurrent([], signal);
  const request = {
    record,
    seed: new Uint8Array(randomBytes(32)),
    measurements: await measure(context, record, options),
  };
  const openings = openingsOf(request);
  const known = openings.map(({ name }) => name);
  const unknown = names.length === 0 ? "" : names.find((name) => !known.includes(name));
  if (unknown !== undefined) {
    throw new SwarmkeepError(`this machine has no measurement ${JSON.stringify(unknown)}`, {
      kind: "usage",
      code: "unknown-claim",
      advice: `Name one or more of its measurements: ${known.join(", ")}.`,
      details: { name: unknown, known },
    });
  }
  const body = (): Promise<Uint8Array> => Promise.resolve(encodeClaimRequest(request));
  return askInRounds(context, options, async () => {
    const { externalAad } = mesh.trust;
    const payload = commitmentsPayload(decodeAttestationRecord(record), openings);
    const message = commitmentsToSign(externalAad, payload);
    const signed = { message, digest: coseStatementDigest(message) };
    const signature = await signByBls(mesh, ATTESTATION_PATH.credentialClaims, { signed, body, signal }, checks);
    const chosen = openings.filter(({ name }) => names.includes(name));
    return encodeDisclosure(payload, signature, chosen);
  });
}
