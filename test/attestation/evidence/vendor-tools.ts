/** Files as vendors' tools and services write them, for machines of a test vendor. */
import { createHash } from "node:crypto";

import { decodeDcap } from "../../../src/attestation/evidence/dcap.js";
import { encodeEvidenceFile } from "../../../src/attestation/evidence/evidence-file.js";
import { decodeSevSnp } from "../../../src/attestation/evidence/kinds/sev-snp.js";
import { TPM2, decodeTpm2 } from "../../../src/attestation/evidence/kinds/tpm2.js";
import { parsePublicArea } from "../../../src/attestation/evidence/tpm/structures.js";
import { concatBytes, toBytes } from "../../../src/base/crypto/bytes.js";
import { pem } from "../../../src/base/encoding/pem.js";
import {
  type Made,
  NONCE,
  type SnpMachine,
  bootedMachine,
  intelMachine,
  snpMachine,
  tpmMachine,
} from "./made-evidence.js";

const u32 = (value: number): Uint8Array => toBytes(value, 4).toReversed();
export const utf8 = (text: string): Uint8Array => new TextEncoder().encode(text);
export const asPem = (...certificates: readonly Uint8Array[]): string =>
  certificates.map((one) => pem("CERTIFICATE", one)).join("");

/** Returns a host's table of certificates, in a page of memory. */
export function certificateTable(contents: readonly Uint8Array[]): Uint8Array {
  let offset = 24 * (contents.length + 1);
  const entries = contents.map(({ length }, at) => {
    offset += length;
    // The authority for VLEKs has no GUID.
    return concatBytes(new Uint8Array(16).fill(at), u32(offset - length), u32(length));
  });
  return concatBytes(...entries, new Uint8Array(24), ...contents, new Uint8Array(4_096 - offset));
}

/** Returns the answers of Intel's PCS for a quote: the first as `curl --include` writes it. */
export function pcsAnswers({ evidence }: Made): Record<"tcb" | "identity" | "platformCrl" | "rootCrl", Uint8Array> {
  const { collateral } = decodeDcap(evidence);
  const answer = (name: string, json: Uint8Array, signature: Uint8Array): string =>
    `{"${name}":${Buffer.from(json).toString()},"signature":"${Buffer.from(signature).toString("hex")}"}`;
  const head = `HTTP/1.1 200 OK\r\nTCB-Info-Issuer-Chain: ${encodeURIComponent(asPem(...collateral.signers))}\r\n\r\n`;
  return {
    tcb: utf8(head + answer("tcbInfo", collateral.tcbInfo, collateral.tcbInfoSignature)),
    identity: utf8(answer("enclaveIdentity", collateral.enclaveIdentity, collateral.enclaveIdentitySignature)),
    platformCrl: collateral.platformCrl,
    rootCrl: utf8(Buffer.from(collateral.rootCrl).toString("hex")),
  };
}

export interface AzureMachine {
  readonly kind: Made["kind"];
  readonly hcl: Uint8Array;
  /** Certificates, or quote and collateral. */
  readonly others: readonly Uint8Array[];
  /** File with the quote of the virtual TPM, for `NONCE`. */
  readonly quote: Uint8Array;
}

export const USER_DATA = new Uint8Array(32).fill(0x55);

export function azureMachine(hardware: "sev-snp" | "tdx", machine: SnpMachine = {}, version = 1): AzureMachine {
  const { evidence } = tpmMachine({ ...bootedMachine(), scheme: "rsassa", nonce: NONCE });
  const { e, n } = parsePublicArea(decodeTpm2(evidence).key, "attestation key", "key").key.export({ format: "jwk" });
  const data = Buffer.from(USER_DATA).toString("hex").padEnd(128, "0");
  const claims = utf8(JSON.stringify({ keys: [{ kid: "HCLAkPub", kty: "RSA", e, n }], "user-data": data }));
  const nonce = createHash("sha256").update(claims).digest();
  const made = hardware === "tdx" ? intelMachine("tdx", { nonce }) : snpMachine({ ...machine, nonce });
  const amd = hardware === "tdx" ? undefined : decodeSevSnp(made.evidence);
  const numbers = [20 + claims.length, version, amd ? 2 : 4, 1, claims.length, ...(version === 2 ? [0] : [])];
  const head = concatBytes(utf8("HCLA"), new Uint8Array(28), amd?.report ?? new Uint8Array(1_184));
  return {
    kind: made.kind,
    hcl: concatBytes(head, ...numbers.map(u32), claims, new Uint8Array(100)),
    others: amd?.certificates ?? [decodeDcap(made.evidence).quote, ...Object.values(pcsAnswers(made))],
    quote: encodeEvidenceFile({ kind: TPM2.number, evidence }),
  };
}
