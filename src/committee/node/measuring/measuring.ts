/**
 * Measures the candidates once an epoch (docs/protocol/committee.md, section 3). While in office, this member probes
 * them and posts its report to the ledger by commit and reveal. Members stagger the round's remaining
 * transactions, during and after the epoch. A report is stored before its commitment is sent, so that it can be
 * revealed after a restart. Rotations do not wait for measurements, and a failed round changes nothing.
 */
import { randomBytes, randomInt } from "node:crypto";

import { fromHex0x } from "../../../base/encoding/hex.js";
import { Refusal } from "../../../base/encoding/refusal.js";
import { blockTime } from "../../../ledger/block-time.js";
import { INTERFACES } from "../../../ledger/contracts.js";
import type { Round } from "../../../ledger/measurement-projection.js";
import type { Office } from "../../../ledger/projection.js";
import type { LedgerSource } from "../../../ledger/source.js";
import {
  type OwnPart,
  type Report,
  type RoundStep,
  type Sample,
  commitmentOf,
  commitTime,
  decodeReport,
  dueStep,
  encodeReport,
  probesLeft,
  ranksOf,
  sampleOf,
} from "../../core/measurement-round.js";
import type { Participation } from "../../core/participation.js";
import { qualitiesOf } from "../../core/quality.js";
import { type Clock, seconds } from "../../../base/runtime/clock.js";
import type { Logger } from "../../../base/runtime/log.js";
import type { Sealer } from "../../../base/runtime/sealed-file.js";
import { packClasses } from "../../../base/statements/classes.js";
import { CLOCK_SKEW_SECONDS } from "../../../base/statements/cose.js";
import { SwarmkeepError } from "../../../base/statements/errors.js";
import type { IsEligible } from "../../core/eligibility.js";
import { countCeremony } from "./duties.js";
import type { MeshContext } from "../mesh-context.js";
import type { InOfficeParts } from "../office/office.js";
import type { MemberChannel } from "../network/peers.js";
import { type ProbeMetrics, Probing } from "./probing.js";
import type { RepeatedSender } from "../chain/repeated-sender.js";
import { roundFacts } from "./round-facts.js";
import type { FinalisedBlock, SigningStatus } from "../signing-status.js";
import { Stagger, staggerPositionOf } from "../chain/stagger.js";

const PURPOSE = "measurement report";

export interface MeasuringOptions {
  readonly context: MeshContext;
  readonly signingStatus: SigningStatus;
  readonly source: LedgerSource;
  readonly calls: RepeatedSender;
  readonly sealer: Sealer;
  /** File of this member's report. */
  readonly path: string;
  readonly channel: MemberChannel;
  /** Returns the services that run while this member is in office. */
  readonly office: () => Pick<InOfficeParts, "participation"> | undefined;
  /** Candidates that are not attested get the lowest classes. */
  readonly isEligible: IsEligible;
  /** Seconds between the attempts of members. */
  readonly staggerSeconds: number;
  readonly metrics: ProbeMetrics;
  readonly clock: Clock;
  readonly log: Logger;
}

/** An epoch in which this member is in office. */
interface Term {
  readonly office: Office;
  readonly seat: number;
  readonly commitAt: number;
  readonly probing: Probing;
  readonly participation: Participation;
  report: Report | undefined;
}

export class MeasuringRunner {
  readonly #options: MeasuringOptions;
  readonly #stagger: Stagger;
  #office: Office | undefined;
  #term: Term | undefined;
  /** The last epoch whose round is complete. */
  #over = 0n;

  constructor(options: MeasuringOptions) {
    this.#options = options;
    this.#stagger = new Stagger(options.staggerSeconds);
  }

