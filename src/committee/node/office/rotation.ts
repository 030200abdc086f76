/**
 * Changes the committee at the end of its epoch (docs/protocol/committee.md, section 2): members update the weights,
 * freeze them, sign the beacon, start the handover, and end the following probation, or put the previous committee back
 * into office. Any account may send each of these transactions; members stagger them, so that only one pays and no
 * single member is required.
 */
import { fromHex0x } from "../../../base/encoding/hex.js";
import { blockTime } from "../../../ledger/block-time.js";
import type { ReleaseRules } from "../../../ledger/release.js";
import { INTERFACES } from "../../../ledger/contracts.js";
import { signatureStruct } from "../../../ledger/points.js";
import type { Office, Projection } from "../../../ledger/projection.js";
import type { LedgerSource } from "../../../ledger/source.js";
import { VOTE_KIND } from "../../core/member-messages.js";
import { candidateWeight } from "../../../base/statements/weight.js";
import type { Logger } from "../../../base/runtime/log.js";
import { statementDigest } from "../../../base/statements/eip712.js";
import { SORTITION } from "../../../base/statements/sortition.js";
import type { MeshContext } from "../mesh-context.js";
import { isPausedByMove } from "./move-pause.js";
import type { RepeatedSender } from "../chain/repeated-sender.js";
import type { FinalisedBlock, SigningStatus } from "../signing-status.js";
import { Stagger, staggerPositionOf } from "../chain/stagger.js";
import type { Voting } from "../signing/voting.js";

/** Weights updated in one transaction. */
const REFRESHED_AT_ONCE = 64;
/** Gas that others can add to a freeze after its estimate, by registering candidates just before it (IRotation.sol). */
const WEIGHING_GAS = 3_000_000n;

export interface RotationOptions {
  readonly context: MeshContext;
  readonly signingStatus: SigningStatus;
  readonly source: LedgerSource;
  readonly calls: RepeatedSender;
  /** Votes of the committee in office, if this member is in it. */
  readonly voting: () => Voting | undefined;
  /** Seconds between the attempts of members. */
  readonly staggerSeconds: number;
  /** While this returns true, this member ends the epoch only on request. Any other account still can. */
  readonly isEpochHeld: () => boolean;
  /** Reads the rules of the contracts in use. */
  readonly rules: () => Promise<Pick<ReleaseRules, "completesWeights">>;
  readonly log: Logger;
}

interface Due {
  readonly name: string;
  readonly contract: "rotation" | "ceremony" | "groupKeys";
  readonly action: string;
  readonly values: readonly unknown[];
  readonly variableGas?: bigint;
}

/** What is read once for each committee in office. */
interface Term {
  readonly office: Office;
  /** Time at which it took office. */
  readonly since: number;
  readonly completesWeights: boolean;
}

interface BeaconVote {
  readonly epoch: bigint;
  readonly voting: Voting;
  readonly stop: AbortController;
  signature: Uint8Array | undefined;
}

export class RotationRunner {
  readonly #options: RotationOptions;
  #beacon: BeaconVote | undefined;
  #term: Term | undefined;
  readonly #stagger: Stagger;

  constructor(options: RotationOptions) {
    this.#options = options;
    this.#stagger = new Stagger(options.staggerSeconds);
  }

