/** Committees with members of two revisions, and trials of policies. */
import { sha256 } from "@noble/hashes/sha2.js";
import { expect } from "chai";
import { Wallet } from "ethers";

import { expectCommitteeJudges } from "../../../src/attestation/client/compat/policy-support.js";
import { tryPolicy } from "../../../src/attestation/client/policy-rollout.js";
import { attestationNonce } from "../../../src/attestation/core/attestation-request.js";
import { ATTESTATION_PATH } from "../../../src/attestation/core/paths.js";
import { decodeTrialPage, encodeTrialRequest } from "../../../src/attestation/core/policy-trial.js";
import { decodeVerdictCheck, encodeVerdictCheck } from "../../../src/attestation/core/verdict-check.js";
import { recordPayload } from "../../../src/attestation/evidence/appraisal.js";
import { TPM2 } from "../../../src/attestation/evidence/kinds/tpm2.js";
import { encodePolicy, policyDigest } from "../../../src/attestation/evidence/policy.js";
import { formatPolicyFile } from "../../../src/attestation/evidence/policy-file.js";
import { policyFor } from "../../../src/attestation/evidence/policy-making.js";
import { coSignAttestation } from "../../../src/attestation/node/attesting.js";
import { CommitteeRevisions } from "../../../src/attestation/node/compat/committee-revisions.js";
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
import { encodePartialAnswer } from "../../../src/committee/core/api.js";
import type { Peers } from "../../../src/committee/node/network/peers.js";
import { removeScratchFolders } from "../../base/runtime/scratch.js";
import { makeDevice } from "../../device/device-fixture.js";
import { TestMesh } from "../../device/mesh-fixture.js";
import { codeOf } from "../../errors.js";
import { attestingOptions } from "../evidence/attesting-members.js";
import { bootEvents, claimsAfter, logOf, registersAfter } from "../evidence/made-boot.js";
import { tpmMachine } from "../evidence/made-evidence.js";

const GOOD = bootEvents();
const rules = () => policyFor(TPM2, claimsAfter(GOOD), 3_600, { rules: true });
const plain = () => policyFor(TPM2, { ...claimsAfter(GOOD), boot: undefined }, 3_600);
const notFound = () => new RemoteError("no such route", { status: 404, kind: "usage", code: "not-found", advice: "" });
const silent = () => new RemoteError("unavailable", { status: 503, kind: "network", code: "unavailable", advice: "" });

/** The answer of a member of a revision; 0 for one that is down. */
const answerOf = (revision: number): Promise<Uint8Array> =>
  revision === 2 ? Promise.resolve(encodeCbor(2)) : Promise.reject(revision === 1 ? notFound() : silent());
const peersOf = (revisions: number[]): Peers =>
  ({
    seats: revisions.map((_, at) => at),
    get: (seat: number) => answerOf(revisions[seat] as number),
  }) as unknown as Peers;
const committeeOf = (members: readonly ((request: { body: Uint8Array }) => Promise<Uint8Array>)[]): never =>
  ({
    members,
    quorum: quorumOf(members.length),
    client: (member: (typeof members)[number]) => ({
      request: async (request: never) => ({ body: await member(request) }),
    }),
  }) as never;

