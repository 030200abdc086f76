/**
 * Takes part in key ceremonies: passes finalised events to the engine, stores its state before any other effect, and
 * executes the effects. Reports the committee in office, with a signer if this member is in it. The ledger determines
 * the committee, also when the previous one returns to office.
 */
import type { Bls } from "../../../base/crypto/bls.js";
import type { SharePair } from "../../../base/crypto/sealing.js";
import { blockTime } from "../../../ledger/block-time.js";
import { INTERFACES } from "../../../ledger/contracts.js";
import type { Office } from "../../../ledger/projection.js";
import type { TransactionSender } from "../../../ledger/sender.js";
import type { LedgerSource } from "../../../ledger/source.js";
import type { CeremonyEffect } from "../../core/ceremony/effects.js";
import { canStartKeyGeneration } from "../../core/ceremony/first-committee.js";
import type { CeremonyState } from "../../core/ceremony/state.js";
import type { Clock } from "../../../base/runtime/clock.js";
import type { Logger } from "../../../base/runtime/log.js";
import type { Sealer } from "../../../base/runtime/sealed-file.js";
import type { TlsIdentity } from "../../../base/net/tls-identity.js";
import { type IsEligible, dealsRegardless, mayTakeStep } from "../../core/eligibility.js";
import { Activating, type ActivationCall, type ActivationEffect, type SuccessionVote } from "./activation.js";
import { CeremonyArchive, type Replayed } from "./ceremony-archive.js";
import { callOf } from "./ceremony-calls.js";
import { type Committee, committeeOf, unverifiedCommittee } from "./committee.js";
import type { MeshContext } from "../mesh-context.js";
import type { MemberChannel } from "../network/peers.js";
import { declinesSeat } from "./move-pause.js";
import { PhaseWatch } from "./phase-watch.js";
import { RepeatedSender } from "../chain/repeated-sender.js";
import { ceremonyUnderWay, rotationPhase } from "./rotation.js";
import { settle } from "./settling.js";
import { Signer } from "../signing/signer.js";
import type { FinalisedBlock, SigningStatus } from "../signing-status.js";
import type { VoteRecord, Voting } from "../signing/voting.js";
import { successionDigest } from "../../core/succession.js";
import { STAGGER_SECONDS } from "../../core/stagger.js";

export interface CeremonyOptions {
  readonly context: MeshContext;
  readonly signingStatus: SigningStatus;
  readonly source: LedgerSource;
  readonly sender: TransactionSender;
  readonly sealer: Sealer;
  /** Folder for the state of ceremonies. */
  readonly folder: string;
  readonly identity: TlsIdentity;
  readonly channel: MemberChannel;
  readonly record: VoteRecord;
  /** Votes of the committee in office, if this member is in it. */
  readonly officeVoting: () => Voting | undefined;
  readonly isEligible: IsEligible;
  readonly bls: Bls;
  readonly clock: Clock;
  readonly log: Logger;
  /** Called for each committee that takes office, in order, with a signer if this member is in it and has its share. */
  readonly onOffice: (committee: Committee, signer: Signer | undefined, office: Office) => Promise<void>;
}

export class CeremonyRunner {
  readonly archive: CeremonyArchive;
  readonly #options: CeremonyOptions;
  readonly calls: RepeatedSender;
  readonly #phases: PhaseWatch;
  /** The committee last passed to `onOffice`. */
  #office: Office | undefined;
  /** Whether the dealings of its ceremony give its keys. */
  #isVerified = false;
  #activating: Activating | undefined;
  /** Shares repaired by other members, until the next step. */
  #repaired: { readonly ceremony: bigint; readonly shares: SharePair } | undefined;
  /** Epoch and phase of the rotation for which old shares were erased. */
  #erased = "";
  /** Ledger time since which enough members are registered for the key generation. */
  #enoughSince: number | undefined;

  constructor(options: CeremonyOptions) {
    this.#options = options;
    const { context, signingStatus, source, sealer, folder, sender, log } = options;
    const account = sender.address;
    this.archive = new CeremonyArchive({
      context,
      signingStatus,
      source,
      sealer,
      folder,
      account,
      staggerSeconds: STAGGER_SECONDS,
    });
    this.calls = new RepeatedSender(sender, log);
    this.#phases = new PhaseWatch(options.clock, log);
  }

  /** Votes on the running activation, if there is one. */
  get voting(): Voting | undefined {
    return this.#activating?.voting;
  }

