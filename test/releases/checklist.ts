/** The changes that the upgrade checklist announces for the coming version. */
import { readFileSync } from "node:fs";

import { packageVersion } from "../../src/base/runtime/version.js";

const SECTIONS = readFileSync(new URL("../../docs/upgrades/checklist.md", import.meta.url), "utf8").split(/^## /m);
const CHANGES = SECTIONS.find((section) => section.startsWith(`Changed behaviour in ${packageVersion()}\n`)) ?? "";
/** The items of its lists. A table also names what stays. */
const STEPS = CHANGES.match(/^- .*(?:\n +\S.*)*/gm) ?? [];

/** Whether one step has all these names, each in backticks. */
export function checklistNames(names: readonly string[]): boolean {
  return STEPS.some((step) => names.every((name) => step.replace(/\s+/g, " ").includes(`\`${name}\``)));
}
