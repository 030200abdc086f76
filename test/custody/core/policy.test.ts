/** Permitted users and operations of a key, and the plans that a custodian accepts. */
import { expect } from "chai";

import { decodeCbor } from "../../../src/base/encoding/cbor.js";
import { concatBytes } from "../../../src/base/crypto/bytes.js";
import {
  checkPlan,
  checkSuccessor,
  decodePlan,
  encodePlan,
  needsApproval,
  planId,
  seatsOf,
} from "../../../src/custody/core/plan.js";
import { describeHours, parseHours } from "../../../src/custody/core/hours.js";
import { type KeyPolicy, OPERATION, expectAllowed, expectWithinQuota } from "../../../src/custody/core/policy.js";
import { sshMessageKind, sshPublicKey, sshString } from "../../../src/custody/core/ssh-format.js";
import { custodians, planOf } from "./custodians.js";

const text = (content: string): Uint8Array => new TextEncoder().encode(content);
const publicKey = sshPublicKey(new Uint8Array(32).fill(5));

const login = (method = "publickey", ...extra: readonly Uint8Array[]): Uint8Array =>
  concatBytes(
    sshString(new Uint8Array(32)),
    Uint8Array.of(50),
    ...["deploy", "ssh-connection", method].map(sshString),
    Uint8Array.of(1),
    sshString("ssh-ed25519"),
    sshString(publicKey),
    ...extra,
  );
const signature = concatBytes(text("SSHSIG"), ...["git", "", "sha512"].map(sshString), sshString(new Uint8Array(64)));

describe("the policy of a custody key", () => {
  it("distinguishes SSH logins and SSH signatures from all other messages", () => {
    const hostKey = sshString(publicKey);
    expect(sshMessageKind(login())).to.equal("login");
    expect(sshMessageKind(login("publickey-hostbound-v00@openssh.com", hostKey))).to.equal("login");
    expect(sshMessageKind(signature)).to.equal("signature");
    for (const [what, other] of Object.entries({
      empty: new Uint8Array(),
      text: text("an invoice"),
      "a password": login("password"),
      "a host's key too many": login("publickey", hostKey),
      "a longer login": concatBytes(login(), Uint8Array.of(0)),
      "a longer signature": concatBytes(signature, Uint8Array.of(0)),
      "a shorter signature": signature.slice(0, -1),
      "a length beyond the end": Uint8Array.of(0xff, 0xff, 0xff, 0xff),
    })) {
      expect(sshMessageKind(other), what).to.equal(undefined);
    }
  });

  it("enforces a key policy's users, operations, expiry and daily limit", () => {
    const user = new Uint8Array(32).fill(1);
    const policy: KeyPolicy = {
      users: [user],
      operations: [OPERATION.sshSignature],
      dailyLimit: 2,
      expires: 1_000,
      deletionDelay: 3_600,
    };
    const codeOf = (changes: Partial<KeyPolicy>, message: Uint8Array, nowSeconds = 1_000, who = user): unknown => {
      try {
        expectAllowed({ ...policy, ...changes }, { user: who, message, nowSeconds });
        return undefined;
      } catch (error) {
        return (error as { code: unknown }).code;
      }
    };
    expect(codeOf({}, signature)).to.equal(undefined);
    expect(codeOf({}, signature, 1_001)).to.equal("custody-expired");
    expect(codeOf({ expires: 0 }, signature, 1_001)).to.equal(undefined);
    expect(codeOf({}, signature, 1_000, new Uint8Array(32))).to.equal("custody-user");
    expect(codeOf({}, login())).to.equal("custody-operation");
    expect(codeOf({}, text("an invoice"))).to.equal("custody-operation");
    expect(codeOf({ operations: [OPERATION.any] }, text("an invoice"))).to.equal(undefined);
    expect(codeOf({ operations: [OPERATION.sshLogin] }, login())).to.equal(undefined);
    expectWithinQuota(policy, 1);
    expectWithinQuota({ ...policy, dailyLimit: 0 }, 1_000);
    expect(() => expectWithinQuota(policy, 2))
      .to.throw()
      .with.property("code", "custody-quota");
  });
});

