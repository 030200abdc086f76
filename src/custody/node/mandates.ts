/**
 * Enforces mandates: the refreshes and repairs that a customer lets custodians make on their own
 * (docs/protocol/custody.md, section 8). A custodian agrees to replace a peer only for a reason that it has verified
 * itself, and all remaining custodians must take part. A key version is complete once every one of its custodians has
 * signed a receipt for its shares. A standby record is the key record that a custodian keeps while it is on standby for
 * that key.
 */
import { bytesToHex } from "@noble/hashes/utils.js";

import { toHex0x } from "../../base/encoding/hex.js";
import type { DeviceSignatures } from "../../base/encoding/signatures.js";
import { equalBytes } from "../../base/crypto/bytes.js";
import type { Exclusion } from "../core/exclusion.js";
import type { Target } from "../core/mandate.js";
import { pinOfKey } from "../core/message.js";
import { type KeyPlan, positionOf, shareCount } from "../core/plan.js";
import { type KeyRecord, recordDigest } from "../core/record.js";
import { type PartProof, culpritOfPart } from "../core/signed-part.js";
import { type CompleteRecord, isSuccessor, replacedByMandate, supersedes } from "../core/succession.js";
import { blstBls } from "../../base/runtime/blst.js";
import { publicEcdsaEngine } from "../../base/runtime/ecdsa-engine.js";
import { SwarmkeepError } from "../../base/statements/errors.js";
import { eraseStaleMandates } from "./unerased-records.js";
import { Contacts } from "./contacts.js";
import type { KeptKey } from "./kept-key.js";
import { isBeside, isSameKey, keepsThreshold } from "./key-versions.js";
import type { RepairFiles } from "./repair-files.js";
import type { HeldVersion, KnownKey } from "./share-vault.js";
import { targetsOf } from "../core/address.js";

export interface MandatesOptions {
  readonly files: RepairFiles;
  readonly signatures: DeviceSignatures;
  readonly nowSeconds: () => number;
  /** Returns why the ledger excludes a custodian, if it does. */
  readonly exclusionOf?: (target: Target) => Exclusion | undefined;
}

type FollowedKey = Pick<KnownKey, "customer" | "targets">;

/** Why a custodian is to be replaced. A registrar's hold does not count, since it is meant to be undone. */
export type Reason = "lie" | Exclude<Exclusion, "held"> | "silent";

/** Accept a refresh this much early, because custodians' clocks and storage times differ. */
const TOLERANCE_SECONDS = 300;

export class Mandates {
  readonly contacts = new Contacts();
  readonly #options: MandatesOptions;
  readonly #followed = new Map<string, FollowedKey>();

  constructor(options: MandatesOptions) {
    this.#options = options;
  }

  /** The keys with a standby record or intermediate records, by id. */
  get followed(): ReadonlyMap<string, FollowedKey> {
    return this.#followed;
  }

  /**
   * Loads all files before any request is served.
   * @param onDamaged called for each key whose files cannot be read
   */
  async load(
    keyOf: (id: string) => Promise<KeptKey | undefined>,
    onDamaged: (id: string, error: unknown) => void,
  ): Promise<void> {
    const { files } = this.#options;
    for (const id of await files.keys()) {
      try {
        await eraseStaleMandates(files, id, await keyOf(id));
        await this.#note(id);
      } catch (error) {
        onDamaged(id, error);
      }
    }
  }

  /** Erases all records and proofs of a key. */
  async erase(id: string): Promise<void> {
    const { files } = this.#options;
    await files.eraseProofs(id);
    await files.eraseSteps(id);
    await files.eraseStandby(id);
    this.#followed.delete(id);
  }

  eraseProofs(id: string): Promise<void> {
    return this.#options.files.eraseProofs(id);
  }

