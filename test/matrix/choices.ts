/** The table of choices, and the pairs that do not work. docs/internals/models.md explains the matrix. */
const BY_AGENT = ["listed key", "pre-shared key", "first boot"] as const;
const BY_STOCK_CLIENT = ["EST code", "factory certificate", "ACME"] as const;

/** No value occurs in two rows, so that two values name a pair. */
export const CHOICES = {
  key: ["Ed25519 key", "P-256 key", "token key", "RSA key"],
  enrolment: [...BY_AGENT, ...BY_STOCK_CLIENT],
  issuer: ["ed25519", "p256"],
  lifetime: ["1d", "365d"],
  part: ["TLS", "messages", "shards", "sealing", "joint shards", "custody", "attestation"],
  event: ["hold", "new policy", "transfer", "move", "new name", "replacement", "new root", "re-key", "rotation"],
} as const;

export type Case = { readonly [Row in keyof typeof CHOICES]: (typeof CHOICES)[Row][number] };
export type Choice = Case[keyof Case];
export type Setup = Omit<Case, "event">;

export const hasAgent = ({ enrolment }: Setup): boolean => BY_AGENT.some((one) => one === enrolment);

/** Each choice of `these` with each of `those`. */
export interface Pairs {
  readonly these: readonly Choice[];
  readonly those: readonly Choice[];
  /** Limits the entry to cases that also have this choice. */
  readonly only?: Choice;
}

export const appliesTo = ({ these, those, only }: Pairs, chosen: readonly Choice[]): boolean =>
  [these, those, only === undefined ? chosen : [only]].every((any) => any.some((one) => chosen.includes(one)));

export interface Refusal extends Pairs {
  readonly command: string;
  readonly code: string;
  /** Matches the reason in the error. */
  readonly reason: RegExp;
}

/** Pairs that cannot work. The manual has a row for each entry. */
export const REFUSALS: readonly Refusal[] = [
  { these: ["RSA key"], those: ["listed key"], command: "fleet provision", code: "bad-public-key", reason: /type RSA/ },
  { these: ["RSA key"], those: ["first boot"], command: "device init", code: "bad-choice", reason: /ed25519 or p256/ },
  {
    these: ["RSA key"],
    those: ["pre-shared key"],
    command: "device enroll",
    code: "bad-choice",
    reason: /ed25519 or p256/,
  },
  {
    these: [...BY_STOCK_CLIENT, "RSA key"],
    those: ["messages"],
    command: "fleet export",
    code: "needs-agent",
    reason: /need Swarmkeep's agent/,
  },
  {
    these: [...BY_STOCK_CLIENT, "RSA key"],
    those: ["shards", "sealing", "joint shards"],
    command: "shards generate",
    code: "needs-agent",
    reason: /need Swarmkeep's agent/,
  },
  {
    these: [...BY_STOCK_CLIENT, "RSA key"],
    those: ["attestation", "new policy"],
    command: "attest policy set",
    code: "needs-agent",
    reason: /need Swarmkeep's agent/,
  },
  {
    these: ["ACME"],
    those: ["custody"],
    command: "keys identify",
    code: "device-files",
    reason: /not a device's certificate/,
  },
  {
    these: ["EST code", "factory certificate"],
    those: ["custody"],
    only: "token key",
    command: "keys identify",
    code: "device-files",
    reason: /tls\.key/,
  },
];