  /** Processes the projection up to its last block. */
  async advance(finalised: FinalisedBlock): Promise<void> {
    const { projection } = this.#options.signingStatus;
    try {
      await this.#followOffice();
      if (this.#isVerified) await this.#erase();
    } catch (error) {
      // The committee that a recovery replaces may be a thief's, so the recovery must not depend on it.
      if (!projection.recoveries.has(ceremonyUnderWay(projection) ?? 0n)) throw error;
      this.#options.log.warn({ error }, "the committee in office was not followed; the recovery continues");
    }
    const id = [...projection.ceremonies.keys()].at(-1);
    if (id === undefined) {
      await this.#startFirst(finalised);
      return;
    }
    if (id === projection.office?.ceremony) return;
    const running = await this.archive.replayed(id);
    const { state, effects } = running.member.step(finalised.timestamp);
    await this.archive.keep(running, state);
    this.#lookForForeignKey(running);
    const { view } = running.member;
    const activating = this.#activating;
    const isOver = activating?.ceremony !== id || activating.attempt !== view.attempt || view.phase !== "acknowledge";
    if (activating !== undefined && isOver) {
      activating.stop("the attempt is over");
      this.#activating = undefined;
    }
    // Declining a seat during a move is safe: an attempt with too few members slashes nobody, and the move ends it.
    const isInvited = effects.some(({ name }) => name === "accept");
    const declines = isInvited && (await declinesSeat(this.#options, finalised, view.kind === "resharing"));
    const due = declines ? effects.filter(({ name }) => name !== "accept") : effects;
    const began = projection.ceremonies
      .get(id)
      ?.find((event) => event.name === "Invited" && Number(event.args.attempt) === view.attempt);
    const mustDeal = dealsRegardless(projection, began?.blockNumber);
    for (const effect of due) {
      const isExempt = view.kind !== "resharing" || (effect.name === "deal" && mustDeal);
      const isPermitted = isExempt || mayTakeStep(effect.name, this.calls.address, view, this.#options.isEligible);
      if (isPermitted) this.#carryOut(effect, running, finalised);
    }
  }

  #lookForForeignKey({ id, member }: Replayed): void {
    const { signingStatus, log } = this.#options;
    if (signingStatus.seatWarning !== undefined || !member.hasForeignKey()) return;
    signingStatus.seatWarning = `another process has accepted this validator's seat in ceremony ${id} with its account key, and can decrypt its share`;
    log.error(signingStatus.seatWarning);
  }

  /** Erases shares that no committee needs, only after the next committee has proven that it can sign. */
  async #erase(): Promise<void> {
    const { signingStatus, log } = this.#options;
    const { office, ceremonies } = signingStatus.projection;
    if (office === undefined) return;
    const phase = rotationPhase(signingStatus.projection);
    const latest = [...ceremonies.keys()].at(-1);
    const state = `${office.epoch} ${phase} ${latest}`;
    if (state === this.#erased) return;
    const kept = new Set([office.ceremony]);
    const before = signingStatus.projection.takeoverOf(office)?.before;
    if (phase === "probation" && before !== undefined) kept.add(before.ceremony);
    const underWay = ceremonyUnderWay(signingStatus.projection);
    if (underWay !== undefined) kept.add(underWay);
    const gone = await this.archive.eraseAllBut(kept);
    this.#erased = state;
    if (gone.length > 0) log.info({ ceremonies: gone.map(String) }, "old shares erased");
  }

  /**
   * Adopts shares, repaired by others, of the committee that a ceremony put into office. Takes effect with the next
   * step.
   */
  adopt(ceremony: bigint, shares: SharePair): void {
    this.#repaired = { ceremony, shares };
  }

  close(): void {
    this.#activating?.stop("the validator stops");
    this.archive.close();
  }

  /** Reports the committee in office if it has changed. */
  async #followOffice(): Promise<void> {
    const { signingStatus, log, onOffice } = this.#options;
    const { office } = signingStatus.projection;
    const repaired = this.#repaired;
    const isRepaired = repaired !== undefined && repaired.ceremony === office?.ceremony;
    if (office === undefined || (office === this.#office && !isRepaired)) return;
    const settled = await this.archive.replayed(office.ceremony);
    if (isRepaired) await this.archive.keep(settled, settled.member.adopt(repaired.shares));
    const verified = settle(settled.member, office);
    if (verified !== undefined) await this.archive.keep(settled, verified.state);
    if (this.#activating?.ceremony !== ceremonyUnderWay(signingStatus.projection)) {
      this.#activating?.stop("a committee is in office");
      this.#activating = undefined;
    }
    const names = { generation: Number(office.generation), epoch: Number(office.epoch) };
    const state = verified?.state;
    const committee =
      verified === undefined
        ? unverifiedCommittee(office)
        : committeeOf(names, verified.keys, settled.member.view.seated);
    if (verified === undefined) {
      log.error(
        { ...names, ceremony: office.ceremony.toString() },
        "the committee in office has keys that its ceremony did not deal, so the group keys are probably stolen: confirm this at another ledger endpoint, then run `swarmkeep mesh recover --compromised`",
      );
    }
    log.info({ ...names, seat: state?.held?.seat }, "a committee is in office");
    const signer = this.#signer(committee, state, () => {
      signingStatus.expectLedger();
      signingStatus.assertActiveInstance();
    });
    await onOffice(committee, signer, office);
    [this.#office, this.#isVerified] = [office, verified !== undefined];
    // Clear the repaired shares only now, so that they survive a failure above.
    if (this.#repaired === repaired) this.#repaired = undefined;
  }

  /**
   * Starts the key generation once the first committee is registered. Members stagger the call, so that only one pays.
   */
  async #startFirst(finalised: FinalisedBlock): Promise<void> {
    const { signingStatus, context, source } = this.#options;
    const { genesis } = signingStatus.projection;
    if (genesis === undefined) return;
    const members = signingStatus.projection.members();
    const start = await blockTime(signingStatus.projection, source, genesis.blockNumber);
    const isRegistered = members.map(({ state }) => state === "active");
    const { committeeSize, certificatePeriodSeconds } = genesis.parameters;
    const first = {
      seats: Number(committeeSize),
      isRegistered,
      start,
      now: finalised.timestamp,
      certificatePeriodSeconds: Number(certificatePeriodSeconds),
    };
    if (!canStartKeyGeneration(first)) return;
    const active = members.filter(({ state }) => state === "active");
    this.#enoughSince ??= finalised.timestamp;
    const position = active.findIndex(({ account }) => account.toLowerCase() === this.calls.address.toLowerCase());
    if (position < 0 || finalised.timestamp < this.#enoughSince + position * STAGGER_SECONDS) return;
    const action = "start the key generation";
    const data = INTERFACES.ceremony.encodeFunctionData("startKeyGeneration");
    this.calls.send({ to: context.addresses.ceremony, data, action, name: action }, finalised);
  }

  #signer(committee: Committee, state: CeremonyState | undefined, assertCanSign: () => void): Signer | undefined {
    const { context, identity, bls, clock } = this.#options;
    if (state?.held === undefined) return undefined;
    const { seat, shares } = state.held;
    return new Signer({
      seat,
      shares: { g1: shares.g1.slice(), ed25519: shares.ed25519.slice() },
      edKey: committee.edKey,
      registrySeparator: context.separators.registry,
      identity,
      bls,
      nowMilliseconds: () => clock.now(),
      assertCanSign,
    });
  }

  #carryOut(effect: CeremonyEffect, running: Replayed, finalised: FinalisedBlock): void {
    if (effect.name === "sign-activation") {
      this.#signActivation(effect, running, finalised);
      return;
    }
    const { deadline } = running.member.view;
    const phaseSeconds = Number(this.#options.signingStatus.projection.genesis?.parameters.phaseSeconds ?? 0n);
    this.#phases.acts(effect.name, { deadline, phaseSeconds });
    const call = callOf(effect);
    if (call !== undefined) this.#send(call.action, { contract: "ceremony", data: call.data }, running, finalised);
  }

  #send(action: string, { contract, data }: ActivationCall, { id, member }: Replayed, finalised: FinalisedBlock): void {
    const to = this.#options.context.addresses[contract];
    // A phase may occur twice in one attempt, and then has to be advanced again.
    const name = `${id}/${member.view.attempt}/${member.view.deadline} ${action}`;
    this.calls.send({ to, data, action, name }, finalised);
  }

  #signActivation(effect: ActivationEffect, running: Replayed, finalised: FinalisedBlock): void {
    const { signingStatus, record, channel, bls, clock, log } = this.#options;
    const { view } = running.member;
    if (this.#activating === undefined) {
      if (signingStatus.silence !== undefined) return;
      const committee = committeeOf({ generation: 0, epoch: 0 }, effect.outcome, view.seated);
      // The instance lease is not checked here. The activation depends only on the ledger, so two instances would sign
      // the same bytes. The next term's lease decides which instance signs afterwards.
      const signer = this.#signer(committee, running.stored, () => void signingStatus.expectLedger());
      if (signer === undefined) return;
      const { projection } = signingStatus;
      const succession = this.#successionVote(effect, running);
      const isRecovery = projection.recoveries.has(effect.ceremony);
      const options = {
        projection,
        isRecovery,
        succession,
        record,
        channel,
        bls,
        clock,
        log,
        staggerSeconds: STAGGER_SECONDS,
      };
      this.#activating = new Activating(effect, committee, signer, options);
    }
    const call = this.#activating.due(effect, finalised.timestamp);
    if (call !== undefined) this.#send("activate the committee", call, running, finalised);
  }

  /** Returns the statement that the keys in office have to sign in a re-key. */
  #successionVote({ ceremony, outcome }: ActivationEffect, { member }: Replayed): SuccessionVote | undefined {
    const { signingStatus, context, officeVoting } = this.#options;
    const { office } = signingStatus.projection;
    const { recoveries } = signingStatus.projection;
    if (office === undefined || member.view.kind === "resharing" || recoveries.has(ceremony)) return undefined;
    const link = {
      generation: Number(office.generation) + 1,
      ceremony: Number(ceremony),
      bls: outcome.bls,
      ed25519: outcome.ed25519,
      since: member.view.deadline,
    };
    return { digest: successionDigest(link, context.separators.anchor), voting: officeVoting };
  }
}
