/** `verifyJointSignature` and `shards verify` run the published vectors of joint shards. */
import { readFile, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { mock } from "node:test";

import { bytesToHex, hexToBytes } from "@noble/hashes/utils.js";
import { expect } from "chai";

import { verifyJointSignature, verifyOnce } from "../../../src/api/shards.js";
import { removeScratchFolders, scratchFolder } from "../../base/runtime/scratch.js";
import { expectSentence } from "../../cli/command-line.js";
import { swarmkeepInProcess } from "../../cli/in-process.js";
import { codeOfCall } from "../../errors.js";
import { JOINT_SIGNATURES, type JointCase, expectResults } from "./file.js";
import { jointValues } from "./joint-values.js";

const named = (name: string): JointCase => JOINT_SIGNATURES.find((one) => one.name === name) ?? expect.fail(name);
const VALID = named("an Ed25519 key");
const verify = (values: ReturnType<typeof jointValues>) =>
  verifyJointSignature(values.signature, values.digest, values);

describe("the vectors of joint shards, in the library", () => {
  it("reaches the published result for each joint signature", () =>
    expectResults(JOINT_SIGNATURES, (one) => (verify(jointValues(one)), "accepted")));

  /** Runs `work` while the system's clock shows `time`. */
  function at<T>(time: number, work: () => T): T {
    const clock = mock.method(Date, "now", () => 1000 * time);
    try {
      return work();
    } finally {
      clock.mock.restore();
    }
  }
  const ENDS = VALID.now + 1_200;

  it("reports whether a joint key is in its period, or kept for an outage", () => {
    const statusAfter = (seconds: number) => verify(jointValues({ ...VALID, now: VALID.now + seconds })).status;
    expect([599, 600, 1_199].map(statusAfter)).to.deep.equal(["active", "grace", "grace"]);
  });

  it("an offline verifier accepts no joint signature for want of a signer, a time or a source", () => {
    const values = jointValues();
    const codeWith = (changes: object, time = VALID.now) =>
      at(time, () => codeOfCall(() => verify({ ...values, used: new Set(), ...changes })));
    expect([VALID.now, ENDS].map((time) => codeWith({ now: undefined }, time))).to.deep.equal(["done", "key-ended"]);
    expect(codeWith({ device: undefined, fleetId: undefined })).to.equal("expectation-missing");
    for (const bad of [Number.NaN, "", []]) {
      for (const name of ["now", "receivedAt"]) expect(codeWith({ [name]: bad }), name).to.equal("bad-time");
      for (const name of ["device", "fleetId"]) expect(codeWith({ [name]: bad }), name).to.equal("wrong-signer");
    }
    expect(codeWith({ trust: { ...values.trust, validity: { notAfter: VALID.now - 1 } } })).to.equal("expired");
    expect(codeWith({ receivedAt: VALID.now + 61 })).to.equal("bad-time");
    for (const name of ["trust", "drlProof", "checks", "digest"])
      expect(codeWith({ [name]: undefined }), name).not.to.equal("done");
    for (const used of [() => undefined, () => expect.fail("the store is down")])
      expect(codeWith({ used })).not.to.equal("done");
  });

  it("refuses a joint signature without its entry under its own root", () => {
    const values = jointValues();
    const { jointEntry: _, ...bare } = values.signature;
    const { root } = verify(values);
    const results = at(VALID.now, () => [values.signature, bare].map((one) => verifyOnce(one, root, values.digest)));
    expect(results).to.deep.equal([true, false]);
  });

  it("a verifier with only the one-time root refuses a joint key that states its end", () => {
    const values = jointValues();
    const { root } = verify(values);
    const codeAt = (receivedAt?: number) =>
      at(ENDS, () => codeOfCall(() => verifyOnce(values.signature, root, values.digest, undefined, receivedAt)));
    expect([undefined, ENDS - 1, Number.NaN].map(codeAt)).to.deep.equal(["key-ended", "done", "bad-time"]);
  });

  it("consumes no key of a refused joint signature", () => {
    const values = jointValues(named("an expired head"));
    expect(codeOfCall(() => verify(values))).to.equal("head-stale");
    expect(values.used).to.be.empty;
  });

  it("accepts the worked example's joint signature under the examples' bundle and proof", async () => {
    const [example, trusted, list] = await Promise.all(
      ["joint-shards", "bundle", "drl-proof"].map(async (name) =>
        JSON.parse(await readFile(`docs/examples/${name}.json`, "utf8"), (_, value: unknown) =>
          typeof value === "string" && /^([0-9a-f]{2})+$/.test(value) ? hexToBytes(value) : value,
        ),
      ),
    );
    const one = { ...example, ...example.oneTime, ...trusted, proof: list.bls.proof, device: list.index } as JointCase;
    expect(verify(jointValues(one))).to.include({ device: list.index, turn: 1, status: "active", origin: "proven" });
  });
});

describe("the vectors of joint shards, in `shards verify`", () => {
  let folder: string;
  const file = (name: string): string => join(folder, name);
  beforeEach(async () => {
    folder = await scratchFolder();
  });
  after(removeScratchFolders);

  async function run(one: JointCase, ...words: string[]) {
    for (const name of ["message", "signature", "bundle", "proof"] as const) await writeFile(file(name), one[name]);
    const clock = mock.method(Date, "now", () => 1000 * one.now);
    const signed = [file("message"), "--signature", file("signature"), "--data", file("verifier")];
    return swarmkeepInProcess(["shards", "verify", ...signed, ...words]).finally(() => clock.mock.restore());
  }
  const trust = () => ["--bundle", file("bundle"), "--root", bytesToHex(VALID.rootFingerprint)];
  const offline = (one: JointCase, ...words: string[]) => {
    const fleet = words.includes("--fleet") ? [] : ["--fleet=1"];
    const receipt = one.receivedAt === null ? [] : [`--received-at=${one.receivedAt}`];
    return run(one, ...trust(), "--proof", file("proof"), ...fleet, ...receipt, ...words);
  };

  it("verifies a joint signature offline once, and says what that does not prove", async () => {
    const used = ["--used", file("used.json")];
    expectSentence(await offline(VALID, ...used, "--device", "7"), "refused", "wrong-signer");
    expectSentence(await offline(VALID, ...used, "--fleet", "7"), "refused", "wrong-signer");
    const { stdout, stderr } = await offline(VALID, ...used, "--device", "260", "--fleet", "1");
    expect(stderr).to.equal("");
    expect(stdout).to.match(
      /^good.*for the first time\ndevice +260 of fleet 1.*\nversion +2, period 3 .*\nnot proven .*invalidated.*\n$/,
    );
    expectSentence(await offline(VALID, ...used), "refused", "key-used");
    const other = JSON.parse((await offline(named("a P-256 key"), ...used, "--json")).stdout) as object;
    expect(other).to.include({ index: 1, isSignerChecked: true, isLedgerChecked: false, origin: "proven" });
  });

  it("refuses a revoked device's joint signature, and then also with a proof that hides the revocation", async () => {
    expectSentence(await offline(named("a revoked device")), "refused", "revoked");
    expectSentence(await offline(VALID), "refused", "head-rollback");
  });

  it("accepts an expired head or retired keys only on request, and reports them", async () => {
    const [expired, retired] = [named("an expired head"), named("retired keys")];
    expectSentence(await offline(VALID, "--max-list-age", "10s"), "refused", "head-stale");
    expectSentence(await offline(expired), "refused", "head-stale");
    expect((await offline(expired, "--grace", "1m")).stdout).to.match(/not proven .*has expired/);
    expectSentence(await offline(retired), "refused", "generation-old");
    expect((await offline(retired, "--retired-keys")).stdout).to.match(/not proven .*retired group keys/);
  });

  it("refuses a missing proof, the registrar's form, and options that it cannot honour offline", async () => {
    expect((await run(VALID, ...trust(), "--fleet=1")).stderr).to.contain("drl proof --device 260");
    expectSentence(await offline(named("the entry in the registrar's form")), "refused", "wrong-kind");
    const root = ["--one-time-root", bytesToHex(verify(jointValues()).root)];
    expect((await run(VALID, ...root)).stdout).to.match(/^good.*only --used would show\nnot proven +whose root/);
    for (const words of [root, ["--mesh", "mesh.json"], ["--scope", "geo:u33"]]) {
      expectSentence(await offline(VALID, ...words), "usage", "option-conflict");
    }
    expectSentence(await run(VALID, ...root, "--fleet", "1"), "usage", "option-conflict");
    expectSentence(await run(VALID), "usage", "option-conflict");
  });
});
