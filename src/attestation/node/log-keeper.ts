/**
 * Keeps the log of attestation records (docs/protocol/attestation.md, section 4). At regular times of the chain, one
 * member collects the records that the committee has signed, has a batch of them signed, and sends it to the
 * ledger. The ledger decides between batches for the same number, so members sign every correct one and need no
 * agreement. A batch here is a set of attestation records whose Merkle root one transaction appends to the log.
 */
import { ZeroHash } from "ethers";

import { AttestationLog__factory } from "../../../typechain-types/factories/AttestationLog__factory.js";
import { fromHex0x } from "../../base/encoding/hex.js";
import { type ErasingOptions, erasureTime } from "../../base/runtime/witnessed-time.js";
import { type LogEntry, headAfter } from "../core/attestation-chain.js";
import { expectAscending } from "../../base/encoding/reader.js";
import { malformed } from "../../base/encoding/refusal.js";
import { equalBytes } from "../../base/crypto/bytes.js";
import type { Bls } from "../../base/crypto/bls.js";
import { AttestationLogState } from "../ledger/attestation-log-state.js";
import { INTERFACES } from "../../ledger/contracts.js";
import { signatureStruct } from "../../ledger/points.js";
import type { Office, Takeover } from "../../ledger/projection.js";
import type { TransactionSender } from "../../ledger/sender.js";
import type { LedgerSource } from "../../ledger/source.js";
import {
  type BatchProposal,
  PAGE_RECORDS,
  decodeBatchContent,
  decodeBatchProposal,
  encodeBatchAnswer,
  encodePendingPage,
} from "../core/attestation-batches.js";
import { DeadlineTable } from "../core/attestation-deadlines.js";
import { staggerPosition } from "../../committee/core/stagger.js";
import type { Logger } from "../../base/runtime/log.js";
import { CLOCK_SKEW_SECONDS } from "../../base/statements/cose.js";
import { domainSeparator } from "../../base/statements/eip712.js";
import { SwarmkeepError } from "../../base/statements/errors.js";
import {
  type FinalisedBlock,
  type InOfficeParts,
  type MeshContext,
  Stagger,
  notInOffice,
} from "../../committee/node/published.js";
import { dueNotices, trueNotices } from "./absences.js";
import type { BatchFiles } from "./batch-files.js";
import { signBatch } from "./batch-signature.js";
import type { DeadlineStore } from "./deadline-store.js";
import { Enforcer } from "./enforcer.js";
import { tenantOf } from "./fair-order.js";
import { heartbeatsOf } from "./heartbeats.js";
import { obtainContent, storedContent } from "./logged-content.js";
import { type ConfirmerOptions, RecordConfirmer } from "./record-confirmer.js";
import { leafOf, rootOf } from "./record-summary.js";
import { cleaned, recoveryUpTo, withHeldWords } from "./recovered-deadlines.js";
import { discardHopeless, recordsToPropose } from "./waiting-records.js";
import type { Witnesses } from "./witnesses.js";
import { freshnessSeconds } from "../../base/statements/mesh-times.js";

export interface LogKeeperOptions extends ErasingOptions, ConfirmerOptions {
  readonly context: MeshContext;
  /** The address of the AttestationLog contract. */
  readonly address: string;
  readonly files: BatchFiles;
  readonly deadlines: DeadlineStore;
  /** Connects to the members whose records may be in no batch yet. */
  readonly witnesses: (office: Office) => readonly Witnesses[];
  readonly source: Pick<LedgerSource, "endpoint" | "block">;
  readonly sender: Pick<TransactionSender, "send">;
  /** Returns the connections to the other members, or undefined if this process may not sign. */
  readonly office: () => Pick<InOfficeParts, "peers"> | undefined;
  /** Seconds between the attempts of members. */
  readonly staggerSeconds: number;
  readonly bls: Bls;
  readonly log: Logger;
}

/** A final batch whose records this member has removed from its pending records. */
interface AppliedBatch {
  readonly number: number;
  readonly payloads: readonly Uint8Array[];
}

