/** Each kind of certificate under each issuer, as TLS libraries and a linter judge it (docs/other-software/interoperability.md). */
import { generateKeyPairSync } from "node:crypto";
import { mkdirSync, readFileSync, readdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";

import { expect } from "chai";

import { addressBytes } from "../../../../../src/base/encoding/ip-address.js";
import { pem } from "../../../../../src/base/encoding/pem.js";
import { createCrossCertificate } from "../../../../../src/base/encoding/x509/x509-root.js";
import { KEY_TYPE } from "../../../../../src/base/statements/cose.js";
import { generateDeviceKey, softwareIdentity } from "../../../../../src/ca/client/provisioning/identity.js";
import { type DeviceProfile, PROFILES, readProfile } from "../../../../../src/ca/core/profiles/profile.js";
import { KEY_USAGES, PURPOSES } from "../../../../../src/ca/core/profiles/usages.js";
import { serverCertificateToSign } from "../../../../../src/ca/core/x509/server-certificate.js";
import { createIssuerCertificate } from "../../../../../src/issuer/core/issuer-certificate.js";
import { authorityToSign } from "../../../../../src/ca/core/x509/x509-authority.js";
import { deviceCertificateToSign, memberCertificateToSign } from "../../../../../src/ca/core/x509/x509-leaf.js";
import { removeScratchFolders, scratchFolder } from "../../../../base/runtime/scratch.js";
import { PYTHON, run, withTool } from "../../../../tools.js";
import { certificateFields, facts, memberFields, meshId, seed, signX509 } from "../../fixtures.js";
import { authority, crlTwinOf, issuerKey, madeTwins, twinOf } from "../../../../issuer/core/made-twins.js";

const source = (name: string): string => fileURLToPath(new URL(name, import.meta.url));

/** The address of the validators, a server's address, and one of the other family, which the root has not permitted. */
const FAMILIES = {
  IPv4: { host: "127.0.0.1", range: "10.20.0.0/16", inside: "10.20.0.5", outside: "fd00:1::5" },
  IPv6: { host: "::1", range: "fd00:1::/32", inside: "fd00:1::5", outside: "10.20.0.5" },
};

/** The built-in profiles, the shipped examples with the cell 17, and two with every attribute and usage. */
function deviceProfiles(): [name: string, profile: DeviceProfile][] {
  const filled = (file: string): unknown =>
    JSON.parse(readFileSync(join("examples/profiles", file), "utf8"), (_, item) =>
      item?.column === undefined
        ? item
        : { ...item, column: undefined, prefix: undefined, value: `${item.prefix ?? ""}17` },
    );
  const withAttributes = (...parts: string[]): unknown => ({
    keyUsages: KEY_USAGES,
    extendedKeyUsages: [...PURPOSES.keys(), "1.3.6.1.4.1.32473.1"],
    subject: parts.map((part) => part.split("=")).map(([attribute, value]) => ({ attribute, value })),
    uris: [{ value: "https://example.com/meters/17" }],
  });
  const files = {
    ...Object.fromEntries(readdirSync("examples/profiles").map((file) => [file, filled(file)])),
    names: withAttributes("O=Müller, Söhne", "title=meter", "UID=m-17", "DC=com", "DC=example"),
    places: withAttributes("C=DE", "ST=Bayern", "L=München", "street=Ring 1", "postalCode=80331"),
  };
  return Object.entries({ ...PROFILES, ...files }).map(([name, file]) => [name, readProfile(file) as DeviceProfile]);
}

async function linesOf(command: string, words: readonly string[]): Promise<string[]> {
  const { code, stdout, stderr } = await run(command, words, undefined, 600);
  expect(code, stderr).to.equal(0);
  return stdout.trim().split("\n");
}

async function verdictOf(command: string, ...words: string[]): Promise<string> {
  const { code, stdout, stderr } = await run(command, words);
  return code === 0 ? "accepted" : stdout + stderr;
}

describe("the X.509 profile", function () {
  this.timeout(600_000);
  const now = Math.floor(Date.now() / 1000);
  const privateKey = generateDeviceKey(KEY_TYPE.p256);
  const terms = { notBefore: now - 60, expires: now + 3_000, key: softwareIdentity(privateKey).key };
  /** Each case is a folder, named by issuer, family and kind. */
  const cases: string[] = [];
  let [base, made] = ["", {} as Awaited<ReturnType<typeof madeTwins>>];

  function addCase(name: string, files: Record<"root" | "issuer" | "leaf", Uint8Array>): void {
    const write = (file: string, content: string | Uint8Array) => writeFileSync(join(base, name, file), content);
    mkdirSync(join(base, name));
    for (const [file, encoded] of Object.entries(files)) {
      write(`${file}.der`, encoded);
      write(`${file}.pem`, pem("CERTIFICATE", encoded));
    }
    write("chain.pem", pem("CERTIFICATE", files.leaf) + pem("CERTIFICATE", files.issuer));
    write("key.pem", privateKey.export({ format: "pem", type: "pkcs8" }));
    cases.push(name);
  }

  before(async () => {
    [base, made] = [await scratchFolder(), await madeTwins(now)];
    const { first, second } = made;
    const device = certificateFields(terms);
    const named = {
      commonName: "Lamp_7",
      ownNames: ["a.example.com"],
      serialNumber: "SN:7",
      expires: now + 365 * 86_400,
    };
    const server = (name: string) =>
      serverCertificateToSign({ ...device, account: seed("account") }, [name], authority);
    for (const [family, { host, range, inside, outside }] of Object.entries(FAMILIES)) {
      const hosts = { dns: [], ip: [addressBytes(host) as Uint8Array] };
      const content = { hosts, names: [range, "example.com"], notBefore: now - 3_600, notAfter: now + 3_600 };
      const root = first.certificate.encoded;
      const serial = seed("cross").slice(0, 16);
      const cross = await createCrossCertificate({
        ...content,
        root,
        facts,
        serial,
        secondListFormat: true,
        sign: first.sign,
      });
      writeFileSync(join(base, "mesh.der"), signX509(authorityToSign(cross)));
      const ofKey = { meshId, number: 1, publicKey: issuerKey(1).key.bytes, crlUrl: authority.crlUrl };
      const certificate = await createIssuerCertificate({
        ...content,
        ...ofKey,
        root: second.certificate,
        sign: second.sign,
      });
      const kinds = {
        device: deviceCertificateToSign(device, [], authority),
        "named device": deviceCertificateToSign({ ...device, ...named }, [], authority),
        validator: memberCertificateToSign(memberFields({ ...terms, hosts }), authority),
        server: server("shop.example.com"),
        address: server(inside),
        "forbidden address": server(outside),
        "forbidden name": server("example.org"),
      };
      for (const [kind, tbs] of Object.entries(kinds)) {
        const leaf = signX509(tbs);
        addCase(`ed25519 ${family} ${kind}`, { root, issuer: cross, leaf });
        const twin = twinOf(leaf, { number: 1, certificate }, { addresses: true });
        addCase(`p256 ${family} ${kind}`, {
          root: second.certificate.encoded,
          issuer: certificate.encoded,
          leaf: twin,
        });
      }
    }
  });
  after(removeScratchFolders);

  /** Defines the test of one library. @param refused matches the cases that it refuses; it accepts all others */
  function judgedBy(
    library: string,
    tool: string,
    refused: RegExp,
    judge: (folders: string[]) => Promise<string[]>,
  ): void {
    withTool(tool, `the X.509 profile in ${library}`, () => {
      it(`is accepted by ${library}, except for ${refused.source}`, async () => {
        const verdicts = await judge(cases.map((name) => join(base, name)));
        expect(verdicts).to.have.length(cases.length);
        const wrong = cases.flatMap((name, i) =>
          (verdicts[i] === "accepted") === refused.test(name) ? `${name}: ${verdicts[i]}` : [],
        );
        expect(wrong).to.deep.equal([]);
      });
    });
  }
  const each = (judge: (folder: string) => Promise<string>) => (folders: string[]) => Promise.all(folders.map(judge));
  const compiled = (file: string, flags: string[], inputs: string[]) => async (folders: string[]) => {
    const program = join(base, "verify");
    await linesOf("cc", ["-o", program, source(file), ...flags]);
    return each(async (at) =>
      (
        await linesOf(
          program,
          inputs.map((name) => join(at, name)),
        )
      ).join(),
    )(folders);
  };
  const PEMS = ["root.pem", "issuer.pem", "leaf.pem"];

  judgedBy("rustls", PYTHON, /forbidden/, (all) => linesOf(PYTHON, [source("verify.py"), "rustls", ...all]));
  judgedBy("Java", "java", /forbidden/, (all) =>
    linesOf("java", ["-XX:TieredStopAtLevel=1", source("Verify.java"), ...all]),
  );
  judgedBy("Go", "go", /forbidden/, (all) => linesOf("go", ["run", source("verify.go"), ...all]));
  judgedBy(
    "OpenSSL",
    "openssl",
    /forbidden/,
    each((at) =>
      verdictOf(
        "openssl",
        "verify",
        "-x509_strict",
        "-trusted",
        `${at}/root.pem`,
        "-untrusted",
        `${at}/issuer.pem`,
        `${at}/leaf.pem`,
      ),
    ),
  );
  judgedBy(
    "GnuTLS",
    "certtool",
    /forbidden/,
    each((at) =>
      verdictOf("certtool", "--verify", "--load-ca-certificate", `${at}/root.pem`, "--infile", `${at}/chain.pem`),
    ),
  );
  // Version 5.9.8 cannot read constraints on addresses, and needs a setting by which it ignores all constraints.
  judgedBy("strongSwan", "pki", /nothing/, (all) => {
    const settings = join(base, "strongswan.conf");
    writeFileSync(settings, "libstrongswan {\n  x509 {\n    enforce_critical = no\n  }\n}\n");
    const verify = [`STRONGSWAN_CONF=${settings}`, "pki", "--verify"];
    return each((at) =>
      verdictOf("env", ...verify, `--in=${at}/leaf.pem`, `--cacert=${at}/root.pem`, `--cacert=${at}/issuer.pem`),
    )(all);
  });
  // Version 5.5 compares URIs and addresses with the constraints on DNS names.
  judgedBy(
    "wolfSSL",
    "cc",
    /forbidden|address|validator|ed25519.*device/,
    compiled("../../../../issuer/core/verify-chain.c", ["-DWOLF", "-lwolfssl"], PEMS),
  );

  // The others do not verify Ed25519 in certificates, and the last two ignore name constraints.
  judgedBy("cryptography", PYTHON, /ed25519|forbidden/, (all) =>
    linesOf(PYTHON, [source("verify.py"), "cryptography", ...all]),
  );
  judgedBy(
    "NSS",
    "vfychain",
    /ed25519|forbidden/,
    each((at) => verdictOf("vfychain", "-pp", "-u", "1", `${at}/leaf.der`, `${at}/issuer.der`, "-t", `${at}/root.der`)),
  );
  judgedBy(
    "mbed TLS",
    "cc",
    /ed25519/,
    compiled("../../../../issuer/core/verify-chain.c", ["-lmbedx509", "-lmbedcrypto"], PEMS),
  );
  judgedBy(
    "BearSSL",
    "cc",
    /ed25519/,
    compiled("verify-bearssl.c", ["-lbearssl"], ["root.der", "leaf.der", "issuer.der"]),
  );

  withTool(PYTHON, "the X.509 profile in pkilint", () => {
    it("has no errors in pkilint, except for SPIFFE IDs and the constraints that mbed TLS has to ignore", async () => {
      const entry = { serial: seed("serial").slice(0, 16), revoked: now - 60 };
      const complete = made.list({
        entries: [
          { ...entry, reason: "certificateHold" },
          { ...entry, serial: made.fields.device.serial, reason: undefined },
        ],
      });
      const delta = made.list({ number: 8, base: 7, entries: [{ ...entry, reason: "removeFromCRL" }] });
      const lists = {
        "empty.crl": made.list(),
        "complete.crl": complete,
        "delta.crl": delta,
        "twin.crl": crlTwinOf(complete, made.older),
        "delta-twin.crl": crlTwinOf(delta, made.older),
        "root.crl": made.chain.rootCrl.encoded,
      };
      for (const [name, encoded] of Object.entries(lists)) writeFileSync(join(base, name), encoded);
      const files = [
        ...Object.keys(lists),
        "mesh.der",
        ...["ed25519", "p256"].flatMap((issuer) => [
          `${issuer} IPv4 device/root.der`,
          `${issuer} IPv4 device/issuer.der`,
        ]),
        ...cases.filter((name) => !/forbidden|IPv6/.test(name)).map((name) => `${name}/leaf.der`),
      ];
      const verdicts = await linesOf(PYTHON, [source("lint.py"), ...files.map((name) => join(base, name))]);
      expect(files.flatMap((name, i) => (verdicts[i] === "clean" ? [] : `${name}: ${verdicts[i]}`))).to.deep.equal([
        "p256 IPv4 device/issuer.der: pkix.certificate_name_constraints_extension_not_critical",
        // pkilint has a fixed list of schemes, which lacks spiffe.
        ...["device", "named device", "validator"].map(
          (kind) => `ed25519 IPv4 ${kind}/leaf.der: pkix.invalid_uri_syntax`,
        ),
      ]);
    });

    it("has no further error in pkilint under any fleet's profile, for P-256 and RSA keys", async () => {
      const { publicKey } = generateKeyPairSync("rsa", { modulusLength: 2_048 });
      const rsa = { type: "rsa", bytes: new Uint8Array(publicKey.export({ format: "der", type: "spki" })) } as const;
      const expected: Record<string, string> = {};
      for (const [name, profile] of deviceProfiles()) {
        for (const [type, key] of Object.entries({ "P-256": terms.key, RSA: rsa })) {
          const leaf = signX509(deviceCertificateToSign({ ...certificateFields(terms), key }, [], authority, profile));
          for (const [issuer, encoded] of Object.entries({ ed25519: leaf, p256: twinOf(leaf, made.older) })) {
            const file = join(base, `${name} ${type} ${issuer}.der`);
            writeFileSync(file, encoded);
            // pkilint's list of schemes also lacks urn. A twin has no SPIFFE ID.
            const hasUnknownScheme = issuer === "ed25519" || profile.uris.some(({ value }) => value.startsWith("urn:"));
            expected[file] = hasUnknownScheme ? "pkix.invalid_uri_syntax" : "clean";
          }
        }
      }
      const files = Object.keys(expected);
      const verdicts = await linesOf(PYTHON, [source("lint.py"), ...files]);
      expect(Object.fromEntries(files.map((file, i) => [file, verdicts[i]]))).to.deep.equal(expected);
    });
  });
});
