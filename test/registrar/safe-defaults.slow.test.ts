/** The policy, the tightening and the keys of a fleet for which nothing was chosen. */
import { generateKeyPairSync } from "node:crypto";
import { join } from "node:path";
import { mock } from "node:test";

import { expect } from "chai";

import {
  type FleetTerms,
  type ProvisionRequest,
  provision,
  register,
  revoke,
  tighten,
} from "../../src/api/registrar.js";
import { pem } from "../../src/base/encoding/pem.js";
import { openBatchFolder } from "../../src/fleet/batch-folder.js";
import { keptKeys } from "../../src/fleet/delivered-keys.js";
import { permitsCsr, policyOf } from "../../src/fleet/fleet-policy.js";
import { FleetRecord } from "../../src/fleet/fleet-record.js";
import { putOnLedger } from "../../src/registrar/operations/register.js";
import { Upkeep, type UpkeepEvent } from "../../src/registrar/upkeep.js";
import { TEST_MESH } from "../base/runtime/test-mesh-file.js";
import { codeOf, errorOf } from "../errors.js";
import { openWorld } from "./replacement/world.js";

type Devices = Omit<ProvisionRequest, "batch" | "scope">;

const publicKey = (): string =>
  generateKeyPairSync("ed25519").publicKey.export({ format: "pem", type: "spki" }) as string;

describe("a registrar's defaults", () => {
  let world: Awaited<ReturnType<typeof openWorld>>;
  let batches = 0;
  /** The devices whose agent's key a handshake has replaced. */
  const replaced = new Set<number>();

  async function provisioned(devices: Devices = { devices: [{}] }): Promise<string> {
    const batch = `batch-${++batches}`;
    await provision(world.session, { batch, scope: "geo:u33", ...devices });
    return batch;
  }
  const found = async (devices?: Devices, terms?: FleetTerms) =>
    register(world.session, { batch: await provisioned(devices), terms });
  const policy = (fleet: number) => world.session.connected(({ ledger }) => policyOf(ledger, fleet));

  /** Registers a fleet as 0.7.0 did, with a client that tightening locks out. */
  async function fleetWithClient() {
    const batch = await provisioned();
    const { fleet, base } = await putOnLedger(world.session, { batch, terms: { csr: true } });
    replaced.add(base);
    return { batch, fleet, base };
  }

  function daemon() {
    const events: UpkeepEvent[] = [];
    const upkeep = new Upkeep(world.session, (event) => events.push(event));
    /** Returns the events of a round that name a fleet. */
    return async (fleet: number): Promise<UpkeepEvent[]> => {
      await upkeep.round();
      return events.splice(0).filter(({ message }) => new RegExp(`fleet ${fleet}\\b`).test(message));
    };
  }

  before(async () => {
    world = await openWorld();
    mock.method(FleetRecord.prototype, "certificates", async function* () {
      const certificatesOf = (index: number) => [
        { index, way: "own", key: "a", serial: "1", notBefore: 1 },
        { index, way: "est", key: "b", serial: "2", notBefore: 2 },
      ];
      yield { items: [...replaced].flatMap(certificatesOf) };
    });
  });
  afterEach(() => {
    replaced.clear();
    world.tightening.isRefused = false;
  });
  after(async () => {
    mock.restoreAll();
    await world.close();
  });

  it("a registration tightens a new fleet, and gives it a grace of 366 days", async () => {
    const { fleet, warnings } = await found({ devices: [{ key: publicKey() }] });
    expect([world.tightening.fleets.has(fleet), warnings]).to.deep.equal([true, []]);
    expect((await policy(fleet)).graceSeconds).to.equal(366 * 86_400);
  });

  it("a new fleet permits csr only for a batch that needs it, or on request", async () => {
    const certificate = pem("CERTIFICATE", TEST_MESH.rootCertificate);
    const cases: [boolean, Devices, FleetTerms?][] = [
      [false, { devices: [{}] }],
      [false, { devices: [{ key: publicKey() }] }],
      [true, { devices: [{ key: publicKey() }], join: "csr" }],
      [true, { devices: [{}], firstBoot: "est" }],
      [true, { devices: [{ key: certificate }] }],
      [true, { preSharedKeys: 1 }],
      [false, { preSharedKeys: 1 }, { csr: false }],
      [true, { devices: [{}] }, { csr: true }],
    ];
    for (const [expected, devices, terms] of cases) {
      const { fleet } = await putOnLedger(world.session, { batch: await provisioned(devices), terms });
      expect(permitsCsr(await policy(fleet)), JSON.stringify([devices, terms])).to.equal(expected);
    }
  });

  it("a later batch of EST clients is refused with the command for a fleet of its own", async () => {
    const [first, { fleet }] = [`batch-${batches + 1}`, await found()];
    expect(await codeOf(register(world.session, { batch: first, terms: { csr: true } }))).to.equal("option-conflict");
    const batch = await provisioned({ devices: [{}], firstBoot: "est" });
    const { code, advice } = await errorOf(register(world.session, { batch, fleet }));
    expect([code, advice.includes("fleet register BATCH --allow-csr")]).to.deep.equal(["join-method", true]);
  });

  it("the registrar generates no key for a list without keys, unless a join method asks for it", async () => {
    const opened = async (devices: Devices) =>
      openBatchFolder(join(world.session.folder, "batches", await provisioned(devices)));
    const usual = await opened({ devices: [{}] });
    expect([usual.facts.firstBoot, await keptKeys(usual)]).to.deep.equal(["agent", []]);
    const generated = await opened({ devices: [{}], join: "identity-key" });
    expect([generated.facts.erasesKeys, (await keptKeys(generated)).length]).to.deep.equal([true, 1]);
  });

  it("the daemon repeats a failed tightening until the members have the record", async () => {
    const round = daemon();
    await round(0);
    world.tightening.isRefused = true;
    const { fleet, warnings } = await found();
    expect(warnings.join()).to.contain(`fleet ${fleet} is not tightened yet`);
    const events = [await round(fleet), await round(fleet), await round(fleet)];
    world.tightening.isRefused = false;
    events.push(await round(fleet), await round(fleet));
    expect(events.map((some) => some.map(({ event }) => event).join())).to.deep.equal([
      "",
      "upkeep-failed",
      "",
      "fleet-tightened",
      "",
    ]);
    expect(world.tightening.fleets).to.include(fleet);
  });

  it("an older fleet waits for an EST client that would be locked out, until the registrar tightens it", async () => {
    const [{ batch, fleet, base }, round] = [await fleetWithClient(), daemon()];
    const [waiting] = await round(fleet);
    expect(waiting?.event).to.equal("tightening-waits");
    expect(waiting?.message).to.contain(`EST client of device ${base},`);
    expect((await register(world.session, { batch })).warnings.join()).to.contain(`fleet tighten --fleet ${fleet}`);
    expect(world.tightening.fleets).not.to.include(fleet);
    await tighten(world.session, { fleet });
    expect(world.tightening.fleets).to.include(fleet);
  });

  it("an older fleet does not wait for the EST client of a revoked device", async () => {
    const { fleet, base } = await fleetWithClient();
    await revoke(world.session, { devices: [base] });
    expect((await daemon()(fleet)).map(({ event }) => event)).to.deep.equal(["fleet-tightened"]);
  });
});
