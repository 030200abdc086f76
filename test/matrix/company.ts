/** The company's CA above the mesh: an RSA root and a P-384 intermediate, which OpenSSL runs. */
import { generateKeyPairSync } from "node:crypto";
import { writeFile } from "node:fs/promises";
import { Agent } from "node:https";

import { expect } from "chai";

import { send } from "../acme/node/acme-user.js";
import { AS_CA, OpensslCa, textOf, verdictOf } from "../operator/company/openssl-ca.js";
import { exchange, generate } from "./gnutls.js";
import type { Mesh } from "./mesh.js";
import type { Verifier } from "./verifiers.js";

const LIMITS = [...AS_CA, "nameConstraints=critical,permitted;DNS:swarm.internal,permitted;DNS:test"];

/** Has the company certify the root key in force. */
export async function goUnderCompany(mesh: Mesh): Promise<void> {
  const root = mesh.company?.[0] ?? (await OpensslCa.create(mesh.path(), "RSA"));
  const intermediate =
    mesh.company?.[1] ?? (await OpensslCa.create(mesh.path(), "P-384", root, { extensions: LIMITS }));
  const [request, answer] = [mesh.path("mesh.csr"), mesh.path("company.pem")];
  await mesh.as("founder", "mesh company request --out", request);
  await writeFile(answer, [await intermediate.sign(await textOf(request)), intermediate.certificate, root.certificate]);
  const { company } = await mesh.as<{ company: { notAfter: number } }>("founder", "mesh company accept", answer);
  const { deadlines } = await mesh.as<{ deadlines: { subject: string; ends: number }[] }>("founder", "mesh status");
  expect(deadlines.find(({ subject }) => subject === "company-chain")?.ends, "deadline").to.equal(company.notAfter);
  mesh.company = [root, intermediate];
}

/**
 * Checks a chain as software that trusts only the company's root.
 * @param crl the file with the issuer's CRL, to check the CRLs of all CAs
 */
export async function expectUnderCompany(mesh: Mesh, chain: string, crl?: string): Promise<void> {
  const [root, intermediate] = mesh.company ?? expect.fail("no company");
  const allCrls = async (own: string): Promise<string> => {
    await mesh.as("founder", "mesh root-crl");
    await mesh.as("founder", "mesh issuer show --out", mesh.path("lists"));
    const files = [own, mesh.path("lists", "root-crl.pem"), mesh.path("lists", "company-crl.pem")];
    return (await Promise.all([...files.map(textOf), intermediate.crl(), root.crl()])).join("");
  };
  const verdict = await verdictOf(mesh.path(), await textOf(chain), root.certificate, crl && (await allCrls(crl)));
  expect(verdict, "under the company's root").to.equal("OK");
}

/** Checks that validators neither hand out the company's CAs as trust anchors, nor renew a device that it has certified. */
export async function expectNoAuthority(mesh: Mesh, verifier: Verifier): Promise<void> {
  const [, intermediate] = mesh.company ?? expect.fail("no company");
  const server = { port: mesh.contact.ports.ed25519, name: "127.0.0.1", roots: mesh.path("roots", "root.pem") };
  const agent = new Agent({ ca: await textOf(server.roots) });
  const { text } = await send(agent, "GET", `https://127.0.0.1:${server.port}/.well-known/est/fleet/cacerts`);
  expect(Buffer.from(text, "base64").toString("latin1"))
    .to.contain("P-256 root")
    .and.not.match(/Example|subordinate/);

  // The device's own key would be a proof by itself, since the registrar has listed it.
  const { privateKey, publicKey } = generateKeyPairSync("ec", { namedCurve: "P-256" });
  const key = await verifier.write("forged.key", privateKey.export({ format: "pem", type: "pkcs8" }));
  const copy = await intermediate.copyOf(
    await textOf(verifier.path("ed25519", "tls.crt")),
    verifier.path("ed25519", "tls.key"),
    await verifier.write("forged.pub", publicKey.export({ format: "pem", type: "spki" })),
  );
  const chain = await verifier.write("forged.pem", copy + intermediate.certificate);
  const body = (await generate("request", key, verifier.path("template"), { cn: "forged" })).replaceAll(/-.*-|\s/g, "");
  const head = [
    "host: 127.0.0.1",
    "connection: close",
    "content-type: application/pkcs10",
    `content-length: ${body.length}`,
  ];
  const request = ["POST /.well-known/est/simplereenroll HTTP/1.1", ...head, "", body].join("\r\n");
  expect(await exchange(server, request, { key, chain })).to.match(/HTTP\/1\.1 40[13]/);
}
