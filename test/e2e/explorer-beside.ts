/** An explorer in this process, beside a scenario whose data its pages are compared with. */
import { expect } from "chai";

import { companionsOf, readMeshFile } from "../../src/base/runtime/mesh-file.js";
import { startExplorer } from "../../src/explorer/explorer.js";
import { swarmkeepInProcess } from "../cli/in-process.js";
import { eventually } from "./waiting.js";

/** Returns the data of a page. */
export type Read = <T>(path: string) => Promise<T>;

/** Repeats commands and their comparison: a validator may answer too late for a command, or a fact change after it. */
export async function repeated(compare: () => Promise<void>): Promise<void> {
  await eventually("pages and commands agree", () => compare().then(() => true), 240);
}

/**
 * Indexes a mesh from its first block, and repeats a comparison until it passes.
 * @param metrics addresses of validators' metrics, which also serve the records of attestation
 */
export async function expectPages(
  meshFile: string,
  compare: (read: Read) => Promise<void>,
  metrics: readonly string[] = [],
): Promise<void> {
  const mesh = await readMeshFile(meshFile);
  const { rpc, anchor, chainId, deployedBlock: firstBlock } = mesh;
  const target = { rpc: rpc[0] as string, anchor, chainId, firstBlock, ...companionsOf(mesh) };
  const explorer = await startExplorer({ ...target, metrics, port: 0 });
  const read: Read = async <T>(path: string) => {
    const response = await fetch(`${explorer.url}/api${path}`);
    if (!response.ok) throw new Error(`${path}: ${await response.text()}`);
    return (await response.json()) as T;
  };
  try {
    await eventually("the explorer is up to date", async () => explorer.status().phase === "live" || undefined, 240);
    await repeated(() => compare(read));
  } finally {
    await explorer.close();
  }
}

/** Runs a command that needs only the mesh file, and returns its JSON. */
export async function toldBy<T>(meshFile: string, ...words: readonly string[]): Promise<T> {
  const { code, stdout, stderr } = await swarmkeepInProcess([...words, "--mesh", meshFile, "--json"]);
  expect(code, stderr).to.equal(0);
  return JSON.parse(stdout) as T;
}
