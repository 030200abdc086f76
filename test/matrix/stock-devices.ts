/** Devices that have only a stock client of EST or ACME. They trust the root that they got from the factory. */
import { copyFile, readFile, rename } from "node:fs/promises";
import { Agent } from "node:https";
import { X509Certificate } from "node:crypto";

import { parseSinglePem } from "../../src/base/encoding/pem.js";
import { decodeCertsOnly } from "../../src/ca/core/x509/cms.js";
import { identifierOf } from "../acme/node/acme-mesh.js";
import { AcmeUser, type Binding, type Directory, type Reply, send } from "../acme/node/acme-user.js";
import { Device, QUOTA } from "./device.js";
import { type Credentials, exchange, generate } from "./gnutls.js";

const ROOT_FILES = { ed25519: "root.pem", p256: "p256-root.pem" } as const;

abstract class StockDevice extends Device {
  protected async manufacture(): Promise<string[]> {
    await this.makeKey("tls/tls.key");
    await copyFile(this.mesh.path("roots", ROOT_FILES[this.setup.issuer]), this.path("tls/ca.crt"));
    return this.inventory();
  }

  /** Returns the options of `fleet provision`, once the device has its key. */
  protected inventory(): Promise<string[]> {
    return this.withoutKey("est");
  }

  protected async repair(label: string): Promise<string[]> {
    await this.makeKey("next.key", label);
    return [];
  }

  protected async reset(): Promise<void> {
    if (this.setup.key !== "token key") await rename(this.path("next.key"), this.credentials.key);
  }

  protected get server() {
    return { port: this.mesh.contact.ports[this.setup.issuer], name: "127.0.0.1", roots: this.path("tls/ca.crt") };
  }

  protected async request(fields: object): Promise<Buffer> {
    const text = await generate("request", this.credentials.key, this.path("template"), fields);
    return Buffer.from(parseSinglePem(text.replaceAll("NEW ", ""), "CERTIFICATE REQUEST"));
  }

  async look(): Promise<void> {}
}

export class EstDevice extends StockDevice {
  #subjects = 0;

