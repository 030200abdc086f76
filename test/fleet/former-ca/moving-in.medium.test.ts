import { constants, createHash } from "node:crypto";
import { join } from "node:path";
import { mock } from "node:test";

import { p256 } from "@noble/curves/nist.js";
import { expect } from "chai";

import { derInteger, derOid, derSequence } from "../../../src/base/encoding/der.js";
import { parseSinglePem, pem } from "../../../src/base/encoding/pem.js";
import { JOIN_METHOD } from "../../../src/base/statements/cose.js";
import type { BatchFolder } from "../../../src/fleet/batch-folder.js";
import { keysOfManifest } from "../../../src/fleet/factory-keys.js";
import { provisionBatch } from "../../../src/fleet/factory.js";
import { expectBatchFits } from "../../../src/fleet/fleet-policy.js";
import { readFormerAuthorities } from "../../../src/fleet/former-ca/authorities.js";
import { earlierDevices } from "../../../src/fleet/former-ca/earlier-devices.js";
import { importRows } from "../../../src/fleet/inventory/given-rows.js";
import { matchInventory } from "../../../src/fleet/inventory/batch-import.js";
import { type NewList, importInventory } from "../../../src/fleet/inventory/import.js";
import { openInventory } from "../../../src/fleet/inventory/inventory.js";
import { readPublicKeys } from "../../../src/fleet/public-keys.js";
import { TLS_ONLY_KEY } from "../../../src/fleet/tls-only-keys.js";
import { planBatch, provisionPlanned } from "../../../src/registrar/batch-plan.js";
import { removeScratchFolders, scratchFolder } from "../../base/runtime/scratch.js";
import { errorOf } from "../../errors.js";
import { expectRefused, read, sourceOf } from "../inventory/lists.js";
import { type Fields, KEY_PAIRS, type KeyPair, MadeCa, NOW, extension } from "./made-ca.js";

