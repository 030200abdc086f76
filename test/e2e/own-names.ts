/** Own names for the registrar of a scenario, by the commands that operators use. */
import { readFile } from "node:fs/promises";
import { join } from "node:path";

import { makeFolder } from "../../src/base/runtime/atomic-file.js";
import { parseProposal } from "../../src/committee/client/proposals/kinds.js";
import { proposedDigest } from "../../src/committee/client/proposals/proposal-kind.js";
import { approve } from "../../src/committee/node/signing/approvals.js";
import { untilRead } from "./devices.js";
import type { ScenarioMesh } from "./harness.js";
import { succeed } from "./processes.js";

/** Permits up to 8 domains and ranges under both roots, and grants them to the mesh's registrar. */
export async function grantOwnNames(mesh: ScenarioMesh, ...names: readonly string[]): Promise<void> {
  const [operator, statement] = [`--data=${join(mesh.folder, "operator")}`, join(mesh.folder, "names.json")];
  await succeed(["mesh", "names", "permit", operator, ...names]);
  const registrar = `--registrar=${mesh.registrar.address}`;
  await succeed(["mesh", "grant", operator, registrar, `--out=${statement}`, "--domain", ...names]);
  const proposed = parseProposal(await readFile(statement, "utf8"));
  for (const { place } of mesh.validators) {
    await makeFolder(join(place.folder, "approvals"));
    await approve(join(place.folder, "approvals"), proposedDigest(proposed), proposed.request);
  }
  await succeed(["mesh", "grant", operator, `--statement=${statement}`]);
  await untilRead(mesh, await mesh.ledger.endpoint.provider.getBlockNumber());
}
