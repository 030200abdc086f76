/** Own names in the certificates of both issuers, with OpenSSL, GnuTLS and Go as judges. */
import { once } from "node:events";
import { writeFileSync } from "node:fs";
import { createServer } from "node:https";
import type { AddressInfo } from "node:net";
import { join } from "node:path";

import { expect } from "chai";

import { pem } from "../../../../src/base/encoding/pem.js";
import { decodeX509Certificate } from "../../../../src/base/encoding/x509/x509.js";
import { MAXIMUM_NAME_SPACES, readOwnNames } from "../../../../src/base/encoding/x509/x509-own-names.js";
import { createCrossCertificate } from "../../../../src/base/encoding/x509/x509-root.js";
import { isPermittedBy } from "../../../../src/base/encoding/x509/x509-root-use.js";
import { KEY_TYPE } from "../../../../src/base/statements/cose.js";
import { generateDeviceKey, softwareIdentity } from "../../../../src/ca/client/provisioning/identity.js";
import { serverCertificateToSign } from "../../../../src/ca/core/x509/server-certificate.js";
import { createIssuerCertificate } from "../../../../src/issuer/core/issuer-certificate.js";
import { originalOf } from "../../../../src/ca/core/x509/twin-original.js";
import { meshAuthority, permittedHosts } from "../../../../src/ca/core/x509/x509-authority.js";
import { decodeDeviceCertificate, deviceCertificateToSign } from "../../../../src/ca/core/x509/x509-leaf.js";
import { removeScratchFolders, scratchFolder } from "../../../base/runtime/scratch.js";
import { codeOf } from "../../../errors.js";
import { run, withTool } from "../../../tools.js";
import { certificateFields, facts, meshId, seed, signX509 } from "../fixtures.js";
import { madeRoot } from "../../../issuer/core/made-chain.js";
import { issuerKey, twinOf } from "../../../issuer/core/made-twins.js";

const NAMES = ["example.test", "127.0.0.0/30", "fd00:1::/32", "v1.other.test", "10.0.0.9/32"];
const HOSTS = { dns: ["v1.other.test"], ip: [Uint8Array.of(10, 0, 0, 9)] };
const INSIDE = ["*.example.test", "127.0.0.1", "example.test", "fd00:1::5"];
const OUTSIDE = ["www.myexample.test", "*.other.test", "127.0.0.4", "fd00:2::5"];

