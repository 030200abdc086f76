/** Calls the C library on the emulator, through embedded/test/chip/probe.c. */
import { EventEmitter, once } from "node:events";

import type { Driver, Result } from "../driver.js";
import { Emulator } from "./emulator.js";
import type { NorFlash } from "./nor-flash.js";

export interface Cost {
  readonly command: string;
  readonly instructions: number;
  /** Bytes. */
  readonly stack: number;
}

function encoded(argument: Parameters<Driver>[1]): Buffer {
  const isNumber = typeof argument === "number" || typeof argument === "boolean";
  const bytes = isNumber
    ? Buffer.from(BigInt(argument).toString(16).padStart(16, "0"), "hex")
    : Buffer.from(argument ?? "");
  return Buffer.from([bytes.length >> 8, bytes.length, ...bytes, 0]);
}

function resultOf(code: string, printed: Buffer): Result {
  const values: Buffer[] = [];
  for (let at = 0; at < printed.length; at += 2 + printed.readUInt16BE(at))
    values.push(printed.subarray(at + 2, at + 2 + printed.readUInt16BE(at)));
  const numbers = values.map((one) => (one.length === 8 ? Number(one.readBigUInt64BE()) : NaN));
  return { code: code === "ok" ? "accepted" : code, values, numbers };
}

export class Probe {
  readonly emulator: Emulator;
  /** One for each call. */
  readonly costs: Cost[] = [];
  readonly #commands: Buffer[] = [];
  readonly #events = new EventEmitter();

  constructor(image: string) {
    this.emulator = new Emulator(image, {
      command: async () => {
        if (this.#commands.length === 0) await once(this.#events, "command");
        return this.#commands.shift();
      },
      result: (_, ...parts) => void this.#events.emit("result", ...parts),
      log: (_, line) => Promise.reject(new Error(String(line))),
    });
  }

  readonly call: Driver = async (command, ...args) => {
    this.#send(command, ...args);
    const result = await Promise.race([once(this.#events, "result"), this.emulator.ended]);
    const [code, cost, printed] = result as [Buffer, Buffer, Buffer];
    this.costs.push({ command, instructions: cost.readUInt32LE(0), stack: cost.readUInt32LE(4) });
    return resultOf(String(code), printed);
  };

  /** Resets the processor, which starts again with this flash. */
  reset(flash: NorFlash = this.emulator.flash): void {
    this.emulator.flash = flash;
    this.#send("reset");
  }

  #send(...words: Parameters<Driver>): void {
    this.#commands.push(Buffer.concat(words.map(encoded)));
    this.#events.emit("command");
  }
}
