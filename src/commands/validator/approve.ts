/**
 * `validator approve`: the validator's operator approves one exact statement, on this machine
 * (docs/protocol/certificates.md, section 4).
 */
import { existsSync } from "node:fs";
import { join } from "node:path";
import { isDeepStrictEqual } from "node:util";

import type { Command } from "commander";

import { PROPOSAL_KINDS, kindOf } from "../../operator/proposals/kinds.js";
import type { ProposalDomain } from "../../operator/proposals/proposal-fields.js";
import { type AnyProposalKind, outdated, proposedDigest } from "../../operator/proposals/proposal-kind.js";
import { toHex0x } from "../../base/encoding/hex.js";
import { makeFolder } from "../../base/runtime/atomic-file.js";
import { seconds, systemClock } from "../../base/runtime/clock.js";
import { hasDataFolder } from "../../base/runtime/data-folder.js";
import { SwarmkeepError } from "../../base/runtime/errors.js";
import { type MeshFile, readMeshFile } from "../../base/runtime/mesh-file.js";
import { serviceMeshFile } from "../../base/runtime/service-role.js";
import { when } from "../../base/statements/time.js";
import { approvalName } from "../../committee/core/open-transfer.js";
import { approveRepair, readRepairApproval } from "../../committee/node/office/repair-approvals.js";
import { approve, isApproved } from "../../committee/node/signing/approvals.js";
import { noValidator } from "../../daemon/settings.js";
import { isApprovalCode } from "../../issuer/core/chain-kind.js";
import { approveP256Root } from "../../issuer/node/chain-admission.js";
import { localNode, reviewNodeChange } from "../../chain/member-change.js";
import { numbersOf } from "../../fleet/grants.js";
import { isMasterCode } from "../../shards/core/master-approval.js";
import { approveMaster } from "../../shards/node/approved-masters.js";
import { type CommandContext, action, readInput } from "../../terminal/command.js";
import { fleetNumbers } from "../shared/fleet-option.js";
import { text } from "../shared/sessions.js";

const COMMANDS = PROPOSAL_KINDS.map(({ command }) => command.name).join(" | ");

interface ApproveOptions {
  readonly statement: string;
  readonly mesh?: string | undefined;
  readonly yes?: boolean;
}

export function registerApprove(group: Command): void {
  group
    .command("approve")
    .description("approve a statement, so that this validator signs it on request; without --yes only show it")
    .requiredOption("--statement <file>", `the proposal, as written by one of: swarmkeep mesh ${COMMANDS}`)
    .option(
      "--mesh <file>",
      "mesh.json, to check that the ledger would accept it, and show whom it concerns; required for a move",
    )
    .option("--yes", "approve the statement")
    .action(
      action<ApproveOptions>(async (context, options) => {
        const statement = text(await readInput(options.statement, 65_536));
        const kind = kindOf(statement);
        const proposal = kind.parse(statement);
        const proposed = kind.proposed(proposal);
        const path = await validatorPath(context);
        const mesh = options.mesh ?? (kind.needsLedger(proposal) ? ownMeshFile(context, path) : undefined);
        const changes = await changesBy(kind, proposal, { ...options, mesh });
        const digest = proposedDigest(proposed);
        const folder = await approvalsFolder(path);
        // The node approves first: if it does not run, nothing is approved, and the command can be repeated.
        const { nodeChange, repair } = proposed;
        if (nodeChange !== undefined) expectUnexpired(proposal);
        const node =
          nodeChange &&
          (await reviewNodeChange(nodeChange, await localNode(path, proposed.chainId), options.yes === true));
        let approved = node?.isSettled ?? true;
        for (const request of [proposed.request, ...proposed.further]) {
          const name = approvalName(request, proposedDigest(proposed, request), proposed.recipient);
          if (options.yes === true) await approve(folder, name, request);
          approved &&= await isApproved(folder, name, request);
        }
        if (repair !== undefined) {
          if (options.yes === true) await approveRepair(path, repair);
          else approved &&= isDeepStrictEqual(await readRepairApproval(path, repair.account), repair);
        }
        const verdict = approved ? "Approved." : "Not approved yet: run the command again with --yes to approve.";
        const lines = [proposed.description, ...changes, ...(node?.lines ?? []), verdict];
        context.print({ digest, approved }, lines.join("\n"));
      }),
    );
}

