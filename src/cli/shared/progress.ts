import type { GlobalOptions } from "./command.js";

/** Progress output for people: one line for each step, with its duration. */
export interface Progress {
  /** Runs one step and prints its line with `detail` of the result. */
  step<T>(name: string, work: () => Promise<{ readonly detail: string; readonly value: T }>): Promise<T>;
  /** Prints a line of text. */
  say(text: string): void;
  /** Cancels the running step: it and its consequences count as stopped, not as failed. */
  giveUp(): void;
}

const NAME_WIDTH = 12;
const DETAIL_WIDTH = 94;

function seconds(milliseconds: number): string {
  return `${(milliseconds / 1000).toFixed(1)} s`.padStart(7);
}

/** Writes progress to a stream; a terminal also shows the running steps. */
function progressOn(stream: NodeJS.WriteStream): Progress {
  const terminal = stream.isTTY;
  const running: string[] = [];
  let givenUp = false;
  const mark = (symbol: string, colour: number): string => (terminal ? `\u001b[${colour}m${symbol}\u001b[0m` : symbol);
  /** Writes text in place of the running steps, and these below it. */
  const write = (text: string): void => {
    const below = running.length === 0 ? "" : `  · ${running.join(", ")} …`;
    stream.write(terminal ? `\r\u001b[K${text}${below}` : text);
  };
  return {
    async step(name, work) {
      const begun = performance.now();
      running.push(name);
      write("");
      const end = (symbol: string, colour: number, detail: string): void => {
        running.splice(running.indexOf(name), 1);
        const time = seconds(performance.now() - begun);
        write(`  ${mark(symbol, colour)} ${name.padEnd(NAME_WIDTH)} ${detail.padEnd(DETAIL_WIDTH)} ${time}\n`);
      };
      try {
        const { detail, value } = await work();
        end("✓", 32, detail);
        return value;
      } catch (error) {
        if (givenUp) end("·", 33, "stopped");
        else end("✗", 31, "failed");
        throw error;
      }
    },
    say(text) {
      write(`${text}\n`);
    },
    giveUp() {
      givenUp = true;
    },
  };
}

/** Returns progress output for people or, with `--json`, for programs. */
export function progressOf({ json }: GlobalOptions, stream: NodeJS.WriteStream = process.stdout): Progress {
  return json === true ? jsonProgressOn(stream) : progressOn(stream);
}

/** Writes a JSON object for each step on one line. */
function jsonProgressOn(stream: NodeJS.WriteStream): Progress {
  return {
    async step(name, work) {
      const begun = performance.now();
      const { detail, value } = await work();
      const milliseconds = Math.round(performance.now() - begun);
      stream.write(`${JSON.stringify({ step: name, detail, milliseconds })}\n`);
      return value;
    },
    say() {},
    giveUp() {},
  };
}

const BAR_WIDTH = 30;

/**
 * Shows a bar on a terminal while `work` reports the share of a step that is done, and removes it afterwards. Other streams
 * get nothing.
 */
export async function withProgressBar<T>(
  work: (show: (step: string, share: number) => void) => Promise<T>,
  stream: Pick<NodeJS.WriteStream, "isTTY"> & { write(text: string): unknown } = process.stderr,
): Promise<T> {
  let shown = "";
  const draw = (line: string): void => {
    if (stream.isTTY && line !== shown) stream.write(`\r\u001b[K${(shown = line)}`);
  };
  try {
    return await work((step, share) => {
      const percent = Math.floor(100 * Math.min(1, share));
      const bar = "#".repeat((percent * BAR_WIDTH) / 100).padEnd(BAR_WIDTH, ".");
      draw(`${step.padEnd(NAME_WIDTH)} [${bar}] ${percent}%`);
    });
  } finally {
    draw("");
  }
}
