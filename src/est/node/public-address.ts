/** How clients reach the ports of EST and ACME if a proxy or a forwarded port is between them and the validator. */
import { isIP } from "node:net";

import { formatEndpoint, parseEndpoint, parseListen } from "../../base/net/endpoint.js";
import type { Route } from "../../base/net/server.js";
import { SwarmkeepError } from "../../base/statements/errors.js";
import type { IssuerName } from "../../ca/core/issuer-name.js";

const MAXIMUM_PROXIES = 64;

export interface PublicAddressSettings {
  /** `host:port` at which clients reach the port of EST and ACME; by default the validator's host with that port. */
  readonly estEndpoint?: string;
  /** `host:port` at which clients reach the P-256 issuer's port. */
  readonly p256Endpoint?: string;
  /**
   * Addresses of TCP proxies whose connections to these ports begin with a header of the PROXY protocol; none by
   * default.
   */
  readonly estProxies?: readonly string[];
}

/** Validates the configured public endpoints and proxies. @throws SwarmkeepError `bad-endpoint`, `bad-proxy` */
export function checkPublicAddresses({ estEndpoint, p256Endpoint, estProxies = [] }: PublicAddressSettings): void {
  for (const endpoint of [estEndpoint, p256Endpoint]) if (endpoint !== undefined) parseEndpoint(String(endpoint));
  const isList = Array.isArray(estProxies) && estProxies.length <= MAXIMUM_PROXIES;
  const wrong: unknown = isList ? estProxies.find((one) => typeof one !== "string" || isIP(one) === 0) : estProxies;
  if (wrong === undefined) return;
  throw new SwarmkeepError(`${JSON.stringify(wrong).slice(0, 80)} is not valid for the addresses of proxies`, {
    kind: "usage",
    code: "bad-proxy",
    advice: `Give a list of at most ${MAXIMUM_PROXIES} IP addresses, without ports.`,
  });
}

/** Returns the origin for a port's URLs. Port 443 is omitted, since some clients remove it before they sign a URL. */
export function publicOrigin(
  settings: PublicAddressSettings & { readonly endpoint: string },
  issuer: IssuerName,
  port: number,
): string {
  const given = issuer === "p256" ? settings.p256Endpoint : settings.estEndpoint;
  const endpoint = given === undefined ? { ...parseListen(settings.endpoint), port } : parseEndpoint(given);
  return new URL(`https://${formatEndpoint(endpoint)}`).origin;
}

/**
 * A health check, so that a proxy routes clients only to validators that can sign.
 * @param expectReady throws if this validator cannot sign
 */
export function readyRoute(expectReady: () => unknown): Route {
  return {
    method: "GET",
    path: "/ready",
    async handle() {
      await expectReady();
      return { type: "text/plain", body: Buffer.from("ready\n") };
    },
  };
}
