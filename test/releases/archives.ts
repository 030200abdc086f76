/** The released versions, and the archives of the data folders that they stored (README.md). */
import { fileURLToPath } from "node:url";

import { expect } from "chai";

import { scratchFolder } from "../base/runtime/scratch.js";
import { run } from "../tools.js";

/** The minute by which each version's meshes had stopped. */
export const STORED_AT = {
  "0.1.0": "2026-12-18T15:50Z",
  "0.2.0": "2026-12-26T02:57Z",
  "0.3.0": "2026-12-28T07:30Z",
  "0.4.0": "2026-12-29T17:28Z",
  "0.5.0": "2027-01-02T10:12Z",
  "0.6.0": "2027-01-04T14:37Z",
  "0.7.0": "2027-01-09T14:34Z",
} as const;

export type Version = keyof typeof STORED_AT;
export const VERSIONS = Object.keys(STORED_AT) as readonly Version[];

export const archiveOf = (version: Version): string =>
  fileURLToPath(new URL(`meshes-${version}.tar.xz`, import.meta.url));

/** Returns a scratch folder with the named members of a version's archive, by default with all. */
export async function unpacked(version: Version, ...members: readonly string[]): Promise<string> {
  const folder = await scratchFolder();
  const { code, stderr } = await run("tar", ["-xJf", archiveOf(version), "-C", folder, ...members], "", 300);
  expect(code, stderr).to.equal(0);
  return folder;
}
