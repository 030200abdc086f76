/**
 * Makes evidence of the files that vendors' tools write: a report or quote, with certificates or collateral beside it. Files are
 * recognised by their content, in any order. Nothing is verified here.
 */
import { equalBytes } from "../../base/crypto/bytes.js";
import { encodeDcap } from "./dcap.js";
import { collateralAmong } from "./dcap-files.js";
import { type Tee, parseDcapQuote, teeOfQuote, withoutExtraBytes } from "./dcap-quote.js";
import { type CollectedEvidence, decodeEvidenceFile } from "./evidence-file.js";
import { nitro } from "./kinds/nitro.js";
import { PSA, encodePsa } from "./kinds/psa.js";
import { encodeSevSnp, sevSnp } from "./kinds/sev-snp.js";
import { sgx } from "./kinds/sgx.js";
import { tdx } from "./kinds/tdx.js";
import { TPM2 } from "./kinds/tpm2.js";
import { type Paravisor, isHclReport, parseHclReport } from "./paravisor.js";
import { REPORT_LENGTH, isSnpReport, parseSnpReport } from "./snp-report.js";
import { tpmEvidenceFromFiles } from "./tpm/tool-files.js";
import { chainAbove, unlessRefused } from "./vendor-certificate.js";
import { listIssuer } from "./vendor-crl.js";
import { notEvidence, objectsIn } from "./vendor-objects.js";
import { keyOfCertificate } from "./vendor-x509.js";

type Files = readonly Uint8Array[];

/** A COSE_Sign1 is an array of four items that begins with a short header, with or without CBOR tag 18. */
const isTagged = (file: Uint8Array): boolean => file[0] === 0xd2;
function isSign1(file: Uint8Array): boolean {
  const [array, header = 0, map = 0] = file.subarray(isTagged(file) ? 1 : 0);
  return array === 0x84 && header >> 5 === 2 && (header === 0x58 || map >> 5 === 5) && file.length > 64;
}

/** Decodes Swarmkeep's own evidence file, which is a CBOR array of two items. */
const ownEvidence = (file: Uint8Array): CollectedEvidence | undefined =>
  file[0] === 0x82 ? unlessRefused(() => decodeEvidenceFile(file)) : undefined;

/** Returns the evidence of a TPM among the files. */
function tpmAmong(files: Files): Uint8Array | undefined {
  return tpmEvidenceFromFiles(files) ?? files.map(ownEvidence).find((own) => own?.kind === TPM2.number)?.evidence;
}

function ofAmd(report: Uint8Array, files: Files, paravisor?: Paravisor): CollectedEvidence {
  const { certificates: all, lists } = objectsIn(files);
  const parsed = parseSnpReport(report);
  // A folder may have the keys of other chips, or of earlier firmware.
  const keys = all.filter(({ isAuthority }) => !isAuthority);
  const leaf = keys.find((one) => unlessRefused(() => parsed.isSignedBy(keyOfCertificate(one, "key")))) ?? keys[0];
  if (leaf === undefined) throw notEvidence(`the certificate of the ${parsed.signer} is missing beside the report`);
  const certificates = chainAbove(leaf, all);
  const isOwn = (name: Uint8Array): boolean =>
    all.some(({ subject, encoded }) => equalBytes(subject, name) && certificates.includes(encoded));
  const own = lists.filter((list) => isOwn(listIssuer(list, "list")));
  // If no CRL belongs to this chain, pass on the unrelated CRLs, so that verification reports the mistake.
  const evidence = encodeSevSnp({ report, certificates, lists: own.length > 0 ? own : lists, paravisor });
  return { kind: sevSnp().number, evidence };
}

function ofIntel(file: Uint8Array, files: Files, paravisor?: Paravisor): CollectedEvidence {
  const tee = teeOfQuote(file) as Tee;
  const quote = withoutExtraBytes(file, tee);
  const collateral = collateralAmong(objectsIn(files), parseDcapQuote(quote, tee).chain, tee);
  return { kind: (tee === "tdx" ? tdx() : sgx()).number, evidence: encodeDcap({ quote, collateral, paravisor }) };
}

function ofAzure(file: Uint8Array, files: Files): CollectedEvidence {
  const { hardware, report, claims } = parseHclReport(file);
  const paravisor = { claims, quote: tpmAmong(files) ?? null };
  if (hardware === "sev-snp") return ofAmd(report, files, paravisor);
  const quote = files.find((one) => teeOfQuote(one) === "tdx");
  if (quote === undefined) throw notEvidence("the TDX quote is missing beside Azure's report");
  return ofIntel(quote, files, paravisor);
}

/** Converts a COSE_Sign1 file to PSA or Nitro evidence. Only a PSA token comes with a separate key file. */
function ofSign1(token: Uint8Array, files: Files): CollectedEvidence {
  const [key] = objectsIn(files).keys;
  if (key !== undefined && isTagged(token)) return { kind: PSA.number, evidence: encodePsa({ token, key }) };
  if (Buffer.from(token).includes("module_id")) return { kind: nitro().number, evidence: token };
  throw notEvidence("the public key is missing beside the token");
}

/** Formats in order of precedence. Azure's report comes first, because a quote accompanies it. */
const FORMATS: readonly (readonly [
  is: (file: Uint8Array) => boolean,
  make: (file: Uint8Array, others: Files) => CollectedEvidence,
])[] = [
  [isHclReport, ofAzure],
  // An extended report has the host's table of certificates at its end.
  [isSnpReport, (file, others) => ofAmd(file.subarray(0, REPORT_LENGTH), [file.subarray(REPORT_LENGTH), ...others])],
  [(file) => teeOfQuote(file) !== undefined, ofIntel],
  [isSign1, ofSign1],
];

/**
 * Detects the format of a vendor tool's output files and converts them to evidence.
 * @throws SwarmkeepError `evidence-files`; Refusal `malformed`; EvidenceError for a report of an unknown version
 */
export function evidenceFromFiles(files: Files): CollectedEvidence {
  for (const [is, make] of FORMATS) {
    const [file, ...more] = files.filter(is);
    if (file === undefined) continue;
    if (more.length > 0) throw notEvidence(`they have ${more.length + 1} reports instead of one`);
    return make(
      file,
      files.filter((one) => one !== file),
    );
  }
  const [first, ...others] = files;
  if (first?.[0] === 0x82 && others.length === 0) return decodeEvidenceFile(first);
  const quote = tpmEvidenceFromFiles(files);
  if (quote !== undefined) return { kind: TPM2.number, evidence: quote };
  throw notEvidence(others.length === 0 ? "the file has none of the known formats" : "they do not belong together");
}
