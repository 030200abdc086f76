/** A command at a pseudo-terminal, which a test reads and answers as a person would. */
import type { ChildProcessWithoutNullStreams } from "node:child_process";
import { EventEmitter, once } from "node:events";
import { stripVTControlCharacters } from "node:util";

export const CTRL_C = "\x03";

export class TerminalSession {
  /** The command's exit code. */
  readonly ended: Promise<number>;
  readonly #line: string;
  readonly #process: ChildProcessWithoutNullStreams;
  readonly #changes = new EventEmitter();
  #written = "";
  #hasEnded = false;

  /** @param process connects its standard streams to the terminal */
  constructor(line: string, process: ChildProcessWithoutNullStreams) {
    this.#line = line;
    this.#process = process;
    for (const stream of [process.stdout, process.stderr]) {
      stream.setEncoding("utf8").on("data", (text: string) => {
        this.#written += text;
        this.#changes.emit("change");
      });
    }
    this.ended = once(process, "close").then(([code]) => {
      this.#hasEnded = true;
      this.#changes.emit("change");
      return (code as number | null) ?? 1;
    });
  }

  get screen(): string {
    return stripVTControlCharacters(this.#written).replaceAll("\r", "");
  }

  type(keys: string): void {
    this.#process.stdin.write(keys);
  }

  /** Waits for a text. @returns its first group, or else the text @throws Error if the command ends without it */
  async shows(pattern: RegExp): Promise<string> {
    for (;;) {
      const found = pattern.exec(this.screen);
      if (found !== null) return found[1] ?? found[0];
      if (this.#hasEnded) throw new Error(`${this.#line} has ended without ${pattern}:\n${this.screen}`);
      await once(this.#changes, "change");
    }
  }

  /** Waits for the command's end. @returns its output @throws Error after another exit code */
  async endsWith(expected = 0): Promise<string> {
    const code = await this.ended;
    if (code !== expected) throw new Error(`exit code ${code} of ${this.#line}:\n${this.screen}`);
    return this.screen;
  }
}
