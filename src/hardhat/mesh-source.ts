/** Finds the files of the mesh that a network's configuration names. */
import { existsSync } from "node:fs";
import { join } from "node:path";

import type { NetworkConnection } from "hardhat/types/network";

import { lockHolder } from "../base/runtime/lock.js";
import { type MeshFile, readMeshFile } from "../base/runtime/mesh-file.js";
import { SwarmkeepError } from "../base/statements/errors.js";
import { awaitReady } from "../local/ready-file.js";
import { OWN_MESH, chosen, readContext } from "../terminal/contexts.js";
import { NETWORK } from "./config.js";

export type NamedNetwork = Pick<NetworkConnection<string>, "networkName" | "networkConfig">;

export interface MeshSource {
  /** Path of the mesh file. */
  readonly file: string;
  /** Set if the mesh runs on this machine: its data folder, and the command that starts it. */
  readonly local?: { readonly folder: string; readonly command: string };
}

/** Networks that reach the node of `hardhat swarm` without a setting. */
const LOCAL_NETWORKS = new Set([NETWORK, "localhost"]);

function localSource(folder: string, command: string): MeshSource {
  return { file: join(folder, "operator", "mesh.json"), local: { folder, command } };
}

/**
 * @param swarmFolder the data folder of `hardhat swarm`
 * @returns undefined if the network names no mesh
 * @throws SwarmkeepError those of contexts
 */
export async function sourceOf(
  { networkName, networkConfig: { swarmkeep: setting } }: NamedNetwork,
  swarmFolder: string,
): Promise<MeshSource | undefined> {
  if (setting === undefined) {
    return LOCAL_NETWORKS.has(networkName) ? localSource(swarmFolder, "npx hardhat swarm") : undefined;
  }
  if (setting.mesh !== undefined) return { file: setting.mesh };
  const context = chosen(await readContext(setting.context));
  const folder = context.folders?.[OWN_MESH];
  if (folder !== undefined) return localSource(folder, `swarmkeep up --context ${context.name}`);
  return { file: context.mesh ?? join(context.folderOf("operator"), "mesh.json") };
}

/**
 * Reads the mesh file. Waits for a local mesh that is starting, since its folder may still have the previous mesh's file.
 * @throws SwarmkeepError `mesh-not-running`, and those of mesh files
 */
export async function readSource({ file, local }: MeshSource): Promise<MeshFile> {
  if (local === undefined) return readMeshFile(file);
  const { folder, command } = local;
  if (existsSync(folder) && (await lockHolder(folder)) !== undefined) await awaitReady(folder);
  if (existsSync(file)) return readMeshFile(file);
  throw new SwarmkeepError(`no local mesh is running in ${folder}`, {
    kind: "environment",
    code: "mesh-not-running",
    advice: `Start \`${command}\` in another terminal, and leave it running.`,
    details: { folder },
  });
}
