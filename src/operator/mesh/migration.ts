/**
 * Moves a mesh to the contracts of this program's version (docs/protocol/ledger.md, section 1.9): deploys them, has the
 * root CA sign their genesis and the committee name them as the successor, copies the records (validators, grants,
 * batches, revocations and shard maps), waits for the committee to register, and takes over the office. The state is
 * read from the chain, so that the command can be repeated after any interruption.
 */
import { ZeroAddress } from "ethers";

import { toHex0x } from "../../base/encoding/hex.js";
import { INTERFACES, type MeshAddresses, type MeshContracts } from "../../ledger/contracts.js";
import { LedgerError } from "../../ledger/errors.js";
import { placesOf } from "../../ledger/places.js";
import { signatureStruct } from "../../ledger/points.js";
import { NEWEST_RELEASE, type Release, releaseOf } from "../../ledger/release.js";
import type { TransactionSender } from "../../ledger/sender.js";
import { during } from "../../base/runtime/activity.js";
import { PUBLIC_FILE } from "../../base/runtime/atomic-file.js";
import { pause } from "../../base/runtime/clock.js";
import { readReplaced, writeOutput } from "../../base/runtime/output.js";
import { SwarmkeepError } from "../../base/runtime/errors.js";
import { deviceOfOperator } from "../../base/statements/device-operator.js";
import { quorumOf } from "../../base/statements/quorum.js";
import { decodeText } from "../../base/statements/text.js";
import { type Adoption, type AdoptionOptions, type LateCopy, adoptAll, adoptLate, adoptionOf } from "./adoption.js";
import {
  type MeshLedger,
  VALIDATOR_STATES,
  formerLedger,
  openMeshLedger,
  withLedger,
  withSender,
} from "../../committee/client/ledger.js";
import { expectGoverning } from "../../committee/client/key-standing.js";
import { type MoveTarget, expectReplaceable, forgetMoveTarget, prepareMoveTarget } from "./move-target.js";
import type { OperatorFolder } from "./operator-folder.js";
import { type MeshParameters, formatParameters } from "../../committee/client/parameters.js";
import { NO_SUCCESSOR, SUCCESSOR, type SuccessorProposal } from "../proposals/kinds/successor.js";
import { swarmSignature } from "../proposals/proposal-kind.js";
import { lossesBy, parametersInForce, reviewSuccessor } from "./successor-review.js";
import { withSigners } from "../../ca/client/signers.js";
import type { Signers } from "../../ca/client/swarm-signature.js";
import { listedFleets, usualParameters } from "./budget-move.js";
import { fittedToBudget } from "../../ca/core/outage-budget.js";

export interface MigrationOptions extends AdoptionOptions {
  /** New parameters; by default those of the mesh, with the largest outage budget that fits. */
  readonly parameters?: { readonly values: MeshParameters; readonly path: string } | undefined;
  /** The outage to survive with the mesh's present parameters, in place of `parameters`. */
  readonly budgetSeconds?: number | undefined;
  /** File of the proposal for the validators' operators. */
  readonly proposalPath: string;
  /** Called when that file is written, before the wait for approvals. */
  readonly onProposal?: () => void;
  /** Maximum time for each wait. */
  readonly waitSeconds: number;
  readonly confirmations?: number | undefined;
}

export interface Migrated {
  readonly from: { readonly release: Release; readonly addresses: MeshAddresses };
  readonly to: { readonly release: Release; readonly addresses: MeshAddresses };
  /** Changed parameters: old and new value. */
  readonly changed: Readonly<Record<string, readonly [string, string]>>;
  readonly devices: bigint;
  readonly fleets: bigint;
  readonly grants: bigint;
  readonly epoch: bigint;
  /** Candidates that have no stake at the new contracts yet. */
  readonly unregistered: readonly string[];
  /** Number of revocation list words that were copied after the move because they changed late at the old contracts. */
  readonly late: number;
  /** Changes from just before the move that validators have yet to copy. */
  readonly missing: readonly string[];
}

