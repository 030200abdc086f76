import { createPublicKey, generateKeyPairSync } from "node:crypto";
import { buffer } from "node:stream/consumers";

import { bech32 } from "@scure/base";
import { expect } from "chai";

import { type OwnerOpenOptions, ShardError, openWithOwnerKey } from "../../src/api/sealing.js";
import type { Succession } from "../../src/committee/core/succession.js";
import { FORMAT, type OpenedData, openSealed } from "../../src/sealing/keys/sealed-data.js";
import type { JointTrust } from "../../src/shards/core/joint/verify-entry.js";
import { ownerKeyText, parseOwnerPublicKey } from "../../src/shards/keys/owner-public-key.js";
import { codeOf, codeOfCall, errorOf } from "../errors.js";
import { IS_LONG_RUN } from "../long-run.js";
import { drawBytes, mutate, numbers } from "../fuzz-inputs.js";
import { jointTerms, ownerKey, sampleEntry } from "../shards/joint/samples.js";
import { READING, jointMesh, publicForms, sealedJointly } from "./joint-data.js";

describe("an owner's public key", () => {
  const { owner } = jointTerms.settings;
  const refusalOf = (given: string | Uint8Array) => codeOfCall(() => parseOwnerPublicKey(given));

  it("reads the public keys of OpenSSL, age and custody, also from files of Windows", () => {
    const { age, pem } = publicForms;
    const others = [`# owner\n${age} archive\n`, bech32.encodeFromBytes("age1swarmkeep", owner)];
    const files = [Buffer.from(`${age}\r\n`), Buffer.from(`\ufeff${pem}`, "utf16le")];
    for (const form of [...Object.values(publicForms), ...others, ...files]) {
      expect(parseOwnerPublicKey(form)).to.deep.equal(owner);
    }
  });

  it("refuses a private key, even beside its public key", () => {
    const pem = ownerKey.export({ format: "pem", type: "pkcs8" }) as string;
    const der = ownerKey.export({ format: "der", type: "pkcs8" });
    for (const given of [pem, der, publicForms.pem + pem, `# public key: ${publicForms.age}\nAGE-SECRET-KEY-1QQ`]) {
      expect(refusalOf(given)).to.equal("owner-key-private");
    }
  });

  it("refuses keys of small order, other encodings of a point, other types, and several keys", () => {
    const { age } = publicForms;
    const small = ["00", "01", "e0eb7a7c3b41b8ae1656e3faf19fc46ada098deb9c32b1fd866205165f49b8"];
    const points = [...small.map((hex) => Buffer.from(hex.padEnd(64, "0"), "hex")), owner.with(31, owner[31]! | 0x80)];
    const ed25519 = Uint8Array.from(publicForms.der).with(8, 112);
    for (const given of [...points.map(ownerKeyText), ed25519, "", age.slice(0, -1), `${age}\n ${age}`]) {
      expect(refusalOf(given), String(given)).to.equal("bad-owner-key");
    }
  });
});

