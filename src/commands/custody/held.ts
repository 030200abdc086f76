/** `keys held | add`: keys that custodians have, and that this folder may lack. */
import type { Command } from "commander";

import { Refusal } from "../../base/encoding/refusal.js";
import { SwarmkeepError } from "../../base/runtime/errors.js";
import { action, alignColumns, parseHex, readInput } from "../../terminal/command.js";
import { releaseId } from "../../custody/client/deleted-keys.js";
import { checkedName } from "../../custody/client/key-folder.js";
import { MAXIMUM_RECOVERY_BYTES } from "../../custody/client/recovery-locks.js";
import { addKey, heldKeys, heldRecord, keyOfFile } from "../../custody/client/restoring/held-keys.js";
import { type IdentityOption, identityOption } from "../shared/age-keys.js";
import { using } from "./access.js";
import { describeKey, printKey } from "./describe.js";
import { type SourceOptions, candidatesOption, parseSources } from "./options.js";
import { keyOfRecoveryFile } from "./recovery-keys.js";

function withSources(command: Command): Command {
  return command
    .option("--custodian <pin@host:port...>", "also ask these custodians")
    .addOption(candidatesOption("also ask the custodians in this file"));
}

export function registerHeld(group: Command): void {
  withSources(
    group
      .command("held")
      .description(
        "list the keys that custodians hold for this client, add those that its folder lacks, and store the given addresses",
      )
      .option("--forget <id...>", "stop waiting for these keys or versions, which the folder lacks; deletes nothing"),
  ).action(
    action<SourceOptions & { readonly forget?: readonly string[] }>(async (context, options) => {
      const sources = await parseSources(options);
      const forgotten = (options.forget ?? []).map((id) => parseHex(id, "--forget", 16));
      await using(context, async (access) => {
        for (const keyId of forgotten) await access.folder.alone(() => releaseId(access.folder, keyId));
        const { keys, warnings } = await heldKeys(access, sources);
        const rows = keys.map(({ id, name, record, custodians }) => [
          name ?? "-",
          `0x${id}`,
          record?.plan.kind ?? "unconfirmed",
          `${custodians.length}${record === undefined ? "" : ` of ${record.plan.custodians.length}`}`,
        ]);
        const hasUnnamed = keys.some(({ name, record }) => name === undefined && record !== undefined);
        const described = keys.map(({ id, name, record, custodians }) => ({
          ...(record && describeKey(name ?? id, record)),
          name,
          id: `0x${id}`,
          reportedBy: [...custodians],
        }));
        context.print(
          { keys: described, warnings: [...warnings] },
          [
            ...(rows.length === 0 ? ["no keys"] : alignColumns([["name", "id", "kind", "reported by"], ...rows])),
            ...warnings.map((warning) => `warning  ${warning}`),
            ...(hasUnnamed ? [`next     ${context.next("keys add <name> <id>")}`] : []),
          ].join("\n"),
        );
      });
    }),
  );

  withSources(
    group
      .command("add")
      .description("add a key of another client that this client may use, or one of its own that its folder lacks")
      .argument("<name>", "name of the key in this folder")
      .argument("<file>", "its record or a recovery file, - for standard input; or its id in `keys held`")
      .addOption(identityOption("an encrypted recovery file")),
  ).action(
    action<SourceOptions & IdentityOption>(async (context, options, name = "", file = "") => {
      checkedName(name);
      const content = /^0x[0-9a-f]{32}$/.test(file) ? undefined : await readInput(file, MAXIMUM_RECOVERY_BYTES);
      await using(context, async (access) => {
        const key =
          content === undefined
            ? { record: await heldRecord(access, parseHex(file, "the id", 16), await parseSources(options)) }
            : await keyOfFile(access, content, file, keyOfRecoveryFile(options, file)).catch((error: unknown) => {
                throw error instanceof Refusal ? notARecord(file, error) : error;
              });
        printKey(context, name, await addKey(access, name, key));
      });
    }),
  );
}

function notARecord(file: string, cause: unknown): SwarmkeepError {
  return new SwarmkeepError(`${file} is not the record of a key`, {
    kind: "refused",
    code: "malformed",
    advice:
      "Give a recovery file, or the file that `swarmkeep keys show NAME --out FILE` writes on a client that has the key.",
    details: { file },
    cause,
  });
}