/** Time for the approvals and the move together. */
const PROPOSAL_SECONDS = 7n * 86_400n;
/** A proposal that expires sooner than this is replaced, because it might expire before the move is complete. */
const LEAST_SECONDS = 86_400n;
const POLL_MILLISECONDS = 2_000;
/** How long to wait for the remaining members to register. A member cannot sign at the new contracts until it has. */
const ALL_SECONDS = 60;
/** Temporary refusals of `takeOver`, which end when others have acted. */
const WAITING: ReadonlySet<unknown> = new Set(["PredecessorBusy", "TooFewStaked"]);

/**
 * Performs the move, or resumes an interrupted one.
 * @throws SwarmkeepError `nothing-to-migrate`, `migration-waits`, `committee-cannot-move`, `root-signature-needed`;
 *   LedgerError
 */
export async function migrateMesh(operator: OperatorFolder, options: MigrationOptions): Promise<Migrated> {
  const ledger = await openMeshLedger(await operator.meshFile());
  try {
    return await withSender(ledger.endpoint, operator.wallet, (sender) => migrate(operator, ledger, sender, options));
  } finally {
    ledger.close();
  }
}

/**
 * Has the committee withdraw the naming of its successor, once enough operators have approved that.
 * @returns the anchor that was named
 * @throws SwarmkeepError `nothing-to-abandon`, `successor-final`, `migration-waits`; LedgerError
 */
export async function abandonMove(operator: OperatorFolder, options: MigrationOptions): Promise<string> {
  return withLedger(await operator.meshFile(), async (ledger) => {
    const anchor = ledger.places.next?.anchor;
    if (anchor === undefined) {
      throw new SwarmkeepError("the mesh has named no contracts to move to", {
        kind: "usage",
        code: "nothing-to-abandon",
        advice: "Omit --abandon to begin a move.",
      });
    }
    await expectReplaceable(ledger);
    const proposal = await keptProposal(ledger, NO_SUCCESSOR, options.proposalPath);
    await withSender(ledger.endpoint, operator.wallet, (sender) =>
      untilApproved(ledger, options, (validators) => SUCCESSOR.submit(ledger, validators, sender, proposal)),
    );
    await forgetMoveTarget(operator);
    return anchor;
  });
}

async function migrate(
  operator: OperatorFolder,
  ledger: MeshLedger,
  sender: TransactionSender,
  options: MigrationOptions,
): Promise<Migrated> {
  const { say, budgetSeconds } = options;
  await expectGoverning(ledger);
  const release = await ledger.release();
  const former = await parametersInForce(ledger);
  const parameters =
    budgetSeconds === undefined
      ? options.parameters
      : { values: fittedToBudget(former, budgetSeconds, await listedFleets(ledger)), path: "--survive-outage" };
  const hasMoved = ledger.places.all.length > 1;
  const isKept = (next: MeshParameters): boolean => formatParameters(next) === formatParameters(former);
  // Detect a rerun of the command after a completed move. Without options, that must not undo a shorter choice.
  const isSame =
    parameters === undefined
      ? hasMoved || isKept(await usualParameters(ledger, former))
      : (hasMoved || budgetSeconds !== undefined) && isKept(parameters.values);
  // Copy any changes that reached the former contracts after the previous move. This is the last chance, since the next
  // move copies only from the current contracts.
  if (hasMoved) await adoptLate(adoptionOf(formerLedger(ledger), ledger.addresses, sender, options));
  if (
    release === NEWEST_RELEASE &&
    isSame &&
    (ledger.places.next === undefined || ledger.places.next.obstacle?.kind === "false")
  ) {
    throw new SwarmkeepError(
      `the mesh already has the contracts of release ${release}${budgetSeconds === undefined ? "" : ", and this outage budget"}`,
      {
        kind: "usage",
        code: "nothing-to-migrate",
        advice: "Use --survive-outage or --parameters to move it to contracts with other parameters.",
      },
    );
  }
  const place = await prepareMoveTarget(operator, ledger, { ...options, parameters });
  if (budgetSeconds !== undefined && place.parameters.headLifetimeSeconds !== parameters?.values.headLifetimeSeconds) {
    throw new SwarmkeepError("the committee has already named contracts with another outage budget", {
      kind: "usage",
      code: "move-begun",
      advice: "Omit --survive-outage to complete that move, or give it up with --abandon.",
    });
  }
  const adoption = adoptionOf(ledger, place.addresses, sender, options);
  for (const loss of await lossesBy(ledger, place.addresses.anchor)) say(loss);
  await nameSuccessor(adoption, place, options);
  await during("copying the records", () => adoptAll(adoption));
  await untilFinal(ledger, place.addresses.anchor, options);
  await takeOver(adoption, options);
  return summary(ledger, former, place, adoption.next, await adoptLate(adoption));
}