  async #note(id: string): Promise<void> {
    const known = (await this.standby(id)) ?? (await this.steps(id)).at(-1);
    if (known === undefined) this.#followed.delete(id);
    else
      this.#followed.set(id, {
        customer: bytesToHex(known.record.plan.customer),
        targets: targetsOf(known.record.plan),
      });
  }

  /** Reasons to replace custodians of a key, by their position in its plan. */
  async reasons({ record, stored }: HeldVersion): Promise<ReadonlyMap<number, Reason>> {
    const { exclusionOf, nowSeconds } = this.#options;
    const { custodians, mandate, keyId, customer } = record.plan;
    const found = new Map<number, Reason>();
    if (mandate === undefined) return found;
    const { silence } = mandate;
    const now = nowSeconds();
    // Allow replacements for silence only once per silence period, so that a network outage cannot use up the standby
    // custodians.
    const isSettled = now - stored >= silence;
    const liars = await this.#liars(bytesToHex(keyId));
    for (const [position, target] of custodians.entries()) {
      const { pin } = target;
      const exclusion = exclusionOf?.(target);
      if (liars.some((one) => one !== undefined && equalBytes(one, pin))) found.set(position, "lie");
      else if (exclusion !== undefined && exclusion !== "held") found.set(position, exclusion);
      else if (isSettled && this.contacts.isSilent(bytesToHex(customer), target, silence, now))
        found.set(position, "silent");
    }
    return found;
  }

  /** Returns the standby custodians of a key that the ledger does not exclude. Only these may get shares. */
  eligibleStandby({ mandate }: KeyPlan): readonly Target[] {
    return (mandate?.standby ?? []).filter((target) => this.#options.exclusionOf?.(target) === undefined);
  }

  isRefreshDue({ record, stored }: HeldVersion, tolerance = 0): boolean {
    const { refresh = 0 } = record.plan.mandate ?? {};
    return refresh !== 0 && this.#options.nowSeconds() - stored >= refresh - tolerance;
  }

  /**
   * Whether the mandate in `held`, this custodian's version of the key, permits `plan` at this time.
   * @param stored all versions of the key that this custodian has
   * @param endsRepair whether a refresh is needed to make a repair final
   */
  async permits(plan: KeyPlan, held: HeldVersion, stored: KeptKey["versions"], endsRepair: boolean): Promise<boolean> {
    const replaced = replacedByMandate(plan, held.record);
    if (replaced === undefined) return false;
    const reasons = await this.reasons(held);
    const later = stored.filter(({ record }) => record.plan.version >= held.record.plan.version);
    // An accused or revoked custodian could otherwise supersede its own replacement. Silence may be a local fault.
    const isReturning = ({ pin }: Target, position: number): boolean =>
      (reasons.get(position) ?? "silent") !== "silent" &&
      !replaced.includes(position) &&
      later.some(({ record }) => positionOf(record.plan, pin) === undefined);
    if (held.record.plan.custodians.some(isReturning)) return false;
    if (replaced.length === 0) return endsRepair || this.isRefreshDue(held, TOLERANCE_SECONDS);
    const eligible = this.eligibleStandby(held.record.plan);
    const joining = plan.custodians.filter((_, position) => replaced.includes(position));
    return (
      replaced.every((position) => reasons.has(position)) &&
      joining.every(({ pin }) => eligible.some((one) => equalBytes(one.pin, pin)))
    );
  }

  /**
   * Refuses the customer's refresh of a version that custodians can repair, and have a reason other than silence to.
   * A thief of the client could otherwise supersede each repair with the help of the custodian that it replaces.
   * @throws SwarmkeepError `custody-mandate`
   */
  async expectNoRepairDue(record: KeyRecord): Promise<void> {
    const { custodians } = record.plan;
    const reasons = await this.reasons({ record, receipts: [], stored: 0 });
    const faulty = custodians.filter((_, i) => (reasons.get(i) ?? "silent") !== "silent");
    if (faulty.length === 0 || faulty.length > this.eligibleStandby(record.plan).length) return;
    const endpoints = faulty.map(({ endpoint }) => endpoint).join(", ");
    throw new SwarmkeepError(`the key cannot be refreshed until ${endpoints} is replaced`, {
      kind: "refused",
      code: "custody-mandate",
      advice: "Wait for the custodians' repair, or replace that custodian with `swarmkeep keys rotate --without`.",
    });
  }

  /**
   * Keeps a proof that a custodian is dishonest.
   * @returns whether it is the first one against that custodian. @throws SwarmkeepError `custody-proof`
   */
  async accuse(record: KeyRecord, proof: PartProof): Promise<boolean> {
    const { files, signatures } = this.#options;
    if (culpritOfPart(record, proof, { signatures, bls: blstBls, ecdsa: publicEcdsaEngine }) === undefined)
      throw provesNothing();
    const id = bytesToHex(record.plan.keyId);
    const known = await files.proofs(id);
    if (known.some(({ key }) => equalBytes(key, proof.key))) return false;
    await files.keepProofs(id, [...known, proof]);
    return true;
  }

  proofs(id: string): Promise<PartProof[]> {
    return this.#options.files.proofs(id);
  }

  /**
   * Whether this custodian is on standby for the key with exactly the version that a plan follows.
   * @param stored versions that the plan could supersede. The custodians that stay must have a threshold of each, so
   *   that an honest one vouches for the standby record.
   */
  async isStandbyFor(plan: KeyPlan, stored: KeptKey["versions"] = []): Promise<boolean> {
    const known = await this.#options.files.standby(bytesToHex(plan.keyId));
    const replaced = known && replacedByMandate(plan, known.record);
    if (replaced === undefined) return false;
    const custodians = plan.custodians.filter((_, i) => !replaced.includes(i));
    return stored.every(({ record }) => keepsThreshold({ custodians }, record.plan));
  }

  standby(id: string): Promise<CompleteRecord | undefined> {
    return this.#options.files.standby(id);
  }

  /**
   * Stores a key's newest record if it names this custodian as a standby, and otherwise removes the standby record.
   * @param isOfCustomer whether the sender is a customer of this custodian; other senders can only update a known
   *   record
   * @param assertBelowKeyLimit enforces the customer's key limit before a key's first record is stored
   * @throws SwarmkeepError `custody-stranger`
   */
  async follow(
    next: CompleteRecord,
    own: Uint8Array,
    isOfCustomer: boolean,
    assertBelowKeyLimit: (customer: Uint8Array) => void,
  ): Promise<void> {
    const { files, signatures } = this.#options;
    const { plan } = next.record;
    const id = bytesToHex(plan.keyId);
    const known = await files.standby(id);
    const isStandby = plan.mandate?.standby.some(({ pin }) => equalBytes(pin, own)) ?? false;
    if (known === undefined) {
      if (!isStandby) return;
      if (!isOfCustomer) throw stranger(plan.customer);
      if (!this.#followed.has(id)) assertBelowKeyLimit(plan.customer);
    } else if (positionOf(plan, own) === undefined) {
      // Key ids are public, so another customer could try to overwrite this key's standby record.
      const isSame = equalBytes(known.record.plan.customer, plan.customer);
      // Accept a competing repair with the same version number: a coordinator sends the one that it is about to
      // reshare.
      const isRival = isBeside(next.record, known.record) && isSameKey(next.record, known.record);
      if (isSame && !isRival && !supersedes(plan, known.record.plan)) return;
      const isAccepted =
        isOfCustomer && (isSame ? isSameKey(next.record, known.record) : isKeyHandover(next.record, known.record));
      if (!isAccepted && !isRival && !isSuccessor(next, known.record, signatures)) throw stranger(plan.customer);
    }
    if (isStandby) await files.keepStandby(id, next);
    else await files.eraseStandby(id);
    await this.#note(id);
  }

  steps(id: string): Promise<CompleteRecord[]> {
    return this.#options.files.steps(id);
  }

  /**
   * Whether this custodian was replaced after the given version. If the ledger lists the key, it still holds shares
   * until the customer requests their erasure.
   */
  async isReplacedAfter({ plan }: KeyRecord): Promise<boolean> {
    return (await this.steps(bytesToHex(plan.keyId))).some(({ record }) => record.plan.version > plan.version);
  }

  /**
   * Stores the last record of each set of custodians, and the record that removed this custodian. A client that was
   * offline needs these intermediate records to verify the newest one once too few of the custodians that it knows
   * remain.
   * @param versions the complete versions that this custodian has held
   */
  async keepSteps(versions: readonly CompleteRecord[], next: CompleteRecord, isLeft: boolean): Promise<void> {
    const { plan } = next.record;
    const isSameSet = ({ record }: CompleteRecord): boolean =>
      record.plan.custodians.every(({ pin }) => positionOf(plan, pin) !== undefined);
    const before =
      versions.find(({ record }) => plan.previous !== null && equalBytes(recordDigest(record), plan.previous)) ??
      versions.findLast(({ record }) => record.plan.version < plan.version);
    if (plan.mandate === undefined || before === undefined || isSameSet(before)) return;
    const id = bytesToHex(plan.keyId);
    const steps = await this.steps(id);
    const others = steps.filter(({ record }) => record.plan.version < before.record.plan.version);
    await this.#options.files.keepSteps(id, [...others, before, ...(isLeft ? [next] : [])]);
    await this.#note(id);
  }

  /** Keeps the standby record of a custodian that joins a repair, by which it recognises versions from before. */
  async keepStandbyAsStep(id: string): Promise<void> {
    const known = await this.standby(id);
    if (known === undefined) return;
    const others = (await this.steps(id)).filter(({ record }) => record.plan.version < known.record.plan.version);
    await this.#options.files.keepSteps(id, [...others, known]);
  }

  /** Erases a key's proofs of misbehaviour once no stored version could bring an accused custodian back. */
  async forget(id: string, { versions }: KeptKey): Promise<void> {
    const liars = await this.#liars(id);
    const isGone = (pin: Uint8Array | undefined): boolean =>
      pin === undefined || versions.every(({ record }) => positionOf(record.plan, pin) === undefined);
    if (liars.length > 0 && liars.every(isGone)) await this.#options.files.eraseProofs(id);
  }

  async #liars(id: string): Promise<(Uint8Array | undefined)[]> {
    return (await this.proofs(id)).map(({ key }) => pinOfKey(key));
  }
}

