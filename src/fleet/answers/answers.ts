/**
 * Types for a registrar's queries about its devices, and for the answers, which commands, metrics and the explorer all
 * show. Answers are plain JSON; times are seconds since 1970. Inventory cells and validators' refusal messages are
 * untrusted text: escape them.
 */

/**
 * A device is in the first of these states that applies.
 *
 * - `revoked`: permanently revoked
 * - `held`: suspended by the registrar, or after a failed or missed attestation
 * - `unknown`: too few validators returned their record of certificates
 * - `never-enrolled`: no certificate is recorded for the device
 * - `expired`: its newest certificate has expired
 * - `overdue`: its newest certificate is valid, but should have been renewed by now
 * - `active`
 */
export const DEVICE_STATES = ["revoked", "held", "unknown", "never-enrolled", "expired", "overdue", "active"] as const;
export type DeviceState = (typeof DEVICE_STATES)[number];

/** A device as its registrar knows it, without the validators. */
export type KnownDevice = {
  readonly index: number;
  readonly fleet: number;
  /** The batch name; null if the batch is missing from the registrar's folder. */
  readonly batch: string | null;
  readonly serialNumber: string | null;
  readonly mac: string | null;
  readonly name: string | null;
  /** The other columns of its row in the inventory, by their headings. */
  readonly columns: Readonly<Record<string, string>>;
};

export type CertificateEntry = {
  /** The certificate's serial number in hex. */
  readonly serial: string;
  /**
   * The enrolment protocol: own, est, acme or coap. It is `unknown` if an older version signed the certificate; the two
   * times are then only the earliest possible start and the latest possible expiry.
   */
  readonly kind: string;
  readonly notBefore: number;
  readonly expires: number;
  /** In a device's report: the proof, such as `code` or `manifest-key`, if the certificate is from an enrolment. */
  readonly enrolledBy?: string;
  /** In a device's report: the validators that sent the request to the signers, with their seats at that time. */
  readonly forwardedBy?: readonly { readonly seat: number; readonly account: string }[];
};

export type RefusalEntry = {
  readonly time: number;
  readonly code: string;
  readonly reason: string;
  readonly remedy: string;
  /** Whether the request was authenticated. False if it only named the device, which anyone can do. */
  readonly isProven: boolean;
  /**
   * Whether more than f validators report the refusal. EST and ACME clients contact only one validator, so a real
   * refusal of theirs can be unconfirmed.
   */
  readonly isConfirmed: boolean;
};

/**
 * Two keys of one device that keep renewing, or two parties that take its joint keys, as with two copies of its folder, or
 * after its key has leaked.
 */
export type CloneWarning = {
  /** SHA-256 of the SubjectPublicKeyInfo of each key, in hexadecimal. Empty if only `secondHolder` shows the clone. */
  readonly keys: readonly string[];
  /** When each of them has renewed. */
  readonly renewed: readonly number[];
  /** Set if a renewal came without a handshake, so that it may be the replay of a request for a former key. */
  readonly mayBeReplay?: boolean;
  /** When more than f validators last found that two parties take joint keys as this device. */
  readonly secondHolder?: number;
  readonly remedy: string;
};

/** An enrolment that gave a certified device another key, without the consent of its previous key. */
export type ReenrolmentWarning = {
  /** SHA-256 of the SubjectPublicKeyInfo of the new key, in hexadecimal. */
  readonly key: string;
  readonly time: number;
  /** Such as `code`, `factory-certificate` or `manifest-key`; `unknown` if the signers disagree. */
  readonly proof: string;
  readonly remedy: string;
};

/** One row in a list of devices. */
export type DeviceStatus = KnownDevice & {
  readonly state: DeviceState;
  /** The newest certificate. */
  readonly certificate: CertificateEntry | null;
  /** The notBefore time of the device's newest certificate. */
  readonly lastIssued: number | null;
  readonly lastRefusal: RefusalEntry | null;
  /** Present while a certificate from these renewals is valid, or for seven days after `secondHolder`, unless the device is revoked. */
  readonly clone?: CloneWarning;
  /** The latest one. Present until seven days after its certificate has ended, unless the device is revoked. */
  readonly reenrolment?: ReenrolmentWarning;
};

export type Revocation = {
  readonly kind: "revoked" | "held" | "held-for-attestation";
  /** The reason's name in RFC 5280; null for a hold. */
  readonly reason: string | null;
  readonly block: number;
  readonly time: number;
};

export type AttestationStanding = {
  /** `unknown` means that no validator returned the times by which the fleet's devices have to attest again. */
  readonly state: "not-required" | "never-attested" | "good" | "failed" | "lapsed" | "unknown";
  /** Time of the device's last attestation record. */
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
  /** Set for joint shards, which follow the committee's quorum: `threshold` and `shards` are then 0. */
  readonly joint?: boolean;
  readonly validUntil: number;
};

