/** Carries out a plan on a mesh: sets all devices up, and checks them after their events. */
import { expect } from "chai";

import { WorkQueue } from "../../src/base/runtime/work-queue.js";
import { IS_LONG_RUN } from "../long-run.js";
import { AgentDevice } from "./agent-device.js";
import { checkAudit } from "./audit-check.js";
import { checkCertificate } from "./certificate-check.js";
import { type Case, type Setup, hasAgent } from "./choices.js";
import type { Device } from "./device.js";
import { EVENTS } from "./events.js";
import type { Mesh } from "./mesh.js";
import { PARTS, failureOf, setPolicy } from "./parts.js";
import { type Life, kindOf, titleOf } from "./plan.js";
import { checkRecovery } from "./recovery.js";
import { AcmeDevice, EstDevice } from "./stock-devices.js";
import { Verifier } from "./verifiers.js";

/** Receives the first failure of a case, or null if it has worked. */
export type Report = (title: string, failure: string | null) => void;

const AT_ONCE = 4;
/** SoftHSM rewrites a token's file at each login, during which other processes find no key. */
const token = new WorkQueue();

function deviceOf(mesh: Mesh, setup: Setup, name: string): Device {
  if (hasAgent(setup)) return new AgentDevice(mesh, setup, name);
  return setup.enrolment === "ACME" ? new AcmeDevice(mesh, setup, name) : new EstDevice(mesh, setup, name);
}

/** Runs a step for each device, and removes those that fail. */
async function sift(
  devices: Set<Device>,
  step: (device: Device) => Promise<unknown>,
  onFailure: (device: Device, failure: string) => void,
  atOnce = AT_ONCE,
): Promise<void> {
  const waiting = [...devices].values();
  const work = async (): Promise<void> => {
    for (const device of waiting) {
      const done = device.setup.key === "token key" ? token.run(() => step(device)) : step(device);
      await done.catch((error: Error) => {
        devices.delete(device);
        onFailure(device, `${error.message} [${device.name}]`);
      });
    }
  };
  await Promise.all(Array.from({ length: atOnce }, work));
}

export class Campaign {
  readonly #mesh: Mesh;
  readonly #report: Report;
  readonly #verifier: Verifier;
  readonly #lives: Map<Device, Life["events"]>;

  constructor(mesh: Mesh, lives: readonly Life[], report: Report) {
    [this.#mesh, this.#report, this.#verifier] = [mesh, report, new Verifier(mesh, "verifier")];
    this.#lives = new Map(lives.map(({ setup, events }, i) => [deviceOf(mesh, setup, `device-${i}`), events]));
  }

  /** Fails all remaining cases of a device. */
  readonly #drop = (device: Device, failure: string): void => {
    for (const event of this.#lives.get(device) ?? []) this.#report(titleOf({ ...device.setup, event }), failure);
    this.#lives.delete(device);
  };

  async setUp(): Promise<void> {
    const [mesh, verifier, devices] = [this.#mesh, this.#verifier, new Set(this.#lives.keys())];
    await verifier.register();
    await mesh.settle();
    await verifier.enrol();
    await sift(devices, (device) => device.register(), this.#drop, 1);
    await mesh.settle();
    const begin = async (device: Device): Promise<void> => {
      await device.configure();
      await device.enrol();
      await PARTS[device.setup.part].prepare?.(device, verifier);
    };
    await sift(devices, begin, this.#drop);
  }

  /** Tries to set up a case that has to be refused. Of the events, only a new policy can be. */
  async attempt(refused: Case, name: string): Promise<void> {
    const steps = async (): Promise<null> => {
      let device = [...this.#lives.keys()].find(({ setup }) => kindOf(setup) === kindOf(refused));
      if (device === undefined) {
        device = deviceOf(this.#mesh, refused, name);
        await device.register();
        await this.#mesh.settle();
        await device.configure();
        await device.enrol();
      }
      await (refused.event === "new policy" ? setPolicy : PARTS[refused.part].prepare)?.(device, this.#verifier);
      return null;
    };
    this.#report(titleOf(refused), await steps().catch((error: Error) => error.message));
  }

  /** Uses the part with the certificate from before the event. */
  async #useEarly(device: Device, event: Case["event"]): Promise<void> {
    const { part, issuer } = device.setup;
    if (!IS_LONG_RUN && part !== "TLS") return;
    await device.look();
    if (event !== "re-key" || issuer !== "p256" || hasAgent(device.setup))
      return void (await PARTS[part].use(device, this.#verifier));
    // A known gap (docs/options/combinations.md): `mesh issuer renew` revokes the twins of clients without an agent.
    if (part !== "TLS") return;
    const outcome = await failureOf(PARTS.TLS.use(device, this.#verifier));
    expect(outcome, "the known gap").to.match(/unable.to.get|issuer is unknown|revoked/is);
  }

  async undergo(event: Case["event"]): Promise<void> {
    const [mesh, verifier] = [this.#mesh, this.#verifier];
    const devices = [...this.#lives].flatMap(([device, events]) => (events.includes(event) ? [device] : []));
    const sound = new Set(devices);
    const report = ({ setup }: Device, failure: string | null) => this.#report(titleOf({ ...setup, event }), failure);
    const each = (step: (device: Device) => Promise<unknown>): Promise<void> => sift(sound, step, report);
    await EVENTS[event].happen({ mesh, verifier, devices, each });
    await mesh.expectNewestLists();
    await verifier.look();
    await each(async (device) => {
      const part = PARTS[device.setup.part];
      const early = await this.#useEarly(device, event).then(
        () => null,
        (error: Error) => `before the renewal: ${error.message}`,
      );
      const before = await device.certificate();
      await device.renew();
      expect((await device.certificate()).serialNumber, "renewed").not.to.equal(before.serialNumber);
      await part.refresh?.(device);
      await part.use(device, verifier);
      await checkCertificate(device);
      if (IS_LONG_RUN || event === "new name") await checkAudit(device);
      await EVENTS[event].confirm?.(device, verifier);
      report(device, early);
    });
    for (const [device, events] of this.#lives)
      this.#lives.set(
        device,
        events.filter((one) => one !== event),
      );
    if (event !== "re-key") return;
    // The manual requires a renewal within a day.
    const others = [...this.#lives].filter(([device, events]) => events.length > 0 && !devices.includes(device));
    await sift(new Set(others.map(([device]) => device)), (device) => device.renew(), this.#drop);
  }

  /** Has to come last. */
  async recover(): Promise<void> {
    const joint = [...this.#lives.keys()].filter(({ setup }) => setup.part === "joint shards");
    this.#report("recovery", await checkRecovery(this.#mesh, this.#verifier, joint).then(() => null, String));
  }
}
