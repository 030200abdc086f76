/** Injects other faults with the symptoms of the known ones into real validators. The model must not excuse them. */
import { expect } from "chai";

import { refused } from "../../../../src/base/statements/errors.js";
import { removeScratchFolders } from "../../../base/runtime/scratch.js";
import { Replacements, withoutDiskSynchronisation } from "../../../savings.js";
import { ask } from "./devices.js";
import { evidenceOfGrowth } from "./hostile-tenant.js";
import { checkRecords } from "./invariants.js";
import { KNOWN_FAULTS, explains } from "./known-faults.js";
import { DAY } from "./ledger.js";
import { runModel } from "./model.js";
import { REGISTRAR_STEPS, addFleet, giveCode, setRecord } from "./registrars.js";
import { REPLAY_STEPS, tryCodes } from "./replays.js";
import { type Circumstance, type Device, HONEST_TENANTS, type Run, type RunOptions } from "./state.js";
import { holdEnrolledFleet } from "./whole-fleets.js";

const TERMS = { count: 300, lifetime: 30 * DAY, quota: 10 };

type Script = (run: Run, device: Device) => Promise<void>;

/** Runs a script on a device of a new fleet, instead of random steps. */
function runScript(options: Partial<RunOptions>, script: Script): Promise<Run> {
  const ending = (run: Run) => script(run, run.one(addFleet(run, run.one(HONEST_TENANTS), TERMS)));
  return runModel({ seed: 1, steps: 0, ...options, ending });
}

/** Expects that a violation with this text has the symptom of a known fault, and that no known fault excuses it. */
function expectNoExcuse({ violations, options, history }: Run, text: RegExp, circumstance?: Circumstance): void {
  const found = violations.find((one) => text.test(one.text) && one.circumstance === circumstance);
  if (found === undefined) expect.fail(`the injected fault does not show:\n${history.join("\n")}`);
  expect(KNOWN_FAULTS.filter((fault) => fault.resembles(found, options))).to.have.length.above(0);
  expect(KNOWN_FAULTS.filter((fault) => explains(fault, found, options))).to.deep.equal([]);
}

/** Has a device ask under a new name, so that no earlier certificate answers the request. */
async function askAnew(run: Run, device: Device): Promise<void> {
  await run.mesh.advance(1);
  await setRecord(run, device, "common name", `${device.fleet.tenant.name}-${run.unique()}`);
  await ask(run, device);
}

/** Lets faulty members choose the serial `k` for the device's next certificate. */
async function askWithSerial(run: Run, device: Device, k: number): Promise<void> {
  const { replace, restore } = new Replacements();
  for (const member of run.honest) replace(run.mesh.at(member).issued, "nextSerial", () => k);
  await askAnew(run, device).finally(restore);
}

/** Lets faulty members acknowledge an upload without storing it. */
async function dropping(run: Run, upload: () => Promise<boolean>): Promise<void> {
  const { replace, restore } = new Replacements();
  await run.spread();
  await run.mesh.advance(1);
  for (const member of run.mesh.committee) replace(run.mesh.at(member), "request", async () => new Uint8Array());
  await upload().finally(restore);
}

async function leaveAndReturn(run: Run, device: Device): Promise<void> {
  await run.spread();
  for (let i = 0; i < 2; i++) await REGISTRAR_STEPS.transfer(run, device);
}

interface Victim {
  readonly name: string;
  readonly circumstance: Circumstance;
  readonly habits: NonNullable<RunOptions["habits"]>;
  /** The last serial that its proofs can use. */
  readonly last: number;
  /** Brings about the circumstance with replays that leave the device some serials. */
  readonly prepare: Script;
}

const VICTIMS: readonly Victim[] = [
  {
    name: "a client without a fresh proof",
    circumstance: "no fresh proof",
    habits: { enrolsBy: "manifest", renewsBy: "gateway", sends: "the same request" },
    last: TERMS.quota - 2,
    async prepare(run, device) {
      await ask(run, device);
      await REPLAY_STEPS.forward(run, device, 3);
    },
  },
  {
    name: "a client that was served after a member's replays",
    circumstance: "served before",
    habits: { enrolsBy: "manifest", renewsBy: "simplereenroll", sends: "a new key" },
    last: TERMS.quota - 1,
    async prepare(run, device) {
      await ask(run, device);
      await REPLAY_STEPS.forward(run, device, 3);
      await ask(run, device);
    },
  },
  {
    name: "a device that needs over half of its quota",
    circumstance: "over half of the quota",
    habits: { enrolsBy: "manifest", renewsBy: "gateway", sends: "a new key" },
    last: TERMS.quota - 1,
    async prepare(run, device) {
      for (let i = 0; i < 3; i++) await ask(run, device);
      await run.mesh.advance(1);
      // Only some forms of a replay get a new certificate, and each key yields at most one.
      for (let i = 0; i < 3; i++) await REPLAY_STEPS.repost(run, device);
      for (let i = 0; i < 2; i++) await ask(run, device);
    },
  },
];

