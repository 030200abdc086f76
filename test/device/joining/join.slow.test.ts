import { readFile, writeFile } from "node:fs/promises";
import { join } from "node:path";

import { expect } from "chai";

import { openDataFolder } from "../../../src/base/runtime/data-folder.js";
import { LIGHT_KDF, openSealer } from "../../../src/base/runtime/sealed-file.js";
import { KEY_TYPE } from "../../../src/base/statements/cose.js";
import { generateDeviceKey } from "../../../src/ca/client/provisioning/identity.js";
import { type JoinToken, decodeJoinToken, encodeJoinToken } from "../../../src/ca/client/provisioning/join-token.js";
import { DEVICE_KDF } from "../../../src/ca/client/provisioning/keystore.js";
import { CA_PATH } from "../../../src/ca/core/paths.js";
import { type IssuanceRequest, decodeRequest } from "../../../src/ca/core/request.js";
import { PATH } from "../../../src/committee/core/api.js";
import { versionHeaders } from "../../../src/committee/core/member-version.js";
import { malformed } from "../../../src/base/encoding/refusal.js";
import { makeCertificateRequest } from "../../../src/ca/core/x509/csr-proofs.js";
import { TRANSITION_SECONDS } from "../../../src/base/statements/cose.js";
import { joinDevice } from "../../../src/device/joining/join.js";
import { type JoinSteps, joinWith } from "../../../src/device/joining/join-steps.js";
import { openWithChoices } from "../../../src/device/open.js";
import { readDeviceFiles } from "../../../src/device/store.js";
import { removeScratchFolders, scratchFolder } from "../../base/runtime/scratch.js";
import { withoutDiskSynchronisation } from "../../savings.js";
import { PASSPHRASE, expectFailure, makeDevice } from "../device-fixture.js";
import { TestMesh, checks, refused } from "../mesh-fixture.js";
import { recordRetired } from "../retired-record.js";
import { TOKEN_SECONDS, listedToken, tokenWithCode } from "./tokens.js";