describe("own names in name constraints", () => {
  const now = Math.floor(Date.now() / 1000);
  const privateKey = generateDeviceKey(KEY_TYPE.p256);
  const authority = meshAuthority(facts);
  const fields = certificateFields({
    notBefore: now - 60,
    expires: now + 3_000,
    key: softwareIdentity(privateKey).key,
  });
  const validity = { notBefore: now - 3_600, notAfter: now + 3_600 };
  let folder: string;
  /** For each issuer its root's file, and the chain for an original. */
  let issuers: { root: string; chainOf: (original: Uint8Array) => string }[];

  async function cross(names: readonly string[], hosts = HOSTS): Promise<Uint8Array> {
    const { certificate, sign } = await madeRoot(1, now);
    const serial = seed("cross").slice(0, 16);
    return createCrossCertificate({ root: certificate.encoded, facts, hosts, names, serial, ...validity, sign });
  }
  const server = (...names: string[]): Uint8Array =>
    signX509(serverCertificateToSign({ ...fields, account: seed("account") }, names, authority));
  const device = (name: string): Uint8Array =>
    signX509(deviceCertificateToSign({ ...fields, ownNames: [name], serialNumber: "SN:7" }, [], authority));
  function stored(name: string, content: string): string {
    writeFileSync(join(folder, name), content);
    return join(folder, name);
  }

  before(async () => {
    folder = await scratchFolder();
    const [first, second, crossCertificate] = [await madeRoot(1, now), await madeRoot(2, now), await cross(NAMES)];
    const key = { number: 1, publicKey: issuerKey(1).key.bytes };
    const content = { meshId, hosts: HOSTS, names: NAMES, crlUrl: undefined, ...validity, ...key };
    const certificate = await createIssuerCertificate({ root: second.certificate, sign: second.sign, ...content });
    const pems = (...all: Uint8Array[]): string => all.map((one) => pem("CERTIFICATE", one)).join("");
    const twin = (original: Uint8Array): Uint8Array => {
      const made = twinOf(original, { number: 1, certificate });
      expect(originalOf(decodeX509Certificate(made, "twin"))).to.deep.equal(original);
      return made;
    };
    issuers = [
      { root: stored("root", pems(first.certificate.encoded)), chainOf: (one) => pems(one, crossCertificate) },
      {
        root: stored("p256", pems(second.certificate.encoded)),
        chainOf: (one) => pems(twin(one), certificate.encoded),
      },
    ];
  });
  after(removeScratchFolders);

  /** @param judge returns what a program says about a chain */
  async function expectJudged(judge: (root: string, chain: string) => Promise<string>, good: RegExp, bad: RegExp) {
    for (const { root, chainOf } of issuers) {
      expect(await judge(root, chainOf(server(...INSIDE)))).to.match(good);
      expect(await judge(root, chainOf(server("127.0.0.1")))).to.match(good);
      for (const name of OUTSIDE) expect(await judge(root, chainOf(server("127.0.0.1", name))), name).to.match(bad);
    }
  }

  it("are read back apart from the members' hosts, also where both are the same", async () => {
    const encoded = await cross(NAMES);
    const certificate = decodeX509Certificate(encoded, "cross");
    expect(readOwnNames(certificate)).to.deep.equal(NAMES);
    expect(permittedHosts(encoded)).to.deep.equal(permittedHosts(await cross([])));
    expect([...INSIDE, ...NAMES].filter((name) => !isPermittedBy(certificate, name))).to.deep.equal([]);
    expect([...OUTSIDE, "127.0.0.0/29"].filter((name) => isPermittedBy(certificate, name))).to.deep.equal([]);
    expect(decodeDeviceCertificate(device("a.example.test"))).to.deep.include({
      ownNames: ["a.example.test"],
      serialNumber: "SN:7",
    });
  });

  it("fit into the root's certificate up to their limit, and one that is too long is not signed", async () => {
    const longest = Array.from({ length: MAXIMUM_NAME_SPACES }, (_, i) => `d${i}`.padEnd(55, "x"));
    expect(readOwnNames(decodeX509Certificate(await cross(longest), "cross"))).to.have.length(MAXIMUM_NAME_SPACES);
    expect(await codeOf(cross(longest, { dns: longest, ip: [] }))).to.equal("malformed");
  });

  withTool("openssl", "own names by OpenSSL", () => {
    it("OpenSSL accepts names inside, and refuses each one outside", async () => {
      const judge = async (root: string, chain: string): Promise<string> => {
        const path = stored("chain", chain);
        const ran = await run("openssl", ["verify", "-x509_strict", "-CAfile", root, "-untrusted", path, path]);
        return ran.stdout + ran.stderr;
      };
      await expectJudged(judge, /: OK/, /permitted subtree violation/);
      for (const { root, chainOf } of issuers) {
        expect(await judge(root, chainOf(device("lamp-7.example.test")))).to.match(/: OK/);
      }
    });
  });

  withTool("certtool", "own names by GnuTLS", () => {
    it("GnuTLS accepts names inside, and refuses each one outside", async () => {
      const judge = async (root: string, chain: string): Promise<string> =>
        (await run("certtool", ["--verify", "--load-ca-certificate", root, "--infile", stored("chain", chain)])).stdout;
      await expectJudged(judge, /output: Verified\./, /output: Not verified.*violates the signer's constraints/);
    });
  });

  withTool("lego", "own names by Go", () => {
    it("Go, in lego, accepts names inside, and refuses each one outside", async () => {
      const key = privateKey.export({ format: "pem", type: "pkcs8" });
      const judge = async (root: string, cert: string): Promise<string> => {
        const web = createServer({ key, cert }, (_, response) => response.writeHead(418).end("reached"));
        await once(web.listen(0, "127.0.0.1"), "listening");
        const url = `https://127.0.0.1:${(web.address() as AddressInfo).port}/`;
        const words = ["--server", url, "--path", join(folder, "lego"), "--email", "a@example.test", "-d", "a.test"];
        const ran = await run("env", [`LEGO_CA_CERTIFICATES=${root}`, "lego", ...words, "--http", "run"]);
        web.close();
        return ran.stderr;
      };
      await expectJudged(judge, /reached/, /not authorized to sign for this name/);
    });
  });
});
