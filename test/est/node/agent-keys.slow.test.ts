/** What a member can do with a device's TLS handshake in a tightened fleet. */
import { readFile, writeFile } from "node:fs/promises";
import { join } from "node:path";

import { expect } from "chai";

import { shiftedClock } from "../../../scripts/tooling/test-clock.mjs";
import type { DeviceKey } from "../../../src/base/encoding/cose-key.js";
import { pem } from "../../../src/base/encoding/pem.js";
import { decodeX509Certificate } from "../../../src/base/encoding/x509/x509.js";
import { generateTlsKey, tlsIdentity } from "../../../src/base/net/tls-identity.js";
import { KEY_TYPE } from "../../../src/base/statements/cose.js";
import { generateDeviceKey, softwareIdentity } from "../../../src/ca/client/provisioning/identity.js";
import { certificateSerial } from "../../../src/ca/core/certificate.js";
import { CA_PATH } from "../../../src/ca/core/paths.js";
import { makeCertificateRequest, renewalAttribute, renewedKeyProof } from "../../../src/ca/core/x509/csr-proofs.js";
import {
  decodeDeviceCertificate,
  deviceCertificateToSign,
  memberCertificateToSign,
} from "../../../src/ca/core/x509/x509-leaf.js";
import { neededAuthority } from "../../../src/ca/node/issuing/authority.js";
import { prepareClaim } from "../../../src/ca/node/issuing/pipeline.js";
import { entryOfFacts } from "../../../src/ca/node/record/certificate-log.js";
import { withoutDiskSynchronisation } from "../../savings.js";
import { removeScratchFolders, scratchFolder } from "../../base/runtime/scratch.js";
import { certificateFields, ed25519Holder, memberFields, meshId } from "../../ca/core/fixtures.js";
import { certified } from "../../ca/node/four-members.js";
import { codeOf, errorOf } from "../../errors.js";
import { withShiftedClock } from "../../shifted-clock.js";
import { run, withTool } from "../../tools.js";
import { divertedHandshake } from "../diverted-connection.js";
import { DAY, EstCommittee } from "./est-committee.js";
import { BASE, SCOPE, factoryMessage } from "./est-world.js";
import { tightenAt } from "./tightening.js";

async function newKey() {
  const privateKey = generateDeviceKey(KEY_TYPE.ed25519);
  const { key, sign } = softwareIdentity(privateKey);
  return { privateKey, key, sign, csr: await makeCertificateRequest({ commonName: "x", key }, sign) };
}
const [device, other] = [await newKey(), await newKey()];

