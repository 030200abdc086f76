import { during } from "../base/runtime/activity.js";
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

/** Writes a line for each finished step. The running step is shown in the status line. */
function progressOn(stream: NodeJS.WriteStream): Progress {
  const terminal = stream.isTTY;
  let givenUp = false;
  const mark = (symbol: string, colour: number): string => (terminal ? `\u001b[${colour}m${symbol}\u001b[0m` : symbol);
  return {
    async step(name, work) {
      const begun = performance.now();
      const end = (symbol: string, colour: number, detail: string): void => {
        const time = seconds(performance.now() - begun);
        stream.write(`  ${mark(symbol, colour)} ${name.padEnd(NAME_WIDTH)} ${detail.padEnd(DETAIL_WIDTH)} ${time}\n`);
      };
      try {
        const { detail, value } = await during(name, work);
        end("✓", 32, detail);
        return value;
      } catch (error) {
        if (givenUp) end("·", 33, "stopped");
        else end("✗", 31, "failed");
        throw error;
      }
    },
    say(text) {
      stream.write(`${text}\n`);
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
