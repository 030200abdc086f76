/** A device that runs Swarmkeep's agent. */
import { rm } from "node:fs/promises";

import { Device } from "./device.js";
import { TOKEN } from "./gnutls.js";

const KEY_TYPES = { "Ed25519 key": "ed25519", "P-256 key": "p256", "RSA key": "rsa", "token key": undefined };

export class AgentDevice extends Device {
  /** Returns the file of the public key, if the registrar needs it. */
  async #makeOwnKey(label: string): Promise<string | undefined> {
    const isListed = this.setup.enrolment === "listed key";
    if (!isListed && this.setup.key !== "token key") return undefined;
    const key = await this.makeKey("own.key", label);
    return isListed ? this.write("own.pem", key.export({ format: "pem", type: "spki" })) : undefined;
  }

  protected async repair(label: string): Promise<string[]> {
    const listed = await this.#makeOwnKey(label);
    return listed === undefined ? [] : ["--key", listed];
  }

  protected async reset(): Promise<void> {
    for (const name of ["agent", "tls"]) await rm(this.path(name), { recursive: true });
    await this.#sendChannelKeys();
  }

  /** Stands in for `fleet run`: members refuse channel keys until the batch's registration is final. */
  async #sendChannelKeys(): Promise<void> {
    if (this.setup.enrolment === "pre-shared key") await this.byRegistrar(`fleet keys ${this.batch}`);
  }

  protected async manufacture(): Promise<string[]> {
    const listed = await this.#makeOwnKey(this.label);
    if (listed !== undefined) return ["--public-keys", listed];
    return this.setup.enrolment === "first boot" ? this.withoutKey("agent") : ["--pre-shared-keys=1"];
  }

  override async configure(): Promise<void> {
    await super.configure();
    await this.#sendChannelKeys();
  }

  async enrol(): Promise<void> {
    const { enrolment, key } = this.setup;
    const type = KEY_TYPES[key];
    const inBatch = (name: string): string => this.mesh.path(this.registrar, "batches", this.batch, name);
    const init = type ? [] : [`--pkcs11=${TOKEN.module}`, `--token=${TOKEN.token}`, `--key-label=${this.label}`];
    // A successor runs the firmware that the fleet's policy approves.
    if (!this.hasPolicy) await this.write("firmware", "first");
    const enroll = ["--evidence=software", `--file=${this.path("firmware")}`];
    if (enrolment === "first boot") {
      init.push(
        `--provisioning=${inBatch("first-boot.json")}`,
        `--code-file=${await this.write("code", await this.newCode())}`,
      );
      if (type) init.push(`--key-type=${type}`);
    } else if (enrolment === "listed key") {
      // Without the rest of its delivery, so that it has to get its device root from the mesh.
      init.push(`--provisioning=${inBatch("devices/0/provisioning.json")}`);
      if (type) init.push(`--key=${this.path("own.key")}`);
    } else {
      init.push(inBatch("devices/0"));
      if (type) enroll.push(`--new-key=${type}`);
    }
    await this.run("device init", ...init);
    await this.run("device enroll", ...enroll);
    await this.look();
  }

  async look(): Promise<void> {
    const grant = this.custodyClient === undefined ? [] : [`--custody-client=${this.custodyClient}`];
    await this.run("device run --once --out", this.path("tls"), ...grant);
  }

  async renew(): Promise<void> {
    await this.run("device renew");
    await this.look();
  }
}
