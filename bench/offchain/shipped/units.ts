/** Runs the programs of deploy/systemd with their units' own arguments and variables, in a benchmark's folders. */
import { readFileSync } from "node:fs";

import { type DaemonProcess, startDaemon } from "../../../src/local/daemon-process.js";
import type { LocalMesh } from "../../../src/local/local-mesh.js";

export interface Invocation {
  /** Arguments after `swarmkeep`. */
  readonly words: readonly string[];
  readonly environment: Readonly<Record<string, string>>;
}

export interface Places {
  /** The data folder. */
  readonly data: string;
  /** Replaces the unit's fixed port. */
  readonly listen?: string;
}

/** Returns what the unit of a role runs. Only paths and ports are replaced. */
export function unitOf({ workspace }: LocalMesh, role: string, { data, listen }: Places): Invocation {
  const path = `deploy/systemd/swarmkeep-${role}.service`;
  const unit = readFileSync(path, "utf8").replaceAll("\\\n", " ");
  const given = /^ExecStart=.*? swarmkeep (.+)$/m.exec(unit)?.[1]?.trim().split(/ +/) ?? [];
  const replaced: Readonly<Record<string, string | undefined>> = {
    "--data": data,
    "--listen": listen,
    "--mesh": workspace.folder.file("operator", "mesh.json"),
  };
  const words = given.map((word, i) => replaced[given[i - 1] ?? ""] ?? word);
  if (words.length === 0 || words.some((word) => /[$'"]/.test(word)))
    throw new RangeError(`the benchmark cannot read the ExecStart of ${path}`);
  const variables = [...unit.matchAll(/^Environment=(?!SWARMKEEP_PASSPHRASE)(\w+)=(.*)$/gm)];
  const environment: Record<string, string> = { SWARMKEEP_PASSPHRASE_FILE: workspace.passphraseFile };
  for (const [, name = "", value = ""] of variables) environment[name] = value;
  return { words, environment };
}

/** Starts a program that reports when it is ready. */
export function startReporting(
  { running }: LocalMesh,
  name: string,
  { words, environment }: Invocation,
  logFile: string,
): Promise<DaemonProcess> {
  const own = process.env;
  // The child is spawned before `startDaemon` first waits.
  process.env = { ...own, ...environment };
  try {
    return startDaemon({ name, words, logFile, endCode: "unit-ended", signal: running.stop.signal });
  } finally {
    process.env = own;
  }
}
