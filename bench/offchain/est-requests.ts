/** Enrolments by EST, each over a TLS connection of its own. */
import { X509Certificate, randomInt } from "node:crypto";
import { readFile } from "node:fs/promises";
import type { IncomingMessage } from "node:http";
import { request } from "node:https";
import { join } from "node:path";
import { text } from "node:stream/consumers";
import { type SecureContext, createSecureContext } from "node:tls";

import { enrolmentAttribute, makeCertificateRequest } from "../../src/ca/core/x509/csr-proofs.js";
import { pem } from "../../src/base/encoding/pem.js";
import { softwareIdentity } from "../../src/ca/client/provisioning/identity.js";
import { SwarmkeepError } from "../../src/base/statements/errors.js";
import { HttpError, RemoteError } from "../../src/base/net/error-body.js";
import { retry } from "../../src/base/runtime/retry.js";
import { provideIssuer, publicFolder } from "../../src/local/local-issuer.js";
import type { LocalMesh } from "../../src/local/local-mesh.js";
import { silent } from "./local-mesh.js";
import type { ProvisionedDevice } from "./provisioned-devices.js";
import { scatteredDevices } from "./scattered-devices.js";

export interface EstPort {
  /** The field in a validator's ready message that contains this port's address. */
  readonly name: "est" | "estP256";
  /** Trusts the root of its issuer. */
  readonly secureContext: SecureContext;
}

const trusting = (root: Uint8Array): SecureContext => createSecureContext({ ca: pem("CERTIFICATE", root) });

export function estPort(local: LocalMesh): EstPort {
  return { name: "est", secureContext: trusting(local.operator.root.certificate) };
}

/** Adds the P-256 issuer to a mesh, and returns its port. */
export async function twinPort(local: LocalMesh): Promise<EstPort> {
  await provideIssuer(local, silent);
  const root = new X509Certificate(await readFile(join(publicFolder(local.workspace), "p256-root.pem"))).raw;
  return { name: "estP256", secureContext: trusting(root) };
}

/** Returns functions that each get a certificate for another device. */
export async function estRequests(local: LocalMesh, count: number): Promise<((port: EstPort) => Promise<void>)[]> {
  return estRequestsOf(local, await scatteredDevices(local, count));
}

/** Returns a loopback address for each client, since validators limit the requests of one. */
export function addressOf(client: number): string {
  return `127.${1 + (client >> 15)}.${(client >> 7) & 255}.${1 + (client & 127)}`;
}

/** The functions throw a RemoteError for a response without a certificate. */
export function estRequestsOf(
  local: LocalMesh,
  devices: readonly ProvisionedDevice[],
): Promise<((port: EstPort) => Promise<void>)[]> {
  const { validators } = local.running;
  return Promise.all(
    devices.map(async ({ privateKey, provisioning }, position) => {
      const { key, sign } = softwareIdentity(privateKey);
      const { index, enrolment, scope } = provisioning;
      const attributes = [enrolmentAttribute({ index, enrolment, scope })];
      const csr = await makeCertificateRequest({ commonName: `device ${index}`, key, attributes }, sign);
      const sent = {
        method: "POST",
        headers: { "content-type": "application/pkcs10" },
        agent: false,
        localAddress: addressOf(position),
        timeout: 60_000,
      };
      const ask = async ({ name, ...tls }: EstPort): Promise<void> => {
        const url = `https://${String(validators[position % validators.length]?.ready[name])}/.well-known/est/simpleenroll`;
        const { response, body } = await new Promise<{ response: IncomingMessage; body: string }>((resolve, reject) => {
          const outgoing = request(url, { ...sent, ...tls });
          outgoing
            .on("error", (cause) => reject(failed(cause.message)))
            .once("timeout", () => outgoing.destroy(new Error("no response in time")))
            .once("response", (given) => {
              text(given).then((answer) => resolve({ response: given, body: answer }), reject);
            });
          outgoing.end(Buffer.from(csr).toString("base64"));
        });
        const { statusCode: status = 0, headers } = response;
        if (status === 200) return;
        const { message, kind, code, advice } = failed(`${status}: ${body}`);
        const retryAfter = headers["retry-after"];
        throw new RemoteError(message, {
          status,
          kind,
          code,
          advice,
          ...(retryAfter && { retryAfter: Number(retryAfter) }),
        });
      };
      return ask;
    }),
  );
}

/** Numbers of failed attempts, by status; 0 for a connection. */
export type Failures = Map<number, number>;

/** Repeats a request as a well-behaved EST client does: after Retry-After, or some seconds after a failed connection. */
export function followingRetryAfter<T>(enrol: () => Promise<T>, signal: AbortSignal, failures: Failures): Promise<T> {
  const delayAfter = (error: unknown): number | undefined => {
    const status = error instanceof HttpError ? error.status : 0;
    failures.set(status, 1 + (failures.get(status) ?? 0));
    if (!(error instanceof HttpError)) return randomInt(2_000, 10_000);
    return error.retryAfter === undefined ? undefined : 1000 * error.retryAfter + randomInt(1_000);
  };
  return retry(enrol, { signal, delayAfter });
}

function failed(answer: string): SwarmkeepError {
  const message = `an EST request failed with ${answer}`;
  return new SwarmkeepError(message, { kind: "network", code: "est", advice: "Run the benchmark again." });
}
