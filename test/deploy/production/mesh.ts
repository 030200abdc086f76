/** The administrators' terminals at the machines of a mesh, and the files that they carry between them. */
import { copyFileSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";

import { expect } from "chai";

import { IDENTITY } from "../../backup-key.js";
import { removeScratchFolders } from "../../base/runtime/scratch.js";
import type { Step } from "../../docs/guides/steps.js";
import { eventually } from "../../e2e/waiting.js";
import { run } from "../../tools.js";
import type { Container } from "../container.js";
import type { TerminalSession } from "../terminal-session.js";
import { Machines } from "./machines.js";

const PROGRAMS = ["debootstrap", "systemd-nspawn", "ip", "nft"];
const REPEAT_SECONDS = 600;

export class ProductionMesh {
  readonly machines: Machines;
  /** The shell variables that the pages ask their readers to set. */
  readonly variables: Record<string, string> = {};
  /** The latest command of each machine. */
  readonly #sessions = new Map<string, TerminalSession>();

  private constructor(machines: Machines) {
    this.machines = machines;
  }

  /** Creates the network, which has no machine yet. */
  static async create(...network: Parameters<typeof Machines.create>): Promise<ProductionMesh> {
    const { code, stdout } = await run("which", PROGRAMS);
    expect(code, `some of ${PROGRAMS.join(", ")} are missing: ${stdout}`).to.equal(0);
    expect(process.getuid?.(), "a container needs root").to.equal(0);
    return new ProductionMesh(await Machines.create(...network));
  }

  on(name: string): Container {
    return this.machines.get(name);
  }

  /** @param path absolute, or relative to root's home folder */
  pathOn(name: string, path: string): string {
    return join(this.on(name).root, path.startsWith("/") ? "" : "root", path);
  }

  read(name: string, path: string): string {
    return readFileSync(this.pathOn(name, path), "utf8");
  }

  /** Copies a file to other machines, by default under the same path. */
  carry(path: string, from: string, to: readonly string[], newPath = path): void {
    for (const name of to) if (name !== from) copyFileSync(this.pathOn(from, path), this.pathOn(name, newPath));
  }

  /** Puts the private key of the backups into root's home folder. */
  bringBackupKey(name: string): void {
    writeFileSync(this.pathOn(name, "backup.key"), `${IDENTITY}\n`, { mode: 0o600 });
  }

  start(name: string, line: string): TerminalSession {
    const session = this.on(name).atTerminal(line, this.variables);
    this.#sessions.set(name, session);
    return session;
  }

  /** Types a page's command on these machines, and checks the results that the page shows. @returns their screens */
  follow({ text, prints, exitCode, isRepeated }: Step, names: readonly string[]): Promise<string[]> {
    const once = async (name: string): Promise<string> => {
      const screen = await this.start(name, text).endsWith(exitCode);
      for (const pattern of prints) expect(screen, `${name}: ${text}`).to.match(pattern);
      return screen;
    };
    return Promise.all(
      names.map((name) => (isRepeated ? eventually(text, () => once(name), REPEAT_SECONDS) : once(name))),
    );
  }

  /** Prints the terminals and the journals if the test has failed. */
  async report(test: Mocha.Test | undefined): Promise<void> {
    const latest = [...this.#sessions];
    this.#sessions.clear();
    if (test?.state !== "failed") return;
    for (const [name, { screen }] of latest) console.log(`--- terminal of ${name}\n${screen}`);
    for (const [name, machine] of this.machines.all) {
      const { stdout } = await machine.attempt("journalctl -n 25 --no-hostname -u 'swarmkeep-*' | cut -c 1-400");
      console.log(`--- journal of ${name}\n${stdout}`);
    }
  }

  async close(): Promise<void> {
    await this.machines.close();
    await removeScratchFolders();
  }
}
