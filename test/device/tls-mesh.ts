/** The test mesh over real TLS 1.3 on loopback, at the time of the real clock. */
import { MAXIMUM_ATTESTATION_LENGTH } from "../../src/attestation/core/attestation-request.js";
import { AHEAD } from "../../src/ca/core/ahead.js";
import { PATH } from "../../src/committee/core/api.js";
import { ATTESTATION_PATH } from "../../src/attestation/core/paths.js";
import { CA_PATH } from "../../src/ca/core/paths.js";
import { CHAIN_PATH } from "../../src/ca/core/roots/document-paths.js";
import { SHARD_PATH } from "../../src/shards/core/paths.js";
import { type RunningServer, type Route, startServer } from "../../src/base/net/server.js";
import { type TlsIdentity, tlsIdentity } from "../../src/base/net/tls-identity.js";
import { silentLogger } from "../../src/base/runtime/log.js";
import { Refusal } from "../../src/base/encoding/refusal.js";
import { SwarmkeepError } from "../../src/base/runtime/errors.js";
import { UNHURRIED } from "../base/net/unhurried.js";
import { LeapingClock, TestMesh, type Validator } from "./mesh-fixture.js";

/** A clock with the real time, whose sleeps take no time. */
export class RealClock extends LeapingClock {
  override now = (): number => Date.now();
}

export interface TlsMesh {
  readonly mesh: TestMesh;
  /** Servers by seat, from 1. */
  readonly servers: readonly RunningServer[];
  /** The servers in these seats present the swarm's certificate from now on, and the others a self-issued one. */
  certify(seats: readonly number[]): void;
  close(): Promise<void>;
}

function routesOf(validator: Validator): Route[] {
  const route = (method: Route["method"], path: string): Route => ({
    method,
    path,
    handle: ({ body, peer, parameters, query }) => {
      const { index, fleet, subject, digest = "" } = parameters;
      const full =
        index !== undefined
          ? `${CA_PATH.drlProof}/${index}?alg=${query.get("alg")}`
          : subject !== undefined
            ? `${SHARD_PATH.map}/${fleet}/${subject}`
            : query.has(AHEAD) || query.has("device") || path === SHARD_PATH.mapSign
              ? `${path}?${new URLSearchParams([...query]).toString()}`
              : path.replace(":digest", digest).replace(":fleet", fleet ?? "");
      const { channelBinding: binding, pskIdentity, certificate } = peer;
      return validator.answer({ path: full, body, binding, pskIdentity, certificate });
    },
  });
  return [
    route("GET", CA_PATH.bundle),
    route("GET", CA_PATH.authority),
    route("GET", CA_PATH.link),
    route("GET", CHAIN_PATH.chain),
    route("GET", CA_PATH.crl),
    route("GET", CA_PATH.drlHead),
    route("GET", `${ATTESTATION_PATH.appraisalPolicy}/:digest`),
    route("GET", `${CA_PATH.drlProof}/:index`),
    route("POST", CA_PATH.issue),
    route("POST", CA_PATH.renew),
    route("POST", CA_PATH.time),
    route("POST", PATH.frostSign),
    route("POST", CA_PATH.revoke),
    route("POST", CA_PATH.revocations),
    route("GET", `${SHARD_PATH.map}/:fleet/:subject`),
    route("POST", SHARD_PATH.mapSign),
    route("POST", `${SHARD_PATH.master}/:fleet`),
    route("POST", SHARD_PATH.shards),
    route("POST", ATTESTATION_PATH.credentialClaims),
    route("POST", ATTESTATION_PATH.tpmActivation),
    { ...route("POST", ATTESTATION_PATH.verdict), bodyBytes: MAXIMUM_ATTESTATION_LENGTH },
  ];
}

/** @param further returns more routes for all servers */
export async function startTlsMesh(n = 4, further: (mesh: TestMesh) => Route[] = () => []): Promise<TlsMesh> {
  const mesh = await TestMesh.create(n, new RealClock());
  const shared = further(mesh);
  const isOwn = ({ method, path }: Route): boolean => !shared.some((one) => one.method === method && one.path === path);
  const identities = await Promise.all(
    mesh.validators.map(({ tlsKey }) => tlsIdentity(tlsKey.export({ format: "der", type: "pkcs8" }))),
  );
  const servers = await Promise.all(
    mesh.validators.map(async (validator, i) => {
      const server = await startServer({
        port: 0,
        identity: identities[i] as TlsIdentity,
        preSharedKey: (identity) => validator.preSharedKeys.get(identity) ?? null,
        routes: [...routesOf(validator).filter(isOwn), ...shared],
        log: silentLogger,
        limits: UNHURRIED,
        explain: (error) =>
          error instanceof Refusal
            ? new SwarmkeepError(error.message, { kind: "refused", code: error.code, advice: "See the protocol." })
            : undefined,
      });
      validator.endpoint = `127.0.0.1:${server.port}`;
      return server;
    }),
  );
  await mesh.publishBundle();
  return {
    mesh,
    servers,
    certify(seats) {
      for (const [i, validator] of mesh.validators.entries()) {
        const { key, certificate } = identities[i] as TlsIdentity;
        const shown = seats.includes(validator.seat) ? mesh.memberCertificate(validator) : certificate;
        servers[i]?.renew({ key, chain: [shown] });
      }
    },
    close: async () => void (await Promise.all(servers.map((server) => server.close(0)))),
  };
}
