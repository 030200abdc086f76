/** Detects and handles a local chain that has lost final blocks, for example after an old backup was restored. */
import { rm } from "node:fs/promises";
import { join } from "node:path";

import * as v from "../base/encoding/schema.js";
import type { Endpoint } from "../ledger/endpoint.js";
import { LedgerError } from "../ledger/errors.js";
import { LedgerSource } from "../ledger/source.js";
import { httpRequest } from "../base/net/http-request.js";
import { SwarmkeepError } from "../base/runtime/errors.js";
import type { LossReport } from "../ca/node/revocation/lost-revocations.js";
import type { Progress } from "../terminal/progress.js";
import { HistoryMark } from "../committee/node/chain/history-mark.js";
import type { DaemonProcess } from "./daemon-process.js";
import { programWords } from "./program-words.js";

/**
 * Checks that the chain still has the last final block that each validator has seen. Without this check, a validator
 * would wait for the missing block, and then exit.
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
      // Ignore a damaged file with a validator's last final block. It stops only that validator, which reports the file
      // when starting.
      if (error instanceof SwarmkeepError && error.code === "history-mark-damaged") continue;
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
 * Prints the revocations and holds that the validators know but the chain has lost, and waits until they are on the
 * chain again.
 * @param until repeats a check while all processes run
 */
export async function awaitLostRevocations(
  validators: () => readonly DaemonProcess[],
  until: (what: string, check: () => Promise<boolean>) => Promise<void>,
  progress: Progress,
): Promise<void> {
  const sides = (): string[] =>
    validators()
      .flatMap(({ ready }) => ready["side"] ?? [])
      .map(String);
  let reports: (LossReport | null)[] = [];
  const read = async (): Promise<readonly (LossReport | null)[]> =>
    (reports = await Promise.all(sides().map(reportAt)));
  await until("the validators have read the chain", async () => !(await read()).includes(null));
  const named = (kind: "revoked" | "held" | "withBatch"): string =>
    [...new Set(reports.flatMap((report) => report?.[kind] ?? []))].sort((a, b) => a - b).join(" ");
  const [revoked, held, withBatch] = [named("revoked"), named("held"), named("withBatch")];
  if (revoked + held + withBatch === "") return;
  if (held !== "") {
    const command = `${programWords()} revoke --hold --device ${held.replace(/\d+/g, "index:$&")}`;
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

const HEALTH = v.object({
  lostRevocations: v.object({
    ...v.each(["revoked", "held", "withBatch"], v.array(v.number())),
    repeated: v.boolean(),
  }),
});

/** Reads a validator's report of lost revocations from its side port. Returns null if it has none yet. */
async function reportAt(side: string): Promise<LossReport | null> {
  try {
    const { body } = await httpRequest(`http://${side}/health`, { maximumBytes: 1 << 20, milliseconds: 60_000 });
    return v.tryJson(HEALTH, body)?.lostRevocations ?? null;
  } catch {
    // `until` reports a validator that has exited.
    return null;
  }
}
