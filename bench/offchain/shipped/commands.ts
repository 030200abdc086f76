/** Runs the commands of a local mesh's registrar as processes of their own. */
import { execFile } from "node:child_process";
import { readFile, writeFile } from "node:fs/promises";
import { promisify } from "node:util";

import { MAIN } from "../../../src/local/daemon-process.js";
import type { LocalMesh } from "../../../src/local/local-mesh.js";

const TICK_MILLISECONDS = 10;
const LONGEST_OUTPUT_BYTES = 64 << 20;

export const registrarOf = ({ workspace }: LocalMesh): string => workspace.folder.file("registrar");

/** Processor time of this process's children that have ended, in milliseconds. Linux only. */
async function childrensTime(): Promise<number> {
  const [user, system] = ((await readFile("/proc/self/stat", "utf8")).split(") ")[1] ?? "").split(" ").slice(13, 15);
  return TICK_MILLISECONDS * (Number(user) + Number(system));
}

/** Returns the command's processor time in milliseconds, if no other child has ended meanwhile. */
export async function asRegistrar(local: LocalMesh, words: readonly string[]): Promise<number> {
  const env = { ...process.env, SWARMKEEP_PASSPHRASE_FILE: local.workspace.passphraseFile };
  const before = await childrensTime();
  await promisify(execFile)(process.execPath, [MAIN, ...words, "--data", registrarOf(local)], {
    env,
    maxBuffer: LONGEST_OUTPUT_BYTES,
  });
  return (await childrensTime()) - before;
}

/** Returns the serial numbers of `count` devices, from the position `from` on. */
export const serialNumbers = (prefix: string, from: number, count: number): string[] =>
  Array.from({ length: count }, (_, i) => `${prefix}-${String(from + i).padStart(7, "0")}`);

/** Writes a list of devices, and returns its path. */
export async function listOf({ workspace }: LocalMesh, serials: readonly string[]): Promise<string> {
  const path = workspace.folder.file(`${serials[0]}.csv`);
  await writeFile(path, `Serial number\n${serials.join("\n")}\n`);
  return path;
}

export interface NamedFleet {
  readonly name: string;
  readonly profile: "client" | "server";
}

/** The two fleets of the guide. */
export const PLANT: NamedFleet = { name: "plant", profile: "client" };
export const GATEWAYS: NamedFleet = { name: "gateways", profile: "server" };

export const scopeOf = ({ name }: NamedFleet): string => `grp:devices/${name}`;
const tokenFile = ({ workspace }: LocalMesh, { name }: NamedFleet): string =>
  workspace.folder.file(`${name}-tokens.csv`);

/** Runs the guide's `fleet add`, and returns its processor time. */
export async function addDevices(local: LocalMesh, fleet: NamedFleet, serials: readonly string[]): Promise<number> {
  const terms = ["--profile", fleet.profile, "--scope", scopeOf(fleet)];
  const files = ["--inventory", await listOf(local, serials), "--out", tokenFile(local, fleet)];
  return asRegistrar(local, ["fleet", "add", fleet.name, ...terms, ...files]);
}

export async function tokensOf(local: LocalMesh, fleet: NamedFleet): Promise<string[]> {
  return (await readFile(tokenFile(local, fleet), "utf8")).match(/skjoin1_[\w.]+/g) ?? [];
}

/** Runs the guide's `revoke`, and returns its processor time. */
export const revokeDevices = (local: LocalMesh, names: readonly (string | number)[]): Promise<number> =>
  asRegistrar(local, ["revoke", "--yes", "--device", ...names.map(String)]);