describe("a TLS handshake in a tightened fleet", () => {
  let mesh: EstCommittee;
  withoutDiskSynchronisation();
  const ca = () => neededAuthority(mesh.world.signingStatus.projection, 1);
  const tighten = () =>
    tightenAt(
      mesh.world,
      mesh.seats.map(({ est }) => est),
    );
  const renew = (certificate: Uint8Array, csr: Uint8Array) =>
    mesh.post(csr, { shown: [certificate, device.privateKey], seat: 4 });
  const replaceKey = (certificate: Uint8Array) => codeOf(renew(certificate, other.csr));

  beforeEach(async () => {
    mesh = await EstCommittee.found([ed25519Holder()], DAY);
    await tighten();
  });
  afterEach(() => mesh.close());
  after(removeScratchFolders);

  /** Returns the device's certificate, which these seats have recorded. Two are the honest part of a quorum. */
  async function issued(way: "own" | "est", seats = [1, 2]): Promise<Uint8Array> {
    const { now, issuing } = mesh.world;
    const serial = { index: BASE, period: Math.floor(now / DAY), k: 0 };
    const own = { index: BASE, scope: SCOPE, key: device.key, serial: certificateSerial({ meshId, ...serial }) };
    const fields = certificateFields({ ...own, notBefore: now, expires: now + DAY });
    const x509 = deviceCertificateToSign(fields, [], ca().authority);
    for (const seat of seats) {
      const claim = await prepareClaim(
        { ...issuing, issued: mesh.at(seat).issued },
        { serial, x509, facts: { ...fields, way } },
      );
      await claim();
    }
    return certified(mesh.world, x509);
  }

  it("replaces no agent's key, also after a renewal of that key by EST and a change of all members", async () => {
    const certificate = await issued("own");
    expect(await replaceKey(certificate)).to.equal("wrong-key");
    const renewed = await renew(certificate, device.csr);
    await mesh.replaceMembers();
    await mesh.setDay(0);
    await tighten();
    for (const shown of [certificate, renewed]) expect(await replaceKey(shown)).to.equal("wrong-key");
  });

  it("replaces no agent's key after a handover at which more members report its certificate as issued by EST", async () => {
    const certificate = await issued("own");
    const asEst = entryOfFacts(BASE, { ...decodeDeviceCertificate(certificate), way: "est" });
    for (const seat of mesh.seats) await seat.issued.certificates.store([asEst]);
    await mesh.replaceMembers();
    await mesh.setDay(0);
    await tighten();
    expect(await replaceKey(certificate)).to.equal("wrong-key");
  });

  it("replaces an agent's key if the fleet is not tightened", async () => {
    await mesh.replaceMembers();
    await mesh.setDay(0);
    expect(await replaceKey(await issued("own"))).to.equal("done");
  });

  it("accepts a new key that the agent's key has signed", async () => {
    const certificate = await issued("own");
    const proof = renewedKeyProof(meshId, BASE, decodeDeviceCertificate(certificate).serial, other.key);
    const attributes = [renewalAttribute(await device.sign(proof))];
    await renew(certificate, await makeCertificateRequest({ commonName: "x", key: other.key, attributes }, other.sign));
  });

  it("replaces an EST client's key, also with signers that have not signed its certificate", async () => {
    expect(await replaceKey(await issued("est"))).to.equal("done");
  });

  it("replaces an EST client's key although one member refuses, and poses as an earlier version", async () => {
    Object.assign(mesh.at(3).signing, { topics: {}, routes: [] });
    expect(await replaceKey(await issued("est"))).to.equal("done");
  });

  it("lets an EST client try again while the signers of its certificate do not show their records", async () => {
    mesh.at(1).signing.loses = CA_PATH.records;
    expect((await errorOf(renew(await issued("est"), other.csr))).message).to.match(/^503/);
  });

  it("does not leave the refusal of an agent's handshake to a member that ignores the rule", async () => {
    const certificate = await issued("own");
    const asEst = entryOfFacts(BASE, { ...decodeDeviceCertificate(certificate), way: "est" });
    // Seat 2 lacks the rule. Seat 4 is dishonest, and has had it sign the same certificate by EST.
    for (const { est, issued } of [mesh.at(2), mesh.at(4)]) {
      est.tightened.has = () => false;
      await issued.certificates.store([asEst]);
    }
    expect(await replaceKey(certificate)).to.equal("wrong-key");
  });

  it("replaces no key until the device's certificates are handed over", async () => {
    const certificate = await issued("est", [1, 2, 3, 4]);
    Object.assign(mesh.world.coverage, { recordReaches: BASE, recordGaps: [[0, Infinity]] });
    const { code, message } = await errorOf(renew(certificate, other.csr));
    expect([code, message.slice(0, 3)]).to.deep.equal(["counters-pending", "503"]);
    mesh.world.coverage.recordReaches++;
    expect(await replaceKey(certificate)).to.equal("done");
  });

  it("replaces no key by a certificate that a handover has lost, but by its successor", async () => {
    const certificate = await issued("own", [1]);
    await mesh.replaceMembers();
    await mesh.setDay(0.75);
    await tighten();
    expect(await replaceKey(certificate)).to.equal("wrong-key");
    expect(await replaceKey(await renew(certificate, device.csr))).to.equal("done");
  });

  it("enrols another key by a factory certificate only for a device without the agent", async () => {
    const { certificate, key } = await tlsIdentity(await generateTlsKey());
    const page = factoryMessage([decodeX509Certificate(certificate, "factory").key]);
    for (const { est } of mesh.seats) await est.factory.pages.take(page);
    const enrol = async () => codeOf(mesh.post((await newKey()).csr, { shown: [certificate, key] }));
    mesh.world.coverage.recordReaches = BASE;
    expect(await enrol()).to.equal("counters-pending");
    mesh.world.coverage.recordReaches++;
    expect(await enrol()).to.equal("done");
    await mesh.setDay(1);
    await issued("own");
    expect(await enrol()).to.equal("wrong-key");
  });

  withShiftedClock("of a client that has meant to reach another server", () => {
    let folder: string;
    const file = (name: string): string => join(folder, name);
    before(async () => {
      folder = await scratchFolder();
    });

    function atMeshTime(...command: string[]) {
      const clock = Object.entries(shiftedClock(mesh.world.now + 1 - Date.now() / 1_000));
      return run("env", [...clock.map((pair) => pair.join("=")), ...command]);
    }

    /** Lets a member answer a connection of the device, and forward its handshake with another key. */
    async function expectNoTakeover(connect: (port: number) => Promise<void>): Promise<void> {
      const [{ now, identity }, certificate] = [mesh.world, await issued("own")];
      const signed = async (tbs: Uint8Array) => pem("CERTIFICATE", await certified(mesh.world, tbs));
      await writeFile(file("ca.crt"), await signed(ca().toSign));
      await writeFile(file("tls.crt"), pem("CERTIFICATE", certificate));
      await writeFile(file("tls.key"), device.privateKey.export({ format: "pem", type: "pkcs8" }));
      const key = decodeX509Certificate(identity.certificate, "identity").key as DeviceKey;
      const member = memberFields({ key, notBefore: now, expires: now + DAY });
      const shown = await signed(memberCertificateToSign(member, ca().authority));
      const handshake = await divertedHandshake(identity.key, shown, connect);
      const { message } = await errorOf(mesh.enrol(4, other.csr, { certificate, handshake }));
      expect(message).to.include("runs the agent in a tightened fleet");
    }

    withTool("curl", "diverted connections", () => {
      it("certifies no other key for an agent's device after a diverted connection of curl", () =>
        expectNoTakeover(async (port) => {
          const files = ["--cacert", file("ca.crt"), "--cert", file("tls.crt"), "--key", file("tls.key")];
          const target = ["--noproxy", "*", "--connect-to", "::127.0.0.1:", `https://server.test:${port}`];
          expect((await atMeshTime("curl", "-sS", ...files, ...target)).stderr).to.include("server.test");
        }));

      withTool("nginx", "a diverted connection of nginx", () => {
        it("certifies no other key for an agent's device after a diverted connection of nginx", () =>
          expectNoTakeover(async (port) => {
            const temporary = ["client_body", "proxy", "fastcgi", "uwsgi", "scgi"].map(
              (one) => `${one}_temp_path tmp;`,
            );
            await writeFile(
              file("nginx.conf"),
              `master_process off; pid nginx.pid; error_log error.log; events {}
               http { access_log off; ${temporary.join(" ")} server { listen unix:${file("socket")}; location / {
                 proxy_pass https://127.0.0.1:${port}; proxy_ssl_name server.test; proxy_ssl_protocols TLSv1.3;
                 proxy_ssl_verify on; proxy_ssl_trusted_certificate ca.crt;
                 proxy_ssl_certificate tls.crt; proxy_ssl_certificate_key tls.key; } } }`,
            );
            const { code, stderr } = await atMeshTime("nginx", "-p", folder, "-c", "nginx.conf", "-e", "error.log");
            expect(code, stderr).to.equal(0);
            await run("curl", ["-s", "--noproxy", "*", "--unix-socket", file("socket"), "http://localhost/"]);
            process.kill(Number.parseInt(await readFile(file("nginx.pid"), "utf8")));
          }));
      });
    });
  });
});
