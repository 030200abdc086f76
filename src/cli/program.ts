/** The command line: all groups of commands, the exit code, and the message of an error. */

import { Command, CommanderError } from "commander";

import { SwarmkeepError, exitCode } from "../base/runtime/errors.js";
import { packageVersion } from "../base/runtime/version.js";
import { forgottenRoleAdvice, serviceMeshFile } from "../base/runtime/service-role.js";
import { checkOptions, warnOfOverrides } from "./option-check.js";
import { type GlobalOptions, asSwarmkeepError, loaded, renderError, usageError } from "../terminal/command.js";

/** Interface of a command group's file. */
export interface CommandGroup {
  /** Adds the group's commands to `group`. */
  register(group: Command): void;
}

interface GroupEntry {
  readonly name: string;
  readonly role: keyof typeof ROLES;
  readonly summary: string;
  /** Whether it starts processes that load much of the same code. */
  readonly startsDaemons?: true;
  load(): Promise<CommandGroup>;
}

/** Headings of the help. */
const ROLES = {
  trying: "On one machine:",
  operator: "For the founder and the operators of a mesh:",
  registrar: "For the registrar of a fleet:",
  device: "On devices and gateways:",
  custody: "For keys in custody:",
  verifier: "For verifiers and auditors:",
  folders: "For any data folder:",
  shell: "For your shell:",
} as const;

/** In the order of the help. */
const GROUPS: readonly GroupEntry[] = [
  {
    name: "up",
    role: "trying",
    summary: "run a persistent mesh on this machine",
    startsDaemons: true,
    load: () => import("../local/up.js"),
  },
  {
    name: "start",
    role: "trying",
    summary: "watch a demonstration on a temporary mesh",
    startsDaemons: true,
    load: () => import("../demo/start.js"),
  },
  {
    name: "mesh",
    role: "operator",
    summary: "found and operate a mesh",
    load: () => import("../commands/mesh/mesh.js"),
  },
  {
    name: "validator",
    role: "operator",
    summary: "run a validator, and manage its stake",
    load: () => import("../commands/validator/validator.js"),
  },
  {
    name: "chain",
    role: "operator",
    summary: "run a node of a consortium's own ledger",
    load: () => import("../commands/chain.js"),
  },
  {
    name: "fleet",
    role: "registrar",
    summary: "provision and register devices",
    load: () => import("../commands/fleet/fleet.js"),
  },
  {
    name: "revoke",
    role: "registrar",
    summary: "revoke, hold and release devices",
    load: () => import("../commands/certificates/revoke.js"),
  },
  {
    name: "shards",
    role: "registrar",
    summary: "generate, rotate and verify devices' key shards",
    load: () => import("../commands/shards/index.js"),
  },
  {
    name: "device",
    role: "device",
    summary: "enrol this device and prove its identity",
    load: () => import("./device.js"),
  },
  {
    name: "attest",
    role: "device",
    summary: "attest the software that machines run, and manage policies",
    load: () => import("../commands/attestation/attest.js"),
  },
  {
    name: "anonymous",
    role: "device",
    summary: "prove attestation without an identity (experimental)",
    load: () => import("../commands/attestation/anonymous.js"),
  },
  {
    name: "holder",
    role: "device",
    summary: "store shards on a gateway-class device",
    load: () => import("../commands/shards/holder.js"),
  },
  {
    name: "coap",
    role: "device",
    summary: "run a gateway for devices without TCP",
    load: () => import("../commands/certificates/coap.js"),
  },
  {
    name: "keys",
    role: "custody",
    summary: "sign, log in and decrypt with keys split among custodians",
    load: () => import("../commands/custody/keys.js"),
  },
  {
    name: "custodian",
    role: "custody",
    summary: "hold shares of customers' keys",
    load: () => import("../commands/custody/custodian.js"),
  },
  {
    name: "explorer",
    role: "verifier",
    summary: "show a mesh in a browser",
    load: () => import("../commands/explorer.js"),
  },
  {
    name: "cert",
    role: "verifier",
    summary: "show and verify certificates, offline",
    load: () => import("../commands/certificates/cert.js"),
  },
  {
    name: "message",
    role: "verifier",
    summary: "sign telemetry and commands of devices, and verify them offline",
    load: () => import("../commands/certificates/message.js"),
  },
  {
    name: "drl",
    role: "verifier",
    summary: "show the revocation list and fetch proofs from it",
    load: () => import("../commands/certificates/drl.js"),
  },
  {
    name: "committee",
    role: "verifier",
    summary: "show the committee and why it was drawn",
    load: () => import("../commands/committee/committee.js"),
  },
  {
    name: "beacon",
    role: "verifier",
    summary: "verify the random beacons that select committees",
    load: () => import("../commands/committee/beacon.js"),
  },
  {
    name: "doctor",
    role: "folders",
    summary: "check a folder and what it depends on",
    load: () => import("../commands/doctor/doctor.js"),
  },
  {
    name: "backup",
    role: "folders",
    summary: "back up a data folder, even while it is in use",
    load: () => ofFolders("registerBackup"),
  },
  {
    name: "restore",
    role: "folders",
    summary: "restore a folder from its backup, or check one",
    load: () => ofFolders("registerRestore"),
  },
  {
    name: "passphrase",
    role: "folders",
    summary: "change the passphrase of a folder",
    load: () => ofFolders("registerPassphrase"),
  },
  {
    name: "context",
    role: "shell",
    summary: "save a data folder, mesh file and passphrase file under one name",
    load: () => import("../commands/context.js"),
  },
  {
    name: "completion",
    role: "shell",
    summary: "print completion for bash, zsh or fish",
    load: () => describing("registerCompletion"),
  },
  { name: "man", role: "shell", summary: "write the manual pages", load: () => describing("registerMan") },
];

