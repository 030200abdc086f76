/** Reads the profile that a command names. */
import { existsSync } from "node:fs";

import { readLimited } from "../../base/runtime/atomic-file.js";
import { SwarmkeepError } from "../../base/runtime/errors.js";
import { parseJsonObject } from "../../base/statements/json.js";
import { decodeText, quotedText, visibleText } from "../../base/statements/text.js";
import { PROFILES, badProfile, isProfileName } from "../../ca/core/profiles/profile.js";
import { type ProfileChoice, profileOf } from "../../fleet/profiles/choice.js";

const NAMES = Object.keys(PROFILES).join(", ");
export const PROFILE = `${NAMES}, or a JSON file`;
/** Leaves room for comments, also in UTF-16. */
const MAXIMUM_FILE_BYTES = 65_536;

/** A built-in name wins over a file, which can be written as `./client`. @throws SwarmkeepError `bad-profile`, file errors */
export async function profileNamed(text: string): Promise<ProfileChoice> {
  if (isProfileName(text)) return text;
  if (!existsSync(text)) throw badProfile(quotedText(text), `is neither a file nor one of ${NAMES}`);
  const content = decodeText(await readLimited(text, MAXIMUM_FILE_BYTES));
  try {
    if (content.includes("\ufffd")) throw badProfile("its text", "is neither UTF-8 nor UTF-16");
    if (/\{\{/.test(content)) throw badProfile("its text", "has {{ like a template, but a profile is plain JSON");
    const { fields } = parseJsonObject(content, (problem) => badProfile("its JSON", `is not valid: ${problem}`));
    // Only checks the fields, since the spelling of their constants depends on the fleet's signed profile.
    profileOf(fields);
    return fields;
  } catch (cause) {
    if (!(cause instanceof SwarmkeepError)) throw cause;
    const { kind, code, advice, details, message } = cause;
    throw new SwarmkeepError(`${visibleText(text)}: ${message}`, {
      kind,
      code,
      advice,
      details: { ...details, path: text },
    });
  }
}
