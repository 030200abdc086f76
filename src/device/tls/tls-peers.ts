/** The peers that a program expects in TLS, and their comparison with a certificate. */
import type { TLSSocket } from "node:tls";
import { inspect } from "node:util";

import { BoundedMap } from "../../base/collections/bounded-map.js";
import { addressBytes, addressText } from "../../base/encoding/ip-address.js";
import { Refusal } from "../../base/encoding/refusal.js";
import { peerCertificate } from "../../base/net/peer-certificate.js";
import { SwarmkeepError } from "../../base/runtime/errors.js";
import { isScope, scopeContains } from "../../base/statements/scope.js";
import { judgedCertificate } from "../../ca/core/x509/twin-original.js";
import { type DeviceCertificate, decodeDeviceCertificate } from "../../ca/core/x509/x509-leaf.js";
import type { PeerRefusal } from "./tls-list.js";

/** Describes a peer by at least one field. Its certificate has to match all that are given. */
export interface PeerName {
  /** The peer's scope is this one, or lies within it. */
  readonly scope?: string;
  /** The peer's index in the mesh. */
  readonly device?: number;
  /** One of the DNS names in the peer's certificate, or its IP address. The common name does not count. */
  readonly host?: string;
}

/** A scope, a `PeerName`, or a list of them, of which the peer has to match one. */
export type ExpectedPeers = string | PeerName | readonly (string | PeerName)[];

const IS_VALID: ReadonlyMap<string, (value: unknown) => boolean> = new Map([
  ["scope", (value: unknown) => typeof value === "string" && isScope(value)],
  ["device", (value: unknown) => Number.isSafeInteger(value) && (value as number) >= 0],
  ["host", (value: unknown) => typeof value === "string" && /^[\w.:-]+$/.test(value)],
]);

/**
 * Returns a checked copy. An unknown or undefined field is refused, since ignoring it would admit more peers.
 * @throws SwarmkeepError `peer-not-named`
 */
export function peerNames(expected: ExpectedPeers | undefined): readonly PeerName[] {
  const names = [expected].flat().map((one): PeerName => (typeof one === "string" ? { scope: one } : { ...one }));
  const isNamed = (name: PeerName): boolean => {
    const fields = Object.entries(name);
    return fields.length > 0 && fields.every(([field, value]) => IS_VALID.get(field)?.(value));
  };
  if (names.length > 0 && names.every(isNamed)) return names;
  const given = inspect(expected, { breakLength: Infinity }).slice(0, 200);
  throw new SwarmkeepError(
    `the expected peer ${given} needs a valid scope, device or host, and no other or undefined field`,
    {
      kind: "usage",
      code: "peer-not-named",
      advice: 'Give a scope such as "grp:local/brokers", `{ device: 7 }`, `{ host: "broker.example.com" }` or a list.',
    },
  );
}

/** Returns the reason to refuse a certificate that TLS has verified, unless it matches one of `names`. */
export function nameRefusal(certificate: Uint8Array, names: readonly PeerName[]): PeerRefusal | undefined {
  try {
    expectNamed(signingDevice(certificate), names);
    return undefined;
  } catch (error) {
    return error as PeerRefusal;
  }
}

/**
 * Returns the peer of a connection whose certificate was verified by TLS.
 * @param expected narrows the peers that the connection has admitted, for example for one route
 * @throws SwarmkeepError `no-certificate`, also unless `socket.authorized` is true; `out-of-scope`, `unexpected-peer`,
 * `peer-not-named`; Refusal
 * @example
 * ```ts
 * peerDevice(socket, "geo:u33").index; // => 257
 * ```
 */
export function peerDevice(socket: TLSSocket, expected?: ExpectedPeers): DeviceCertificate {
  const shown = peerCertificate(socket);
  if (shown === undefined) {
    throw new SwarmkeepError("the peer presented no certificate", {
      kind: "refused",
      code: "no-certificate",
      advice: "Give the server to `DeviceTls.protect`, which requests one.",
    });
  }
  if (!socket.authorized) {
    throw new SwarmkeepError(
      `TLS has not verified the peer's certificate: ${socket.authorizationError ?? "no result"}`,
      {
        kind: "refused",
        code: "no-certificate",
        advice: "Treat the peer as anonymous, or refuse such peers with `rejectUnauthorized: true`.",
      },
    );
  }
  const device = signingDevice(shown);
  if (expected !== undefined) expectNamed(device, peerNames(expected));
  return device;
}

/** Decoding takes longer than the peer's signature in the handshake, and devices connect to the same peers again. */
const decoded = new BoundedMap<string, DeviceCertificate>(256);

/** Decodes a certificate that TLS has verified in this handshake; of a twin, its original. */
export function cachedDevice(certificate: Uint8Array): DeviceCertificate {
  const name = Buffer.from(certificate).toString("latin1");
  return decoded.remember(name, () => decodeDeviceCertificate(judgedCertificate(Uint8Array.from(certificate))));
}

/** OpenSSL has checked clientAuth or serverAuth, but it takes keyAgreement in the place of digitalSignature. */
function signingDevice(certificate: Uint8Array): DeviceCertificate {
  const device = cachedDevice(certificate);
  if (device.x509.signsData) return device;
  throw new Refusal("wrong-kind", `the certificate of device ${device.index} lacks the usage digitalSignature`);
}

function expectNamed(peer: DeviceCertificate, names: readonly PeerName[]): void {
  const { index, scope } = peer;
  const inScope = names.filter((name) => name.scope === undefined || scopeContains(name.scope, scope));
  if (inScope.length === 0) {
    const expected = names.map((name) => name.scope).join(" or ");
    throw new SwarmkeepError(`device ${index} is certified for ${scope}, which is not within ${expected}`, {
      kind: "refused",
      code: "out-of-scope",
      advice:
        "Connect to a device of the expected scope. A server admits other fleets if `protect` lists their scopes.",
      details: { index, scope },
    });
  }
  if (inScope.some(({ device = index, host }) => device === index && (host === undefined || hasHost(peer, host)))) {
    return;
  }
  throw new SwarmkeepError(`device ${index} of ${scope} is not the expected peer ${JSON.stringify(names)}`, {
    kind: "refused",
    code: "unexpected-peer",
    advice: "Check the peer's address, and the index and the names in its certificate.",
    details: { index, scope },
  });
}

function hasHost({ names, ownNames = [] }: DeviceCertificate, host: string): boolean {
  const address = addressBytes(host);
  if (address !== undefined) return ownNames.some((name) => name === addressText(address));
  return names.includes(host.toLowerCase().replace(/\.$/, ""));
}
