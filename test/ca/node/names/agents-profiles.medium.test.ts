/** Agents' requests at members with their real routes, stores and replication. */
import { expect } from "chai";
import { Wallet } from "ethers";

import { encodeCbor } from "../../../../src/base/encoding/cbor.js";
import { decodeError, encodeError, statusOf } from "../../../../src/base/net/error-body.js";
import type { Exchange } from "../../../../src/base/net/server.js";
import { COSE_ALG, JOIN_METHOD } from "../../../../src/base/statements/cose.js";
import { proofOfCode } from "../../../../src/ca/client/provisioning/code-proof.js";
import { certificatePayload, certificateToSign, encodeCertificate } from "../../../../src/ca/core/certificate.js";
import { encodeEnrolmentCodes, hashOfCode, hashOfCodeList } from "../../../../src/ca/core/enrolment-codes.js";
import { firstBootKeyHash } from "../../../../src/ca/core/first-boot.js";
import { type IssuedSettings, encodeSettingsRecord } from "../../../../src/ca/core/fleet-settings.js";
import type { RegisteredDevice } from "../../../../src/ca/core/issuance-rules.js";
import { CA_PATH } from "../../../../src/ca/core/paths.js";
import {
  type CertificateProfile,
  PROFILES,
  decodeDeviceProfile,
  profileHash,
  readProfile,
} from "../../../../src/ca/core/profiles/profile.js";
import { type IssuanceRequest, REQUEST_KIND, signRequest } from "../../../../src/ca/core/request.js";
import { deviceRoutes } from "../../../../src/ca/node/device-routes.js";
import { registeredDevice } from "../../../../src/ca/node/issuing/issuing.js";
import { statementDigest } from "../../../../src/base/statements/eip712.js";
import { removeScratchFolders } from "../../../base/runtime/scratch.js";
import { codeOf, errorOf } from "../../../errors.js";
import { BASE, FLEET, SCOPE, context, hostNamesMessage, plainRequest, registrar } from "../../../est/node/est-world.js";
import { cellsMessage, grant, settingsRecord, signedBy } from "../../../est/node/made-settings.js";
import { signedByCommittee } from "../../../est/node/tightening.js";
import { registerFleet, transferFleet } from "../../../ledger/support/events.js";
import { withoutDiskSynchronisation } from "../../../savings.js";
import { NOW, certificateFields, ed25519Holder, meshId } from "../../core/fixtures.js";
import { RecordMesh, away, holder } from "../replication/record-mesh.js";

const { anchor, fleets } = context.separators;
const binding = new Uint8Array(32);
const AS_CLIENT = { profileHash: profileHash(PROFILES.client) };

