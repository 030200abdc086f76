/**
 * This validator's entry in the registry: created after its admission, updated when its endpoint or TLS key changes.
 */
import { type Provider, ZeroHash } from "ethers";

import { provePossession, type Bls } from "../../../base/crypto/bls.js";
import { blsKeyHash } from "../../../base/crypto/points.js";
import { fromHex0x, toHex0x } from "../../../base/encoding/hex.js";
import { RELEASES, releaseOf } from "../../../ledger/release.js";
import { INTERFACES, type MeshContracts } from "../../../ledger/contracts.js";
import type { MemberState } from "../../../ledger/members.js";
import { publicKeyStruct, signatureStruct, tlsKeyStruct } from "../../../ledger/points.js";
import type { Projection } from "../../../ledger/projection.js";
import type { Receipt, TransactionSender } from "../../../ledger/sender.js";
import { signWithTlsKey } from "../../../base/net/tls-identity.js";
import type { Logger } from "../../../base/runtime/log.js";
import { statementDigest } from "../../../base/statements/eip712.js";
import { SwarmkeepError } from "../../../base/statements/errors.js";
import { OPEN_ADMISSION } from "../../../base/statements/quorum.js";
import { visibleText } from "../../../base/statements/text.js";
import type { MeshContext } from "../mesh-context.js";
import type { ValidatorKeys } from "../validator-keys.js";

/** The settings of a validator that go into the registry. */
export interface EntrySettings {
  /** `host:port` at which others reach it. */
  readonly endpoint: string;
  /** The validator's location, as a scope. */
  readonly scope: string;
  /** Wei that it stakes on registration, in decimal digits; it never pays more. For the default see `stakeLimit`. */
  readonly stakeWei?: string;
}

export interface MembershipOptions {
  readonly context: MeshContext;
  readonly projection: Projection;
  /**
   * The registry at the newest block, which may have an admission that is not final yet. Used only to decide whether to
   * try.
   */
  readonly registry: Pick<MeshContracts["registry"], "validator">;
  readonly provider: Provider;
  readonly sender: TransactionSender;
  readonly keys: ValidatorKeys;
  readonly settings: EntrySettings;
  readonly bls: Bls;
  readonly log: Logger;
}

type RegistrationOptions = Omit<MembershipOptions, "projection" | "registry" | "provider">;
type UpdateOptions = Pick<MembershipOptions, "context" | "sender" | "settings"> & {
  readonly keys: Pick<ValidatorKeys, "tls">;
};

/**
 * Updates the registry's entry to match the settings. Called once the projection is up to date. @throws SwarmkeepError
 * `not-admitted`, `tls-key-replaced`; LedgerError if the ledger refuses or the account has too little funds
 */
export async function ensureRegistered(options: MembershipOptions): Promise<void> {
  const { projection, sender, keys, settings, log } = options;
  if (projection.dissolution !== undefined) return;
  const member = projection.member(sender.address);
  const isOpen = Number(projection.genesis?.parameters.admission) === OPEN_ADMISSION;
  if (member === undefined && !isOpen && !(await isAdmittedNow(options))) {
    throw new SwarmkeepError(`the account ${sender.address} is not admitted to this mesh`, {
      kind: "refused",
      code: "not-admitted",
      advice:
        "Add it to the genesis document, have the committee admit it, or run `swarmkeep validator apply --mesh FILE --device-folder FOLDER` on a gateway.",
      details: { account: sender.address },
    });
  }
  expectUnreplacedKey(options);
  const tlsPin = toHex0x(keys.tls.pin);
  const { endpoint, scope } = settings;
  const minimum = projection.genesis?.parameters.minimumStake ?? 0n;
  if (member === undefined || member.state === "admitted") {
    await register(options, options.context.addresses.registry, minimum);
    log.info({ endpoint, scope }, "registered");
    return;
  }
  const { contact } = member;
  const isCurrent = contact?.endpoint === endpoint && contact.scope === scope && contact.tlsPin === tlsPin;
  if (!isCurrent && (await mayUpdate(options, member.state))) {
    await updateEntry(options, options.context.addresses.registry);
    log.info({ endpoint, scope }, "registry entry changed");
  }
}

type KeyOptions = Pick<MembershipOptions, "projection" | "sender" | "keys">;

/** Returns whether the account has registered another TLS key after this process's key. */
function isKeyReplaced({ projection, sender, keys }: KeyOptions): boolean {
  const own = toHex0x(keys.tls.pin);
  if (projection.member(sender.address)?.contact?.tlsPin === own) return false;
  return [...new Set(projection.tlsPins(sender.address))].slice(0, -1).includes(own);
}

/**
 * Keeps an old backup from registering a replaced TLS key. A registry refuses only the keys that it has had itself, and
 * a move begins a new one.
 * @throws SwarmkeepError `tls-key-replaced`
 */
export function expectUnreplacedKey(options: KeyOptions): void {
  if (!isKeyReplaced(options)) return;
  throw new SwarmkeepError("this folder's TLS key was replaced in the registry", {
    kind: "refused",
    code: "tls-key-replaced",
    advice:
      "After a restore of an older backup, run `swarmkeep validator replace-tls-key`. If you have never replaced this key, the account key is stolen: replace the validator.",
  });
}

/**
 * Creates this validator's entry in a registry that has admitted it, with a stake of `minimum` wei unless its settings
 * specify more. The transaction sender refuses to pay more than `stakeLimit`.
 */
