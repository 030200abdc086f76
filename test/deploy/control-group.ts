/** A control group for one container on a machine without systemd. Containers that shared one would end each other's units. */
import { randomBytes } from "node:crypto";
import { existsSync, mkdirSync, readFileSync } from "node:fs";
import { join } from "node:path";

import { run } from "../tools.js";

const MOUNT = "/sys/fs/cgroup";

/** Returns this process's folders in the hierarchies by which systemd tracks processes. */
function ownFolders(): string[] {
  const own = readFileSync("/proc/self/cgroup", "utf8");
  const [unified = "/", named = "/"] = [/^0::(.*)$/m, /^\d+:name=systemd:(.*)$/m].map((line) => line.exec(own)?.[1]);
  if (existsSync(join(MOUNT, "cgroup.controllers"))) return [join(MOUNT, unified)];
  return [join(MOUNT, "unified", unified), join(MOUNT, "systemd", named)].filter((folder) => existsSync(folder));
}

export class ControlGroup {
  readonly #folders: readonly string[];

  constructor() {
    const name = `swarmkeep-test-${randomBytes(6).toString("hex")}`;
    this.#folders = ownFolders().map((folder) => join(folder, name));
    for (const folder of this.#folders) mkdirSync(folder);
  }

  /** Returns a command that becomes the given one, in this group. */
  enclose(command: readonly string[]): string[] {
    const script = 'while [ "$1" != -- ]; do echo $$ > "$1/cgroup.procs"; shift; done; shift; exec "$@"';
    return ["sh", "-ec", script, "sh", ...this.#folders, "--", ...command];
  }

  /** Removes the group with its subgroups, once they have no processes. */
  async remove(): Promise<void> {
    for (const folder of this.#folders) await run("find", [folder, "-type", "d", "-delete"]);
  }
}