  async #ask(operation: string, { body = "", password = "", own = undefined as Credentials | undefined } = {}) {
    const lines = [
      `${body ? "POST" : "GET"} /.well-known/est/${operation} HTTP/1.1`,
      "host: 127.0.0.1",
      "connection: close",
      ...(body ? ["content-type: application/pkcs10", `content-length: ${body.length}`] : []),
      ...(password ? [`authorization: Basic ${btoa(`${this.name}:${password}`)}`] : []),
    ];
    const log = await exchange(this.server, [...lines, "", body].join("\r\n"), own);
    const [, status, content = log] = /HTTP\/1\.1 (\d+).*?\r\n\r\n(.*?)(- Peer has closed|$)/s.exec(log) ?? [];
    if (status !== "200") throw new Error(`${operation}: ${status} ${content}`);
    return decodeCertsOnly(Buffer.from(content, "base64")).map((one) => new X509Certificate(one));
  }

  async #certify(operation: string, proof: { password: string } | { own: Credentials }): Promise<void> {
    const body = (await this.request({ cn: `subject ${this.#subjects}` })).toString("base64");
    const [own] = (await this.#ask(operation, { body, ...proof })) as [X509Certificate];
    const authorities = await this.#ask(this.mesh.company ? "company/cacerts" : "cacerts");
    const chainFrom = (below: X509Certificate): X509Certificate[] => {
      const issuer = authorities.find((one) => one.issuer !== one.subject && below.checkIssued(one));
      return [below, ...(issuer === undefined ? [] : chainFrom(issuer))];
    };
    await this.write("tls/tls.crt", chainFrom(own).join(""));
  }

  /** The inventory can have the certificate of an RSA key, whose device then needs no further command. */
  get #isListedByCertificate(): boolean {
    return this.setup.key === "RSA key" && this.setup.enrolment === "factory certificate";
  }

  async #factoryCertificate(key = this.credentials.key): Promise<string> {
    const text = await generate("self-signed", key, this.path("template"), { cn: this.name });
    return this.write("factory.pem", text);
  }

  protected override async inventory(): Promise<string[]> {
    return this.#isListedByCertificate ? [`--inventory=${await this.#factoryCertificate()}`] : super.inventory();
  }

  async enrol(): Promise<void> {
    if (this.setup.enrolment === "EST code") return this.#certify("simpleenroll", { password: await this.newCode() });
    const { key } = this.credentials;
    const chain = await this.#factoryCertificate();
    if (this.handed === undefined && !this.#isListedByCertificate)
      await this.byRegistrar(`fleet factory-keys ${this.batch} --certificates`, chain);
    await this.#certify("simpleenroll", { own: { key, chain } });
  }

  protected override async repair(label: string): Promise<string[]> {
    await super.repair(label);
    if (this.setup.enrolment === "EST code") return [];
    const key =
      this.setup.key === "token key" ? this.credentials.key.replace(this.label, label) : this.path("next.key");
    return ["--key", await this.#factoryCertificate(key)];
  }

  /** RSA and Ed25519 repeat the bytes of the last request. The same certificate is a valid answer, unless it is outdated. */
  async renew(): Promise<void> {
    const before = await this.certificate();
    await this.#certify("simplereenroll", { own: this.credentials });
    const isOutdated = this.ownName !== undefined && before.checkHost(this.ownName) === undefined;
    if (isOutdated || !before.raw.equals((await this.certificate()).raw)) return;
    this.#subjects++;
    await this.#certify("simplereenroll", { own: this.credentials });
  }
}

function accepted(reply: Reply): Reply {
  if (reply.status >= 300) throw new Error(`ACME: ${reply.text}`);
  return reply;
}

export class AcmeDevice extends StockDevice {
  #user!: AcmeUser;
  #domain = "";
  /** Orders of the device under its present index. */
  #orders = 0;

  async #directory() {
    const agent = new Agent({ ca: await readFile(this.server.roots), keepAlive: true });
    const { json } = accepted(await send(agent, "GET", `https://127.0.0.1:${this.server.port}/acme/directory`));
    const publish = (name: string, value: string): void => void this.mesh.names.texts.set(name, value);
    return { directory: json as unknown as Directory, agent, publish };
  }

  override async configure(): Promise<void> {
    await super.configure();
    const binding = await this.byRegistrar<Binding & { deviceDomain: string }>(
      `fleet acme ${this.batch} --device index:${this.index}`,
    );
    this.#domain = binding.deviceDomain;
    await this.#createAccount(binding);
  }

  protected override async repair(label: string): Promise<string[]> {
    return [...(await super.repair(label)), "--credential=acme"];
  }

  protected override async reset(): Promise<void> {
    await super.reset();
    this.#orders = 0;
    this.#domain = this.#domain.replace(/\d+/, String(this.index));
    await this.#createAccount(this.handed?.acme as Binding);
  }

  async #createAccount(binding: Binding): Promise<void> {
    this.#user = new AcmeUser(await this.#directory());
    accepted(await this.#user.register(binding));
  }

  /** A server chooses its names in its orders. */
  override async rename(domain: string): Promise<void> {
    this.ownName = `d${this.index}.${domain}`;
  }

  enrol(): Promise<void> {
    return this.renew();
  }

  async renew(): Promise<void> {
    const user = this.#user.at(await this.#directory());
    user.kid = accepted(await user.find()).location;
    const name = this.ownName ?? `www.${this.#domain}`;
    // Once half of the quota is used, an order without `replaces` gets the existing certificate.
    const isForced = this.#orders >= QUOTA / 2;
    const order = await user.ready(
      [name],
      isForced ? { replaces: identifierOf(String(await this.certificate())) } : {},
    );
    this.#orders++;
    const csr = (await this.request({ cn: name, dns_name: name })).toString("base64url");
    accepted(await user.post(order.json.finalize, { csr }));
    await this.write(
      "tls/tls.crt",
      accepted(await user.post((await user.settled(order.location)).json.certificate)).text,
    );
    user.server.agent.destroy();
  }
}
