/** A day of the loop of `device run` on a shifted clock, at the real list routes of four validators. */
import { clientLagSeconds, withOutageBudget } from "../../src/base/statements/mesh-times.js";
import type { CrlEntry } from "../../src/ca/core/x509/x509-crl.js";
import { WAIT, splitList } from "../../src/ca/core/x509/list-changes.js";
import { PUBLIC_PARAMETERS } from "../../src/committee/client/parameters.js";
import { removeScratchFolders } from "../../test/base/runtime/scratch.js";
import { ListServers } from "../../test/device/revocation/list-servers.js";

const { headSeconds } = PUBLIC_PARAMETERS;
/** Shorter than the pause between two checks, and a divisor of a wait. */
const STEP_SECONDS = 15;
const BUDGET_SECONDS = 30 * 3_600;

export interface VerifierDay {
  /** The number of lists after the first; those of a whole day by default. */
  readonly heads?: number | undefined;
  /** Returns the entries of the next list. @param now seconds since 1970 */
  readonly entriesAt?: (now: number) => readonly CrlEntry[];
  /** Whether the device has the profile `client`, in a mesh with the outage budget of docs/begin/production.md. */
  readonly isClient?: boolean;
  /** Called with the device's data folder and its folder of TLS files after its start, and after each step of the clock. */
  readonly inspect?: (folders: readonly string[]) => void;
}

/**
 * Returns the numbers of requests that may wait, of other requests, of answers with changes, and of the connections on
 * which the device waits (`lanes`). Halfway through, it loses them, as at the daily rotation.
 */
export async function verifierDay({ heads = 86_400 / headSeconds, entriesAt, isClient, inspect }: VerifierDay = {}) {
  const all = await ListServers.start();
  try {
    if (isClient === true) {
      all.setProfile("client");
      all.lifetimeSeconds = withOutageBudget(PUBLIC_PARAMETERS, BUDGET_SECONDS).headLifetimeSeconds;
    }
    await all.publish(entriesAt?.(all.now));
    await all.run({ waits: "by-role" });
    const folders = [all.device.path, all.folder];
    inspect?.(folders);
    for (let head = 0; head < heads; head++) {
      for (let passed = STEP_SECONDS; passed <= headSeconds; passed += STEP_SECONDS) {
        await all.pass(STEP_SECONDS - 1, STEP_SECONDS);
        if (passed === headSeconds) await all.publish(entriesAt?.(all.now));
        await all.pass(1);
        inspect?.(folders);
      }
      const [stored, newest] = [await all.device.agent.storedCrl(), splitList(all.list)];
      if (stored === undefined || newest.issued - splitList(stored).issued > (isClient ? clientLagSeconds(newest) : 0))
        throw new Error("the device has not stored the list in time", { cause: all.problems });
      if (head === heads >> 1) await all.loseConnections();
    }
    const asked = all.servers.flatMap((server) => server.asked);
    const waits = asked.filter((query) => query.has(WAIT)).length;
    const counts = {
      waits,
      checks: asked.length - waits,
      changes: all.servers.reduce((sum, one) => sum + one.sent, 0),
    };
    console.error(`the last list has ${all.list.length} bytes; requests: ${JSON.stringify(counts)}`);
    return { ...counts, lanes: all.held };
  } finally {
    await all.close();
    await removeScratchFolders();
  }
}
