/** The company chain for people and programs. */
import { bytesToHex } from "@noble/hashes/utils.js";

import { pem } from "../../base/encoding/pem.js";
import { nameText } from "../../base/encoding/x509/x509-directory-names.js";
import { nativeSignatures } from "../../base/runtime/device-signatures.js";
import { fingerprintOf } from "../../base/runtime/mesh-file.js";
import { quotedText } from "../../base/statements/text.js";
import { when } from "../../base/statements/time.js";
import { rootsPem } from "../../ca/client/roots/device-roots.js";
import { type CompanyChain, companyChainKind, companyEnd } from "../../ca/core/company/company-chain.js";
import type { ChainTrust } from "../../ca/core/roots/document-kinds.js";
import { type DocumentHolder, fetchDocument } from "../issuer/document-holders.js";

/** Returns the last second in which validators and devices present the company's chain; Infinity if there is none. */
export async function fetchCompanyEnd(
  trust: ChainTrust & { readonly overlapUntil: number },
  holders: readonly DocumentHolder[],
): Promise<number> {
  const kind = companyChainKind(trust, nativeSignatures);
  const { newest } = await fetchDocument(kind, holders, "quorum");
  if (!newest?.path.length) return Infinity;
  return Math.min(companyEnd(newest), kind.isReplaced(newest) ? trust.overlapUntil : Infinity);
}

/** Returns undefined if the mesh has no company chain, or has removed it. */
export function companyReport(chain: CompanyChain | undefined) {
  const root = chain?.path.at(-1);
  if (chain === undefined || root === undefined) return undefined;
  return {
    sequence: chain.sequence,
    root: nameText(root.subject),
    rootFingerprint: fingerprintOf(root.encoded),
    notAfter: companyEnd(chain),
    linked: chain.links.map(({ subject }) => nameText(subject)),
  };
}

export function describeCompany(report: ReturnType<typeof companyReport>): string[] {
  if (report === undefined) return [];
  return [
    `company root ${quotedText(report.root)}, SHA-256 ${bytesToHex(report.rootFingerprint)}`,
    `below it     ${report.linked.map(quotedText).join(", ")}, until ${when(report.notAfter)}`,
  ];
}

/** Returns the public files by their names, in PEM. */
export function companyFiles(chain: CompanyChain | undefined): Record<string, string> {
  if (chain?.crl === undefined) return {};
  return {
    "company-chain.pem": rootsPem([...chain.links, ...chain.path.slice(0, -1)].map(({ encoded }) => encoded)),
    "company-crl.pem": pem("X509 CRL", chain.crl.encoded),
  };
}
