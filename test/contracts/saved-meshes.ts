/**
 * Meshes that are deployed once in a process, and restored from a snapshot for each further test. A call ends the use
 * of the mesh that the previous call with the same arguments returned.
 */
import { seeded } from "../base/crypto/ceremony-fixture.js";
import { type CeremonyMesh, deployMesh } from "./ceremony-fixture.js";
import { deployInOffice } from "./rotation-fixture.js";

/** Records the state of the chain and of the members, and returns a function that restores it. */
async function save(mesh: CeremonyMesh): Promise<() => Promise<CeremonyMesh>> {
  const snapshot = await mesh.chain.networkHelpers.takeSnapshot();
  const { quorum, incumbents, seated, id, attempt } = mesh;
  const secrets = new Map(mesh.members.map((member) => [member, member.secret]));
  const dealings = new Map(mesh.dealings);
  return async () => {
    await snapshot.restore();
    Object.assign(mesh, { quorum, incumbents, seated: [...seated], id, attempt });
    mesh.members.splice(0, Infinity, ...secrets.keys());
    for (const [member, secret] of secrets) member.secret = secret;
    mesh.dealings.clear();
    for (const [seat, dealing] of dealings) mesh.dealings.set(seat, dealing);
    mesh.useRandomness(seeded("ceremony, restored"));
    return mesh;
  };
}

function saving(deploy: (seats: number, members: number) => Promise<CeremonyMesh>) {
  const saved = new Map<string, () => Promise<CeremonyMesh>>();
  return async (seats: number, members = seats): Promise<CeremonyMesh> => {
    const key = `${seats} of ${members}`;
    const restore = saved.get(key) ?? (await save(await deploy(seats, members)));
    saved.set(key, restore);
    return restore();
  };
}

/** As {@link deployMesh}, with all members registered. */
export const savedMesh = saving(deployMesh);
/** As {@link deployInOffice}. */
export const savedInOffice = saving(deployInOffice);
