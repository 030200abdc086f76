/** Refusals and warnings for a mesh whose contracts are of an older release. */
import { SwarmkeepError } from "../../base/runtime/errors.js";
import { falseNaming } from "../../ledger/false-naming.js";
import { RELEASES } from "../../ledger/release.js";
import type { MeshLedger } from "./ledger.js";

/**
 * Refuses to deploy an add-on (companion) contract while an anchor older than release 4 names an invalid successor. The
 * new contract's constructor would follow that successor.
 * @throws SwarmkeepError `false-successor`
 */
export async function expectNoFalseSuccessor(ledger: MeshLedger): Promise<void> {
  const { anchor, obstacle } = ledger.places.next ?? {};
  if (obstacle === undefined || obstacle.kind === "ended" || RELEASES[await ledger.release()].guardsMoves) return;
  throw new SwarmkeepError(`a new contract could follow the named successor ${anchor}, but ${obstacle.reason}`, {
    kind: "refused",
    code: "false-successor",
    advice: "Withdraw the designation of that successor with `swarmkeep mesh migrate --abandon` first.",
    details: { anchor },
  });
}

/** Returns warning lines if an invalid successor is named, since replacing the group keys does not undo the naming. */
export async function namingNotes({ places, endpoint }: MeshLedger): Promise<string[]> {
  const found = await falseNaming(places, endpoint.provider);
  return found === undefined ? [] : [`Warning: ${found.message}.`, found.advice];
}

/**
 * Checks that the mesh's contract release supports the feature `needed`.
 * @param action completes "contracts cannot" in the error message
 * @param meanwhile a sentence that describes the alternative on older contracts
 * @throws SwarmkeepError `contracts-too-old`
 */
export async function expectRemedies(
  ledger: MeshLedger,
  action: string,
  meanwhile: string,
  needed: "hasRemedies" | "changesRoot" | "canDissolve" | "handsOverOnRequest" = "hasRemedies",
): Promise<void> {
  const release = await ledger.release();
  if (RELEASES[release][needed]) return;
  throw new SwarmkeepError(`the mesh has contracts of release ${release}, which cannot ${action}`, {
    kind: "refused",
    code: "contracts-too-old",
    advice: `Its founder moves it to the current contracts with \`swarmkeep mesh migrate\`. ${meanwhile}`,
    details: { release },
  });
}