  /** Executes the steps that a new finalised block makes due. Probes and transactions continue in the background. */
  async advance(finalised: FinalisedBlock): Promise<void> {
    const { projection } = this.#options.signingStatus;
    const { office, genesis } = projection;
    if (office === undefined || genesis === undefined) return;
    if (genesis.parameters.epochSeconds === 0n || genesis.parameters.probesPerEpoch === 0n) return;
    if (this.#office !== office) await this.#follow(office);
    // Use the clock as well, because the final block may be minutes old and deadlines do not wait for finality.
    const now = Math.max(finalised.timestamp, seconds(this.#options.clock) - CLOCK_SKEW_SECONDS);
    await this.#doOwn(office, now, finalised);
    this.#doShared(office, now, finalised);
  }

  close(): void {
    this.#term?.probing.close();
    this.#term = undefined;
  }

  /** Handles a change of committee, and starts probing if this validator is a member. */
  async #follow(office: Office): Promise<void> {
    const { signingStatus, source, office: parts } = this.#options;
    const { committee, signer, projection } = signingStatus;
    const { parameters } = projection.genesis ?? {};
    if (committee?.epoch !== Number(office.epoch) || parameters === undefined) return;
    this.close();
    const participation = parts()?.participation;
    if (signer !== undefined && participation !== undefined) {
      const since = await blockTime(projection, source, projection.takeoverOf(office)?.blockNumber ?? 0);
      const { from, spread } = commitTime(since, Number(parameters.epochSeconds), Number(parameters.phaseSeconds));
      const probing = this.#probing(office, participation, committee.accounts);
      const report = await this.#storedReport(Number(office.epoch));
      const commitAt = from + randomInt(spread + 1);
      this.#term = { office, seat: signer.seat, commitAt, probing, participation, report };
      countCeremony(participation, projection, office);
      if (report === undefined) {
        const now = this.#options.clock.now() / 1000;
        probing.start(probesLeft(Number(parameters.probesPerEpoch), since, from, now), 1000 * from);
      }
    }
    this.#office = office;
  }

  #probing(office: Office, participation: Participation, accounts: ReadonlyMap<number, string>): Probing {
    const { context, signingStatus, calls, channel, metrics, clock, log } = this.#options;
    const seats = new Map([...accounts].map(([seat, account]) => [account.toLowerCase(), seat]));
    return new Probing({
      context,
      projection: signingStatus.projection,
      epoch: Number(office.epoch),
      account: calls.address,
      sample: () => this.#sample(office),
      channel,
      metrics,
      clock,
      log,
      onProbed: (account, isAnswered) => {
        const seat = seats.get(account.toLowerCase());
        if (seat !== undefined) participation.count("probe", seat, isAnswered);
      },
    });
  }

  /**
   * Returns the candidates sampled for the epoch's measurement round. Before the round begins, computes the sample from
   * the current state.
   */
  #sample(office: Office): Sample {
    const { projection } = this.#options.signingStatus;
    const round = projection.measurement.rounds.get(office.epoch);
    if (round !== undefined) return { first: round.first, sampled: round.sampled };
    return sampleOf(projection.members().length, fromHex0x(office.verificationRoot), office.epoch);
  }