describe("the permitted hours of a custody key", () => {
  const user = new Uint8Array(32).fill(1);
  const isPermitted = (hours: readonly string[], time: string): boolean => {
    const policy = { users: [user], operations: [OPERATION.any], dailyLimit: 0, expires: 0, deletionDelay: 3_600 };
    const request = { user, message: text("an invoice"), nowSeconds: Date.parse(time) / 1_000 };
    try {
      expectAllowed({ ...policy, hours: hours.map(parseHours) }, request);
      return true;
    } catch (error) {
      expect(error).to.have.property("code", "custody-hours");
      return false;
    }
  };

  it("permits a key's use only on its days and hours in UTC, also across midnight", () => {
    // 1 June 2026 was a Monday.
    const times = ["2026-06-01T07:59:59Z", "2026-06-01T08:00:00Z", "2026-06-05T17:59:59Z", "2026-06-05T18:00:00Z"];
    expect(times.map((time) => isPermitted(["mon-fri 08:00-18:00"], time))).to.deep.equal([false, true, true, false]);
    expect(isPermitted(["mon-fri 08:00-18:00"], "2026-06-06T12:00:00Z"), "Saturday").to.equal(false);
    expect(isPermitted(["mon-fri 08:00-18:00", "sat"], "2026-06-06T23:59:59Z")).to.equal(true);
    const night = ["2026-06-07T21:59:00Z", "2026-06-07T22:00:00Z", "2026-06-08T05:59:00Z", "2026-06-08T06:00:00Z"];
    expect(night.map((time) => isPermitted(["sun 22:00-06:00"], time))).to.deep.equal([false, true, true, false]);
    expect(isPermitted(["sun 22:00-06:00"], "2026-06-07T05:00:00Z"), "the night before").to.equal(false);
    expect(isPermitted([], "2026-06-07T05:00:00Z")).to.equal(true);
  });

  it("parses only well-formed ranges of days and hours", () => {
    const written = [
      "mon,tue,wed,thu,fri 08:00-18:00",
      "sat,sun 00:00-24:00",
      "22:00-06:00",
      "mon,fri,sat,sun 00:00-24:00",
    ];
    expect(written.map((one) => describeHours(parseHours(one)))).to.deep.equal(written);
    expect(
      ["mon-fri 08:00-18:00", " Sat,Sun ", "22:00-06:00", "fri-mon"].map((one) => describeHours(parseHours(one))),
    ).to.deep.equal(written);
    for (const wrong of [
      "",
      "monday",
      "mon-fri-sun",
      "mon 8-18",
      "08:00-08:00",
      "25:00-26:00",
      "08:60-09:00",
      "mon08:00-18:00",
      "00:00-00:00",
      "x".repeat(5_000),
    ]) {
      expect(() => parseHours(wrong), wrong.slice(0, 20))
        .to.throw()
        .with.property("code", "bad-hours");
    }
  });
});

