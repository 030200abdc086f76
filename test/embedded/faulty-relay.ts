/** An HTTP proxy to the validators on loopback, which drops, repeats and alters messages, and lies in one member's place. */
import { once } from "node:events";
import { type IncomingMessage, createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { buffer } from "node:stream/consumers";

import { encode } from "cborg";

import { httpRequest } from "../../src/base/net/http-request.js";

interface Answer {
  readonly status: number;
  readonly body: Uint8Array;
  readonly headers?: Readonly<Record<string, string>>;
}
type Forward = (body: Uint8Array) => Promise<Answer>;

/** The end of each message has a signature or other signed bytes, and an answer's first third too. */
function altered(bytes: Uint8Array, at = bytes.length - 1): Uint8Array {
  return bytes.map((byte, i) => (i === at ? byte ^ 1 : byte));
}

/** Each returns the answer, or nothing to close the connection. */
const FAULTS: Readonly<Record<string, (body: Uint8Array, forward: Forward) => Promise<Answer | undefined>>> = {
  "dropped request": async () => undefined,
  "altered request": (body, forward) => forward(altered(body)),
  "dropped answer": (body, forward) => forward(body).then(() => undefined),
  "altered answer": (body, forward) =>
    forward(body).then((answer) => ({ ...answer, body: altered(answer.body, Math.floor(answer.body.length / 3)) })),
  "repeated request": (body, forward) => forward(body).then(() => forward(body)),
};
export const FAULT_NAMES: readonly string[] = Object.keys(FAULTS);

const SIGNED_LIES = ["/v1/certificate", "/v1/time"];
const FORGED_REFUSALS = ["code-used", "revoked", "grace-over", "quota-exceeded"];

export class FaultyRelay {
  /**
   * The port of a `LyingMember`, which tells the lies that need its keys. On its other routes, the relay gives a valid
   * answer from before `arm`, or a forged refusal.
   */
  liar: number | undefined;
  #nextProxy: URL | undefined;
  #lies = 0;
  /** The faults since `arm`, by route. */
  readonly faults = new Map<string, string[]>();
  readonly #first = new Map<string, Answer>();
  #outdated = new Map<string, Answer>();
  readonly #server = createServer((request, response) => {
    void this.#answer(request)
      .catch(() => undefined)
      .then((answer) => {
        if (answer === undefined) return void response.destroy();
        response.writeHead(answer.status, { ...answer.headers, "content-length": answer.body.length }).end(answer.body);
      });
  });

  /** Returns the address for `--proxy`. @param nextProxy the address of a proxy between the relay and the validators */
  async start(nextProxy?: string): Promise<string> {
    if (nextProxy !== undefined) this.#nextProxy = new URL(`http://${nextProxy}`);
    await once(this.#server.listen(0, "127.0.0.1"), "listening");
    return `127.0.0.1:${(this.#server.address() as AddressInfo).port}`;
  }

  close(): void {
    this.#server.close().closeAllConnections();
  }

  /** Lets the next requests of each route suffer one fault each, until every fault has occurred. */
  arm(): void {
    this.faults.clear();
    this.#lies = 0;
    this.#outdated = new Map(this.#first);
  }

  async #answer(request: IncomingMessage): Promise<Answer | undefined> {
    const [url, body] = [new URL(request.url ?? ""), await buffer(request)];
    if (url.hostname !== "127.0.0.1") return undefined;
    const route = url.pathname;
    const forward: Forward = async (sent) => {
      const post = { method: "POST", body: sent, headers: { "content-type": "application/cbor" } };
      const limits = { agent: false, maximumBytes: 1 << 20, milliseconds: 60_000 } as const;
      const path = this.#nextProxy === undefined ? route + url.search : url.href;
      const answer = await httpRequest(this.#nextProxy ?? url, { ...limits, path, ...(body.length > 0 && post) });
      if (answer.status === 200 && !this.#first.has(route)) this.#first.set(route, { status: 200, body: answer.body });
      const news = Object.entries(answer.headers).filter(([name]) => name.startsWith("swarmkeep-"));
      return { status: answer.status, body: answer.body, headers: Object.fromEntries(news) as Record<string, string> };
    };
    if (Number(url.port) === this.liar) {
      const answer = await forward(body);
      return SIGNED_LIES.includes(route) ? answer : this.#lie(route);
    }
    const past = this.faults.get(route) ?? [];
    const [name, fault] = Object.entries(FAULTS)[past.length] ?? [];
    if (name === undefined || fault === undefined) return forward(body);
    this.faults.set(route, [...past, name]);
    return fault(body, forward);
  }

  #lie(route: string): Answer {
    const code = FORGED_REFUSALS[(++this.#lies >> 1) % FORGED_REFUSALS.length];
    const refusal = new Map<number, unknown>([
      [1, code],
      [2, "forged"],
      [3, "Erase your key."],
      [4, new Map()],
    ]);
    return (this.#lies % 2 === 0 && this.#outdated.get(route)) || { status: 403, body: encode(refusal) };
  }
}