/** Has the committee name the next anchor, once enough operators have approved it. */
async function nameSuccessor(
  { ledger, sender, next }: Adoption,
  { addresses, parameters }: MoveTarget,
  options: MigrationOptions,
): Promise<void> {
  const { say, proposalPath } = options;
  const isNamed = ledger.places.next?.anchor === addresses.anchor;
  if (isNamed && ledger.places.next?.obstacle === undefined) return;
  await reviewSuccessor(ledger, addresses.anchor);
  await expectUsable(ledger, next);
  await expectEnoughMembers(ledger);
  const terms = { nextAnchor: addresses.anchor, nextMeshId: toHex0x(ledger.mesh.meshId), parameters };
  const proposal = await keptProposal(ledger, terms, proposalPath, isNamed ? next.anchor : undefined);
  const submit = async (validators: Signers): Promise<unknown> => {
    if (!isNamed) return SUCCESSOR.submit(ledger, validators, sender, proposal);
    // Release 1 contracts accept only one naming, so its renewal is submitted to the successor instead.
    const signature = signatureStruct(await swarmSignature(validators, SUCCESSOR.proposed(proposal)));
    const data = INTERFACES.anchor.encodeFunctionData("renewNaming", [proposal.expiry, signature]);
    return sender.send({ to: addresses.anchor, data, action: "renew the naming" });
  };
  await untilApproved(ledger, options, submit, () => expectEnoughMembers(ledger));
  say(`successor    the committee named the trust anchor ${addresses.anchor}`);
}

/** Repeats `submit` until enough validators sign. @param expectPossible ends the wait by an error */
async function untilApproved(
  ledger: MeshLedger,
  options: MigrationOptions,
  submit: (validators: Signers) => Promise<unknown>,
  expectPossible?: () => Promise<void>,
): Promise<void> {
  options.onProposal?.();
  await until("enough validators' operators have approved the successor", options, async () => {
    await expectPossible?.();
    try {
      await withSigners(ledger, submit);
      return undefined;
    } catch (error) {
      // Errors of validators are temporary; ledger errors are not.
      if (error instanceof LedgerError || !(error instanceof SwarmkeepError)) throw error;
      return error.message;
    }
  });
}

/**
 * Checks that the next contracts can take over the mesh: contracts of release 1 name a successor only once.
 * @throws SwarmkeepError `wrong-successor`
 */
async function expectUsable({ contracts }: MeshLedger, next: MeshContracts): Promise<void> {
  // Ceremony numbers must keep increasing, because validators store their shares under these numbers.
  const countsOn = (await next.ceremony.current()) > (await contracts.ceremony.current());
  if (countsOn) return;
  throw new SwarmkeepError(
    `the contracts of the trust anchor ${await next.anchor.getAddress()} cannot take over this mesh`,
    {
      kind: "refused",
      code: "wrong-successor",
      advice: "Remove move.json from the founder's folder and run the command again, which deploys new contracts.",
    },
  );
}

