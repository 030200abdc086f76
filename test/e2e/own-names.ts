/** Own names for the registrar of a scenario, by the commands that operators use. */
import { join } from "node:path";

import { storeApprovals } from "./approvals.js";
import { untilRead } from "./devices.js";
import type { ScenarioMesh } from "./harness.js";
import { succeed } from "./processes.js";

/** Permits up to 8 domains and ranges under both roots, and grants them to the mesh's registrar. */
export async function grantOwnNames(mesh: ScenarioMesh, ...names: readonly string[]): Promise<void> {
  await succeed(["mesh", "names", "permit", `--data=${join(mesh.folder, "operator")}`, ...names]);
  await grantNames(mesh, "--domain", ...names);
}

/** Gives the mesh's registrar a grant with these options of `mesh grant`. */
export async function grantNames(mesh: ScenarioMesh, ...options: readonly string[]): Promise<void> {
  const [operator, statement] = [`--data=${join(mesh.folder, "operator")}`, join(mesh.folder, "names.json")];
  const registrar = `--registrar=${mesh.registrar.address}`;
  await succeed(["mesh", "grant", operator, registrar, `--out=${statement}`, ...options]);
  await storeApprovals(mesh.validators, statement);
  await succeed(["mesh", "grant", operator, `--statement=${statement}`]);
  await untilRead(mesh, await mesh.ledger.endpoint.provider.getBlockNumber());
}
