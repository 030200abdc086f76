/** A minimal Debian under systemd-nspawn, without any package source. It shares this machine's loopback. */
import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import { chmodSync, existsSync, mkdirSync, readFileSync, renameSync, rmSync } from "node:fs";
import { homedir } from "node:os";
import { dirname, join } from "node:path";

import { output } from "../../scripts/tooling/packages/files.js";
import { scratchFolder } from "../base/runtime/scratch.js";
import { eventually } from "../e2e/waiting.js";
import { type Ran, run } from "../tools.js";

const CACHE = join(process.env["XDG_CACHE_HOME"] || join(homedir(), ".cache"), "swarmkeep-tests");
const SCRIPT_SECONDS = 600;
/** The containers have no archive from which apt could fetch the dependencies of the packages. */
const INSTALLED = ["systemd", "systemd-sysv", "libatomic1"];
const SUITES = { 12: "bookworm", 13: "trixie" };

export type Release = keyof typeof SUITES;

/** Returns the archive of a root folder, which debootstrap creates once for all checkouts. */
async function rootArchive(release: Release): Promise<string> {
  const archive = join(CACHE, `debian-${release}-minimal-${INSTALLED.join("-")}.tar`);
  if (existsSync(archive)) return archive;
  const root = await scratchFolder();
  // In its own mount namespace, since debootstrap can leave /proc mounted in the folder.
  output("unshare", ["--mount", "debootstrap", "--variant=minbase", `--include=${INSTALLED}`, SUITES[release], root]);
  for (const path of ["etc/apt/sources.list", "var/lib/apt/lists", "var/cache/apt/archives"])
    rmSync(join(root, path), { recursive: true });
  mkdirSync(dirname(archive), { recursive: true });
  output("tar", ["--create", "--one-file-system", "--file", `${archive}.${process.pid}`, "."], root);
  renameSync(`${archive}.${process.pid}`, archive);
  return archive;
}

export class MinimalDebian {
  readonly #nspawn: ChildProcess;
  /** The container's systemd, as this machine numbers it. */
  #init = "";

  private constructor(nspawn: ChildProcess) {
    this.#nspawn = nspawn;
  }

  /** @param shared a folder that the container can read as /mnt */
  static async boot(release: Release, shared: string): Promise<MinimalDebian> {
    const root = await scratchFolder();
    output("tar", ["--extract", "--file", await rootArchive(release)], root);
    // Scratch folders are private, and the roles' users have to enter this one.
    chmodSync(root, 0o755);
    const unit = existsSync("/run/systemd/system") ? [] : ["--keep-unit"];
    const options = ["--quiet", "--boot", "--register=no", "--link-journal=no", "--console=read-only", ...unit];
    const nspawn = spawn("systemd-nspawn", [`--directory=${root}`, `--bind-ro=${shared}:/mnt`, ...options], {
      stdio: ["ignore", "ignore", "inherit"],
    });
    const machine = new MinimalDebian(nspawn);
    await eventually("the container has booted", async () => {
      machine.#init = readFileSync(`/proc/${nspawn.pid}/task/${nspawn.pid}/children`, "utf8").trim();
      // Until its child has become systemd, that process still sees this machine's files.
      if (readFileSync(`/proc/${machine.#init}/comm`, "utf8") !== "systemd\n") return undefined;
      return /running|degraded/.exec((await machine.attempt("systemctl is-system-running")).stdout) ?? undefined;
    }).catch(async (error: unknown) => {
      await machine.stop();
      throw error;
    });
    return machine;
  }

  async stop(): Promise<void> {
    if (this.#nspawn.exitCode !== null || this.#nspawn.signalCode !== null) return;
    this.#nspawn.kill("SIGTERM");
    await once(this.#nspawn, "exit");
  }

  /** Runs a script as root, until its first failure. */
  attempt(script: string): Promise<Ran> {
    const environment = ["PATH=/usr/sbin:/usr/bin", "HOME=/root", "DEBIAN_FRONTEND=noninteractive"];
    const shell = ["env", "-i", ...environment, "bash", "--norc", "-euo", "pipefail", "-c", script];
    return run("nsenter", [`--target=${this.#init}`, "--all", ...shell], undefined, SCRIPT_SECONDS);
  }

  /** Runs a script that has to succeed. @returns its output */
  async run(script: string): Promise<string> {
    const { code, stdout, stderr } = await this.attempt(script);
    if (code !== 0) throw new Error(`exit code ${code} of:\n${script}\n${stdout}${stderr}`);
    return stdout.trim();
  }

  /** Repeats a script until it succeeds. @returns its output */
  until(script: string): Promise<string> {
    return eventually("a script succeeds", () => this.run(script), SCRIPT_SECONDS / 2);
  }
}
