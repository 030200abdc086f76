/** Own names for the registrar of a scenario, by the commands that operators use. */
import { join } from "node:path";

import { storeApprovals } from "./approvals.js";
import { untilRead } from "./devices.js";
import type { ScenarioMesh } from "./harness.js";
import { succeed } from "./processes.js";

/** Permits up to 8 domains and ranges under both roots, and grants them to the mesh's registrar. */
export async function grantOwnNames(mesh: ScenarioMesh, ...names: readonly string[]): Promise<void> {
  const [operator, statement] = [`--data=${join(mesh.folder, "operator")}`, join(mesh.folder, "names.json")];
  await succeed(["mesh", "names", "permit", operator, ...names]);
  const registrar = `--registrar=${mesh.registrar.address}`;
  await succeed(["mesh", "grant", operator, registrar, `--out=${statement}`, "--domain", ...names]);
  await storeApprovals(mesh.validators, statement);
  await succeed(["mesh", "grant", operator, `--statement=${statement}`]);
  await untilRead(mesh, await mesh.ledger.endpoint.provider.getBlockNumber());
}
