/** The machines of those who follow the guides. Each has its own terminal, passphrase, home folder and working folder. */
import { randomUUID } from "node:crypto";
import { copyFile, readFile, writeFile } from "node:fs/promises";
import { basename, delimiter, join } from "node:path";

import { Endpoint } from "../../../src/ledger/endpoint.js";
import { LOCAL_CHAIN_ID, type LocalNode, startLocalNode } from "../../../src/ledger/local-node.js";
import { freePorts } from "../../../src/base/net/free-ports.js";
import { shellWord } from "../../../src/base/statements/shell.js";
import { fundFromNode } from "../../../src/committee/client/dev-account.js";
import { IDENTITY } from "../../backup-key.js";
import { scratchFolder } from "../../base/runtime/scratch.js";
import { CHAIN } from "../../e2e/harness.js";
import { forgetPid, watchPid } from "../../e2e/processes.js";
import { MAIN } from "../../cli/command-line.js";
import { finalisePromptly } from "../../e2e/prompt-finality.js";
import { COMPILE_CACHE, SCRYPT_CACHE_OPTION } from "../../program-caches.js";
import { type ByHand, type Readers, follow } from "./follow.js";
import { ONLY_IN_PRODUCTION, ON_STORED_UP } from "./pages.js";
import { stepsOf } from "./steps.js";
import { Terminal } from "./terminal.js";

/** Each command would spend a second on the passphrase. The tests of these commands cover the real cost. */
const FAST = Object.fromEntries(
  ["mesh init", "validator init", "fleet init", "keys init"].map((words) => [words, `${words} --fast-keystore`]),
);

/** Takes the place of deploy/systemd/swarmkeep-as, with the folders of a home and without other users. */
const AS_ROLE = `#!/bin/sh
export USER="swarmkeep-$1" SWARMKEEP_DATA="$HOME/.swarmkeep/$1"
shift
exec swarmkeep "$@"
`;

export interface Participant {
  readonly terminal: Terminal;
  /** Returns a path below `~/.swarmkeep`. */
  file(...names: string[]): string;
  /** Returns a path in the working folder. */
  workFile(name: string): string;
  /** Copies a file of another machine into the working folder. */
  receive(path: string, name?: string): Promise<void>;
  /** Sets a variable in the terminal. */
  set(name: string, value: string): Promise<unknown>;
}

export interface Participants {
  readonly founder: Participant;
  readonly registrar: Participant;
  readonly device: Participant;
  readonly validators: readonly (Participant & { readonly endpoint: string })[];
  /** The terminals and replacements for a page that is followed after those of `ON_FOUNDED_MESH`. */
  readonly readers: Required<Pick<Readers, "registrar" | "validators" | "replaced">>;
  /** Opens a further machine. */
  add(variables?: Record<string, string>): Promise<Participant>;
  fund(account: string): Promise<void>;
  /** @param reader runs the steps that name no machine */
  follow(page: string, reader: Participant, byHand?: ByHand): Promise<unknown>;
  close(): Promise<void>;
}

export async function accountOf(participant: Participant, role: string): Promise<string> {
  const { address } = JSON.parse(await readFile(participant.file(role, "account.json"), "utf8")) as { address: string };
  return `0x${address.replace(/^0x/, "")}`;
}

/** Returns the root's fingerprint from the registrar's mesh file. */
export async function rootOf(registrar: Participant): Promise<string> {
  const content = await readFile(registrar.file("registrar", "mesh.json"), "utf8");
  return (JSON.parse(content) as { rootFingerprint: string }).rootFingerprint;
}

/** Runs a command that a page asks for in prose, and returns its output. @throws Error if it fails */
export async function printedBy({ terminal }: Participant, command: string): Promise<string> {
  const { code, output } = await terminal.type(command);
  if (code !== 0) throw new Error(`${command} exited with ${code}:\n${output()}`);
  return output();
}

/** Copies a device's row of the tokens from `fleet add` to a file of its own. */
export async function deliverToken(tokens: string, serial: string, path: string): Promise<void> {
  const rows = (await readFile(tokens, "utf8")).split("\n");
  await writeFile(path, `${rows.find((row) => row.includes(serial))}\n`);
}

