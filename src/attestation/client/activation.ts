/** Has the swarm confirm that this machine's attestation key is in a TPM that its manufacturer certified. */
import { sha256 } from "@noble/hashes/sha2.js";

import {
  SECRET_LENGTH,
  activationPayload,
  activationToSign,
  checkActivationRequest,
  decodeCredential,
  encodeActivation,
  encodeActivationRequest,
  verifyActivation,
} from "../evidence/tpm/activation.js";
import { parsePublicArea } from "../evidence/tpm/structures.js";
import { endorsementChain } from "../evidence/vendor-certificate.js";
import { equalBytes } from "../../base/crypto/bytes.js";
import { ATTESTATION_PATH } from "../core/paths.js";
import { coseStatementDigest } from "../../committee/core/evidence.js";
import { seconds } from "../../base/runtime/clock.js";
import { SwarmkeepError } from "../../base/statements/errors.js";
import { activationTrust } from "./attestation.js";
import type { Tpm } from "./collectors/tpm.js";
import type { IssuanceContext } from "../../ca/client/device/issuance.js";
import { askPartial } from "../../ca/client/device/member-answers.js";
import { askInRounds } from "../../ca/client/device/rounds.js";
import { type AskPartial, combineByBls } from "../../ca/client/device/swarm-signing.js";

export interface ActivationOptions {
  readonly tpm: Tpm;
  /** Certificates of the manufacturer up to the authority that the policy names, DER, in any order. */
  readonly authorities: readonly Uint8Array[];
  readonly attempts: number;
  readonly signal: AbortSignal | undefined;
}

/**
 * Returns the stored statement if it is still valid. Otherwise each of t members challenges the TPM, and signs once it has
 * decrypted the challenge.
 * @throws SwarmkeepError `no-endorsement-certificate`, those of `askInRounds` and of the TPM; Refusal and EvidenceError for invalid
 * certificates
 */
export async function activated(context: IssuanceContext, options: ActivationOptions): Promise<Uint8Array> {
  const { store, mesh, checks, clock } = context;
  const { tpm, authorities, attempts, signal } = options;
  const attestationKey = await tpm.attestationKey(signal);
  const { name } = parsePublicArea(attestationKey, "attestation key", "the attestation key");
  const stored = await store.activation();
  if (stored !== undefined && isCurrent(context, stored, { name, authorities })) return stored;
  return tpm.withEndorsementKey(async (endorsementKey) => {
    const chain = endorsementChain(endorsementKey.certificate, authorities);
    const request = { chain, endorsementKey: endorsementKey.key, attestationKey };
    const encoded = await askInRounds(context, { attempts, signal }, async () => {
      const { externalAad, generation } = mesh.trust;
      const { activation } = checkActivationRequest({ ...request, secret: null }, generation, seconds(clock));
      const payload = activationPayload(activation);
      const message = activationToSign(externalAad, payload);
      const signed = { message, digest: coseStatementDigest(message) };
      const path = ATTESTATION_PATH.tpmActivation;
      const ask: AskPartial = async (member, stop) => {
        const challenged = encodeActivationRequest({ ...request, secret: null });
        const answer = await mesh.request(member, { method: "POST", path, body: challenged, signal: stop });
        const found = await endorsementKey.activate(decodeCredential(answer.body));
        // A dishonest member could choose a longer secret.
        const secret = found.subarray(0, SECRET_LENGTH);
        const body = async (): Promise<Uint8Array> => encodeActivationRequest({ ...request, secret });
        return askPartial(mesh, member, { path, body, signed, signal: stop }, checks);
      };
      return encodeActivation(payload, await combineByBls(mesh, message, ask, { checks, signal }));
    });
    await store.saveActivation(encoded);
    return encoded;
  }, signal);
}

/** Whether a stored statement is about this attestation key and the highest of these authorities, and signed by the keys in office. */
function isCurrent(
  context: IssuanceContext,
  stored: Uint8Array,
  { name, authorities }: { readonly name: Uint8Array; readonly authorities: readonly Uint8Array[] },
): boolean {
  try {
    const { attestationKey, authority } = verifyActivation(stored, activationTrust(context));
    const certificate = authorities.find((one) => equalBytes(sha256(one), authority));
    const others = authorities.filter((one) => one !== certificate);
    const isHighest = certificate !== undefined && endorsementChain(certificate, others).length === 1;
    return isHighest && equalBytes(attestationKey, name);
  } catch (error) {
    if (error instanceof SwarmkeepError) return false;
    throw error;
  }
}
