/**
 * Runs `swarmkeep-lite run` in a network namespace of its own, until it has renewed. Prints the bytes of IP of each
 * exchange, by route. Unix sockets lead from there to the validators.
 */
import { spawn } from "node:child_process";
import { readFileSync } from "node:fs";
import { connect, createServer } from "node:net";
import { buffer } from "node:stream/consumers";

import { CA_PATH } from "../../src/ca/core/paths.js";
import { type Relay, sentBytes } from "./counted-network.js";

export interface LiteMeterSettings {
  readonly command: readonly string[];
  readonly relays: readonly Relay[];
  /** A file that takes the place of the first list. */
  readonly list: string;
}

const { command, relays, list } = JSON.parse(process.env["LITE_METER"] ?? "") as LiteMeterSettings;
const samples: Record<string, number[]> = {};
let last: { route: string; start: number } | undefined;

/** The agent waits while the counter is read. Without the request, that is the same point of every exchange. */
function count(request: Buffer): string {
  const route = /^\w+ (\/[a-z1/.]+?)\/?\d*[ ?]/.exec(request.toString("latin1"))?.[1] ?? "";
  const start = sentBytes() - request.length;
  if (last !== undefined) (samples[last.route] ??= []).push(start - last.start);
  if (last?.route === CA_PATH.certificate) agent.kill();
  last = { route, start };
  return route;
}

function withList(answer: Buffer): Buffer {
  const body = readFileSync(list);
  const head = answer.toString("latin1", 0, answer.indexOf("\r\n\r\n") + 4);
  return Buffer.concat([Buffer.from(head.replace(/(content-length: )\d+/i, `$1${body.length}`), "latin1"), body]);
}

for (const { port, path } of relays) {
  createServer({ noDelay: true }, (near) =>
    near.on("error", console.error).once("data", (request: Buffer) => {
      const isReplaced = count(request) === CA_PATH.crl && samples[CA_PATH.crl] === undefined;
      const far = connect(path);
      far.write(request);
      void buffer(far).then((answer) => near.end(isReplaced ? withList(answer) : answer));
    }),
  ).listen(port, "127.0.0.1");
}
const [program = "", ...words] = command;
const agent = spawn(program, words, { stdio: ["ignore", 2, 2] });
agent.once("exit", () => process.stdout.write(JSON.stringify(samples), () => process.exit()));
