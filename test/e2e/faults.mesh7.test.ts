/** Scenario: some validators are unavailable, one sends false responses, and f of them cooperate in an attack. */
import { readFile } from "node:fs/promises";
import { join } from "node:path";

import { expect } from "chai";

import { encodeCertificate, verifyCertificate } from "../../src/ca/core/certificate.js";
import { combinePartials } from "../../src/base/crypto/threshold-bls.js";
import { generateDeviceKey, softwareIdentity } from "../../src/ca/client/provisioning/identity.js";
import { askPartial } from "../../src/device/mesh/member-answers.js";
import { Mesh } from "../../src/device/mesh/mesh.js";
import { tlsTransport } from "../../src/device/open.js";
import { openDeviceStore } from "../../src/device/store.js";
import { createClient } from "../../src/base/net/client.js";
import { parseEndpoint } from "../../src/base/net/endpoint.js";
import { channelKeys } from "../../src/fleet/factory.js";
import {
  evidenceDigest,
  evidenceDomain,
  coseStatementDigest,
  verifyEvidence,
} from "../../src/committee/core/evidence.js";
import { decodeState, encodeState } from "../../src/committee/core/ceremony/state.js";
import { preSharedKeyIdentity } from "../../src/ca/core/pre-shared-key.js";
import { PATH } from "../../src/committee/core/api.js";
import { CA_PATH } from "../../src/ca/core/paths.js";
import { blstBls } from "../../src/base/runtime/blst.js";
import { systemClock } from "../../src/base/runtime/clock.js";
import { LIGHT_KDF, openSealer } from "../../src/base/runtime/sealed-file.js";
import { COSE_ALG, JOIN_METHOD, KEY_TYPE } from "../../src/base/statements/cose.js";
import { certifiedKeyProof, signRequest } from "../../src/ca/core/request.js";
import {
  type Device,
  type Fleet,
  OfflineVerifier,
  type Order,
  askOne,
  checks,
  makeFleet,
  messageOf,
  openFrom,
  patiently,
  provisioningOf,
  requestOf,
  stayInPeriod,
} from "./devices.js";
import { type ScenarioMesh, sharedMesh, tellLogsOnFailure } from "./harness.js";
import type { ValidatorProcess } from "./validator-process.js";
import { PASSPHRASE, eventually } from "./waiting.js";
import { codeOf } from "../errors.js";

const now = (): number => Math.floor(Date.now() / 1000);

