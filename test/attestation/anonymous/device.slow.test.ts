/** A device obtains anonymous credentials from members that run a validator's code, and presents them. */
import { readFile, writeFile } from "node:fs/promises";
import { join } from "node:path";

import { expect } from "chai";

import { SOFTWARE } from "../../../src/attestation/evidence/kinds/software.js";
import { encodePolicy, policyDigest } from "../../../src/attestation/evidence/policy.js";
import { formatPolicyFile } from "../../../src/attestation/evidence/policy-file.js";
import { policyFor } from "../../../src/attestation/evidence/policy-making.js";
import { decodePeriodPayload, periodPayload } from "../../../src/attestation/core/anonymous/credential-period.js";
import { verifyAnonymousPresentation } from "../../../src/api/verify.js";
import { concatBytes } from "../../../src/base/crypto/bytes.js";
import { G2_BASE } from "../../../src/attestation/core/anonymous/credential.js";
import { storeEvidenceSettings } from "../../../src/attestation/client/collectors/settings.js";
import type { AnonymousCredentials, CredentialEvent } from "../../../src/api/device.js";
import { ATTESTATION_PATH } from "../../../src/attestation/core/paths.js";
import {
  type CredentialRequest,
  type PeriodOffer,
  decodeCredentialRequest,
  decodePeriodOffer,
  encodeCredentialPart,
  encodeCredentialRequest,
  encodePeriodOffer,
  requestToSign,
} from "../../../src/attestation/core/anonymous/messages.js";
import { ROUTES_WITHOUT_CREDENTIALS } from "../../../src/attestation/node/anonymous/switched-off.js";
import { letMembersAttest } from "../evidence/attesting-members.js";
import { NOW, ed25519Holder, seed } from "../../ca/core/fixtures.js";
import { type TestDevice, expectFailure, makeDevice, openTestDevice } from "../../device/device-fixture.js";
import { TestMesh, checks } from "../../device/mesh-fixture.js";
import { codeOf } from "../../errors.js";
import { removeScratchFolders, scratchFolder } from "../../base/runtime/scratch.js";
import { Dealer, PERIOD_SECONDS } from "./dealer.js";
import { CredentialMembers, type Member, answerBy } from "./members.js";
import { expectNoSecret } from "../../secrets.js";

const SESSION = { audience: "gate 7", sessionKey: seed("session key"), challenge: seed("challenge") };