describe("the plan of a custody key", () => {
  const plan = (shares: readonly number[], threshold: number) => planOf(custodians(shares), shares, threshold);

  it("gives no custodian enough shares to use or to block the key", () => {
    const codeOf = (shares: readonly number[], threshold: number): unknown => {
      try {
        checkPlan(plan(shares, threshold));
        return undefined;
      } catch (error) {
        return (error as { code: unknown }).code;
      }
    };
    for (const [shares, threshold] of [
      [[1, 1, 1], 2],
      [[2, 1, 1, 1], 3],
      [[2, 2, 2], 3],
      [[1, 1, 1, 1, 1], 4],
    ] as const)
      expect(codeOf(shares, threshold), `${threshold} of ${shares.join("+")}`).to.equal(undefined);
    for (const [shares, threshold] of [
      [[1, 1], 1],
      [[1, 1], 2],
      [[2, 1, 1], 2],
      [[2, 1, 1], 3],
      [[1, 1, 1], 0],
      [[0, 1, 1, 1], 2],
      [Array.from({ length: 33 }, () => 1), 5],
    ] as const) {
      expect(codeOf(shares, threshold), `${threshold} of ${shares.join("+")}`).to.equal("custody-shares");
    }
    expect(seatsOf(plan([2, 1, 2], 3))).to.deep.equal([[1, 2], [3], [4, 5]]);
  });

  it("decodes a key's plan only if it is consistent", () => {
    const good = plan([1, 1, 1], 2);
    expect(decodePlan(encodePlan(good))).to.deep.equal(good);
    const [first] = good.custodians;
    const codes = [
      { ...good, custodians: [first, first, first] as never },
      { ...good, version: 2 },
      { ...good, version: 0 },
      { ...good, previous: new Uint8Array(32) },
      { ...good, policy: { ...good.policy, deletionDelay: 0 } },
      { ...good, policy: { ...good.policy, users: [] } },
    ].map((bad) => {
      try {
        return decodePlan(encodePlan(bad)).version;
      } catch (error) {
        return (error as { code: unknown }).code;
      }
    });
    expect(codes).to.deep.equal([
      "custody-plan",
      "custody-plan",
      "custody-plan",
      "custody-plan",
      "custody-delay",
      "malformed",
    ]);
  });

  it("omits the key type from the plan of an Ed25519 key, as older versions do", () => {
    const good = plan([1, 1, 1], 2);
    expect(decodeCbor(encodePlan(good), "plan")).to.have.length(8);
    const other = { ...good, kind: "x25519" as const };
    expect(decodePlan(encodePlan(other))).to.deep.equal(other);
    expect(Buffer.from(planId(other)).equals(planId(good))).to.equal(false);
  });

  it("encodes hours and approvals only if a policy has them, so that older digests stay valid", () => {
    const good = plan([1, 1, 1], 2);
    const without = { ...good, policy: { ...good.policy, hours: [], approvals: 0, deletionApprovals: 0 } };
    expect(encodePlan(without)).to.deep.equal(encodePlan(good));
    expect((decodeCbor(encodePlan(without), "plan") as unknown[])[7]).to.have.length(5);
    const users = [1, 2, 3].map((seed) => new Uint8Array(32).fill(seed));
    const rules = { users, hours: [parseHours("sat 10:00-12:00")], approvals: 2, deletionApprovals: 1 };
    const strict = { ...good, policy: { ...good.policy, ...rules } };
    expect(decodePlan(encodePlan(strict))).to.deep.equal(strict);
    for (const more of [{}, { changeApprovals: 2 }]) {
      const approved = { ...strict, policy: { ...strict.policy, ...more, approvers: users.slice(1) } };
      expect(decodePlan(encodePlan(approved))).to.deep.equal(approved);
    }
    expect(needsApproval(strict, good)).to.equal(true);
    for (const [what, wrong] of Object.entries({
      "more approvals than other users": { policy: { ...strict.policy, approvals: 3 } },
      "a deletion that nobody can approve": { policy: { ...strict.policy, users: users.slice(0, 1), approvals: 0 } },
      "derivations, which differ each time": { kind: "prf" as const },
      "SSH logins, which cannot wait": { policy: { ...strict.policy, operations: [OPERATION.sshLogin] } },
    })) {
      expect(() => decodePlan(encodePlan({ ...strict, ...wrong })), what)
        .to.throw()
        .with.property("code", "custody-plan");
    }
  });

  it("allows resharing only of the same key, with approval for anything but a refresh", () => {
    const before = plan([2, 1, 1, 1, 1], 3);
    const digest = new Uint8Array(32).fill(3);
    const next = { ...before, version: 2, previous: digest };
    checkSuccessor(next, before, digest);
    checkSuccessor({ ...next, custodians: next.custodians.slice(1) }, before, digest);
    const stranger = custodians([1], "stranger").map(({ pin }) => ({ pin, endpoint: "127.0.0.1:1", shares: 1 }));
    for (const [what, changes] of Object.entries({
      "another record": { previous: new Uint8Array(32) },
      "another version": { version: 3 },
      "another kind": { kind: "x25519" as const },
      "another key": { keyId: new Uint8Array(16) },
      "another customer": { customer: new Uint8Array(32) },
      "too few old shares": { custodians: [...next.custodians.slice(3), ...stranger] },
      "a lower threshold": { threshold: 2 },
    })) {
      expect(() => checkSuccessor({ ...next, ...changes }, before, digest), what)
        .to.throw()
        .with.property("code", "custody-change");
    }
    const fewer = { ...next, custodians: next.custodians.slice(1) };
    expect([next, fewer].map((one) => needsApproval(one, before))).to.deep.equal([false, true]);
    expect(needsApproval({ ...next, policy: { ...next.policy, expires: 5 } }, before), "another policy").to.equal(true);
    const more = next.custodians.map((one) => ({ ...one, shares: 2 }));
    for (const gaining of [more, [...next.custodians.slice(1), ...stranger]]) {
      checkSuccessor({ ...next, custodians: gaining }, before, digest);
      expect(needsApproval({ ...next, custodians: gaining }, before)).to.equal(true);
    }
  });
});
