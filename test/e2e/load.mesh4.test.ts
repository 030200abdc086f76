/**
 * Scenario: a large fleet enrols simultaneously, and again after a power failure of the whole swarm.
 * `SWARMKEEP_E2E_DEVICES=10000` sets its size to ten thousand.
 */
import { type ChildProcess, fork } from "node:child_process";
import { once } from "node:events";
import { fileURLToPath } from "node:url";

import { expect } from "chai";

import type { CommitteeMember } from "../../src/ca/core/committee-list.js";
import type { RemoteError } from "../../src/base/net/error-body.js";
import { KEY_TYPE } from "../../src/base/statements/cose.js";
import { type Fleet, askOne, makeFleet, openFrom, provisioningOf } from "./devices.js";
import { type ScenarioMesh, sharedMesh, tellLogsOnFailure } from "./harness.js";
import { type LoadOrder, type LoadResult, loadIdentity } from "./load-generator.js";
import { guarded } from "./processes.js";
import { TYPESCRIPT } from "../tools.js";
import { IS_LONG_RUN } from "../long-run.js";

/** Ten thousand devices take some minutes on two cores. The default is lower, and each test prints the number. */
const DEVICES = Number(process.env["SWARMKEEP_E2E_DEVICES"] ?? (IS_LONG_RUN ? 1_000 : 200));
const OWN = IS_LONG_RUN ? 200 : 64;
const GENERATOR = fileURLToPath(new URL("./load-generator.ts", import.meta.url));

describe("a large fleet", function () {
  this.timeout(540_000 + 60 * DEVICES);
  let mesh: ScenarioMesh;
  let fleet: Fleet;
  let generator: ChildProcess | undefined;
  tellLogsOnFailure(() => mesh);

  before(async () => {
    mesh = await sharedMesh("four");
    const publicKeys = Array.from({ length: DEVICES + OWN }, (_, i) => loadIdentity(i).key);
    fleet = await makeFleet(mesh, [{ join: "identity-key", publicKeys }]);
    generator = fork(GENERATOR, [mesh.meshFile, fleet.batch.path], { execArgv: TYPESCRIPT });
    guarded(generator);
    expect(await answer()).to.equal("ready");
  });
  after(() => generator?.disconnect());

  async function answer(): Promise<unknown> {
    const [{ result, error }] = (await once(generator as ChildProcess, "message")) as [
      { result?: unknown; error?: string },
    ];
    if (error !== undefined) throw new Error(error);
    return result;
  }

  async function run(order: LoadOrder): Promise<LoadResult> {
    generator?.send(order);
    return (await answer()) as LoadResult;
  }

  /** Adds a measured value to the name of the test. */
  function tell(
    test: Mocha.Runnable | undefined,
    { certified, seconds, handshakes, putOff, median }: LoadResult,
  ): void {
    if (test === undefined) return;
    const rate = (certified / seconds).toFixed(0);
    test.title += ` (${rate} certificates/s, median ${median.toFixed(0)} ms, ${handshakes} handshakes, ${putOff} put off)`;
  }

  it(`${DEVICES} devices enrol through gateways, from 16 addresses`, async function () {
    const result = await run({ kind: "enrol", from: 0, to: DEVICES, lanes: 64, addresses: 16, shared: true });
    tell(this.test, result);
    expect(result).to.include({ certified: DEVICES, withoutRetryAfter: 0 });
    expect(result.refusals).to.deep.equal([]);
  });

  it(`${OWN} devices enrol over their own TLS connections`, async function () {
    const result = await run({
      kind: "enrol",
      from: DEVICES,
      to: DEVICES + OWN,
      lanes: 32,
      addresses: 16,
      shared: false,
    });
    tell(this.test, result);
    expect(result).to.include({ certified: OWN, withoutRetryAfter: 0 });
    expect(result.handshakes).to.be.at.least(3 * OWN);
  });

  it(`after a power failure of all validators ${DEVICES + OWN} devices renew, and no state is lost`, async function () {
    await Promise.all(mesh.validators.map((validator) => validator.kill()));
    await mesh.startAll();
    await Promise.all(mesh.validators.map((validator) => validator.inOffice()));
    const all = { from: 0, to: DEVICES + OWN, lanes: 64, addresses: 16, shared: true } as const;
    const result = await run({ kind: "renew", ...all });
    tell(this.test, result);
    expect(result.certified).to.equal(DEVICES + OWN);
    generator?.send("good");
    expect(await answer()).to.equal(DEVICES + OWN);
  });

  it("a device with too many requests gets Retry-After, and a response after that time", async () => {
    const single = await makeFleet(mesh, [{ join: "identity-key", keyType: KEY_TYPE.ed25519, count: 1 }]);
    const { agent, keystore } = await openFrom(single, 0);
    const { members, trust } = await mesh.clients();
    const [member] = members as [CommitteeMember];
    const provisioning = await provisioningOf(single, 0);
    const order = { provisioning, identity: keystore.identity, notBefore: Math.floor(Date.now() / 1000) };
    const askTooOften = async (): Promise<RemoteError | undefined> => {
      for (let asked = 0; asked < 100; asked++) {
        const error = await askOne(member, order, trust).then(
          () => undefined,
          (reason: unknown) => reason as RemoteError,
        );
        if (error !== undefined) return error;
      }
      return undefined;
    };
    const putOff = await askTooOften();
    expect(putOff?.code).to.equal("too-many-requests");
    expect(putOff?.retryAfter).to.be.greaterThan(0);
    await new Promise((resolve) => setTimeout(resolve, 1000 * (putOff?.retryAfter ?? 0)));
    expect((await askOne(member, order, trust)).seat).to.equal(member.seat);
    await agent.close();
  });
});
