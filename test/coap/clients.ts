/** Programs for tests of the CoAP gateway, and a relay that loses and repeats their datagrams. */
import { spawnSync } from "node:child_process";
import { type Socket, createSocket } from "node:dgram";
import { once } from "node:events";
import { existsSync, readFileSync, rmSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";

import { expect } from "chai";

import { scratchFolder } from "../base/runtime/scratch.js";
import { run } from "../tools.js";

const EXAMPLE = fileURLToPath(new URL("../../examples/coap", import.meta.url));

/** Runs `define` if the C compiler finds these headers. */
export function withHeaders(headers: readonly string[], packages: string, define: () => void): void {
  const input = headers.map((header) => `#include <${header}>\n`).join("");
  if (spawnSync("cc", ["-fsyntax-only", "-x", "c", "-"], { input }).status === 0) define();
  else it.skip(`install gcc and ${packages} to run these tests`);
}

export const withMbedTls = (define: () => void): void => withHeaders(["mbedtls/ssl.h"], "libmbedtls-dev", define);

/** Builds a target of examples/coap without warnings. @returns its path */
export async function buildExample(target: "client" | "measured"): Promise<string> {
  const folder = await scratchFolder();
  const { code, stderr } = await run("make", ["-C", EXAMPLE, `OUT=${folder}`, "CFLAGS=-Werror", target], "", 120);
  expect(code, stderr).to.equal(0);
  return join(folder, target);
}

export interface CoapOutcome {
  /** Body of a successful response. */
  readonly body: Uint8Array | undefined;
  /** The log, which has the code and the diagnostic payload of other responses. */
  readonly said: string;
}

/** Runs libcoap's client with the files of `device coap` in `folder`. */
export async function coapClient(
  program: "coap-client-openssl" | "coap-client-gnutls",
  folder: string,
  url: string,
  ...options: readonly string[]
): Promise<CoapOutcome> {
  const out = join(folder, "response");
  const text = (name: string): string => readFileSync(join(folder, name), "utf8");
  rmSync(out, { force: true });
  const { stdout, stderr } = await run(
    program,
    ["-u", text("identity"), "-k", text("psk"), "-o", out, ...options, url],
    "",
    100,
  );
  return { body: existsSync(out) ? new Uint8Array(readFileSync(out)) : undefined, said: `${stdout}${stderr}` };
}

/** Options of libcoap's client that post a certificate request. */
export const posting = (file: string): string[] => ["-m", "post", "-t", "286", "-f", file];

/** Forwards datagrams on loopback between its newest client and a server, which always sees the same port. */
export class Relay {
  readonly fromClient: Buffer[] = [];
  readonly fromServer: Buffer[] = [];
  /** Returns whether a datagram is lost. */
  loses: (datagram: Buffer, from: "client" | "server") => boolean = () => false;
  readonly #socket: Socket = createSocket("udp4");
  readonly #serverPort: number;
  #clientPort = 0;

  private constructor(serverPort: number) {
    this.#serverPort = serverPort;
    this.#socket.on("message", (datagram, { port }) => {
      const isAnswer = port === serverPort;
      (isAnswer ? this.fromServer : this.fromClient).push(datagram);
      if (!isAnswer) this.#clientPort = port;
      if (this.#clientPort === 0 || this.loses(datagram, isAnswer ? "server" : "client")) return;
      this.#socket.send(datagram, isAnswer ? this.#clientPort : serverPort, "127.0.0.1");
    });
  }

  static async to(serverPort: number): Promise<Relay> {
    const relay = new Relay(serverPort);
    await once(relay.#socket.bind(0, "127.0.0.1"), "listening");
    return relay;
  }

  get port(): number {
    return this.#socket.address().port;
  }

  /** Sends a datagram to the server from the client's apparent address. */
  inject(datagram: Uint8Array): Promise<void> {
    return new Promise((resolve) => this.#socket.send(datagram, this.#serverPort, "127.0.0.1", () => resolve()));
  }

  close(): void {
    this.#socket.close();
  }
}