/**
 * Whether a record directly succeeds `known` and keeps custodians with a threshold of its shares. Unlike `isSuccessor`,
 * this lets a change of customer drop custodians, which is safe because a standby record protects no share.
 */
function isKeyHandover({ plan, keys }: KeyRecord, known: KeyRecord): boolean {
  const staying = known.plan.custodians.filter(({ pin }) => positionOf(plan, pin) !== undefined);
  const isNext = plan.previous !== null && equalBytes(plan.previous, recordDigest(known));
  return isNext && isSameKey({ plan, keys }, known) && shareCount({ custodians: staying }) >= known.plan.threshold;
}

/**
 * Returns the error for a client that is not among this custodian's configured customers.
 * @param customer pin of the client whose keys this custodian does not keep
 */
export function stranger(customer: Uint8Array): SwarmkeepError {
  return new SwarmkeepError("this custodian does not accept this client as a customer", {
    kind: "refused",
    code: "custody-stranger",
    advice: `Have its operator run \`swarmkeep custodian init\` again with --customer ${toHex0x(customer)}.`,
  });
}

function provesNothing(): SwarmkeepError {
  return new SwarmkeepError("the proof does not show that a custodian of the key is dishonest", {
    kind: "refused",
    code: "custody-proof",
    advice: "Report only partial signatures or decryptions that are wrong and that their custodian has signed.",
  });
}

export function notPermitted(): SwarmkeepError {
  return new SwarmkeepError("the mandate of the key does not permit this change now", {
    kind: "refused",
    code: "custody-mandate",
    advice:
      "Wait: each custodian that stays needs its own reason to replace another one. The customer can replace it earlier with `swarmkeep keys rotate --without`.",
  });
}
