/** The command line: all groups of commands, the exit code, and the message of an error. */

import { Command, CommanderError } from "commander";

import { SwarmkeepError, exitCode } from "../base/runtime/errors.js";
import { packageVersion } from "../base/runtime/version.js";
import { type GlobalOptions, asSwarmkeepError, renderError, usageError } from "./shared/command.js";

/** Interface of a command group's file. */
export interface CommandGroup {
  /** Adds the group's commands to `group`. */
  register(group: Command): void;
}

interface GroupEntry {
  readonly name: string;
  readonly summary: string;
  load(): Promise<CommandGroup>;
}

/** In the order of the help. */
const GROUPS: readonly GroupEntry[] = [
  { name: "start", summary: "run a complete mesh on this machine", load: () => import("../demo/start.js") },
  { name: "up", summary: "run your own mesh on this machine", load: () => import("../local/up.js") },
  { name: "explorer", summary: "show a mesh in a browser", load: () => import("../explorer/cli.js") },
  { name: "mesh", summary: "found and operate a mesh", load: () => import("../committee/cli/mesh/mesh.js") },
  { name: "fleet", summary: "provision and register devices", load: () => import("../ca/cli/fleet/fleet.js") },
  { name: "revoke", summary: "revoke, hold and release devices", load: () => import("../ca/cli/revoke.js") },
  {
    name: "validator",
    summary: "run a member of the swarm",
    load: () => import("../committee/cli/validator/validator.js"),
  },
  {
    name: "device",
    summary: "enrol this device and prove its identity",
    load: () => import("../ca/cli/device/device.js"),
  },
  { name: "attest", summary: "show and judge what machines run", load: () => import("../attestation/cli/attest.js") },
  {
    name: "anonymous",
    summary: "prove attestation without an identity (experimental)",
    load: () => import("../attestation/cli/anonymous.js"),
  },
  {
    name: "shards",
    summary: "keys of devices in shards: generate, rotate, verify",
    load: () => import("./shards.js"),
  },
  { name: "holder", summary: "store shards on a gateway-class device", load: () => import("../shards/cli/holder.js") },
  { name: "coap", summary: "run a gateway for devices without TCP", load: () => import("../ca/cli/coap.js") },
  {
    name: "keys",
    summary: "keys that no machine holds: sign, log in, decrypt",
    load: () => import("../custody/cli/keys.js"),
  },
  { name: "cert", summary: "show and verify certificates, offline", load: () => import("../ca/cli/cert.js") },
  {
    name: "committee",
    summary: "show the committee and why it was drawn",
    load: () => import("../committee/cli/committee.js"),
  },
  { name: "beacon", summary: "verify the mesh's random values", load: () => import("../committee/cli/beacon.js") },
  { name: "drl", summary: "show the revocation list and fetch proofs from it", load: () => import("../ca/cli/drl.js") },
];

const USAGE_ERROR = 2;

/** Creates the command line; a group's commands are loaded when it is called. */
export function createProgram(groups: readonly GroupEntry[] = GROUPS): Command {
  const program = new Command("swarmkeep")
    .description("A trust fabric for swarms of devices: a certificate authority that no single machine holds")
    .option("--json", "print JSON, for programs")
    .option("--data <folder>", "the data folder (SWARMKEEP_DATA)")
    .option("--passphrase-file <file>", "the passphrase of the data folder (SWARMKEEP_PASSPHRASE_FILE)")
    .configureHelp({ showGlobalOptions: true })
    .addHelpText("after", "\nswarmkeep --version prints the version of this program.")
    .exitOverride()
    .configureOutput({ outputError: () => undefined }) // `run` writes it, like every other error
    .hook("preSubcommand", async (_, called) => {
      const entry = groups.find(({ name }) => name === called.name());
      if (entry !== undefined && called.commands.length === 0) (await loaded(entry)).register(called);
    });
  for (const { name, summary } of groups) program.command(name).summary(summary).description(summary).exitOverride();
  return program;
}

/** @throws SwarmkeepError `package-missing` if only the device's part is installed */
async function loaded({ name, load }: GroupEntry): Promise<CommandGroup> {
  try {
    return await load();
  } catch (cause) {
    const { code } = cause as { code?: unknown };
    if (code !== "ERR_MODULE_NOT_FOUND" && code !== "MODULE_NOT_FOUND") throw cause;
    throw new SwarmkeepError(`\`swarmkeep ${name}\` requires packages that are not installed`, {
      kind: "environment",
      code: "package-missing",
      advice: "Install swarmkeep with its optional packages: without them it contains only the device agent.",
      cause,
    });
  }
}

/** Runs one command line and returns the exit code (src/base/runtime/errors.ts). */
export async function run(argv: readonly string[]): Promise<number> {
  // Only without a command, since some commands have a `--version <number>` of their own.
  if (argv.length === 3 && argv[2] === "--version") {
    process.stdout.write(`${packageVersion()}\n`);
    return 0;
  }
  const program = createProgram();
  const [node = "", script = "", first, ...others] = argv;
  try {
    // Converts `help mesh deploy` to `mesh deploy --help`, which loads the commands of the group.
    await program.parseAsync(first === "help" ? [node, script, ...others, "--help"] : argv);
    return 0;
  } catch (error) {
    // Help was printed, on request or because no command was given.
    if (error instanceof CommanderError && (error.exitCode === 0 || error.code === "commander.help")) {
      return error.exitCode === 0 ? 0 : USAGE_ERROR;
    }
    const failure = error instanceof CommanderError ? usageError(error) : asSwarmkeepError(error);
    process.stderr.write(renderError(failure, program.opts<GlobalOptions>().json === true));
    if (process.env["SWARMKEEP_DEBUG"] !== undefined) process.stderr.write(`${stackOf(error)}\n`);
    return exitCode(failure);
  }
}

function stackOf(error: unknown): string {
  if (!(error instanceof Error)) return String(error);
  const cause = error instanceof SwarmkeepError || error.cause !== undefined ? error.cause : undefined;
  return cause === undefined ? `${error.stack}` : `${error.stack}\ncaused by ${stackOf(cause)}`;
}
