/**
 * Runs a validator's periodic self-checks by connecting `MemberWatch` to the disk, the ledger and the other members.
 */
import { randomBytes } from "node:crypto";
import { rm, writeFile } from "node:fs/promises";

import { PRIVATE_FILE } from "../base/runtime/atomic-file.js";
import type { DataFolder } from "../base/runtime/data-folder.js";
import { SwarmkeepError, fileError } from "../base/runtime/errors.js";
import { knownAuthority } from "../ca/node/issuing/authority.js";
import { END_OF_INDEXES } from "../ca/record/entries.js";
import { describeCondition } from "../committee/core/condition.js";
import { MemberWatch, type MemberWatchOptions } from "../committee/node/health/member-watch.js";
import { callRoll } from "../committee/node/health/roll-call.js";
import { registeredPeers } from "../committee/node/network/peers.js";
import type { Parts } from "./assembly.js";
import { missingMembersOf } from "../committee/node/health/missing-members.js";

/** The file written by the disk check. It is named like a temporary file, so that backups skip it. */
const TRIAL_FILE = ".disk-check.000000000000.tmp";
/** The size of the disk check's write, which exceeds the records stored for one certificate. */
const TRIAL_BYTES = 65_536;
/** The checks read the timer at least every ten seconds, so a longer gap means that the process was suspended. */
const LONGEST_STEP_MILLISECONDS = 11_000;

export interface WatchingOptions extends Pick<MemberWatchOptions, "ledger" | "clock" | "log"> {
  readonly folder: DataFolder;
  readonly signal: AbortSignal;
  /** Called when a store has failed and only a restart can reopen it. */
  readonly onBroken: (error: SwarmkeepError) => void;
}

/** Checks the validator until the signal is aborted; its state is then `SigningStatus.condition`. */
export function watchMember(parts: Parts, { folder, signal, onBroken, ...common }: WatchingOptions): void {
  const { signingStatus: status, account, source, context, stores, issuing, channel, reach } = parts;
  const noteRoll = missingMembersOf(status);
  const watch = new MemberWatch({
    ...common,
    status,
    account,
    checks: {
      async disk() {
        await tryDisk(folder);
        // Report a failed store only after the disk check has passed, because a restart would fail on a full disk.
        const failure =
          stores.issued.store.failure ?? parts.ca.est.database.store.failure ?? parts.committee.votes.failure;
        if (failure !== undefined) onBroken(failure);
      },
      async ledger() {
        const block = status.finalised;
        if (block === undefined || status.isCatchingUp || status.projection.genesis === undefined) return;
        await source.storage(context.places.at(block.number).addresses.revocations, [0n], block);
      },
      async records() {
        const periodSeconds = Number(status.projection.genesis?.parameters.certificatePeriodSeconds ?? 1n);
        const period = Math.floor((status.finalised?.timestamp ?? 0) / periodSeconds);
        // Ask for the highest device index, because the handover of issuance records reaches it last.
        await issuing.inheritance.learn({ index: END_OF_INDEXES - 1, period });
      },
    },
    newestBlock: () => source.endpoint.newestBlock(),
    async callRoll() {
      const { committee, signer, projection } = status;
      if (committee === undefined || signer === undefined) return void noteRoll(undefined);
      const peers = registeredPeers(projection, committee.accounts, signer.seat, channel);
      const roll = await callRoll({ peers, quorum: committee.quorum, clock: common.clock, signal }).finally(() =>
        peers.close(),
      );
      const current = status.committee === committee ? roll : undefined;
      noteRoll(current);
      return current;
    },
    missingRecords: () =>
      parts.replication.isPending ? "it is reading the codes and rules of the other members" : undefined,
    head: () => stores.heads.newest?.head,
    crlExpiry() {
      const [{ projection, committee }, head] = [status, stores.heads.newest?.head];
      // A new member gets its first CRL with its committee's first head, once the root has certified the group keys.
      const hasOwnHead = head !== undefined && projection.officeAt(head.blockNumber) === projection.office;
      const isDue = hasOwnHead && knownAuthority(projection, committee?.generation ?? 0) !== undefined;
      return stores.files.get("crl")?.until ?? (isDue ? 0 : undefined);
    },
    calls: () => reach.calls,
    elapsed: runningTime(),
  });
  status.condition = () => watch.look();
  status.spareMembers = () => watch.spareMembers();
  void watch.run(signal);
}

/**
 * Returns a timer that excludes time in which the process was suspended. Otherwise a suspension would look like a
 * halted chain or a closed port.
 */
function runningTime(): () => number {
  let [total, last] = [0, performance.now()];
  return () => {
    const now = performance.now();
    [total, last] = [total + Math.min(now - last, LONGEST_STEP_MILLISECONDS), now];
    return total;
  };
}

/** Checks that the disk accepts a write. The error omits the path, because anyone can read the validator's state. */
async function tryDisk(folder: DataFolder): Promise<void> {
  const path = folder.file(TRIAL_FILE);
  try {
    await writeFile(path, randomBytes(TRIAL_BYTES), { mode: PRIVATE_FILE }).finally(() => rm(path, { force: true }));
  } catch (error) {
    throw fileError("its data folder", error);
  }
}

/**
 * The readiness check for load balancers: throws unless this member would issue a certificate now.
 * @throws SwarmkeepError `not-ready`, or the error that a certificate request would get
 */
export async function expectIssuing({ signingStatus, replication }: Parts): Promise<void> {
  await replication.expectReady();
  signingStatus.inOffice();
  const condition = signingStatus.condition();
  // An overdue head does not fail this check. Issuance works without a new head, and a load balancer would otherwise
  // take all members out of service.
  if (condition.isAble && condition.cause !== "quorum") return;
  throw new SwarmkeepError(`this validator ${describeCondition(condition)}`, {
    kind: "network",
    code: "not-ready",
    advice: "Use another validator, or try again in a moment.",
  });
}
