/**
 * A custodian's part in a run, which creates a key or replaces its shares (docs/protocol/custody.md, section 2): checks
 * who may begin one, performs its steps, and stores their results before it responds.
 */
import { randomBytes } from "node:crypto";

import { bytesToHex } from "@noble/hashes/utils.js";

import type { DeviceSignatures } from "../../base/encoding/signatures.js";
import { type Randomness, equalBytes } from "../../base/crypto/bytes.js";
import { Secrets } from "../../base/crypto/ecdsa/secrets.js";
import { loadEcdsaEngine } from "../../base/runtime/ecdsa-engine.js";
import { WorkQueue } from "../../base/runtime/work-queue.js";
import { expectApproved, expectSpareApprover } from "../core/approval.js";
import { type MessageSigner, STEP, type Step } from "../core/message.js";
import { type KeyPlan, decodePlan, hasCustomerNonce, isEcdsa, needsApproval, positionOf } from "../core/plan.js";
import { type KeyRecord, decodeRecord } from "../core/record.js";
import { decodeRunRequest } from "../core/requests.js";
import { type HeldKey, type RunState, joinRun, takeStep } from "../core/run.js";
import type { TlsIdentity } from "../../base/net/tls-identity.js";
import { SwarmkeepError } from "../../base/statements/errors.js";
import { hasJustJoined, isUndoable } from "./final-repairs.js";
import type { HeldSubkeys } from "./held-subkeys.js";
import { type KeptKey, contendersOf, isSuperseded, versionOf } from "./kept-key.js";
import {
  canFollowListed,
  changesCustomer,
  expectCustomer,
  expectCustomerNonce,
  expectHeld,
  expectRoom,
  expectStaying,
  isSameKey,
  isWithoutShares,
  mayFollow,
  keyExists,
  parentOf,
  withVersion,
  withoutShares,
} from "./key-versions.js";
import { type Mandates, notPermitted, stranger } from "./mandates.js";
import { overtakesChange } from "./overtaking.js";
import type { ShareVault } from "./share-vault.js";
import { expectRunOfKey } from "./standby-guard.js";

export interface RunStepsOptions {
  readonly vault: ShareVault;
  readonly mandates: Mandates;
  readonly subkeys: HeldSubkeys;
  readonly identity: TlsIdentity;
  readonly signer: MessageSigner;
  /** Pins of the clients that may create keys here, in hexadecimal. */
  readonly customers: readonly string[];
  readonly signatures: DeviceSignatures;
  readonly nowSeconds: () => number;
  /** Throws if the customer has reached its key limit. */
  readonly assertBelowKeyLimit: (customer: Uint8Array) => void;
  /** Enters newly stored shares in the key's audit log. */
  readonly recordStored: (user: Uint8Array, record: KeyRecord) => Promise<void>;
}

export class RunSteps {
  readonly #options: RunStepsOptions;
  readonly #arrivals = new WorkQueue();

  constructor(options: RunStepsOptions) {
    this.#options = options;
  }

