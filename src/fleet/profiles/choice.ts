/** A user's choice of a profile: the name of a built-in one, or the fields of a profile file. */
import { isJsonObject } from "../../base/statements/json.js";
import { quotedText } from "../../base/statements/text.js";
import {
  type CertificateProfile,
  PROFILES,
  type ProfileName,
  type ProfileText,
  badProfile,
  isProfileName,
  readProfile,
} from "../../ca/core/profiles/profile.js";
import { cleanCell } from "../inventory/list-source.js";

/** The name of a built-in profile, or the content of a profile file. */
export type ProfileChoice = ProfileName | Partial<CertificateProfile>;

const constantsOf = (text: ProfileText): string[] => ("value" in text ? [text.value] : [text.prefix ?? ""]);

/**
 * Normalises the constants of a profile as cells are. A prefix keeps the space that separates it from its cell. Fields of
 * a wrong type are left to `readProfile`.
 * @internal
 * @param kept constants that stay as they are
 */
export function withCleanConstants<Fields extends Partial<CertificateProfile>>(
  fields: Fields,
  kept: ReadonlySet<string> = new Set(),
): Fields {
  function cleanText(text: unknown): unknown {
    if (!isJsonObject(text)) return text;
    const { value, prefix } = text;
    return {
      ...text,
      ...(typeof value === "string" && !kept.has(value) && { value: cleanCell(value) }),
      ...(typeof prefix === "string" && !kept.has(prefix) && { prefix: prefix.trimStart().normalize("NFC") }),
    };
  }
  if (!isJsonObject(fields)) return fields;
  const cleaned = (list: unknown): unknown => (Array.isArray(list) ? list.map(cleanText) : list);
  return { ...fields, subject: cleaned(fields.subject), uris: cleaned(fields.uris) };
}

/**
 * @internal
 * @param signed the fleet's profile, whose constants keep their spelling if the choice repeats them
 * @throws SwarmkeepError `bad-profile`
 */
export function profileOf(choice: ProfileChoice, signed?: CertificateProfile): CertificateProfile {
  if (typeof choice !== "string") {
    const spellings = new Set(signed?.subject.flatMap(constantsOf));
    return readProfile(withCleanConstants(choice, spellings));
  }
  if (isProfileName(choice)) return PROFILES[choice];
  throw badProfile("its name", `is ${quotedText(choice)}, which is none of ${Object.keys(PROFILES).join(", ")}`);
}
