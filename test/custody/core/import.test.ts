/** Keys that existed before, dealt by their customer. */
import { ed25519 } from "@noble/curves/ed25519.js";
import { expect } from "chai";

import { encodeScalar } from "../../../src/base/crypto/group.js";
import { type Coordination, dealKey, storeKey } from "../../../src/custody/core/ceremony.js";
import { dealImported } from "../../../src/custody/core/dealings.js";
import { type KeyPlan, checkSuccessor, decodePlan, encodePlan } from "../../../src/custody/core/plan.js";
import { type KeyRecord, recordDigest } from "../../../src/custody/core/record.js";
import { nativeSignatures } from "../../../src/base/runtime/device-signatures.js";
import { seeded } from "../../base/crypto/ceremony-fixture.js";
import { codeOf } from "../client/custodian-servers.js";
import { coordination, create, custodians, planOf, sign } from "./custodians.js";

const random = seeded("imported keys");
const MESSAGE = new TextEncoder().encode("a message");
const SHARES = [1, 1, 2, 1];

function setting() {
  const { scalar, pointBytes } = ed25519.utils.getExtendedPublicKey(random(32));
  const all = custodians(SHARES);
  const plan: KeyPlan = { ...planOf(all, SHARES, 3), imported: pointBytes };
  const importWith = (coordinated: Coordination, secret = scalar) =>
    dealKey({ plan, previous: undefined }, coordinated, (receivers) =>
      dealImported(plan, encodeScalar(secret), receivers, random),
    );
  return { all, plan, scalar, publicKey: pointBytes, honest: coordination(all, plan), importWith };
}

describe("an imported key", () => {
  it("signs under its public key, also after its shares were replaced, and its record says where it is from", async () => {
    const { all, plan, publicKey, honest, importWith } = setting();
    const agreed = await importWith(honest);
    await storeKey(agreed, honest);
    const next: KeyPlan = { ...plan, version: 2, previous: recordDigest(agreed.record) };
    const { record } = await create(all, next, agreed.record);
    for (const one of [agreed.record, record] satisfies KeyRecord[]) {
      const signature = await sign(all, one, MESSAGE, { isAway: (custodian) => custodian === 0 });
      expect(nativeSignatures.verifyEd25519(publicKey, MESSAGE, signature)).to.equal(true);
      expect(decodePlan(encodePlan(one.plan)).imported).to.deep.equal(publicKey);
    }
    const { imported: _, ...hidden } = { ...next, version: 3, previous: recordDigest(record) };
    expect(() => checkSuccessor(hidden, record.plan, recordDigest(record)), "as if custodians had made it")
      .to.throw()
      .with.property("code", "custody-change");
  });

  it("is refused unless the dealing is of the key that the plan names, complete, and the same for all", async () => {
    const { honest, importWith, scalar } = setting();
    expect(await codeOf(importWith(honest, scalar + 1n)), "another key").to.equal("custody-outcome");
    const changed = (change: (dealing: Uint8Array | undefined) => Uint8Array | undefined): Coordination => ({
      ...honest,
      ask: (at, step, messages, dealing) => honest.ask(at, step, messages, at === 1 ? change(dealing) : dealing),
    });
    expect(await codeOf(importWith(changed(() => undefined))), "none").to.equal("custody-silent");
    const second = setting();
    const deal = (receivers: readonly Uint8Array[]): Uint8Array =>
      dealImported(second.plan, encodeScalar(second.scalar), receivers, random);
    let other: Uint8Array | undefined;
    const shown: Coordination = {
      ...second.honest,
      ask: (at, step, messages, dealing) => second.honest.ask(at, step, messages, at === 1 ? other : dealing),
    };
    const work = dealKey({ plan: second.plan, previous: undefined }, shown, (receivers) => {
      other = deal(receivers);
      return deal(receivers);
    });
    expect(await codeOf(work), "two dealings of one key").to.equal("custody-disagreement");
  });

  it("identifies a custodian that complains about a valid share", async () => {
    const { all, importWith, honest, plan } = setting();
    all[1]?.complainFalsely();
    const error = (await importWith(honest).catch((reason: unknown) => reason)) as { code: string; details: object };
    expect(error.code).to.equal("custody-bad-share");
    expect(error.details).to.include({ custodian: plan.custodians[1]?.endpoint });
  });
});
