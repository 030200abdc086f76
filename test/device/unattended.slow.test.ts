/** A device that nobody attends: switched off for days, started offline or with a wrong clock, or taken from a shelf. */
import { chmod, chown, readFile, rename, rm, stat, symlink, writeFile } from "node:fs/promises";
import { join } from "node:path";

import { expect } from "chai";

import { pem } from "../../src/base/encoding/pem.js";
import type { ClientAnswer } from "../../src/base/net/client.js";
import { decodeError, encodeError } from "../../src/base/net/error-body.js";
import { tooManyRequests } from "../../src/base/net/server-errors.js";
import { type Clock, FakeClock } from "../../src/base/runtime/clock.js";
import { COSE_ALG, KEY_TYPE } from "../../src/base/statements/cose.js";
import { MeshClock } from "../../src/device/mesh/mesh-clock.js";
import type { Transport } from "../../src/device/mesh/transport.js";
import type { MeshTrust } from "../../src/ca/core/bundle.js";
import { CA_PATH } from "../../src/ca/core/paths.js";
import { meshDissolved } from "../../src/committee/core/disabled-keys.js";
import { type Agent, createAgent } from "../../src/device/agent.js";
import { keepRunning } from "../../src/device/keep-running.js";
import { runOnce } from "../../src/device/run-once.js";
import { dueTime } from "../../src/device/schedule.js";
import { removeScratchFolders, scratchFolder } from "../base/runtime/scratch.js";
import { type TestDevice, expectFailure, makeDevice } from "./device-fixture.js";
import { TestMesh, checks } from "./mesh-fixture.js";

const HOUR = 3_600;
const LASTING = "mesh.example:7443";
const FILES = ["tls.key", "tls.crt", "ca.crt", "crl.pem"];

