/** An ACME client (RFC 8555) with an address and an account of its own, which orders one name by `dns-01`. */
import { X509Certificate, createHash } from "node:crypto";
import type { IncomingHttpHeaders } from "node:http";
import { Agent, request } from "node:https";
import { text } from "node:stream/consumers";
import { setTimeout as sleep } from "node:timers/promises";

import { makeCertificateRequest } from "../../src/ca/core/x509/csr-proofs.js";
import { generateDeviceKey, softwareIdentity } from "../../src/ca/client/provisioning/identity.js";
import type { AcmeCredential } from "../../src/fleet/acme-credential.js";
import { systemCode } from "../../src/base/runtime/errors.js";
import { KEY_TYPE } from "../../src/base/statements/cose.js";
import { AcmeClient } from "../../test/acme/node/acme-client.js";

/** Attempts of a request that is answered with Retry-After or `badNonce`, or whose connection is closed. */
const ATTEMPTS = 20;
const REQUEST_MILLISECONDS = 60_000;
const POLL_MILLISECONDS = 3_000;

interface Reply {
  readonly status: number;
  readonly headers: IncomingHttpHeaders;
  readonly body: string;
}

interface Challenge {
  readonly type: string;
  readonly url: string;
  readonly token: string;
  readonly error?: { readonly title: string };
}

interface OrderState {
  readonly status: string;
  readonly certificate?: string;
  readonly error?: { readonly title: string };
}

export class AcmeSession {
  /** The number of requests that this client retried. */
  repeated = 0;
  readonly #client = new AcmeClient();
  readonly #agent: Agent;
  readonly #base: string;
  #nonce: string | undefined;
  #account: string | undefined;

  /** @param base `https://host:port/acme` @param ca root certificate, PEM */
  constructor(base: string, ca: string, localAddress: string) {
    this.#base = base;
    this.#agent = new Agent({ keepAlive: true, maxSockets: 1, ca, localAddress });
  }

  async register({ keyId, hmacKey }: AcmeCredential): Promise<void> {
    const url = `${this.#base}/new-account`;
    const { headers } = await this.#post(url, { externalAccountBinding: this.#client.binding(keyId, hmacKey, url) });
    this.#account = headers.location;
  }

  /** @param publish sets a TXT record @throws Error with the step that failed */
  async order(name: string, publish: (record: string, value: string) => void): Promise<void> {
    const identifiers = [{ type: "dns", value: name }];
    const created = await this.#post(`${this.#base}/new-order`, { identifiers });
    const { location = "" } = created.headers;
    const order = JSON.parse(created.body) as { authorizations: [string]; finalize: string };
    const look = () => this.#json<{ status: string; challenges: Challenge[] }>(order.authorizations[0], "");
    let authorization = await look();
    const { url, token } = authorization.challenges.find(({ type }) => type === "dns-01") as Challenge;
    const { crv, kty, x, y } = this.#client.jwk;
    publish(`_acme-challenge.${name}`, digest(`${token}.${digest(JSON.stringify({ crv, kty, x, y }))}`));
    await this.#post(url, {});
    while (authorization.status === "pending") authorization = await sleep(POLL_MILLISECONDS).then(look);
    if (authorization.status !== "valid") throw new Error(`challenge: ${authorization.challenges[0]?.error?.title}`);

    const { key, sign } = softwareIdentity(generateDeviceKey(KEY_TYPE.p256));
    const csr = Buffer.from(await makeCertificateRequest({ commonName: name, key, names: [name] }, sign));
    let state = await this.#json<OrderState>(order.finalize, { csr: csr.toString("base64url") });
    while (state.status === "processing")
      state = await sleep(POLL_MILLISECONDS).then(() => this.#json<OrderState>(location, ""));
    const { certificate, error } = state;
    if (certificate === undefined) throw new Error(`order: ${error?.title}`);
    const chain = (await this.#post(certificate, "")).body.split(/(?=-----BEGIN)/);
    const [own, issuer] = chain.map((one) => new X509Certificate(one)) as [X509Certificate, X509Certificate];
    if (own.checkHost(name) === undefined || !own.verify(issuer.publicKey)) throw new Error("invalid certificate");
  }

  close(): void {
    this.#agent.destroy();
  }

  async #json<T>(url: string, payload: object | ""): Promise<T> {
    return JSON.parse((await this.#post(url, payload)).body) as T;
  }

  async #post(url: string, payload: object | ""): Promise<Reply> {
    for (let attempt = 1; ; attempt++, this.repeated++) {
      let reply = this.#nonce === undefined ? await this.#send(`${this.#base}/nonce`) : undefined;
      if (this.#nonce !== undefined) {
        const signer = this.#account === undefined ? { jwk: this.#client.jwk } : { kid: this.#account };
        reply = await this.#send(url, this.#client.jws({ url, nonce: this.#nonce, ...signer }, payload));
        if (reply.status === 200 || reply.status === 201) return reply;
      }
      const { status, headers, body } = reply as Reply;
      const isPassing = headers["retry-after"] !== undefined || body.includes("badNonce");
      if (!isPassing || attempt === ATTEMPTS) throw new Error(`${url.split("/")[4]}: ${status} ${body.slice(0, 120)}`);
      await sleep(1000 * Number(headers["retry-after"] ?? 0));
    }
  }

  #send(url: string, body?: Buffer): Promise<Reply> {
    return new Promise((resolve, reject) => {
      const post = body && { method: "POST", headers: { "content-type": "application/jose+json" } };
      const signal = AbortSignal.timeout(REQUEST_MILLISECONDS);
      const sent = request(url, { agent: this.#agent, signal, ...post }, (answer) => {
        const { statusCode: status = 0, headers } = answer;
        this.#nonce = headers["replay-nonce"] as string | undefined;
        text(answer).then((content) => resolve({ status, headers, body: content }), reject);
      });
      // A server closes connections of a client that is too slow, as one process with all clients can be.
      const closed = { status: 0, headers: { "retry-after": "1" }, body: "the connection was closed" };
      sent.on("error", (error) => (systemCode(error) === "ECONNRESET" ? resolve(closed) : reject(error))).end(body);
    });
  }
}

const digest = (content: string): string => createHash("sha256").update(content).digest("base64url");
