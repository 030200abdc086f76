/**
 * The table of everything in a mesh that expires. `doctor`, `mesh status`, `/health`, the metrics and alerts, the
 * explorer and docs/reference/deadlines.md all take their names, consequences, remedies and warning times from it.
 */
import { when } from "./time.js";

const DAY = 86_400;

export interface DeadlineKind {
  readonly name: string;
  /** The default lifetime. */
  readonly lasts: string;
  /** A clause that describes what happens on expiry. */
  readonly stops: string;
  /** The renewal command, without the leading `swarmkeep`. */
  readonly command?: string;
  /** Advice for the operator if there is no renewal command. */
  readonly remedy?: string;
  /** The programs that renew the item automatically. */
  readonly renewedBy?: string;
  /** How long before expiry the warnings start. */
  readonly warningSeconds?: number;
  /** Describes a warning that has no fixed time. */
  readonly warned?: string;
}

export const DEADLINES = {
  root: {
    name: "the root CA's certificate",
    lasts: "20 years, or `--root-lifetime`",
    stops: "no certificate of the mesh is accepted",
    command: "mesh root renew",
    warningSeconds: 365 * DAY,
  },
  "root-overlap": {
    name: "the overlap with the previous root",
    lasts: "365 days after a replacement, or `--overlap`",
    stops: "TLS software that was not given the new root refuses the mesh",
    command: "mesh root status --out roots.pem",
    warningSeconds: 30 * DAY,
  },
  "group-keys": {
    name: "the root CA's certificate for the group keys",
    lasts: "as the root",
    stops: "devices refuse the group keys",
    command: "mesh root renew",
    warned: "with the root",
  },
  "former-keys": {
    name: "the validity of the previous group keys",
    lasts: "1 day after a re-key",
    stops: "certificates of those keys are refused",
    command: "mesh certify",
    warned: "by `doctor` and the explorer, while the new keys are not certified",
  },
  "p256-root": {
    name: "the P-256 root",
    lasts: "20 years",
    stops: "there are no valid twins",
    command: "mesh issuer renew-root",
    warningSeconds: 365 * DAY,
  },
  "p256-overlap": {
    name: "the overlap with the previous P-256 root",
    lasts: "as the first root's overlap; less if the previous key is lost",
    stops: "TLS software that was not given the new P-256 root refuses twins",
    command: "mesh issuer show --out roots",
    warningSeconds: 30 * DAY,
  },
  "p256-issuer": {
    name: "the P-256 issuer's certificate",
    lasts: "90 days, or `--lifetime`; 7 days after a failed handover",
    stops: "there are no valid twins",
    command: "mesh issuer renew",
    renewedBy: "`up`, `swarmkeep-issuer.timer`",
    warningSeconds: 30 * DAY,
  },
  "p256-root-crl": {
    name: "the P-256 root's CRL",
    lasts: "365 days",
    stops: "software that checks whole chains refuses them",
    command: "mesh issuer crl",
    renewedBy: "`up`, `swarmkeep-issuer.timer`",
    warningSeconds: 30 * DAY,
  },
  "root-crl": {
    name: "the root's CRL",
    lasts: "365 days",
    stops: "software that checks whole chains refuses them",
    command: "mesh root-crl",
    renewedBy: "`up`, `swarmkeep-issuer.timer`",
    warningSeconds: 30 * DAY,
  },
  "company-chain": {
    name: "the chain to the company's root",
    lasts: "as the company's CA decides; after a replacement of the root, at most as the overlap",
    stops: "software that trusts only the company's root refuses the devices",
    command: "mesh company request",
    warningSeconds: 60 * DAY,
  },
  grant: {
    name: "a registrar's grant",
    lasts: "as the root, or `--lifetime`",
    stops: "its fleets get no new batches or shards, which stops sealing and one-time signatures",
    command: "mesh grant",
    warningSeconds: 60 * DAY,
  },
  "name-grant": {
    name: "a grant of names or usages",
    lasts: "as the root, or `--lifetime`",
    stops: "ACME orders fail, and certificates of devices lose these names or usages",
    command: "mesh grant --domain",
    warningSeconds: 60 * DAY,
  },
  shards: {
    name: "a version of a fleet's shards",
    lasts: "24 hours, and 1 hour of grace; 365 days for joint shards",
    stops: "its devices cannot seal data or make one-time signatures",
    command: "shards generate",
    renewedBy: "`shards run`, `up`",
    warned: "in the last tenth of its validity",
  },
  "sealed-data": {
    name: "the retention of sealed data",
    lasts: "`--retain`; without it, 90 days on the device only",
    stops: "the device refuses the data, and under `--retain` the registrar erases the last key",
    command: "shards delegate",
    warningSeconds: 7 * DAY,
  },
  "device-certificate": {
    name: "the device's certificate",
    lasts: "[by mesh and command](../protocol/times.md#default-lifetimes), at most 366 days",
    stops: "the device cannot authenticate",
    command: "device renew",
    renewedBy: "`device run`",
    warned: "in its last tenth, by `doctor`; fleet metrics count overdue devices",
  },
  "validator-funds": {
    name: "a validator's balance",
    lasts: "as funded",
    stops: "it misses handovers, and posts no heads",
    remedy: "Send ether to its account.",
    warningSeconds: 14 * DAY,
  },
  "account-funds": {
    name: "the balance of a registrar or founder",
    lasts: "as funded",
    stops: "its transactions fail",
    remedy: "Send ether to its account.",
    warned: "by `doctor`, when it may not pay for a transaction",
  },
  "reward-pool": {
    name: "the reward pool",
    lasts: "pays 1 % in each epoch",
    stops: "validators earn nothing",
    command: "fleet pay",
    warned: "none; `mesh status` shows the rest",
  },
  "grant-budget": {
    name: "the budget of a grant",
    lasts: "its `--indexes`, and 16,384 batches",
    stops: "new batches are refused",
    command: "mesh grant",
    warned: "in its last tenth, by the registrar's `doctor`",
  },
  "revocation-head": {
    name: "a revocation head and its CRL",
    lasts: "`headLifetimeSeconds`, [by mesh](../protocol/times.md#default-lifetimes)",
    stops: "nobody can authenticate",
    command: "validator run",
    renewedBy: "validators",
    warned: "by alerts and the explorer, when a head is late",
  },
  "validator-certificate": {
    name: "a validator's own certificate",
    lasts: "1 day",
    stops: "its EST and ACME ports are not trusted",
    command: "validator run",
    renewedBy: "validators",
  },
  "tls-identity": {
    name: "the TLS identity of a validator, custodian or customer",
    lasts: "until the year 9999",
    stops: "nothing stops before then",
    remedy: "None is needed.",
  },
  "renewal-grace": {
    name: "the grace for a renewal",
    lasts: "24 hours after the certificate; 366 days in a fleet of `fleet add` or `--first-boot agent`",
    stops: "the device has to enrol again; an EST client may need a new code",
    command: "device enroll",
    renewedBy: "`device run`",
    warned: "fleet metrics count overdue devices",
  },
  quota: {
    name: "a device's quota",
    lasts: "4 certificates in a period",
    stops: "further certificates are refused",
    remedy: "Wait for the next period.",
    renewedBy: "validators",
  },
  successions: {
    name: "the successions of group keys in a bundle",
    lasts: "the last 64",
    stops: "a device that has missed more cannot follow",
    command: "device recover",
  },
  addresses: {
    name: "the addresses that a shelved device knows",
    lasts: "as their validators, unless its delivery has a lasting name",
    stops: "the device cannot find the mesh",
    command: "fleet provision --lasting-name",
  },
  "channel-keys": {
    name: "the members' channel keys of pre-shared keys",
    lasts: "as the members that have them",
    stops: "those devices cannot enrol",
    command: "fleet keys",
    renewedBy: "`fleet run`, `shards run`, `up`",
    warned: "by `doctor` and fleet metrics, when a member lacks them",
  },
  "est-code": {
    name: "a one-time code for EST",
    lasts: "24 hours, at most 30 days",
    stops: "the code is refused",
    command: "fleet code",
  },
  "acme-credential": {
    name: "a credential for ACME",
    lasts: "365 days",
    stops: "no new accounts are created; existing ones continue",
    command: "fleet acme",
    renewedBy: "`up --acme`",
    warned: "30 days before, by `up` for its own; `fleet acme` only prints the date",
  },
  "one-time-keys": {
    name: "the one-time keys and sealed messages of a version",
    lasts: "1,024 keys; 2^32 messages",
    stops:
      "the device cannot sign, or seal, until the next version; with joint shards, until its next shard turn or period",
    command: "shards generate",
    renewedBy: "`shards run`, `up`",
  },
  "custody-authorisation": {
    name: "an account's authorisation for a key in custody",
    lasts: "at most 366 days",
    stops: "that account cannot use the key",
    remedy: "Sign another authorisation.",
  },
  "custody-approval": {
    name: "an approval for a key in custody",
    lasts: "1 day",
    stops: "the operation is refused",
    command: "keys approve",
  },
  "custody-creation": {
    name: "an unfinished creation of a key in custody",
    lasts: "30 days",
    stops: "the creation has to begin again",
    command: "keys create",
  },
  "attestation-record": {
    name: "an attestation record",
    lasts: "1 hour to 30 days, by the policy",
    stops: "the device gets no certificates",
    command: "device run",
    renewedBy: "`device run`",
  },
  "grant-approval": {
    name: "an operator's approval of a grant",
    lasts: "7 days",
    stops: "that validator no longer signs the grant",
    command: "validator approve",
  },
  proposal: {
    name: "a proposal, or a draft for an external root",
    lasts: "7 days; 6 days",
    stops: "that change is refused",
    remedy: "Repeat the command that wrote it.",
  },
  chain: {
    name: "the chain",
    lasts: "as long as it produces blocks",
    stops: "nobody can authenticate once the last head has expired",
    remedy: "Restore the chain: devices follow no successor on another one.",
    warned: "by `doctor`, alerts and the explorer, when blocks are late",
  },
} as const satisfies Record<string, DeadlineKind>;

