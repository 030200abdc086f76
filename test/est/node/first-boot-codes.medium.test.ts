import { keccak_256 } from "@noble/hashes/sha3.js";
import { expect } from "chai";
import { getBytes } from "ethers";

import { COSE_ALG, JOIN_METHOD } from "../../../src/base/statements/cose.js";
import { makeCode } from "../../../src/fleet/enrolment-code.js";
import { statementDigest } from "../../../src/base/statements/eip712.js";
import { proofOfCode } from "../../../src/ca/client/provisioning/code-proof.js";
import { encodeCodeList, encodeEnrolmentCodes, hashOfCode } from "../../../src/ca/core/enrolment-codes.js";
import { firstBootCode, firstBootKeyHash, indexInCode, isForAnyKey } from "../../../src/ca/core/first-boot.js";
import { type EnrolRequest, REQUEST_KIND, signRequest } from "../../../src/ca/core/request.js";
import type { RegisteredDevice } from "../../../src/ca/core/issuance-rules.js";
import { removeScratchFolders } from "../../base/runtime/scratch.js";
import { codeOf } from "../../errors.js";
import { NOW, ed25519Holder, meshId } from "../../ca/core/fixtures.js";
import { BASE, type EstWorld, FLEET, SCOPE, context, estWorld, plainRequest, registrar } from "./est-world.js";
import { issue } from "../../../src/ca/node/issuing/agent-requests.js";
import { registeredDevice } from "../../../src/ca/node/issuing/issuing.js";

describe("a validator with the code of a device's first boot", () => {
  const [own, other] = [ed25519Holder("own"), ed25519Holder("other")];
  const { ticket, signer: codeKey } = proofOfCode(meshId, "the code");
  let world: EstWorld;
  let k = 0;

  beforeEach(async () => {
    [world, k] = [await estWorld([ed25519Holder("first"), ed25519Holder("second")]), 0];
    await give(ticket, firstBootKeyHash(NOW + 30, codeKey.key), NOW + 1_000);
  });

  async function give(characters: string, keyHash: Uint8Array, expiry: number): Promise<void> {
    const codes = [{ index: BASE, codeHash: hashOfCode(characters), keyHash, deviceClass: 0, scope: SCOPE }];
    const values = { fleetId: FLEET, expiry, codesHash: keccak_256(encodeCodeList(codes)) };
    const digest = statementDigest(context.separators.fleets, "EnrolmentCodes", values);
    const signature = getBytes(registrar.signingKey.sign(digest).serialized);
    await world.service.codes.take(encodeEnrolmentCodes({ ...values, codes, signature }));
  }
  afterEach(() => world.close());
  after(removeScratchFolders);

  async function enrol({
    certified = own,
    isForged = false,
    named = codeKey.key,
    index = BASE,
    scope = SCOPE,
    deviceClass = 0,
  }) {
    const batch = registeredDevice(world.signingStatus.projection, BASE) as RegisteredDevice;
    const zeros = new Uint8Array(32);
    const request: EnrolRequest = {
      kind: REQUEST_KIND.enrol,
      index,
      scope,
      ticket,
      period: Math.floor(NOW / 3_600),
      k: k++,
      notBefore: NOW,
      expires: NOW + 600,
      key: certified.key,
      algorithm: COSE_ALG.bls,
      channelBinding: zeros,
      csr: await plainRequest(certified),
      keyProof: undefined,
      joinMethod: JOIN_METHOD.csr,
      enrolment: { ...batch, root: batch.manifestRoot, salt: zeros, key: named, deviceClass, path: new Uint8Array() },
    };
    const signed = await signRequest(request, isForged ? other : codeKey, context.separators.anchor);
    return issue({ ...world.issuing, codes: world.service.firstBoot }, signed, { binding: zeros, device: undefined });
  }

  it("gives nothing to a member that has seen the request, and leaves the code to the device", async () => {
    expect(await codeOf(enrol({ certified: other, isForged: true }))).to.equal("bad-signature");
    expect(await codeOf(enrol({ certified: other, isForged: true, named: other.key }))).to.equal("wrong-code");
    await enrol({});
  });

  it("lets any key attest with an unused code, and only the enrolled key with a used one", async () => {
    const attest = ({ key }: typeof own) => world.service.firstBoot.expectOpen(ticket, { index: BASE, key });
    await attest(other);
    await enrol({});
    await attest(own);
    expect(await codeOf(attest(other))).to.equal("code-used");
  });

  it("accepts the code only for its device, class, scope and lifetime", async () => {
    expect(await codeOf(enrol({ index: BASE + 1 }))).to.equal("wrong-code");
    expect(await codeOf(enrol({ deviceClass: 2 }))).to.equal("wrong-code");
    expect(await codeOf(enrol({ scope: "grp:city" }))).to.equal("scope-not-allowed");
    world.now += 30;
    expect(await codeOf(enrol({}))).to.equal("wrong-code");
  });

  it("refuses a code after a later one for the first boot, also when that has ended", async () => {
    expect(await codeOf(give("replayed", firstBootKeyHash(NOW + 900), NOW + 999))).to.equal("record-outdated");
    await give("for a known key", new Uint8Array(32).fill(1), NOW + 2_000);
    expect(world.service.codes.find(BASE, "replayed", NOW)).to.equal(undefined);
    expect(world.service.codes.find(BASE, ticket, NOW)).to.include({ index: BASE });
    await give("later", firstBootKeyHash(NOW + 5), NOW + 1_001);
    expect(world.service.codes.find(BASE, "later", NOW)).to.include({ index: BASE });
    world.now += 10;
    expect(await codeOf(enrol({}))).to.equal("wrong-code");
  });

  it("lets EST enrol any key only with a code that says so", async () => {
    const found = [world.service.codes.find(BASE, ticket, NOW)];
    await give("any key", firstBootKeyHash(NOW + 30), NOW + 1_001);
    found.push(world.service.codes.find(BASE, "any key", NOW));
    expect(found.map((code) => code && isForAnyKey(code))).to.deep.equal([false, true]);
  });

  it("signs for one of two keys that arrive together, and again for that key", async () => {
    const results = await Promise.allSettled([enrol({}), enrol({ certified: other })]);
    expect(results.map(({ status }) => status)).to.have.members(["fulfilled", "rejected"]);
    const [winner, loser] = results[0].status === "fulfilled" ? [own, other] : [other, own];
    await enrol({ certified: winner });
    expect(await codeOf(enrol({ certified: loser }))).to.equal("code-used");
  });
});

describe("the code of a first boot", () => {
  it("names any index, and differs from a code for a known key", () => {
    for (const index of [0, 257, 2 ** 30]) expect(indexInCode(firstBootCode(index, makeCode()))).to.equal(index);
    expect(indexInCode(makeCode())).to.equal(undefined);
  });
});
