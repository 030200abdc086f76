/** A day of the loop of `device run` on a shifted clock, at the real list routes of four validators. */
import type { CrlEntry } from "../../src/ca/core/x509/x509-crl.js";
import { WAIT } from "../../src/ca/core/x509/list-changes.js";
import { PUBLIC_PARAMETERS } from "../../src/committee/client/parameters.js";
import { removeScratchFolders } from "../../test/base/runtime/scratch.js";
import { ListServers } from "../../test/device/revocation/list-servers.js";

const { headSeconds } = PUBLIC_PARAMETERS;
/** Shorter than the pause between two checks, and a divisor of a wait. */
const STEP_SECONDS = 15;

export interface VerifierDay {
  /** The number of lists after the first; those of a whole day by default. */
  readonly heads?: number | undefined;
  /** Returns the entries of the next list. @param now seconds since 1970 */
  readonly entriesAt?: (now: number) => readonly CrlEntry[];
  /** Called with the device's data folder after its start, and after each step of the clock. */
  readonly inspect?: (folder: string) => void;
}

/**
 * Returns the numbers of requests that may wait, of other requests, of answers with changes, and of the connections on
 * which the device waits (`lanes`). Halfway through, it loses them, as at the daily rotation.
 */
export async function verifierDay({ heads = 86_400 / headSeconds, entriesAt, inspect }: VerifierDay = {}) {
  const all = await ListServers.start();
  try {
    await all.publish(entriesAt?.(all.now));
    await all.run();
    inspect?.(all.device.path);
    for (let head = 0; head < heads; head++) {
      for (let passed = STEP_SECONDS; passed <= headSeconds; passed += STEP_SECONDS) {
        await all.pass(STEP_SECONDS - 1, STEP_SECONDS);
        if (passed === headSeconds) await all.publish(entriesAt?.(all.now));
        await all.pass(1);
        inspect?.(all.device.path);
      }
      if (Buffer.compare((await all.device.agent.storedCrl()) ?? Buffer.of(), all.list) !== 0)
        throw new Error("the device has not stored the newest list", { cause: all.problems });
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