export type DeadlineSubject = keyof typeof DEADLINES;

/** The expiry of one item. Times are seconds since 1970. */
export type Deadline = {
  readonly subject: DeadlineSubject;
  /** The number of the grant or fleet. */
  readonly id?: number;
  /** The only registrar affected by the expiry. Absent if it affects the whole mesh. */
  readonly registrar?: string;
  readonly name: string;
  readonly ends: number;
  readonly warnsFrom: number;
  /** Replaces the subject's clause about what happens on expiry. */
  readonly stops?: string;
  /** Says what ended it early, such as "was invalidated", if the time of that is unknown. `ends` is then the present. */
  readonly endedEarly?: string;
  /** The renewal commands in order, without the leading `swarmkeep`. */
  readonly commands: readonly string[];
};

/** Creates a deadline from its entry in `DEADLINES`. @param own overrides the entry's values */
export function deadlineOf(subject: DeadlineSubject, ends: number, own: Partial<Deadline> = {}): Deadline {
  const { name, command, warningSeconds = 0 }: DeadlineKind = DEADLINES[subject];
  return {
    subject,
    name,
    ends,
    warnsFrom: ends - warningSeconds,
    commands: command === undefined ? [] : [command],
    ...own,
  };
}

/**
 * Returns how long before expiry automatic renewal starts: a week before the first warning, so that even a renewal job
 * that runs only weekly prevents the warning.
 */