export class LogKeeper {
  readonly #options: LogKeeperOptions;
  readonly #separator: Uint8Array;
  readonly #stagger: Stagger;
  readonly #enforcer: Enforcer;
  readonly #confirmer: RecordConfirmer;
  readonly #stop = new AbortController();
  #committees: { readonly office: Office; readonly witnesses: readonly Witnesses[] } | undefined;
  #isBusy = false;
  /** The last interval of the batch schedule for which this member has finished its work. */
  #done: number | undefined;
  /** The last interval in which pending records that can never be logged were discarded. */
  #swept: number | undefined;
  /** The number of a batch from before a recovery whose deadlines no member has returned. */
  #withheld: number | undefined;
  /** The last recovery whose time was needed. */
  #dated: { readonly blockNumber: number; readonly time: number } | undefined;

  constructor(options: LogKeeperOptions) {
    this.#options = options;
    const { context, address } = options;
    const { chainId, meshId } = context;
    this.#separator = domainSeparator({ chainId, meshId, verifyingContract: fromHex0x(address) });
    this.#stagger = new Stagger(options.staggerSeconds);
    this.#enforcer = new Enforcer(options);
    this.#confirmer = new RecordConfirmer(options, () => this.#witnesses(), this.#stop.signal);
  }

  /** Performs the work due at a new final block, unless a previous call is running. May take seconds; never rejects. */
  async advance(finalised: FinalisedBlock): Promise<void> {
    if (this.#isBusy) return;
    this.#isBusy = true;
    try {
      await this.#advance(finalised);
    } catch (error) {
      if (!this.#stop.signal.aborted) this.#options.log.warn({ error }, "no batch of attestation records was made");
    } finally {
      this.#isBusy = false;
    }
  }

  close(): void {
    this.#stop.abort(new Error("the validator stops"));
    for (const { peers } of this.#witnesses()) peers.close();
  }

  /** Returns a page of the records that this member has signed. */
  pendingPage(from: number): Uint8Array {
    return encodePendingPage(this.#options.pending.page(from));
  }

  /** Returns the content of a batch on the ledger. @throws SwarmkeepError `batch-unknown`, `batch-unread` */
  async content(number: number): Promise<Uint8Array> {
    const { signingStatus, files } = this.#options;
    if (number > this.#head().number) {
      // Use a distinct error code, so that the requesting member does not conclude that the batch was deleted.
      throw new SwarmkeepError(`this validator has not read batch ${number} of the attestation records yet`, {
        kind: "refused",
        code: "batch-unread",
        advice: "Try again when the batch is final.",
        details: { number },
      });
    }
    const [batch] = signingStatus.projection.stateOf(AttestationLogState).batchesAfter(BigInt(number) - 1n);
    const found =
      Number(batch?.number) === number ? await files.read(number, fromHex0x(batch?.root ?? "0x")) : undefined;
    if (found !== undefined) return found;
    throw new SwarmkeepError(`this validator does not have batch ${number} of the attestation records`, {
      kind: "refused",
      code: "batch-unknown",
      advice: "Ask another member. Batches are deleted when their last record has expired.",
      details: { number },
    });
  }

  /** Returns the leaves of a batch, 32 bytes each and ascending: anybody can check whether a record is in it. @throws as `content` */
  async leaves(number: number): Promise<Uint8Array> {
    return Buffer.from(
      decodeBatchContent(await this.content(number))
        .map(leafOf)
        .join(""),
      "hex",
    );
  }

  /**
   * Signs another member's batch if this member can confirm all of its records. @returns an encoded `BatchAnswer`
   * @throws SwarmkeepError `other-head`, and those of `SigningStatus.inOffice`; Refusal `malformed`
   */
  async sign(body: Uint8Array): Promise<Uint8Array> {
    const { signingStatus, files, pending } = this.#options;
    const { signer, finalised } = signingStatus.inOffice();
    const { payloads: proposed, ...batch } = decodeBatchProposal(body);
    const head = this.#head();
    const table = batch.policyBlock > finalised.number ? undefined : await this.#baseAt(batch.policyBlock);
    const isNext = batch.number === head.number + 1 && equalBytes(batch.previousHead, head.digest);
    if (!isNext || table === undefined || head.number !== this.#head().number) {
      throw new SwarmkeepError(
        `batch ${batch.number} does not follow what this member has read: batch ${head.number}, and block ${finalised.number}`,
        {
          kind: "refused",
          code: "other-head",
          advice: "Try again when both members have read the same blocks.",
          details: { number: batch.number, newest: head.number },
        },
      );
    }
    if (proposed.length === 0) throw malformed("batch.payloads", "is empty");
    const payloads = pending.reuse(proposed);
    const leaves = payloads.map(leafOf);
    expectAscending(leaves, "batch.payloads");
    const times = { now: finalised.timestamp, oldestHead: this.#oldestHead(finalised.timestamp) };
    const notices = trueNotices(signingStatus.projection, table, payloads, times);
    const unknown = await this.#confirmer.unknown(leaves, new Set(notices.map(leafOf)));
    if (unknown.length > 0) return encodeBatchAnswer({ unknown });
    const outdated = this.#outdated(payloads, batch.policyBlock, finalised.number);
    if (outdated.length > 0) return encodeBatchAnswer({ unknown: outdated });
    await files.write(batch.number, payloads);
    if (signingStatus.inOffice().signer !== signer) throw notInOffice();
    return encodeBatchAnswer({
      part: signer.partial(headAfter(this.#separator, this.#entryOf(batch, payloads, table))),
    });
  }

  #witnesses(): readonly Witnesses[] {
    return this.#committees?.witnesses ?? [];
  }

  async #advance(finalised: FinalisedBlock): Promise<void> {
    const { signingStatus, pending } = this.#options;
    const { projection, office } = signingStatus;
    if (office === undefined || projection.genesis === undefined) return;
    if (this.#committees === undefined) await this.#recall(finalised);
    if (this.#committees?.office !== office) {
      for (const { peers } of this.#witnesses()) peers.close();
      this.#committees = { office, witnesses: this.#options.witnesses(office) };
    }
    const interval = Math.floor(finalised.timestamp / Number(projection.genesis.parameters.headSeconds));
    const isNew = interval !== this.#swept;
    this.#swept = interval;
    if (isNew) pending.assign((index) => tenantOf(projection, index));
    try {
      await this.#continueLog(finalised, interval);
    } finally {
      // Discard stale records even when no batch can be made. This comes last, since it may wait for other members.
      const times = {
        now: erasureTime(this.#options, finalised.timestamp),
        oldestHead: this.#oldestHead(finalised.timestamp),
      };
      if (isNew) await discardHopeless(pending, times, () => this.#confirmer.reports());
    }
  }

  async #continueLog(finalised: FinalisedBlock, interval: number): Promise<void> {
    const applied = await this.#applyFinalBatches(finalised);
    // After a restart, records wait for the next interval: another member may be acting now.
    this.#done ??= interval;
    // The last batch was large, so more records may be waiting: allow another batch in this interval.
    if ((applied?.payloads.length ?? 0) >= PAGE_RECORDS) this.#done = interval - 1;
    const table = await this.#newestDeadlines(finalised, applied);
    if (table === undefined && this.#withheld !== this.#head().number) return;
    // Enforce deadlines before proposing: a new batch changes the root against which the contract checks the proofs.
    if (table !== undefined) await this.#enforcer.advance(table, finalised, interval, this.#stop.signal);
    // Records wait while the contract accepts no batch from the keys in office.
    if (interval === this.#done || this.#options.signingStatus.projection.disabledKeys !== undefined) return;
    if (await this.#propose(finalised, interval)) this.#done = interval;
  }

  /** Returns the deadlines after the newest batch; undefined if they are not available yet. */
  async #newestDeadlines(
    finalised: FinalisedBlock,
    applied: AppliedBatch | undefined,
  ): Promise<DeadlineTable | undefined> {
    const { signingStatus, deadlines, log } = this.#options;
    const { projection } = signingStatus;
    const { newest } = projection.stateOf(AttestationLogState);
    if (newest === undefined || equalBytes(deadlines.table.root, fromHex0x(newest.deadlines))) return deadlines.table;
    const root = fromHex0x(newest.deadlines);
    const payloads =
      applied?.number === Number(newest.number) ? applied.payloads : await storedContent(this.#options, newest);
    const block = Number(newest.policyBlock);
    const beats = heartbeatsOf(projection, payloads, block);
    const follows = (table: DeadlineTable): Promise<boolean> =>
      deadlines.adopt(withHeldWords(table, projection, block).after(beats), root);
    if (await follows(deadlines.table)) return deadlines.table;
    // The batch may be the first after a recovery, which builds on a cleaned table or on none.
    const earlier = payloads.length === 0 ? undefined : recoveryUpTo(projection, block);
    if (earlier !== undefined) {
      const table = cleaned(deadlines.table, projection, block, await this.#timeOf(earlier));
      if ((await follows(table)) || (await follows(new DeadlineTable()))) return deadlines.table;
    }
    const peers = this.#witnesses().map((witnesses) => witnesses.peers);
    if (await deadlines.copy(root, projection.wordCountAt(finalised.number), peers, this.#stop.signal)) {
      return deadlines.table;
    }
    log.debug({ number: Number(newest.number) }, "the deadlines after a batch are not available yet");
    const recovery = this.#recoverySinceHead();
    // The replaced members have one interval to hand over a true table.
    const patience = Number(projection.genesis?.parameters.headSeconds ?? 0n);
    if (recovery !== undefined && finalised.timestamp >= (await this.#timeOf(recovery)) + patience) {
      this.#withheld = Number(newest.number);
    }
    return undefined;
  }

  /**
   * Returns the deadlines on which the next batch builds; undefined if this member cannot sign one with this block.
   * Members keep asking for a withheld table, so they agree: either no honest one has it, or all of them get it.
   */
  async #baseAt(policyBlock: number): Promise<DeadlineTable | undefined> {
    const { signingStatus, deadlines, pending } = this.#options;
    const { projection } = signingStatus;
    const [head, recovery] = [this.#head(), this.#recoverySinceHead()];
    const known = equalBytes(deadlines.table.root, head.deadlines) ? deadlines.table : undefined;
    if (pending.logged < head.number) return undefined;
    if (recovery === undefined) return known && withHeldWords(known, projection, policyBlock);
    // With an older block, a proposer could leave out true holds.
    if (policyBlock < recovery.blockNumber || (known === undefined && this.#withheld !== head.number)) return undefined;
    const table = cleaned(known ?? new DeadlineTable(), projection, policyBlock, await this.#timeOf(recovery));
    return withHeldWords(table, projection, policyBlock);
  }

  /** Returns the newest recovery if no batch has followed it, so that the newest batch may be a thief's. */
  #recoverySinceHead(): Takeover | undefined {
    const { projection } = this.#options.signingStatus;
    const { blockNumber = Infinity } = projection.stateOf(AttestationLogState).newest ?? {};
    const recovery = recoveryUpTo(projection, Infinity);
    return recovery !== undefined && recovery.blockNumber >= blockNumber ? recovery : undefined;
  }

  async #timeOf({ blockNumber }: Takeover): Promise<number> {
    if (this.#dated?.blockNumber === blockNumber) return this.#dated.time;
    const { timestamp: time } = await this.#options.source.block(blockNumber);
    this.#dated = { blockNumber, time };
    return time;
  }

  /**
   * Removes the records of new batches from the pending ones, and stores the batches.
   * @returns the newest batch; undefined if there is no new batch, or the content of one is not available yet
   */
  async #applyFinalBatches({ timestamp }: FinalisedBlock): Promise<AppliedBatch | undefined> {
    const { signingStatus, pending, files, log } = this.#options;
    let applied: AppliedBatch | undefined;
    for (const batch of signingStatus.projection.stateOf(AttestationLogState).batchesAfter(BigInt(pending.logged))) {
      const number = Number(batch.number);
      const payloads = await obtainContent(this.#options, batch, this.#witnesses(), this.#stop.signal);
      if (payloads === undefined) {
        log.debug({ number }, "a batch of attestation records is not available yet");
        return undefined;
      }
      applied = { number, payloads };
      if (payloads.length > 0) await files.write(number, payloads);
      await files.prune(number, batch.root.slice(2), erasureTime(this.#options, timestamp));
      await pending.remove(number, payloads);
      pending.recent.forget(number, this.#oldestHead(timestamp));
    }
    return applied;
  }

  /** Reads the leaves of recent batches from their files, after a start. */
  async #recall({ timestamp }: FinalisedBlock): Promise<void> {
    const { signingStatus, pending } = this.#options;
    const applied = signingStatus.projection
      .stateOf(AttestationLogState)
      .batchesAfter(0n)
      .filter((one) => one.number <= pending.logged);
    for (const batch of applied.toReversed()) {
      if (
        pending.recent.add(Number(batch.number), await storedContent(this.#options, batch)) <
        this.#oldestHead(timestamp)
      )
        return;
    }
  }

  /** Returns the time of the oldest revocation head on which a request may still be based. */
  #oldestHead(now: number): number {
    return now - freshnessSeconds(this.#options.signingStatus.projection.genesis?.parameters) - CLOCK_SKEW_SECONDS;
  }

  /** @returns whether nothing is left to do in this interval */
  async #propose(finalised: FinalisedBlock, interval: number): Promise<boolean> {
    const { signingStatus, pending, office, source, address, bls, clock, log, files } = this.#options;
    const { committee, signer } = signingStatus;
    const parts = office();
    if (committee === undefined || signer === undefined || parts === undefined) return true;
    const position = staggerPosition(signer.seat, interval, committee.quorum.n);
    // A member without pending records proposes nothing, unless it is first in the stagger. That member also looks for
    // records that only others know, such as those of the previous committee.
    if (position > 0 && pending.size === 0) return true;
    const head = this.#head();
    const table = await this.#baseAt(finalised.number);
    // The deadlines are missing, or another batch became final while they were enforced.
    if (table === undefined) return false;
    if (!this.#stagger.isDue(`${interval}/${head.number}`, position, finalised.timestamp)) return false;
    const newest = await AttestationLog__factory.connect(address, source.endpoint.provider).head();
    // Another member's batch is in a block that is not final yet.
    if (Number(newest.number) > head.number) return true;
    const records = recordsToPropose(signingStatus.projection, pending, await this.#confirmer.reports());
    const chosen = [...dueNotices(signingStatus.projection, table, finalised.timestamp), ...records];
    if (chosen.length === 0) return true;
    const batch = { number: head.number + 1, previousHead: head.digest, policyBlock: finalised.number };
    const signed = await signBatch(batch, chosen, {
      committee,
      signer,
      peers: parts.peers,
      bls,
      clock,
      signal: this.#stop.signal,
      messageOf: (payloads) => headAfter(this.#separator, this.#entryOf(batch, payloads, table)),
      store: (payloads) => files.write(batch.number, payloads),
    });
    if (signed === undefined) {
      log.info(
        { number: batch.number, records: chosen.length },
        "too few members signed a batch of attestation records",
      );
      return true;
    }
    await this.#send(this.#entryOf(batch, signed.payloads, table), signed.signature);
    return true;
  }

  async #send(entry: LogEntry, signature: Uint8Array): Promise<void> {
    const { sender, address, log } = this.#options;
    const { number, previousHead, root, records, deadlines, policyBlock } = entry;
    const action = "log attestation records";
    const values = [number, previousHead, root, records, deadlines, policyBlock, signatureStruct(signature)];
    const data = INTERFACES.attestations.encodeFunctionData("append", values);
    const { transactionHash, gasUsed } = await sender.send({ to: address, data, action, signal: this.#stop.signal });
    log.info({ action, number, records, transactionHash, gasUsed: gasUsed.toString() }, "sent");
  }

  /** The newest batch that is final for this member. */
  #head(): { readonly number: number; readonly digest: Uint8Array; readonly deadlines: Uint8Array } {
    const {
      number = 0n,
      head = ZeroHash,
      deadlines = ZeroHash,
    } = this.#options.signingStatus.projection.stateOf(AttestationLogState).newest ?? {};
    return { number: Number(number), digest: fromHex0x(head), deadlines: fromHex0x(deadlines) };
  }

  /** Returns the statement for a batch that this member signs. @param table the deadlines before it */
  #entryOf(batch: Omit<BatchProposal, "payloads">, payloads: readonly Uint8Array[], table: DeadlineTable): LogEntry {
    const { signingStatus, deadlines } = this.#options;
    const next = table.after(heartbeatsOf(signingStatus.projection, payloads, batch.policyBlock));
    deadlines.signed(next);
    return { ...batch, root: rootOf(payloads), records: payloads.length, deadlines: next.root };
  }

  /**
   * Returns the positions of records that would count for their device's deadline differently at `policyBlock` than at
   * `block`, because the fleet's policy has changed. Otherwise a proposer could choose an old block, so that a failed
   * attestation is logged without causing a hold.
   */
  #outdated(payloads: readonly Uint8Array[], policyBlock: number, block: number): readonly number[] {
    const { projection } = this.#options.signingStatus;
    const termAt = (payload: Uint8Array, at: number): number | undefined =>
      heartbeatsOf(projection, [payload], at)[0]?.term;
    return payloads.flatMap((one, position) => (termAt(one, policyBlock) === termAt(one, block) ? [] : [position]));
  }
}