/** A device that another one has replaced, or that has replaced another one. */
export type RelatedDevice = {
  readonly index: number;
  readonly serialNumber: string | null;
  readonly state: DeviceState;
  /** The certificates that validators still retain, newest first. */
  readonly certificates: readonly CertificateEntry[];
  readonly revocation: Revocation | null;
};

/** Everything about one device. */
export type DeviceReport = DeviceStatus & {
  /** The certificates that validators still retain, newest first. */
  readonly certificates: readonly CertificateEntry[];
  /** Start of the newest certificate; null if the device has never renewed. */
  readonly lastRenewal: number | null;
  readonly revocation: Revocation | null;
  readonly attestation: AttestationStanding;
  /** Null if the fleet has no shards. */
  readonly shards: ShardStanding | null;
  /** The device that this one has replaced. */
  readonly predecessor: RelatedDevice | null;
  /** The device that has replaced this one. */
  readonly successor: RelatedDevice | null;
};

export type FleetSummary = {
  readonly fleet: number;
  readonly scopes: readonly string[];
  readonly batches: readonly { readonly name: string | null; readonly base: number; readonly count: number }[];
  readonly devices: number;
  readonly states: Readonly<Record<DeviceState, number>>;
  /** The number of devices with a `clone` warning. */
  readonly cloned: number;
};

/** A device must match all given conditions. */
export interface DeviceFilter {
  readonly fleet?: number | undefined;
  readonly batch?: string | undefined;
  /** Only devices with at least this index. */
  readonly from?: number | undefined;
  /** Only devices in one of these states. */
  readonly states?: readonly DeviceState[] | undefined;
  /** Only devices that were refused after their newest certificate. */
  readonly refused?: boolean | undefined;
  /** Only devices with a `clone` warning. */
  readonly cloned?: boolean | undefined;
  /** Only devices with a `reenrolment` warning. */
  readonly reenrolled?: boolean | undefined;
  /** Only devices whose certificate is valid now, and ends within this number of seconds. */
  readonly expiresWithin?: number | undefined;
  /** A case-insensitive substring of any inventory cell, or a MAC address in any notation. */
  readonly search?: string | undefined;
  /** Column headings and the whole cell values that they must have, compared case-insensitively. */
  readonly where?: readonly (readonly [heading: string, value: string])[] | undefined;
}

/** From the index `from` up to, but without, `to`. */
export interface IndexRange {
  readonly from: number;
  readonly to: number;
}

/** States of devices that have stopped renewing. */
export const STOPPED: readonly DeviceState[] = ["overdue", "expired"];

/** Number of devices in which `search` finds parts of names, so that it can follow typing in a fleet of any size. */
export const SEARCHED_DEVICES = 20_000;

export interface FleetAnswers {
  /** The time at which device states are evaluated. */
  readonly now: number;
  /** Returns why the answers so far may be incomplete, such as unreachable members or missing batch folders. */
  warnings(): readonly string[];
  fleets(): Promise<readonly FleetSummary[]>;
  /** Counts the devices in a range within one batch of the fleet, without reading their names. */
  countStates(fleet: number, range: IndexRange): Promise<FleetSummary["states"]>;
  /** Counts the devices that the filter `refused` selects; null if too few validators answer. */
  countRefused(fleet: number): Promise<number | null>;
  /**
   * Yields the matching devices in index order.
   * @throws SwarmkeepError `unknown-fleet`, `no-batch`, `no-such-column`; errors from reading the record of
   *   certificates, if the filter depends on it
   */
  devices(filter?: DeviceFilter): AsyncIterable<DeviceStatus>;
  /**
   * Same as `devices`, for a caller that stops early. It reads the validators' record for `expected` devices first, and
   * then in growing ranges, so that the cost of a page does not depend on the size of the fleet. After `fleets`, it
   * uses the counts to skip devices that do not fit `states`, `refused` or `cloned`.
   */
  firstDevices(filter: DeviceFilter, expected: number): AsyncIterable<DeviceStatus>;
  /**
   * Returns the device with an index, serial number, MAC address, name or certificate serial.
   * @throws SwarmkeepError `no-such-device`, `ambiguous-device`
   */
  find(text: string): Promise<KnownDevice>;
  /** Returns the name of each fleet's first batch, by fleet. Like `known` and `search`, it asks no validator. */
  fleetNames(): ReadonlyMap<number, string>;
  /** Returns those of the devices that the registrar's folder has. */
  known(indexes: readonly number[]): Promise<readonly KnownDevice[]>;
  /**
   * Returns at most `limit` devices for each text: first those with the text as their whole serial number, MAC address or
   * name, and then those of the first `SEARCHED_DEVICES` whose serial number or name contains it. A number has to be whole.
   */
  search(texts: readonly string[], limit: number): Promise<readonly KnownDevice[]>;
  /** @throws SwarmkeepError `no-such-device` */
  report(index: number): Promise<DeviceReport>;
}
