/** Refuses features of the agent for devices that have no key or code that it accepts. */
import { join } from "node:path";

import { SwarmkeepError } from "../base/runtime/errors.js";
import type { MeshLedger } from "../committee/client/ledger.js";
import { batchNames, openBatchFolder } from "./batch-folder.js";

/** @param feature in the plural */
export function needsAgent(
  feature: string,
  devices: string,
  kind = "only devices of --first-boot est",
): SwarmkeepError {
  return new SwarmkeepError(`${feature} need Swarmkeep's agent, but ${devices} has ${kind}`, {
    kind: "usage",
    code: "needs-agent",
    advice:
      "Provision devices that run the agent with --first-boot agent or with their Ed25519 or P-256 keys, and register them first.",
    details: { feature },
  });
}

/** A batch that the folder of batches lacks or cannot read may have agents. @throws SwarmkeepError `needs-agent` */
export async function expectAgents(
  folder: string,
  { contracts }: Pick<MeshLedger, "contracts">,
  fleetId: number,
  feature: string,
): Promise<void> {
  const without = new Set<number>();
  for (const name of await batchNames(folder)) {
    const facts = (await openBatchFolder(join(folder, name)).catch(() => undefined))?.facts;
    if (facts?.registered?.fleetId !== fleetId) continue;
    if (facts.firstBoot !== "est" && facts.tlsOnlyKeys !== facts.count) return;
    without.add(facts.registered.batch);
  }
  if (without.size > 0 && without.size === Number((await contracts.fleets.fleetOf(fleetId)).batches))
    throw needsAgent(feature, `fleet ${fleetId}`, "only devices of --first-boot est, or with RSA or P-384 keys");
}
