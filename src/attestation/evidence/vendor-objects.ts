/** Finds certificates, revocation lists, keys and JSON in the files beside a report, by their content. */
import { DER, DerReader } from "../../base/encoding/der.js";
import { isTextOrDer, objectsOfFile } from "../../base/encoding/files/certificate-file.js";
import { SwarmkeepError } from "../../base/statements/errors.js";
import { decodeText } from "../../base/statements/text.js";
import { parseCertificateTable } from "./snp-report.js";
import { unlessRefused } from "./vendor-certificate.js";
import { isRevocationList } from "./vendor-crl.js";
import { type VendorCertificate, readVendorCertificate } from "./vendor-x509.js";

/** Maximum number of certificates, CRLs and keys in all files. */
const MAXIMUM_OBJECTS = 64;

export function notEvidence(problem: string): SwarmkeepError {
  return new SwarmkeepError(`the files are not recognised as evidence: ${problem}`, {
    kind: "usage",
    code: "evidence-files",
    advice:
      "Give a file written by `swarmkeep attest evidence`; a report of SEV-SNP or Azure and its certificates; an SGX or TDX quote and Intel's collateral; a Nitro document; or a PSA token and its public key.",
  });
}

export interface VendorObjects {
  readonly certificates: readonly VendorCertificate[];
  /** Revocation lists and SubjectPublicKeyInfo, DER. */
  readonly lists: readonly Uint8Array[];
  readonly keys: readonly Uint8Array[];
  readonly json: readonly string[];
}

/** Intel's services send chains in HTTP headers, with percent-encoding. */
const withoutEscapes = (text: string): string =>
  text.replaceAll(/%([0-9a-f]{2})/gi, (_, digits: string) => String.fromCharCode(Number.parseInt(digits, 16)));

/** Returns a file's certificates, CRLs and public keys; none for another format. @throws Refusal `malformed` for damage */
export function derObjectsIn(file: Uint8Array): readonly Uint8Array[] {
  if (!isTextOrDer(file)) return [];
  const text = decodeText(file);
  const read = (): readonly Uint8Array[] =>
    objectsOfFile(/-----(BEGIN%20|%0[AD])/i.test(text) ? withoutEscapes(text) : file)
      .filter(({ kind }) => kind === "certificate" || kind === "CRL" || kind === "public key")
      .map(({ der }) => der);
  // A nonce or a signature can begin like a key, and is shorter than any CRL.
  return file.length < 128 ? (unlessRefused(read) ?? []) : read();
}

/** Separates the headers that `curl --include` writes from the body. */
function partsOf(file: Uint8Array): readonly Uint8Array[] {
  const bytes = Buffer.from(file.buffer, file.byteOffset, file.length);
  let at = 0;
  // A proxy or a redirection adds its own headers.
  while (bytes.toString("latin1", at, at + 5) === "HTTP/" && bytes.includes("\r\n\r\n", at)) {
    at = bytes.indexOf("\r\n\r\n", at) + 4;
  }
  return at === 0 ? [file] : [file.subarray(0, at), file.subarray(at)];
}

function isKey(encoded: Uint8Array): boolean {
  return new DerReader(encoded, "file").enter(DER.sequence, "key").enter(DER.sequence, "algorithm").has(DER.oid);
}

/** Returns the PEM in the values of a JSON text, as Azure's metadata service has AMD's certificates. */
const pemInJson = (text: string): string => text.replaceAll(/\\[rn]/g, "\n").replaceAll("\\/", "/");

/**
 * Classifies the files' contents as certificates, CRLs, keys and JSON. Anything else is ignored, such as snpguest's
 * request file and the attributes of configfs-tsm.
 * @throws Refusal `malformed`; SwarmkeepError `evidence-files`
 */
export function objectsIn(files: readonly Uint8Array[]): VendorObjects {
  const json: string[] = [];
  const objects = files.flatMap(partsOf).flatMap((part) => {
    const table = unlessRefused(() => parseCertificateTable(part));
    if (table !== undefined) return table.flatMap(derObjectsIn);
    const text = decodeText(part);
    if (!/^\s*\{\s*"/.test(text)) return derObjectsIn(part);
    json.push(text);
    return text.includes('"vcekCert"') ? objectsOfFile(pemInJson(text)).map(({ der }) => der) : [];
  });
  if (objects.length > MAXIMUM_OBJECTS) {
    throw notEvidence(`they have ${objects.length} certificates and lists, above the limit of ${MAXIMUM_OBJECTS}`);
  }
  const those = (is: (encoded: Uint8Array) => boolean): readonly Uint8Array[] =>
    objects.filter((one) => unlessRefused(() => is(one)));
  return {
    certificates: objects.flatMap((one) => unlessRefused(() => readVendorCertificate(one, "certificate")) ?? []),
    lists: those(isRevocationList),
    keys: those(isKey),
    json,
  };
}