describe("the certificates of a former CA", () => {
  let pairs: KeyPair[];
  let folder: string;
  let ca: MadeCa;
  before(() => {
    pairs = Object.values(KEY_PAIRS).map((generate) => generate());
  });
  beforeEach(async () => {
    [folder, ca] = [await scratchFolder(), new MadeCa()];
  });
  after(removeScratchFolders);

  const ofEachType = (): string[] => pairs.map(({ publicKey: key }, i) => ca.issue(`pump-${i}`, { key }));

  async function select(list: readonly string[], file = ca.file()): Promise<NewList> {
    const formerCa = {
      authorities: readFormerAuthorities(file, NOW),
      earlier: await earlierDevices(folder, "new"),
    };
    return importInventory(sourceOf(list.join("")), { formerCa, now: NOW });
  }

  const namesOf = ({ examples }: NewList): unknown[] => examples.map(([, , name]) => name);
  const leftOutOf = ({ movingIn }: NewList) =>
    Object.fromEntries(
      (movingIn?.leftOut ?? []).map(({ reason, certificates }) => [reason, certificates.map((one) => one.commonName)]),
    );

  function provision(name: string, { keys, inventory, movingIn }: NewList): Promise<BatchFolder> {
    const order = { base: 256, deviceClass: 0, scope: "grp:plant", lifetimeSeconds: 60, inventory };
    return provisionBatch(join(folder, "batches", name), {
      ...order,
      formerMarks: movingIn?.marks,
      lots: [{ join: "identity-key", publicKeys: keys }],
    } as never);
  }

  it("become a batch without generated keys, in which each device has the hash of its own key", async () => {
    const list = ofEachType();
    const table = ["Serial number,Certificate\n", ...list.map((text, i) => `S${i},"${text}"\n`)];
    const inBase64 = list.map((text) => `${Buffer.from(parseSinglePem(text, "CERTIFICATE")).toString("base64")}\n`);
    const hashes = pairs.map(({ publicKey }) =>
      Uint8Array.from(
        createHash("sha256")
          .update(publicKey.export({ format: "der", type: "spki" }))
          .digest(),
      ),
    );
    for (const [name, form] of Object.entries({ list, table, inBase64 })) {
      const batch = await provision(name, await importInventory(sourceOf(form.join(""))));
      expect(batch.facts, name).to.include({ count: 4, tlsOnlyKeys: 2, deliveries: 0, hasFactoryKeys: true });
      const hashOf = await keysOfManifest(batch);
      expect(hashes.map((_, i) => Uint8Array.from(hashOf(256 + i) ?? []))).to.deep.equal(hashes);
      expect(await matchInventory(batch.path, batch, sourceOf(list[1] as string))).to.include({ matchedBy: "key" });
      const withoutCsr = { joinMethods: JOIN_METHOD.identityKey, maximumLifetime: 60, scopes: ["grp:plant"] };
      expect((await errorOf(expectBatchFits(batch, withoutCsr as never))).code).to.equal("join-method");
    }
    expect(p256.utils.isValidPublicKey(TLS_ONLY_KEY.bytes)).to.equal(true);
  });

  it("are the only form in which a list may have an RSA key", async () => {
    const rsa = pairs[0]?.publicKey.export({ format: "pem", type: "spki" }) as string;
    await expectRefused(rsa, "a certificate in the list of `fleet provision --inventory`");
    expect((await errorOf(readPublicKeys(Buffer.from(ofEachType().join("")), "keys"))).message).to.contain("type RSA");
  });

  it("are counted if they have expired, also without that CA's file", async () => {
    const list = ca.issue("old", { from: -9, to: -1 }) + ca.issue("new");
    expect(await importInventory(sourceOf(list), { now: NOW })).to.include({ expired: 1, movingIn: undefined });
  });

  it("are left out by name if they are revoked, expired, forged, superseded or of no device", async () => {
    const forServers = extension("2.5.29.37", derSequence(derOid("1.3.6.1.5.5.7.3.1")));
    const [twice, { publicKey: key }] = [ca.issue("twice"), KEY_PAIRS.p256()];
    const list = [
      ca.certificate,
      ca.issue("stolen", { isRevoked: true }),
      ca.issue("ended", { from: -9, to: -1 }),
      new MadeCa().issue("forged"),
      ca.issue("broker", { extensions: [forServers] }),
      ca.issue("renewed", { key }),
      ca.issue("renewed", { from: -5 }),
      twice,
      twice,
    ];
    for (const order of [list, list.toReversed()]) {
      const selected = await select(order);
      expect(namesOf(selected)).to.have.members(["renewed", "twice"]);
      const { x = "" } = key.export({ format: "jwk" });
      const { bytes } = selected.keys.at(namesOf(selected).indexOf("renewed"));
      expect(Buffer.from(bytes.subarray(1)).toString("base64url")).to.equal(x);
      const { superseded, ...others } = leftOutOf(selected);
      expect(superseded).to.have.members(["renewed", "twice"]);
      expect(others).to.deep.equal({
        revoked: ["stolen"],
        expired: ["ended"],
        "other-issuer": ["forged"],
        authority: ["Former CA"],
        server: ["broker"],
      });
    }
  });

  it("admit no device whose newest certificate is revoked, but one that was certified again", async () => {
    const list = [
      ca.issue("retired", { from: -5 }),
      ca.issue("retired", { isRevoked: true }),
      ca.issue("recased", { from: -5, serialNumber: "ab" }),
      ca.issue("recased", { isRevoked: true, serialNumber: "AB" }),
      ca.issue("tie"),
      ca.issue("tie", { isRevoked: true }),
      ca.issue("repaired", { from: -5, isRevoked: true }),
      ca.issue("repaired"),
      ...["A", "B"].map((serialNumber) => ca.issue("shared", { serialNumber })),
    ];
    for (const order of [list, list.toReversed()])
      expect(namesOf(await select(order))).to.have.members(["repaired", "shared", "shared"]);
    expect((await select(list)).keys.length).to.equal(3);
  });

  it("are checked against CRLs of RSA, RSA-PSS, ECDSA and Ed25519, also of an intermediate CA", async () => {
    for (const keys of pairs) {
      const issuer = new MadeCa("Issuing CA", keys, ca);
      const list = [issuer.issue("good"), issuer.issue("bad", { isRevoked: true })];
      const isRsa = keys.publicKey.asymmetricKeyType === "rsa";
      for (const crl of [issuer.crl(), ...(isRsa ? [issuer.crl({}, constants.RSA_PKCS1_PSS_PADDING)] : [])])
        expect(namesOf(await select(list, crl + ca.certificate + issuer.certificate))).to.deep.equal(["good"]);
    }
  });

  it("are refused with a file that cannot show which of them are revoked", async () => {
    const list = [ca.issue("pump")];
    const delta = extension("2.5.29.27", derInteger(Uint8Array.of(1)), true);
    const problems: [string, string][] = [
      [ca.certificate, 'no current, complete CRL of "CN=Former CA", which issued block 1'],
      [ca.certificate + new MadeCa().crl(), "a CRL that none of the given CAs has signed"],
      [ca.certificate + ca.crl({ to: -1 }), "a CRL that expired at"],
      [ca.certificate + ca.crl({ to: Infinity }), "a CRL without nextUpdate"],
      [ca.certificate + ca.crl({ extensions: [delta] }), "a delta CRL"],
      [ca.certificate + pem("X509 CRL", derSequence()), "is damaged"],
      [ca.file().slice(0, -40), "block 2"],
      [new MadeCa("Old", undefined, undefined, { from: -9, to: -1 }).file(), "block 1 (line 1) of formerCa expired at"],
      [list.join(), "is not the certificate of a CA"],
      [pem("PRIVATE KEY", Uint8Array.of(1)), "is a private key"],
      ["", "it has no certificate"],
      [ca.certificate.repeat(1_025), "above the limit of 1024"],
    ];
    for (const [file, problem] of problems) {
      const { code, message } = await errorOf(select(list, file));
      expect(message).to.contain(problem);
      expect(code).to.equal("bad-former-ca");
    }
    const [one, other] = ["One", "Other"].map((name) => new MadeCa(name, pairs[2])) as [MadeCa, MadeCa];
    const ofSharedKey = select([one.issue("stolen", { isRevoked: true })], one.certificate + other.file());
    expect((await errorOf(ofSharedKey)).message).to.contain('no current, complete CRL of "CN=One"');
    expect((await errorOf(select(["serial\nA-1\n"]))).message).to.contain("line 2 has no certificate");
    expect((await errorOf(select(list, new MadeCa().file()))).message).to.contain(
      'it has no device to move in; left out: 1 not signed by the former CA ("pump")',
    );
  });

  it("give no second index to a device of an earlier batch, and name one that was revoked since", async () => {
    const first = ofEachType();
    await provision("first", await select(first));
    const { columns } = (await (await openInventory(folder)).device(256)) ?? expect.fail();
    expect({ ...columns }).to.deep.equal({ "former common name": "pump-0" });
    const later = await select([
      ...first.slice(1),
      ca.issue("renamed", { key: pairs[0]?.publicKey as never }),
      ca.issue("pump-2", { from: 0 }),
      ca.issue("pump-3", { from: 0, isRevoked: true }),
      ca.issue("pump-4"),
    ]);
    expect(namesOf(later)).to.deep.equal(["pump-4"]);
    expect(leftOutOf(later)).to.deep.include({
      "moved-before": ["pump-1", "renamed", "pump-2"],
      "revoked-after-move": ["pump-3"],
    });
    expect(later.movingIn?.leftOut[0]?.certificates[0]?.batch).to.equal("first");
  });

  it("name a device whose key here was revoked and replaced, but not one that was renewed with that key", async () => {
    const [leaked, kept] = pairs.map(({ publicKey: key }) => ({ key })) as [Fields, Fields];
    await provision("first", await select([ca.issue("leaked", leaked), ca.issue("kept", kept)]));
    const list = [
      ca.issue("leaked", { ...leaked, from: -5, isRevoked: true }),
      ca.issue("leaked"),
      ca.issue("kept", { ...kept, from: -5, isRevoked: true }),
      ca.issue("kept", kept),
      ca.issue("new"),
    ];
    for (const order of [list, list.toReversed()])
      expect(leftOutOf(await select(order))).to.deep.include({ "revoked-after-move": ["leaked"], revoked: ["kept"] });
  });

  it("give their own names, whatever columns a list or a program has", async () => {
    const table = `Former common name,Certificate\nother,"${ofEachType()[0]}"`;
    await provision("first", await select([table]));
    const { columns } = (await (await openInventory(folder)).device(256)) ?? expect.fail();
    expect({ ...columns }).to.deep.equal({ "former common name": "pump-0", "Former common name (listed)": "other" });
    expect((await read("serial,former common name\n1,other")).kept).to.deep.equal(["former common name (listed)"]);
    expect(() => importRows([{ columns: { "former common name": "other" } }])).to.throw("reserved heading");
  });

  it("are not stored if another batch has moved in since they were read", async () => {
    const list = ofEachType();
    const request = { batch: "second", scope: "grp:plant", inventory: sourceOf(list.join("")), formerCa: ca.file() };
    const clock = mock.method(Date, "now", () => NOW * 1000).mock;
    const plan = await planBatch(request, folder).finally(() => clock.restore());
    await plan.expectCurrent?.();
    await provision("first", await select(list));
    const session = { passphrase: "", inTurn: (act: () => unknown) => act() };
    expect((await errorOf(provisionPlanned(session as never, plan))).message).to.contain("first has moved in");
  });
});
