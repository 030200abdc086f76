/** Published evidence of real machines in the format of this project. */
import { type Tee } from "../../../src/attestation/evidence/dcap-quote.js";
import { encodeTpm2 } from "../../../src/attestation/evidence/kinds/tpm2.js";
import { evidenceFromFiles } from "../../../src/attestation/evidence/vendor-files.js";
import { readVectorBytes } from "../../vectors.js";

/** Times at which the evidence is valid. */
export const SNP_TIME = Date.parse("2023-01-01") / 1_000;
export const DCAP_TIME = Date.parse("2025-07-01") / 1_000;

/** Files to read instead of others. */
type Replaced = ReadonlyMap<string, string>;
const NONE: Replaced = new Map();

const read = (replaced: Replaced, name: string): Uint8Array =>
  Uint8Array.from(readVectorBytes("attestation", replaced.get(name) ?? name));

export function snpEvidence(replaced: Replaced = NONE): Uint8Array {
  const names = ["sev-snp/attestation.bin", "sev-snp/vcek.testcer", "sev-snp/milan.testcer"];
  return evidenceFromFiles(names.map((name) => read(replaced, name))).evidence;
}

export function dcapEvidence(tee: Tee, replaced: Replaced = NONE): Uint8Array {
  const names = [`dcap/${tee}_quote`, `dcap/${tee}_quote_collateral.json`];
  return evidenceFromFiles(names.map((name) => read(replaced, name))).evidence;
}

/** Reads the registers from the file of tpm2-tools: TPML_PCR_SELECTION, then lists of 8 TPM2B_DIGEST, little-endian. */
function registersIn(file: Uint8Array): readonly Uint8Array[] {
  const view = new DataView(file.buffer);
  const first = 4 + 16 * 8 + 4;
  const count = view.getUint32(first, true);
  return Array.from({ length: count }, (_, at) => file.slice(first + 4 + 66 * at + 2, first + 4 + 66 * at + 34));
}

export function tpmEvidence(replaced: Replaced = NONE): Uint8Array {
  return encodeTpm2({
    quote: read(replaced, "tpm2/quote.out"),
    signature: read(replaced, "tpm2/quotesig.out"),
    key: read(replaced, "tpm2/ak.pub"),
    registers: registersIn(read(replaced, "tpm2/quotepcr.out")),
    eventLog: null,
  });
}

export const tpmKeyName = (): Uint8Array => read(NONE, "tpm2/ak.name");
