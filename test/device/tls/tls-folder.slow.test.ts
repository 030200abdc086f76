/** The folder that `device run` maintains for other programs: its files, their updates, and notifications. */
import { execFileSync } from "node:child_process";
import { X509Certificate, createPrivateKey } from "node:crypto";
import { mkdir, open, readFile, readdir, stat, writeFile } from "node:fs/promises";
import { join } from "node:path";

import { expect } from "chai";

import {
  type TlsFolderEvent,
  type TlsFolderOptions,
  keepTlsFolder,
  runHook,
  writeTlsFolder,
} from "../../../src/device/tls/tls-folder.js";
import { KEY_TYPE } from "../../../src/base/statements/cose.js";
import { SwarmkeepError } from "../../../src/base/statements/errors.js";
import { removeScratchFolders, scratchFolder } from "../../base/runtime/scratch.js";
import { eventually } from "../../e2e/waiting.js";
import { type TestDevice, expectFailure, makeDevice } from "../device-fixture.js";
import { TestMesh } from "../mesh-fixture.js";
import { SteppedClock } from "../stepped-clock.js";
import { RealClock } from "../tls-mesh.js";

const ALL = ["tls.key", "ca.crt", "tls.crt", "crl.pem"];
/** Hook that appends the names of changed files to a file, one line for each run. */
const TELL = 'printf "[%s]\\n" "$SWARMKEEP_CHANGED" >> "$SWARMKEEP_FOLDER/told"';