export function registerApproveP256Root(group: Command): void {
  group
    .command("approve-p256-root")
    .description(
      "approve a new key for the root of the experimental P-256 issuer, after a replacement of the first root",
    )
    .argument(
      "<code>",
      "as printed by `mesh issuer add --replace-root`; confirm it with the founder over another channel",
    )
    .action(
      action(async (context: CommandContext, _: object, given: string) => {
        const code = given.toLowerCase();
        if (!isApprovalCode(code)) {
          throw new SwarmkeepError(`${JSON.stringify(given)} is mistyped, or is not an approval code`, {
            kind: "usage",
            code: "bad-approval-code",
            advice: "Give the 64 hexadecimal digits that `swarmkeep mesh issuer add --replace-root` printed.",
          });
        }
        await approveP256Root(await approvalsFolder(await validatorPath(context)), code);
        context.print({ code, approved: true }, "Approved: this validator accepts the P-256 root with that code.");
      }),
    );
}

export function registerApproveShardMaster(group: Command): void {
  group
    .command("approve-shard-master")
    .description(
      "let the devices of fleets change to another master, or owner of joint shards, who can read what they seal",
    )
    .argument(
      "<code>",
      "as printed by `shards master-code` or `shards generate`; confirm it with the fleets' owner over another channel",
    )
    .requiredOption("--fleet <fleet...>", "names or numbers of the fleets")
    .action(
      action(async (context: CommandContext, options: { readonly fleet: readonly string[] }, given: string) => {
        const lookup = { mesh: () => validatorMesh(context) };
        const fleets = numbersOf(await fleetNumbers(context, options.fleet, lookup), "--fleet").map(Number);
        const code = given.toLowerCase();
        if (!isMasterCode(code)) {
          throw new SwarmkeepError(`${JSON.stringify(given)} is mistyped, or is not the code of a master`, {
            kind: "usage",
            code: "bad-master-code",
            advice: "Give the 72 hexadecimal digits that `swarmkeep shards master-code` prints.",
          });
        }
        const folder = await approvalsFolder(await validatorPath(context));
        for (const fleetId of fleets) await approveMaster(folder, fleetId, code);
        const verdict = `Approved: this validator confirms only that master or owner to the devices of fleet ${fleets.join(", ")}.`;
        context.print({ code, fleets, approved: true }, verdict);
      }),
    );
}

/**
 * The nodes know nothing of a proposal's expiry, so an old file could change them although the mesh refuses it.
 * @throws SwarmkeepError `proposal-outdated`
 */
function expectUnexpired({ expiry }: ProposalDomain & { readonly expiry?: bigint }): void {
  if (expiry !== undefined && expiry < seconds(systemClock)) throw outdated(`it expired at ${when(Number(expiry))}`);
}

/** @throws SwarmkeepError `no-validator` */
async function validatorPath(context: CommandContext): Promise<string> {
  const path = context.dataFolder("validator");
  if (await hasDataFolder(path)) return path;
  throw noValidator(path);
}

/** Returns the mesh file of the validator's unit, or the one that it has received by invitation. */
function ownMeshFile({ globals }: CommandContext, folder: string): string | undefined {
  const received = join(folder, "mesh.json");
  return (globals.data === undefined ? serviceMeshFile() : undefined) ?? (existsSync(received) ? received : undefined);
}

/** A validator that was started by hand gets its mesh file only as an option of `validator run`. */
async function validatorMesh(context: CommandContext): Promise<MeshFile | undefined> {
  const path = ownMeshFile(context, context.dataFolder("validator")) ?? context.globals.named?.mesh;
  return path === undefined ? undefined : readMeshFile(path);
}

/**
 * Returns lines that describe what a proposal would change, according to the ledger.
 * @throws SwarmkeepError `option-missing`, `wrong-mesh`
 */
async function changesBy(
  kind: AnyProposalKind,
  proposal: ProposalDomain,
  options: ApproveOptions,
): Promise<readonly string[]> {
  if (options.mesh === undefined) {
    if (!kind.needsLedger(proposal)) return [];
    if (options.yes !== true) return ["This proposal was not checked against the ledger: add --mesh."];
    throw new SwarmkeepError("this proposal has to be checked on the ledger before it is approved", {
      kind: "usage",
      code: "option-missing",
      advice: "Add --mesh with the mesh file that this validator runs with.",
    });
  }
  const mesh = await readMeshFile(options.mesh);
  if (proposal.meshId.toLowerCase() === toHex0x(mesh.meshId) && proposal.chainId === mesh.chainId)
    return kind.changes(proposal, mesh);
  throw new SwarmkeepError(
    `the proposal is for mesh ${proposal.meshId} on chain ${proposal.chainId}, not for that of ${options.mesh}`,
    {
      kind: "usage",
      code: "wrong-mesh",
      advice: "Give the mesh file that this validator runs with, and a proposal for that mesh.",
    },
  );
}

/** Does not need the folder's lock, which a running validator holds: approvals are separate files. */
async function approvalsFolder(path: string): Promise<string> {
  const folder = join(path, "approvals");
  await makeFolder(folder);
  return folder;
}
