/** Signed messages of an enrolled device: its agent, the commands, the examples of docs/devices/applications.md, and a verifier in Python. */
import { existsSync } from "node:fs";
import { readFile, readdir, stat, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { mock } from "node:test";
import { fileURLToPath } from "node:url";

import { expect } from "chai";

import * as verify from "../../src/api/verify.js";
import { LIGHT_KDF } from "../../src/base/runtime/sealed-file.js";
import { COSE_ALG, KEY_TYPE } from "../../src/base/statements/cose.js";
import { openDeviceStore } from "../../src/device/store.js";
import type { Transport } from "../../src/device/mesh/transport.js";
import type { EnrolOptions } from "../../src/device/agent.js";
import { initDevice } from "../../src/device/open.js";
import { sharedSigner } from "../../src/device/shared-signer.js";
import { removeScratchFolders, scratchFolder } from "../base/runtime/scratch.js";
import { NOW, anchor, chainId, hex, meshId } from "../ca/core/fixtures.js";
import { EXIT, PASSPHRASE } from "../cli/command-line.js";
import { swarmkeepInProcess } from "../cli/in-process.js";
import { runExample } from "../docs/api-examples.js";
import { PYTHON, hasTool, run } from "../tools.js";
import { PASSPHRASE as DEVICE_PASSPHRASE, expectFailure, keySecret, makeDevice } from "./device-fixture.js";
import { TestMesh, checks } from "./mesh-fixture.js";
import { type TlsMesh, startTlsMesh } from "./tls-mesh.js";

const inProject = (path: string): string => fileURLToPath(new URL(`../../${path}`, import.meta.url));
const audience = "telemetry";

describe("messages of a device's agent", () => {
  after(removeScratchFolders);

  async function enrolled(options: EnrolOptions = {}) {
    const mesh = await TestMesh.create(4);
    const { agent, path } = await makeDevice(mesh);
    await agent.enrol({ x509: false, validators: [mesh.validator(1).endpoint], ...options });
    const now = (): number => Math.floor(mesh.clock.now() / 1000);
    const verdict = (message: Uint8Array, more: Partial<verify.MessageVerification> = {}): string => {
      const trust = verify.verifyBundle(mesh.bundle, { rootFingerprint: mesh.rootFingerprint, now: now() }, checks);
      const verifier = { trust, now: now(), memory: new verify.HeadMemory(undefined, () => undefined), checks };
      const result = verify.verifyMessage({ ...verifier, message, audience, scope: "geo:u33", ...more });
      return result.accepted ? Buffer.from(result.content).toString() : result.refusal.code;
    };
    const calls = (): number => mesh.validators.reduce((sum, validator) => sum + validator.calls.length, 0);
    return { mesh, agent, path, now, verdict, calls };
  }

  it("need one revocation proof for three quarters of its lifetime, and have ids of their own", async () => {
    const { mesh, agent, verdict, calls } = await enrolled();
    const first = verify.decodeSignedMessage(await agent.signMessage("1", { audience }));
    const { issued, expires } = verify.decodeDrlProof(first.drlProof!).head;
    const before = calls();
    mesh.clock.milliseconds = 1000 * (expires - (expires - issued) / 4 - 1);
    const second = await agent.signMessage("2", { audience });
    expect([verdict(second), calls()]).to.deep.equal(["2", before]);
    expect(hex(verify.decodeSignedMessage(second).id)).not.to.equal(hex(first.id));
    mesh.nextHead();
    const third = verify.decodeSignedMessage(await agent.signMessage("3", { audience }));
    expect(verify.decodeDrlProof(third.drlProof!).head.expires).to.be.above(expires);
    await agent.close();
  });

  it("are signed without a connection, and verified hours later, after a renewal with another key and a re-key", async () => {
    const { mesh, agent, now, verdict, calls } = await enrolled();
    const before = calls();
    const buffered = await agent.signMessage("offline", { audience, offline: true });
    expect([verdict(buffered), calls()]).to.deep.equal(["proof-missing", before]);
    const [queued, receivedAt] = [await agent.signMessage("queued", { audience }), now()];
    await agent.renew({ x509: false, newKey: KEY_TYPE.p256 });
    expect(verdict(await agent.signMessage("renewed", { audience, offline: true }))).to.equal("renewed");
    await mesh.rekey();
    mesh.clock.milliseconds += 6 * 3_600_000;
    mesh.nextHead();
    await expectFailure(agent.signMessage("late", { audience, offline: true }), "expired");
    expect([verdict(queued), verdict(queued, { receivedAt })]).to.deep.equal(["head-stale", "queued"]);
    await agent.adoptBundle(mesh.bundle);
    expect(verdict(buffered, { drlProof: await agent.drlProof() })).to.equal("offline");
    await agent.close();
  });

  it("have an expired proof only with a grace and while there is no valid one, as presentations do", async () => {
    const { mesh, agent, now, verdict } = await enrolled();
    const { issued, expires } = verify.decodeDrlProof(await agent.drlProof()).head;
    mesh.lastHeadTime = issued;
    mesh.clock.milliseconds = 1000 * (expires + 5);
    const graceSeconds = 60;
    for (const offline of [false, true]) {
      const message = await agent.signMessage("late", { audience, offline, graceSeconds });
      const verdicts = [verdict(message), verdict(message, { graceSeconds: 5 }), verdict(message, { graceSeconds })];
      expect(verdicts).to.deep.equal(["head-stale", "head-stale", "late"]);
    }
    const shownEnd = async (grace: number): Promise<number> => {
      const { drlProof } = verify.decodePresentation(await agent.prove(new Uint8Array(16), { graceSeconds: grace }));
      return verify.decodeDrlProof(drlProof).head.expires;
    };
    expect(await shownEnd(graceSeconds)).to.equal(expires);
    expect(await shownEnd(5).catch(() => "refused")).to.equal("refused");
    mesh.lastHeadTime = undefined;
    mesh.nextHead();
    expect(await shownEnd(graceSeconds)).to.be.above(now());
    await agent.close();
  });

  it("end with a revocation, whose reason has a name", async () => {
    const { mesh, agent } = await enrolled();
    await expectFailure(agent.revoke("stolen" as never), "bad-reason");
    expect(mesh.revoked.size).to.equal(0);
    await agent.revoke("keyCompromise");
    const refusal = await expectFailure(agent.signMessage("1", { audience }), "revoked");
    expect(refusal)
      .to.have.property("advice")
      .that.matches(/^A revocation is permanent.* A hold ends .*attestation/);
    await agent.close();
  });

  it("do not reuse a stored proof once the device knows of its revocation", async () => {
    const { agent, verdict } = await enrolled();
    expect(verdict(await agent.signMessage("before", { audience }))).to.equal("before");
    await agent.revoke("keyCompromise");
    await expectFailure(agent.signMessage("after", { audience }), "revoked");
    await agent.close();
  });

  it("are signed beside an open agent, without a change of its folder", async () => {
    const { mesh, agent, path, verdict } = await enrolled();
    const state = async (): Promise<unknown[]> =>
      Promise.all(
        (await readdir(path, { recursive: true })).sort().map(async (name) => {
          const { ino, mtimeMs } = await stat(join(path, name));
          return [name, ino, mtimeMs];
        }),
      );
    const sign = sharedSigner(path, DEVICE_PASSPHRASE, {}, { transport: mesh.transport, clock: mesh.clock });
    mesh.nextHead();
    const before = await state();
    expect(verdict(await sign("fetched", { audience }))).to.equal("fetched");
    expect(await state()).to.deep.equal(before);
    await agent.drlProof();
    expect(verdict(await sign("stored", { audience, offline: true }))).to.equal("stored");
    await agent.close();
  });

  it("are signed with the new key if a renewal erases the previous one meanwhile", async () => {
    const { mesh, agent, path, verdict } = await enrolled({ newKey: KEY_TYPE.ed25519 });
    let renewal: ReturnType<typeof agent.renew> | undefined;
    // The proof is requested after the certificate is read, and before its key is.
    const transport: Transport = (...target) => {
      const client = mesh.transport(...target);
      return {
        ...client,
        async request(request) {
          await (renewal ??= agent.renew({ x509: false, newKey: KEY_TYPE.p256 }));
          return client.request(request);
        },
      };
    };
    const message = await sharedSigner(
      path,
      DEVICE_PASSPHRASE,
      {},
      { transport, clock: mesh.clock },
    )("1", { audience });
    expect(verdict(message)).to.equal("1");
    expect(verify.decodeCertificate(verify.decodeSignedMessage(message).certificate).key.type).to.equal(KEY_TYPE.p256);
    await agent.close();
  });

  it("are signed and verified by the examples of docs/devices/applications.md", async () => {
    const { mesh, agent, now } = await enrolled({ newKey: KEY_TYPE.p256 });
    const blocks = [
      ...(await readFile(inProject("docs/devices/applications.md"), "utf8")).matchAll(/^```ts\n(.*?)^```/gms),
    ];
    const modules: Record<string, Record<string, unknown>> = {
      verify,
      device: await import("../../src/api/device.js"),
      contracts: await import("../../src/api/contracts.js"),
      ethers: await import("ethers"),
    };
    const code = blocks.map(([, text]) => text).join("\n");
    const IMPORT = /^import \{([^}]*)\} from "(?:swarmkeep\/)?(\w+)";$/gm;
    const imported = [...code.matchAll(IMPORT)].flatMap(([, names = "", from = ""]) =>
      (names.match(/\w+/g) ?? []).map((name) => [name, modules[from]?.[name] ?? expect.fail(`${from} lacks ${name}`)]),
    );
    const submitted: unknown[] = [];
    const marks: unknown[] = [];
    const clock = mock.method(Date, "now", () => 1000 * (now() + 6 * 3_600));
    await runExample(code.replaceAll(IMPORT, ""), {
      ...Object.fromEntries(imported),
      openDevice: async () => ({ agent }),
      passphrase: PASSPHRASE,
      bundle: mesh.bundle,
      folder: await scratchFolder(),
      lastBundle: undefined,
      lastMark: undefined,
      saveMark: (mark: unknown) => marks.push(mark),
      saveBundle: (bundle: Uint8Array) => expect(bundle).to.deep.equal(mesh.bundle),
      rootFingerprint: mesh.rootFingerprint,
      receivedAt: now(),
      chainId,
      address: `0x${hex(anchor)}`,
      readings: { submit: (argument: unknown) => submitted.push(argument) },
    }).finally(() => clock.mock.restore());
    expect(marks).not.to.have.length(0);
    expect(submitted).to.have.length(1);
    expect(submitted[0]).to.include({ content: `0x${"2a".padStart(64, "0")}` });
    await agent.close();
  });

  const VERIFIER = `
import json, sys
sys.path.insert(0, sys.argv[1])
from encoding import Refused
from heads import HeadMemory
from message import verify_message
from trust import Pins, read_trust
given = json.load(sys.stdin)
pins = Pins(chain_id=given["chain"], **{name: bytes.fromhex(text) for name, text in given["pins"].items()})
trust = read_trust(bytes.fromhex(given["bundle"]), pins, given["now"])
for message, audience, received in given["cases"]:
    try:
        certificate, _, content = verify_message(bytes.fromhex(message), trust, audience, "geo:u33", received, HeadMemory(), 300, now=max(received, given["now"]))
        print(certificate.key[1], content.decode())
    except Refused as refused:
        print(refused.code)
`;
  if (!hasTool(PYTHON)) return void it.skip(`install ${PYTHON} to verify messages in Python`);

  it("are verified by cbor2, PyNaCl and cryptography, with both kinds of keys", async () => {
    const { mesh, agent, now } = await enrolled({ algorithm: COSE_ALG.eddsa });
    const first = await agent.signMessage("first", { audience });
    await agent.renew({ x509: false, newKey: KEY_TYPE.p256 });
    const second = await agent.signMessage("second", { audience });
    const forged = verify.encodeSignedMessage({ ...verify.decodeSignedMessage(second), content: Uint8Array.of(1) });
    const cases = [
      [first, audience, now()],
      [second, audience, now()],
      [forged, audience, now()],
      [second, "commands", now()],
      [second, audience, now() + 301],
      [second, audience, NOW - 61],
    ] as const;
    const given = {
      chain: Number(chainId),
      pins: { root_fingerprint: hex(mesh.rootFingerprint), mesh_id: hex(meshId), anchor: hex(anchor) },
      bundle: hex(mesh.bundle),
      now: now(),
      cases: cases.map(([message, ...rest]) => [hex(message), ...rest]),
    };
    const words = ["-B", "-c", VERIFIER, inProject("examples/python")];
    const { stdout, stderr } = await run(PYTHON, words, JSON.stringify(given), 300);
    const refusals = ["bad-signature", "wrong-audience", "message-stale", "message-future"];
    expect(stdout.trim().split("\n"), stderr).to.deep.equal(["1 first", "2 second", ...refusals]);
    await agent.close();
  });
});

