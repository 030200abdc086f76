/** `keys approve`: operations that a key's policy permits only with the approval of other users. */
import type { Command } from "commander";

import type { OperationRequest } from "../../custody/operation-approval.js";
import { describeUser } from "../../custody/users.js";
import { MAXIMUM_FILE_BYTES } from "../../operator/custody/age-files.js";
import { approveOperation, digestsOf, requestedOperations, requestsFor } from "../../operator/custody/approvals.js";
import { storedRecord } from "../../operator/custody/custody-keys.js";
import { when } from "../../statements/time.js";
import { action, parseHex, readInput } from "../shared/command.js";
import { using } from "./access.js";

export function registerApprove(group: Command): void {
  group
    .command("approve")
    .description("approve what another user of a key wants to do with it; without a file, list what users ask for")
    .argument("<name>")
    .argument("[file]", "the file to sign or to decrypt; - for standard input")
    .option("--sha256 <digest>", "approve what has this digest in the list, also a deletion")
    .action(
      action<{ readonly sha256?: string }>(async (context, options, name = "", file) => {
        const content = file === undefined ? undefined : await readInput(file, MAXIMUM_FILE_BYTES);
        const given = options.sha256 === undefined ? [] : [parseHex(options.sha256, "--sha256", 32)];
        await using(context, async (access) => {
          const record = await storedRecord(access.folder, name);
          const requests = await requestedOperations(access, record);
          const digests = content === undefined ? given : [...given, ...digestsOf(record, content)];
          if (content === undefined && given.length === 0) {
            const lines = requests.map(lineOf);
            return context.print({ name, requests: requests.map(describeRequest) }, lines.join("\n") || "no requests");
          }
          const approved = requestsFor(requests, digests, access.custodians.user);
          for (const one of approved) await approveOperation(access, record, one);
          context.print(
            { name, approved: approved.map(describeRequest) },
            approved.map((one) => `approved  ${lineOf(one)}`).join("\n"),
          );
        });
      }),
    );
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

function lineOf({ action, user, digest, asked, approvals }: OperationRequest): string {
  const sha256 = Buffer.from(digest).toString("hex");
  return `${when(asked)}  ${action.padEnd(7)}  by ${describeUser(user).slice(0, 18)}  ${approvals.length} approvals  ${sha256}`;
}
