/** Twins and their revocation lists, as TLS libraries judge them. */
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { fileURLToPath } from "node:url";

import { expect } from "chai";

import { pem } from "../../../src/base/encoding/pem.js";
import type { TwinIssuer } from "../../../src/issuer/core/twin.js";
import { run, withTool } from "../../tools.js";
import { seed } from "../../ca/core/fixtures.js";
import { crlTwinOf, madeTwins, twinOf } from "./made-twins.js";

const SOURCE = fileURLToPath(new URL("verify-chain.c", import.meta.url));
const LIBRARIES = { mbedtls: ["-lmbedx509", "-lmbedcrypto"], wolfssl: ["-DWOLF", "-lwolfssl"] } as const;

describe("twins in TLS libraries", () => {
  withTool("cc", "twins in mbed TLS and wolfSSL", () => {
    const now = Math.floor(Date.now() / 1000);
    let made: Awaited<ReturnType<typeof madeTwins>>;
    let folder: string;
    let count = 0;

    before(async () => {
      made = await madeTwins(now);
      folder = mkdtempSync(join(tmpdir(), "twins-"));
      for (const [name, flags] of Object.entries(LIBRARIES)) {
        const { code, stderr } = await run("cc", ["-o", join(folder, name), SOURCE, ...flags]);
        expect(code, `install lib${name}-dev: ${stderr}`).to.equal(0);
      }
    });
    after(() => rmSync(folder, { recursive: true }));

    function file(label: "CERTIFICATE" | "X509 CRL", ...contents: Uint8Array[]): string {
      const path = join(folder, `${count++}.pem`);
      writeFileSync(path, contents.map((content) => pem(label, content)).join(""));
      return path;
    }
    const chainOf = (issuer: TwinIssuer, leaf: Uint8Array): [string, string, string] => [
      file("CERTIFICATE", made.chain.root.encoded),
      file("CERTIFICATE", issuer.certificate.encoded),
      file("CERTIFICATE", leaf),
    ];
    const verdict = async (library: keyof typeof LIBRARIES, ...files: string[]): Promise<string> =>
      (await run(join(folder, library), files)).stdout.trim();

    it("mbed TLS refuses the chain: impossible, also for wolfSSL (control: both refuse another issuer's)", async () => {
      for (const library of ["mbedtls", "wolfssl"] as const) {
        for (const [kind, original] of Object.entries(made.originals)) {
          const twin = twinOf(original, made.older);
          expect(await verdict(library, ...chainOf(made.older, twin)), `${library}, ${kind}`).to.equal("accepted");
          expect(await verdict(library, ...chainOf(made.newer, twin))).to.match(/^leaf: /);
        }
      }
    });

    it("with a URI name or an address are accepted by mbed TLS, but fail the name constraints in wolfSSL 5.5", async () => {
      const { device, member } = made.originals;
      for (const twin of [
        twinOf(device, made.older, { uriName: true }),
        twinOf(member, made.older, { addresses: true }),
      ]) {
        expect(await verdict("mbedtls", ...chainOf(made.older, twin))).to.equal("accepted");
        // ASN_NAME_INVALID_E
        expect(await verdict("wolfssl", ...chainOf(made.older, twin))).to.equal("leaf: -198");
      }
    });

    it("are found revoked under both issuers of an overlap, in lists of 2,560 entries", async () => {
      const others = Array.from({ length: 2_559 }, (_, i) => seed(String(i)).slice(0, 16));
      const entries = [...others, made.fields.device.serial].map((serial, i) => ({
        serial,
        revoked: now - 100,
        reason: i % 2 === 0 ? undefined : ("certificateHold" as const),
      }));
      const original = made.list({ entries });
      const lists = [made.older, made.newer].map((issuer) => crlTwinOf(original, issuer));
      const all = file("X509 CRL", made.chain.rootCrl.encoded, ...lists);
      for (const [position, issuer] of [made.older, made.newer].entries()) {
        for (const [kind, expected] of [
          ["device", "revoked"],
          ["server", "accepted"],
        ] as const) {
          const chain = chainOf(issuer, twinOf(made.originals[kind], issuer));
          expect(await verdict("mbedtls", ...chain, all)).to.equal(expected);
          expect(await verdict("wolfssl", ...chain, file("X509 CRL", lists[position] as Uint8Array))).to.equal(
            expected,
          );
          const [root, untrusted, leaf] = chain;
          const options = ["-x509_strict", "-crl_check_all", "-CRLfile", all, "-CAfile", root, "-untrusted", untrusted];
          const { stdout, stderr } = await run("openssl", ["verify", ...options, leaf]);
          expect(stdout + stderr).to.include(expected === "revoked" ? "certificate revoked" : ": OK");
        }
      }
    });

    it("have a delta list that OpenSSL applies, and that mbed TLS cannot read", async () => {
      const entries = [{ serial: made.fields.device.serial, revoked: now - 100, reason: undefined }];
      const [base, delta] = [made.list(), made.list({ number: 8, base: 7, entries })].map((one) =>
        crlTwinOf(one, made.older),
      );
      const both = file("X509 CRL", base as Uint8Array, delta as Uint8Array);
      const [root, untrusted, leaf] = chainOf(made.older, twinOf(made.originals.device, made.older));
      const options = ["verify", "-crl_check", "-CRLfile", both, "-CAfile", root, "-untrusted", untrusted];
      expect((await run("openssl", [...options, leaf])).stdout).to.include(": OK");
      expect((await run("openssl", [...options, "-use_deltas", leaf])).stderr).to.include("certificate revoked");
      expect(await verdict("mbedtls", root, untrusted, leaf, both)).to.match(/^crl: /);
    });
  });
});
