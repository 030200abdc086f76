/** A CoAP gateway (docs/protocol.md, section 25): connects the DTLS server, CoAP, the resources and the validators. */
import { MAXIMUM_CSR_LENGTH } from "../core/x509/pkcs10.js";
import { CoapSession } from "./server/session.js";
import { type DtlsServer, startDtlsServer } from "./dtls/server.js";
import type { Endpoint } from "../../base/net/endpoint.js";
import { TokenBuckets } from "../../base/net/token-buckets.js";
import { indexOfIdentity } from "../core/pre-shared-key.js";
import type { Logger } from "../../base/runtime/log.js";
import { EstCoaps, type GatewayIssuer } from "./est-coaps.js";
import { EstServers } from "./est-servers.js";
import type { GatewayFolder } from "./folder.js";
import { TwinServers } from "./twin-servers.js";

/** Rate of log lines about failed handshakes, which anybody can cause. */
const FAILURE_LINES = { perSecond: 0.2, burst: 20 } as const;

export interface GatewayOptions {
  readonly folder: GatewayFolder;
  readonly listen: Endpoint;
  /** EST ports of validators, in the order in which they are asked. */
  readonly validators: readonly Endpoint[];
  /** Path of the built native/dtls.c. */
  readonly program: string;
  /** `ed25519` if not given. */
  readonly issuer?: GatewayIssuer;
  readonly log: Logger;
}

/** @throws SwarmkeepError those of `startDtlsServer` */
export async function startGateway(options: GatewayOptions): Promise<DtlsServer> {
  const { folder, listen, validators, program, issuer = "ed25519", log } = options;
  const { meshId, rootCertificate, keys, certificates } = folder;
  const upstream = new EstServers({ meshId, rootCertificate, endpoints: validators, log });
  const twins = new TwinServers(upstream, { meshId, rootCertificate });
  const resources = new EstCoaps({ meshId, upstream, twins, issuer, certificates, log });
  const lines = new TokenBuckets(FAILURE_LINES);
  const keyOf = (identity: string): Uint8Array | undefined => keys.get(indexOfIdentity(meshId, identity) ?? -1);
  const server = await startDtlsServer({
    ...listen,
    program,
    keyOf,
    accept({ identity, ...channel }) {
      const device = indexOfIdentity(meshId, identity) as number;
      return new CoapSession({
        ...channel,
        router: resources.routerFor(device),
        maximumBodyBytes: MAXIMUM_CSR_LENGTH,
        onFault: (error) => log.error({ device, error }, "a request failed"),
      });
    },
    onFailure(identity, address) {
      if (lines.take("all") > 0) return;
      const reason = keyOf(identity) === undefined ? "unknown identity" : "wrong key, or lost datagrams";
      log.warn({ client: identity.slice(0, 64), address, reason }, "a handshake failed");
    },
  });
  return {
    ...server,
    stop() {
      upstream.close();
      return server.stop();
    },
  };
}