describe("members of different revisions", () => {
  after(removeScratchFolders);

  it("sign and store no verdict by new rules until t of them can, and all others meanwhile", async () => {
    const mesh = await TestMesh.create(4);
    const device = await makeDevice(mesh);
    await device.agent.adoptBundle(mesh.bundle);
    await device.agent.enrol();
    const others = [2, 1, 1];
    const peers = peersOf(others);
    let [now, stored] = [0, 0];
    const revisions = new CommitteeRevisions(() => now);
    for (const member of mesh.validators) {
      const pending = { add: async () => void stored++ };
      const options = {
        ...attestingOptions(mesh, member),
        pending,
        expectRevision: (one: number) => revisions.expect(peers, one),
      };
      member.holder = async ({ body, binding }) => encodePartialAnswer(await coSignAttestation(options, body, binding));
    }
    const attest = (policy: ReturnType<typeof rules>, later = GOOD) =>
      device.agent.attest(
        async (nonce) => ({
          kind: 1,
          evidence: tpmMachine({ nonce, registers: registersAfter(later), eventLog: logOf(GOOD) }).evidence,
        }),
        { policy: Buffer.from(formatPolicyFile(policy)) },
      );
    const extended = [...GOOD, { register: 0, measured: "later" }];
    expect(await codeOf(attest(rules()))).to.equal("committee-outdated");
    expect(await codeOf(attest(plain(), extended))).to.equal("committee-outdated");
    expect(stored).to.equal(0);
    await attest(plain());
    expect(stored).to.be.at.least(3);

    others[1] = 2;
    now += 10;
    await attest(rules());
    others[1] = 0;
    now += 10;
    await revisions.of(peers);
    await revisions.expect(peers, 2);
    await device.agent.close();
  });

  it("keep a registrar from setting new rules unless n - f answer with them", async () => {
    const set = (...revisions: number[]) =>
      expectCommitteeJudges(committeeOf(revisions.map((one) => () => answerOf(one))), rules());
    await set(2, 2, 2, 1);
    expect(await codeOf(set(2, 2, 1, 1))).to.equal("committee-outdated");
    expect(await codeOf(set(2, 2, 1, 0))).to.equal("committee-outdated");
  });

  it("do not lower each other's reputation", async () => {
    const trust = { externalAad: new Uint8Array(32), generation: 1, groupKey: new Uint8Array(48), bls: blstBls };
    const drl = { number: 1, root: new Uint8Array(32), words: 1, blockNumber: 1, issued: 1_000, expires: 2_000 };
    const head = { head: drl, bls: new Uint8Array(96), ed25519: null };
    const subject = { index: 7, key: softwareIdentity(generateDeviceKey(KEY_TYPE.ed25519)).key };
    const policy = encodePolicy(plain());
    const nonce = attestationNonce(head, { ...subject, policyHash: policyDigest(policy) }, trust.externalAad);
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
    expect(await ask(encodeVerdictCheck(appraisal)), "as revision 1 expects").to.deep.equal(new Uint8Array(32));
    expect(await ask(encodeVerdictCheck({ ...appraisal, revision: 2 }))).to.deep.equal(
      sha256(recordPayload(appraisal)),
    );

    const counted: unknown[] = [];
    const post = async (seat: number, path: string, body: Uint8Array) => {
      expect([path, decodeVerdictCheck(body).revision]).to.deep.equal([ATTESTATION_PATH.verdictCheck, 2]);
      return seat === 0 ? ask(body) : new Uint8Array(32);
    };
    const parts = {
      peers: { ...peersOf([2, 1, 2]), post },
      participation: { count: (...duty: unknown[]) => counted.push(duty) },
    };
    const revisions = new CommitteeRevisions(() => 0);
    await new VerdictChecks({
      office: () => parts as never,
      revisions,
      everySeconds: () => 1,
      nowSeconds: () => 0,
      log: silentLogger,
    }).check(appraisal);
    expect(counted).to.have.deep.members([
      ["verdict", 0, true],
      ["verdict", 2, false],
    ]);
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
      committeeOf([liar, member(all), member(all), () => answerOf(1)]),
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

  it("is refused for others than the registrar, when it is old, and by members without it", async () => {
    const committee = committeeOf([0, 1, 2, 3].map(() => member([])));
    expect(await codeOf(tryPolicy(committee, request(Wallet.createRandom())))).to.equal("not-registrar");
    expect(await codeOf(tryPolicy(committee, request(registrar, 399)))).to.equal("trial-expired");
    const outdated = committeeOf([member([]), ...[1, 1, 1].map((one) => () => answerOf(one))]);
    expect(await codeOf(tryPolicy(outdated, request()))).to.equal("committee-outdated");
  });
});