/** Loads a command that describes the whole program. */
async function describing(name: "registerCompletion" | "registerMan"): Promise<CommandGroup> {
  const commands = await import("./help/commands.js");
  return { register: (group) => commands[name](group, wholeProgram) };
}

async function ofFolders(name: "registerBackup" | "registerRestore" | "registerPassphrase"): Promise<CommandGroup> {
  return { register: (await import("../commands/folders/commands.js"))[name] };
}

const USAGE_ERROR = 2;
/** Errors of a command that has not found its role's folder. */
const WITHOUT_FOLDER =
  /^(no-(mesh-file|account|validator|operator|registrar|holder|device|data-folder)|passphrase-missing)$/;

/** Thrown to stop parsing when help has to be shown, so that the help texts are loaded only on demand. */
class HelpRequest extends Error {
  readonly command: Command;
  /** Whether the command line was incomplete, and did not ask for help. */
  readonly isError: boolean;

  constructor(command: Command, isError: boolean) {
    super("help");
    this.command = command;
    this.isError = isError;
  }
}

/** Creates the command line; a group's commands are loaded when it is called. */
export function createProgram(groups: readonly GroupEntry[] = GROUPS): Command {
  const program: Command = new Command("swarmkeep")
    .description("Identities and keys for fleets of devices that no single machine controls")
    .option("--json", "print JSON, for programs")
    .option("--data <folder>", "the data folder (SWARMKEEP_DATA)")
    .option("--passphrase-file <file>", "the passphrase of the data folder (SWARMKEEP_PASSPHRASE_FILE)")
    .option("--context <name>", "take folder, mesh file and passphrase file from this context (SWARMKEEP_CONTEXT)")
    .addHelpText("beforeAll", ({ command, error }) => {
      throw new HelpRequest(command, error);
    })
    .exitOverride()
    .configureOutput({ outputError: () => undefined }) // `run` writes it, like every other error
    .hook("preSubcommand", async (_, called) => {
      const entry = groups.find(({ name }) => name === called.name());
      if (entry?.startsDaemons) (await import("../local/compile-cache.js")).keepCompiledCode();
      if (entry !== undefined && called.commands.length === 0) await loadInto(called, entry);
      const hasContext = program.opts<GlobalOptions>().context !== undefined || process.env["SWARMKEEP_CONTEXT"];
      if (!hasContext && serviceMeshFile() === undefined) return;
      await (await import("../commands/use-context.js")).useContext(program, called);
    });
  warnOfOverrides(program);
  for (const { name, role, summary } of groups) {
    program.command(name).helpGroup(ROLES[role]).summary(summary).description(summary).exitOverride();
  }
  return program;
}

async function loadInto(group: Command, { name, load }: GroupEntry): Promise<void> {
  (await loaded(name, load)).register(group);
  checkOptions(group);
}

/** Returns the command line with the commands of all groups whose packages are installed. */
export async function wholeProgram(): Promise<Command> {
  const program = createProgram();
  for (const [i, entry] of GROUPS.entries()) {
    await loadInto(program.commands[i] as Command, entry).catch((error: unknown) => {
      if (error instanceof SwarmkeepError && error.code === "package-missing") return undefined;
      throw error;
    });
  }
  return program;
}

/** Runs one command line and returns the exit code (src/base/runtime/errors.ts). */
export async function run(argv: readonly string[]): Promise<number> {
  // Treat `--version` as the program's option only if it stands alone: some commands have their own `--version
  // <number>`.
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
    if (error instanceof HelpRequest) {
      const { helpOf } = await import("./help/help.js");
      (error.isError ? process.stderr : process.stdout).write(helpOf(error.command, error.isError));
      return error.isError ? USAGE_ERROR : 0;
    }
    const globals = program.opts<GlobalOptions>();
    let failure = error instanceof CommanderError ? usageError(error) : asSwarmkeepError(error);
    if (failure.kind === "usage") {
      failure = await (await import("../terminal/forgotten-context.js")).withContextAdvice(failure, globals);
    }
    process.stderr.write(renderError(failure, globals.json === true));
    const mayLackRole = globals.json !== true && globals.data === undefined && WITHOUT_FOLDER.test(failure.code);
    const ofRole = mayLackRole ? forgottenRoleAdvice() : undefined;
    if (ofRole !== undefined) process.stderr.write(`  ${ofRole}\n`);
    if (process.env["SWARMKEEP_DEBUG"] !== undefined) process.stderr.write(`${stackOf(error)}\n`);
    return exitCode(failure);
  }
}

function stackOf(error: unknown): string {
  if (!(error instanceof Error)) return String(error);
  const cause = error instanceof SwarmkeepError || error.cause !== undefined ? error.cause : undefined;
  return cause === undefined ? `${error.stack}` : `${error.stack}\ncaused by ${stackOf(cause)}`;
}
