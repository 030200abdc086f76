/** Keeps the decisions about shards that were made after a backup, and lists those that have to be repeated. */
import { join } from "node:path";

import { equalBytes } from "../../base/crypto/bytes.js";
import { readMeshFile } from "../../base/runtime/mesh-file.js";
import { shellWord } from "../../base/statements/shell.js";
import { type CarriedShards, carryShards } from "../../shards/client/registrar/replaced-folder.js";
import { ownerKeyText } from "../../shards/keys/owner-public-key.js";
import { carryApprovedMasters } from "../../shards/node/approved-masters.js";
import { accountOf } from "../mesh/next.js";
import type { Manifest } from "./archive.js";
import { rolesWithin } from "./nested.js";
import { isWholeMesh } from "./roles.js";

/**
 * @param folder the replaced folder, whose path the restored one takes
 * @returns lines for the user
 */
export async function keepLaterShards(folder: string, draft: string, manifest: Manifest): Promise<string[]> {
  const isWhole = isWholeMesh(manifest.role);
  const [approvals, steps] = [new Set<string>(), [] as string[]];
  for (const [inner, role] of await rolesWithin(draft)) {
    const [replaced, restored] = [join(folder, inner), join(draft, inner)];
    if (role === "validator" && !(await isOtherValidator(replaced, restored))) {
      const carried = await carryApprovedMasters(
        join(replaced, "approvals"),
        join(restored, "approvals"),
        manifest.createdAt,
      );
      for (const [fleetId, code] of carried) approvals.add(`kept: the later approval of ${code} for fleet ${fleetId}`);
    }
    if (role === "registrar" && !(await isOfOtherMesh(replaced, restored))) {
      const passphrase = isWhole ? ` --passphrase-file ${shellWord(join(folder, "passphrase"))}` : "";
      const carried = await carryShards(join(replaced, "shards"), join(restored, "shards"), isWhole);
      steps.push(...linesOf(carried, `--data ${shellWord(replaced)}${passphrase}`));
    }
  }
  return [...approvals, ...steps];
}

// A damaged file does not count as a difference, since damage is the usual reason for a restore.
async function isOtherValidator(...paths: readonly string[]): Promise<boolean> {
  const [one, other] = await Promise.all(paths.map((path) => accountOf(path).catch(() => undefined)));
  return one !== undefined && other !== undefined && one !== other;
}

async function isOfOtherMesh(...paths: readonly string[]): Promise<boolean> {
  const [one, other] = await Promise.all(
    paths.map((path) => readMeshFile(join(path, "mesh.json")).catch(() => undefined)),
  );
  return one !== undefined && other !== undefined && !equalBytes(one.meshId, other.meshId);
}

/** @param place the options that name the registrar's folder */
function linesOf(carried: CarriedShards, place: string): string[] {
  const { orders, generated, unread, isMasterReplaced, lacksWithdrawals } = carried;
  const lines = [
    ...orders.map(
      ({ order }) => `kept: the later joint shards of fleet ${order.fleetId}, for ${ownerKeyText(order.owner)}`,
    ),
    ...unread.map(
      (fleetId) =>
        `The replaced folder's files for the shards of fleet ${fleetId} are damaged. If its owner has changed since the backup, run \`swarmkeep shards generate --joint --fleet ${fleetId} --owner KEY\`.`,
    ),
  ];
  if (lacksWithdrawals) {
    lines.push(
      "The replaced folder has no record of invalidations. Repeat any since the backup with `swarmkeep shards invalidate --fleet NUMBER --version NUMBER`.",
    );
  }
  if (isMasterReplaced) {
    return [
      ...lines,
      "The backup has a master for shards that was replaced since. Once the mesh runs, replace it again, and follow the printed steps:",
      `  swarmkeep shards replace-master ${place}`,
    ];
  }
  for (const { fleetId, hasEarlier } of generated) {
    lines.push(`Fleet ${fleetId} has lost its newest shards, and gets no keys until you run, once the mesh runs:`);
    // The backup may have a delegated key that was withdrawn since, so `shards generate` asks for a new one.
    if (hasEarlier)
      lines.push(`  swarmkeep shards delegate --fleet ${fleetId} --replace --out fleet-${fleetId}.key ${place}`);
    lines.push(`  swarmkeep shards generate --no-joint --fleet ${fleetId} ${place}`);
  }
  return lines;
}
