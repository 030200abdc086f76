/**
 * Scenario: connections, validators and the ledger become unavailable during operation, and an endpoint of the ledger
 * returns false data.
 */
import { readFile, readdir, rm } from "node:fs/promises";
import { join } from "node:path";

import { expect } from "chai";

import { createAgent } from "../../src/device/agent.js";
import { openSealedKeystore } from "../../src/ca/client/provisioning/keystore.js";
import { tlsTransport } from "../../src/device/open.js";
import { openDeviceStore } from "../../src/device/store.js";
import type { Transport } from "../../src/device/mesh/transport.js";
import { withSender } from "../../src/committee/client/ledger.js";
import { approveRepair } from "../../src/committee/node/office/repair-approvals.js";
import { holdDevices } from "../../src/fleet/revocation.js";
import { CA_PATH } from "../../src/ca/core/paths.js";
import { splitList } from "../../src/ca/core/x509/list-changes.js";
import { blstBls } from "../../src/base/runtime/blst.js";
import { SwarmkeepError } from "../../src/base/runtime/errors.js";
import { COSE_ALG, KEY_TYPE } from "../../src/base/statements/cose.js";
import { type Lie, Proxy } from "../ledger/support/proxy.js";
import {
  type Device,
  type Fleet,
  OfflineVerifier,
  askOne,
  checks,
  makeFleet,
  messageOf,
  openFrom,
  provisioningOf,
  untilRead,
  stayInPeriod,
} from "./devices.js";
import { type ScenarioMesh, sharedMesh, tellLogsOnFailure } from "./harness.js";
import { PASSPHRASE, eventually } from "./waiting.js";
import { codeOf } from "../errors.js";
import { createClient } from "../../src/base/net/client.js";
import { decodeBundle } from "../../src/ca/core/bundle.js";

