/** Runs the Ignition module of a mesh with the contracts of `deploy/compiled`. */
import { readFile } from "node:fs/promises";

import type { Artifact, DeploymentResult } from "@nomicfoundation/ignition-core";

import * as v from "../../base/encoding/schema.js";
import { CONTRACT_NAMES, type MeshAddresses } from "../../ledger/contracts.js";
import { PACKAGE_FOLDER } from "../../base/runtime/package-folder.js";
import { deploy, module } from "./ignition.js";

/** Number of transactions that the module sends. */
export const CREATIONS: number = [...module.futures].filter(({ type }) => type.endsWith("_DEPLOYMENT")).length;

type EngineOptions = Omit<Parameters<typeof deploy>[0], "artifactResolver" | "ignitionModule">;

/**
 * Deploys the module, and returns the contracts' addresses.
 * @throws Error with the engine's reason for each contract that was not deployed
 */
export async function runMeshModule(options: EngineOptions): Promise<MeshAddresses> {
  const artifactResolver = { loadArtifact, getBuildInfo: () => Promise.resolve(undefined) };
  const result = await deploy({ ...options, artifactResolver, ignitionModule: module });
  if (!("contracts" in result)) throw new Error(problemsOf(result));
  const addresses = CONTRACT_NAMES.map((name) => [name, result.contracts[module.results[name].id]?.address]);
  return Object.fromEntries(addresses) as MeshAddresses;
}

const COMPILED = v.object({
  ...v.each(["contractName", "sourceName", "bytecode"], v.string()),
  abi: v.array(v.unknown()),
  linkReferences: v.record(v.record(v.array(v.object({ length: v.count, start: v.count })))),
});

/** Reads an artifact in the repository's format; the engine uses no other fields. */
async function loadArtifact(name: string): Promise<Artifact> {
  const folder = new URL("deploy/compiled/", PACKAGE_FOLDER);
  const compiled = v.readJson(
    COMPILED,
    await readFile(new URL(`${name}.json`, folder)),
    v.unexpected(`deploy/compiled/${name}.json`),
  );
  return { ...compiled, _format: "hh3-artifact-1", deployedBytecode: "0x", deployedLinkReferences: {} };
}

/** Returns the engine's error for each contract that was not deployed. */
function problemsOf(result: Exclude<DeploymentResult, { readonly contracts: unknown }>): string {
  if ("errors" in result) return Object.values(result.errors).flat().join("; ");
  const failed = result.failed.map(({ futureId, error }) => `${futureId}: ${error}`);
  return [...failed, ...result.timedOut.map(({ futureId }) => `${futureId} timed out`)].join("; ");
}
