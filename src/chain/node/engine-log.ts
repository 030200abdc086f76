/** Passes the engines' errors on to the node's log. Their lines can quote other nodes, so size and rate are limited. */
import { TokenBuckets } from "../../base/net/token-buckets.js";
import type { Logger } from "../../base/runtime/log.js";
import { visibleText } from "../../base/statements/text.js";

/** The level and the time at the start of an error of geth or CometBFT. geth's warnings are routine. */
const ERROR_START = /^(?:ERROR|CRIT |E)\[[\d|:.-]+\] /;
const LINE_CHARACTERS = 500;
/** Both engines begin a line with a fixed message, padded to at least this width. */
const MESSAGE_CHARACTERS = 40;

export type EngineLog = (engine: string, line: string) => void;

/** @param now milliseconds, from a monotonic clock */
export function engineLog(log: Pick<Logger, "warn">, now = (): number => performance.now()): EngineLog {
  // Each message has a limit of its own, so that a frequent one does not hide the others.
  const messages = new TokenBuckets({ perSecond: 1 / 60, burst: 3, maximumKeys: 100, now });
  const engines = new TokenBuckets({ perSecond: 1 / 6, burst: 20, now });
  const omitted = new Map<string, number>();
  return (engine, line) => {
    const start = ERROR_START.exec(line)?.[0].length;
    if (start === undefined) return;
    const text = line.slice(start, start + LINE_CHARACTERS);
    const isDue = messages.take(engine + text.slice(0, MESSAGE_CHARACTERS)) === 0 && engines.take(engine) === 0;
    const count = omitted.get(engine) ?? 0;
    omitted.set(engine, isDue ? 0 : count + 1);
    if (!isDue) return;
    const fields = { source: engine, text: visibleText(text.replace(/ +/g, " ")), omitted: count };
    log.warn(fields, "an engine reports an error");
  };
}