  /** Executes the steps that a new finalised block makes due. Transactions and votes continue in the background. */
  async advance(finalised: FinalisedBlock): Promise<void> {
    const { projection } = this.#options.signingStatus;
    const { office, genesis } = projection;
    if (office === undefined || genesis === undefined || genesis.parameters.epochSeconds === 0n) return;
    if (this.#term?.office !== office) {
      const since = await blockTime(projection, this.#options.source, projection.takeoverOf(office)?.blockNumber ?? 0);
      this.#term = { office, since, completesWeights: (await this.#options.rules()).completesWeights };
    }
    const { calls, context } = this.#options;
    // No epoch ends while the mesh moves: the committee in office continues at the next contracts.
    if (rotationPhase(projection) !== "probation" && (await isPausedByMove(this.#options, finalised))) {
      this.#stagger.rest();
      return;
    }
    this.#voteOnBeacon(projection);
    const due = this.#due(projection, this.#term, finalised);
    const isProbation = rotationPhase(projection) === "probation";
    const position = due === undefined ? undefined : staggerPositionOf(projection, office, calls.address, isProbation);
    if (due === undefined || position === undefined) {
      this.#stagger.rest();
      return;
    }
    const name = `${office.epoch} ${due.name}`;
    if (!this.#stagger.isDue(name, position, finalised.timestamp)) return;
    const data = INTERFACES[due.contract].encodeFunctionData(due.name, due.values as unknown[]);
    const { action, variableGas } = due;
    calls.send({ to: context.addresses[due.contract], data, action, name, variableGas }, finalised);
  }

  close(): void {
    this.#beacon?.stop.abort(new Error("the validator stops"));
  }

  #due(projection: Projection, term: Term, { timestamp: now }: FinalisedBlock): Due | undefined {
    const { rotation, genesis } = projection;
    if (genesis === undefined) return undefined;
    const phase = rotationPhase(projection);
    // Members start no handover of keys that are declared stolen. The contracts let any account start one, and members
    // then take part, since a missing dealing is slashed.
    if (projection.disabledKeys !== undefined && (phase === "serving" || phase === "drawn")) return undefined;
    switch (phase) {
      case "serving":
        return this.#dueInOffice(projection, genesis.parameters, term, now);
      case "frozen": {
        const { epoch, signature } = this.#beacon ?? {};
        if (epoch === undefined || epoch !== rotation.latest?.epoch || signature === undefined) return undefined;
        const values = [epoch, signatureStruct(signature)];
        return { name: "postBeacon", contract: "rotation", action: "post the beacon", values };
      }
      case "drawn":
        return { name: "startResharing", contract: "ceremony", action: "start the handover", values: [] };
      case "probation":
        if (now <= term.since + Number(genesis.parameters.probationSeconds)) return undefined;
        return {
          name: "revertOffice",
          contract: "groupKeys",
          action: "put the previous committee back into office",
          values: [],
        };
      default:
        return undefined;
    }
  }

  #dueInOffice(
    projection: Projection,
    { epochSeconds, phaseSeconds, committeeSize }: NonNullable<Projection["genesis"]>["parameters"],
    { office, since, completesWeights }: Term,
    now: number,
  ): Due | undefined {
    const { rotation } = projection;
    const isRequested = rotation.endedEpoch === office.epoch;
    if (!isRequested && now <= since + Number(epochSeconds) / 2) return undefined;
    const planned = this.#options.isEpochHeld() ? Infinity : since + Number(epochSeconds);
    const end = isRequested ? since : planned;
    const stale = staleRanks(projection);
    const unweighted = stale.filter((rank) => rotation.weightOf(rank) === 0);
    const weighted = projection.members().filter((_, rank) => rotation.weightOf(rank) > 0).length;
    const lacking = (rotation.seats ?? Number(committeeSize)) - weighted;
    const canFreeze = lacking <= (completesWeights ? unweighted.length : 0);
    // Updates wait for the result of a measurement round. Before release 5, candidates without a weight cannot wait:
    // any account can freeze at the epoch's end, and could have weighted only its own candidates.
    const urgent = completesWeights ? [] : unweighted;
    const ranks = now < end && isMeasuring(projection) ? urgent : stale;
    // Stop refreshing one phase after the epoch's end, so that a candidate cannot delay rotation by changing its weight.
    // If weights are lacking, alternate with the freeze: a paused freeze skips the candidates that it has passed, and
    // the ration for updates may be used up.
    const phasesLate = Math.floor((now - end) / Number(phaseSeconds));
    if (ranks.length > 0 && (!canFreeze || phasesLate < 1 || (lacking > 0 && phasesLate % 2 === 0))) {
      const values = [ranks.slice(0, REFRESHED_AT_ONCE)];
      return { name: "refresh", contract: "rotation", action: "update weights", values };
    }
    if (now < end || !canFreeze) return undefined;
    return { name: "freeze", contract: "rotation", action: "end the epoch", values: [], variableGas: WEIGHING_GAS };
  }

  /** Votes on the beacon while the weights are frozen and this member is in office. */
  #voteOnBeacon(projection: Projection): void {
    const { context, voting, log } = this.#options;
    const turn = rotationPhase(projection) === "frozen" ? projection.rotation.latest : undefined;
    const book = voting();
    if (this.#beacon !== undefined && (turn?.epoch !== this.#beacon.epoch || book !== this.#beacon.voting)) {
      this.#beacon.stop.abort(new Error("the beacon is known, or another committee took office"));
      this.#beacon = undefined;
    }
    if (turn === undefined || book === undefined || this.#beacon !== undefined) return;
    const { epoch, blockNumber, prevrandao } = turn;
    const { lastBeacon } = projection.rotation;
    const previous = lastBeacon === undefined ? context.meshId : fromHex0x(lastBeacon);
    const statement = { epoch, previous, blockNumber, prevrandao: fromHex0x(prevrandao) };
    const digest = statementDigest(context.placeSeparator("rotation"), "Beacon", statement);
    const vote: BeaconVote = { epoch, voting: book, stop: new AbortController(), signature: undefined };
    this.#beacon = vote;
    book.decide(VOTE_KIND.beacon, Number(epoch), digest, vote.stop.signal).then(
      (signature) => {
        vote.signature = signature;
      },
      (error: unknown) => {
        if (!vote.stop.signal.aborted) log.warn({ epoch: epoch.toString(), error }, "the beacon was not signed");
      },
    );
  }
}

/** State of the rotation (docs/protocol/committee.md, section 2.1). */
export type RotationPhase = "none" | "serving" | "frozen" | "drawn" | "resharing" | "probation";

export function rotationPhase(projection: Projection): RotationPhase {
  const { office, rotation } = projection;
  if (office === undefined) return "none";
  const probationHead = projection.takeoverOf(office)?.probationHead;
  if (probationHead !== undefined && (projection.latestHead?.number ?? 0n) < probationHead) return "probation";
  const turn = rotation.latest;
  if (turn === undefined || turn.epoch <= office.epoch) return "serving";
  if (turn.beacon === undefined) return "frozen";
  return ceremonyUnderWay(projection) === undefined ? "drawn" : "resharing";
}

/** `Kind.KeyReplacement` of IKeyCeremony.sol: a re-key or a recovery. */
const KEY_REPLACEMENT = 2n;

/**
 * Returns the running ceremony, if any. A ceremony ends when it is activated. A key replacement has only one attempt,
 * so it also ends when that attempt fails.
 */
export function ceremonyUnderWay({ ceremonies }: Projection): bigint | undefined {
  const [latest, events = []] = [...ceremonies].at(-1) ?? [];
  const isReplacement = (): boolean => events[0]?.name === "CeremonyStarted" && events[0].args.kind === KEY_REPLACEMENT;
  const isOver = events.some(({ name }) => name === "Activated" || (name === "AttemptFailed" && isReplacement()));
  return isOver ? undefined : latest;
}

/** Returns whether the epoch's round of measurements is running, whose result will change weights. */
export function isMeasuring({ office, measurement }: Projection): boolean {
  const round = measurement.rounds.get(office?.epoch ?? 0n);
  if (round === undefined || round.result?.isMeasured === false) return false;
  return round.result === undefined || measurement.lastCredited < round.epoch;
}

/**
 * Returns candidates whose weight `refresh` would change, largest change first, so that repeated small changes cannot
 * fill every transaction. Candidates beyond the draw's capacity have no weight.
 */
export function staleRanks(projection: Projection): number[] {
  return projection
    .members()
    .slice(0, SORTITION.capacity)
    .flatMap((member, rank) => {
      const { weight } = candidateWeight(projection.weightInputsOf(rank, member));
      const change = Math.abs(weight - projection.rotation.weightOf(rank));
      return change === 0 ? [] : [{ rank, change }];
    })
    .sort((one, other) => other.change - one.change)
    .map(({ rank }) => rank);
}
