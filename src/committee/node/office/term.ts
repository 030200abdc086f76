/**
 * Starts the parts of this process for a committee that takes office, and stops them when the next one does. A member
 * with its share makes heads and votes; one without repairs it with the others; validators out of office follow the
 * committee.
 */
import type { SignatureChecks } from "../../../base/encoding/signatures.js";
import type { Bls } from "../../../base/crypto/bls.js";
import type { Office } from "../../../base/ledger/projection.js";
import type { TransactionSender } from "../../../base/ledger/sender.js";
import type { LedgerSource } from "../../../base/ledger/source.js";
import { Participation } from "../../core/participation.js";
import type { Clock } from "../../../base/runtime/clock.js";
import type { Logger } from "../../../base/runtime/log.js";
import { type Committee, seatOf } from "./committee.js";
import { countedPeers } from "../measuring/duties.js";
import { Following } from "../../../ca/node/revocation/follower.js";
import type { FrostTopics } from "../signing/frost-signing.js";
import { HeadMaker } from "../../../ca/node/revocation/heads.js";
import type { Inheritance } from "../../../ca/node/issuing/inheritance.js";
import type { MeshContext } from "../mesh-context.js";
import type { InOfficeParts } from "./office.js";
import { type MemberChannel, registeredPeers } from "../network/peers.js";
import type { InstanceLease } from "../signing/instance-lease.js";
import type { RepairHelper } from "./repair-helper.js";
import type { OwnRepair } from "./repair.js";
import type { Signer } from "../signing/signer.js";
import { type FinalisedBlock, type SigningStatus, notInOffice } from "../signing-status.js";
import type { Stores } from "../../../ca/node/stores.js";
import { Voting } from "../signing/voting.js";

export interface CommitteeTermOptions {
  readonly context: MeshContext;
  readonly signingStatus: SigningStatus;
  readonly source: LedgerSource;
  readonly sender: TransactionSender;
  readonly stores: Pick<Stores, "heads" | "files" | "listPath" | "record">;
  /** Account of this validator. */
  readonly account: string;
  readonly channel: MemberChannel;
  readonly inheritance: Inheritance;
  readonly instanceLease: InstanceLease;
  /** Repairs of other members' shares. */
  readonly repairs: RepairHelper;
  /** Repair of this member's own share. */
  readonly ownRepair: OwnRepair;
  /** Messages that it signs with the Ed25519 group key on others' request, in addition to objects due at ticks. */
  readonly topics: FrostTopics;
  readonly checks: SignatureChecks;
  readonly bls: Bls;
  readonly clock: Clock;
  readonly log: Logger;
  /** Interval at which scheduled heads are posted to the ledger; 0 for none. */
  readonly postEvery: number;
}

export class CommitteeTerm {
  readonly #options: CommitteeTermOptions;
  #office: InOfficeParts | undefined;
  /** Runs while others are in office. */
  #following: Following | undefined;

  constructor(options: CommitteeTermOptions) {
    this.#options = options;
  }

  /** Parts that run while this validator is in office, whether or not it may sign at the moment. */
  get office(): InOfficeParts | undefined {
    return this.#office;
  }

  /** Parts that run while this validator is in office and this process may sign. */
  get speaking(): InOfficeParts | undefined {
    const { signingStatus } = this.#options;
    return signingStatus.silence === undefined && signingStatus.doubts() === undefined ? this.#office : undefined;
  }

  /**
   * Returns the parts in office for a request. @throws SwarmkeepError `not-in-office`, `ledger-away` or
   * `place-in-doubt`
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
    const { signingStatus, source, account, inheritance, instanceLease, ownRepair } = this.#options;
    const { projection } = signingStatus;
    const takeover = projection.takeoverOf(office);
    const { timestamp } = await source.block(takeover?.blockNumber ?? 0);
    // Zero of all ticks. Read before any change, so that a failed read is repeated with the next block.
    const { timestamp: start } = await source.block(projection.genesis?.blockNumber ?? 0);
    const earlier = takeover?.before;
    const before = earlier && { office: earlier, isDisputed: instanceLease.wasDisputed(earlier) };
    await inheritance.begin(office, before, timestamp, signer !== undefined);
    signingStatus.signer?.wipe();
    signingStatus.committee = committee;
    signingStatus.office = office;
    signingStatus.signer = signer;
    this.leave();
    instanceLease.begin(office, committee, signer !== undefined);
    const seat = seatOf(committee.accounts, account);
    // A member without its share cannot sign until the share is repaired.
    if (signer === undefined && seat !== undefined) ownRepair.begin(office, committee, seat);
    if (signer !== undefined) this.#takeOffice(committee, signer, start);
    else this.#followOthers(committee);
  }

  /** Executes the steps of a block. */
  async advance(finalised: FinalisedBlock): Promise<void> {
    await this.speaking?.maker.advance(finalised);
    this.#following?.advance(finalised);
  }

  /** Stops the running parts, and erases parts of repairs under this committee's share. */
  leave(): void {
    const { ownRepair, repairs } = this.#options;
    ownRepair.close();
    repairs.forget(true);
    this.#office?.maker.close();
    this.#office?.peers.close();
    this.#office = undefined;
    this.#following?.close();
    this.#following = undefined;
  }

  #takeOffice(committee: Committee, signer: Signer, start: number): void {
    const { context, signingStatus, source, sender, stores, channel, topics } = this.#options;
    const { checks, bls, clock, log, postEvery } = this.#options;
    const { record, heads, files, listPath } = stores;
    const { projection } = signingStatus;
    const others = [...committee.accounts.keys()].filter((seat) => seat !== signer.seat);
    const participation = new Participation(others);
    const registered = registeredPeers(projection, committee.accounts, signer.seat, channel);
    const peers = countedPeers(registered, participation);
    const members = { committee, signer, peers, participation };
    const voting = new Voting({ ...members, record, bls, clock, log });
    const maker = new HeadMaker({
      context,
      projection,
      signingStatus,
      source,
      sender,
      committee,
      signer,
      voting,
      peers,
      heads,
      files,
      listPath,
      checks,
      clock,
      log,
      postEvery,
      start,
    });
    const signing = { committee, signer, peers, topics: { ...maker.frost.topics, ...topics }, clock, log };
    this.#office = { peers, voting, maker, participation, signing };
  }

  #followOthers(committee: Committee): void {
    const { context, signingStatus, stores, checks, channel, log } = this.#options;
    const { heads, listPath } = stores;
    const { projection } = signingStatus;
    this.#following = new Following({ context, projection, committee, heads, listPath, checks, channel, log });
  }
}