describe("a member that an agent asks under a fleet's profile", () => {
  let mesh: RecordMesh;
  let issued: number;
  withoutDiskSynchronisation();

  beforeEach(async () => {
    [mesh, issued] = [await RecordMesh.found([1, 2, 3, 4]), NOW];
    // A member reads the others at most once a second.
    await mesh.pass(2);
  });
  afterEach(() => mesh.close());
  after(removeScratchFolders);

  const period = () => Math.floor(mesh.world.now / 3_600);
  const nextSerial = () => mesh.at(1).issued.nextSerial(BASE, period());
  const terms = () => ({
    index: BASE,
    scope: SCOPE,
    period: period(),
    k: nextSerial(),
    notBefore: mesh.world.now,
    expires: mesh.world.now + 600,
    key: holder.key,
    algorithm: COSE_ALG.bls,
    channelBinding: binding,
    csr: undefined,
    keyProof: undefined,
    x509Names: [],
  });

  async function setProfile(profile: CertificateProfile, at = [1, 2, 3], changes: Partial<IssuedSettings> = {}) {
    const record = encodeSettingsRecord(settingsRecord(mesh.world, profile, { issued: ++issued, ...changes }));
    for (const number of at) await mesh.at(number).request(CA_PATH.fleetSettings, record);
  }

  /** @param takesProfile false for an agent of Swarmkeep 0.6.0 */
  async function send(body: Uint8Array, number = 1, takesProfile = true): Promise<unknown> {
    const { issued: store, replication, est, issuers } = mesh.at(number);
    const { issuing, roots, identity } = mesh.world;
    const host = { issuing: { ...issuing, issued: store, replication } };
    const parts = { naming: est.naming, firstBootCodes: est.firstBoot, fleetIssuers: issuers, roots, identity };
    const route = deviceRoutes(host as never, parts as never).find(({ path }) => path === CA_PATH.issue);
    const exchange = { body, peer: { channelBinding: binding }, query: new Map(takesProfile ? [["profile", ""]] : []) };
    return route?.handle(exchange as unknown as Exchange, { kind: "anyone" });
  }

  /** @param expires of the certificate to renew */
  async function renew(changes: object = {}, { number = 1, takesProfile = true, expires = NOW + 3_000 } = {}) {
    const current = { index: BASE, scope: SCOPE, key: holder.key, notBefore: expires - 3_600, expires };
    const payload = certificatePayload(certificateFields(current));
    const signature = signedByCommittee(certificateToSign(COSE_ALG.bls, anchor, payload));
    const certificate = encodeCertificate(COSE_ALG.bls, payload, signature);
    const request = { ...terms(), kind: REQUEST_KIND.renew, certificate, ...changes };
    return send(await signRequest(request, holder, anchor), number, takesProfile);
  }

  const required = async (changes: object = {}) =>
    decodeDeviceProfile((await errorOf(renew(changes))).details["profile"] as Uint8Array);

  it("corrects an agent that asks for a wider profile, and uses no serial for that", async () => {
    await setProfile(PROFILES.client);
    expect(await required()).to.deep.equal(PROFILES.client);
    expect(await required({ profileHash: profileHash(PROFILES.server) })).to.deep.equal(PROFILES.client);
    expect(nextSerial()).to.equal(0);
    await renew(AS_CLIENT);
    expect(nextSerial()).to.equal(1);
  });

  it("leaves a device's code unused when it corrects the profile", async () => {
    const { ticket, signer } = proofOfCode(meshId, "the code");
    const keyHash = firstBootKeyHash(NOW + 900, signer.key);
    const codes = [{ index: BASE, codeHash: hashOfCode(ticket), keyHash, deviceClass: 0, scope: SCOPE }];
    const list = { fleetId: FLEET, expiry: NOW + 1_000, codesHash: hashOfCodeList(codes, undefined) };
    const signature = signedBy(registrar, statementDigest(fleets, "EnrolmentCodes", list));
    await mesh.at(1).est.codes.take(encodeEnrolmentCodes({ ...list, codes, signature }));
    const batch = registeredDevice(mesh.world.signingStatus.projection, BASE) as RegisteredDevice;
    const leaf = { salt: binding, key: signer.key, deviceClass: 0, path: new Uint8Array() };
    async function enrol(label: string, changes: object = {}): Promise<string> {
      const own = ed25519Holder(label);
      const request: IssuanceRequest = {
        ...terms(),
        kind: REQUEST_KIND.enrol,
        ticket,
        key: own.key,
        csr: await plainRequest(own),
        joinMethod: JOIN_METHOD.csr,
        enrolment: { ...batch, root: batch.manifestRoot, ...leaf },
        ...changes,
      };
      return codeOf(send(await signRequest(request, signer, anchor)));
    }
    await setProfile(PROFILES.client);
    const codesOfAnswers = [await enrol("first"), await enrol("second", AS_CLIENT), await enrol("first", AS_CLIENT)];
    expect([codesOfAnswers, nextSerial()]).to.deep.equal([["profile-differs", "done", "code-used"], 1]);
  });

  it("refuses an agent of Swarmkeep 0.6.0 its X.509 certificate until the change is undone", async () => {
    const asReleased = (changes = {}) => codeOf(renew(changes, { takesProfile: false }));
    await setProfile(PROFILES.client);
    expect([await asReleased(), await asReleased({ x509Names: undefined })]).to.deep.equal(["agent-outdated", "done"]);
    await setProfile(PROFILES.peer);
    expect(await asReleased()).to.equal("done");
  });

  it("tells an agent that is too old what to install, in the parts of an error that every agent prints", async () => {
    await setProfile(PROFILES.client);
    const refusal = await errorOf(renew({}, { takesProfile: false }));
    const { kind, code, advice } = decodeError(statusOf(refusal), undefined, encodeError(refusal));
    expect([kind, code, advice]).to.deep.equal(["refused", "agent-outdated", refusal.advice]);
    expect(advice).to.contain("Install the current agent, or on 32-bit ARM swarmkeep-lite.");
  });

  it("signs no X.509 certificate as a new member until it has read the previous committee", async () => {
    await setProfile(PROFILES.client);
    mesh.network = () => Promise.reject(away());
    await mesh.rotate([5, 6, 7, 8]);
    const answer = codeOf(renew({}, { number: 5 }));
    expect(await codeOf(renew({ x509Names: undefined, k: 1 }, { number: 5 }))).to.equal("done");
    await mesh.pass(3);
    expect(await answer).to.equal("counters-pending");
    mesh.network = (call) => call.answer();
    await mesh.pass(30, 3);
    expect(await codeOf(renew({}, { number: 5 }))).to.equal("profile-differs");
  });

  it("fetches a profile that it has missed as soon as an agent asks for it", async () => {
    await setProfile(PROFILES.client);
    expect(mesh.at(4).est.settings.of(FLEET).profile).to.deep.equal(PROFILES.peer);
    expect(await codeOf(renew(AS_CLIENT, { number: 4 }))).to.equal("done");
  });

  it("signs only compact certificates under a setting of a later version", async () => {
    await setProfile(PROFILES.peer, [1], { settings: encodeCbor(new Map([[99, 1]])) });
    await mesh.at(1).request(CA_PATH.hostNames, hostNamesMessage({ allowed: ["web"], dropsOthers: false }));
    const compact = { x509Names: undefined };
    expect([await codeOf(renew()), await codeOf(renew(compact))]).to.deep.equal(["members-outdated", "done"]);
    expect(await codeOf(renew(compact, { expires: NOW - 700 })), "makes agents enrol again").to.equal("grace-over");
  });

  it("certifies a cell only from the fleet's present registrar, and only until its grant ends", async () => {
    const { projection } = mesh.world.signingStatus;
    const subject = [
      { attribute: "O", column: "Group" },
      { attribute: "L", column: "Site" },
    ];
    const values = async () => (await required()).subject.map(({ value }) => value);
    const upload = (signing: object) =>
      codeOf(
        mesh.at(1).request(CA_PATH.profileCells, cellsMessage("Group\tmeters\tSite\tUlm", { issued, ...signing })),
      );
    await setProfile(readProfile({ extendedKeyUsages: ["clientAuth"], subject }));
    const stranger = Wallet.createRandom();
    registerFleet(projection, { fleetId: 2, base: 1_024, count: 1, registrar: stranger.address });
    expect([await upload({ by: stranger }), await upload({ by: stranger, fleetId: 2 })]).to.deep.equal([
      "not-registrar",
      "unknown-device",
    ]);
    expect([await values(), await upload({}), await values()]).to.deep.equal([[], "done", ["Ulm"]]);
    grant(mesh.world, ["O=meters"], NOW + 400);
    const granted = { profileHash: profileHash(await required()) };
    expect(await values()).to.deep.equal(["meters", "Ulm"]);
    expect((await errorOf(renew(granted))).details).to.include({ grantEnds: NOW + 400 });
    await renew({ ...granted, expires: NOW + 400 });
    await mesh.pass(NOW + 100 - mesh.world.now);
    expect(await values()).to.deep.equal(["Ulm"]);
    transferFleet(projection, FLEET, stranger.address);
    expect(await required()).to.deep.equal(PROFILES.client);
  });
});
