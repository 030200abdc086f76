/** A container that boots systemd with systemd-nspawn. It has its own network, users, /etc and /var. */
import { type ChildProcess, spawn } from "node:child_process";
import { randomBytes } from "node:crypto";
import { once } from "node:events";
import { cpSync, existsSync, mkdirSync, readFileSync, symlinkSync, writeFileSync } from "node:fs";
import { basename, join } from "node:path";
import { fileURLToPath } from "node:url";

import { RECIPIENT } from "../backup-key.js";
import { scratchFolder } from "../base/runtime/scratch.js";
import { guarded } from "../e2e/processes.js";
import { eventually } from "../e2e/waiting.js";
import { type Ran, run } from "../tools.js";
import { ControlGroup } from "./control-group.js";
import { TerminalSession } from "./terminal-session.js";

/** The checkout's path in the container. */
export const PACKAGE = "/opt/swarmkeep";
/** The settings of Debian that programs in the container need. */
const SETTINGS = ["pam.d", "security", "login.defs", "nsswitch.conf", "ld.so.cache", "alternatives"];
const PATH = "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin";
const SCRIPT_SECONDS = 900;

export type Variables = Readonly<Record<string, string>>;

export class Container {
  readonly root: string;
  /** Options of systemd-nspawn for the next boot. */
  readonly options: string[];
  /** Variables of all scripts. */
  readonly variables: Record<string, string> = { PATH, HOME: "/root", RECIPIENT };
  #group: ControlGroup | undefined;
  #nspawn: ChildProcess | undefined;
  /** The container's systemd, as this machine numbers it. */
  #init = "";

  constructor(root: string, options: readonly string[]) {
    this.root = root;
    this.options = [...options];
  }

  /**
   * Creates a container that reads this machine's /usr and the checkout, and cannot write to them.
   * @param programs paths of programs that the container gets in /usr/local/bin, besides Node and Swarmkeep
   */
  static async create(programs: readonly string[]): Promise<Container> {
    const folder = await scratchFolder();
    const [root, local] = [join(folder, "root"), join(folder, "local")];
    for (const path of [join(root, "etc", "systemd", "system"), join(root, "usr"), join(local, "bin")])
      mkdirSync(path, { recursive: true });
    for (const name of ["bin", "sbin", "lib", "lib64"]) symlinkSync(`usr/${name}`, join(root, name));
    for (const name of SETTINGS)
      cpSync(`/etc/${name}`, join(root, "etc", name), { recursive: true, verbatimSymlinks: true });
    writeFileSync(join(root, "etc", "os-release"), readFileSync("/etc/os-release"));
    // Without an id, systemd would enable all services of /usr, as at a first boot.
    writeFileSync(join(root, "etc", "machine-id"), `${randomBytes(16).toString("hex")}\n`);
    writeFileSync(join(root, "etc", "hosts"), "127.0.0.1 localhost\n");
    const command = `#!/bin/sh\nexec node ${PACKAGE}/dist/src/cli/main.js "$@"\n`;
    writeFileSync(join(local, "bin", "swarmkeep"), command, { mode: 0o755 });
    return new Container(root, [
      "--private-network",
      "--bind-ro=/usr",
      `--bind=${local}:/usr/local`,
      `--bind-ro=${fileURLToPath(new URL("../..", import.meta.url))}:${PACKAGE}`,
      ...[process.execPath, ...programs].map((path) => `--bind-ro=${path}:/usr/local/bin/${basename(path)}`),
    ]);
  }

  /** Resolves when systemd has started all enabled units. */
  async boot(): Promise<void> {
    // Only a machine with systemd can give the container a unit of its own.
    this.#group = existsSync("/run/systemd/system") ? undefined : new ControlGroup();
    const unit = this.#group === undefined ? [] : ["--keep-unit"];
    // nspawn has to read the console: systemd blocks once its buffer is full.
    const options = ["--quiet", "--boot", "--register=no", "--link-journal=no", "--console=read-only", ...unit];
    const command = ["systemd-nspawn", `--directory=${this.root}`, ...this.options, ...options];
    const [program = "", ...words] = this.#group?.enclose(command) ?? command;
    const nspawn = spawn(program, words, { stdio: ["ignore", "ignore", "inherit"] });
    guarded(nspawn);
    this.#nspawn = nspawn;
    await eventually("the container has booted", async () => {
      this.#init = readFileSync(`/proc/${nspawn.pid}/task/${nspawn.pid}/children`, "utf8").trim();
      // Until its child has become systemd, that process still sees this machine's files.
      if (readFileSync(`/proc/${this.#init}/comm`, "utf8") !== "systemd\n") return undefined;
      return /running|degraded/.exec((await this.attempt("systemctl is-system-running")).stdout) ?? undefined;
    });
  }

  /** Shuts the container down, and keeps its files. */
  async stop(): Promise<void> {
    const nspawn = this.#nspawn;
    if (nspawn !== undefined && nspawn.exitCode === null && nspawn.signalCode === null) {
      nspawn.kill("SIGTERM");
      await once(nspawn, "exit");
    }
    await this.#group?.remove();
  }

  /** Runs a script as root, until its first failure. */
  attempt(script: string, variables: Variables = {}): Promise<Ran> {
    return run("nsenter", this.#entering(script, variables), undefined, SCRIPT_SECONDS);
  }

  /** Starts a command line at a pseudo-terminal, in root's home folder. */
  atTerminal(line: string, variables: Variables = {}): TerminalSession {
    const script = 'cd; exec script --quiet --return --command "$LINE" /dev/null';
    const settings = { ...variables, LINE: line, SHELL: "/bin/bash", TERM: "dumb" };
    return new TerminalSession(line, spawn("nsenter", this.#entering(script, settings)));
  }

  /** Runs a script that has to succeed. @returns its output */
  async run(script: string, variables?: Variables): Promise<string> {
    const { code, stdout, stderr } = await this.attempt(script, variables);
    if (code !== 0) throw new Error(`exit code ${code} of:\n${script}\n${stdout}${stderr}`);
    return stdout.trim();
  }

  /** Repeats a script until it succeeds. @returns its output */
  until(script: string, variables?: Variables): Promise<string> {
    return eventually("a script succeeds", () => this.run(script, variables), SCRIPT_SECONDS / 2);
  }

  #entering(script: string, variables: Variables): string[] {
    const environment = Object.entries({ ...this.variables, ...variables }).map((entry) => entry.join("="));
    // With a socket as its input, bash would read its start-up files.
    const shell = ["bash", "--norc", "-euo", "pipefail", "-c", script];
    return [`--target=${this.#init}`, "--all", "env", "-i", ...environment, ...shell];
  }
}
