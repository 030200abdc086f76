/** Settings of a new key, with their defaults. */
import { hexToBytes } from "@noble/hashes/utils.js";

import { toHex0x } from "../../base/encoding/hex.js";
import { type Custodian, type KeyKind, defaultThreshold, shareCount } from "../core/plan.js";
import type { PermittedHours } from "../core/hours.js";
import { type Mandate, SILENCE, type Target } from "../core/mandate.js";
import { DELETION_DELAY, OPERATION, type Operation } from "../core/policy.js";
import { parseEndpoint } from "../../base/net/endpoint.js";
import { SwarmkeepError } from "../../base/runtime/errors.js";
import type { NewKey } from "./custody-keys.js";

export interface KeySettings {
  /** `ed25519` (default) and `bls` sign, `x25519` decrypts, `prf` derives keys. `p256` and `secp256k1` sign by ECDSA (experimental). */
  readonly kind?: KeyKind;
  /** Custodians as `pin@host:port`, and `pin@host:port,2` for two shares; or their number, to have them chosen. */
  readonly custodians: readonly string[] | number;
  /** Among whom they are chosen: those that offer themselves on the ledger by default. */
  readonly candidates?: readonly OfferedCustodian[];
  /** Digests of appraisal policies: candidates whose machines satisfy one are trusted from the beginning. */
  readonly policies?: readonly Uint8Array[];
  /** Shares in all, divided among the custodians by trust; one for each by default. */
  readonly shares?: number | undefined;
  /** Shares that an operation needs; more than half by default. ECDSA needs 2 * threshold - 1, and has half by default. */
  readonly threshold?: number | undefined;
  /** Pins of other clients that may use the key. */
  readonly users?: readonly Uint8Array[];
  /** Kinds of messages that an Ed25519 or P-256 key may sign; all by default. */
  readonly operations?: readonly Operation[];
  /** Operations a day that each share takes part in; no limit by default. */
  readonly dailyLimit?: number;
  /** Seconds since 1970 after which the key does nothing; never by default. */
  readonly expires?: number;
  /** Seconds in which an approved deletion or change can be cancelled; a week by default. */
  readonly deletionDelay?: number;
  /** Times of the week at which the key may be used; always by default. */
  readonly hours?: readonly PermittedHours[];
  /** Other users that have to approve each operation; none by default. */
  readonly approvals?: number;
  /** Those that decide on deletions and changes with this client. Recovery files are added until one more exists than is needed. */
  readonly approvers?: readonly Uint8Array[];
  /** Folders for the recovery files, one for each; `recovery` in the client's folder by default. */
  readonly recoveryTo?: readonly string[];
  /** Age recipients (`age1...`) to which the recovery files are encrypted: one for each, or one for all. Needs `age-encryption`. */
  readonly recoveryRecipients?: readonly string[];
  /** Approvers that a deletion takes besides this client; one by default. */
  readonly deletionApprovals?: number;
  /** Approvers that a change takes besides the first; one by default. */
  readonly changeApprovals?: number;
  /** Custodians without shares, as `pin@host:port`, which take the place of others by themselves; by default the next best if custodians are chosen, else none. */
  readonly standby?: readonly string[];
  /** Seconds without an answer after which a custodian is replaced; a day by default. */
  readonly silence?: number;
  /** Seconds after which custodians replace all shares by themselves; by default 30 days if they are chosen, else never. */
  readonly refresh?: number;
}

/** A machine that may get shares. */
export interface OfferedCustodian extends Target {
  /** Who runs it. Shares are spread over operators as far as possible. */
  readonly operator?: string;
  /** In wei. */
  readonly stake?: bigint;
  /** Returns whether an attestation record is about this machine, and accepted. */
  readonly isAttestedBy?: (record: Uint8Array, nowSeconds: number) => boolean;
}

/** Settings with named custodians. */
export type NamedKeySettings = KeySettings & { readonly custodians: readonly string[] };

/** @param client pin of the client that creates the key. @throws SwarmkeepError `bad-custodian`, `bad-endpoint` */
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
    ...(settings.recoveryTo && { recoveryTo: settings.recoveryTo }),
    ...(settings.recoveryRecipients && { recoveryRecipients: settings.recoveryRecipients }),
    ...(mandate && { mandate: { standby: [], silence: SILENCE.standard, refresh: 0, ...mandate } }),
  };
}

/** The parts of a mandate that are set; undefined if none is. @throws SwarmkeepError `bad-custodian`, `bad-endpoint` */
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

/** @throws SwarmkeepError `bad-custodian`, `bad-endpoint` */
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

/** A custodian without its number of shares. @throws SwarmkeepError as `parseCustodian` */
export function parseTarget(text: string): Target {
  const { pin, endpoint, device } = parseCustodian(text);
  return { pin, endpoint, ...(device !== undefined && { device }) };
}

/** As `parseCustodian` reads it, without the number of shares. */
export function custodianText({ pin, endpoint, device }: Target): string {
  return `${toHex0x(pin)}@${endpoint}${device === undefined ? "" : `#${device}`}`;
}