describe("anonymous credentials of a device", () => {
  let mesh: TestMesh;
  let world: CredentialMembers;
  let device: TestDevice;
  let credentials: AnonymousCredentials;
  let file: string;
  let policy: Uint8Array;

  const now = (): number => Math.floor(mesh.clock.now() / 1_000);
  /** NOW is the start of a period. */
  const setTime = (periods: number): void => void (mesh.clock.milliseconds = 1_000 * (NOW + periods * PERIOD_SECONDS));
  const presented = async () =>
    verifyAnonymousPresentation(
      await credentials.present(SESSION),
      { ...SESSION, policy },
      mesh.trust,
      now(),
      checks.bls,
    );
  const requests = (): number =>
    mesh.validators.flatMap(({ calls }) => calls).filter((path) => path === ATTESTATION_PATH.credential).length;

  before(async () => {
    mesh = await TestMesh.create(4);
    world = await CredentialMembers.of(mesh);
    await world.run();
  });
  beforeEach(async () => {
    setTime(0);
    mesh.revoked.clear();
    letMembersAttest(mesh);
    for (const member of world.members) Object.assign(member, { lie: undefined, isUp: true }).startIssuer();
    for (const { calls, signed } of mesh.validators) {
      calls.length = 0;
      signed.clear();
    }
    device = await makeDevice(mesh);
    await device.agent.adoptBundle(mesh.bundle);
    await device.agent.enrol();
    credentials = await device.agent.anonymous();
    file = join(await scratchFolder(), "kernel");
    await writeFile(file, "kernel 1");
    await storeEvidenceSettings(join(device.path, "evidence.json"), { kind: "software", files: [file] });
    const { source } = await device.agent.evidence();
    const made = policyFor(SOFTWARE, SOFTWARE.verify((await source(new Uint8Array(32))).evidence, NOW), 3_600);
    policy = policyDigest(encodePolicy(made));
    await device.agent.attest(source, { policy: Buffer.from(formatPolicyFile(made)) });
  });
  afterEach(() => device.agent.close());
  after(async () => {
    await world.close();
    await removeScratchFolders();
  });

  it("are obtained once for a period, sealed, and presented after a restart without a connection", async () => {
    await expectFailure(credentials.present(SESSION), "no-credential");
    const claim = await credentials.obtain();
    expect(claim).to.deep.include({ policy, notBefore: NOW, expires: NOW + PERIOD_SECONDS });
    const before = requests();
    await credentials.obtain();
    expect(requests()).to.equal(before);
    expectNoSecret(await readFile(join(device.path, "credentials.sealed")), [policy]);
    await device.agent.close();
    device = await openTestDevice(mesh, device.path, () => expect.fail("a presentation opened a connection"));
    credentials = await device.agent.anonymous();
    expect((await presented()).expires).to.equal(claim.expires);
    setTime(1);
    await expectFailure(credentials.present(SESSION), "no-credential");
  });

  it("are obtained for the next period in the last quarter of the current one only", async () => {
    await credentials.obtain();
    setTime(0.7);
    await expectFailure(credentials.obtain({ next: true }), "credential-period");
    setTime(0.75);
    await credentials.obtain({ next: true });
    expect((await presented()).notBefore).to.equal(NOW);
    setTime(1);
    expect((await presented()).notBefore).to.equal(NOW + PERIOD_SECONDS);
  });

  it("are kept fresh without a gap", async () => {
    const stop = new AbortController();
    const events: { readonly at: number; readonly event: CredentialEvent }[] = [];
    await credentials.keepFresh(stop.signal, (event) => {
      if (events.push({ at: now(), event }) === 3) stop.abort();
    });
    for (const [i, { at, event }] of events.entries()) {
      const notBefore = NOW + i * PERIOD_SECONDS;
      expect(event).to.nested.include({ event: "obtained", "claim.notBefore": notBefore });
      expect(at).to.be.at.most(notBefore);
    }
  });

  it("need a new record if the last one ends too early, and none is issued once the machine fails", async () => {
    setTime(0.5);
    await device.agent.renew();
    setTime(3);
    await credentials.obtain();
    await writeFile(file, "kernel 2");
    await device.agent.renew();
    setTime(5.8);
    await expectFailure(credentials.obtain({ next: true }), "not-attested");
    await writeFile(file, "kernel 1");
    expect((await credentials.obtain({ next: true })).notBefore).to.equal(NOW + 6 * PERIOD_SECONDS);
  });

  const offering =
    (change: (offer: PeriodOffer) => Partial<PeriodOffer>): Member["lie"] =>
    async (asked, honest) => {
      if (asked.path === ATTESTATION_PATH.credential) return honest(asked);
      const offer = decodePeriodOffer(await honest(asked));
      return encodePeriodOffer({ ...offer, ...change(offer) });
    };
  const wrongPart: Member["lie"] = async (asked, honest) =>
    asked.path === ATTESTATION_PATH.credential
      ? encodeCredentialPart(concatBytes(G2_BASE.toBytes(), G2_BASE.toBytes()))
      : honest(asked);

  for (const [name, lie] of Object.entries<Member["lie"]>({
    "is unreachable": () => Promise.reject(new Error("gone")),
    "sends garbage": async () => Uint8Array.of(1, 2, 3),
    "sends a wrong part": wrongPart,
    "offers a key of its own": offering(({ payload }) => ({
      payload: periodPayload({ ...decodePeriodPayload(payload), key: new Dealer().encodedKey }),
    })),
    "offers wrong keys of members": offering(({ memberKeys }) => ({ memberKeys: memberKeys.toReversed() })),
    "signs the period wrongly": offering(() => ({ partial: G2_BASE.toBytes() })),
  })) {
    it(`are obtained although a member ${name}`, async () => {
      // The dishonest member answers first.
      for (const member of world.members) {
        member.lie = async (asked, honest) => honest(asked).finally(() => new Promise((done) => setImmediate(done)));
      }
      world.member(1).lie = lie;
      await credentials.obtain({ attempts: 1 });
      expect((await presented()).policy).to.deep.equal(policy);
    });
  }

  it("are not obtained from fewer than t correct members", async () => {
    for (const seat of [1, 2]) world.member(seat).lie = wrongPart;
    await expectFailure(credentials.obtain({ attempts: 1 }), "too-few-validators");
    expect(await credentials.held()).to.deep.equal([]);
  });

  it("are off unless the mesh has their contract", async () => {
    for (const member of world.members)
      member.lie = (asked) => answerBy(ROUTES_WITHOUT_CREDENTIALS, asked, { kind: "anyone" });
    await expectFailure(credentials.obtain(), "credentials-off");
  });

  it("are refused for a revoked device", async () => {
    mesh.revoked.add(257);
    await expectFailure(credentials.obtain(), "revoked");
  });

  it("are refused for a device that is held after a failure, although its earlier record is positive", async () => {
    const entry = `0x${"1".padStart(8, "0")}${"2".padStart(64, "0")}`;
    const hold = (isHeld: boolean): void => {
      for (const { status } of world.members) status.projection.bitmap.changeUnattested(1, entry, isHeld);
    };
    hold(true);
    await expectFailure(credentials.obtain(), "revoked").finally(() => hold(false));
    await credentials.obtain();
  });

  it("are refused by a member for changed requests, and for too many", async () => {
    let seen!: CredentialRequest;
    world.member(1).lie = (asked, honest) => {
      if (asked.path === ATTESTATION_PATH.credential) seen = decodeCredentialRequest(asked.body as Uint8Array);
      return honest(asked);
    };
    await credentials.obtain();
    const send = async (
      changes: Partial<CredentialRequest>,
      signer: Pick<typeof device.keystore.identity, "sign"> = device.keystore.identity,
    ) => {
      const request = { ...seen, ...changes };
      const body = encodeCredentialRequest({
        ...request,
        signature: await signer.sign(requestToSign(request, mesh.trust.externalAad)),
      });
      return world.member(2).answer({ path: ATTESTATION_PATH.credential, body, binding: seen.channelBinding });
    };
    const flipped = (bytes: Uint8Array): Uint8Array => bytes.with(bytes.length - 1, (bytes.at(-1) as number) ^ 1);
    expect(await codeOf(send({}, ed25519Holder("thief") as never))).to.equal("bad-signature");
    expect(await codeOf(send({ record: flipped(seen.record) }))).to.equal("bad-signature");
    expect(await codeOf(send({ channelBinding: seed("other") }))).to.equal("wrong-channel");
    expect(await codeOf(send({ period: seen.period + 1 }))).to.equal("credential-period");
    expect(await codeOf(send({ keyNumber: 9 }))).to.equal("credential-key-pending");
    expect(await codeOf(send({ blinded: flipped(seen.blinded) }))).to.equal("malformed");
    await writeFile(file, "kernel 2");
    const failed = await device.agent.attest((await device.agent.evidence()).source);
    expect(await codeOf(send({ record: failed.encoded }))).to.equal("not-attested");
    setTime(2.9);
    expect(await codeOf(send({ period: seen.period + 3 }))).to.equal("record-too-short");
    expect(await codeOf(send({}))).to.equal("credential-period");
    const codes: string[] = [];
    for (let i = 0; i < 14; i++) codes.push(await codeOf(send({ period: seen.period + 2, keyNumber: 9 })));
    expect(codes).to.include("too-many-requests");
  });

  it("remain valid when the committee changes, and the next ones have its key", async () => {
    const { keyNumber } = await credentials.obtain();
    world.nextEpoch();
    expect((await presented()).keyNumber).to.equal(keyNumber);
    // The device waits while the members deal their key.
    let dealing: Promise<void> | undefined;
    for (const member of world.members) {
      member.lie = async (asked, honest) => {
        if (!asked.path.startsWith(ATTESTATION_PATH.credentialPeriod)) return honest(asked);
        return honest(asked).finally(() => (dealing ??= world.run()));
      };
    }
    expect((await credentials.obtain({ attempts: 1 })).keyNumber).to.equal(keyNumber + 1);
    expect((await presented()).keyNumber).to.equal(keyNumber + 1);
    expect(await credentials.held()).to.have.length(1);
  });
});
