/** Members that claim an old revision of the appraisal rules, and trials of policies. */
import { sha256 } from "@noble/hashes/sha2.js";
import { expect } from "chai";
import { Wallet } from "ethers";

import { tryPolicy } from "../../../src/attestation/client/policy-rollout.js";
import { attestationNonce } from "../../../src/attestation/core/attestation-request.js";
import { decodeTrialPage, encodeTrialRequest } from "../../../src/attestation/core/policy-trial.js";
import { decodeVerdictCheck, encodeVerdictCheck } from "../../../src/attestation/core/verdict-check.js";
import { recordPayload } from "../../../src/attestation/evidence/appraisal.js";
import { TPM2 } from "../../../src/attestation/evidence/kinds/tpm2.js";
import { encodePolicy, policyDigest } from "../../../src/attestation/evidence/policy.js";
import { policyFor } from "../../../src/attestation/evidence/policy-making.js";
import { LastClaims, trialRoute } from "../../../src/attestation/node/policy-trials.js";
import { VerdictChecks, verdictCheckRoute } from "../../../src/attestation/node/verdict-checks.js";
import { encodeCbor } from "../../../src/base/encoding/cbor.js";
import { fromHex0x } from "../../../src/base/encoding/hex.js";
import { RemoteError } from "../../../src/base/net/error-body.js";
import { blstBls } from "../../../src/base/runtime/blst.js";
import { silentLogger } from "../../../src/base/runtime/log.js";
import { KEY_TYPE } from "../../../src/base/statements/cose.js";
import { statementDigest } from "../../../src/base/statements/eip712.js";
import { quorumOf } from "../../../src/base/statements/quorum.js";
import { generateDeviceKey, softwareIdentity } from "../../../src/ca/client/provisioning/identity.js";
import { codeOf } from "../../errors.js";
import { bootEvents, claimsAfter, logOf, registersAfter } from "../evidence/made-boot.js";
import { tpmMachine } from "../evidence/made-evidence.js";

const GOOD = bootEvents();
const rules = () => policyFor(TPM2, claimsAfter(GOOD), 3_600, { rules: true });
const plain = () => policyFor(TPM2, { ...claimsAfter(GOOD), boot: undefined }, 3_600);
const withoutRoute = (): Promise<never> =>
  Promise.reject(
    new RemoteError("no such route", { status: 404, kind: "usage", code: "not-found", advice: "Check the path." }),
  );
const committeeOf = (members: readonly ((request: { body: Uint8Array }) => Promise<Uint8Array>)[]): never =>
  ({
    members,
    quorum: quorumOf(members.length),
    client: (member: (typeof members)[number]) => ({
      request: async (request: never) => ({ body: await member(request) }),
    }),
  }) as never;

describe("a member that claims revision 1 of the appraisal rules", () => {
  it("gets verdicts by the current rules, and is checked against them", async () => {
    const trust = { externalAad: new Uint8Array(32), generation: 1, groupKey: new Uint8Array(48), bls: blstBls };
    const drl = { number: 1, root: new Uint8Array(32), words: 1, blockNumber: 1, issued: 1_000, expires: 2_000 };
    const head = { head: drl, bls: new Uint8Array(96), ed25519: null };
    const subject = { index: 7, key: softwareIdentity(generateDeviceKey(KEY_TYPE.ed25519)).key };
    const policy = encodePolicy(plain());
    const nonce = attestationNonce(head, { ...subject, policyHash: policyDigest(policy) }, trust.externalAad);
    // Revision 1 refused a log that does not explain PCR 0.
    const registers = registersAfter([...GOOD, { register: 0, measured: "later" }]);
    const appraisal = {
      ...subject,
      kind: 1,
      evidence: tpmMachine({ nonce, registers, eventLog: logOf(GOOD) }).evidence,
      policy,
      head,
      trust,
    };
    const committee = { accounts: new Map([[1, "0xaa"]]), generation: 1, keys: { bls: trust.groupKey } };
    const route = verdictCheckRoute({
      context: { separators: { anchor: trust.externalAad } },
      signingStatus: { inOffice: () => ({ committee }) },
      checks: { bls: blstBls },
    } as never);
    const ask = async (body: Uint8Array) =>
      (await route.handle({ body } as never, { kind: "validator", account: "0xaa" } as never)).body;
    for (const revision of [undefined, 1, 2]) {
      expect(await ask(encodeVerdictCheck({ ...appraisal, revision }))).to.deep.equal(sha256(recordPayload(appraisal)));
    }

    const [counted, named] = [[] as unknown[], new Set<number | undefined>()];
    // Seat 0 is honest. The others refuse the evidence unseen, and report revision 1 or lack the route for it.
    const peers = {
      seats: [0, 1, 2],
      get: async (seat: number) => (seat === 2 ? withoutRoute() : encodeCbor(seat === 0 ? 2 : 1)),
      async post(seat: number, _: string, body: Uint8Array) {
        named.add(decodeVerdictCheck(body).revision);
        return seat === 0 ? ask(body) : new Uint8Array(32);
      },
    };
    const parts = { peers, participation: { count: (...duty: unknown[]) => counted.push(duty) } };
    await new VerdictChecks({
      office: () => parts as never,
      everySeconds: () => 1,
      nowSeconds: () => 0,
      log: silentLogger,
    }).check(appraisal);
    expect(counted).to.have.deep.members([
      ["verdict", 0, true],
      ["verdict", 1, false],
      ["verdict", 2, false],
    ]);
    expect([...named], "members of 0.7.0 apply the named revision").to.deep.equal([2]);
  });
});

