/** A device that verifies no peers fetches no list, and still learns in time what concerns it. */
import { readFile, readdir } from "node:fs/promises";
import { join } from "node:path";

import { expect } from "chai";

import { CA_PATH } from "../../../src/ca/core/paths.js";
import { runOnce } from "../../../src/device/run-once.js";
import { CHECK_SECONDS } from "../../../src/device/schedule.js";
import { type TlsFolderOptions, keepTlsFolder } from "../../../src/device/tls/tls-folder.js";
import { removeScratchFolders, scratchFolder } from "../../base/runtime/scratch.js";
import { expectFailure, makeDevice, openTestDevice } from "../device-fixture.js";
import { TestMesh } from "../mesh-fixture.js";
import { SteppedClock } from "../stepped-clock.js";
import { TwinMesh } from "../twin-mesh.js";

describe("a TLS folder without a revocation list", () => {
  let mesh: TestMesh;
  let twins: TwinMesh;
  let options: TlsFolderOptions;
  let stop: AbortController;
  let kept: Promise<void> | undefined;
  let warnings: string[];
  const calls = (): string[] => mesh.validators.flatMap((one) => one.calls.splice(0));
  const text = (name: string): Promise<string> => readFile(join(options.folder, name), "utf8");

  /** Starts the agent's loop, and returns a function that lets time pass. */
  async function keep(more: Partial<TlsFolderOptions> = {}): Promise<(seconds: number) => Promise<void>> {
    const clock = new SteppedClock();
    kept = keepTlsFolder({ ...options, ...more, clock, random: () => 0.5 }, stop.signal);
    await clock.asleep();
    return async (seconds) => {
      mesh.clock.milliseconds += 1000 * seconds;
      await clock.step();
    };
  }

  beforeEach(async () => {
    [mesh, stop, warnings] = [await TestMesh.create(), new AbortController(), []];
    twins = new TwinMesh(mesh);
    const made = await makeDevice(mesh);
    await made.agent.adoptBundle(mesh.bundle);
    await made.agent.enrol();
    await made.agent.close();
    options = {
      ...(await openTestDevice(mesh, made.path, twins.transport)),
      folder: await scratchFolder(),
      crl: false,
      intervalSeconds: CHECK_SECONDS.standing,
      onWarning: ({ code }) => warnings.push(code),
    };
    calls();
  });
  afterEach(async () => {
    stop.abort(new Error("stopped"));
    await kept;
    await options.agent.close();
  });
  after(removeScratchFolders);

  it("asks only for its own proof, six times a day", async () => {
    const pass = await keep();
    for (let hour = 1; hour < 24; hour++) await pass(3_600);
    expect(calls()).to.deep.equal(Array(6).fill(`${CA_PATH.drlProof}/257?alg=bls`));
    expect(await readdir(options.folder)).to.have.members(["tls.key", "tls.crt", "ca.crt"]);
  });

  it("writes a renewed certificate without waiting for the next check", async () => {
    const pass = await keep();
    await pass(1_800);
    await options.agent.renew();
    calls();
    await pass(30);
    expect(await text("tls.crt")).to.equal((await options.agent.tlsFiles())?.chain);
    await pass(CHECK_SECONDS.standing - 1_860);
    expect(calls()).to.deep.equal([]);
    await pass(30);
    expect(calls(), "the renewal does not postpone that check").to.have.length(1);
  });

  it("learns of new group keys and of its own revocation", async () => {
    const pass = await keep();
    await mesh.rekey();
    mesh.revoked.add(257);
    await pass(CHECK_SECONDS.standing);
    expect([options.agent.trust?.generation, warnings]).to.deep.equal([2, ["revoked"]]);
  });

  it("asks ever more rarely for a renewal while it is revoked, and renews after a release", async () => {
    const { agent } = options;
    const waits: number[] = [];
    mesh.clock.milliseconds = 1000 * (await agent.renewalTime());
    const renew = agent.renew;
    mesh.revoked.add(257);
    await agent.keepCertified(stop.signal, (event) => {
      if (event.event !== "failed") return stop.abort();
      waits.push(event.nextTry - agent.now());
      // Repeating the validators' refusal saves processor time.
      agent.renew = waits.length < 200 ? () => Promise.reject(event.error) : renew;
      mesh.revoked.clear();
      mesh.clock.milliseconds -= 1000 * (event.nextTry - agent.now());
    });
    expect([waits[0], waits[1], waits.at(-1), waits.length]).to.deep.equal([60, 70, 1_800, 200]);
  });

  it("fetches no list of the P-256 issuer, and soon asks again for a missing twin", async () => {
    await twins.publish([1]);
    const pass = await keep({ issuer: "p256" });
    const before = await text("tls.crt");
    expect((await text("ca.crt")).match(/BEGIN/g)).to.have.length(2);
    twins.signsTwins = false;
    await options.agent.renew();
    await pass(30);
    twins.signsTwins = true;
    await pass(30);
    expect(await text("tls.crt")).not.to.equal(before);
    expect([...twins.requests, ...calls(), ...(await readdir(options.folder))].join()).not.to.contain("crl");
  });

  it("passes a single run, warns of an earlier list, and fails once the device is revoked", async () => {
    await runOnce(options, stop.signal);
    await runOnce({ ...options, crl: undefined }, stop.signal);
    expect(warnings).to.deep.equal([]);
    mesh.revoked.add(257);
    await expectFailure(runOnce(options, stop.signal), "revoked");
    expect(warnings).to.deep.equal(["crl-not-kept"]);
  });
});
