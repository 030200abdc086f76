/** The operators' names that this machine knows, which also name validators that do not answer. */
import { SwarmkeepError } from "../../base/runtime/errors.js";
import { hasNode, openNodeFolder } from "../../chain/node-folder.js";
import { chainOf } from "../../chain/node/supervisor.js";
import { foundingMembers } from "../../operator/mesh/founders.js";
import { OPERATOR_ROLE } from "../../operator/mesh/operator-folder.js";
import type { CommandContext } from "../../terminal/command.js";

/** Returns unverified names from the founder's genesis and from the roster of the validator's ledger node. */
export async function localNames(context: CommandContext): Promise<string[]> {
  const founders = await foundingMembers(context.dataFolder(OPERATOR_ROLE));
  return [...founders.flatMap(({ name }) => name ?? []), ...(await namesInRoster(context.dataFolder("validator")))];
}

/** A folder that cannot be read has no names: they are only for display. */
async function namesInRoster(data: string): Promise<string[]> {
  if (!hasNode(data)) return [];
  try {
    return (await chainOf(await openNodeFolder(data))).roster.nodes.map(({ name }) => name);
  } catch (error) {
    if (error instanceof SwarmkeepError) return [];
    throw error;
  }
}