  /** @param user pin of the caller's TLS key */
  async step(body: Uint8Array, user: Uint8Array): Promise<Uint8Array> {
    const { plan: encoded, step, messages, attached } = decodeRunRequest(body);
    const plan = decodePlan(encoded);
    const [previous, imported] = plan.previous === null ? [undefined, attached] : [attached, undefined];
    const { customers, identity, vault, mandates, signatures, signer, subkeys } = this.#options;
    const isOfCustomer = equalBytes(plan.customer, user);
    // If the key has a mandate, its custodians may coordinate a resharing. Otherwise only the customer may.
    const isMandated = plan.mandate !== undefined && plan.previous !== null;
    if (!isMandated || positionOf(plan, user) === undefined) expectCustomer(plan, user);
    const isNewHere = plan.previous === null || previous !== undefined;
    if (isNewHere && isOfCustomer && !customers.includes(bytesToHex(user))) throw stranger(user);
    const position = positionOf(plan, identity.pin);
    if (position === undefined) throw notNamed();
    const id = bytesToHex(plan.keyId);
    const work = async (kept: KeptKey | undefined): Promise<Uint8Array> => {
      expectStaying(plan, kept, isOfCustomer);
      const run = await vault.runs.read(plan);
      // Repeating a completed step does not need the previous version's shares, which may have been erased by now.
      const needsShares = run?.transcripts[step] === undefined && step !== STEP.store;
      // Shares that remain of an undone repair must not keep a standby out of the next one.
      const isCalled = async ({ deletion, versions }: KeptKey): Promise<boolean> =>
        !isOfCustomer && deletion === 0 && parentOf(plan, kept) === undefined && mandates.isStandbyFor(plan, versions);
      const mayJoin = isWithoutShares(plan, kept) || (await isCalled(kept as KeptKey));
      const endsRepair = !isOfCustomer && (await this.#endsRepair(plan, kept));
      const isNewcomer = previous !== undefined && mayJoin;
      const held = !needsShares
        ? undefined
        : isNewcomer
          ? withoutShares(plan, decodeRecord(previous), identity.pin)
          : expectHeld(plan, kept);
      if (kept === undefined) await subkeys.expectAdmitted(plan, run?.before ?? held?.record.plan);
      const random: Randomness = (length) => new Uint8Array(randomBytes(length));
      const ecdsa = isEcdsa(plan.kind) ? new Secrets(await loadEcdsaEngine(), plan.kind, random) : undefined;
      const tools = { position, signer, signatures, random, held, ecdsa, ...(imported && { imported }) };
      if (step === STEP.join && run === undefined) {
        await this.#expectPermitted(plan, kept, held, isOfCustomer, endsRepair);
        expectRoom(kept?.versions ?? [], plan, isOfCustomer, kept?.changes, endsRepair);
        if (kept === undefined && !mandates.followed.has(id)) this.#options.assertBelowKeyLimit(plan.customer);
      }
      // The nonce must show who proposed the plan, because the customer's versions take precedence over custodians'
      // versions.
      if (isOfCustomer) expectCustomerNonce(plan);
      else if (hasCustomerNonce(plan)) throw notPermitted();
      const { state, answer, keep } =
        run === undefined
          ? firstStep(plan, step, () => joinRun(plan, this.#options.nowSeconds(), tools))
          : step === STEP.join
            ? repeatedJoin(run)
            : takeStep(run, step as Step, messages, tools);
      if (keep !== undefined) {
        // Another run may have stored a key under this id since this one was admitted.
        if (kept !== undefined && !mayFollow(keep.record, kept, mayJoin)) throw keyExists();
        if (changesCustomer(plan, kept) || !equalBytes((run?.before ?? plan).customer, plan.customer))
          await vault.runs.erase(id, (one) => one.isOpen && !equalBytes(one.plan.customer, plan.customer));
        await vault.keep(
          id,
          withVersion(kept, { ...keep, stored: this.#options.nowSeconds() }, isOfCustomer, endsRepair),
        );
        await this.#options.recordStored(user, keep.record);
      }
      if (run === undefined) await vault.runs.begin(state, user);
      else if (state !== run) await vault.runs.keep(state);
      return answer;
    };
    if (step === STEP.join && isNewHere && isOfCustomer) await expectRunOfKey(this.#options, plan);
    return vault.inTurn(id, async () => {
      const kept = await vault.key(id);
      // A main key and its subkeys are checked against each other, so they must not arrive at the same time.
      const isArriving = kept === undefined && plan.previous !== null && step === STEP.store;
      return isArriving ? this.#arrivals.run(() => work(kept)) : work(kept);
    });
  }

  /** Whether a custodian's plan is a refresh that may be needed to make a repair final. */
  async #endsRepair(plan: KeyPlan, kept: KeptKey | undefined): Promise<boolean> {
    const { mandates, identity } = this.#options;
    if (kept === undefined || plan.previous === null) return false;
    const before = versionOf(kept, plan.previous)?.record;
    if (before === undefined || needsApproval(plan, before.plan)) return false;
    return (
      (await isUndoable(mandates, before, contendersOf(kept))) || hasJustJoined(mandates, before.plan, identity.pin)
    );
  }

  /**
   * Checks that a run may proceed: a customer's change needs its approvals, and a custodian's resharing needs the
   * mandate.
   * @throws SwarmkeepError `custody-approval`, `custody-approvers`, `custody-mandate`
   */
  async #expectPermitted(
    plan: KeyPlan,
    kept: KeptKey | undefined,
    held: HeldKey | undefined,
    isOfCustomer: boolean,
    endsRepair: boolean,
  ): Promise<void> {
    const { mandates } = this.#options;
    const isNewcomer = held === undefined || held.shares.size === 0;
    // Key ids are public, so stop another customer from claiming the id of a key for which this custodian is on
    // standby.
    const awaited = kept === undefined ? (await mandates.standby(bytesToHex(plan.keyId)))?.record : undefined;
    // Allow another customer if the plan reshares the same public key. The record kept for standby may name a former
    // customer, or have been forged with a stolen client.
    const isHandover = awaited !== undefined && held !== undefined && isSameKey(held.record, awaited);
    if (awaited !== undefined && !isHandover && !equalBytes(awaited.plan.customer, plan.customer)) throw keyExists();
    expectSpareApprover(plan, held?.record.plan);
    if (isNewcomer) {
      if (isOfCustomer) return;
      if (!(await mandates.isStandbyFor(plan))) throw notPermitted();
      return mandates.keepStandbyAsStep(bytesToHex(plan.keyId));
    }
    const { record, stored = 0, receipts = [] } = held;
    // The mandate is for custodians only: a thief of the client could leave its own repairs unfinished at the standby.
    if (isOfCustomer) {
      if (!needsApproval(plan, record.plan)) return mandates.expectNoRepairDue(record);
      return expectApproved(kept?.changes ?? [], plan, record.plan, this.#options.nowSeconds());
    }
    // A custodian could otherwise undo its own removal. A repair may overtake a change: it cannot wait for the customer.
    const isUndoing = !needsApproval(plan, record.plan) && overtakesChange(plan, kept);
    const canFollow =
      !isUndoing && (plan.mandate?.isListed ? canFollowListed(plan, record, kept) : !isSuperseded(record.plan, kept));
    const versions = kept?.versions ?? [];
    const isPermitted = await mandates.permits(plan, { record, stored, receipts }, versions, endsRepair);
    if (receipts.length === 0 || !canFollow || !isPermitted) throw notPermitted();
  }
}

function firstStep<T>(plan: KeyPlan, step: number, join: () => T): T {
  if (step === STEP.join) return join();
  throw new SwarmkeepError("this custodian does not know the run", {
    kind: "refused",
    code: "custody-run",
    advice: "Start the key generation or rotation again: one that is not finished within an hour is forgotten.",
    details: { version: plan.version },
  });
}

function repeatedJoin(run: RunState): { state: RunState; answer: Uint8Array; keep?: HeldKey } {
  const [answer = new Uint8Array()] = run.answers;
  if (answer.length > 0) return { state: run, answer };
  throw new SwarmkeepError("the shares of this run are stored", {
    kind: "refused",
    code: "custody-run",
    advice: "Use the key, or start another key generation or rotation.",
  });
}

function notNamed(): SwarmkeepError {
  return new SwarmkeepError("the plan does not name this custodian", {
    kind: "usage",
    code: "custody-not-named",
    advice: "Send a plan only to the custodians that it names.",
  });
}
