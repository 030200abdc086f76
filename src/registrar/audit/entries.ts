/** The entries and gaps of the audit record (docs/protocol/registrar.md). Times are seconds since 1970. */

export type AuditEntry = {
  /** A `certificate-revocation` ends one certificate of an ACME client; the next three concern the whole device. */
  readonly type: "issuance" | "certificate-revocation" | "revocation" | "hold" | "release" | "shard-rotation";
  /** The certificate's start, or the time of the block. */
  readonly time: number;
  readonly fleet: number;
  /** Null for a `shard-rotation`, which is a new version of the whole fleet's joint shards. */
  readonly device: number | null;
  /** Such as `user:alice`, `token:line-3`, `device` or `operators`; null if that is unknown. */
  readonly orderedBy: string | null;
  /** How the device has proved itself for an issuance. */
  readonly proof: string | null;
  readonly protocol: string | null;
  /** False for a certificate that fewer than t members vouch for: it may never have been completed. */
  readonly isConfirmed: boolean;
  /** The reason of a revocation, by its name in RFC 5280; `re-enrolment` for such an issuance; a rotation's version. */
  readonly reason: string | null;
  /** The account that has sent the transaction, or the validators that have forwarded a request, with spaces between. */
  readonly account: string | null;
  readonly transaction: string | null;
} & Certified;

/** The content of a certificate. Entries from the ledger have that of the device's last certificate before them. */
export type Certified = {
  /** The certificate's serial, in hexadecimal. */
  readonly certificate: string | null;
  readonly expires: number | null;
  /** SHA-256 of the SubjectPublicKeyInfo, in hexadecimal. */
  readonly key: string | null;
  readonly scope: string | null;
  readonly commonName: string | null;
  /** The subject's serialNumber attribute. */
  readonly serialNumber: string | null;
  /** DNS names and IP addresses; null without an X.509 form, or if they are unknown. */
  readonly names: readonly string[] | null;
};

/** @param id distinguishes and orders the entries of one device in one second */
export type StoredEntry = AuditEntry & { readonly id: string; readonly device: number };

export const issuanceId = (serial: string, key: string | null): string => `c${serial}${key?.slice(0, 16) ?? ""}`;

export interface AuditFilter {
  readonly fleet?: number | undefined;
  readonly devices?: readonly number[] | undefined;
  /** Entries from `since` until before `until`, in seconds since 1970. */
  readonly since?: number | undefined;
  readonly until?: number | undefined;
}

/** The fields that an entry may lack. */
export const BLANK = {
  orderedBy: null,
  proof: null,
  protocol: null,
  isConfirmed: true,
  reason: null,
  account: null,
  transaction: null,
  certificate: null,
  expires: null,
  key: null,
  scope: null,
  commonName: null,
  serialNumber: null,
  names: null,
} as const;

export const GAP_REASONS = {
  "not-collected": "nothing was collected for so long that the validators may have deleted certificates",
  "not-recorded": "the validators' own record is incomplete",
  disputed: "some validators did not answer, and too few of the others report an entry",
  incomplete: "too few validators agree on the names or the proof of a certificate",
  "ledger-pruned": "the ledger's nodes have deleted the events",
  transferred: "the fleet has gone to another registrar since its last collection",
  pending: "these entries have not been collected yet",
} as const;

/** A time in which entries of a fleet may be missing or incomplete. */
export type AuditGap = {
  readonly type: "gap";
  readonly time: number;
  readonly until: number;
  readonly fleet: number;
  readonly reason: keyof typeof GAP_REASONS;
};
