/**
 * Stands in for snpguest: writes a report for SWARMKEEP_NONCE and its certificates into the current folder.
 * Arguments: a file with the test root and its key, and the version of the firmware.
 */
import { createPrivateKey } from "node:crypto";
import { mkdirSync, readFileSync, writeFileSync } from "node:fs";

import { decodeSevSnp } from "../../src/attestation/evidence/kinds/sev-snp.js";
import { parsePem, pem } from "../../src/base/encoding/pem.js";
import { snpMachine } from "../attestation/evidence/made-evidence.js";

const text = readFileSync(process.argv[2] as string, "utf8");
const ark = {
  name: "ARK",
  curve: "P-384",
  certificate: parsePem(text)[0]?.der as Uint8Array,
  privateKey: createPrivateKey(text),
  point: new Uint8Array(),
} as const;
const nonce = Buffer.from(process.env["SWARMKEEP_NONCE"] as string, "hex");
const { evidence } = snpMachine({ ark, nonce, snp: Number(process.argv[3]), version: 5, isMasked: true });
const { report, certificates } = decodeSevSnp(evidence);
writeFileSync("report.bin", report);
mkdirSync("certs");
for (const [at, name] of ["vcek", "ask", "ark"].entries()) {
  writeFileSync(`certs/${name}.pem`, pem("CERTIFICATE", certificates[at] as Uint8Array));
}
