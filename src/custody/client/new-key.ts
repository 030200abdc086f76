/** Settings of a new key, with their defaults. */
import { hexToBytes } from "@noble/hashes/utils.js";

import { type Custodian, type KeyKind, defaultThreshold, shareCount } from "../core/plan.js";
import type { AttestationRequirement } from "../core/attested.js";
import type { PermittedHours } from "../core/hours.js";
import { type Mandate, SILENCE, type Target } from "../core/mandate.js";
import { DELETION_DELAY, OPERATION, type Operation } from "../core/policy.js";
import { parseEndpoint } from "../../base/net/endpoint.js";
import { SwarmkeepError } from "../../base/runtime/errors.js";
import type { NewKey } from "./custody-keys.js";

export interface KeySettings {
  /**
   * `ed25519` (default) and `bls` sign, `x25519` decrypts, `prf` derives keys. `p256` and `secp256k1` sign by ECDSA
   * (experimental).
   */
  readonly kind?: KeyKind;
  /**
   * Custodians as `pin@host:port` (append `,2` for two shares), or the number of custodians to choose automatically.
   */
  readonly custodians: readonly string[] | number;
  /** Candidates for the automatic choice. Defaults to the custodians on offer on the ledger. */
  readonly candidates?: readonly OfferedCustodian[];
  /** Digests of appraisal policies: candidates whose machines satisfy one start with a higher trust score. */
  readonly policies?: readonly Uint8Array[];
  /**
   * Gives shares only to custodians for which a machine of this fleet vouches, with a current pass under this policy.
   * The key needs a standby custodian, and the client a mesh. Later rotations keep the requirement.
   */
  readonly onlyAttested?: AttestationRequirement | undefined;
  /** Total number of shares, distributed among the custodians by trust score. Defaults to one per custodian. */
  readonly shares?: number | undefined;
  /**
   * Number of shares that an operation needs; more than half by default. ECDSA signing needs 2 * threshold - 1 shares,
   * so its default is half.
   */
  readonly threshold?: number | undefined;
  /** Pins of other clients that may use the key. */
  readonly users?: readonly Uint8Array[];
  /** Kinds of messages that an Ed25519 or P-256 key may sign; all by default. */
  readonly operations?: readonly Operation[];
  /** Maximum number of operations per share and day; unlimited by default. */
  readonly dailyLimit?: number;
  /** Expiry of the key in seconds since 1970; never by default. */
  readonly expires?: number;
  /** Seconds in which an approved deletion or change can be cancelled; a week by default. */
  readonly deletionDelay?: number;
  /** Times of the week at which the key may be used; always by default. */
  readonly hours?: readonly PermittedHours[];
  /** Number of other users that must approve each operation; none by default. */
  readonly approvals?: number;
  /**
   * Parties besides this client that approve deletions and changes. Recovery files are added as approvers until the key
   * has one more than it needs.
   */
  readonly approvers?: readonly Uint8Array[];
  /**
   * Folders for the recovery files, one for each. Further files go to `recovery` in the client's folder, which takes only
   * encrypted ones: without a recipient, the creation fails with `recovery-unprotected`.
   */
  readonly recoveryTo?: readonly string[];
  /**
   * Age recipients (`age1...`) to which the recovery files are encrypted: one for each, or one for all. For files in the
   * client's folder, the default is that of `swarmkeep keys init --recovery-recipient`.
   */
  readonly recoveryRecipients?: readonly string[];
  /** Number of approvals that a deletion needs besides this client's; one by default. */
  readonly deletionApprovals?: number;
  /** Number of approvals that a change needs besides the requester's; one by default. */
  readonly changeApprovals?: number;
  /**
   * Standby custodians, as `pin@host:port`, which automatically replace failed ones. Defaults to the next best
   * candidates if custodians are chosen automatically, and otherwise to none.
   */
  readonly standby?: readonly string[];
  /** Seconds without an answer after which a custodian is replaced; a day by default. */
  readonly silence?: number;
  /**
   * Seconds between automatic share refreshes. Defaults to 30 days if custodians are chosen automatically, and
   * otherwise to never.
   */
  readonly refresh?: number;
}

