/** Runs an image on QEMU's Cortex-M4, and answers its calls of the host (embedded/sample/qemu/host.c). */
import { type ChildProcessWithoutNullStreams, spawn } from "node:child_process";
import { randomBytes } from "node:crypto";

import { NorFlash } from "./nor-flash.js";

export const QEMU = "qemu-system-arm";
const BOARD = "-machine mps2-an386 -display none -serial none -monitor none -nic none -semihosting";
/** Ties the board's timers to the count of instructions. */
const COUNTING = "-icount shift=0,sleep=off";

type Reply = Uint8Array | undefined | void;
/** Gets the size of the chip's buffer, and the call's arguments. */
export type HostCall = (capacity: number, ...args: Buffer[]) => Reply | Promise<Reply>;

const word = (bytes: Buffer | undefined, at = 0): number => (bytes as Buffer).readUInt32LE(4 * at);

export class Emulator {
  flash: NorFlash;
  /** Bytes of static data, and the peaks of stack and heap since the last reset. */
  memory = { data: 0, stack: 0, heap: 0 };
  /** Rejects when the emulator has ended, for whatever reason. */
  readonly ended: Promise<never>;
  readonly #child: ChildProcessWithoutNullStreams;

  constructor(image: string, peripherals: Record<string, HostCall>, flash = new NorFlash()) {
    this.flash = flash;
    // A chip ends by itself when its host has gone.
    this.#child = spawn(QEMU, [...`${BOARD} ${COUNTING}`.split(" "), "-kernel", image]);
    this.#child.stdin.on("error", () => undefined);
    const calls: Record<string, HostCall> = {
      flash: () => this.flash.bytes,
      erase: (_, sector) => this.flash.apply({ sector: word(sector), offset: 0, block: undefined }),
      program: (_, sector, offset, block) => this.flash.apply({ sector: word(sector), offset: word(offset), block }),
      random: (size) => randomBytes(size),
      memory: (_, sizes) => void (this.memory = { data: word(sizes), stack: word(sizes, 1), heap: word(sizes, 2) }),
      ...peripherals,
    };
    let said = "";
    this.#child.stderr.on("data", (text) => (said += String(text)));
    this.#child.on("error", (error) => (said += error.message));
    this.ended = this.#serve(calls).then(() => Promise.reject(new Error(`the emulator has ended: ${said}`)));
    this.ended.catch(() => this.powerOff());
  }

  /** QEMU handles no other signal while the chip waits for the host. */
  powerOff(): void {
    this.#child.kill("SIGKILL");
  }

  async #serve(calls: Record<string, HostCall>): Promise<void> {
    let received = Buffer.alloc(0);
    for await (const chunk of this.#child.stdout) {
      received = Buffer.concat([received, chunk as Buffer]);
      const [name, ...args] = partsOf(received) ?? [];
      if (name === undefined) continue;
      const reply = (await (calls[String(name)] as HostCall)(word(received), ...args)) ?? new Uint8Array();
      this.#child.stdin.write(Buffer.concat([new Uint8Array(Uint32Array.of(reply.length).buffer), reply]));
      received = Buffer.alloc(0);
    }
  }
}

/** Returns the name and the arguments of a call, once it is complete. */
function partsOf(call: Buffer): Buffer[] | undefined {
  const parts: Buffer[] = [];
  for (let at = 8; at + 4 <= call.length;) {
    const end = at + 4 + call.readUInt32LE(at);
    if (end > call.length) break;
    if (parts.push(call.subarray(at + 4, end)) === word(call, 1)) return parts;
    at = end;
  }
  return undefined;
}
