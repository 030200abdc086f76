/** Authentication of a device in TLS: by its certificate if it has one, otherwise by its identity key. */
import { randomBytes } from "node:crypto";

import { expect } from "chai";

import type { CommitteeMember } from "../../../src/ca/core/committee-list.js";
import { tooManyRequests } from "../../../src/base/net/server-errors.js";
import { decodeDeviceCertificate } from "../../../src/ca/core/x509/x509-leaf.js";
import { tlsTransport } from "../../../src/device/open.js";
import { PATH } from "../../../src/committee/core/api.js";
import { CA_PATH } from "../../../src/ca/core/paths.js";
import type { GatherError } from "../../../src/committee/core/gather.js";
import { preSharedKeyIdentity } from "../../../src/ca/core/pre-shared-key.js";
import { KEY_TYPE, REVOCATION_REASON } from "../../../src/base/statements/cose.js";
import { meshId } from "../../ca/core/fixtures.js";
import { removeScratchFolders } from "../../base/runtime/scratch.js";
import {
  type TestDevice,
  type TestDeviceOptions,
  expectFailure,
  makeDevice,
  openTestDevice,
} from "../device-fixture.js";
import type { Call } from "../mesh-fixture.js";
import { type TlsMesh, startTlsMesh } from "../tls-mesh.js";
import { deviceRevoked } from "../../../src/base/statements/errors.js";
import { deviceOnHold } from "../../../src/ca/core/issuance-rules.js";