/** A machine that may get shares. */
export interface OfferedCustodian extends Target {
  /** The organisation that runs the machine. Shares are spread over as many operators as possible. */
  readonly operator?: string;
  /** The machine's stake on the ledger, in wei. */
  readonly stake?: bigint;
  /** Returns whether an attestation record is about this machine, and accepted. */
  readonly isAttestedBy?: (record: Uint8Array, nowSeconds: number) => boolean;
}

/** Settings with named custodians. */
export type NamedKeySettings = KeySettings & { readonly custodians: readonly string[] };

/**
 * Converts settings to the description of a new key, applying the defaults.
 * @param client pin of the client that creates the key.
 * @throws SwarmkeepError `bad-custodian`, `bad-endpoint`
 */
export function newKeyOf(settings: NamedKeySettings, client: Uint8Array): NewKey {
  const custodians = settings.custodians.map(parseCustodian);
  const users = [client, ...(settings.users ?? [])];
  const mandate = mandateParts(settings);
  return {
    kind: settings.kind ?? "ed25519",
    custodians,
    threshold: settings.threshold ?? defaultThreshold(settings.kind, settings.shares ?? shareCount({ custodians })),
    policy: {
      users,
      operations: settings.operations ?? [OPERATION.any],
      dailyLimit: settings.dailyLimit ?? 0,
      expires: settings.expires ?? 0,
      deletionDelay: settings.deletionDelay ?? DELETION_DELAY.standard,
      hours: settings.hours ?? [],
      approvals: settings.approvals ?? 0,
      deletionApprovals: settings.deletionApprovals ?? 1,
      ...(settings.approvers && { approvers: settings.approvers }),
      ...(settings.changeApprovals !== undefined && { changeApprovals: settings.changeApprovals }),
    },
    ...(settings.onlyAttested && { onlyAttested: settings.onlyAttested }),
    ...(settings.recoveryTo && { recoveryTo: settings.recoveryTo }),
    ...(settings.recoveryRecipients && { recoveryRecipients: settings.recoveryRecipients }),
    ...(mandate && { mandate: { standby: [], silence: SILENCE.standard, refresh: 0, ...mandate } }),
  };
}

/**
 * Extracts the settings for automatic refresh and repair (the mandate), or returns undefined if none is set.
 * @throws SwarmkeepError `bad-custodian`, `bad-endpoint`
 */
export function mandateParts({
  standby,
  silence,
  refresh,
}: Pick<KeySettings, "standby" | "silence" | "refresh">): Partial<Mandate> | undefined {
  if (standby === undefined && silence === undefined && refresh === undefined) return undefined;
  return {
    ...(standby && { standby: standby.map(parseTarget) }),
    ...(silence !== undefined && { silence }),
    ...(refresh !== undefined && { refresh }),
  };
}

/**
 * Parses a custodian in the form `pin@host:port[#device][,shares]`.
 * @throws SwarmkeepError `bad-custodian`, `bad-endpoint`
 */
export function parseCustodian(text: string): Custodian {
  const [, pin = "", endpoint = "", device, shares = "1"] =
    /^(?:0x)?([0-9a-fA-F]{64})@([^,@#]+)(?:#([0-9]{1,10}))?(?:,([0-9]{1,2}))?$/.exec(text) ?? [];
  if (pin === "" || Number(device) > 0xffff_ffff) {
    throw new SwarmkeepError(`${JSON.stringify(text.slice(0, 120))} is not a valid custodian`, {
      kind: "usage",
      code: "bad-custodian",
      advice:
        "Write pin@host:port, and after it #258 for the gateway with that index, or ,2 for two shares; `swarmkeep custodian init` prints the pin.",
    });
  }
  parseEndpoint(endpoint);
  return {
    pin: hexToBytes(pin),
    endpoint,
    shares: Number(shares),
    ...(device !== undefined && { device: Number(device) }),
  };
}

/** A custodian without its number of shares. @throws SwarmkeepError from `parseCustodian` */
export function parseTarget(text: string): Target {
  const { pin, endpoint, device } = parseCustodian(text);
  return { pin, endpoint, ...(device !== undefined && { device }) };
}