describe("the commands for messages", () => {
  let tls: TlsMesh;
  let folder = "";
  const file = (name: string): string => join(folder, name);

  before(async () => {
    tls = await startTlsMesh(4);
    folder = await scratchFolder();
    const secret = keySecret();
    const provisioning = tls.mesh.provision(secret, { validators: [tls.mesh.validator(1).endpoint] });
    await initDevice(file("device"), PASSPHRASE, provisioning, secret, { cost: LIGHT_KDF });
    await writeFile(file("bundle.cbor"), tls.mesh.bundle);
  });
  after(async () => {
    await tls.close();
    await removeScratchFolders();
  });

  const onDevice = (...words: string[]) => swarmkeepInProcess(["--data", file("device"), ...words]);
  const sign = (...words: string[]) => onDevice("message", "sign", file("content"), "--audience", audience, ...words);
  const onBackend = (name: string, ...words: string[]) => {
    const expected = ["--audience", audience, "--scope", "geo:u33"];
    const trust = ["--data", file("backend"), "--bundle", file("bundle.cbor"), "--root", hex(tls.mesh.rootFingerprint)];
    return swarmkeepInProcess(["message", "verify", file(name), ...expected, ...trust, ...words]);
  };
  const refusal = async (outcome: ReturnType<typeof onBackend>): Promise<unknown[]> => {
    const { code, stderr } = await outcome;
    return [code, /\(([a-z-]+)\)\n/.exec(stderr)?.[1]];
  };

  it("sign on a device, and verify on a backend until the device is revoked", async () => {
    await writeFile(file("content"), "23.5 degrees\n");
    expect(await refusal(sign())).to.deep.equal([EXIT.usage, "no-certificate"]);
    expect((await onDevice("device", "enroll", "--no-x509")).stderr).to.equal("");
    expect((await sign("--offline", "--out", file("bare"))).stdout).to.contain("without a revocation proof");
    const running = await openDeviceStore(file("device"));
    const beside = await sign("--out", file("beside")).finally(() => running.close());
    expect((await onBackend("beside")).stdout, beside.stderr).to.match(/^accepted/);
    await writeFile(file("digits"), (await sign()).stdout);

    const accepted = await onBackend("digits", "--out", file("verified"));
    expect(accepted.stdout, accepted.stderr).to.match(/^accepted\n.*\n {2}text +23\.5 degrees\n.*\n {2}index +257\n/s);
    expect(await readFile(file("verified"), "utf8")).to.equal("23.5 degrees\n");
    expect((await onDevice("cert", "show", file("digits"))).stdout).to.match(
      /^signed message\n {2}audience +telemetry/,
    );

    const { signedAt } = verify.decodeSignedMessage(await readFile(file("bare")));
    const earlier = new Date(1000 * (signedAt - 100)).toISOString();
    for (const [name, words, code, problem] of [
      ["bare", ["--offline"], EXIT.refused, "proof-missing"],
      ["digits", ["--audience", "commands"], EXIT.refused, "wrong-audience"],
      ["digits", ["--scope", "geo:u3", "--exact-scope"], EXIT.refused, "out-of-scope"],
      ["digits", ["--received-at", earlier], EXIT.refused, "message-future"],
      ["bare", ["--received-at", `${signedAt + 30}`, "--max-age", "29s"], EXIT.refused, "message-stale"],
      ["digits", ["--received-at", "yesterday"], EXIT.usage, "bad-time"],
      ["digits", ["--received-at", earlier.slice(0, 10)], EXIT.usage, "bad-time"],
      ["digits", ["--received-at", `${signedAt + 86_400}`], EXIT.usage, "bad-time"],
      ["content", [], EXIT.refused, "malformed"],
    ] as const) {
      expect(await refusal(onBackend(name, ...words, "--out", file("refused")))).to.deep.equal([code, problem]);
    }
    expect(existsSync(file("refused"))).to.equal(false);

    await onDevice("drl", "proof", "--out", file("proof"));
    const { stdout } = await onBackend("bare", "--proof", file("proof"), "--json");
    expect(JSON.parse(stdout)).to.include({ accepted: true, index: 257, content: hex(Buffer.from("23.5 degrees\n")) });

    await writeFile(file("content"), "\u001b[2J");
    await sign("--out", file("escape"));
    expect((await onBackend("escape")).stdout)
      .to.match(/^accepted/)
      .and.not.to.contain("\u001b");
    await writeFile(file("content"), new Uint8Array(verify.MAXIMUM_CONTENT_LENGTH));
    await writeFile(file("largest"), (await sign()).stdout);
    expect((await onBackend("largest")).stdout).to.match(/bytes +1048576\n/);

    expect(await refusal(onDevice("device", "revoke", "--reason", "certificateHold"))).to.deep.equal([
      EXIT.usage,
      "bad-choice",
    ]);
    expect((await onDevice("device", "revoke", "--reason", "key-compromise", "--yes")).stderr).to.equal("");
    const asking = onBackend("digits", "--validator", tls.mesh.validator(2).endpoint);
    expect(await refusal(asking)).to.deep.equal([EXIT.refused, "revoked"]);

    // A member that serves its last proof from before the revocation cannot hide it, in either place of the list.
    tls.mesh.nextHead();
    const before = await readFile(file("proof"));
    tls.mesh.validator(1).handle = () => ({ body: before });
    tls.mesh.validator(3).misbehaviour = "garbage";
    for (const seats of [[1, 2, 3], [3, 2, 1], [1]]) {
      const asked = seats.flatMap((seat) => ["--validator", tls.mesh.validator(seat).endpoint]);
      const outcome = await refusal(onBackend("digits", "--memory", file(`heads-${seats.join("")}`), ...asked));
      expect(outcome).to.deep.equal(seats.includes(2) ? [EXIT.refused, "revoked"] : [0, undefined]);
    }
    const unanswered = onBackend("digits", "--validator", tls.mesh.validator(3).endpoint);
    expect(await refusal(unanswered)).to.deep.equal([EXIT.refused, "malformed"]);
  });
});
