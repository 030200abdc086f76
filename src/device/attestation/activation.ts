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
} from "../../attestation/evidence/tpm/activation.js";
import { parsePublicArea } from "../../attestation/evidence/tpm/structures.js";
import { endorsementChain, unlessRefused } from "../../attestation/evidence/vendor-certificate.js";
import { keyOfCertificate, readVendorCertificate } from "../../attestation/evidence/vendor-x509.js";
import { equalBytes } from "../../base/crypto/bytes.js";
import { ATTESTATION_PATH } from "../../attestation/core/paths.js";
import { coseStatementDigest } from "../../committee/core/evidence.js";
import { seconds } from "../../base/runtime/clock.js";
import { SwarmkeepError } from "../../base/statements/errors.js";
import { activationTrust } from "./attestation.js";
import { optionMissing } from "../../attestation/client/collectors/missing-options.js";
import type { WantedActivation } from "../../attestation/client/collectors/tpm2.js";
import type { IssuanceContext } from "../certificates/issuance.js";
import { askPartial } from "../mesh/member-answers.js";
import { askInRounds } from "../mesh/rounds.js";
import { type AskPartial, combineByBls } from "../mesh/swarm-signing.js";

export interface ActivationOptions extends WantedActivation {
  readonly attempts: number;
  readonly signal: AbortSignal | undefined;
}

/**
 * Returns the committee's activation statement for the attestation key, reusing the stored statement while it is valid.
 * Otherwise t members each send the TPM an encrypted challenge, and sign once the TPM has decrypted it.
 * @throws SwarmkeepError `no-endorsement-certificate`, `no-endorsement-chain`, `evidence-option-missing`, those of `askInRounds` and of the TPM; Refusal and EvidenceError for invalid
 * certificates
 */
export async function activated(context: IssuanceContext, options: ActivationOptions): Promise<Uint8Array> {
  const { store, mesh, checks, clock } = context;
  const { tpm, attestationKey, named, attempts, signal } = options;
  const { name } = parsePublicArea(attestationKey.area, "attestation key", "the attestation key");
  const stored = await store.activation();
  const known = stored && unlessRefused(() => verifyActivation(stored, activationTrust(context)));
  const isUnder = (authority: Uint8Array): boolean =>
    known !== undefined && equalBytes(known.attestationKey, name) && equalBytes(known.authority, authority);
  if (stored !== undefined && named.some(isUnder)) return stored;
  const chain = await chosenChain(options, seconds(clock));
  if (stored !== undefined && isUnder(sha256(chain.at(-1) as Uint8Array))) return stored;
  const certified = keyOfCertificate(readVendorCertificate(chain[0] as Uint8Array, "certificate"), "certificate");
  const endorsementKey = await tpm.endorsementKey(certified, signal);
  const request = { chain, endorsementKey: endorsementKey.area, attestationKey: attestationKey.area };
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
      const found = await tpm.activate(endorsementKey, attestationKey, decodeCredential(answer.body), signal);
      // Cut the secret to its proper length, since a dishonest member could have encrypted a longer one.
      const secret = found.subarray(0, SECRET_LENGTH);
      const body = async (): Promise<Uint8Array> => encodeActivationRequest({ ...request, secret });
      return askPartial(mesh, member, { path, body, signed, signal: stop }, checks);
    };
    return encodeActivation(payload, await combineByBls(mesh, message, ask, { checks, signal }));
  });
  await store.saveActivation(encoded);
  return encoded;
}

/**
 * Builds the chain for one of the TPM's endorsement certificates. The chain ends at a CA that the policy names or, if
 * it names none, at the highest CA supplied.
 */
async function chosenChain(options: ActivationOptions, time: number): Promise<readonly Uint8Array[]> {
  const { tpm, certificate, authorities, named, signal } = options;
  const { certificates: inTpm, issuers } = await tpm.certificates(signal);
  const certificates = certificate === undefined ? inTpm : [certificate];
  if (certificates.length === 0) {
    throw new SwarmkeepError("the TPM contains no certificate of its endorsement key", {
      kind: "environment",
      code: "no-endorsement-certificate",
      advice:
        "Get it from the manufacturer with `tpm2_getekcertificate`, and give it to --endorsement-certificate. Otherwise ask the registrar for a policy that lists the machine's attestationKey instead of endorsementAuthority.",
    });
  }
  const isNamed = (one: Uint8Array): boolean => named.some((digest) => equalBytes(digest, sha256(one)));
  // Among reissued certificates of one authority, the first one is taken.
  const others = [...authorities, ...issuers].toSorted((a, b) => Number(isNamed(b)) - Number(isNamed(a)));
  const chains = certificates.map((one) => unlessRefused(() => endorsementChain(one, others, time)) ?? []);
  const isGiven = (one: Uint8Array): boolean => authorities.some((given) => equalBytes(given, one));
  for (const chain of chains) {
    const end = chain.findLastIndex(named.length > 0 ? isNamed : isGiven);
    if (end > 0) return chain.slice(0, end + 1);
  }
  if (chains.some((chain) => chain.findLastIndex(isGiven) > 0)) {
    throw optionMissing(
      "the given certificates do not lead from its TPM to a CA that the policy names",
      "--endorsement-authority <file...> with further certificates",
    );
  }
  throw new SwarmkeepError(
    "none of the given authorities has certified this TPM, directly or through those in the TPM",
    {
      kind: "usage",
      code: "no-endorsement-chain",
      advice:
        "Give --endorsement-authority all CA certificates between the TPM's certificate and the CA in the policy. `tpm2_getekcertificate` prints the TPM's certificate, which names its issuer.",
    },
  );
}
