/**
 * First contact of a device with validators, before it can verify their identity. It requests a trust bundle, which
 * then verifies them, so that the request for a certificate can use the same connections. With the bundle it gets
 * commitments for that request (`src/ca/core/ahead.ts`).
 */
import type { Client, Trust } from "../../base/net/client.js";
import { parseEndpoint } from "../../base/net/endpoint.js";
import { AHEAD, type Introduction, decodeIntroduction } from "../../ca/core/ahead.js";
import type { CommitmentAnswer } from "../../committee/core/api.js";
import { WHOLE_BUNDLE } from "../../ca/core/paths.js";
import { systemClock, untilAborted } from "../../base/runtime/clock.js";
import type { Transport } from "../mesh/transport.js";

/** Maximum length of a bundle. */
export const MAXIMUM_BUNDLE_BYTES = 100_000;
/**
 * Milliseconds after which a validator that responded without the bundle is also asked for it: the others need time to
 * respond and to be verified.
 */
const GRACE_MILLISECONDS = 500;
/** Maximum number of validators contacted at once, enough for the committees of most meshes. */
const MET_AT_ONCE = 8;

interface Contact {
  readonly client: Client;
  readonly answer: Promise<Introduction>;
}

export class Introductions {
  readonly #transport: Transport;
  readonly #contacts = new Map<string, Contact>();
  readonly #stop = new AbortController();
  /** Received responses, by endpoint. */
  readonly #answers = new Map<string, Introduction>();
  #givesCommitments = false;

  constructor(transport: Transport) {
    this.#transport = transport;
  }

  /**
   * Contacts validators in parallel, and asks each for FROST commitments for `messages` signatures.
   * @param withBundle number of validators asked for the whole bundle; the others send only commitments, since a bundle
   *   has several kilobytes
   */
  begin(endpoints: readonly string[], messages: number, withBundle: number): void {
    this.#givesCommitments = true;
    for (const [place, endpoint] of endpoints.slice(0, MET_AT_ONCE).entries()) {
      const path = `${WHOLE_BUNDLE}&${AHEAD}=${messages}${place < withBundle ? "" : "&bundle=none"}`;
      // An invalid endpoint is reported when its bundle is missing.
      if (isEndpoint(endpoint)) this.#meet(endpoint, path);
    }
  }

  /**
   * Returns an unverified trust bundle of a validator. @throws SwarmkeepError; Refusal `malformed`; the signal's reason
   */
  async bundle(endpoint: string, signal: AbortSignal): Promise<Uint8Array> {
    const { client, answer } = this.#contacts.get(endpoint) ?? this.#meet(endpoint, WHOLE_BUNDLE);
    const { bundle } = await untilAborted(answer, signal);
    if (bundle !== undefined) return bundle;
    // Wait before sending a second request. That request would occupy the connection, and cancelling it closes the
    // connection, so the certificate request would have to reconnect.
    await systemClock.sleep(GRACE_MILLISECONDS, signal);
    const request = { method: "GET", path: WHOLE_BUNDLE, maximumAnswerBytes: MAXIMUM_BUNDLE_BYTES, signal } as const;
    return (await client.request(request)).body;
  }

  /** Unverified mesh certificates from the responses, DER. */
  get authorities(): readonly Uint8Array[] {
    return [...this.#answers.values()].flatMap(({ authority }) => authority ?? []);
  }

  /**
   * Waits up to `milliseconds` for `count` validators to respond, and returns their FROST commitments by endpoint. The
   * result is empty on later calls, since commitments are single-use, and if fewer validators were contacted.
   */
  async commitments(count: number, milliseconds: number): Promise<ReadonlyMap<string, readonly CommitmentAnswer[]>> {
    const isAsked = this.#givesCommitments && this.#contacts.size >= count;
    this.#givesCommitments = false;
    if (!isAsked) return new Map();
    await this.#untilAnswered(count, milliseconds);
    return new Map([...this.#answers].map(([endpoint, { ahead }]) => [endpoint, ahead]));
  }

  async #untilAnswered(count: number, milliseconds: number): Promise<void> {
    const enough = new Promise<void>((resolve) => {
      const look = (): void => void (this.#answers.size >= count && resolve());
      look();
      for (const { answer } of this.#contacts.values()) answer.then(look, () => undefined);
    });
    const all = Promise.allSettled([...this.#contacts.values()].map(({ answer }) => answer));
    let timer: ReturnType<typeof setTimeout> | undefined;
    const late = new Promise((resolve) => (timer = setTimeout(resolve, milliseconds)));
    await Promise.race([enough, all, late]);
    clearTimeout(timer);
  }

  /**
   * Returns the client of a contacted validator, which from now on must satisfy `trust`; undefined if there is none.
   */
  async handOver(endpoint: string, trust: Trust, signal: AbortSignal | undefined): Promise<Client | undefined> {
    const contact = this.#contacts.get(endpoint);
    if (contact?.client.expect === undefined) return undefined;
    // The connection is free again once the validator has responded; a new one would take longer.
    await untilAborted(contact.answer, signal).catch(() => signal?.throwIfAborted());
    if (!this.#contacts.delete(endpoint)) return undefined;
    contact.client.expect(trust);
    return contact.client;
  }

  close(): void {
    this.#stop.abort(new Error("the device asks no more"));
    for (const { client } of this.#contacts.values()) client.close();
    this.#contacts.clear();
  }

  /**
   * Opens an unverified connection to a validator, and sends the first request.
   * @throws SwarmkeepError `bad-endpoint`
   */
  #meet(endpoint: string, path: string): Contact {
    parseEndpoint(endpoint);
    const client = this.#transport(endpoint, { kind: "unverified" });
    const answer = this.#ask(endpoint, client, path);
    answer.catch(() => undefined);
    const contact = { client, answer };
    this.#contacts.set(endpoint, contact);
    return contact;
  }

  async #ask(endpoint: string, client: Client, path: string): Promise<Introduction> {
    const { signal } = this.#stop;
    const request = { method: "GET", path, maximumAnswerBytes: MAXIMUM_BUNDLE_BYTES, signal, isPatient: true } as const;
    const { body } = await client.request(request);
    const introduction =
      path === WHOLE_BUNDLE ? { bundle: body, authority: undefined, ahead: [] } : decodeIntroduction(body);
    this.#answers.set(endpoint, introduction);
    return introduction;
  }
}

function isEndpoint(text: string): boolean {
  try {
    parseEndpoint(text);
    return true;
  } catch {
    return false;
  }
}
