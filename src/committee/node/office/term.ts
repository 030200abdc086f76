/**
 * Starts this validator's per-term services when a committee takes office, and stops them when the next committee does.
 * A member that has its share votes and signs; a member without its share starts a repair. Other modules take part
 * through `TermHooks`.
 */
import type { Bls } from "../../../base/crypto/bls.js";
import { blockTime } from "../../../ledger/block-time.js";
import type { Office } from "../../../ledger/projection.js";
import type { LedgerSource } from "../../../ledger/source.js";
import { Participation } from "../../core/participation.js";
import type { Clock } from "../../../base/runtime/clock.js";
import type { Logger } from "../../../base/runtime/log.js";
import { type Committee, seatOf } from "./committee.js";
import { countedPeers } from "../measuring/duties.js";
import type { FrostTopics } from "../signing/frost-signing.js";
import type { InOfficeParts, TermHooks } from "./office.js";
import { type MemberChannel, registeredPeers } from "../network/peers.js";
import type { InstanceLease } from "../signing/instance-lease.js";
import type { RepairHelper } from "./repair-helper.js";
import type { OwnRepair } from "./repair.js";
import { OneRound } from "../signing/one-round.js";
import { SignerScheduler } from "../signing/signer-scheduler.js";
import type { Signer } from "../signing/signer.js";
import type { SigningStatus } from "../signing-status.js";
import { notInOffice } from "./not-in-office.js";
import { type VoteRecord, Voting } from "../signing/voting.js";

export interface CommitteeTermOptions {
  readonly signingStatus: SigningStatus;
  readonly source: LedgerSource;
  readonly record: VoteRecord;
  /** Account of this validator. */
  readonly account: string;
  readonly channel: MemberChannel;
  readonly hooks: () => readonly TermHooks[];
  readonly instanceLease: InstanceLease;
  /** Repairs of other members' shares. */
  readonly repairs: RepairHelper;
  /** Repair of this member's own share. */
  readonly ownRepair: OwnRepair;
  readonly bls: Bls;
  readonly clock: Clock;
  readonly log: Logger;
}

export class CommitteeTerm {
  readonly #options: CommitteeTermOptions;
  #office: InOfficeParts | undefined;

  constructor(options: CommitteeTermOptions) {
    this.#options = options;
  }

  /** The services that run while this validator is in office, whether or not it may sign at the moment. */
  get office(): InOfficeParts | undefined {
    return this.#office;
  }

  /**
   * The same services as `office`, but undefined while this process may not sign, or has not yet changed to the ledger's
   * committee. Other modules get each block even if that change fails.
   */
  get speaking(): InOfficeParts | undefined {
    const { signingStatus } = this.#options;
    if (signingStatus.office !== signingStatus.projection.office) return undefined;
    return signingStatus.silence === undefined && signingStatus.doubts() === undefined ? this.#office : undefined;
  }

  /**
   * Returns the current term's services.
   * @throws SwarmkeepError `not-in-office`, `ledger-away` or `place-in-doubt`
   */
  expectOffice(): InOfficeParts {
    this.#options.signingStatus.inOffice();
    if (this.#office !== undefined) return this.#office;
    throw notInOffice();
  }

  /**
   * Called when the ledger has a new committee in office, and again with a signer when a share was repaired. @param
   * signer with this member's share, if it is in the committee and has its share
   */
  async change(committee: Committee, signer: Signer | undefined, office: Office): Promise<void> {
    const { signingStatus, source, account, hooks, instanceLease, ownRepair } = this.#options;
    const { projection } = signingStatus;
    const takeover = projection.takeoverOf(office);
    const timestamp = await blockTime(projection, source, takeover?.blockNumber ?? 0);
    // The time from which ticks are counted. Read before changing any state, so that a failure can be retried cleanly.
    const start = await blockTime(projection, source, projection.genesis?.blockNumber ?? 0);
    const earlier = takeover?.before;
    const before = earlier && { office: earlier, isDisputed: instanceLease.wasDisputed(earlier) };
    for (const part of hooks())
      await part.prepare?.({ office, before, time: timestamp, holdsSeat: signer !== undefined });
    signingStatus.signer?.wipe();
    signingStatus.committee = committee;
    signingStatus.office = office;
    signingStatus.signer = signer;
    this.leave();
    instanceLease.begin(office, committee, signer !== undefined, timestamp);
    const seat = seatOf(committee.accounts, account);
    // A member without its share cannot sign until the share is repaired, which needs its verification key.
    const isRepairable = seat !== undefined && committee.blsKey.verificationKeys.has(seat);
    if (signer === undefined && isRepairable) ownRepair.begin(office, committee, seat);
    if (signer !== undefined) this.#takeOffice(committee, signer, start);
    else for (const part of hooks()) part.follow?.(committee);
  }

  /** Stops the term's services, and erases repair data that was derived from this term's share. */
  leave(): void {
    const { ownRepair, repairs, hooks } = this.#options;
    ownRepair.close();
    repairs.forget(true);
    for (const part of hooks()) part.leave?.();
    this.#office?.peers.close();
    this.#office = undefined;
  }

  #takeOffice(committee: Committee, signer: Signer, start: number): void {
    const { signingStatus, record, channel, hooks, bls, clock, log } = this.#options;
    const { projection } = signingStatus;
    const others = [...committee.accounts.keys()].filter((seat) => seat !== signer.seat);
    const participation = new Participation(others);
    const registered = registeredPeers(projection, committee.accounts, signer.seat, channel);
    const peers = countedPeers(registered, participation);
    const members = { committee, signer, peers, participation };
    const voting = new Voting({ ...members, record, bls, clock, log });
    const topics: FrostTopics = {};
    for (const part of hooks()) Object.assign(topics, part.serve?.({ committee, signer, peers, voting, start }));
    const combining = { committee, signer, peers, scheduler: new SignerScheduler(others, signer.seat), log };
    const oneRound = new OneRound(combining);
    const signing = { ...combining, topics, oneRound, clock };
    this.#office = { peers, voting, participation, signing };
  }
}
