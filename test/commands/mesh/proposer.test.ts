import { join } from "node:path";

import { expect } from "chai";

import { openDataFolder } from "../../../src/base/runtime/data-folder.js";
import { type MeshFile, fingerprintOf, writeMeshFile } from "../../../src/base/runtime/mesh-file.js";
import { meshPathOf, payingFolder } from "../../../src/commands/mesh/proposer.js";
import { type CommandContext, contextOf } from "../../../src/terminal/command.js";
import { scratchFolder } from "../../base/runtime/scratch.js";
import { codeOf } from "../../errors.js";

const rootCertificate = new Uint8Array(300).fill(1);
const meshOf = (number: number): MeshFile => ({
  meshId: new Uint8Array(32).fill(number),
  chainId: 31_337n,
  anchor: `0x${"11".repeat(20)}`,
  deployedBlock: 0,
  rpc: ["http://127.0.0.1:9"],
  ownNode: true,
  rootCertificate,
  rootFingerprint: fingerprintOf(rootCertificate),
});
const [OURS, OTHER] = [meshOf(1), meshOf(2)];

/** Returns a machine with the usual folders of the given roles, each with its mesh file if it has one. */
async function machine(folders: Record<string, MeshFile | undefined>): Promise<CommandContext> {
  const home = await scratchFolder();
  for (const [role, mesh] of Object.entries(folders)) {
    const folder = await openDataFolder(join(home, role), role);
    if (mesh !== undefined) await writeMeshFile(folder.file("mesh.json"), mesh);
    await folder.close();
  }
  return { ...contextOf({}), dataFolder: (role) => join(home, role) };
}

describe("the folder of a proposer", () => {
  it("pays with the founder's account, else with the validator's, else with the registrar's", async () => {
    for (const [role, folders] of [
      ["operator", { operator: OURS, validator: undefined, registrar: OURS }],
      ["validator", { validator: undefined, registrar: OURS }],
      ["registrar", { registrar: OURS }],
    ] as const) {
      expect(await payingFolder(await machine(folders), OURS)).to.include({ role });
    }
  });

  it("passes over a founder's folder of another mesh, or of none, unless it is the only one", async () => {
    for (const operator of [OTHER, undefined]) {
      expect(await payingFolder(await machine({ operator, registrar: OURS }), OURS)).to.include({ role: "registrar" });
      expect(await payingFolder(await machine({ operator }), OURS)).to.include({ role: "operator" });
    }
  });

  it("takes the role from the folder of --data, and refuses a role without an account", async () => {
    const { dataFolder } = await machine({ registrar: OURS, explorer: undefined });
    expect(await payingFolder(contextOf({ data: dataFolder("registrar") }), OURS)).to.include({ role: "registrar" });
    expect(await codeOf(payingFolder(contextOf({ data: dataFolder("explorer") }), OURS))).to.equal("no-account");
  });

  it("prefers --mesh to the mesh file of a folder, and asks for it if no folder has one", async () => {
    const context = await machine({ validator: undefined, registrar: OURS });
    expect(await meshPathOf(context, undefined)).to.equal(join(context.dataFolder("registrar"), "mesh.json"));
    expect(await meshPathOf(context, "given.json")).to.equal("given.json");
    expect(await codeOf(meshPathOf(await machine({ validator: undefined }), undefined))).to.equal("no-mesh-file");
  });
});