describe("an unattended device", () => {
  let mesh: TestMesh;
  let device: TestDevice;
  let folder: string;
  let warnings: string[];
  /** Seconds by which the machine's clock is ahead. */
  let ahead: number;

  beforeEach(async () => {
    mesh = await TestMesh.create();
    const validators = [...mesh.validators.map(({ endpoint }) => endpoint), LASTING];
    device = await makeDevice(mesh, { changes: { validators } });
    [folder, warnings, ahead] = [join(await scratchFolder(), "tls"), [], 0];
  });
  afterEach(() => device.agent.close());
  after(removeScratchFolders);

  const now = (): number => Math.floor(mesh.clock.now() / 1000);
  const machine: Clock = {
    now: () => mesh.clock.now() + 1000 * ahead,
    sleep: (...given) => mesh.clock.sleep(...given),
  };
  const onWarning = ({ code }: { code: string }): void => void warnings.push(code);
  const transport: Transport = (endpoint, trust) =>
    mesh.transport(endpoint === LASTING ? mesh.validator(1).endpoint : endpoint, trust);
  const started = (): Promise<Agent> => createAgent({ ...device, transport, checks, clock: machine, onWarning });
  const once = async (): Promise<void> =>
    runOnce(
      { ...device, agent: await started(), folder, intervalSeconds: 30, onWarning },
      new AbortController().signal,
    );
  const text = (name: string): Promise<string> => readFile(join(folder, name), "utf8");
  const offline = (): void => mesh.validators.forEach((one) => (one.misbehaviour = "dead"));
  const expectNew = async () => expect((await device.agent.certificate())?.notBefore).to.be.closeTo(now(), 30);
  function later(seconds: number): void {
    mesh.clock.milliseconds += 1000 * seconds;
    mesh.nextHead();
  }

  it("renews in a single pass only when that is due, and fails once it is revoked", async () => {
    await once();
    const first = await text("tls.crt");
    later(HOUR / 4);
    await once();
    expect(await text("tls.crt")).to.equal(first);
    later(HOUR / 2);
    await once();
    expect(await text("tls.crt")).not.to.equal(first);
    mesh.revoked.add(257);
    later(1);
    await expectFailure(once(), "revoked");
  });

  it("fails in a single pass once more than f members report that the mesh is dissolved", async () => {
    await once();
    const dissolve = (...seats: number[]): void => {
      for (const seat of seats) {
        mesh.validator(seat).onCall = ({ path }) => {
          if (path === CA_PATH.time) throw meshDissolved();
        };
      }
    };
    dissolve(1);
    mesh.validator(2).misbehaviour = "dead";
    await once();
    mesh.validator(2).misbehaviour = undefined;
    dissolve(2, 3, 4);
    mesh.revoked.add(999);
    later(1);
    await expectFailure(once(), "mesh-dissolved");
    expect(await text("crl.pem")).to.equal(pem("X509 CRL", mesh.crl()));
  });

  for (const joinMethod of ["identity-key", "csr"] as const) {
    it(`keeps its key and terms when it joins again by ${joinMethod} after two days`, async () => {
      await device.agent.close();
      device = await makeDevice(mesh, { changes: { joinMethod, validators: [LASTING] } });
      const terms = { algorithm: COSE_ALG.eddsa, scope: "geo:u33e" };
      const { key } = await (await started()).enrol({ ...terms, newKey: KEY_TYPE.p256, lifetimeSeconds: 1_800 });
      later(48 * HOUR);
      await once();
      const certificate = await device.agent.certificate();
      expect(certificate).to.include({ ...terms, expires: now() + 1_800 });
      expect([...(certificate?.key.bytes ?? [])]).to.deep.equal([...key.bytes]);
    });
  }

  it("writes its stored files offline, and fails when they have expired", async () => {
    await once();
    const before = await Promise.all(FILES.map(text));
    offline();
    for (const problem of [undefined, "crl.pem expired", "tls.crt expired"]) {
      await rm(folder, { recursive: true });
      if (problem === undefined) await once();
      else expect((await expectFailure(once(), "tls-files-invalid")).message).to.include(problem);
      expect(await Promise.all(FILES.map(text))).to.deep.equal(before);
      later(0.51 * HOUR);
    }
    expect(warnings).to.include("too-few-validators");
  });

  for (const isRenewed of [true, false]) {
    const outcome = isRenewed ? "a new certificate first" : "its files after 30 s if the renewal hangs";
    it(`starts as a service after two days, and writes ${outcome}`, async () => {
      await once();
      const expired = await text("tls.crt");
      await rm(folder, { recursive: true });
      later(48 * HOUR);
      const [agent, stop, clock] = [await started(), new AbortController(), new FakeClock()];
      // Writing the files begins with the choice of the issuer.
      let hasBegun = false;
      agent.defaultIssuer = async () => ((hasBegun = true), "ed25519");
      agent.keepCertified = async (_, onEvent) => {
        await clock.advance(29_000);
        expect(hasBegun).to.equal(false);
        if (isRenewed) onEvent?.({ event: "certified", certificate: await agent.enrol() });
        else await clock.advance(1_000);
      };
      await keepRunning(
        { ...device, agent, folder, clock, intervalSeconds: 30, onEvent: () => stop.abort() },
        stop.signal,
      );
      expect((await text("tls.crt")) !== expired).to.equal(isRenewed);
    });
  }

  it("keeps owner, group and mode of its files, but not of one that any account could have planted", async () => {
    await once();
    const [path, isRoot] = [join(folder, "tls.key"), process.geteuid?.() === 0];
    const afterNewKey = async () => {
      await (await started()).renew({ newKey: KEY_TYPE.p256 });
      await once();
      return stat(path);
    };
    await chmod(path, 0o640);
    if (isRoot) await chown(path, 33, 34);
    const { uid, gid, mode, ino } = await stat(path);
    expect(await afterNewKey())
      .to.include({ uid, gid, mode })
      .and.not.to.include({ ino });
    await chmod(folder, 0o1777);
    expect((await afterNewKey()).mode & 0o777).to.equal(isRoot ? 0o600 : 0o640);
  });

  it("does not give its key the mode of a placeholder, a link's target, or a file that others could have moved", async () => {
    await once();
    const [path, other] = [join(folder, "tls.key"), join(folder, "ca.crt")];
    async function expectPrivate(plant: () => Promise<unknown>): Promise<void> {
      await rm(path);
      await plant();
      await once();
      const { mode, uid } = await stat(path);
      expect([mode & 0o777, uid]).to.deep.equal([0o600, process.geteuid?.()]);
    }
    await expectPrivate(() => writeFile(path, "").then(() => chmod(path, 0o644)));
    await expectPrivate(() => symlink(other, path));
    await chmod(folder, 0o777);
    await expectPrivate(() => rename(other, path));
    expect(warnings).to.deep.equal(["access-not-kept", "access-not-kept"]);
    if (process.geteuid?.() !== 0) return;
    await Promise.all([chmod(folder, 0o775), chown(folder, 0, 34)]);
    await expectPrivate(() => writeFile(path, "planted", { mode: 0o600 }).then(() => chown(path, 33, 34)));
  });

  it("renews a certificate for a year during the handover of the group keys", async () => {
    const agent = await started();
    const long = { ...(await agent.enrol()), expires: now() + 8_760 * HOUR };
    expect(dueTime(long, agent.trust, 0) - now()).to.be.above(5_000 * HOUR);
    await mesh.rekey();
    await agent.renewIfDue();
    expect(dueTime(long, agent.trust, 0) - now()).to.be.closeTo(16 * HOUR, 30);
  });

  it("is due at once after a recovery, and fails while its certificate is of the lost keys", async () => {
    await once();
    const agent = await started();
    await agent.adoptBundle(...(await mesh.recoveredBundle()));
    expect(await agent.renewalTime()).to.be.at.most(now());
    expect((await expectFailure(once(), "tls-files-invalid")).message).to.include("replaced the keys");
  });

  it("waits for the time in 1970 while its address has too many requests", async () => {
    const free = now() + 60;
    const limit = decodeError(429, 10, encodeError(tooManyRequests(10, "from this address", "requestsPerAddress")));
    const crowded: Transport = (endpoint, trust) => {
      const client = transport(endpoint, trust);
      return {
        close: () => client.close(),
        request: (request) =>
          request.path.startsWith(CA_PATH.time) && now() < free ? Promise.reject(limit) : client.request(request),
      };
    };
    ahead = -now();
    await (await createAgent({ ...device, transport: crowded, checks, clock: machine })).enrol();
    await expectNew();
  });

  it("does not add the hours by which its clock is set back to a Retry-After", async () => {
    await once();
    const [agent, start] = [await started(), now()];
    ahead = 5 * HOUR;
    for (const validator of mesh.validators) validator.misbehaviour = "busy";
    await expectFailure(agent.head(), "too-few-validators");
    for (const validator of mesh.validators) validator.misbehaviour = undefined;
    await agent.renewIfDue();
    await agent.head();
    expect(now() - start).to.be.below(HOUR);
  });

  it("drops its correction when the machine's clock is set roughly", async () => {
    ahead = -now();
    const agent = await started();
    await agent.enrol();
    ahead = 45;
    expect(agent.now()).to.equal(now() + 45);
  });

  for (const isEnrolled of [false, true]) {
    it(`finds new validators by its lasting name in 1970, ${isEnrolled ? "after" : "before"} its enrolment`, async () => {
      if (isEnrolled) await once();
      later(48 * HOUR);
      for (const validator of mesh.validators) validator.endpoint = `127.0.0.1:${8_000 + validator.seat}`;
      await mesh.publishBundle();
      ahead = -now();
      await once();
      await expectNew();
    });
  }

  for (const hours of [-5, 5, 500_000]) {
    it(`enrols and renews with a clock that is ${hours} hours ahead, beside a member that lies`, async () => {
      ahead = hours * HOUR;
      mesh.validator(1).timeError = ahead;
      for (let start = 0; start < 2; start++) {
        await once();
        await expectNew();
        later(HOUR);
      }
      expect(warnings).to.deep.equal(["device-clock-wrong", "device-clock-wrong"]);
    });
  }

  it("drops its correction when the machine's clock is set, and keeps it through a sleep", async () => {
    ahead = -now();
    const agent = await started();
    await agent.enrol();
    later(HOUR);
    expect(agent.now()).to.be.closeTo(now(), 20);
    ahead = 0;
    expect(agent.now()).to.equal(now());
  });

  it("takes no time from replayed or delayed answers, or from fewer than a quorum", async () => {
    await device.agent.adoptBundle(mesh.bundle);
    const recorded = new Map<string, ClientAnswer>();
    const isTaken = ({ replays = false, delay = 0 }): Promise<boolean> => {
      let steady = 0;
      const network: Transport = (endpoint, trust) => ({
        close: () => undefined,
        async request(request) {
          const answer = await mesh.transport(endpoint, trust).request(request);
          if (!replays) recorded.set(endpoint, answer);
          steady += delay;
          return recorded.get(endpoint) ?? answer;
        },
      });
      return new MeshClock({ machine, transport: network, checks, steady: () => steady }).check(
        device.agent.trust as MeshTrust,
      );
    };
    expect(await isTaken({})).to.equal(true);
    expect(await isTaken({ replays: true })).to.equal(false);
    expect(await isTaken({ delay: 31_000 })).to.equal(false);
    mesh.validator(1).misbehaviour = "dead";
    mesh.validator(2).misbehaviour = "wrong-partial";
    expect(await isTaken({})).to.equal(false);
  });
});
