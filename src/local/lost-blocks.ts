/** The remedy of `up` for a chain that lacks final blocks, as after a restore of an older copy of it. */
import { rm } from "node:fs/promises";
import { join } from "node:path";

import type { Endpoint } from "../base/ledger/endpoint.js";
import { LedgerError } from "../base/ledger/errors.js";
import { LedgerSource } from "../base/ledger/source.js";
import { httpRequest } from "../base/net/http-request.js";
import type { LossReport } from "../ca/node/revocation/lost-revocations.js";
import type { Progress } from "../cli/shared/progress.js";
import { HistoryMark } from "../committee/node/chain/history-mark.js";
import type { DaemonProcess } from "./daemon-process.js";
import { programWords } from "./program-words.js";

/**
 * Compares the chain with the last final block of each validator. A validator would wait for a missing block, and then exit.
 * @param accepts whether validators may continue on a chain that lacks it
 * @throws LedgerError `reorganised`
 */
export async function expectFinalBlocks(
  endpoint: Endpoint,
  folders: readonly string[],
  accepts: boolean,
): Promise<void> {
  const source = new LedgerSource({ endpoints: [endpoint], ownNode: true, finalityBlocks: 0 });
  for (const folder of folders) {
    const path = join(folder, "finalised.json");
    try {
      await new HistoryMark(path).check(source);
    } catch (error) {
      if (!(error instanceof LedgerError) || (error.code !== "reorganised" && error.code !== "behind")) throw error;
      if (accepts) await rm(path);
      else {
        const message = `the chain has lost blocks that the validator in ${folder} took as final`;
        const advice =
          "Restore a newer copy of the chain. If there is none, `swarmkeep up --accept-lost-blocks` lists the lost revocations, and repeats them before anything is signed.";
        throw new LedgerError("reorganised", message, { path }, error, advice);
      }
    }
  }
}

/**
 * Lists the revocations and holds that the validators miss on the chain, and waits until it has them again.
 * @param until repeats a check while all processes run
 */
export async function awaitLostRevocations(
  validators: readonly DaemonProcess[],
  until: (what: string, check: () => Promise<boolean>) => Promise<void>,
  progress: Progress,
): Promise<void> {
  const sides = validators.flatMap(({ ready }) => ready["side"] ?? []).map(String);
  let reports: (LossReport | null)[] = [];
  const read = async (): Promise<readonly (LossReport | null)[]> => (reports = await Promise.all(sides.map(reportAt)));
  await until("the validators have read the chain", async () => !(await read()).includes(null));
  const named = (kind: "revoked" | "held" | "withBatch"): string =>
    [...new Set(reports.flatMap((report) => report?.[kind] ?? []))].sort((a, b) => a - b).join(" ");
  const [revoked, held, withBatch] = [named("revoked"), named("held"), named("withBatch")];
  if (revoked + held + withBatch === "") return;
  if (held !== "") {
    const command = `${programWords()} revoke --hold --device ${held}`;
    progress.say(
      `The chain has lost holds. Nothing is signed until the devices' registrar repeats them:\n\n  ${command}\n`,
    );
  }
  await progress.step("lost blocks", async () => {
    const isRepeated = async (): Promise<boolean> => (await read()).every((report) => report?.repeated === true);
    await until("the chain has the lost revocations and holds again", isRepeated);
    const parts = [
      revoked && `revoked again: devices ${revoked}`,
      held && `held again: devices ${held}`,
      withBatch && `lost with their batch: the revoked or held devices ${withBatch}`,
    ];
    return { detail: parts.filter(Boolean).join("; "), value: undefined };
  });
}

/** Returns null if the validator does not know yet. */
async function reportAt(side: string): Promise<LossReport | null> {
  try {
    const { body } = await httpRequest(`http://${side}/health`, { maximumBytes: 1 << 20, milliseconds: 60_000 });
    return (JSON.parse(body.toString()) as { readonly lostRevocations: LossReport | null }).lostRevocations;
  } catch {
    // `until` reports a validator that has exited.
    return null;
  }
}