export async function register(options: RegistrationOptions, registry: string, minimum: bigint): Promise<void> {
  const { sender, settings } = options;
  const chosen = BigInt(settings.stakeWei ?? 0);
  const value = chosen > minimum ? chosen : minimum;
  const data = INTERFACES.registry.encodeFunctionData("register", [registration(options)]);
  await sender.send({ to: registry, data, value, action: "register the validator" });
}

/** Writes this validator's TLS key, endpoint and scope to its entry in a registry. */
export async function updateEntry(options: UpdateOptions, registry: string): Promise<Receipt> {
  const { endpoint, scope } = options.settings;
  const data = INTERFACES.registry.encodeFunctionData("update", [tlsKey(options), endpoint, scope]);
  return options.sender.send({ to: registry, data, action: "change the validator's entry" });
}

/** Detects changes of this validator's entry by another process. */
export class EntryWatch {
  readonly #options: MembershipOptions;
  /** The block at which the entry first matched the settings. After a start, this process's own update takes a while. */
  #ownSince: number | undefined;
  #warning: string | undefined;
  #accountWarning: string | undefined;

  constructor(options: MembershipOptions) {
    this.#options = options;
  }

  /** Describes a change by another process; undefined if there is none. */
  get warning(): string | undefined {
    return this.#warning;
  }

  /** Describes a foreign address or TLS key. It lasts until a restart, since a thief can change the entry back. */
  get accountWarning(): string | undefined {
    return this.#accountWarning;
  }

  /** Checks the entry, when the projection has reached `block`. */
  advance(block: number): void {
    const { projection, sender, settings, keys, log } = this.#options;
    const entry = foreignEntry(projection, sender.address, settings, toHex0x(keys.tls.pin));
    if (entry === undefined) this.#ownSince ??= block;
    if (entry !== undefined && this.#ownSince !== undefined && this.#warning === undefined) {
      const remedy = "a restart of this one restores its address and scope, unless the validator was removed";
      log.error(`${entry}: another process has changed it; ${remedy}`);
    }
    this.#warning = this.#ownSince === undefined ? undefined : entry;
    if (this.#accountWarning !== undefined) return;
    const change = this.#foreignChange();
    if (change === undefined) return;
    this.#accountWarning = `another process has registered ${change} with this validator's account key`;
    log.error(this.#accountWarning);
  }

  #foreignChange(): string | undefined {
    if (isKeyReplaced(this.#options)) return "a newer TLS key";
    if (this.#ownSince === undefined) return undefined;
    const { projection, sender, settings } = this.#options;
    const before = projection.memberAt(sender.address, this.#ownSince)?.contact?.endpoint;
    const contacts = projection.contactsSince(sender.address, this.#ownSince);
    const foreign = contacts.find(({ endpoint }) => endpoint !== settings.endpoint && endpoint !== before);
    return foreign && `the address ${visibleText(foreign.endpoint)}`;
  }
}

/** Describes how the entry of an active or exiting validator differs from its settings; undefined if it does not. */
export function foreignEntry(
  projection: Pick<Projection, "member">,
  account: string,
  { endpoint, scope }: EntrySettings,
  tlsPin: string,
): string | undefined {
  const member = projection.member(account);
  const { contact } = member ?? {};
  if ((member?.state !== "active" && member?.state !== "exiting") || contact === undefined) return undefined;
  if (contact.endpoint !== endpoint) return `the registry has the endpoint ${contact.endpoint}, not ${endpoint}`;
  if (contact.scope !== scope) return `the registry has the scope ${contact.scope}, not ${scope}`;
  return contact.tlsPin === tlsPin ? undefined : "the registry has another TLS key";
}

/** An exiting validator may still have a seat, so it has to stay reachable and able to replace a stolen TLS key. */
export async function mayUpdate(
  { context, provider, registry, sender }: Pick<MembershipOptions, "context" | "provider" | "registry" | "sender">,
  state: MemberState,
): Promise<boolean> {
  if (state !== "exiting") return state === "active";
  if (!RELEASES[await releaseOf(context.addresses.anchor, provider)].updatesWhileExiting) return false;
  // A removal clears the operator in the registry. The projection does not distinguish it from an exit.
  return (await registry.validator(sender.address)).operator !== ZeroHash;
}

/** Checks admission at the newest block, because a validator may start before its admission is final. */
async function isAdmittedNow({ registry, sender }: MembershipOptions): Promise<boolean> {
  return (await registry.validator(sender.address)).state !== 0n;
}

function registration(options: RegistrationOptions): object {
  const { context, sender, keys, settings, bls } = options;
  const blsKey = bls.publicKey(keys.blsSecret);
  const digest = statementDigest(context.separators.registry, "ProofOfPossession", {
    account: fromHex0x(sender.address),
    keyHash: blsKeyHash(blsKey),
  });
  return {
    blsKey: publicKeyStruct(blsKey),
    possession: signatureStruct(provePossession(keys.blsSecret, digest)),
    tlsKey: tlsKey(options),
    endpoint: settings.endpoint,
    scope: settings.scope,
  };
}

/** Returns the TLS key with the proof that this account holds it. */
function tlsKey({ context, sender, keys }: UpdateOptions): object {
  const digest = statementDigest(context.separators.registry, "TlsPossession", {
    account: fromHex0x(sender.address),
    tlsPin: keys.tls.pin,
  });
  return tlsKeyStruct(keys.tls.spki, signWithTlsKey(keys.tls, digest));
}