const OUTAGE = { answer: "too-few-validators", error: new Error("no connection") };
const OVER_QUOTA = { answer: "quota-exceeded", error: refused("quota-exceeded", "the quota is used up", "Wait.") };
const FAILURES = [
  { when: "to a first attempt", isRepeat: false, ...OUTAGE },
  { when: "to a repeated request", isRepeat: true, ...OUTAGE },
  { when: "to a repeated request", isRepeat: true, ...OVER_QUOTA },
];

describe("the known faults of the model of issuance", () => {
  withoutDiskSynchronisation();
  afterEach(removeScratchFolders);

  for (const { name, circumstance, habits, last, prepare } of VICTIMS) {
    it(`a refusal of ${name} is not excused while replays have left it serials`, async () => {
      const run = await runScript({ habits }, async (one, device) => {
        await prepare(one, device);
        await askWithSerial(one, device, TERMS.quota);
      });
      expectNoExcuse(run, /gets quota-exceeded$/, circumstance);
    });

    it(`a refusal of ${name} is not excused if honest members have skipped its serials`, async () => {
      const run = await runScript({ habits }, async (one, device) => {
        await prepare(one, device);
        await askWithSerial(one, device, last);
        await askAnew(one, device);
      });
      expectNoExcuse(run, /gets quota-exceeded$/, circumstance);
    });
  }

  for (const { when, isRepeat, answer, error } of FAILURES) {
    it(`the answer ${answer} ${when} is not excused if the signers fail for a reason other than replays`, async () => {
      const [{ habits, circumstance, prepare }] = VICTIMS as [Victim];
      const run = await runScript({ habits }, async (one, device) => {
        await prepare(one, device);
        await one.mesh.advance(80);
        await setRecord(one, device, "common name", `${device.fleet.tenant.name}-new`);
        const breakSigners = (): true => {
          for (const { peers } of one.mesh.seats) peers.post = () => Promise.reject(error);
          return true;
        };
        // The only chance that a request draws is that of a lost answer.
        if (isRepeat) one.chance = breakSigners;
        else breakSigners();
        await ask(one, device);
      });
      expectNoExcuse(run, new RegExp(`gets ${answer}$`), circumstance);
      expect(run.history.at(-1)?.includes("the answer is lost")).to.equal(isRepeat);
    });
  }

  it("a longer CRL is not excused if a tenant's hold also lists another tenant's certificate", async () => {
    const run = await runScript({}, async (one, device) => {
      await ask(one, device);
      const { ledger } = one.mesh;
      const list = ledger.list.bind(ledger);
      ledger.list = (event, range) => [range, device.fleet].forEach((listed) => list(event, listed));
      await holdEnrolledFleet(one);
    });
    expectNoExcuse(run, /hold adds \d+ bytes/);
  });

  it("a longer CRL is not excused if it grows by more than the entries of the held certificates", async () => {
    await runScript({}, async (run, { fleet }) => {
      fleet.enrolled = [new Uint8Array(16).fill(0xaa)];
      const listOf = (bytes: number, ...serials: string[]) => ({ bytes, serials: new Set(serials) });
      const causeOf = (bytes: number) => evidenceOfGrowth(run, fleet, listOf(0), listOf(bytes, "aa".repeat(16))).cause;
      expect([causeOf(50), causeOf(100)]).to.deep.equal(["held certificates", undefined]);
    });
  });

  it("a record that applies after its fleet's return is not excused if it was withdrawn before the transfer", async () => {
    const run = await runScript({ hasUndatedTransfers: true }, async (one, device) => {
      await setRecord(one, device, "serial number", "S1");
      await dropping(one, () => setRecord(one, device, "serial number", ""));
      await leaveAndReturn(one, device);
      checkRecords(one);
    });
    expectNoExcuse(run, /is "S1", not ""$/);
  });

  it("a code that enrols after its fleet's return is not excused if a newer code has cancelled it", async () => {
    const options = { hasUndatedTransfers: true, habits: { enrolsBy: "first-boot code" } } as const;
    const run = await runScript(options, async (one, device) => {
      await giveCode(one, device);
      await dropping(one, () => giveCode(one, device));
      await leaveAndReturn(one, device);
      await tryCodes(one, device);
    });
    expectNoExcuse(run, /enrols a stranger$/);
  });
});
