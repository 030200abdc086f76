/**
 * Quotes of a TPM 2.0: "Trusted Platform Module Library", part 2 (structures). A quote is signed by an attestation key,
 * which signs only what the TPM itself made. No vendor certifies that key: either a policy lists it, or the policy
 * names a manufacturer's CA and the committee has confirmed that the key is in a TPM whose endorsement key that CA
 * certified (`tpm/activation.ts`).
 */
import { decodeCbor, encodeCbor } from "../../../base/encoding/cbor.js";
import { DerReader } from "../../../base/encoding/der.js";
import { readSubjectPublicKeyInfo } from "../../../base/encoding/public-key-info.js";
import { bytes, extendedTuple, list, nullable, tuple } from "../../../base/encoding/reader.js";
import { equalBytes } from "../../../base/crypto/bytes.js";
import { EvidenceError } from "../errors.js";
import { type Claims, type Endorsement, type EvidenceKind, lengths, ENDORSEMENT_AUTHORITY } from "../evidence.js";
import { bootClaims } from "../boot/claims.js";
import { IMAGE_SIGNER, type ImageSignature, readImageSignature } from "../boot/image-signature.js";
import { MAXIMUM_EVENT_LOG } from "../event-log.js";
import { isSignedBy } from "../keys.js";
import { MAXIMUM_ACTIVATION_LENGTH } from "../tpm/activation.js";
import { BANKS, REGISTERS } from "../tpm/banks.js";
import { type SignedQuote, verifyQuote } from "../tpm/quote.js";
import { type TpmKey, parseCertifiedName, parsePublicArea, parseTpmSignature } from "../tpm/structures.js";

const MAXIMUM_LENGTH = MAXIMUM_EVENT_LOG + 8_192;
const REGISTER_NAMES = Array.from({ length: REGISTERS }, (_, number) => `pcr${number}`);

/** Shows that the swarm has activated the attestation key, and that the device's own key is in the same TPM. */
export interface Tpm2Endorsement {
  /** The committee's statement about the attestation key. */
  readonly activation: Uint8Array;
  /** TPM2B_PUBLIC of the device's key. */
  readonly deviceKey: Uint8Array;
  /** TPMS_ATTEST and TPMT_SIGNATURE of TPM2_Certify by the attestation key. */
  readonly certification: Uint8Array;
  readonly signature: Uint8Array;
}

export interface Tpm2Evidence extends SignedQuote {
  /** The firmware's log of its measurements, as Linux has it in `binary_bios_measurements`. */
  readonly eventLog: Uint8Array | null;
  readonly endorsement?: Tpm2Endorsement | undefined;
  readonly imageSignature?: ImageSignature | undefined;
}

const QUOTED = {
  quote: bytes(1, 1_024),
  signature: bytes(1, 1_024),
  key: bytes(1, 1_024),
  registers: list(bytes(20, 64), 1, BANKS.size * REGISTERS),
  eventLog: nullable(bytes(1, MAXIMUM_EVENT_LOG)),
};
const readEndorsement = tuple<Tpm2Endorsement>({
  activation: bytes(1, MAXIMUM_ACTIVATION_LENGTH),
  deviceKey: bytes(1, 1_024),
  certification: bytes(1, 1_024),
  signature: bytes(1, 1_024),
});
const readEvidence = extendedTuple(QUOTED, { endorsement: readEndorsement });
/** The endorsement is encoded as null only when an image signature follows, so that the encoding is unique. */
const WITH_IMAGE = { ...QUOTED, endorsement: nullable(readEndorsement), imageSignature: readImageSignature };
const readWithImage = tuple<Omit<Tpm2Evidence, "endorsement"> & { endorsement: Tpm2Endorsement | null }>(WITH_IMAGE);

export function encodeTpm2(evidence: Tpm2Evidence): Uint8Array {
  const { quote, signature, key, registers, eventLog, endorsement: own, imageSignature: image } = evidence;
  const endorsement = own && [own.activation, own.deviceKey, own.certification, own.signature];
  const optional = image ? [endorsement ?? null, [image.key, image.signature]] : endorsement ? [endorsement] : [];
  return encodeCbor([quote, signature, key, registers, eventLog, ...optional]);
}

/** Decodes a CBOR-encoded `Tpm2Evidence`. @throws Refusal `malformed` */
export function decodeTpm2(evidence: Uint8Array): Tpm2Evidence {
  const decoded = decodeCbor(evidence, "evidence", { maximumLength: MAXIMUM_LENGTH, maximumDepth: 2 });
  const hasImage = Array.isArray(decoded) && decoded.length >= Object.keys(WITH_IMAGE).length;
  const { endorsement, ...parts } = (hasImage ? readWithImage : readEvidence)(decoded, "evidence");
  return { ...parts, ...(endorsement && { endorsement }) };
}

/** Checks that the attestation key certifies the device's key, as one that cannot leave the TPM. */
function checkEndorsement(
  { activation, deviceKey, certification, signature: encoded }: Tpm2Endorsement,
  attestationKey: TpmKey,
): Endorsement {
  const field = "evidence.endorsement";
  const own = parsePublicArea(deviceKey, "device key", `${field}.deviceKey`);
  const signature = parseTpmSignature(encoded, `${field}.signature`);
  const certified = parseCertifiedName(certification, `${field}.certification`);
  const isSigned =
    signature.hash !== "sha1" && isSignedBy(attestationKey.key, signature, certification, signature.signature);
  if (!isSigned || !equalBytes(certified, own.name)) {
    throw new EvidenceError(
      "evidence-forged",
      field,
      "is not a certification of the device's key by the attestation key",
    );
  }
  const info = new DerReader(new Uint8Array(own.key.export({ format: "der", type: "spki" })), `${field}.deviceKey`);
  return { activation, attestationKey: attestationKey.name, deviceKey: readSubjectPublicKeyInfo(info) };
}

export const TPM2: EvidenceKind = {
  name: "tpm2",
  number: 1,
  maximumLength: MAXIMUM_LENGTH,
  measurements: new Map([
    ...lengths(["attestationKey"], 34, 50, 66),
    ...lengths([ENDORSEMENT_AUTHORITY, IMAGE_SIGNER], 32),
    ...lengths(REGISTER_NAMES, 20, 32, 48, 64),
    ...lengths(["secureBoot"], 1),
  ]),
  versions: [],
  currentStatus: undefined,
  identifying: { names: ["attestationKey", ENDORSEMENT_AUTHORITY], otherwise: "any TPM" },
  verify(evidence): Claims {
    const parts = decodeTpm2(evidence);
    const quote = verifyQuote(parts);
    const { attestationKey } = quote;
    const { eventLog, imageSignature } = parts;
    const { measurements, boot } = bootClaims({ ...quote, eventLog, imageSignature });
    return {
      nonce: quote.nonce,
      measurements: new Map([
        ["attestationKey", attestationKey.name],
        ...[...quote.registers].map(([number, value]) => [`pcr${number}`, value] as const),
        ...measurements,
      ]),
      versions: new Map(),
      status: undefined,
      isDebug: false,
      boot,
      usesSha1: quote.usesSha1,
      endorsement: parts.endorsement && checkEndorsement(parts.endorsement, attestationKey),
    };
  },
};