describe("opening with an owner's key", () => {
  const mesh = { trust: jointMesh.trust, bls: jointMesh.checks.bls };
  async function open(data: Uint8Array, options: OwnerOpenOptions = {}, key = ownerKey) {
    const { pieces, ...found } = await openWithOwnerKey(key, [data], options);
    expect((await buffer(pieces)).toString()).to.equal(READING);
    return found;
  }

  it("proves no origin for data made with only the owner's public key", async () => {
    const forged = await sealedJointly({ isCertified: false });
    expect(await open(await sealedJointly(), { mesh })).to.include({ origin: "proven", device: 7 });
    expect(await codeOf(open(forged, { mesh }))).to.equal("origin-forged");
    expect(await open(forged)).to.include({ origin: "unproven" });
    expect(await codeOf(open(forged, { mesh, fleetId: 1 }))).to.equal("origin-forged");
  });

  it("an owner who names a fleet or device gets no data without a proof of that origin", async () => {
    const data = await sealedJointly();
    const later = { ...mesh, trust: { ...mesh.trust, generation: 2 } };
    for (const named of [{ fleetId: 1 }, { device: 7 }, { fleetId: 1, device: 7 }]) {
      expect(await open(data, { ...named, mesh })).to.include({ origin: "proven", fleetId: 1, device: 7 });
      for (const source of [undefined, null, {}, { reason: "down" }, { ...mesh, reason: "expired" }, later]) {
        expect(await codeOf(open(data, { ...named, mesh: source } as OwnerOpenOptions))).to.equal("origin-unproven");
      }
    }
    for (const bad of [null, Number.NaN, "", []]) {
      for (const name of ["fleetId", "device"])
        expect(await codeOf(open(data, { mesh, [name]: bad }))).to.equal("other-origin");
    }
    expect(await codeOf(open(data, { requireOrigin: "proven" } as OwnerOpenOptions))).to.equal("expectation-missing");
  });

  it("a bundle that the owner's program has outlived proves no origin, and still shows a forgery", async () => {
    const outlived = { ...mesh, trust: { ...mesh.trust, validity: { notAfter: 1 } } };
    const [data, forged] = [await sealedJointly(), await sealedJointly({ isCertified: false })];
    expect(await open(data, { mesh: outlived })).to.include({ origin: "unproven" });
    expect(await codeOf(open(data, { mesh: outlived, device: 7 }))).to.equal("origin-unproven");
    expect(await codeOf(open(forged, { mesh: outlived }))).to.equal("origin-forged");
  });

  it("results and errors state an unproven device only as a claim", async () => {
    const data = await sealedJointly();
    const found = await open(data);
    expect(found).to.have.all.keys("origin", "reason", "claimed");
    expect(found).to.nested.include({ "claimed.device": 7, "claimed.fleetId": 1 });
    const refusals = [
      () => open(data, { device: 8 }),
      () => open(data, {}, generateKeyPairSync("x25519").privateKey),
      async () => open(await sealedJointly({ isCertified: false }), { mesh }),
    ];
    for (const refusal of refusals) expect((await errorOf(refusal())).details).to.have.all.keys("claimed");
  });

  it("refuses an envelope that another device has copied into its own certified entry", async () => {
    expect(await codeOf(open(await sealedJointly({ changes: { device: 8 } }), { mesh }))).to.equal("other-key");
  });

  it("opens data after a re-key and after a recovery, with a weaker origin", async () => {
    const data = await sealedJointly();
    const after = (link?: Pick<Succession, "since">) => {
      const generations = [
        { generation: 1, keys: mesh.trust.keys },
        { generation: 2, link },
      ];
      return { ...mesh, trust: { ...mesh.trust, generation: 2, generations } as JointTrust };
    };
    const rekeyed = after({ since: sampleEntry.until });
    expect(await open(data, { mesh: rekeyed })).to.nested.include({ origin: "retired-keys", "claimed.device": 7 });
    expect(await codeOf(open(data, { mesh: rekeyed, fleetId: 1 }))).to.equal("origin-unproven");
    expect(await open(data, { mesh: after() }))
      .to.include({ origin: "unproven" })
      .and.have.property("reason")
      .that.matches(/recovery/);
  });

  it("refuses forged data under every generation that the bundle disproves", async () => {
    const outcome = async (generation: number, link?: { since: number }, isNewest = false) => {
      const generations = [
        { generation: 2, keys: mesh.trust.keys },
        { generation: 3, link },
      ];
      const trust = { ...mesh.trust, generation: 3, generations } as JointTrust;
      const forged = await sealedJointly({ isCertified: false, claims: { generation } });
      return open(forged, { mesh: { ...mesh, trust, isNewest } }).then(
        ({ origin }) => origin,
        ({ code }: ShardError) => code,
      );
    };
    // A re-key before or after the key's period, and a recovery.
    for (const link of [{ since: sampleEntry.until }, { since: sampleEntry.from - 100 }, undefined])
      expect(await outcome(2, link)).to.equal("origin-forged");
    expect([await outcome(0), await outcome(4, undefined, true)]).to.deep.equal(["origin-forged", "origin-forged"]);
    expect([await outcome(1, undefined, true), await outcome(4)]).to.deep.equal(["unproven", "unproven"]);
  });

  it("refuses another key, fleet, device or domain", async () => {
    const data = await sealedJointly();
    expect(await codeOf(open(data, {}, generateKeyPairSync("x25519").privateKey))).to.equal("other-key");
    expect(await open(data, {}, createPublicKey(ownerKey)).catch(String)).to.contain("must be a private");
    expect(await codeOf(open(Uint8Array.from(data).with(0, 1)))).to.equal("other-key");
    expect(await codeOf(open(data, { fleetId: 2 }))).to.equal("other-origin");
    expect(await codeOf(open(data, { device: 0 }))).to.equal("other-origin");
    expect(await codeOf(open(data, { domain: "log" }))).to.equal("not-sealed");
  });

  // The reader is asynchronous, unlike the targets of test/fuzz.medium.test.ts.
  it("reads a random or mutated header without losing a byte, or refuses it as not sealed", async () => {
    const [sample, below] = [(await sealedJointly()).subarray(1), numbers(3)];
    const outcomes = new Set<string>();
    for (let run = 0; run < (IS_LONG_RUN ? 20_000 : 1_000); run++) {
      const rest = run % 4 === 0 ? drawBytes(below(500), below) : mutate(sample, below);
      const [data, cut] = [Buffer.concat([Uint8Array.of(FORMAT.joint), rest]), below(rest.length + 1)];
      const reading = openSealed([data.subarray(0, cut), data.subarray(cut)], async ({ joint, chunks }) => {
        expect(Buffer.concat([joint!.signed, await buffer(chunks)]).equals(data.subarray(51))).to.equal(true);
        return {} as OpenedData;
      });
      outcomes.add(
        await reading.then(
          () => "read",
          (error: unknown) => (error instanceof ShardError ? error.code : String(error)),
        ),
      );
    }
    expect([...outcomes]).to.have.members(["read", "not-sealed"]);
  });

  it("refuses truncated data, and any modified byte outside the committee's signature", async () => {
    const data = await sealedJointly();
    const entryEnd = 51 + data.readUInt16BE(49);
    for (let at = 0; at < data.length; at += IS_LONG_RUN ? 1 : 7) {
      expect(await codeOf(open(data.subarray(0, at)))).to.equal("not-sealed");
      if (at >= entryEnd - 96 && at < entryEnd) continue;
      const error: unknown = await open(Uint8Array.from(data).with(at, data[at]! ^ 4)).catch(
        (thrown: unknown) => thrown,
      );
      expect(error, `byte ${at}`).to.be.instanceOf(ShardError);
    }
  });
});