export function renewalSeconds({ warningSeconds }: { readonly warningSeconds: number }): number {
  return warningSeconds + 7 * DAY;
}

export function stateOf({ ends, warnsFrom }: Deadline, now: number): "valid" | "due" | "ended" {
  if (now < warnsFrom) return "valid";
  return now < ends ? "due" : "ended";
}

/** Returns a clause that describes what happens on expiry. */
export const stopsOf = ({ subject, stops }: Deadline): string => stops ?? DEADLINES[subject].stops;

/** Describes when an item expires. Once the warning is due, the text also states the consequence. */
export function describeDeadline(deadline: Deadline, now: number): string {
  const { name, ends, endedEarly } = deadline;
  const stops = stopsOf(deadline);
  if (endedEarly !== undefined) return `${name} ${endedEarly}: ${stops}`;
  const state = stateOf(deadline, now);
  if (state === "valid") return `${name} is valid until ${when(ends)}`;
  return state === "due"
    ? `${name} expires at ${when(ends)}; then ${stops}`
    : `${name} expired at ${when(ends)}: ${stops}`;
}

/** `mesh grant` only writes a proposal. */
const AFTER_PROPOSED_GRANT = [
  "`swarmkeep validator approve --statement grant.json --yes` at a quorum of the validators",
  "`swarmkeep mesh grant --statement grant.json`",
];

export function remedyOf({ commands }: Deadline): string {
  const steps = commands.flatMap((command) => [
    `\`swarmkeep ${command}\``,
    ...(command.startsWith("mesh grant") ? AFTER_PROPOSED_GRANT : []),
  ]);
  return `Run ${steps.join(", then ")}.`;
}

/** Returns a deadline as `--json` shows it. */
export function reportOf(deadline: Deadline, now: number) {
  return { ...deadline, state: stateOf(deadline, now), stops: stopsOf(deadline) };
}
