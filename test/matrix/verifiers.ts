/** The other side of each case: a device that verifies its peers. */
import { once } from "node:events";
import { readFile } from "node:fs/promises";
import type { AddressInfo } from "node:net";
import { createServer } from "node:tls";

import { expect } from "chai";

import { parsePem } from "../../src/base/encoding/pem.js";
import { eventually } from "../e2e/waiting.js";
import { run } from "../tools.js";
import { AgentDevice } from "./agent-device.js";
import { CHOICES } from "./choices.js";
import { type Device, certificatesIn } from "./device.js";
import { exchange } from "./gnutls.js";
import type { Mesh } from "./mesh.js";

export class Verifier extends AgentDevice {
  constructor(mesh: Mesh, name: string) {
    super(mesh, { key: "P-256 key", enrolment: "listed key", issuer: "ed25519", lifetime: "1d", part: "TLS" }, name);
  }

  override async look(): Promise<void> {
    for (const issuer of CHOICES.issuer) {
      // The first CRL of a new issuer follows its certificate.
      await eventually("the verifier has valid files", () =>
        this.run(`device run --once --issuer ${issuer} --out`, this.path(issuer)),
      );
    }
  }

  async lists(device: Device): Promise<boolean> {
    const serial = Buffer.from((await device.certificate()).serialNumber, "hex");
    const lists = parsePem(await readFile(this.path(device.setup.issuer, "crl.pem"), "utf8"));
    return lists.some(({ der }) => Buffer.from(der).includes(serial));
  }

  async permits(domain: string): Promise<boolean> {
    const files = await Promise.all(CHOICES.issuer.map((issuer) => certificatesIn(this.path(issuer, "ca.crt"))));
    return files.every((authorities) => authorities.some(({ raw }) => raw.includes(domain)));
  }

  /** For ACME, whose certificates are not for clients. gnutls-serv cannot be limited to loopback, so there is no handshake. */
  async verifyServer({ setup, credentials: { chain } }: Device): Promise<void> {
    const trust = ["-CAfile", this.path(setup.issuer, "ca.crt"), "-CRLfile", this.path(setup.issuer, "crl.pem")];
    const { code, stderr } = await run("openssl", [
      "verify",
      "-purpose",
      "sslserver",
      "-crl_check",
      ...trust,
      "-untrusted",
      chain,
      chain,
    ]);
    expect(code, stderr).to.equal(0);
  }

  /** Mutual TLS, in which the server checks CRLs. */
  async handshake(client: Device): Promise<void> {
    const file = (name: string): string => this.path(client.setup.issuer, name);
    const [key, ca, lists] = await Promise.all(
      ["tls.key", "ca.crt", "crl.pem"].map((name) => readFile(file(name), "utf8")),
    );
    // GnuTLS does not find the mesh's CAs within a chain to a company's root (docs/operate/company-root.md).
    const cert = (await certificatesIn(file("tls.crt"))).slice(0, this.mesh.company && 2).join("");
    const options = {
      key,
      cert,
      ca,
      crl: lists?.split(/(?=-----BEGIN)/),
      requestCert: true,
      rejectUnauthorized: false,
    };
    const server = createServer(options, (socket) => {
      const verdict = socket.authorized ? "accepted" : socket.authorizationError;
      socket.on("error", () => undefined).once("data", () => socket.end(`verdict: ${verdict}\n`));
    });
    await once(server.listen(0, "127.0.0.1"), "listening");
    try {
      const name = /DNS:([^,]+)/.exec((await certificatesIn(file("tls.crt")))[0].subjectAltName ?? "")?.[1] ?? "";
      const { port } = server.address() as AddressInfo;
      const log = await exchange({ port, name, roots: client.path("tls/ca.crt") }, "hello", client.credentials);
      expect(/verdict: (.*)/.exec(log)?.[1], "TLS").to.equal("accepted");
    } finally {
      server.close();
    }
  }
}
