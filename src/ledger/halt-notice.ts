/** Warns the user of a command when its transaction waits for a chain that makes no blocks. */
import * as v from "../base/encoding/schema.js";
import { delayObserver } from "../base/runtime/activity.js";
import { type Clock, pause, steadySeconds, systemClock } from "../base/runtime/clock.js";
import { SwarmkeepError } from "../base/statements/errors.js";
import type { Endpoint } from "./endpoint.js";
import { timedBlock } from "./finality.js";
import { HaltCheck } from "./halt-check.js";

type JsonRpc = Pick<Endpoint, "send" | "label">;

const LOOK_MILLISECONDS = 5_000;
/** The number of earlier blocks from which the usual interval is learnt. */
const EARLIER_BLOCKS = 5;

/**
 * Waits for `mined`, and warns once if the chain halts meanwhile. It asks nothing in a daemon or a library, or during a
 * short wait.
 * @param action in the infinitive
 */
export function noticingHalt<T>(endpoint: JsonRpc, action: string, mined: Promise<T>, clock = systemClock): Promise<T> {
  const warn = delayObserver();
  if (warn === undefined) return mined;
  const done = new AbortController();
  void awaitHalt(endpoint, clock, done.signal).then((halt) => {
    if (halt === undefined) return;
    warn(
      new SwarmkeepError(
        `the transaction to ${action} waits: the ledger has produced no block for ${halt.seconds} s, since block ${halt.block}`,
        {
          kind: "network",
          code: "ledger-halted",
          advice:
            "Check the chain's nodes; `swarmkeep chain status` shows those of a consortium. The transaction may take effect later, also if you stop this command.",
        },
      ),
    );
  });
  return mined.finally(() => done.abort());
}

/** Resolves with undefined once the signal is aborted. */
async function awaitHalt(
  endpoint: JsonRpc,
  clock: Clock,
  signal: AbortSignal,
): Promise<{ readonly block: number; readonly seconds: number } | undefined> {
  let check: HaltCheck | undefined;
  for (await pause(LOOK_MILLISECONDS, signal, clock); !signal.aborted; await pause(LOOK_MILLISECONDS, signal, clock)) {
    try {
      const newest = await timedBlock(endpoint, "latest");
      check ??= await checkFrom(endpoint, newest.number, clock);
      check.noteFinal(newest);
      if (check.isHalted && !signal.aborted) return { block: newest.number, seconds: Math.round(check.quietSeconds) };
    } catch {
      // An endpoint that does not answer says nothing about the chain.
    }
  }
  return undefined;
}

/**
 * A consortium's blocks have the digest of its roster in place of a beacon block's root. That root changes with each block of
 * Ethereum, and is zero on a development chain. Rollups repeat it too, but are fast enough for the same limit.
 */
export async function isConsortium(endpoint: JsonRpc, newest: number): Promise<boolean> {
  const rootOf = async (number: number): Promise<unknown> =>
    v.fieldsOf(await endpoint.send("eth_getBlockByNumber", [`0x${number.toString(16)}`, false]))[
      "parentBeaconBlockRoot"
    ];
  let root = await rootOf(newest);
  // On an idle ledger, a change of the roster stays in the newest block, so earlier blocks count too.
  for (let number = newest - 1; Number(root) > 0 && number >= Math.max(0, newest - EARLIER_BLOCKS); number--) {
    const earlier = await rootOf(number);
    if (earlier === root) return true;
    root = earlier;
  }
  return false;
}

async function checkFrom(endpoint: JsonRpc, newest: number, clock: Clock): Promise<HaltCheck> {
  const mayIdle = await isConsortium(endpoint, newest);
  const check = new HaltCheck(
    () => 1_000 * steadySeconds(clock),
    () => mayIdle,
  );
  for (let number = Math.max(1, newest - EARLIER_BLOCKS); number < newest; number++) {
    check.noteFinal(await timedBlock(endpoint, number));
  }
  return check;
}
