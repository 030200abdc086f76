/**
 * Stores the newest generation of group keys that a verifier has seen, so that replaced keys are not accepted again
 * from an older bundle.
 */
import { Refusal } from "../../base/encoding/refusal.js";
import { SwarmkeepError } from "../../base/runtime/errors.js";
import { HighMark } from "../../base/runtime/high-mark.js";

/**
 * Records the newest generation of a verified bundle.
 * @throws Refusal `generation-old` if a later one was seen; SwarmkeepError `generation-file-damaged`, and those of
 * files
 */
export async function keepGeneration(path: string, generation: number): Promise<void> {
  const mark = await HighMark.open(path, (cause) => damaged(path, cause));
  if (generation < mark.value) {
    throw new Refusal(
      "generation-old",
      `the bundle ends at generation ${generation}, but generation ${mark.value} was seen before`,
    );
  }
  await mark.raise(generation);
}

function damaged(path: string, cause: unknown): SwarmkeepError {
  return new SwarmkeepError(`${path} does not contain a valid generation`, {
    kind: "environment",
    code: "generation-file-damaged",
    advice: "Restore it from a backup. If that is impossible, remove it and make sure that the next bundle is current.",
    details: { path },
    cause,
  });
}