describe("a device with a join token", () => {
  withoutDiskSynchronisation();
  let mesh: TestMesh;
  let path: string;
  /** Seconds by which the device's clock is ahead. */
  let clockError: number;
  let recoveries: number;

  beforeEach(async () => {
    [mesh, path, clockError, recoveries] = [await TestMesh.create(), await scratchFolder(), 0, 0];
    await (await openDataFolder(path, "device")).close();
    await openSealer(join(path, "seal.json"), PASSPHRASE, LIGHT_KDF);
  });
  after(removeScratchFolders);

  function replaced() {
    const clock = { now: () => mesh.clock.now() + 1000 * clockError, sleep: mesh.clock.sleep.bind(mesh.clock) };
    return { transport: mesh.transport, checks, clock };
  }
  const open = () => openWithChoices(path, PASSPHRASE, {}, replaced());
  const joined = (token: JoinToken, more: Partial<JoinSteps> = {}) =>
    joinWith(path, decodeJoinToken(encodeJoinToken(token)), {
      passphrase: async () => PASSPHRASE,
      onRecovery: async () => recoveries++,
      replaced: replaced(),
      ...more,
    });
  const pass = (seconds: number): void => void (mesh.clock.milliseconds += 1000 * seconds);
  const ofOtherMesh = (token: JoinToken): JoinToken => ({
    ...token,
    provisioning: { ...token.provisioning, rootFingerprint: new Uint8Array(32) },
  });

  it("seals a new keystore at the given cost, and otherwise at that for devices", async () => {
    for (const cost of [LIGHT_KDF, undefined]) {
      path = await scratchFolder();
      await joined(tokenWithCode(mesh), { cost });
      expect(JSON.parse(await readFile(join(path, "seal.json"), "utf8"))).to.include(cost ?? DEVICE_KDF);
    }
  });

  it("reads a token from a cell or a row of a spreadsheet", () => {
    const text = encodeJoinToken(tokenWithCode(mesh));
    expect(text).to.match(/^[\w.]+$/);
    for (const given of [`\ufeff"${text}"\r\n`, `"SN-1","${text}"`])
      expect(encodeJoinToken(decodeJoinToken(given))).to.equal(text);
  });

  it("tells a cut token from other input, and quotes neither", async () => {
    const text = encodeJoinToken(tokenWithCode(mesh));
    const cases = {
      "join-token-cut": [text.slice(0, -1), text.slice(0, 8), `${text.slice(0, 80)}\n${text.slice(80)}`],
      "bad-join-token": ["", text.slice(3), `${text}\n${text}`, text + "a".repeat(12_000)],
    };
    for (const [code, inputs] of Object.entries(cases)) {
      for (const input of inputs)
        expect((await expectFailure(joinDevice(path, PASSPHRASE, input), code)).message).not.to.contain(
          text.slice(8, 20),
        );
    }
  });

  it("changes nothing when it joins again, after the token's expiry and beside a running agent", async () => {
    const token = tokenWithCode(mesh);
    const first = await joined(token);
    expect([first.isChanged, first.certificate.key.type]).to.deep.equal([true, KEY_TYPE.p256]);
    pass(2 * TOKEN_SECONDS);
    const { agent } = await open();
    const again = await joined(token).finally(() => agent.close());
    expect([again.isChanged, ...again.certificate.serial]).to.deep.equal([false, ...first.certificate.serial]);
  });

  it("counts a join that was killed after it had stored the certificate", async () => {
    const [token, file] = [tokenWithCode(mesh), join(path, "join.json")];
    let pending: Promise<Buffer> | undefined;
    for (const one of mesh.validators)
      one.onCall = (call) => void (call.path.startsWith(CA_PATH.issue) && (pending ??= readFile(file)));
    await joined(token);
    await writeFile(file, await pending!);
    expect((await joined(token)).isChanged).to.equal(false);
  });

  /** Returns the list to which the members add each request for a certificate. */
  function seenRequests(): IssuanceRequest[] {
    const seen: IssuanceRequest[] = [];
    for (const one of mesh.validators)
      one.onCall = ({ path, body }) => void (path.startsWith(CA_PATH.issue) && seen.push(decodeRequest(body).request));
    return seen;
  }

  function expectOnlyBoundProofs(seen: readonly IssuanceRequest[]): void {
    expect(seen).to.have.length.of.at.least(3);
    for (const { csr, keyProof, requestProof } of seen)
      expect([csr, keyProof, requestProof?.length]).to.deep.equal([undefined, undefined, 64]);
  }

  it("an agent with a code sends no proof of possession that another request could reuse", async () => {
    const seen = seenRequests();
    await joined(tokenWithCode(mesh));
    expectOnlyBoundProofs(seen);
  });

  it("an agent with a code keeps a given CSR from the members", async () => {
    for (const one of mesh.validators.slice(2)) one.misbehaviour = "cuts-off";
    await expectFailure(joined(tokenWithCode(mesh)), "too-few-validators");
    for (const one of mesh.validators) one.misbehaviour = undefined;
    const [seen, { agent, keystore }] = [seenRequests(), await open()];
    const { identity } = keystore;
    const csr = await makeCertificateRequest({ commonName: "257", key: identity.key }, (tbs) => identity.sign(tbs));
    await agent.enrol({ csr }).finally(() => agent.close());
    expectOnlyBoundProofs(seen);
  });

  it("an agent with a code names the members of 0.7.0, sends them no weaker proof, and joins once one is upgraded", async () => {
    const [token, seen] = [tokenWithCode(mesh), seenRequests()];
    const old = new Set([3, 4]);
    for (const one of mesh.validators) {
      const handle = one.handle.bind(one);
      one.handle = (call) => {
        const version = old.has(one.seat) ? "0.7.0" : "0.8.0";
        if (call.path === PATH.status) return { body: new Uint8Array(), headers: versionHeaders(version) };
        if (!old.has(one.seat) || !call.path.startsWith(CA_PATH.issue)) return handle(call);
        one.onCall(call);
        throw malformed("request", 'has the unknown key "21"');
      };
    }
    const { message } = await expectFailure(joined(token), "members-outdated");
    expect(message).to.match(/0\.8\.0 or later .*: seat 3 at \S+ runs 0\.7\.0, seat 4 at \S+ runs 0\.7\.0$/);
    old.delete(3);
    await joined(token);
    expectOnlyBoundProofs(seen);
  });

  it("keeps its key when it repeats a join whose answers were lost", async () => {
    const token = tokenWithCode(mesh);
    for (const one of mesh.validators.slice(2)) one.misbehaviour = "cuts-off";
    await expectFailure(joined(token), "too-few-validators");
    const { key } = (await readDeviceFiles(path)).provisioning.enrolment;
    for (const one of mesh.validators) one.misbehaviour = undefined;
    expect([...(await joined(token)).certificate.key.bytes]).to.deep.equal([...key.bytes]);
  });

  it("judges a token's expiry by the validators' clock", async () => {
    const cancelled = tokenWithCode(mesh);
    const late = tokenWithCode(mesh);
    clockError = 10 * TOKEN_SECONDS;
    await expectFailure(joined(cancelled), "join-token-cancelled");
    pass(2 * TOKEN_SECONDS);
    clockError = -10 * TOKEN_SECONDS;
    await expectFailure(joined(late), "join-token-expired");
    clockError = 10 * TOKEN_SECONDS;
    expect((await joined(tokenWithCode(mesh))).isChanged).to.equal(true);
  });

  it("takes a good token after a used one and one of another mesh", async () => {
    const used = tokenWithCode(mesh, 256);
    mesh.findCode = () => {
      throw refused("code-used", "the code was used");
    };
    await expectFailure(joined(used), "join-token-used");
    await expectFailure(joined(ofOtherMesh(used)), "join-token-foreign");
    expect((await joined(tokenWithCode(mesh))).certificate.index).to.equal(257);
  });

  it("never overwrites a device that has joined, or that has come from a delivery", async () => {
    await joined(tokenWithCode(mesh));
    expect((await expectFailure(joined(tokenWithCode(mesh, 258)), "join-token-foreign")).message).to.contain(
      "another device",
    );
    expect((await expectFailure(joined(ofOtherMesh(tokenWithCode(mesh))), "join-token-foreign")).message).to.contain(
      "another mesh",
    );
    await expectFailure(joined(tokenWithCode(mesh), { key: generateDeviceKey(KEY_TYPE.p256) }), "wrong-device-key");
    const delivered = await makeDevice(mesh);
    await delivered.agent.close();
    path = delivered.path;
    await expectFailure(joined(tokenWithCode(mesh, 258)), "join-token-foreign");
  });

  it("needs the private key for a token of a listed public key", async () => {
    const key = generateDeviceKey(KEY_TYPE.ed25519);
    const token = listedToken(mesh, { kind: "key", privateKey: key });
    await expectFailure(joined(token), "wrong-device-key");
    await expectFailure(joined(token, { key: generateDeviceKey(KEY_TYPE.ed25519) }), "wrong-device-key");
    expect((await joined(token, { key })).isChanged).to.equal(true);
  });

  it("refuses group keys that only the root has certified", async () => {
    const token = tokenWithCode(mesh);
    await mesh.recover();
    await expectFailure(joined(token), "join-token-outdated");
    expect((await joined(tokenWithCode(mesh))).certificate.generation).to.equal(2);
  });

  it("accepts no other recovered group keys than those of its reissued token", async () => {
    await joined(tokenWithCode(mesh));
    await mesh.rekey();
    const token = tokenWithCode(mesh);
    await mesh.recover();
    await expectFailure(joined(token), "join-token-outdated");
    expect(Buffer.from(mesh.bundles[0]!).equals((await readDeviceFiles(path)).bundle!)).to.equal(true);
  });

  it("joins after a handover and a re-key that came after its token", async () => {
    const token = tokenWithCode(mesh);
    mesh.rotate();
    await mesh.rekey();
    expect((await joined(token)).certificate.generation).to.equal(2);
  });

  it("an agent that has joined by a code renews by itself after it was off for a re-key and the weekend", async () => {
    const { certificate } = await joined(tokenWithCode(mesh));
    await mesh.rekey();
    pass(3 * TRANSITION_SECONDS);
    Object.assign(mesh.trust, { lateRenewalUntil: () => Infinity });
    const { agent } = await open();
    try {
      await expectFailure(agent.renewIfDue(), "code-needed");
      recordRetired(mesh, certificate);
      const { key, deviceClass, scope } = certificate;
      expect(await agent.renewIfDue()).to.deep.include({ key, deviceClass, scope, generation: 2 });
    } finally {
      await agent.close();
    }
  });

  it("keeps its key with a reissued token after it has missed a re-key", async () => {
    const { key } = (await joined(tokenWithCode(mesh))).certificate;
    await mesh.rekey();
    pass(2 * TRANSITION_SECONDS);
    expect((await joined(tokenWithCode(mesh))).certificate).to.deep.include({ key, generation: 2 });
    expect(recoveries).to.equal(0);
  });

  it("keeps its key and accepts recovered group keys with a reissued token", async () => {
    const { key } = (await joined(tokenWithCode(mesh))).certificate;
    await mesh.recover();
    expect((await joined(tokenWithCode(mesh))).certificate).to.deep.include({ key, generation: 2 });
    expect(recoveries).to.equal(1);
  });

  it("leaves the keys to which a thief of the old group keys has led it", async () => {
    await joined(tokenWithCode(mesh));
    const { agent } = await open();
    await agent.adoptBundle(await mesh.rekeyedBundle(50)).finally(() => agent.close());
    await mesh.recover();
    expect((await joined(tokenWithCode(mesh))).certificate.generation).to.equal(2);
  });

  it("never returns to earlier group keys with an old token", async () => {
    const [unused, used] = [tokenWithCode(mesh), tokenWithCode(mesh)];
    await joined(used);
    await mesh.recover();
    await joined(tokenWithCode(mesh));
    const trusted = async () => [(await readDeviceFiles(path)).bundle, (await readDeviceFiles(path)).provisioning];
    const before = await trusted();
    await expectFailure(joined(unused), "join-token-cancelled");
    for (const one of mesh.validators) one.misbehaviour = "older-bundle";
    expect((await joined(used)).isChanged).to.equal(false);
    await expectFailure(joined(unused), "no-bundle-found");
    expect(await trusted()).to.deep.equal(before);
  });
});
