// Generates `src/ledger/error-notices.ts` from the NatSpec notices of the contracts' custom errors.
import { format, resolveConfig } from "prettier";

import { deployedTexts } from "./contract-sources.mjs";

export const NOTICES = "src/ledger/error-notices.ts";

/** Returns the text of the module. */
export async function errorNotices() {
  const notices = new Map();
  for (const [, comment, name] of deployedTexts().flatMap((text) => [
    ...text.matchAll(/((?:^ *\/\/\/.*\n)+) *error (\w+)\(/gm),
  ])) {
    const lines = comment.split("\n").map((line) => line.trim().replace(/^\/\/\/ ?/, ""));
    const notice = lines.join(" ").replace(/^@notice /, "");
    notices.set(name, (notices.get(name) ?? new Set()).add(notice.trim()));
  }
  const sorted = [...notices].toSorted(([a], [b]) => (a < b ? -1 : 1)).map(([name, texts]) => [name, [...texts]]);
  const text = `/**
 * Notices of the contracts' custom errors, with arguments in backticks: several if contracts have different errors of
 * one name. Generated from the NatSpec of \`contracts\` by \`npm run contracts\`: change the comment there.
 */
export const ERROR_NOTICES: Readonly<Record<string, readonly string[]>> = ${JSON.stringify(Object.fromEntries(sorted))};`;
  return format(text, { ...(await resolveConfig(NOTICES)), filepath: NOTICES });
}
