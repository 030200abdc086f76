/**
 * A registrar's questions about its devices, and the answers, which commands, metrics and the explorer all show. Answers
 * are plain JSON; times are seconds since 1970. Texts of the inventory and of refusals are not trusted: escape them.
 */

/**
 * The first that applies.
 *
 * - `revoked`: permanently
 * - `held`: by the registrar, or for its attestation
 * - `unknown`: too few validators returned the record
 * - `never-enrolled`: the record has no certificate of it
 * - `expired`: its newest certificate has ended
 * - `overdue`: that is valid, but should have been renewed
 * - `active`
 */
export const DEVICE_STATES = ["revoked", "held", "unknown", "never-enrolled", "expired", "overdue", "active"] as const;
export type DeviceState = (typeof DEVICE_STATES)[number];

/** A device as its registrar knows it, without the validators. */
export type KnownDevice = {
  readonly index: number;
  readonly fleet: number;
  /** Name of its batch; null if the registrar's folder lacks it. */
  readonly batch: string | null;
  readonly serialNumber: string | null;
  readonly mac: string | null;
  readonly name: string | null;
  /** The other columns of its row in the inventory, by their headings. */
  readonly columns: Readonly<Record<string, string>>;
};

export type CertificateEntry = {
  /** In hexadecimal digits. */
  readonly serial: string;
  /** The protocol: own, est, acme or coap. For `unknown`, signed by an earlier version, both times are outer limits. */
  readonly kind: string;
  readonly notBefore: number;
  readonly expires: number;
};

export type RefusalEntry = {
  readonly time: number;
  readonly code: string;
  readonly reason: string;
  readonly remedy: string;
  /** False if the request only named the device, which anyone can do. */
  readonly isProven: boolean;
  /** Whether more than f validators report it. Clients of EST and ACME ask only one. */
  readonly isConfirmed: boolean;
};

/** A row of a list. */
export type DeviceStatus = KnownDevice & {
  readonly state: DeviceState;
  /** The newest certificate. */
  readonly certificate: CertificateEntry | null;
  /** Start of its newest certificate. */
  readonly lastIssued: number | null;
  readonly lastRefusal: RefusalEntry | null;
};

export type Revocation = {
  readonly kind: "revoked" | "held" | "held-for-attestation";
  /** A name of RFC 5280; null for a hold. */
  readonly reason: string | null;
  readonly block: number;
  readonly time: number;
};

export type AttestationStanding = {
  /** `unknown`: no validator returned the deadlines. */
  readonly state: "not-required" | "never-attested" | "good" | "failed" | "lapsed" | "unknown";
  /** Time of its last record. */
  readonly attested: number | null;
  readonly deadline: number | null;
};

/** The newest version of the fleet's shards. */
export type ShardStanding = {
  readonly version: number;
  /** `excluded`: the version is served, but not to this device. */
  readonly state: "pending" | "active" | "grace" | "ended" | "invalidated" | "excluded";
  readonly threshold: number;
  readonly shards: number;
  readonly validUntil: number;
};

/** Everything about one device. */
export type DeviceReport = DeviceStatus & {
  /** Those within the record's retention, newest first. */
  readonly certificates: readonly CertificateEntry[];
  /** Start of its newest certificate, unless that is its first. */
  readonly lastRenewal: number | null;
  readonly revocation: Revocation | null;
  readonly attestation: AttestationStanding;
  /** Null if the fleet has no shards. */
  readonly shards: ShardStanding | null;
};

export type FleetSummary = {
  readonly fleet: number;
  readonly scopes: readonly string[];
  readonly batches: readonly { readonly name: string | null; readonly base: number; readonly count: number }[];
  readonly devices: number;
  readonly states: Readonly<Record<DeviceState, number>>;
};

/** All given conditions apply. */
export interface DeviceFilter {
  readonly fleet?: number | undefined;
  readonly batch?: string | undefined;
  /** Lowest index. */
  readonly from?: number | undefined;
  /** Any of these. */
  readonly states?: readonly DeviceState[] | undefined;
  /** Only devices that were refused after their newest certificate. */
  readonly refused?: boolean | undefined;
  /** Only devices whose certificate is valid now, and ends within this number of seconds. */
  readonly expiresWithin?: number | undefined;
  /** Part of any cell of the inventory, in any case; or a MAC address in any spelling. */
  readonly search?: string | undefined;
  /** Whole cells by their headings, both in any case. */
  readonly where?: readonly (readonly [heading: string, value: string])[] | undefined;
}

/** States of devices that have stopped renewing. */
export const STOPPED: readonly DeviceState[] = ["overdue", "expired"];

export interface FleetAnswers {
  /** The time of all answers. */
  readonly now: number;
  /** Limits of the answers so far, in sentences: members that did not answer, batches that the folder lacks. */
  warnings(): readonly string[];
  fleets(): Promise<readonly FleetSummary[]>;
  /**
   * In the order of their indexes.
   * @throws SwarmkeepError `unknown-fleet`, `no-batch`, `no-such-column`; errors of the record, if the filter depends on it
   */
  devices(filter?: DeviceFilter): AsyncIterable<DeviceStatus>;
  /**
   * Returns the device with an index, serial number, MAC address, name or certificate serial.
   * @throws SwarmkeepError `no-such-device`, `ambiguous-device`
   */
  find(text: string): Promise<KnownDevice>;
  /** @throws SwarmkeepError `no-such-device` */
  report(index: number): Promise<DeviceReport>;
}
