/** A Hardhat project in a scratch folder, and a node with a test mesh in place of `hardhat swarm`. */
import { mkdirSync, writeFileSync } from "node:fs";
import http from "node:http";
import { dirname, join } from "node:path";
import { mock } from "node:test";

import { createHardhatRuntimeEnvironment } from "hardhat/hre";
import type { HardhatUserConfig } from "hardhat/types/config";
import type { HardhatRuntimeEnvironment } from "hardhat/types/hre";

import plugin from "../../src/api/hardhat.js";
import { deployTestMesh } from "../../src/api/testing.js";
import { fromHex0x } from "../../src/base/encoding/hex.js";
import { type MeshFile, fingerprintOf, writeMeshFile } from "../../src/base/runtime/mesh-file.js";
import { scratchFolder } from "../base/runtime/scratch.js";

/** The plugin comes first, so that it cannot depend on being loaded after the others. */
export async function projectWith(
  config: HardhatUserConfig = {},
  options: { network?: string } = {},
): Promise<HardhatRuntimeEnvironment> {
  const root = await scratchFolder();
  writeFileSync(join(root, "package.json"), JSON.stringify({ name: "project", type: "module" }));
  return createHardhatRuntimeEnvironment({ ...config, plugins: [plugin, ...(config.plugins ?? [])] }, options, root);
}

export interface ServedMesh {
  readonly file: MeshFile;
  close(): Promise<void>;
}

/** Starts a new chain at a port, and deploys a test mesh on it. */
export async function serveMesh(port: number): Promise<ServedMesh> {
  const url = `http://127.0.0.1:${port}`;
  const { network } = await projectWith({ swarmkeep: { port } });
  // After a stall of this process, the server would close a connection that its client has just reused. Hardhat has no
  // setting for that.
  const create = http.createServer;
  const creating = mock.method(http, "createServer", () => create({ keepAliveTimeout: 0 }));
  const server = await network.createServer("default", "127.0.0.1", port).finally(() => creating.mock.restore());
  await server.listen();
  const connection = await network.create("swarm");
  const { anchor, contracts } = await deployTestMesh(connection.provider);
  const meshId = fromHex0x(await contracts.anchor.meshId());
  await connection.close();
  const rootCertificate = Uint8Array.of(0x30, 0x00);
  const root = { rootCertificate, rootFingerprint: fingerprintOf(rootCertificate) };
  const file = { meshId, chainId: 31_337n, anchor, deployedBlock: 0, rpc: [url], ownNode: true, ...root };
  return { file, close: () => server.close() };
}

export async function writeMesh(path: string, file: MeshFile): Promise<void> {
  mkdirSync(dirname(path), { recursive: true });
  await writeMeshFile(path, file);
}

/** Returns the path of the mesh file of `hardhat swarm`. */
export function swarmFileOf({ config }: HardhatRuntimeEnvironment): string {
  return join(config.swarmkeep.folder, "operator", "mesh.json");
}
