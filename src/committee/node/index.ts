/** The committee in a validator: ceremonies, terms of office, rotation, repairs of shares, and measurements. */
import { askOwnerForShare, isEpochHeldByOwner } from "../../base/runtime/owner.js";
import { RELEASES, releaseOf } from "../../ledger/release.js";
import { PATH } from "../core/api.js";
import { MeasuringRunner } from "./measuring/measuring.js";
import { Probed } from "./measuring/probe-answers.js";
import { probeMetrics } from "./measuring/probing.js";
import type { DaemonHost, DaemonModule, MemberHost } from "./module.js";
import { InstanceLease } from "./signing/instance-lease.js";
import { PeerLeases } from "./signing/peer-leases.js";
import { VoteRecord, type Voting } from "./signing/voting.js";
import { CeremonyRunner } from "./office/ceremony.js";
import { STAGGER_SECONDS } from "../core/stagger.js";
import { memberRoutes } from "./member-routes.js";
import { askForConfirmation } from "./office/repair-confirmation.js";
import { RepairGuard } from "./office/repair-guard.js";
import { RepairHelper } from "./office/repair-helper.js";
import { OwnRepair } from "./office/repair.js";
import { RotationRunner } from "./office/rotation.js";
import { CommitteeTerm } from "./office/term.js";
import type { TermHooks } from "./office/office.js";
import { LeaseStore } from "./signing/lease-store.js";
import { type Journal, openJournal } from "../../base/runtime/journal.js";
import type { IsEligible } from "../core/eligibility.js";
import { MeshRecords } from "../../ledger/mesh-records.js";

/**
 * Segment size of the vote journal, which is pruned by whole segments. The retained votes fill a fifth of a segment.
 */
export const VOTE_SEGMENT_BYTES = 256 << 10;

/** The other modules of the daemon, which may be opened later. */
export interface CommitteeParts {
  readonly hooks: () => readonly TermHooks[];
  readonly isEligible: IsEligible;
}

export interface CommitteeModule extends DaemonModule {
  readonly term: CommitteeTerm;
  readonly instanceLease: InstanceLease;
  readonly votes: Pick<Journal, "failure">;
  readonly calls: CeremonyRunner["calls"];
}

export async function openCommittee(
  { folder, identity, projection, clock, log, atEnd }: DaemonHost,
  member: MemberHost,
  { hooks, isEligible }: CommitteeParts,
): Promise<CommitteeModule> {
  const { context, signingStatus, source, sender, account, channel, bls, checks } = member;
  const common = { context, signingStatus, source, sender, account, identity, channel, bls, clock, log };
  projection.register(MeshRecords);
  const [ceremonies, approvals] = [await folder.folder("ceremonies"), await folder.folder("approvals")];
  const votes = await openJournal(await folder.folder("votes"), { segmentBytes: VOTE_SEGMENT_BYTES });
  atEnd(() => votes.close());
  const record = await VoteRecord.open(votes);
  const leasing = {
    ...common,
    store: await LeaseStore.open(folder.file("presence.cbor")),
    separator: context.separators.anchor,
    signatures: checks.device,
  };
  const [instanceLease, peerLeases] = [new InstanceLease(leasing), new PeerLeases(leasing)];
  const guard = new RepairGuard({
    ...common,
    folder: folder.path,
    metrics: member.metrics,
    hasAcknowledged: async (order) =>
      (await ceremony.archive.replayed(BigInt(order.ceremony))).member.view.acknowledged.has(order.late),
    confirm: (...question) => askForConfirmation(channel, ...question),
  });
  const repairs = new RepairHelper(signingStatus, clock, guard);
  const ownRepair = new OwnRepair({
    ...common,
    projection,
    onAttempt: (epoch) => askOwnerForShare({ account, epoch }),
    onRepaired: (office, shares) => ceremony.adopt(office.ceremony, shares),
  });
  signingStatus.repairAdvice = () => ownRepair.advice;
  const term = new CommitteeTerm({ ...common, record, hooks, instanceLease, repairs, ownRepair });
  const voting = (): Voting | undefined => term.speaking?.voting;
  const ceremony: CeremonyRunner = new CeremonyRunner({
    ...common,
    sealer: member.keys.sealer,
    folder: ceremonies,
    record,
    officeVoting: voting,
    isEligible,
    onOffice: (committee, signer, office) => term.change(committee, signer, office),
  });
  const { calls } = ceremony;
  const rotation = new RotationRunner({
    ...common,
    calls,
    voting,
    staggerSeconds: STAGGER_SECONDS,
    isEpochHeld: isEpochHeldByOwner,
    rules: async () => RELEASES[await releaseOf(context.addresses.anchor, source.endpoint.provider)],
  });
  atEnd(() => {
    rotation.close();
    instanceLease.close();
    ceremony.close();
  });
  // Shutdown steps run in reverse order, so the term ends before the components that it uses are closed.
  atEnd(() => {
    term.leave();
    signingStatus.signer?.wipe();
  });
  const activating = (): Voting | undefined => ceremony.voting;
  return {
    term,
    instanceLease,
    calls,
    votes,
    routes: memberRoutes(member, { instanceLease, peerLeases, repairs, ownRepair, approvals, activating }),
    async onFinalised(finalised) {
      try {
        await ceremony.advance(finalised);
      } finally {
        await rotation.advance(finalised);
      }
    },
  };
}

export function openMeasuring(
  { folder, identity, clock, log, atEnd }: DaemonHost,
  member: MemberHost,
  { calls, isEligible }: Pick<CommitteeModule, "calls"> & Pick<CommitteeParts, "isEligible">,
): DaemonModule {
  const { context, signingStatus, source, channel, account } = member;
  const measuring = new MeasuringRunner({
    context,
    signingStatus,
    source,
    calls,
    sealer: member.keys.sealer,
    path: folder.file("report.sealed"),
    channel,
    office: () => member.term().office,
    isEligible,
    staggerSeconds: STAGGER_SECONDS,
    metrics: probeMetrics(member.metrics),
    clock,
    log,
  });
  atEnd(() => measuring.close());
  const probed = new Probed({ context, signingStatus, identity, account });
  return {
    routes: [
      {
        method: "POST",
        path: PATH.probeEcho,
        handle: ({ body }, caller) => ({ body: probed.echo(body, caller) }),
      },
      {
        method: "POST",
        path: PATH.probeWork,
        handle: async ({ body, peer }, caller) => ({
          body: await probed.work(body, caller, peer.channelBinding),
        }),
      },
    ],
    onFinalised: (finalised) => measuring.advance(finalised),
  };
}
