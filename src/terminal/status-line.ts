/** Shows the running activities (src/base/runtime/activity.ts) in the last line of a terminal, and removes it afterwards. */
import { readFileSync } from "node:fs";
import { isatty } from "node:tty";

import { type Activity, observeActivities } from "../base/runtime/activity.js";
import { visibleText } from "../base/statements/text.js";

interface Stream {
  write(text: string, ...rest: never[]): boolean;
}

export interface Screen {
  readonly terminal: Stream & { readonly columns?: number };
  /** Other streams that write to the same terminal. */
  readonly others: readonly Stream[];
  /** Whether the line may be drawn now. */
  readonly isFree: () => boolean;
  /** Milliseconds. */
  readonly now: () => number;
}

/** Delay before the status line appears, so that short tasks show nothing. */
const QUIET_MILLISECONDS = 1_000;
const FRAME_MILLISECONDS = 200;
const BAR_WIDTH = 20;
const ERASE = "\r\u001b[K";
/** Turns line wrapping off and on. Wide characters could wrap the line, and only its last row would then be erased. */
const WRAP = { off: "\u001b[?7l", on: "\u001b[?7h" } as const;

function elapsed(milliseconds: number): string {
  const seconds = Math.floor(milliseconds / 1_000);
  return seconds < 120 ? `${seconds} s` : `${Math.floor(seconds / 60)} min`;
}

/** Formats the status line from the two most recent labels and the most recent progress fraction. */
function lineOf(activities: readonly Activity[], milliseconds: number, columns: number): string {
  const { share } = activities.findLast((one) => one.share !== undefined) ?? {};
  const percent = Math.floor(100 * Math.max(0, Math.min(1, share ?? 0)));
  const bar = "#".repeat((percent * BAR_WIDTH) / 100).padEnd(BAR_WIDTH, ".");
  const spinner = "|/-\\"[Math.floor(milliseconds / FRAME_MILLISECONDS) % 4];
  const names = activities.flatMap(({ label, detail }) => (detail === "" ? [label] : [label, detail])).slice(-2);
  const head = `${spinner} ${elapsed(milliseconds)}  ${share === undefined ? "" : `[${bar}] ${percent}%  `}`;
  const line = [...`${head}${visibleText(names.join(": "))}`];
  return line.length < columns ? line.join("") : `${line.slice(0, Math.max(0, columns - 2)).join("")}…`;
}

/** Observes activities until the returned function is called. Other output erases the line first, so the two never mix. */
export function showActivities({ terminal, others, isFree, now }: Screen): () => void {
  const running = new Set<Activity>();
  const streams = [terminal, ...others].map((stream) => ({ stream, write: stream.write }));
  const draw = terminal.write.bind(terminal);
  let [begun, drawn] = [0, -Infinity];
  /** `taken` means that a prompt or an unfinished line of output occupies the last line. */
  let state: "empty" | "shown" | "taken" = "empty";

  const erase = (): void => {
    if (state !== "shown") return;
    draw(ERASE);
    state = "empty";
  };
  const update = (): void => {
    const time = now();
    if (running.size === 0) return erase();
    if (state === "taken" || time - begun < QUIET_MILLISECONDS || time - drawn < FRAME_MILLISECONDS) return;
    drawn = time;
    if (!isFree()) return erase();
    draw(`${ERASE}${WRAP.off}${lineOf([...running], time - begun, terminal.columns || 80)}${WRAP.on}`);
    state = "shown";
  };

  for (const { stream, write } of streams) {
    stream.write = (text: string | Uint8Array, ...rest) => {
      erase();
      if (text.length > 0) state = text.at(-1) === "\n" || text.at(-1) === 0x0a ? "empty" : "taken";
      return write.call(stream, text as string, ...rest);
    };
  }
  const timer = setInterval(update, FRAME_MILLISECONDS / 2).unref();
  observeActivities({
    // Redraw on every change too, because timers do not fire during synchronous work.
    changed(activity) {
      if (running.size === 0) begun = now();
      running.add(activity);
      update();
    },
    ended(activity) {
      running.delete(activity);
      update();
    },
  });
  return () => {
    observeActivities(undefined);
    clearInterval(timer);
    erase();
    for (const { stream, write } of streams) stream.write = write;
  };
}

/** Returns whether this process is a background job. Works only on Linux, by fields 5 and 8 of proc_pid_stat(5). */
function isInBackground(): boolean {
  try {
    const stat = readFileSync("/proc/self/stat", "latin1");
    const [, , group, , , foreground] = stat.slice(stat.lastIndexOf(")") + 2).split(" ");
    return foreground !== "-1" && foreground !== group;
  } catch {
    return false;
  }
}

/** The terminal of the standard error. */
export function ownScreen(): Screen {
  const isTyping = (): boolean =>
    isatty(0) && (process.stdin.readableFlowing === true || process.stdin.listenerCount("readable") > 0);
  return {
    terminal: process.stderr,
    others: process.stdout.isTTY ? [process.stdout] : [],
    isFree: () => !isTyping() && !isInBackground(),
    now: () => performance.now(),
  };
}
