/** The options `--only-attested` and `--attested` of the `keys` commands. */
import { join } from "node:path";

import { readMeshFile } from "../../base/runtime/mesh-file.js";
import { SwarmkeepError } from "../../base/runtime/errors.js";
import { quotedText } from "../../base/statements/text.js";
import { type AttestationRequirement, requirementText } from "../../custody/core/attested.js";
import type { Candidate } from "../../custody/core/choice.js";
import type { KeyRecord } from "../../custody/core/record.js";
import { KEYS_ROLE, type KeyFolder } from "../../custody/client/key-folder.js";
import { readRequirement } from "../../custody/client/requirement-files.js";
import { type CommandContext, parseHex, warnAfterSuccess } from "../../terminal/command.js";
import { fleetNumber } from "../shared/fleet-option.js";

export const ONLY_ATTESTED = "--only-attested <fleet:digest>";

/** @throws SwarmkeepError `bad-requirement`, `bad-hex`, and those of `fleetNumber` */
export async function parseRequirement(
  context: CommandContext,
  text: string | undefined,
): Promise<AttestationRequirement | undefined> {
  if (text === undefined) return undefined;
  const [, fleet, digest] = /^([^:]+):([^:]+)$/.exec(text) ?? [];
  if (fleet === undefined || digest === undefined) {
    throw new SwarmkeepError(`--only-attested takes a fleet and its policy, not ${quotedText(text)}`, {
      kind: "usage",
      code: "bad-requirement",
      advice:
        "Write the fleet's number, a colon, and the digest that `swarmkeep attest policy set ...` has printed. At its registrar, the fleet's name works too.",
    });
  }
  const policy = parseHex(digest, "the digest of --only-attested", 32);
  // A client without a mesh is refused later, with advice of its own.
  const mesh = () => readMeshFile(join(context.dataFolder(KEYS_ROLE), "mesh.json")).catch(() => undefined);
  return { fleet: await fleetNumber(context, fleet, { what: "the fleet of --only-attested", mesh }), policy };
}

/** Returns the field with a key's requirement. */
export async function requirementNote(folder: KeyFolder, { plan }: KeyRecord) {
  const requirement = await readRequirement(folder, plan.keyId);
  return { onlyAttested: requirement && requirementText(requirement) };
}

export interface AttestedOptions {
  readonly attested?: readonly string[];
  readonly candidates?: string;
}

/**
 * Returns a warning if `--attested` has raised the trust in no candidate.
 * @param candidates undefined if none has been asked yet
 */
export function idleAttested(
  { attested, candidates: file }: AttestedOptions,
  candidates?: readonly Candidate[],
): SwarmkeepError | undefined {
  if (attested === undefined || (!file && (candidates?.some(({ isAttested }) => isAttested) ?? true))) return undefined;
  const reason = file
    ? `on the candidates in ${file}, which --candidates or SWARMKEEP_CANDIDATES names`
    : "because no candidate shows a current pass under these policies";
  return new SwarmkeepError(`--attested has no effect ${reason}`, {
    kind: "usage",
    code: "option-unused",
    advice:
      "It only raises the trust in gateways that are offered on the ledger. To exclude other machines, use --only-attested.",
  });
}

export function warnOfIdleAttested(
  context: CommandContext,
  options: AttestedOptions,
  candidates: readonly Candidate[] | undefined,
): void {
  const warning = idleAttested(options, candidates);
  if (warning !== undefined) warnAfterSuccess(context, warning);
}
