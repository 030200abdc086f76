/** Members compare their verdicts, for each other's reputation. */
import { sha256 } from "@noble/hashes/sha2.js";
import { expect } from "chai";

import { recordPayload } from "../../../src/attestation/evidence/appraisal.js";
import { SOFTWARE } from "../../../src/attestation/evidence/kinds/software.js";
import { encodePolicy, policyDigest } from "../../../src/attestation/evidence/policy.js";
import { policyFor } from "../../../src/attestation/evidence/policy-making.js";
import { attestationNonce } from "../../../src/attestation/core/attestation-request.js";
import { softwareSource } from "../../../src/attestation/client/collectors/software.js";
import { generateDeviceKey, softwareIdentity } from "../../../src/ca/client/provisioning/identity.js";
import { Participation } from "../../../src/committee/core/participation.js";
import { encodeVerdictCheck } from "../../../src/attestation/core/verdict-check.js";
import { blstBls } from "../../../src/base/runtime/blst.js";
import { silentLogger } from "../../../src/base/runtime/log.js";
import { KEY_TYPE } from "../../../src/base/statements/cose.js";
import { VerdictChecks, verdictCheckRoute } from "../../../src/attestation/node/verdict-checks.js";
import type { Peers } from "../../../src/committee/node/network/peers.js";
import { codeOf } from "../../errors.js";
import { callGuarded } from "../../committee/node/network/guarded.js";

const MEMBER = "0xaa";
const trust = { externalAad: new Uint8Array(32).fill(1), generation: 1, groupKey: new Uint8Array(48), bls: blstBls };

async function appraisal() {
  const identity = softwareIdentity(generateDeviceKey(KEY_TYPE.ed25519));
  const source = softwareSource([new URL(import.meta.url).pathname], identity);
  const policy = encodePolicy(
    policyFor(SOFTWARE, SOFTWARE.verify((await source(new Uint8Array(32))).evidence, 0), 3_600),
  );
  const times = { issued: 1_000, expires: 2_000 };
  const drl = { number: 1, root: new Uint8Array(32), words: 1, blockNumber: 1, ...times };
  const head = { head: drl, bls: new Uint8Array(96), ed25519: null };
  const subject = { index: 7, key: identity.key };
  const nonce = attestationNonce(head, { ...subject, policyHash: policyDigest(policy) }, trust.externalAad);
  return { ...subject, ...(await source(nonce)), policy, head, trust };
}

/** The answers of a member with the code of a validator. */
function honestMember(): (body: Uint8Array, caller?: object) => Promise<Uint8Array> {
  const committee = { accounts: new Map([[1, MEMBER]]), generation: 1, keys: { bls: trust.groupKey } };
  const route = verdictCheckRoute({
    context: { separators: { anchor: trust.externalAad } },
    signingStatus: { inOffice: () => ({ committee }) },
    checks: { bls: blstBls },
  } as never);
  return async (body, caller = { kind: "validator", account: MEMBER }) =>
    (await callGuarded(route, { body }, caller, committee.accounts)).body as Uint8Array;
}

describe("checks of other members' verdicts", () => {
  it("lowers the rating of a member that fails a spot check of its attestation verdicts", async () => {
    const judged = await appraisal();
    const answers: Record<number, (body: Uint8Array) => Promise<Uint8Array>> = {
      2: honestMember(),
      3: async () => sha256(recordPayload(judged)),
      4: async () => new Uint8Array(32),
      5: () => Promise.reject(new Error("silent")),
    };
    const seats = [2, 3, 4, 5];
    const peers = {
      seats,
      post: (seat: number, _: string, body: Uint8Array) => answers[seat]?.(body),
    } as unknown as Peers;
    const participation = new Participation(seats);
    for (const seat of seats) participation.count("probe", seat, true);
    const classes = (): number[] => seats.map((seat) => participation.classOf(seat));
    let now = 0;
    const checks = new VerdictChecks({
      office: () => ({ peers, participation }),
      everySeconds: () => 600,
      nowSeconds: () => now,
      log: silentLogger,
    });
    await checks.check(judged);
    expect(classes()).to.deep.equal([15, 8, 8, 8]);

    answers[5] = honestMember();
    now = 599;
    await checks.check(judged);
    expect(classes(), "one check in an interval").to.deep.equal([15, 8, 8, 8]);
    now = 600;
    await checks.check(judged);
    expect(classes()).to.deep.equal([15, 8, 8, 11]);
  });

  it("answers spot checks of verdicts only for members in office, within a rate limit", async () => {
    const [ask, body] = [honestMember(), encodeVerdictCheck(await appraisal())];
    expect(await codeOf(ask(body, { kind: "anyone" }))).to.equal("not-a-validator");
    expect(await codeOf(ask(body, { kind: "validator", account: "0xbb" }))).to.equal("not-a-member");
    const results = await Promise.allSettled(Array.from({ length: 200 }, () => ask(Uint8Array.of(0))));
    const codes = results.map((one) => (one.status === "rejected" ? (one.reason as { code: string }).code : ""));
    expect(new Set(codes)).to.deep.equal(new Set(["malformed", "too-many-requests"]));
  });
});
