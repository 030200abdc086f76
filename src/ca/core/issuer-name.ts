/** Names of a mesh's issuers of X.509 certificates, as commands, options and messages spell them. */
export const ISSUER_NAMES = ["ed25519", "p256"] as const;
export type IssuerName = (typeof ISSUER_NAMES)[number];

export function isIssuerName(text: unknown): text is IssuerName {
  return ISSUER_NAMES.includes(text as IssuerName);
}

/** The header of a certificate response that names the default issuer of the device's fleet, if it has chosen one. */
export const ISSUER_HEADER = "swarmkeep-issuer";
