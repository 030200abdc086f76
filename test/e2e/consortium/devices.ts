/** The devices of the scenario. They run on a host without a ledger node. */
import { tmpdir } from "node:os";
import { join } from "node:path";

import { equalBytes } from "../../../src/base/crypto/bytes.js";
import { pause } from "../../../src/base/runtime/clock.js";
import { LIGHT_KDF } from "../../../src/base/runtime/sealed-file.js";
import { readDelivery } from "../../../src/ca/client/provisioning/keystore.js";
import { decodeCrl } from "../../../src/ca/core/x509/x509-crl.js";
import type { Agent } from "../../../src/device/agent.js";
import { initDevice, openDevice } from "../../../src/device/open.js";
import { readProvisioning } from "../../../src/device/store.js";
import { now } from "../campaign/history.js";
import { SCOPE } from "../devices.js";
import { PASSPHRASE, eventually } from "../waiting.js";
import type { Organisation } from "./organisation.js";

const FLEET = { name: "meters", size: 16 } as const;
const FETCH_MILLISECONDS = 3_000;

export class Devices {
  /** The least time that was left of the newest CRL that a device had, in seconds. Negative if one has expired. */
  leastSecondsLeft = Infinity;
  readonly #registrar: Organisation;
  #used = 0;
  #renewing!: Agent;
  #crl!: ReturnType<typeof decodeCrl>;

  private constructor(registrar: Organisation) {
    this.#registrar = registrar;
  }

  /** Registers the fleet, enrols the device that renews, and has another one fetch CRLs until the process ends. */
  static async start(registrar: Organisation): Promise<Devices> {
    await registrar.run(`fleet provision ${FLEET.name} --identity-keys ${FLEET.size} --scope ${SCOPE}`);
    await registrar.run(`fleet register ${FLEET.name} --quota 32`);
    const devices = new Devices(registrar);
    devices.#renewing = await devices.#open();
    await eventually("the registration is final", () => devices.#renewing.enrol({ x509: true }));
    const agent = await devices.#open();
    devices.#crl = decodeCrl(await eventually("a device has a CRL", () => agent.crl()));
    void devices.#watch(agent);
    return devices;
  }

  /** Renews a device, revokes another one, and waits for a CRL with its certificate. Returns the seconds of both. */
  async check(): Promise<{ renewal: number; revocation: number }> {
    const began = now();
    await this.#renewing.renew({ x509: true });
    const renewal = now() - began;
    const agent = await this.#open();
    const { serial } = await agent.enrol({ x509: true });
    const isListed = (): boolean => this.#crl.entries.some((entry) => equalBytes(entry.serial, serial));
    if (isListed()) throw new Error("the CRL lists a device that is not revoked");
    const revoked = now();
    await this.#registrar.run(`revoke --device index:${agent.provisioning.index} --yes`);
    await eventually("a device's CRL lists the revoked certificate", async () => isListed() || undefined);
    await agent.close();
    if (this.leastSecondsLeft < 0) throw new Error(`a CRL was expired for ${-this.leastSecondsLeft} s`);
    return { renewal, revocation: now() - revoked };
  }

  async #open(): Promise<Agent> {
    const delivery = this.#registrar.data("registrar", "batches", FLEET.name, "devices", String(this.#used++));
    const provisioning = await readProvisioning(join(delivery, "provisioning.json"));
    const secret = await readDelivery((file) => join(delivery, file), this.#registrar.passphrase);
    const path = join(tmpdir(), `device-${provisioning.index}`);
    await initDevice(path, PASSPHRASE, provisioning, secret, { cost: LIGHT_KDF });
    return (await openDevice(path, PASSPHRASE)).agent;
  }

  async #watch(agent: Agent): Promise<never> {
    for (; ; await pause(FETCH_MILLISECONDS)) {
      const fetched = await agent.crl().catch((error: unknown) => console.log(`no CRL: ${String(error)}`));
      this.leastSecondsLeft = Math.min(this.leastSecondsLeft, Math.floor(this.#crl.nextUpdate - now()));
      if (fetched !== undefined) this.#crl = decodeCrl(fetched);
    }
  }
}
