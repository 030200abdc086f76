/**
 * Runs the DTLS "engine", a child process compiled from native/dtls.c, and exchanges commands and events with it over
 * pipes.
 */
import { spawn } from "node:child_process";
import { resolve as absolute } from "node:path";
import type { Readable, Writable } from "node:stream";

import { SwarmkeepError } from "../../base/runtime/errors.js";

/** These numbers are also in native/dtls.c. */
export const SLOTS = 2_048;
export const KEY_LENGTH = 32;
export const PEER_LENGTH = 64;
export const COMMAND = { begin: 0, receive: 1, send: 2, close: 3, drop: 4 } as const;
export const EVENT = { ready: 0, datagram: 1, accepted: 2, identity: 3, open: 4, data: 5, closed: 6 } as const;
const VERSION = 1;

const HEADER_LENGTH = 5;
/** The engine is busy once this many bytes of commands are queued. */
const BACKLOG_BYTES = 1 << 18;
const START_MILLISECONDS = 30_000;
const STOP_MILLISECONDS = 5_000;

export interface Engine {
  command(kind: number, slot: number, content?: Uint8Array): void;
  /** Answers an `identity` event with the pre-shared key. The engine blocks until it has the answer. */
  giveKey(key: Uint8Array): void;
  readonly isBusy: boolean;
  /** Rejects with `dtls-failed` if the process ends before `stop`. */
  readonly ended: Promise<void>;
  /** Resolves when all earlier commands were executed, and the process has ended. */
  stop(): Promise<void>;
}

/** @throws SwarmkeepError `dtls-failed` */
export async function startEngine(
  program: string,
  onEvent: (kind: number, slot: number, content: Buffer) => void,
): Promise<Engine> {
  // Detached, so that Ctrl-C reaches only this process. The engine exits when its standard input closes.
  const child = spawn(absolute(program), [], { stdio: ["pipe", "pipe", "pipe", "pipe"], env: {}, detached: true });
  const [commands, events, errors, keys] = child.stdio as unknown as [Writable, Readable, Readable, Writable];
  let isStopping = false;
  let problem = "";
  const ended = new Promise<void>((resolve, reject) => {
    child.once("error", (error) => (problem ||= error.message));
    child.once("close", (code, signal) =>
      isStopping ? resolve() : reject(failed(program, problem || `it ended with ${signal ?? code}`)),
    );
  });
  const giveUp = (reason: string): void => {
    problem ||= reason;
    child.kill("SIGKILL");
  };
  // A broken pipe is reported as the end of the process.
  for (const stream of [commands, keys]) stream.on("error", () => undefined);
  errors.on("data", (text: Buffer) => (problem ||= text.toString("utf8").trim().split("\n")[0]?.slice(0, 300) ?? ""));

  const ready = new Promise<void>((resolve) => {
    let isReady = false;
    readFrames(events, (kind, slot, content) => {
      if (isReady) return onEvent(kind, slot, content);
      isReady = kind === EVENT.ready && content.length === 1 && content[0] === VERSION;
      if (isReady) resolve();
      else giveUp("it is not the program of this version");
    });
  });
  const late = setTimeout(() => giveUp("it does not respond"), START_MILLISECONDS);
  await Promise.race([ready, ended]).finally(() => clearTimeout(late));

  return {
    command(kind, slot, content = new Uint8Array()) {
      if (isStopping) return;
      const header = Uint8Array.of(kind, slot >> 8, slot, content.length >> 8, content.length);
      commands.write(Buffer.concat([header, content]));
    },
    giveKey: (key) => void keys.write(key),
    get isBusy() {
      return commands.writableLength > BACKLOG_BYTES;
    },
    ended,
    async stop() {
      isStopping = true;
      commands.end();
      const hung = setTimeout(() => child.kill("SIGKILL"), STOP_MILLISECONDS);
      await ended.catch(() => undefined);
      clearTimeout(hung);
    },
  };
}

function readFrames(stream: Readable, onFrame: (kind: number, slot: number, content: Buffer) => void): void {
  let rest: Buffer = Buffer.alloc(0);
  stream.on("data", (part: Buffer) => {
    rest = rest.length === 0 ? part : Buffer.concat([rest, part]);
    while (rest.length >= HEADER_LENGTH && rest.length >= HEADER_LENGTH + rest.readUInt16BE(3)) {
      const frame = rest.subarray(0, HEADER_LENGTH + rest.readUInt16BE(3));
      rest = rest.subarray(frame.length);
      onFrame(frame.readUInt8(0), frame.readUInt16BE(1), frame.subarray(HEADER_LENGTH));
    }
  });
}

function failed(program: string, problem: string): SwarmkeepError {
  return new SwarmkeepError(`the DTLS program ${program} failed: ${problem}`, {
    kind: "environment",
    code: "dtls-failed",
    advice:
      "Restart the gateway; with --dtls, run `swarmkeep coap build --out FILE` for the mbed TLS of this machine first.",
    details: { program },
  });
}
