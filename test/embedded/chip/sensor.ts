/** A chip that runs embedded/sample, with the peripherals of embedded/sample/qemu/peripherals.c. */
import { EventEmitter, once } from "node:events";
import { type IncomingMessage, request } from "node:http";
import { type Socket, connect } from "node:net";
import { buffer } from "node:stream/consumers";

import { Emulator, type HostCall } from "./emulator.js";
import { NorFlash } from "./nor-flash.js";

/** As in board.h and main.c. */
const CAUSE = { reading: 1, button: 2, frame: 3 };
export const FRAME = { challenge: 1, presentation: 2, proof: 3 };
export const AUDIENCE = "sensors";

const PATIENCE_SECONDS = 300;

export class Sensor {
  readonly settings = new Map<string, Uint8Array | string>();
  /** Whether it can reach the validators. */
  isOnline = true;
  brokerPort = 0;
  /** Is added to the clock. */
  sleptSeconds = 0;
  /** Gets the frames that it transmits. */
  neighbour: (kind: number, content: Buffer) => void = () => undefined;

  readonly #flash: NorFlash;
  readonly #lines: string[] = [];
  readonly #events = new EventEmitter();
  readonly #image: string;
  readonly #print: (line: string) => void;
  #pending: Buffer[] = [];
  #emulator: Emulator | undefined;
  #broker: Socket | undefined;

  constructor(image: string, print: (line: string) => void, flash = new NorFlash()) {
    [this.#image, this.#print, this.#flash] = [image, print, flash];
  }

  get memory(): Emulator["memory"] {
    return (this.#emulator as Emulator).memory;
  }

  /** Starts or restarts the chip. Only its flash remains. */
  powerOn(): void {
    this.powerOff();
    this.#lines.length = 0;
    this.#emulator = new Emulator(this.#image, this.#peripherals(), this.#flash);
  }

  powerOff(): void {
    this.#emulator?.powerOff();
    this.#broker?.destroy();
  }

  readonly measure = (reading: string): void => this.#raise(CAUSE.reading, 0, Buffer.from(reading));
  readonly pressButton = (): void => this.#raise(CAUSE.button, 0, new Uint8Array());
  readonly receive = (kind: number, content: Uint8Array): void => this.#raise(CAUSE.frame, kind, content);

  /** Drops the lines of its log up to the next one that matches, and returns the match. */
  async says(wanted: RegExp): Promise<RegExpExecArray> {
    const signal = AbortSignal.timeout(1000 * PATIENCE_SECONDS);
    for (;;) {
      while (this.#lines.length === 0) {
        await Promise.race([once(this.#events, "line", { signal }), this.#emulator?.ended]).catch((cause: unknown) => {
          throw new Error(`the chip has not said ${wanted}`, { cause });
        });
      }
      const match = wanted.exec(this.#lines.shift() as string);
      if (match !== null) return match;
    }
  }

  #raise(cause: number, kind: number, content: Uint8Array): void {
    this.#pending.push(Buffer.from([cause, kind, ...content]));
    this.#events.emit("event");
  }

  #now(): number {
    return Math.floor(performance.now()) + 1000 * this.sleptSeconds;
  }

  #peripherals(): Record<string, HostCall> {
    let chunks: AsyncIterator<Buffer, undefined>;
    let unread: Buffer;
    // An earlier run may still be waiting, and must not take this one's events.
    const pending: Buffer[] = (this.#pending = []);
    return {
      clock: () => new Uint8Array(BigUint64Array.of(BigInt(this.#now())).buffer),
      setting: (_, name) => Buffer.from(this.settings.get(String(name)) ?? ""),
      log: (_, line) => {
        this.#print(String(line));
        this.#lines.push(String(line));
        this.#events.emit("line");
      },
      wait: async (_, until) => {
        const milliseconds = Math.min(Number(until.readBigUInt64LE()) - this.#now(), 2 ** 30);
        if (pending.length === 0 && milliseconds > 0)
          await once(this.#events, "event", { signal: AbortSignal.timeout(milliseconds) }).catch(() => undefined);
        return pending.shift();
      },
      transmit: (_, kind, content) => this.neighbour(kind.readUInt8(), content),
      http: (capacity, ...parts) => (this.isOnline ? exchange(capacity, parts).catch(() => undefined) : undefined),
      connect: async () => {
        this.#broker = connect(this.brokerPort, "127.0.0.1").on("error", () => undefined);
        [chunks, unread] = [this.#broker[Symbol.asyncIterator](), Buffer.alloc(0)];
        return Uint8Array.of(
          await once(this.#broker, "connect").then(
            () => 1,
            () => 0,
          ),
        );
      },
      send: (_, data) => void this.#broker?.write(data),
      receive: async (capacity) => {
        if (unread.length === 0) unread = (await chunks.next().catch(() => undefined))?.value ?? unread;
        const data = unread.subarray(0, capacity);
        unread = unread.subarray(capacity);
        return data;
      },
      disconnect: () => void this.#broker?.end(),
    };
  }
}

/** Returns the status and the size of the headers in two bytes each, the headers, and the body. */
async function exchange(capacity: number, parts: Buffer[]): Promise<Buffer | undefined> {
  const [host, port, path, body, timeout] = parts as [Buffer, Buffer, Buffer, Buffer, Buffer];
  const sent = request({
    host: String(host),
    port: port.readUInt16LE(),
    path: String(path),
    agent: false,
    signal: AbortSignal.timeout(timeout.readUInt32LE()),
    ...(body.length > 0 && { method: "POST", headers: { "content-type": "application/cbor" } }),
  });
  const [response] = (await once(
    sent.end(body).on("error", () => undefined),
    "response",
  )) as [IncomingMessage];
  const lines = Object.entries(response.headers).map(([name, value]) => `${name}: ${String(value)}\r\n`);
  const headers = Buffer.from(lines.join(""));
  const sizes = new Uint8Array(Uint16Array.of(response.statusCode ?? 0, headers.length).buffer);
  const answer = Buffer.concat([sizes, headers, await buffer(response)]);
  return answer.length <= capacity ? answer : undefined;
}
