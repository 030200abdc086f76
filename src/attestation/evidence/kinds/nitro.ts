/**
 * Attestation documents of AWS Nitro Enclaves: COSE_Sign1 with the chain of certificates in its payload, as documented at
 * https://docs.aws.amazon.com/enclaves/latest/user/verify-root.html
 */
import { type CborLimits, type CborValue, decodeCbor } from "../../../base/encoding/cbor.js";
import { decodeCoseSign1, sigStructure } from "../../../base/encoding/cose.js";
import { type Reader, bytes, entry, list, map, nullable, optional, text, uint } from "../../../base/encoding/reader.js";
import { malformed } from "../../../base/encoding/refusal.js";
import { concatBytes } from "../../../base/crypto/bytes.js";
import { COSE_HEADER } from "../../../base/statements/cose.js";
import { EvidenceError } from "../errors.js";
import { type Claims, type EvidenceKind, type VendorRoots, lengths } from "../evidence.js";
import { isSignedBy } from "../keys.js";
import { MAXIMUM_CHAIN, unlessRefused, verifyChain } from "../vendor-certificate.js";
import { keyOfCertificate } from "../vendor-x509.js";

/** The AWS Nitro Enclaves root, G1: its fingerprint is on the page above. */
const AWS_ROOTS: VendorRoots = new Map([
  ["641a0321a3e244efe456463195d606317ed7cdcc3c1756e09893f3c68f79bb5b", "AWS Nitro Enclaves"],
]);

const MAXIMUM_LENGTH = 24_576;
const LIMITS: CborLimits = { maximumLength: MAXIMUM_LENGTH, maximumDepth: 2, hasAnyOrder: true };
/** ECDSA with SHA-384 (RFC 9053). */
const ES384 = -35;
const REGISTERS = 32;
const REGISTER_NAMES = Array.from({ length: REGISTERS }, (_, number) => `pcr${number}`);

const readRegisters: Reader<ReadonlyMap<number, Uint8Array>> = (value, field) => {
  if (!(value instanceof Map) || value.size === 0 || value.size > REGISTERS) {
    throw malformed(field, `must be a map of 1 to ${REGISTERS} registers`);
  }
  const read = [...value].map(([key, digest]) => {
    const number = uint(REGISTERS - 1)(key, `${field} key`);
    return [number, bytes(48)(digest, `${field}[${number}]`)] as const;
  });
  return new Map(read);
};

const readDocument = map({
  module: entry(
    "module_id",
    text("a name of at most 256 characters", (name) => name.length <= 256),
  ),
  digest: entry(
    "digest",
    text("SHA384", (name) => name === "SHA384"),
  ),
  milliseconds: entry("timestamp", uint()),
  registers: entry("pcrs", readRegisters),
  certificate: entry("certificate", bytes(1, 1_024)),
  authorities: entry("cabundle", list(bytes(1, 1_024), 1, MAXIMUM_CHAIN - 1)),
  publicKey: optional("public_key", nullable(bytes(0, 1_024))),
  userData: optional("user_data", nullable(bytes(0, 1_024))),
  nonce: optional("nonce", nullable(bytes(0, 1_024))),
});

/** Numbers of fields that a document may have. */
const FIELD_COUNTS = [9, 8, 7, 6];
const isIndefinite = (payload: Uint8Array): boolean => payload[0] === 0xbf && payload.at(-1) === 0xff;

/**
 * Decodes the document's CBOR map. Newer hosts encode it with an indefinite length, which the decoder does not support.
 * So each possible field count is tried as a definite length; only the right one consumes exactly all bytes.
 */
function fieldsIn(payload: Uint8Array, field: string): CborValue {
  for (const count of isIndefinite(payload) ? FIELD_COUNTS : []) {
    const definite = concatBytes(Uint8Array.of(0xa0 | count), payload.subarray(1, -1));
    const fields = unlessRefused(() => decodeCbor(definite, field, LIMITS));
    if (fields !== undefined) return fields;
  }
  return decodeCbor(payload, field, LIMITS);
}

/**
 * Returns the verifier of Nitro attestation documents.
 * @param roots overrides AWS's root certificate, for tests
 */
export function nitro(roots: VendorRoots = AWS_ROOTS): EvidenceKind {
  return {
    name: "nitro",
    number: 5,
    maximumLength: MAXIMUM_LENGTH,
    measurements: new Map(lengths(REGISTER_NAMES, 48)),
    versions: [],
    currentStatus: undefined,
    identifying: { names: ["pcr0", "pcr8"], otherwise: "any image" },
    verify(evidence, time): Claims {
      const field = "evidence";
      const message = decodeCoseSign1(evidence, field, {
        tagged: evidence[0] === 0xd2 ? "required" : "absent",
        limits: LIMITS,
      });
      if (message.protectedHeader.get(COSE_HEADER.alg) !== ES384) {
        throw new EvidenceError("evidence-unsupported", field, "is not signed with ES384");
      }
      const document = readDocument(fieldsIn(message.payload, field), field);
      // The bundle begins with the root.
      const chain = [document.certificate, ...document.authorities.toReversed()];
      const { leaf } = verifyChain(chain, { roots, time, field: `${field}.certificates` });
      const signed = sigStructure(message.protectedHeader, new Uint8Array(), message.payload);
      const key = keyOfCertificate(leaf, `${field}.certificates[0]`);
      if (!isSignedBy(key, { hash: "sha384", form: "raw" }, signed, message.signature)) {
        throw new EvidenceError("evidence-forged", field, "is not signed by the key of its certificate");
      }
      return {
        nonce: document.nonce ?? new Uint8Array(),
        measurements: new Map([...document.registers].map(([number, digest]) => [`pcr${number}`, digest])),
        versions: new Map(),
        status: undefined,
        // An enclave in debug mode has zeros instead of the digest of its image.
        isDebug: document.registers.get(0)?.every((byte) => byte === 0) ?? true,
      };
    },
  };
}
