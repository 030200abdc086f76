/** The fleet with which the guide to moving in begins: devices of the real Vault's PKI engine, and their broker's files. */
import { X509Certificate } from "node:crypto";
import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";

import { expect } from "chai";

import { type Server, ask, startDevelopmentVault } from "../custody/vault/agent-fixture.js";
import { eventually } from "./waiting.js";

const ROLES = {
  rsa: { key_type: "rsa", key_bits: 2_048 },
  p256: { key_type: "ec", key_bits: 256 },
  p384: { key_type: "ec", key_bits: 384 },
  ed25519: { key_type: "ed25519" },
  earlier: { key_type: "ec", key_bits: 256, not_before_duration: "1h" },
  server: { key_type: "ec", key_bits: 256, client_flag: false },
};

export class FormerVault {
  readonly server: Server;
  readonly #folder: string;

  private constructor(server: Server, folder: string) {
    [this.server, this.#folder] = [server, folder];
  }

  /** @param folder gets a folder for each certificate */
  static async start(folder: string): Promise<FormerVault> {
    return new FormerVault(await startDevelopmentVault(folder), folder);
  }

  async #ask(method: string, path: string, fields?: object): Promise<Record<string, string>> {
    const { data, error } = await ask(this.server, method, path, fields);
    expect(error, path).to.equal(undefined);
    return data as Record<string, string>;
  }

  /** Writes the certificate and its key into the folder `name`. */
  async issue(name: string, role: keyof typeof ROLES, fields: object = {}): Promise<Record<string, string>> {
    const issued = await this.#ask("POST", `pki/issue/${role}`, { common_name: name, ttl: "24h", ...fields });
    mkdirSync(join(this.#folder, name), { recursive: true });
    writeFileSync(join(this.#folder, name, "tls.crt"), `${issued["certificate"]}\n`);
    writeFileSync(join(this.#folder, name, "tls.key"), `${issued["private_key"]}\n`, { mode: 0o600 });
    return issued;
  }

  /** Returns the names of the devices in good standing. */
  async certifyFleet(): Promise<string[]> {
    await this.#ask("POST", "sys/mounts/pki", { type: "pki" });
    const root = await this.#ask("POST", "pki/root/generate/internal", {
      common_name: "Former CA",
      ttl: "240h",
      not_before_duration: "2h",
    });
    for (const [name, role] of Object.entries(ROLES))
      await this.#ask("POST", `pki/roles/${name}`, { allow_any_name: true, enforce_hostnames: false, ...role });
    const retired = await this.issue("meter_retired", "p256", { ttl: "1s" });
    await this.issue("meter_p256", "earlier");
    for (const type of ["rsa", "p256", "p384"] as const) await this.issue(`meter_${type}`, type);
    const { serial_number } = await this.issue("meter_stolen", "p256");
    await this.#ask("POST", "pki/revoke", { serial_number });
    await this.issue("broker", "server", { ip_sans: "127.0.0.1" });
    writeFileSync(join(this.#folder, "broker", "ca.crt"), `${root["certificate"]}\n`);
    writeFileSync(join(this.#folder, "trusted.crt"), `${root["certificate"]}\n`);
    writeFileSync(
      join(this.#folder, "broker", "crl.pem"),
      `${(await this.#ask("GET", "pki/cert/crl"))["certificate"]}\n`,
    );
    const end = Date.parse(new X509Certificate(retired["certificate"] as string).validTo);
    await eventually("a certificate has expired", async () => Date.now() > end + 1_000 || undefined);
    return ["meter_rsa", "meter_p256", "meter_p384"];
  }
}
