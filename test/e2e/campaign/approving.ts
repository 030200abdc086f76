/** The other sites' operators after a lost disk (docs/operate/recover.md). */
import { readFile, rm } from "node:fs/promises";
import { join } from "node:path";

import { command } from "../processes.js";
import { eventually } from "../waiting.js";
import { LIMIT_SECONDS } from "./checker.js";
import type { Site } from "./site.js";

async function run(site: Site, ...words: string[]): Promise<void> {
  const { code, stderr } = await command([...words, "--mesh", site.meshFile], {}, site.host).ended;
  if (code !== 0) throw new Error(stderr);
}

/**
 * Approves the repair of a restored site's share whenever that site waits for it, until it signs. An approval ends with
 * its epoch, so one may not be enough. The proposal is not submitted, since the campaign's epochs are short.
 */
export async function approveUntilSigning(restored: Site, sites: readonly Site[]): Promise<void> {
  const { account } = JSON.parse(await readFile(join(restored.data, "member.json"), "utf8")) as { account: string };
  const others = sites.filter((one) => one !== restored);
  const proposal = `${restored.disk}.handover`;
  const look = async (): Promise<true | undefined> => {
    const { state, cause } = await restored.health();
    if (cause !== "share") return state === "signs" || undefined;
    await rm(proposal, { force: true });
    await run(others[0] as Site, "mesh", "handover", "--restored", account, "--out", proposal);
    for (const one of others)
      await run(one, "validator", "approve", "--statement", proposal, "--data", one.data, "--yes");
    await eventually("its share is repaired", async () => (await restored.health()).cause !== "share" || undefined, 15);
    return undefined;
  };
  await eventually(`site ${restored.number} signs`, look, LIMIT_SECONDS.site);
}
