/** A device that runs Swarmkeep's agent. */
import { Device } from "./device.js";
import { TOKEN } from "./gnutls.js";

const KEY_TYPES = { "Ed25519 key": "ed25519", "P-256 key": "p256", "RSA key": "rsa", "token key": undefined };

export class AgentDevice extends Device {
  protected async manufacture(): Promise<string[]> {
    if (this.setup.enrolment === "listed key") {
      const key = (await this.makeKey("own.key")).export({ format: "pem", type: "spki" });
      return ["--public-keys", await this.write("own.pem", key)];
    }
    if (this.setup.key === "token key") await this.makeKey("own.key");
    return this.setup.enrolment === "first boot" ? this.withoutKey("agent") : ["--pre-shared-keys=1"];
  }

  override async configure(): Promise<void> {
    await super.configure();
    if (this.setup.enrolment === "pre-shared key") await this.byRegistrar(`fleet keys ${this.name}`);
  }

  async enrol(): Promise<void> {
    const { enrolment, key } = this.setup;
    const type = KEY_TYPES[key];
    const inBatch = (name: string): string => this.mesh.path(this.registrar, "batches", this.name, name);
    const init = type ? [] : [`--pkcs11=${TOKEN.module}`, `--token=${TOKEN.token}`, `--key-label=${this.name}`];
    const enroll = ["--evidence=software", `--file=${await this.write("firmware", "first")}`];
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