/** Returns a search path in which `swarmkeep` is the built program, with the caches that a terminal does not inherit. */
export async function pathWithProgram(): Promise<string> {
  const programs = await scratchFolder();
  const script = `#!/bin/sh
export NODE_COMPILE_CACHE=${shellWord(COMPILE_CACHE)} NODE_OPTIONS="$NODE_OPTIONS "${shellWord(SCRYPT_CACHE_OPTION)}
exec ${[process.execPath, MAIN].map(shellWord).join(" ")} "$@"
`;
  await writeFile(join(programs, "swarmkeep"), script, { mode: 0o755 });
  await writeFile(join(programs, "swarmkeep-as"), AS_ROLE, { mode: 0o755 });
  return [programs, process.env["PATH"]].join(delimiter);
}

/** Starts an empty chain, and opens the terminals with the variables that the guide for founding names. */
export async function openParticipants(): Promise<Participants> {
  const [chain, PATH] = [await scratchFolder(), await pathWithProgram()];
  const [port = 0, ...ports] = await freePorts(5);
  const node: LocalNode = await startLocalNode({ ...CHAIN, port, stateFile: join(chain, "chain.json") });
  watchPid(node.pid);
  const stopFinalising = await finalisePromptly(node);

  const terminals: Terminal[] = [];
  async function participant(variables: Record<string, string> = {}): Promise<Participant> {
    const [HOME, work] = [await scratchFolder(), await scratchFolder()];
    const terminal = new Terminal(work, { HOME, PATH, SWARMKEEP_PASSPHRASE: randomUUID(), ...variables });
    terminals.push(terminal);
    await writeFile(join(work, "backup.key"), IDENTITY);
    return {
      terminal,
      file: (...names) => join(HOME, ".swarmkeep", ...names),
      workFile: (name) => join(work, name),
      receive: (path, name = basename(path)) => copyFile(path, join(work, name)),
      set: (name, value) => terminal.type(`${name}=${shellWord(value)}`),
    };
  }
  const founder = await participant({ CHAIN: "local", RPC: node.url, CHAIN_ID: String(LOCAL_CHAIN_ID) });
  const validators = await Promise.all(
    ports.map(async (one, i) => {
      const endpoint = `127.0.0.1:${one}`;
      return {
        ...(await participant({ OPERATOR: `Operator ${i + 1}`, LISTEN: endpoint, ENDPOINT: endpoint, SIDE_PORT: "0" })),
        endpoint,
      };
    }),
  );
  const [registrar, device] = [await participant(), await participant()];
  const readers = {
    registrar: registrar.terminal,
    validators: validators.map(({ terminal }) => terminal),
    // The guide for founding gives the first grant another scope than `mesh create`.
    replaced: { ...FAST, "grp:devices": "grp:plant" },
  };
  return {
    founder,
    validators,
    registrar,
    device,
    // The guide to governing has renewed the grant, so a new fleet has to select one of two.
    readers: { ...readers, replaced: { ...readers.replaced, " --inventory ": " --grant 2 --inventory " } },
    add: participant,
    async fund(account) {
      const endpoint = new Endpoint({ url: node.url, chainId: LOCAL_CHAIN_ID });
      await fundFromNode(endpoint, [account], 100n * 10n ** 18n).finally(() => endpoint.close());
    },
    follow(page, reader, byHand) {
      const steps = stepsOf(page).filter(
        ({ section, text }) =>
          (page !== ON_STORED_UP.page || section !== ON_STORED_UP.section) &&
          section !== ONLY_IN_PRODUCTION.section &&
          !ONLY_IN_PRODUCTION.command.test(text),
      );
      return follow(steps, { ...readers, own: reader.terminal }, byHand);
    },
    async close() {
      await Promise.all(terminals.map((terminal) => terminal.stopJobs().finally(() => terminal.close())));
      stopFinalising();
      await node.stop();
      forgetPid(node.pid);
    },
  };
}
