/** `keys approve`: changes, deletions, and operations that a key's policy permits only with the approval of others. */
import { bytesToHex } from "@noble/hashes/utils.js";
import { type Command, Option } from "commander";

import { equalBytes } from "../../base/crypto/bytes.js";
import type { OperationRequest } from "../../custody/core/operation-approval.js";
import type { KeyRecord } from "../../custody/core/record.js";
import { describeUser, parseUser } from "../../custody/core/users.js";
import { MAXIMUM_FILE_BYTES } from "../../custody/age/age-files.js";
import { digestsOf, expectUnambiguous, requestsFor } from "../../custody/client/approvals.js";
import type { PendingChange } from "../../custody/client/changes.js";
import { newestRecord } from "../../custody/client/custody-keys.js";
import { when } from "../../base/statements/time.js";
import { action, parseHex, readInput } from "../../terminal/command.js";
import { identityOption } from "../shared/age-keys.js";
import { RECOVERY, type RecoveryOptions, deciding } from "./access.js";
import { changeState, coverage, differences } from "./describe.js";

interface ApproveOptions extends RecoveryOptions {
  readonly sha256?: string;
  readonly user?: string;
  readonly action?: string;
}

const ACTIONS = ["sign", "decrypt", "derive", "delete", "change"];

export function registerApprove(group: Command): void {
  group
    .command("approve")
    .description("approve an operation, a change or the deletion of a key; without a file or digest, list the requests")
    .argument("<name>")
    .argument("[file]", "the file to sign or to decrypt; - for standard input")
    .option("--sha256 <digest>", "approve what has this digest in the list, also a change or a deletion")
    .option("--user <user>", "approve only this user's operation or deletion")
    .addOption(new Option("--action <action>", "approve only a request for this action").choices(ACTIONS))
    .option(...RECOVERY)
    .addOption(identityOption("that file"))
    .action(
      action<ApproveOptions>(async (context, options, name = "", file) => {
        const content = file === undefined ? undefined : await readInput(file, MAXIMUM_FILE_BYTES);
        const given = options.sha256 === undefined ? [] : [parseHex(options.sha256, "--sha256", 32)];
        const user = options.user === undefined ? undefined : parseUser(options.user);
        await deciding(context, name, options, async (key, access) => {
          const record = await newestRecord(access, name);
          const requests = await key.requests();
          const digests = content === undefined ? [] : digestsOf(record, content);
          const changes = await key.changes();
          if (content === undefined && given.length === 0) {
            const lines = [...requests.map(lineOf), ...changes.map((one) => linesOf(one.before, one))];
            const next = context.next(
              `keys approve ${name} --sha256 <digest>${options.recovery === undefined ? "" : " --recovery <file>"}`,
            );
            return context.print(
              {
                name,
                requests: requests.map(describeRequest),
                changes: changes.map((one) => describeChange(one.before, one)),
              },
              lines.length === 0 ? "no requests" : [...lines, `next  ${next}`].join("\n"),
            );
          }
          const isGiven = ({ digest }: PendingChange | OperationRequest): boolean =>
            given.some((one) => equalBytes(one, digest));
          const change = changes.find(isGiven);
          if (change !== undefined && user === undefined && (options.action ?? "change") === "change") {
            if (options.action === undefined) expectUnambiguous(requests.filter(isGiven), true);
            const now = await key.approveChange(change);
            const { fields, text } = coverage(key);
            return context.print(
              { name, approved: [describeChange(change.before, now)], ...fields },
              `approved  ${linesOf(change.before, now)}${text}`,
            );
          }
          const approved = requestsFor(requests, digests, access.custodians.user, {
            given,
            user,
            action: options.action,
          });
          for (const one of approved) await key.approveRequest(one);
          const { fields, text } = coverage(key);
          // Do not print approval counts, because the requests were read before this approval.
          const lines = approved.map((one) => `approved  ${subjectOf(one)}  ${bytesToHex(one.digest)}`);
          context.print(
            { name, approved: approved.map(describeRequest), ...fields },
            `${lines.join("\n")}${text}\nnext      the user that asked repeats its command within a day`,
          );
        });
      }),
    );
}

function describeChange(record: KeyRecord, { plan, digest, approvers, missing, due }: PendingChange) {
  return {
    action: "change",
    sha256: digest,
    differences: differences(record.plan, plan),
    approvals: approvers.map(describeUser),
    missing,
    from: missing === 0 ? when(due) : undefined,
  };
}

function linesOf(record: KeyRecord, change: PendingChange): string {
  const head = `change  ${bytesToHex(change.digest)}  ${changeState(change)}`;
  return [head, ...differences(record.plan, change.plan)].join("\n  ");
}

function describeRequest({ action, user, digest, asked, approvals }: OperationRequest) {
  return {
    action,
    user: describeUser(user),
    sha256: digest,
    asked: when(asked),
    approvals: approvals.map((one) => describeUser(one.user)),
  };
}

function subjectOf({ action, user, asked }: OperationRequest): string {
  return `${when(asked)}  ${action.padEnd(7)}  by ${describeUser(user).slice(0, 18)}`;
}

function lineOf(request: OperationRequest): string {
  return `${subjectOf(request)}  ${request.approvals.length} approvals  ${bytesToHex(request.digest)}`;
}
