/** The committee in a validator: ceremonies, terms of office, rotation, repairs of shares, and measurements. */
import { PATH } from "../core/api.js";
import { MeasuringRunner } from "./measuring/measuring.js";
import { Probed } from "./measuring/probe-answers.js";
import { probeMetrics } from "./measuring/probing.js";
import type { DaemonHost, DaemonModule, MemberHost } from "./module.js";
import type { FrostTopics } from "./signing/frost-signing.js";
import { InstanceLease } from "./signing/instance-lease.js";
import type { Voting } from "./signing/voting.js";
import type { Stores } from "../../ca/node/stores.js";
import { CeremonyRunner, TURN_SECONDS } from "./office/ceremony.js";
import type { Inheritance } from "../../ca/node/issuing/inheritance.js";
import { memberRoutes } from "./member-routes.js";
import { RepairHelper } from "./office/repair-helper.js";
import { OwnRepair } from "./office/repair.js";
import { RotationRunner } from "./office/rotation.js";
import { CommitteeTerm } from "./office/term.js";

export interface CommitteeParts {
  readonly stores: Stores;
  readonly inheritance: Inheritance;
  /** Messages that other parts have signed with the Ed25519 group key. */
  readonly topics: FrostTopics;
  /** Returns whether all parts let a candidate take a seat. */
  readonly isEligible: (account: string) => boolean;
  readonly postEvery: number;
}

export interface CommitteeModule extends DaemonModule {
  readonly term: CommitteeTerm;
  readonly instanceLease: InstanceLease;
  readonly calls: CeremonyRunner["calls"];
}

export async function openCommittee(
  { folder, identity, projection, clock, log, atEnd }: DaemonHost,
  member: MemberHost,
  { stores, inheritance, topics, isEligible, postEvery }: CommitteeParts,
): Promise<CommitteeModule> {
  const { context, signingStatus, source, sender, account, channel, bls } = member;
  const { checks } = member.issuing;
  const common = { context, signingStatus, source, sender, account, identity, channel, bls, clock, log };
  const [ceremonies, approvals] = [await folder.folder("ceremonies"), await folder.folder("approvals")];
  const instanceLease = new InstanceLease({
    ...common,
    book: stores.lease,
    separator: context.separators.anchor,
    signatures: checks.device,
  });
  const repairs = new RepairHelper(signingStatus, clock);
  const ownRepair = new OwnRepair({
    ...common,
    projection,
    onRepaired: (office, shares) => ceremony.adopt(office.ceremony, shares),
  });
  const term = new CommitteeTerm({
    ...common,
    stores,
    inheritance,
    instanceLease,
    repairs,
    ownRepair,
    topics,
    checks,
    postEvery,
  });
  const voting = (): Voting | undefined => term.speaking?.voting;
  const ceremony: CeremonyRunner = new CeremonyRunner({
    ...common,
    sealer: member.keys.sealer,
    folder: ceremonies,
    record: stores.record,
    officeVoting: voting,
    isAttested: isEligible,
    onOffice: (committee, signer, office) => term.change(committee, signer, office),
  });
  const { calls } = ceremony;
  const rotation = new RotationRunner({ ...common, calls, voting, turnSeconds: TURN_SECONDS });
  atEnd(() => {
    rotation.close();
    instanceLease.close();
    ceremony.close();
  });
  // Before the step above: the term uses these parts.
  atEnd(() => {
    term.leave();
    signingStatus.signer?.wipe();
  });
  const activating = (): Voting | undefined => ceremony.voting;
  return {
    term,
    instanceLease,
    calls,
    routes: member.withCaller(memberRoutes(member, { inheritance, instanceLease, repairs, approvals, activating })),
    async onFinalised(finalised) {
      await ceremony.advance(finalised);
      await rotation.advance(finalised);
      await term.advance(finalised);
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
    isAttested: isEligible,
    turnSeconds: TURN_SECONDS,
    metrics: probeMetrics(member.metrics),
    clock,
    log,
  });
  atEnd(() => measuring.close());
  const probed = new Probed({ context, signingStatus, identity, account });
  return {
    routes: member.withCaller([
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
    ]),
    onFinalised: (finalised) =>
      measuring.advance(finalised).catch((error: unknown) => {
        log.warn({ error }, "a step of the measurements failed; trying again with the next block");
      }),
  };
}
