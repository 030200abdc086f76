/**
 * Remembers which custodians of a key the others have replaced, in `replaced/<key id>`. The newest record does not show
 * this, and any operation may be the first to follow a repair.
 */
import { dirname, join } from "node:path";

import { bytesToHex } from "@noble/hashes/utils.js";

import * as v from "../../base/encoding/schema.js";
import { makeFolder, readIfPresent, writeAtomically } from "../../base/runtime/atomic-file.js";
import { MAXIMUM_COMMITTEE } from "../../base/statements/quorum.js";
import { positionOf } from "../core/plan.js";
import type { KeyRecord } from "../core/record.js";
import type { KeyFolder } from "./key-folder.js";
import { custodianText } from "../core/mandate.js";

export interface Replacement {
  /** The replaced custodian and its successor, as `pin@host:port`. */
  readonly custodian: string;
  readonly by: string;
  /** The first version without that custodian that this client has seen. */
  readonly version: number;
}

const REPLACEMENTS = v.list(v.object({ custodian: v.string(), by: v.string(), version: v.count }), MAXIMUM_COMMITTEE);

function pathOf(folder: Pick<KeyFolder, "path">, { plan }: KeyRecord): string {
  return join(folder.path, "replaced", bytesToHex(plan.keyId));
}

/**
 * Returns the known replacements, the newest last. A damaged file counts as empty, since nothing depends on it.
 * @param versions versions of one key that follow each other under its mandate, whose replacements are added
 */
export async function replacementsOf(
  folder: Pick<KeyFolder, "path">,
  versions: readonly [KeyRecord, ...KeyRecord[]],
): Promise<readonly Replacement[]> {
  const stored = v.tryJson(REPLACEMENTS, await readIfPresent(pathOf(folder, versions[0]))) ?? [];
  const added = replacementsIn(versions);
  const isRepeated = (one: Replacement): boolean => added.some(({ custodian }) => custodian === one.custodian);
  return [...stored.filter((one) => !isRepeated(one)), ...added].slice(-MAXIMUM_COMMITTEE);
}

/** Stores the result of `replacementsOf`. The caller must hold the folder's lock. */
export async function noteReplacements(
  folder: Pick<KeyFolder, "path">,
  versions: readonly [KeyRecord, ...KeyRecord[]],
): Promise<void> {
  if (replacementsIn(versions).length === 0) return;
  const path = pathOf(folder, versions[0]);
  await makeFolder(dirname(path));
  await writeAtomically(path, `${JSON.stringify(await replacementsOf(folder, versions))}\n`);
}

/** Under a mandate, a standby custodian takes the position of the one that it replaces. */
function replacementsIn(versions: readonly KeyRecord[]): Replacement[] {
  return versions.slice(1).flatMap(({ plan }, i) =>
    (versions[i] as KeyRecord).plan.custodians.flatMap((former, position) => {
      const by = plan.custodians[position];
      if (by === undefined || positionOf(plan, former.pin) !== undefined) return [];
      return { custodian: custodianText(former), by: custodianText(by), version: plan.version };
    }),
  );
}