describe("a swarm with outages", () => {
  let mesh: ScenarioMesh;
  let fleet: Fleet;
  const open: Device[] = [];
  tellLogsOnFailure(() => mesh);

  before(async () => {
    mesh = await sharedMesh();
    fleet = await makeFleet(mesh, [{ join: "identity-key", keyType: KEY_TYPE.ed25519, count: 6 }]);
  });
  after(() => Promise.all(open.map(({ agent }) => agent.close())));

  async function device(position: number): Promise<Device> {
    const opened = await openFrom(fleet, position);
    open.push(opened);
    return opened;
  }

  /** Omits revocations from logs and receipts. */
  const withoutRevocations: Lie = ({ method }, result) => {
    const revocations = mesh.ledger.addresses.revocations.toLowerCase();
    const kept = (logs: unknown) =>
      (logs as { address: string }[]).filter(({ address }) => address.toLowerCase() !== revocations);
    if (method === "eth_getLogs") return kept(result);
    if (method !== "eth_getBlockReceipts") return result;
    return (result as { logs: unknown }[]).map((receipt) => ({ ...receipt, logs: kept(receipt.logs) }));
  };

  it("a device that loses its network between two parts requests the same certificate again", async () => {
    const first = await device(0);
    await first.agent.refreshBundle();
    await first.agent.close();
    open.pop();

    // Two responses arrive before the network fails.
    let left = 2;
    const gone = new SwarmkeepError("the network is gone", { kind: "network", code: "gone", advice: "Wait." });
    const failing: Transport = (endpoint, trust) => {
      const client = tlsTransport(endpoint, trust);
      return {
        async request(request) {
          if (left <= 0) throw gone;
          const answer = await client.request(request);
          if (request.path.startsWith(CA_PATH.issue) && left-- <= 0) throw gone;
          return answer;
        },
        close: () => client.close(),
      };
    };
    const store = await openDeviceStore(first.path);
    const keystore = await openSealedKeystore(store.folder, PASSPHRASE);
    const cutOff = await createAgent({ store, keystore, transport: failing, checks });
    expect(await codeOf(cutOff.enrol({ attempts: 1 }))).to.equal("too-few-validators");
    const asked = await store.pendingRequest();
    await cutOff.close();

    const again = await openDeviceStore(first.path);
    const restored = await createAgent({
      store: again,
      keystore: await openSealedKeystore(again.folder, PASSPHRASE),
      transport: tlsTransport,
      checks,
    });
    const certificate = await restored.enrol();
    expect(certificate).to.include({ notBefore: asked?.notBefore, expires: asked?.expires });
    expect(asked?.k).to.equal(0);
    await restored.close();
  });

  it("ledger outage: certificates continue; it returns with its state, and new devices are read from it", async () => {
    const { agent } = await device(1);
    await agent.enrol();
    const port = await mesh.stopNode();
    try {
      expect((await agent.renew()).index).to.equal(agent.provisioning.index);

      // A validator that starts meanwhile serves what it has.
      const validator = mesh.validator(2);
      const served = async (path: string): Promise<Buffer> => {
        const endpoint = { host: "127.0.0.1", port: validator.place.port };
        const client = createClient({ endpoint, trust: { kind: "unverified" } });
        return Buffer.from((await client.request({ method: "GET", path }).finally(() => client.close())).body);
      };
      const stored = (name: string): Promise<Buffer> => readFile(join(validator.place.folder, name));
      await validator.kill();
      await validator.start();
      expect(decodeBundle(await served(CA_PATH.bundle)).crossCertificates).not.to.have.length(0);
      // It may still be fetching the last lists.
      await eventually("it serves its head", async () => {
        expect(await served(CA_PATH.drlHead)).to.deep.equal(await stored("head.cbor"));
        return true;
      });
      const earlier = splitList(await stored("crl.der"));
      expect(splitList(await served(CA_PATH.crl)).issued).to.be.at.least(earlier.issued);
      const health = await validator.health();
      expect(health).to.nested.include({ ok: false, "endpoints[0].state": "unreachable" });
      expect(health.silence).to.include("waiting for the ledger");
    } finally {
      await mesh.startNode(port);
    }
    const finalised = async (): Promise<number> => (await mesh.validator(1).health()).finalisedBlock ?? 0;
    const before = await finalised();
    await eventually("the validators follow the ledger again", async () =>
      (await finalised()) > before + 1 ? true : undefined,
    );
    await Promise.all(mesh.validators.map((validator) => validator.inOffice()));
    const next = await makeFleet(mesh, [{ join: "identity-key", keyType: KEY_TYPE.p256, count: 1 }]);
    const joined = await openFrom(next, 0);
    open.push(joined);
    await joined.agent.enrol();
    await mesh.untilNewHead(mesh.validator(1));
  });

  it("power failure: all validators are killed at once, and return with their shares and records", async () => {
    const { agent, keystore } = await device(2);
    await stayInPeriod(120);
    const certificate = await agent.enrol();
    const before = await Promise.all(mesh.validators.map((validator) => validator.health()));
    await Promise.all(mesh.validators.map((validator) => validator.kill()));
    expect(await codeOf(agent.renew({ attempts: 1 }))).to.equal("too-few-validators");
    await mesh.startAll();
    const after = await Promise.all(mesh.validators.map((validator) => validator.inOffice()));
    expect(after.map(({ seat, groupKey }) => ({ seat, groupKey }))).to.deep.equal(
      before.map(({ seat, groupKey }) => ({ seat, groupKey })),
    );

    const { members, trust, quorum } = await mesh.clients();
    const provisioning = await provisioningOf(fleet, 2);
    // Members refuse a start more than a minute ago, and the restart may have taken longer.
    const notBefore = Math.max(certificate.notBefore + 1, Math.floor(Date.now() / 1_000) - 10);
    const order = { provisioning, identity: keystore.identity, notBefore };
    const codes = await Promise.all(members.map((member) => codeOf(askOne(member, order, trust))));
    expect(codes.filter((code) => code === "serial-taken").length).to.be.at.least(quorum.t);
    await agent.renew({ algorithm: COSE_ALG.eddsa });
    await mesh.untilNewHead(mesh.validator(1));
    const verifier = new OfflineVerifier(trust);
    expect(await verifier.judge((challenge) => agent.prove(challenge))).to.include({ accepted: true });
  });

  it("a member that lost its share gets it from the others after their approval, and continues to sign", async () => {
    const validator = mesh.validator(2);
    const before = await validator.inOffice();
    await validator.kill();
    const folder = join(validator.place.folder, "ceremonies");
    const files = (await readdir(folder)).filter((name) => name.endsWith(".sealed"));
    expect(files).not.to.deep.equal([]);
    for (const name of files) await rm(join(folder, name));
    await validator.start();
    const account = await eventually("it asks for an approval", async () => {
      const { reason } = await validator.health();
      return /--restored (0x\w+)/.exec(reason ?? "")?.[1];
    });
    const { groupKeys, registry } = mesh.ledger.contracts;
    const [epoch, { endpoint }] = [Number(await groupKeys.epoch()), await registry.validator(account)];
    const approval = { account, endpoint, epoch, expiry: Math.floor(Date.now() / 1_000) + 3_600 };
    for (const { place } of mesh.validators) await approveRepair(place.folder, approval);
    const after = await validator.inOffice();
    expect(after).to.include({ seat: before.seat, groupKey: before.groupKey });
    expect(await readFile(validator.logFile, "utf8")).to.include("the share was repaired");

    const { agent, keystore } = await device(5);
    const certificate = await agent.enrol();
    const { trust } = await mesh.clients();
    const member = await mesh.memberOf(validator);
    const provisioning = await provisioningOf(fleet, 5);
    const order = { provisioning, identity: keystore.identity, notBefore: certificate.notBefore };
    const { partial } = await askOne(member, order, trust);
    const { message } = messageOf(order, trust);
    expect(blstBls.verify(member.blsKey, message, partial), "its part is one by its share").to.equal(true);
    await validator.restart();
  });

  it("a validator whose only node hides a revocation stops signing, with a message, until it has read it", async () => {
    const { agent, keystore } = await device(3);
    const certificate = await agent.enrol();
    const proxy = await new Proxy(mesh.node.url).start();
    const validator = mesh.validator(7);
    try {
      await validator.restart({ meshFile: await mesh.meshFileWith([proxy.url]) });
      proxy.lie = withoutRevocations;
      const { index } = agent.provisioning;
      const { blockNumber } = await withSender(mesh.ledger.endpoint, mesh.registrar.privateKey, (sender) =>
        holdDevices(mesh.ledger, sender, "hold", [index]),
      );
      const silent = await eventually("the validator is silent", async () => {
        const health = await validator.health();
        return health.ok ? undefined : health;
      });
      expect(silent.silence).to.match(/does not return the receipts/);
      const { trust } = await mesh.clients();
      const member = await mesh.memberOf(validator);
      const provisioning = await provisioningOf(fleet, 3);
      const order = { provisioning, identity: keystore.identity, notBefore: certificate.notBefore };
      expect(await codeOf(askOne(member, order, trust))).to.equal("ledger-away");

      proxy.lie = (_call, result) => result;
      await validator.inOffice();
      await untilRead(mesh, blockNumber);
      expect(await codeOf(askOne(member, order, trust))).to.equal("revoked");

      // A block whose hash does not match is a permanent fault, so the process exits with the reason.
      const { ended } = validator;
      proxy.lie = ({ method }, result) =>
        method === "eth_getBlockByNumber" && result !== null ? { ...(result as object), extraData: "0x11" } : result;
      expect(await ended).to.be.greaterThan(0);
      expect(await validator.lastLines()).to.match(/has stopped signing permanently/);
    } finally {
      await proxy.stop();
      await validator.restart();
    }
  });

  it("a validator reads a revocation that one of its endpoints hides, and reports that endpoint", async () => {
    const { agent, keystore } = await device(4);
    const certificate = await agent.enrol();
    const [proxy, honest] = [await new Proxy(mesh.node.url).start(), await new Proxy(mesh.node.url).start()];
    const validator = mesh.validator(6);
    try {
      await validator.restart({ meshFile: await mesh.meshFileWith([proxy.url, mesh.node.url, honest.url]) });
      proxy.lie = withoutRevocations;
      const { index } = agent.provisioning;
      const { blockNumber } = await withSender(mesh.ledger.endpoint, mesh.registrar.privateKey, (sender) =>
        holdDevices(mesh.ledger, sender, "hold", [index]),
      );
      await untilRead(mesh, blockNumber);
      const { trust } = await mesh.clients();
      const member = await mesh.memberOf(validator);
      const provisioning = await provisioningOf(fleet, 4);
      const order = { provisioning, identity: keystore.identity, notBefore: certificate.notBefore };
      expect(await codeOf(askOne(member, order, trust))).to.equal("revoked");
      await proxy.stop();
      await mesh.untilNewHead(validator);
      expect(await validator.health()).to.nested.include({ ok: true, "endpoints[1].state": "ok" });
      expect(await readFile(validator.logFile, "utf8")).to.include(`the ledger endpoint ${proxy.url} is`);
    } finally {
      await proxy.stop();
      await honest.stop();
      await validator.restart();
    }
  });
});
