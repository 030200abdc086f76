/** Speaks ACME with any server, one request at a time, and returns errors as they are. */
import { createHash } from "node:crypto";
import type { IncomingHttpHeaders } from "node:http";
import { type Agent, request } from "node:https";
import { text } from "node:stream/consumers";

import { makeCertificateRequest } from "../../../src/ca/core/x509/csr-proofs.js";
import { eventually } from "../../e2e/waiting.js";
import { type Holder, p256Holder } from "../../ca/core/fixtures.js";
import { AcmeClient } from "./acme-client.js";

/** The fields of all of ACME's objects that tests read. */
export interface AcmeObject {
  readonly [field: string]: unknown;
  readonly status?: string;
  readonly title?: string;
  readonly orders: string;
  readonly finalize: string;
  readonly certificate: string;
  readonly authorizations: readonly [string, ...string[]];
  readonly challenges: readonly { readonly type: string; readonly url: string; readonly token: string }[];
}

export interface Reply {
  readonly status: number;
  readonly headers: IncomingHttpHeaders;
  readonly location: string;
  readonly text: string;
  readonly json: AcmeObject;
  /** The status, and the type of a problem without its prefix. */
  readonly outcome: string;
}

export type Directory = Readonly<
  Record<"newNonce" | "newAccount" | "newOrder" | "keyChange" | "revokeCert" | "renewalInfo", string>
>;

export interface AcmeServer {
  readonly directory: Directory;
  /** Trusts its certificate. */
  readonly agent: Agent;
  /** Sets a TXT record where it looks for them. */
  publish(name: string, value: string): void;
}

export interface Binding {
  readonly keyId: string;
  readonly hmacKey: string;
}

export function send(
  agent: Agent,
  method: string,
  url: string,
  body?: Uint8Array,
  type = "application/jose+json",
): Promise<Reply> {
  return new Promise((resolve, reject) => {
    const outgoing = request(
      url,
      { method, agent, headers: { "content-type": type, "user-agent": "tests" } },
      (answer) => {
        const { statusCode: status = 0, headers } = answer;
        text(answer).then((content) => {
          const json = (content.startsWith("{") ? JSON.parse(content) : {}) as AcmeObject;
          const isProblem = headers["content-type"]?.startsWith("application/problem+json") === true;
          const outcome = [status, ...(isProblem ? String(json["type"]).split(":").slice(-1) : [])].join(" ");
          resolve({ status, headers, location: headers.location ?? "", text: content, json, outcome });
        }, reject);
      },
    );
    outgoing.once("error", reject).end(body);
  });
}

const digest = (content: string): string => createHash("sha256").update(content).digest("base64url");

export class AcmeUser {
  readonly server: AcmeServer;
  readonly client: AcmeClient;
  kid: string | undefined;

  constructor(server: AcmeServer, client = new AcmeClient(), kid?: string) {
    [this.server, this.client, this.kid] = [server, client, kid];
  }

  /** The same account at another server, or with another key. */
  at(server: AcmeServer, client = this.client): AcmeUser {
    return new AcmeUser(server, client, this.kid);
  }

  /** Canonical JSON. */
  get key(): string {
    const { crv, kty, x, y } = this.client.jwk;
    return JSON.stringify({ crv, kty, x, y });
  }

  async sign(url: string, payload: object | "" = "", header: object = {}): Promise<Buffer> {
    const { agent, directory } = this.server;
    const nonce = (await send(agent, "HEAD", directory.newNonce)).headers["replay-nonce"];
    const signer = url === directory.newAccount ? { jwk: this.client.jwk } : { kid: this.kid };
    return this.client.jws({ url, nonce, ...signer, ...header }, payload);
  }

  async post(url: string, payload: object | "" = "", header: object = {}): Promise<Reply> {
    return send(this.server.agent, "POST", url, await this.sign(url, payload, header));
  }

  async register({ keyId, hmacKey }: Binding, more: object = {}): Promise<Reply> {
    const { newAccount } = this.server.directory;
    const externalAccountBinding = this.client.binding(keyId, hmacKey, newAccount);
    const reply = await this.post(newAccount, { externalAccountBinding, termsOfServiceAgreed: true, ...more });
    if (reply.status < 300) this.kid = reply.location;
    return reply;
  }

  find(): Promise<Reply> {
    return this.post(this.server.directory.newAccount, { onlyReturnExisting: true });
  }

  /** The account's URL at this server. */
  get url(): string {
    const { pathname, search } = new URL(this.kid ?? "");
    return new URL(pathname + search, this.server.directory.newAccount).href;
  }

  update(payload: object | "" = ""): Promise<Reply> {
    return this.post(this.url, payload);
  }

  /** Returns the payload of a change of key. */
  succession(next: AcmeClient, fields: object = {}, header: object = {}): object {
    const inner = { account: this.kid, oldKey: this.client.jwk, ...fields };
    return JSON.parse(
      next.jws({ jwk: next.jwk, url: this.server.directory.keyChange, ...header }, inner).toString(),
    ) as object;
  }

  changeKey(...args: Parameters<AcmeUser["succession"]>): Promise<Reply> {
    return this.post(this.server.directory.keyChange, this.succession(...args));
  }

  order(names: readonly string[], more: object = {}): Promise<Reply> {
    return this.post(this.server.directory.newOrder, {
      identifiers: names.map((value) => ({ type: "dns", value })),
      ...more,
    });
  }

  /** Publishes the answer to an authorization's `dns-01`, and returns the challenge's URL. */
  async prepare(authorization: string): Promise<string> {
    const { challenges, identifier } = (await this.post(authorization)).json;
    const { url = "", token } = challenges.find(({ type }) => type === "dns-01") ?? {};
    this.server.publish(
      `_acme-challenge.${(identifier as { value: string }).value}`,
      digest(`${token}.${digest(this.key)}`),
    );
    return url;
  }

  /** Returns an order once it is neither pending nor being processed. */
  settled(url: string): Promise<Reply> {
    return eventually("the order is settled", async () => {
      const reply = await this.post(url);
      return ["pending", "processing"].includes(reply.json.status ?? "") ? undefined : { ...reply, location: url };
    });
  }

  async ready(names: readonly string[], more: object = {}): Promise<Reply> {
    const order = await this.order(names, more);
    if (order.status !== 201) throw new Error(order.text);
    for (const url of order.json.authorizations) await this.post(await this.prepare(url), {});
    return this.settled(order.location);
  }

  async finalize(order: Reply, holder: Holder = p256Holder("server"), wanted?: readonly string[]): Promise<Reply> {
    const names = wanted ?? (order.json["identifiers"] as { value: string }[]).map(({ value }) => value);
    const fields = { commonName: names[0] ?? "", key: holder.key, names };
    const csr = await makeCertificateRequest(fields, async (message) => holder.sign(message));
    return this.post(order.json.finalize, { csr: Buffer.from(csr).toString("base64url") });
  }

  /** Returns the chain of a new order, PEM. */
  async certificate(names: readonly string[], more: object = {}, holder?: Holder): Promise<string> {
    const order = await this.ready(names, more);
    const finalized = await this.finalize(order, holder);
    if (finalized.status !== 200) throw new Error(finalized.text);
    return (await this.post((await this.settled(order.location)).json.certificate)).text;
  }
}
