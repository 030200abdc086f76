/** Recognises unmarked subkeys, which Swarmkeep created before 0.3.0, while a client's folder is restored. */
import { hasTermsOf, roleOf } from "../../core/subkeys.js";
import type { Label } from "./labels.js";
import type { Survey } from "./survey.js";
import { slotsOfName } from "../whole-key/names.js";
import { LAST_OLDER_NUMBER } from "../whole-key/unmarked-versions.js";

/**
 * Whether a key is a legacy subkey of a known key, judged by name and settings. Only older software created subkeys
 * whose ids do not identify their main key.
 */
export function isPartOfOlderKey(
  { known }: Pick<Survey, "known">,
  { name, record }: Pick<Label, "name" | "record">,
): boolean {
  if (roleOf(record.plan.keyId) !== "unmarked") return false;
  const mains = [...known.values()].filter((main) => roleOf(main.record.plan.keyId) === "unmarked");
  return slotsOfName(name).some(
    (slot) =>
      slot.version <= LAST_OLDER_NUMBER &&
      mains.some((main) => main.name === slot.main && hasTermsOf(record.plan, main.record.plan, slot)),
  );
}
