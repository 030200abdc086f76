/** Waits for the first key ceremony of a mesh, and checks its committee against the genesis. */
import { isTransientLedgerError } from "../../ledger/errors.js";
import { newestCeremony } from "../../ledger/newest-ceremony.js";
import { during } from "../../base/runtime/activity.js";
import { SwarmkeepError } from "../../base/runtime/errors.js";
import { retry } from "../../base/runtime/retry.js";
import { type MeshLedger, VALIDATOR_STATES } from "../../committee/client/ledger.js";
import { idleChainCheck } from "./deployment-blocks.js";
import { operatorName } from "./founders.js";
import type { GenesisMember } from "./genesis.js";
import type { KeyHolder } from "./key-holders.js";
import { PHASES } from "./mesh-status.js";

const POLL_MILLISECONDS = 1_000;
/** Poll less often after a while, because public nodes limit requests and a founding may wait for days. */
const SLOW_POLL = { afterAttempts: 120, milliseconds: 15_000 } as const;

/** Returns the reason why the group keys are not in a final block; undefined if they are. */
export async function missingForKeys(
  ledger: MeshLedger,
  members: readonly GenesisMember[],
): Promise<string | undefined> {
  const { anchor, groupKeys, registry, ceremony } = ledger.contracts;
  const { finalityBlocks, committeeSize } = await anchor.parameters();
  if ((await groupKeys.office()).generation !== 0n) {
    const { provider } = ledger.endpoint;
    const newest = await provider.getBlockNumber();
    const final =
      finalityBlocks === 0n ? ((await provider.getBlock("finalized"))?.number ?? 0) : newest - Number(finalityBlocks);
    const blockTag = Math.max(0, final);
    // The deployment itself may not be final yet.
    const exists = (await provider.getCode(ledger.addresses.groupKeys, blockTag)) !== "0x";
    const isFinal = exists && (await groupKeys.office({ blockTag })).generation !== 0n;
    return isFinal ? undefined : "the block with the keys is not final yet";
  }
  const running = await newestCeremony(ceremony);
  const phase = running && `the key ceremony is in the phase ${PHASES[Number(running.status.phase)]}`;
  const first = members.slice(0, Number(committeeSize));
  const entries = await Promise.all(first.map(({ account }) => registry.validator(account)));
  const absent = first.filter((_, i) => VALIDATOR_STATES[Number(entries[i]?.state)] !== "active");
  const who = absent.length === 0 ? undefined : `not started: ${absent.map(operatorName).join(", ")}`;
  return [who, phase].filter((one) => one !== undefined).join("; ") || "the key ceremony has not begun";
}

/**
 * Resolves once the group keys are in a final block: the root must not certify keys that a reorganisation can replace.
 * @throws SwarmkeepError `founding-waits` after `seconds`, `chain-idle`; LedgerError
 */
export function awaitFirstKeys(ledger: MeshLedger, members: readonly GenesisMember[], seconds: number): Promise<void> {
  return during("waiting for the group keys", (report) => {
    const expectBlocks = idleChainCheck(ledger.endpoint);
    const look = async (): Promise<void> => {
      const missing = await missingForKeys(ledger, members);
      if (missing === undefined) return;
      await expectBlocks();
      report(missing);
      throw new SwarmkeepError(`the mesh is deployed, and waits for its group keys: ${missing}`, {
        kind: "refused",
        code: "founding-waits",
        advice: "Run the command again at any time to continue; `swarmkeep mesh next` shows who has to act.",
      });
    };
    return retry(look, {
      milliseconds: 1_000 * seconds,
      delayAfter(error, failed) {
        const waits =
          isTransientLedgerError(error) || (error instanceof SwarmkeepError && error.code === "founding-waits");
        if (!waits) return undefined;
        return failed < SLOW_POLL.afterAttempts ? POLL_MILLISECONDS : SLOW_POLL.milliseconds;
      },
    });
  });
}

/**
 * Rejects key holders that the genesis does not list. The root's owner confirmed only that list, and may no longer be
 * at the terminal.
 * @throws SwarmkeepError `unknown-holders`
 */
export function expectFounders(holders: readonly KeyHolder[], members: readonly GenesisMember[]): void {
  const accounts = holders
    .map(({ account }) => account)
    .filter((one) => !members.some(({ account }) => account === one));
  if (accounts.length === 0) return;
  throw new SwarmkeepError(`the group keys were not certified: the genesis does not name ${accounts.join(", ")}`, {
    kind: "refused",
    code: "unknown-holders",
    advice: "If these validators may hold the keys, run `swarmkeep mesh certify`. Otherwise found a new mesh.",
    details: { accounts },
  });
}
