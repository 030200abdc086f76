/** The company chain for people and programs. */
import { bytesToHex } from "@noble/hashes/utils.js";

import { pem } from "../../base/encoding/pem.js";
import { nameText } from "../../base/encoding/x509/x509-directory-names.js";
import { fingerprintOf } from "../../base/runtime/mesh-file.js";
import { quotedText } from "../../base/statements/text.js";
import { when } from "../../base/statements/time.js";
import { rootsPem } from "../../ca/client/roots/device-roots.js";
import { type CompanyChain, companyEnd } from "../../ca/core/company/company-chain.js";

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

/** Says who has to act before a replaced version ends. */
export function describePrevious(notAfter: number | undefined, now: number): string[] {
  if (notAfter === undefined) return [];
  const hasEnded = notAfter < now;
  const command = hasEnded
    ? "swarmkeep fleet devices --overdue"
    : `swarmkeep fleet devices --expires-within ${Math.floor((notAfter - now) / 86_400) + 1}d`;
  return [
    `old chain    ${hasEnded ? "ended" : "ends"} at ${when(notAfter)}, and with it the files of devices that still present it`,
    `${hasEnded ? "at once    " : "before then"}  have EST clients renew and fetch their chain again, renew ACME clients that read no renewal information, and run stopped agents`,
    `find them    each registrar runs \`${command}\``,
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
