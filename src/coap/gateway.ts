/**
 * A CoAP gateway (docs/protocol/constrained-devices.md): connects the DTLS server, CoAP, the resources and
 * the validators.
 */
import { MAXIMUM_CSR_LENGTH } from "../ca/core/x509/pkcs10.js";
import { CoapSession } from "./server/session.js";
import { type DtlsLimits, type DtlsServer, startDtlsServer } from "./dtls/server.js";
import type { Endpoint } from "../base/net/endpoint.js";
import { TokenBuckets } from "../base/net/token-buckets.js";
import { indexOfIdentity } from "../ca/core/pre-shared-key.js";
import type { Logger } from "../base/runtime/log.js";
import { EstCoaps, type GatewayIssuer } from "./est-coaps.js";
import { EstServers } from "./est-servers.js";
import type { GatewayFolder } from "./folder.js";
import { GATEWAY_CHAIN, TwinServers } from "./twin-servers.js";
import { GATEWAY_BUNDLE, GatewayRoots } from "./gateway-roots.js";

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
  readonly limits?: Partial<DtlsLimits>;
  readonly log: Logger;
}

/** @throws the errors of `startDtlsServer` */
export async function startGateway(options: GatewayOptions): Promise<DtlsServer> {
  const { folder, listen, validators, program, issuer = "ed25519", log } = options;
  const { meshId, rootCertificate, keys, certificates } = folder;
  const roots = await GatewayRoots.open(folder, folder.folder.file(GATEWAY_BUNDLE));
  const upstream = new EstServers({ meshId, rootCertificate, roots, endpoints: validators, log });
  const twins = new TwinServers(upstream, roots, folder.folder.file(GATEWAY_CHAIN));
  const resources = new EstCoaps({ meshId, upstream, twins, issuer, certificates, log });
  const lines = new TokenBuckets(FAILURE_LINES);
  const keyOf = (identity: string): Uint8Array | undefined => keys.get(indexOfIdentity(meshId, identity) ?? -1);
  const server = await startDtlsServer({
    ...listen,
    program,
    keyOf,
    limits: options.limits,
    onCrowded(address) {
      if (lines.take("crowded") === 0) log.warn({ address, limit: "handshakesPerAddress" }, "a handshake has to wait");
    },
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