describe("the folder with a device's TLS files", () => {
  let mesh: TestMesh;
  let device: TestDevice;
  let options: TlsFolderOptions;
  const cleanUp: (() => unknown)[] = [];

  beforeEach(async () => {
    mesh = await TestMesh.create(4, new RealClock());
    device = await makeDevice(mesh);
    await device.agent.adoptBundle(mesh.bundle);
    await device.agent.enrol();
    const { agent, keystore } = device;
    options = { agent, keystore, folder: join(await scratchFolder(), "out"), intervalSeconds: 30 };
  });
  afterEach(async () => {
    for (const step of cleanUp.splice(0).reverse()) await step();
    await device.agent.close();
  });
  after(removeScratchFolders);

  const file = (name: string): string => join(options.folder, name);
  const text = (name: string): Promise<string> => readFile(file(name), "utf8");
  const told = (runs = 1): Promise<string[]> =>
    eventually("the hook", async () => {
      const lines = (await text("told").catch(() => "")).split("\n").filter(Boolean);
      return lines.length >= runs ? lines.map((line) => line.trimEnd()) : undefined;
    });
  const nextCrl = (): void => void (mesh.headNumber += 1);

  /** Maintains the folder until the end of the test. */
  async function keep(hook: string): Promise<{ clock: SteppedClock; events: TlsFolderEvent[] }> {
    const [clock, stop, events] = [new SteppedClock(), new AbortController(), [] as TlsFolderEvent[]];
    const kept = keepTlsFolder({ ...options, hook, clock, onEvent: (event) => events.push(event) }, stop.signal);
    cleanUp.push(() => {
      stop.abort(new Error("stopped"));
      return kept;
    });
    await clock.asleep();
    return { clock, events };
  }

  it("has the certificate's key, readable only by its owner, the chain with the mesh certificate, and the list", async () => {
    expect(await writeTlsFolder(options)).to.deep.equal(ALL);
    const certificate = new X509Certificate(await text("tls.crt"));
    expect(certificate.checkPrivateKey(createPrivateKey(await text("tls.key")))).to.equal(true);
    expect(certificate.verify(new X509Certificate(await text("ca.crt")).publicKey)).to.equal(true);
    expect(await text("crl.pem")).to.match(/^-----BEGIN X509 CRL-----/);
    const modes = await Promise.all(ALL.map(async (name) => (await stat(file(name))).mode & 0o777));
    expect(modes).to.deep.equal([0o600, 0o644, 0o644, 0o644]);
    expect((await readdir(options.folder)).sort(), "nothing half-written beside them").to.deep.equal([...ALL].sort());
  });

  it("warns once when the list names the device itself, and again after a release", async () => {
    const warnings: string[] = [];
    options = { ...options, onWarning: ({ code }) => warnings.push(code) };
    mesh.revoked.add(256);
    nextCrl();
    const { clock } = await keep("true");
    const counts = [warnings.length];
    for (const isListed of [true, true, false, true]) {
      mesh.revoked[isListed ? "add" : "delete"](257);
      nextCrl();
      await clock.step();
      counts.push(warnings.length);
    }
    expect(counts).to.deep.equal([0, 1, 1, 1, 2]);
    await writeTlsFolder(options);
    expect(warnings).to.deep.equal(["revoked", "revoked", "revoked"]);
  });

  it("keeps a key that is not a device's under another name", async () => {
    await mkdir(options.folder, { recursive: true });
    await writeFile(file("tls.key"), "of another server");
    const kept: unknown[] = [];
    await writeTlsFolder({ ...options, onWarning: ({ details }) => kept.push(details["path"]) });
    expect(await readFile(String(kept[0]), "utf8")).to.equal("of another server");
  });

  it("changes only files with new content", async () => {
    await writeTlsFolder(options);
    const places = async (): Promise<number[]> => Promise.all(ALL.map(async (name) => (await stat(file(name))).ino));
    const before = await places();
    expect(await writeTlsFolder(options)).to.deep.equal([]);
    expect(await places()).to.deep.equal(before);
    nextCrl();
    expect(await writeTlsFolder(options)).to.deep.equal(["crl.pem"]);
    await device.agent.renew({ newKey: KEY_TYPE.p256 });
    expect(await writeTlsFolder(options)).to.deep.equal(["tls.key", "tls.crt"]);
    const certificate = new X509Certificate(await text("tls.crt"));
    expect(certificate.checkPrivateKey(createPrivateKey(await text("tls.key")))).to.equal(true);
  });

  it("has files that are replaced as a whole: a process that has one open reads the old one completely", async () => {
    await writeTlsFolder(options);
    const old = await text("crl.pem");
    const reader = await open(file("crl.pem"));
    nextCrl();
    await writeTlsFolder(options);
    expect(await reader.readFile("utf8")).to.equal(old);
    await reader.close();
    expect(await text("crl.pem")).not.to.equal(old);
  });

  it("triggers the hook at the start, also without a change, and after each change", async () => {
    await writeTlsFolder(options);
    const { clock, events } = await keep(TELL);
    expect(await told()).to.deep.equal(["[]"]);
    await clock.step();
    expect(await told(), "without a change").to.have.length(1);
    nextCrl();
    await clock.step();
    expect(await told(2)).to.deep.equal(["[]", "[crl.pem]"]);
    expect(events).to.deep.equal([{ event: "written", files: ["crl.pem"] }]);
  });

  it("writes lists while the hook runs, and then runs the hook once for all changes", async () => {
    await writeTlsFolder(options);
    execFileSync("mkfifo", [file("go")]);
    const { clock, events } = await keep(`${TELL}; read go < "$SWARMKEEP_FOLDER/go"`);
    nextCrl();
    await clock.step();
    await device.agent.renew();
    await clock.step();
    expect([events.length, await told()]).to.deep.equal([2, ["[]"]]);
    await writeFile(file("go"), "\n");
    expect(await told(2)).to.deep.equal(["[]", "[crl.pem tls.crt]"]);
  });

  it("passes folder and changes to its hook, but no secret of the environment", async () => {
    process.env["SWARMKEEP_PASSPHRASE"] = "not for a hook";
    try {
      await keep(`env | grep ^SWARMKEEP_ | cut -d= -f1 | sort | tr '\n' ' ' >> "$SWARMKEEP_FOLDER/told"`);
      await told();
    } finally {
      delete process.env["SWARMKEEP_PASSPHRASE"];
    }
    expect(await told()).to.deep.equal(["SWARMKEEP_CHANGED SWARMKEEP_FOLDER"]);
  });

  it("triggers a failed hook again, with all changes, until it succeeds", async () => {
    const { clock, events } = await keep(`test -e "$SWARMKEEP_FOLDER/ok" || { echo not yet >&2; exit 3; }; ${TELL}`);
    const failures = (): unknown[] => events.flatMap((event) => (event.event === "failed" ? [event.error] : []));
    await eventually("a failure", async () => failures()[0]);
    expect(failures()[0]).to.be.instanceOf(SwarmkeepError).and.to.include({ code: "hook-failed" });
    expect((failures()[0] as Error).message).to.equal("the hook exited with 3: not yet");
    nextCrl();
    await clock.step();
    await eventually("the second failure", async () => failures()[1]);
    await writeFile(file("ok"), "");
    await clock.step();
    expect(await told()).to.deep.equal([`[${ALL.join(" ")}]`]);
    await clock.step();
    expect(await told()).to.have.length(1);
  });

  it("does not change while no validator responds, and reports the reason", async () => {
    await writeTlsFolder(options);
    const { clock, events } = await keep("true");
    const before = await text("crl.pem");
    for (const validator of mesh.validators) validator.misbehaviour = "dead";
    nextCrl();
    await clock.step();
    expect(events).to.have.length(1);
    expect(events[0]).to.have.nested.property("error.code", "too-few-validators");
    expect(await text("crl.pem")).to.equal(before);
  });

  it("is not created for a device without an X.509 certificate", async () => {
    mesh.offersX509 = false;
    await device.agent.renew();
    await expectFailure(writeTlsFolder(options), "no-x509");
    expect(await readdir(options.folder).catch(() => "absent")).to.equal("absent");
  });

  it("has a hook that stops with its parent process", async () => {
    const stop = new AbortController();
    const running = runHook("sleep 60", options.folder, [], stop.signal);
    stop.abort();
    await expectFailure(running, "hook-failed");
  });
});
