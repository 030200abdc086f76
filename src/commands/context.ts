/** `swarmkeep context set | list | show | delete`. */
import { resolve } from "node:path";

import { type Command, Option } from "commander";

import { SwarmkeepError } from "../base/runtime/errors.js";
import { shellWord } from "../base/statements/shell.js";
import { type CommandContext, action, alignColumns } from "../terminal/command.js";
import { storedRole } from "../terminal/founder-role.js";
import {
  type NamedContext,
  contextNames,
  deleteContext,
  findContext,
  readContext,
  writeContext,
} from "../terminal/contexts.js";

/** The roles that have a data folder, as passed to `dataFolder`. A custodian uses the holder's folder. */
const ROLES = [
  "founder",
  "operator",
  "validator",
  "registrar",
  "device",
  "verifier",
  "holder",
  "coap-gateway",
  "keys",
  "explorer",
];

interface SetOptions {
  readonly mesh?: string;
  readonly role?: string;
}

export function register(group: Command): void {
  group.description(
    "name a data folder, a mesh file and a passphrase file. Select the name with --context, or for a whole shell with `export SWARMKEEP_CONTEXT=<name>`; no context is selected by default",
  );
  group
    .command("set")
    .description("create or change a context, with the paths of --data, --mesh and --passphrase-file")
    .argument("<name>", "name of the context")
    .option("--mesh <file>", "the mesh file (mesh.json)")
    .addOption(
      new Option(
        "--role <role>",
        "use the folder of --data only for the commands of this role; operator means founder",
      ).choices(ROLES),
    )
    .action(action(set));
  group
    .command("list")
    .description("list the contexts; * marks the one that SWARMKEEP_CONTEXT selects")
    .action(action(list));
  group
    .command("show")
    .description("show the paths of a context")
    .argument("<name>", "name of the context")
    .action(action(async (context, _, name = "") => show(context, await readContext(name))));
  group
    .command("delete")
    .description("remove a context; its folders and files stay")
    .argument("<name>", "name of the context")
    .action(
      action(async (context, _, name = "") => {
        await deleteContext(name);
        context.print({ deleted: name }, `deleted the context ${name}; its folders and files stay`);
      }),
    );
}

async function set(context: CommandContext, { mesh, role }: SetOptions, name = ""): Promise<void> {
  const { data, passphraseFile } = context.globals;
  if ((role === undefined ? (data ?? mesh ?? passphraseFile) : data) === undefined) {
    throw new SwarmkeepError(`no path was given for the context ${name}`, {
      kind: "usage",
      code: "option-missing",
      advice: "Give --data, --mesh or --passphrase-file; --role needs --data.",
    });
  }
  const before = await findContext(name);
  const named: NamedContext = {
    ...before,
    name,
    ...(data &&
      (role === undefined
        ? { folder: resolve(data) }
        : { folders: { ...before?.folders, [storedRole(role)]: resolve(data) } })),
    ...(mesh && { mesh: resolve(mesh) }),
    ...(passphraseFile && { passphraseFile: resolve(passphraseFile) }),
  };
  await writeContext(named);
  show(context, named, [["use it", `--context ${shellWord(name)}, or: export SWARMKEEP_CONTEXT=${shellWord(name)}`]]);
}

function show(context: CommandContext, named: NamedContext, more: readonly (readonly string[])[] = []): void {
  const { name, folder, folders, mesh, passphraseFile } = named;
  const fields = { context: name, folder, ...folders, "mesh file": mesh, "passphrase file": passphraseFile };
  const rows = Object.entries(fields).flatMap(([label, value]) => (value === undefined ? [] : [[label, value]]));
  context.print(named, alignColumns([...rows, ...more]).join("\n"));
}

async function list(context: CommandContext): Promise<void> {
  const contexts = await Promise.all((await contextNames()).map(readContext));
  const rows = contexts.map(({ name, folder, folders = {} }) => [
    `${name === process.env["SWARMKEEP_CONTEXT"] ? "*" : " "} ${name}`,
    folder ?? Object.values(folders)[0] ?? "",
  ]);
  context.print(
    { contexts },
    alignColumns(rows).join("\n") || "none: `swarmkeep context set` and `swarmkeep up` create them",
  );
}
