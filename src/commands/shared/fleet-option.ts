/**
 * Resolves every option and argument that takes a fleet. The ledger knows only numbers: a name exists in the folder of
 * the registrar that has run `fleet add`, and another registrar may have a fleet of the same name.
 */
import { existsSync } from "node:fs";
import { join } from "node:path";

import { equalBytes } from "../../base/crypto/bytes.js";
import { SwarmkeepError } from "../../base/runtime/errors.js";
import { readMeshFile } from "../../base/runtime/mesh-file.js";
import { parseCount } from "../../base/runtime/option-values.js";
import { quotedText } from "../../base/statements/text.js";
import { isName } from "../../registrar/batches.js";
import { fleetNames, numberOfFleet } from "../../registrar/fleet-names.js";
import { type CommandContext, warnAfterSuccess, warningsOf } from "../../terminal/command.js";

/** Help text of an option or argument that takes one fleet. */
export const FLEET = "name or number of the fleet";

export interface FleetLookup {
  /** The option or argument, for messages; by default `--fleet`. */
  readonly what?: string;
  /** Whether to refuse digits that are also the name of another fleet. By default they only cause a warning. */
  readonly refusesAmbiguity?: boolean;
  /**
   * For a command that does not act as the registrar: returns the mesh in which it acts, or undefined if it has none.
   * It is called only for a name.
   */
  readonly mesh?: () => Promise<{ readonly meshId: Uint8Array } | undefined>;
}

/**
 * Returns the number of a fleet. Digits are always a number, and any other text is a name in this machine's registrar's
 * folder. Needs neither the passphrase nor the ledger.
 * @throws SwarmkeepError `bad-number`, `unknown-fleet`, `ambiguous-fleet`
 */
export async function fleetNumber(context: CommandContext, text: string, lookup: FleetLookup = {}): Promise<number> {
  if (/^[0-9]+$/.test(text) || !isName(text)) return numbered(context, text, lookup);
  const folder = context.dataFolder("registrar");
  const meshPath = join(folder, "mesh.json");
  if (!existsSync(meshPath) || !existsSync(join(folder, "batches"))) throw unknownHere(text, `${folder} has no fleets`);
  const mesh = await lookup.mesh?.();
  if (mesh !== undefined && !equalBytes(mesh.meshId, (await readMeshFile(meshPath)).meshId))
    throw unknownHere(text, `the registrar in ${folder} belongs to another mesh`);
  const fleetId = await numberOfFleet(folder, text);
  // With one folder for all roles, as by --data, the user has chosen this registrar.
  if (lookup.mesh !== undefined && folder !== context.dataFolder("operator")) {
    warnAfterSuccess(
      context,
      new SwarmkeepError(`${text} was taken as fleet ${fleetId}, which has this name at the registrar in ${folder}`, {
        kind: "usage",
        code: "local-fleet-name",
        advice: "If you meant another registrar's fleet, give its number.",
      }),
    );
  }
  return fleetId;
}

/** Works like {@link fleetNumber} for each value of an option that takes several fleets. */
export async function fleetNumbers(
  context: CommandContext,
  texts: readonly string[],
  lookup?: FleetLookup,
): Promise<number[]> {
  const numbers: number[] = [];
  for (const text of texts) numbers.push(await fleetNumber(context, text, lookup));
  return numbers;
}

/** A fleet's name can consist of digits. A number also works beside a registrar's folder that cannot be read. */
async function numbered(context: CommandContext, digits: string, lookup: FleetLookup): Promise<number> {
  const number = parseCount(digits, lookup.what ?? "--fleet");
  const names = await fleetNames(context.dataFolder("registrar"), [digits]).catch(() => undefined);
  const named = names?.get(digits) ?? number;
  if (named === number) return number;
  const ambiguity = new SwarmkeepError(`${digits} is a number, and also the name of fleet ${named}`, {
    kind: "usage",
    code: "ambiguous-fleet",
    advice: `Write 0${named} for that fleet, or 0${digits} for the one with this number.`,
  });
  if (lookup.refusesAmbiguity === true) throw ambiguity;
  warningsOf(context)(ambiguity);
  return number;
}

function unknownHere(name: string, reason: string): SwarmkeepError {
  return new SwarmkeepError(`the fleet name ${quotedText(name)} is not known here: ${reason}`, {
    kind: "usage",
    code: "unknown-fleet",
    advice:
      "Only the folder of a fleet's registrar has its name. Give the fleet's number, which `swarmkeep fleet list` shows at that registrar.",
    details: { name },
  });
}
