/** The real step-ca on loopback, with its default database, and the files where `step ca init` puts them. */
import { spawn } from "node:child_process";
import { randomUUID, sign } from "node:crypto";
import { once } from "node:events";
import { mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";

import { expect } from "chai";

import { freePorts } from "../../../src/base/net/free-ports.js";
import { httpRequest } from "../../../src/base/net/http-request.js";
import { run } from "../../tools.js";
import { KEY_PAIRS } from "./made-ca.js";

/** All in PEM. */
export interface StepDevice {
  readonly key: string;
  readonly csr: string;
  readonly cert: string;
}

export class StepCa {
  url = "";
  stop = async (): Promise<void> => undefined;
  readonly #folder: string;
  readonly #provisioner = KEY_PAIRS.ed25519();

  constructor(folder: string) {
    this.#folder = folder;
  }

  #file(name: string): string {
    return join(this.#folder, name);
  }

  /** Makes a key, and a request or a certificate for it. */
  async #request(name: string, ...options: string[]): Promise<Omit<StepDevice, "cert">> {
    const words = "req -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -keyout".split(" ");
    const { code, stdout, stderr } = await run("openssl", [
      ...words,
      this.#file(name),
      "-subj",
      `/CN=${name}`,
      ...options,
    ]);
    expect(code, stderr).to.equal(0);
    return { key: readFileSync(this.#file(name), "utf8"), csr: stdout };
  }

  async initialise(): Promise<void> {
    mkdirSync(this.#file("certs"));
    const [root, intermediate] = [this.#file("certs/root_ca.crt"), this.#file("certs/intermediate_ca.crt")];
    const ofCa = ["-x509", "-addext", "keyUsage=critical,keyCertSign,cRLSign", "-out"];
    await this.#request("root", ...ofCa, root);
    await this.#request("intermediate", ...ofCa, intermediate, "-CA", root, "-CAkey", this.#file("root"));
  }

  /** @param settings further ones for ca.json */
  async start(settings: object = {}): Promise<void> {
    const address = `127.0.0.1:${(await freePorts(1))[0]}`;
    const key = { ...this.#provisioner.publicKey.export({ format: "jwk" }), kid: "admin" };
    const config = {
      root: "certs/root_ca.crt",
      crt: "certs/intermediate_ca.crt",
      key: "intermediate",
      address,
      dnsNames: ["127.0.0.1"],
      db: { type: "badgerv2", dataSource: "db" },
      authority: { provisioners: [{ type: "JWK", name: "admin", key }] },
    };
    writeFileSync(this.#file("ca.json"), JSON.stringify({ ...config, ...settings }));
    const env = { PATH: process.env["PATH"], HOME: this.#folder, STEPPATH: this.#folder };
    const child = spawn("step-ca", ["ca.json"], { cwd: this.#folder, env, stdio: ["ignore", "ignore", "pipe"] });
    const exited = once(child, "exit");
    this.url = `https://${address}`;
    this.stop = async () => {
      child.kill();
      await exited;
    };
    let output = "";
    await new Promise<void>((resolve, reject) => {
      child.stderr.on("data", (part: Buffer) => (output += part.toString()).includes("Serving HTTPS") && resolve());
      void exited.then(() => reject(new Error(`step-ca has ended:\n${output}`)), reject);
    });
  }

  /** Returns the certificate in the answer, if there is one. */
  async post(route: string, fields: object, by?: StepDevice): Promise<string> {
    const { status, body } = await httpRequest(`${this.url}/1.0/${route}`, {
      ...(by && { key: by.key, cert: by.cert }),
      ca: readFileSync(this.#file("certs/root_ca.crt")),
      method: "POST",
      body: JSON.stringify(fields),
      agent: false,
      maximumBytes: 65_536,
      milliseconds: 120_000,
    });
    expect(status, String(body)).to.be.oneOf([200, 201]);
    return (JSON.parse(String(body)) as { crt?: string }).crt ?? "";
  }

  /** Issues a certificate for a day, which began an hour ago. */
  async issue(name: string): Promise<StepDevice> {
    const [request, iat] = [await this.#request(name), Math.floor(Date.now() / 1000)];
    const claims = { iss: "admin", sub: name, aud: `${this.url}/1.0/sign`, iat, exp: iat + 300, jti: randomUUID() };
    const signed = [{ alg: "EdDSA", kid: "admin" }, claims]
      .map((part) => Buffer.from(JSON.stringify(part)).toString("base64url"))
      .join(".");
    const ott = `${signed}.${sign(undefined, Buffer.from(signed), this.#provisioner.privateKey).toString("base64url")}`;
    return { ...request, cert: await this.post("sign", { csr: request.csr, ott, notBefore: "-1h" }) };
  }

  async renew(device: StepDevice): Promise<StepDevice> {
    return { ...device, cert: await this.post("renew", {}, device) };
  }

  async rekey(device: StepDevice): Promise<StepDevice> {
    const request = await this.#request("next");
    return { ...request, cert: await this.post("rekey", { csr: request.csr }, device) };
  }
}