/**
 * Checks that enough current members will be eligible at the successor. This is done first, because a naming blocks
 * registrations until the move completes.
 * @throws SwarmkeepError `committee-cannot-move`
 */
export async function expectEnoughMembers({ contracts }: Pick<MeshLedger, "contracts">): Promise<void> {
  const committee = await contracts.groupKeys.committee();
  const obstacles = await Promise.all(
    committee.map(async (account, i) => {
      if (account === ZeroAddress) return `seat ${i + 1} is empty`;
      const { jailedUntil, operator } = await contracts.registry.validator(account);
      // A removed validator keeps its seat, but is not copied to the successor.
      if (BigInt(operator) === 0n) return `${account} was removed`;
      if (jailedUntil !== 0n) return `${account} is jailed`;
      const device = deviceOfOperator(operator);
      const isBarred = device !== undefined && (await contracts.revocations.isRevoked(device));
      return isBarred ? `the device of ${account} is revoked or held` : undefined;
    }),
  );
  const found = obstacles.filter((obstacle) => obstacle !== undefined);
  const { t } = quorumOf(committee.length);
  if (committee.length - found.length >= t) return;
  throw new SwarmkeepError(
    `the move requires ${t} of the ${committee.length} members in office, but ${found.join(", ")}`,
    {
      kind: "refused",
      code: "committee-cannot-move",
      advice: "Run the command again after the next handover, or after `swarmkeep validator unjail` of these members.",
      details: { needed: t, obstacles: found },
    },
  );
}

/**
 * Returns the proposal of an earlier run, which operators may have approved, while it can be used; otherwise a new one.
 * @param renewing the successor to which it is submitted, if it renews a naming
 */
async function keptProposal(
  { mesh, addresses, contracts }: MeshLedger,
  terms: Pick<SuccessorProposal, "nextAnchor" | "nextMeshId" | "parameters">,
  path: string,
  renewing?: MeshContracts["anchor"],
): Promise<SuccessorProposal> {
  const now = BigInt(Math.floor(Date.now() / 1000));
  const meshId = toHex0x(mesh.meshId);
  const existing = await readReplaced(path, 65_536);
  if (existing !== undefined) {
    const known = SUCCESSOR.parse(decodeText(existing));
    const isSame =
      known.anchor === addresses.anchor && known.nextAnchor === terms.nextAnchor && known.meshId === meshId;
    const digest = SUCCESSOR.digest(known);
    const isUsed = (await contracts.anchor.statementUsed(digest)) || (await renewing?.statementUsed(digest)) === true;
    const isOpen = known.expiry > now + LEAST_SECONDS && !isUsed;
    if (isSame && isOpen) return known;
  }
  const proposal: SuccessorProposal = {
    meshId,
    chainId: mesh.chainId,
    anchor: addresses.anchor,
    nextChainId: mesh.chainId,
    ...terms,
    expiry: now + PROPOSAL_SECONDS,
  };
  await writeOutput(path, SUCCESSOR.format(proposal), PUBLIC_FILE);
  return proposal;
}

/**
 * Waits until the naming is in a final block. Members then stop rotating, so the current committee is the one that
 * continues at the successor.
 */
async function untilFinal(
  { contracts, endpoint }: MeshLedger,
  nextAnchor: string,
  options: MigrationOptions,
): Promise<void> {
  const { finalityBlocks } = await contracts.anchor.parameters();
  await until("the successor's name is final", options, async () => {
    const newest = await endpoint.provider.getBlockNumber();
    const blockTag = finalityBlocks === 0n ? "finalized" : Math.max(0, newest - Number(finalityBlocks));
    const { anchor } = await contracts.anchor.successor({ blockTag });
    return anchor === nextAnchor ? undefined : "its block is not final yet";
  });
}