describe("a trial of a policy", () => {
  const [registrar, separator] = [Wallet.createRandom(), new Uint8Array(32).fill(3)];
  const projection = {
    fleets: new Map([[1n, { registrar: registrar.address, batches: [{ count: 200n }] }]]),
    batchOf: (index: bigint) => ({ fleetId: index < 200n ? 1n : 2n }),
  };
  const shown = (index: number, events = GOOD, issued = 900) => ({
    index,
    issued,
    kind: 1,
    claims: claimsAfter(events),
    bytes: 1_000,
  });

  function member(all: readonly ReturnType<typeof shown>[], room?: number, now = () => 0) {
    const last = new LastClaims(room);
    for (const one of all) last.add(one);
    const route = trialRoute(
      {
        context: { separators: { fleets: separator } },
        signingStatus: { projection },
        nowSeconds: () => 1_000,
      } as never,
      last,
      now,
    );
    return async ({ body }: { body: Uint8Array }) =>
      (await route.handle({ body, peer: { address: "127.0.0.1" } } as never, {} as never)).body as Uint8Array;
  }

  function request(wallet = registrar, issued = 1_000) {
    const policy = encodePolicy(rules());
    const digest = statementDigest(separator, "PolicyTrial", { fleetId: 1, policyHash: policyDigest(policy), issued });
    return { fleetId: 1, issued, policy, signature: fromHex0x(wallet.signingKey.sign(digest).serialized) };
  }

  it("names the fleet's devices that would fail, whatever one member says", async () => {
    const other = bootEvents({ kernel: "linux-2" });
    const all = [...Array.from({ length: 70 }, (_, index) => shown(index)), shown(66, other, 950), shown(300, other)];
    const liar = member([shown(66, GOOD, 999), shown(5, other, 999)]);
    const { verdicts, devices } = await tryPolicy(
      committeeOf([liar, member(all), member(all), withoutRoute]),
      request(),
    );
    expect([verdicts.length, devices]).to.deep.equal([70, 200]);
    const failing = verdicts.filter(({ reason }) => reason !== 0);
    expect(failing.map(({ index }) => index)).to.deep.equal([66]);
    expect(failing[0]?.detail).to.match(/^bootChains: event 14 .*linux-2/);
  });

  it("has the devices that attested last, within a member's memory", async () => {
    const small = member(
      [1, 2, 3, 1].map((index) => shown(index)),
      20_000,
    );
    const { verdicts } = await tryPolicy(committeeOf([small, small, small, small]), request());
    expect(verdicts.map(({ index }) => index)).to.deep.equal([1, 3]);
  });

  it("ends a slow page early, and gets only a share of a member's time", async () => {
    let clock = 0;
    const slow = member(
      [1, 2, 3].map((index) => shown(index)),
      undefined,
      () => (clock += 200),
    );
    const body = encodeTrialRequest({ ...request(), from: 0 });
    const { verdicts, next } = decodeTrialPage(await slow({ body }));
    expect([verdicts.length, next]).to.deep.equal([1, 2]);
    const codes: string[] = [];
    for (let page = 0; page < 16; page++) codes.push(await codeOf(slow({ body })));
    expect(codes).to.include("too-many-requests");
    clock += 10_000;
    await slow({ body });
  });

  it("is refused for others than the registrar, when it is old, and if at most f members answer", async () => {
    const committee = committeeOf([0, 1, 2, 3].map(() => member([])));
    expect(await codeOf(tryPolicy(committee, request(Wallet.createRandom())))).to.equal("not-registrar");
    expect(await codeOf(tryPolicy(committee, request(registrar, 399)))).to.equal("trial-expired");
    const failing = committeeOf([member([]), withoutRoute, withoutRoute, withoutRoute]);
    expect(await codeOf(tryPolicy(failing, request()))).to.equal("not-found");
  });
});
