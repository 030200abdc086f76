/**
 * This validator's entry in the registry: created after its admission, updated when its endpoint or TLS key changes.
 */
import { type Provider, ZeroHash } from "ethers";

import { provePossession, type Bls } from "../../../base/crypto/bls.js";
import { blsKeyHash } from "../../../base/crypto/points.js";
import { fromHex0x, toHex0x } from "../../../base/encoding/hex.js";
import { RELEASES, releaseOf } from "../../../ledger/compat/release.js";
import { INTERFACES, type MeshContracts } from "../../../ledger/contracts.js";
import type { MemberState } from "../../../ledger/members.js";
import { publicKeyStruct, signatureStruct, tlsKeyStruct } from "../../../ledger/points.js";
import type { Projection } from "../../../ledger/projection.js";
import type { TransactionSender } from "../../../ledger/sender.js";
import { signWithTlsKey } from "../../../base/net/tls-identity.js";
import type { Logger } from "../../../base/runtime/log.js";
import { statementDigest } from "../../../base/statements/eip712.js";
import { SwarmkeepError } from "../../../base/statements/errors.js";
import { OPEN_ADMISSION } from "../../../base/statements/quorum.js";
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

/**
 * Updates the registry's entry to match the settings. Called once the projection is up to date. @throws SwarmkeepError
 * `not-admitted`; LedgerError if the ledger refuses or the account has too little funds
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
        "Add it to the genesis document, have the committee admit it, or run `swarmkeep validator apply` on a gateway.",
      details: { account: sender.address },
    });
  }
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
export async function updateEntry(options: RegistrationOptions, registry: string): Promise<void> {
  const { endpoint, scope } = options.settings;
  const data = INTERFACES.registry.encodeFunctionData("update", [tlsKey(options), endpoint, scope]);
  await options.sender.send({ to: registry, data, action: "change the validator's entry" });
}

/** Detects changes of this validator's entry by another process. */
export class EntryWatch {
  readonly #look: () => string | undefined;
  readonly #log: Logger;
  /** Whether the entry has matched the settings yet. After a start, this process's own update takes a few blocks. */
  #wasOwn = false;
  #warning: string | undefined;

  constructor({ projection, sender, settings, keys, log }: MembershipOptions) {
    this.#look = () => foreignEntry(projection, sender.address, settings, toHex0x(keys.tls.pin));
    this.#log = log;
  }

  /** Describes a change by another process; undefined if there is none. */
  get warning(): string | undefined {
    return this.#warning;
  }

  /** Checks the entry, with each block. */
  advance(): void {
    const entry = this.#look();
    if (entry === undefined) this.#wasOwn = true;
    if (entry !== undefined && this.#wasOwn && this.#warning === undefined) {
      const remedy = "a restart of this one changes it back, unless the validator was removed";
      this.#log.error(`${entry}: another process has changed it; ${remedy}`);
    }
    this.#warning = this.#wasOwn ? entry : undefined;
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
async function mayUpdate(
  { context, provider, registry, sender }: MembershipOptions,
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
function tlsKey({ context, sender, keys }: Pick<MembershipOptions, "context" | "sender" | "keys">): object {
  const digest = statementDigest(context.separators.registry, "TlsPossession", {
    account: fromHex0x(sender.address),
    tlsPin: keys.tls.pin,
  });
  return tlsKeyStruct(keys.tls.spki, signWithTlsKey(keys.tls, digest));
}
