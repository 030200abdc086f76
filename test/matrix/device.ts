/** A device in a fleet of its own: its key, its files and its registration. */
import { type KeyObject, X509Certificate, createPublicKey, generateKeyPairSync } from "node:crypto";
import { mkdir, readFile, writeFile } from "node:fs/promises";

import { parsePem } from "../../src/base/encoding/pem.js";
import { subjectPublicKeyInfo } from "../../src/base/encoding/public-key-info.js";
import { openTokenRoot } from "../../src/ca/client/roots/root-token.js";
import type { ReplaceResult } from "../../src/registrar/operations/replace-types.js";
import type { Setup } from "./choices.js";
import { type Credentials, TOKEN } from "./gnutls.js";
import { type Mesh, SCOPE } from "./mesh.js";

export const QUOTA = 10;

const KEY_PAIRS = {
  "Ed25519 key": () => generateKeyPairSync("ed25519"),
  "P-256 key": () => generateKeyPairSync("ec", { namedCurve: "P-256" }),
  "RSA key": () => generateKeyPairSync("rsa", { modulusLength: 2_048 }),
};

export async function certificatesIn(path: string): Promise<[X509Certificate, ...X509Certificate[]]> {
  return parsePem(await readFile(path, "utf8")).map(({ der }) => new X509Certificate(der)) as [X509Certificate];
}

/** Returns the first two bytes of the addresses that a registrar is granted. */
export const networkOf = (registrar: string): string => (registrar === "registrar" ? "10.1" : "10.2");

export abstract class Device {
  readonly mesh: Mesh;
  readonly setup: Setup;
  /** Also its serial number. */
  readonly name: string;
  batch: string;
  /** The label of its key in the token. */
  label: string;
  registrar = "registrar";
  fleet = 0;
  index = 0;
  /** Undefined if the agent makes the key. */
  publicKey: KeyObject | undefined;
  /** The name that its certificates have to have in its registrar's domain. */
  ownName: string | undefined;
  /** The host name and the address that its certificates have to have from the inventory. */
  listed: { readonly host: string; readonly address: string } | undefined;
  hasPolicy = false;
  /** The pin of its client of custody, if that cannot read the device's key. */
  custodyClient: string | undefined;
  /** The result of `fleet replace`, until the successor has enrolled with it. */
  protected handed: ReplaceResult | undefined;

  constructor(mesh: Mesh, setup: Setup, name: string) {
    [this.mesh, this.setup, this.name, this.batch, this.label] = [mesh, setup, name, name, name];
  }

  /** Makes the key, and returns the options of `fleet provision`. */
  protected abstract manufacture(): Promise<string[]>;
  /** Makes the successor's key, and returns the options of `fleet replace`. The device keeps its present key. */
  protected abstract repair(label: string): Promise<string[]>;
  /** Erases the predecessor's files, and installs the key that `repair` has made. */
  protected abstract reset(): Promise<void>;
  /** Gets the first certificate. */
  abstract enrol(): Promise<void>;
  /** Does what the device does regularly. */
  abstract look(): Promise<void>;
  /** Gets another certificate. */
  abstract renew(): Promise<void>;

  path(...names: string[]): string {
    return this.mesh.path(this.name, ...names);
  }

  async write(name: string, content: string | Uint8Array): Promise<string> {
    await writeFile(this.path(name), content, { mode: 0o600 });
    return this.path(name);
  }

  /** Runs a command in the agent's data folder. */
  run<T = unknown>(words: string, ...more: string[]): Promise<T> {
    return this.mesh.as<T>(`${this.name}/agent`, words, ...more);
  }

  byRegistrar<T = unknown>(words: string, ...more: string[]): Promise<T> {
    return this.mesh.as<T>(this.registrar, words, ...more);
  }

  get credentials(): Credentials {
    const inToken = `pkcs11:token=${TOKEN.token};object=${this.label};type=private`;
    return {
      key: this.setup.key === "token key" ? inToken : this.path("tls/tls.key"),
      chain: this.path("tls/tls.crt"),
    };
  }

  async certificate(): Promise<X509Certificate> {
    return (await certificatesIn(this.credentials.chain))[0];
  }

  /** @param file for a key that is not in a token */
  protected async makeKey(file: string, label = this.label): Promise<KeyObject> {
    if (this.setup.key === "token key") {
      const { key } = await openTokenRoot({ ...TOKEN, key: label }, "create");
      return (this.publicKey = createPublicKey({
        key: Buffer.from(subjectPublicKeyInfo(key)),
        format: "der",
        type: "spki",
      }));
    }
    const { privateKey, publicKey } = KEY_PAIRS[this.setup.key]();
    await this.write(file, privateKey.export({ format: "pem", type: "pkcs8" }));
    return (this.publicKey = publicKey);
  }

  protected async withoutKey(client: "agent" | "est"): Promise<string[]> {
    return [`--first-boot=${client}`, `--inventory=${await this.write("list.csv", `serial\n${this.name}\n`)}`];
  }

  /** Only one device at a time may register, since a batch is made for the next free index. */
  async register(): Promise<void> {
    await mkdir(this.path("tls"), { recursive: true });
    const options = await this.manufacture();
    await this.byRegistrar(
      `fleet provision ${this.name} --scope ${SCOPE} --lifetime ${this.setup.lifetime}`,
      ...options,
    );
    const { fleet, base } = await this.byRegistrar<{ fleet: string; base: string }>(
      `fleet register ${this.name} --quota ${QUOTA} --allow-overlap`,
    );
    [this.fleet, this.index] = [Number(fleet), Number(base)];
  }

  /** Has the registrar replace the device, which does not know of that yet. */
  async replace(): Promise<void> {
    const options = await this.repair(`${this.name}-next`);
    this.handed = await this.byRegistrar<ReplaceResult>(`fleet replace index:${this.index} --yes`, ...options);
  }

  /** Enrols as the successor, with nothing from the registrar but the result of `replace`. */
  async succeed(): Promise<void> {
    const { successor, batch } = this.handed as ReplaceResult;
    this.ownName &&= this.ownName.replace(`d${this.index}.`, `d${successor}.`);
    [this.index, this.batch, this.label] = [successor, batch, `${this.name}-next`];
    await this.reset();
    await this.enrol();
    this.handed = undefined;
  }

  /** Signs the fleet's settings, which a new registrar has to repeat. */
  async configure(): Promise<void> {
    if (this.setup.issuer === "p256") await this.byRegistrar(`fleet issuer ${this.fleet} --default p256`);
  }

  async rename(domain: string): Promise<void> {
    const [host, address] = [`h${this.index}.${domain}`, `${networkOf(this.registrar)}.${this.index >> 8}.1`];
    const list = await this.write("hosts.csv", `serial,FQDN,IP\n${this.name},${host},${address}\n`);
    await this.byRegistrar(`fleet inventory ${this.batch} --replace`, list);
    await this.byRegistrar(
      `fleet host-names ${this.fleet} --pattern d{index}.${domain} --name-column FQDN --address-column IP`,
    );
    this.listed = { host, address };
    await this.byRegistrar(`fleet common-name ${this.fleet} --pattern d{index}.${domain}`);
    this.ownName = `d${this.index}.${domain}`;
  }

  protected async newCode(): Promise<string> {
    if (this.handed !== undefined) return this.handed.code?.code as string;
    return (await this.byRegistrar<{ code: string }>(`fleet code ${this.batch} --device index:${this.index}`)).code;
  }
}