describe("a device's channel to validators", () => {
  let tls: TlsMesh;
  let device: TestDevice;
  const calls: Call[] = [];

  beforeEach(async () => {
    tls = await startTlsMesh(4);
    for (const validator of tls.mesh.validators) validator.onCall = (call) => calls.push(call);
  });
  afterEach(async () => {
    await device.agent.close();
    await tls.close();
  });
  after(removeScratchFolders);

  /** Creates a device that uses real TLS. */
  async function born(options: TestDeviceOptions = {}): Promise<void> {
    const made = await makeDevice(tls.mesh, options);
    await made.agent.close();
    device = await openTestDevice(tls.mesh, made.path, tlsTransport);
    await device.agent.adoptBundle(tls.mesh.bundle);
  }

  /**
   * Returns what the device presented at each path during `work`: the serial number of a certificate, `psk`, or
   * nothing.
   */
  async function shown(work: () => Promise<unknown>): Promise<Map<string, Set<string>>> {
    calls.length = 0;
    await work();
    const found = new Map<string, Set<string>>();
    for (const { path, certificate, pskIdentity } of calls) {
      const serial = certificate && Buffer.from(decodeDeviceCertificate(certificate).serial).toString("hex");
      const what = serial ?? (pskIdentity === undefined ? "nothing" : "psk");
      found.set(path, (found.get(path) ?? new Set()).add(what));
    }
    return found;
  }

  const serial = async (): Promise<string> =>
    Buffer.from((await device.agent.certificate())?.serial ?? []).toString("hex");

  it("uses no certificate to join, then its certificate to renew and to revoke itself, and the new one from then on", async () => {
    await born();
    const joined = await shown(() => device.agent.enrol());
    expect([...(joined.get(CA_PATH.issue) ?? [])]).to.deep.equal(["nothing"]);
    const first = await serial();
    // Without commitments in advance there is a second round.
    for (const validator of tls.mesh.validators) validator.forget();
    const renewed = await shown(() => device.agent.renew({ newKey: KEY_TYPE.p256 }));
    expect([...(renewed.get(CA_PATH.issue) ?? [])]).to.deep.equal([first]);
    expect([...(renewed.get(PATH.frostSign) ?? [])]).to.deep.equal([first]);
    const second = await serial();
    const again = await shown(() => device.agent.renew());
    expect([...(again.get(CA_PATH.issue) ?? [])]).to.deep.equal([second]);
    const third = await serial();
    const revoked = await shown(() => device.agent.revoke(REVOCATION_REASON.keyCompromise));
    expect([...(revoked.get(CA_PATH.revoke) ?? [])]).to.deep.equal([third]);
    expect(new Set([first, second, third]).size).to.equal(3);
  });

  for (const refusal of [deviceRevoked(257), deviceOnHold(257, undefined)]) {
    it(`revokes itself without its certificate if validators refuse that with ${refusal.code}`, async () => {
      await born();
      await device.agent.enrol();
      for (const validator of tls.mesh.validators) {
        validator.onCall = (call) => {
          if (call.certificate !== undefined) throw refusal;
        };
      }
      await device.agent.revoke(REVOCATION_REASON.keyCompromise);
      expect(tls.mesh.revoked.has(257)).to.equal(true);
    });
  }

  it("is anonymous for public data", async () => {
    await born();
    await device.agent.enrol();
    const asked = await shown(async () => {
      await device.agent.crl();
      await device.agent.head();
      await device.agent.drlProof();
    });
    expect([...asked.values()].map((what) => [...what])).to.deep.equal([["nothing"], ["nothing"], ["nothing"]]);
  });

  it("shows its certificate for public data if its address is over a limit", async () => {
    await born();
    await device.agent.enrol();
    for (const validator of tls.mesh.validators) {
      validator.onCall = (call) => {
        if (call.certificate === undefined) throw tooManyRequests(1, undefined, "requestsPerAddress");
        calls.push(call);
      };
    }
    expect([...((await shown(() => device.agent.crl())).get(CA_PATH.crl) ?? [])]).to.deep.equal([await serial()]);
  });

  it("is secured by the pre-shared key for the first join, and by the certificate afterwards", async () => {
    const preSharedKey = new Uint8Array(randomBytes(32));
    tls.mesh.sharePreSharedKey(preSharedKeyIdentity(meshId, 257), preSharedKey);
    await born({ secret: { kind: "pre-shared-key", preSharedKey } });
    const joined = await shown(() => device.agent.enrol());
    expect([...(joined.get(CA_PATH.issue) ?? [])]).to.deep.equal(["psk"]);
    const first = await serial();
    expect([...((await shown(() => device.agent.renew())).get(CA_PATH.issue) ?? [])]).to.deep.equal([first]);
    expect([...((await shown(() => device.agent.enrol())).get(CA_PATH.issue) ?? [])], "again").to.deep.equal(["psk"]);
  });

  it("accepts a self-issued certificate until it has seen the swarm's for that validator, also after a restart", async () => {
    const refused = async (): Promise<string[]> => {
      const { cause } = await expectFailure(device.agent.renew({ attempts: 1 }), "too-few-validators");
      return (cause as GatherError<CommitteeMember>).failures.map(({ error }) => (error as { code: string }).code);
    };
    await born();
    await device.agent.enrol();
    tls.certify([1, 2, 3, 4]);
    await device.agent.renew();
    tls.certify([3, 4]);
    expect(await refused()).to.deep.equal(["not-certified", "not-certified"]);
    await device.agent.close();
    device = await openTestDevice(tls.mesh, device.path, tlsTransport);
    expect(await refused()).to.deep.equal(["not-certified", "not-certified"]);
    tls.certify([1, 2, 3, 4]);
    await device.agent.renew();
  });

  it("finds members of a newer list if those that it knows are gone", async () => {
    const { endpoint } = tls.mesh.validator(1);
    await tls.mesh.publishBundle(() => "127.0.0.1:1");
    await born({ changes: { validators: [endpoint] } });
    await expectFailure(device.agent.head(), "too-few-validators");
    await tls.mesh.publishBundle();
    expect((await device.agent.head()).head.number).to.equal(tls.mesh.headNumber);
  });

  it("works as before for a device without an X.509 certificate, or with a damaged one", async () => {
    await born();
    tls.mesh.offersX509 = false;
    await device.agent.enrol();
    const bare = await shown(() => device.agent.renew());
    expect([...(bare.get(CA_PATH.issue) ?? [])]).to.deep.equal(["nothing"]);
    tls.mesh.offersX509 = true;
    await device.agent.renew();
    await device.store.savePemFile("certificate", "-----BEGIN CERTIFICATE-----\nAAAA\n-----END CERTIFICATE-----\n");
    const damaged = await shown(() => device.agent.renew());
    expect([...(damaged.get(CA_PATH.issue) ?? [])]).to.deep.equal(["nothing"]);
  });
});