describe("a swarm with failing members", () => {
  let mesh: ScenarioMesh;
  let fleet: Fleet;
  const open: Device[] = [];
  tellLogsOnFailure(() => mesh);

  before(async () => {
    mesh = await sharedMesh();
    fleet = await makeFleet(
      mesh,
      [
        { join: "identity-key", keyType: KEY_TYPE.ed25519, count: 6 },
        { join: "pre-shared-key", count: 1 },
      ],
      { quota: 3 },
    );
  });
  after(() => Promise.all(open.map(({ agent }) => agent.close())));

  async function device(position: number): Promise<Device> {
    const opened = await openFrom(fleet, position);
    open.push(opened);
    return opened;
  }

  async function orderOf(position: number, changes: Partial<Order> = {}): Promise<Order> {
    const identity = open.find(({ agent }) => agent.provisioning.index === fleet.batch.facts.base + position);
    if (identity === undefined) throw new Error(`device ${position} is not open`);
    const provisioning = await provisioningOf(fleet, position);
    return { provisioning, identity: identity.keystore.identity, notBefore: now(), ...changes };
  }

  it("two of seven unavailable: certificates under both keys, heads and revocation lists continue", async () => {
    const dead = mesh.validators.slice(0, 2);
    await Promise.all(dead.map((validator) => validator.kill()));
    try {
      const { agent } = await device(0);
      for (const algorithm of [COSE_ALG.bls, COSE_ALG.eddsa]) {
        expect((await agent.enrol({ algorithm })).algorithm).to.equal(algorithm);
      }
      const [alive] = mesh.validators.slice(2) as [ValidatorProcess];
      await mesh.untilNewHead(alive);
      const verifier = new OfflineVerifier((await mesh.clients()).trust);
      expect(await verifier.judge((challenge) => agent.prove(challenge))).to.include({ accepted: true });

      // With a third one suspended there are too few, and the device's request waits for it.
      const second = await device(1);
      await second.agent.refreshBundle();
      await alive.signal("SIGSTOP");
      const enrolled = second.agent.enrol();
      await eventually("the device has asked", () => readFile(`${second.path}/request.json`));
      await alive.signal("SIGCONT");
      await enrolled;
    } finally {
      await Promise.all(dead.map((validator) => validator.start()));
      await Promise.all(dead.map((validator) => validator.inOffice()));
    }
  });

  it("a validator that sends invalid parts is identified by its evidence, and excluded within the same request", async () => {
    const liar = mesh.validator(4);
    await liar.kill();
    const putBack = await spoilShares(liar);
    await liar.start();
    await liar.inOffice();
    try {
      const { trust } = await mesh.clients();
      const member = await mesh.memberOf(liar);
      // A single round, since a false response must not cause another one.
      const { agent, path } = await device(2);
      expect((await agent.enrol({ attempts: 1 })).algorithm).to.equal(COSE_ALG.bls);
      expect((await agent.renew({ attempts: 1, algorithm: COSE_ALG.eddsa })).algorithm).to.equal(COSE_ALG.eddsa);
      // The heads' Ed25519 signatures take two rounds with some of the members, and the false response may arrive
      // first.
      await mesh.untilNewHead(mesh.validator(1));
      await agent.close();

      const store = await openDeviceStore(path);
      try {
        const asked = await Mesh.open({
          store,
          transport: tlsTransport,
          checks,
          clock: systemClock,
          random: Math.random,
        });
        const order = await orderOf(2, { k: 2 });
        const { message } = messageOf(order, trust);
        const body = (binding: Uint8Array): Promise<Uint8Array> =>
          signRequest(requestOf(order, binding), order.identity, trust.externalAad);
        const signed = { message, digest: coseStatementDigest(message) };
        const invalid = await patiently(() => {
          const signal = AbortSignal.timeout(60_000);
          return askPartial(asked, member, { path: CA_PATH.issue, body, signed, signal }, checks);
        });
        expect(blstBls.verify(member.blsKey, message, invalid)).to.equal(false);
        asked.close();

        const client = createClient({
          endpoint: parseEndpoint(member.endpoint),
          trust: { kind: "pin", pin: member.tlsPin },
        });
        const { partial, evidence } = await askOne(member, order, trust);
        const { serverKey } = await patiently(() => client.request({ method: "GET", path: PATH.status }));
        client.close();
        const statement = evidenceDigest(evidenceDomain(trust), coseStatementDigest(message), partial);
        expect(verifyEvidence(serverKey as Uint8Array, statement, evidence, checks.device)).to.equal(true);
        expect(blstBls.verify(member.blsKey, message, partial)).to.equal(false);
      } finally {
        await store.close();
      }
    } finally {
      await liar.kill();
      await putBack();
      await liar.start();
      await liar.inOffice();
    }
  });

  it("f members that have a device's channel keys cannot enrol it: it has to sign with its own key", async () => {
    const { members, trust } = await mesh.clients();
    const sealer = await openSealer(`${mesh.folder}/registrar-seal.json`, PASSPHRASE, LIGHT_KDF);
    const provisioning = await provisioningOf(fleet, 6);
    const { index, meshId } = provisioning;
    const conspirator = softwareIdentity(generateDeviceKey(KEY_TYPE.ed25519));
    const refusals: string[] = [];
    for (const member of members) {
      const account = `0x${Buffer.from(member.account).toString("hex")}`;
      const key = (await channelKeys(fleet.batch, sealer, account)).get(6) as Uint8Array;
      // The conspirator has no channel key for its peers. It has one for its own server, and signs any content with its
      // share.
      const client = createClient({
        endpoint: parseEndpoint(member.endpoint),
        trust: { kind: "psk", identity: preSharedKeyIdentity(meshId, index), key },
      });
      const order: Order = { provisioning, identity: conspirator, notBefore: now() };
      const body = async (binding: Uint8Array): Promise<Uint8Array> => {
        // It can prove its own key, so that only the device's signature is missing.
        const keyProof = await conspirator.sign(certifiedKeyProof(meshId, index, conspirator.key));
        const request = { ...requestOf(order, binding), joinMethod: JOIN_METHOD.preSharedKey, keyProof };
        return signRequest(request, conspirator, trust.externalAad);
      };
      refusals.push(await codeOf(patiently(() => client.request({ method: "POST", path: CA_PATH.issue, body }))));
      client.close();
    }
    sealer.wipe();
    // Only the manifest key can sign a valid request, and no channel key reveals it.
    expect(refusals).to.deep.equal(members.map(() => "bad-signature"));
  });

  it("t-1 parts do not form a signature, t parts do", async () => {
    const { members, trust, quorum } = await mesh.clients();
    await device(3);
    const order = await orderOf(3);
    const { message, payload } = messageOf(order, trust);
    const parts = await Promise.all(members.map((member) => askOne(member, order, trust)));
    const certificate = (count: number): Uint8Array => {
      const partials = parts.slice(0, count).map(({ seat, partial }) => ({ seat, signature: partial }));
      return encodeCertificate(COSE_ALG.bls, payload, combinePartials(partials));
    };
    expect(() => verifyCertificate(certificate(quorum.t - 1), trust, now(), checks)).to.throw(/not signed by/);
    expect(verifyCertificate(certificate(quorum.t), trust, now(), checks).index).to.equal(order.provisioning.index);
    expect(message[0]).to.equal(0x84);
  });

  it("a fleet's quota is exact: f colluding members that sign everything cannot issue one more certificate", async () => {
    const { members, trust, quorum } = await mesh.clients();
    await device(4);
    await stayInPeriod(10);
    const order = await orderOf(4);
    for (let k = 0; k < 3; k++) await Promise.all(members.map((member) => askOne(member, { ...order, k }, trust)));
    const honest = members.slice(quorum.f);
    for (const member of honest) {
      expect(await codeOf(askOne(member, { ...order, k: 3 }, trust))).to.equal("quota-exceeded");
    }
    // Another certificate for a used serial requires t members, each of which has recorded the first one.
    const twice = await Promise.all(
      honest.map((member) => codeOf(askOne(member, { ...order, notBefore: order.notBefore + 1 }, trust))),
    );
    expect(twice).to.deep.equal(honest.map(() => "serial-taken"));
    expect(quorum.f).to.be.lessThan(quorum.t);
  });

  it("two concurrent certificates with one serial never both get t members", async () => {
    const { members, trust, quorum } = await mesh.clients();
    await device(5);
    await stayInPeriod(10);
    const first = await orderOf(5);
    const second = { ...first, notBefore: first.notBefore + 1 };
    const asked = members.flatMap((member, i) =>
      (i % 2 === 0 ? [first, second] : [second, first]).map((order) => ({ member, order })),
    );
    const answers = await Promise.all(
      asked.map(async ({ member, order }) => ({ order, code: await codeOf(askOne(member, order, trust)) })),
    );
    const signed = [first, second].map(
      (order) => answers.filter((one) => one.order === order && one.code === "done").length,
    );
    expect((signed[0] ?? 0) + (signed[1] ?? 0)).to.equal(members.length);
    expect(Math.min(...signed)).to.be.lessThan(quorum.t);
  });

  /** Damages both shares of a validator on its disk. Returns a function that restores them. */
  async function spoilShares({ place }: ValidatorProcess): Promise<() => Promise<void>> {
    const sealer = await openSealer(join(place.folder, "kdf.json"), PASSPHRASE);
    const id = await mesh.ledger.contracts.ceremony.current();
    const path = join(place.folder, "ceremonies", `${id}.sealed`);
    const good = await sealer.read(path, `ceremony ${id}`);
    const state = decodeState(good);
    for (const share of Object.values(state.held?.shares ?? {})) share[31] = (share[31] ?? 0) ^ 1;
    await sealer.write(path, `ceremony ${id}`, encodeState(state));
    return async () => {
      await sealer.write(path, `ceremony ${id}`, good);
      sealer.wipe();
    };
  }
});