/** Copies what has changed since the first copy, and completes the move once the contracts permit it. */
async function takeOver(adoption: Adoption, options: MigrationOptions): Promise<void> {
  const { ledger, sender, next } = adoption;
  const to = await next.groupKeys.getAddress();
  const data = INTERFACES.groupKeys.encodeFunctionData("takeOver");
  const begun = performance.now();
  const patience = 1_000 * Math.min(ALL_SECONDS, options.waitSeconds / 2);
  await until("the committee can continue there", options, async () => {
    if ((await next.groupKeys.epoch()) !== 0n) return undefined;
    const missing = await unregistered(ledger, next);
    const { t } = quorumOf((await ledger.contracts.groupKeys.committee()).length);
    const who =
      missing.length === 0
        ? ""
        : `not registered there yet: ${missing.join(", ")} (${t} are required; each has to run, and needs funds for a second stake)`;
    // Keep copying while waiting: members of a new committee can register only after their admissions are copied.
    await adoptAll(adoption);
    if (missing.length > 0 && performance.now() - begun < patience) return who;
    try {
      await sender.send({ to, data, action: "take over the office" });
      return undefined;
    } catch (error) {
      if (!(error instanceof LedgerError) || !WAITING.has(error.details["error"])) throw error;
      return who === "" ? error.message : `${error.message}; ${who}`;
    }
  });
}

/** Returns members in office without a stake at the next contracts. */
async function unregistered(ledger: MeshLedger, next: MeshContracts): Promise<readonly string[]> {
  const committee = (await ledger.contracts.groupKeys.committee()).filter((account) => account !== ZeroAddress);
  const states = await Promise.all(committee.map(async (account) => (await next.registry.validator(account)).state));
  return committee.filter((_, i) => VALIDATOR_STATES[Number(states[i])] !== "active");
}

/**
 * Repeats `look` until it reports nothing missing, and prints each change of its result.
 * @throws SwarmkeepError `migration-waits` when the time is over
 */
async function until(
  what: string,
  { waitSeconds, say }: Pick<MigrationOptions, "waitSeconds" | "say">,
  look: () => Promise<string | undefined>,
): Promise<void> {
  const deadline = performance.now() + 1_000 * waitSeconds;
  let told: string | undefined;
  await during(`waiting until ${what}`, async () => {
    for (;;) {
      const missing = await look();
      if (missing === undefined) return;
      if (missing !== told) say(`waiting      until ${what}: ${missing}`);
      told = missing;
      if (performance.now() > deadline) {
        throw new SwarmkeepError(`the move waits until ${what}: ${missing}`, {
          kind: "refused",
          code: "migration-waits",
          advice: "Run the command again at any time to continue.",
        });
      }
      await pause(POLL_MILLISECONDS);
    }
  });
}

async function summary(
  ledger: MeshLedger,
  former: MeshParameters,
  { addresses, parameters }: MoveTarget,
  next: MeshContracts,
  { words: late, missing }: LateCopy,
): Promise<Migrated> {
  const moved = await placesOf(ledger.mesh.anchor, ledger.endpoint.provider, ledger.mesh);
  if (moved.current.addresses.anchor !== addresses.anchor) {
    throw new LedgerError("behind", "the node does not show the move after its transaction", {
      anchor: addresses.anchor,
    });
  }
  const names = Object.keys(parameters) as (keyof MeshParameters)[];
  const changed = names.filter((name) => parameters[name] !== former[name]);
  const { fleets, groupKeys } = next;
  const [devices, count, grants, epoch] = await Promise.all([
    fleets.nextIndex(),
    fleets.fleetCount(),
    fleets.grantCount(),
    groupKeys.epoch(),
  ]);
  return {
    from: { release: await ledger.release(), addresses: ledger.addresses },
    to: { release: await releaseOf(addresses.anchor, ledger.endpoint.provider), addresses },
    changed: Object.fromEntries(changed.map((name) => [name, [String(former[name]), String(parameters[name])]])),
    devices,
    fleets: count,
    grants,
    epoch,
    unregistered: await unregistered(ledger, next),
    late,
    missing,
  };
}
