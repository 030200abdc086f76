/**
 * The X.509 form that members could not sign, because the root had not certified the group keys. The device keeps its
 * previous one, and renews once a bundle shows that certification.
 */
import { rm } from "node:fs/promises";

import * as v from "../../base/encoding/schema.js";
import { readIfPresent, writeAtomically } from "../../base/runtime/atomic-file.js";
import { SwarmkeepError } from "../../base/runtime/errors.js";
import { newestFactsIn } from "../../ca/core/bundle.js";
import type { DeviceStore } from "../store.js";

const FILE = "x509-postponed.json";
const MAXIMUM_BYTES = 65_536;
const POSTPONED = v.object({ names: v.list(v.string(), 256) });

export interface PostponedX509 {
  /** The additional names of the request. */
  readonly names: readonly string[];
}

/** Returns the newest generation of group keys that the root has certified, according to the stored bundle. */
export async function certifiedGeneration(store: DeviceStore): Promise<number> {
  const bundle = await store.bundle();
  return bundle === undefined ? 0 : newestFactsIn(bundle).generation;
}

export async function postponedX509({ folder }: DeviceStore): Promise<PostponedX509 | undefined> {
  const path = folder.file(FILE);
  try {
    const content = await readIfPresent(path, MAXIMUM_BYTES);
    return content && v.readJson(POSTPONED, content, v.damagedFile(path));
  } catch (error) {
    // The next renewal replaces a damaged file.
    if (error instanceof SwarmkeepError) return { names: [] };
    throw error;
  }
}

/** @param postponed undefined removes the record */
export function savePostponedX509({ folder }: DeviceStore, postponed: PostponedX509 | undefined): Promise<void> {
  const path = folder.file(FILE);
  return postponed === undefined ? rm(path, { force: true }) : writeAtomically(path, `${JSON.stringify(postponed)}\n`);
}

/** Whether a renewal under the keys of `generation` would now give the postponed form. */
export async function isX509Due(store: DeviceStore, generation: number): Promise<boolean> {
  return (await postponedX509(store)) !== undefined && (await certifiedGeneration(store)) === generation;
}