  /**
   * Returns the stored report if it belongs to `epoch`. If the file is unreadable, the report is lost, and the round
   * treats this member as unavailable.
   */
  async #storedReport(epoch: number): Promise<Report | undefined> {
    const { sealer, path, log } = this.#options;
    try {
      const stored = await sealer.readIfPresent(path, PURPOSE);
      const report = stored === undefined ? undefined : decodeReport(stored);
      return report?.epoch === epoch ? report : undefined;
    } catch (error) {
      if (!(error instanceof Refusal) && !(error instanceof SwarmkeepError && error.code === "sealed-file-damaged")) {
        throw error;
      }
      log.warn({ error }, "the report of measurements is lost; the next one replaces it");
      return undefined;
    }
  }

  async #doOwn(office: Office, now: number, finalised: FinalisedBlock): Promise<void> {
    const term = this.#term;
    if (term?.office !== office || office.epoch <= this.#over) return;
    const own = { seat: term.seat, commitAt: term.commitAt, sample: term.report?.sample };
    const step = this.#due(office, now, own);
    if (step === "commit") {
      term.report ??= await this.#makeReport(term);
      if (term.report !== undefined) this.#commit(term.report, finalised);
    } else if (step === "reveal" && term.report !== undefined) this.#reveal(term.report, finalised);
  }

  /**
   * Sends the due settle, credit or allot transaction for the previous or current round. Any account may send these.
   */
  #doShared(office: Office, now: number, finalised: FinalisedBlock): void {
    const { signingStatus, calls } = this.#options;
    const { projection } = signingStatus;
    const { rounds } = projection.measurement;
    // A move keeps the committee's ceremony. The new contracts refuse every step of the round before the move.
    const hasMoved = projection.takeoverOf(office)?.before?.ceremony === office.ceremony;
    for (const epoch of hasMoved ? [office.epoch] : [office.epoch - 1n, office.epoch]) {
      const round = rounds.get(epoch);
      if (round === undefined || epoch <= this.#over) continue;
      // A round that was not settled ends when the next one begins.
      if (round.result === undefined && epoch !== office.epoch && rounds.has(office.epoch)) continue;
      const of = projection.offices().findLast((one) => one.epoch === epoch) ?? office;
      const step = this.#due(of, now, undefined);
      if (step === undefined && round.result !== undefined) this.#end(round);
      if (step !== "settle" && step !== "credit" && step !== "allot") continue;
      const position = staggerPositionOf(projection, office, calls.address);
      if (position === undefined || !this.#stagger.isDue(`${epoch} ${step}`, position, finalised.timestamp)) return;
      const { contract, action } = SHARED[step];
      this.#send(epoch, contract, step, action, [epoch, [...of.committee]], finalised);
      return;
    }
    this.#stagger.rest();
  }

  #end({ epoch, reports, result }: Round): void {
    this.#over = epoch;
    const facts = { epoch: epoch.toString(), reports: reports.size, isMeasured: result?.isMeasured };
    this.#options.log.info(facts, "the round of measurements is over");
  }

  #due(office: Office, now: number, own: OwnPart | undefined): RoundStep | undefined {
    const { projection } = this.#options.signingStatus;
    const round = projection.measurement.rounds.get(office.epoch);
    const view = round === undefined ? undefined : roundFacts(round, office, projection);
    return dueStep({ round: view, seats: office.committee.length, now, own });
  }

  /**
   * Builds and stores this member's report. If no sampled candidate has been probed yet, starts a probe and returns
   * undefined. That happens if this member was late, the round began early, or new candidates changed the sample.
   */
  async #makeReport({ office, seat, probing, participation }: Term): Promise<Report | undefined> {
    const { signingStatus, isEligible, sealer, path, log } = this.#options;
    const sample = this.#sample(office);
    if (!probing.hasProbed(sample)) {
      probing.hurry(sample);
      return undefined;
    }
    const qualities = qualitiesOf(probing.measures);
    const members = signingStatus.projection.members();
    const report: Report = {
      epoch: Number(office.epoch),
      sample,
      // Reports on oneself do not count: this member's own class stays 0.
      qualities: ranksOf(sample).map((rank) =>
        isEligible(members[rank]?.account ?? "") ? (qualities.get(rank) ?? 0) : 0,
      ),
      participation: office.committee.map((one, i) =>
        i + 1 === seat || !isEligible(one) ? 0 : participation.classOf(i + 1),
      ),
      salt: Uint8Array.from(randomBytes(32)),
    };
    await sealer.write(path, PURPOSE, encodeReport(report));
    log.info({ epoch: report.epoch, candidates: qualities.size }, "measurements are ready to be reported");
    return report;
  }

  #commit(report: Report, finalised: FinalisedBlock): void {
    const commitment = commitmentOf(report, fromHex0x(this.#options.calls.address));
    const action = "commit to a report of measurements";
    this.#send(BigInt(report.epoch), "measurement", "commitReport", action, [report.epoch, commitment], finalised);
  }

  #reveal({ epoch, qualities, participation, salt }: Report, finalised: FinalisedBlock): void {
    const action = "report measurements";
    const values = [epoch, packClasses(qualities), packClasses(participation), salt];
    this.#send(BigInt(epoch), "measurement", "revealReport", action, values, finalised);
  }

  #send(
    epoch: bigint,
    contract: "measurement" | "reputation" | "rewards",
    name: string,
    action: string,
    values: readonly unknown[],
    finalised: FinalisedBlock,
  ): void {
    const { calls, context } = this.#options;
    const data = INTERFACES[contract].encodeFunctionData(name, values as unknown[]);
    calls.send({ to: context.addresses[contract], data, action, name: `${epoch} ${name}` }, finalised);
  }
}

const SHARED = {
  settle: { contract: "measurement", action: "settle the round of measurements" },
  credit: { contract: "reputation", action: "credit the members in office" },
  allot: { contract: "rewards", action: "pay the members in office" },
} as const;
