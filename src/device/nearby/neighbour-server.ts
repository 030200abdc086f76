/**
 * The server of a device for its neighbours (docs/protocol/local-network.md, section 2): HTTP over TLS 1.3 like a
 * validator's, on Node alone, since a device has no web framework. Its key is new at each start and proves nothing.
 */
import type { IncomingMessage, ServerResponse } from "node:http";
import type { Socket } from "node:net";
import type { Duplex } from "node:stream";

import { pem } from "../../base/encoding/pem.js";
import { HttpError, encodeError, retryAfterOf, statusOf } from "../../base/net/error-body.js";
import { type HttpListener, tlsServer } from "../../base/net/http-listener.js";
import type { Link } from "../../base/net/mdns/links.js";
import { answerBadRequest, endWithError, expectToken, typed } from "../../base/net/server-errors.js";
import { generateTlsKey, tlsIdentity } from "../../base/net/tls-identity.js";
import { TLS_PROFILE } from "../../base/net/tls-profile.js";
import { TokenBuckets } from "../../base/net/token-buckets.js";
import type { Handover } from "./handover.js";
import type { Relay } from "./relay.js";

const LIMITS = {
  connections: 256,
  /** One for each seat of the largest committee, and some for public data. */
  connectionsPerAddress: 48,
  headerBytes: 2_048,
  headerMilliseconds: 5_000,
  requestMilliseconds: 5_000,
  silenceMilliseconds: 30_000,
} as const;
/** Rate limit per address, applied separately to handshakes and requests. */
const RATE = { perSecond: 10, burst: 100, maximumKeys: 1_024 } as const;

export interface NeighbourServerOptions {
  readonly link: Link;
  /** The TCP port; 0 selects a free port. */
  readonly port: number;
  readonly handover: Pick<Handover, "answer">;
  readonly relay: Pick<Relay, "connect">;
}

/** Serves clients of the link only. @throws SwarmkeepError `port-in-use`, `port-forbidden`, `address-unknown` */
export async function startNeighbourServer(options: NeighbourServerOptions): Promise<HttpListener> {
  const { link, port, handover, relay } = options;
  const [handshakes, requests] = [new TokenBuckets(RATE), new TokenBuckets(RATE)];
  const count = ({ socket }: IncomingMessage): void => expectToken(requests.take(socket.remoteAddress ?? ""));

  async function answer(request: IncomingMessage): Promise<Uint8Array> {
    count(request);
    const { method, url = "", headers } = request;
    const hasBody = Number(headers["content-length"] ?? 0) > 0 || headers["transfer-encoding"] !== undefined;
    if (method === "GET" && !hasBody) return handover.answer(url);
    throw new HttpError("a neighbour answers only GET and CONNECT, without a body", {
      status: 405,
      kind: "usage",
      code: "method-not-allowed",
      advice: "Send other requests to a validator.",
    });
  }

  function respond(request: IncomingMessage, response: ServerResponse): void {
    const send = (status: number, body: Uint8Array, headers = {}): void => {
      response.writeHead(status, { "content-type": "application/cbor", "content-length": body.length, ...headers });
      response.end(body);
    };
    answer(request).then(
      (body) => send(200, body, request.url?.startsWith("/crl/") ? { "content-type": "application/pkix-crl" } : {}),
      (raised: unknown) => {
        const error = typed(raised);
        const retryAfter = retryAfterOf(error);
        const headers = {
          connection: "close",
          allow: "GET, CONNECT",
          ...(retryAfter && { "retry-after": retryAfter }),
        };
        send(statusOf(error), encodeError(error), headers);
      },
    );
  }

  async function tunnel(request: IncomingMessage, client: Duplex, head: Buffer): Promise<void> {
    client.on("error", () => undefined);
    try {
      count(request);
      if (head.length > 0) client.unshift(head);
      await relay.connect(client, request.url ?? "");
    } catch (error) {
      endWithError(client, typed(error));
      client.once("finish", () => client.destroy());
    }
  }

  const { key, certificate } = await tlsIdentity(await generateTlsKey());
  const https = tlsServer(LIMITS, {
    ...TLS_PROFILE,
    key: key.export({ format: "pem", type: "pkcs8" }),
    cert: pem("CERTIFICATE", certificate),
  });
  const { server } = https;
  server.on("request", respond);
  server.on("connect", (request, client, head) => void tunnel(request, client, head));
  server.on("clientError", (error, socket) => answerBadRequest(error, socket as Socket));
  server.prependListener("connection", (socket: Socket) => {
    const { remoteAddress = "" } = socket;
    if (!link.has(remoteAddress) || handshakes.take(remoteAddress) > 0) socket.destroy();
  });
  return https.listen(link.address, port);
}
