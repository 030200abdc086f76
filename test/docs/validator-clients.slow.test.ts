/** The example configurations in the real servers, with a validator's certificate as the client's. */
import { createPrivateKey } from "node:crypto";
import { readFileSync, symlinkSync, writeFileSync } from "node:fs";
import { join } from "node:path";

import { ed25519 } from "@noble/curves/ed25519.js";
import { expect } from "chai";

import { parsePem, pem } from "../../src/base/encoding/pem.js";
import type { MemberHosts } from "../../src/base/encoding/x509/x509-root-use.js";
import { rootsPem } from "../../src/ca/client/roots/device-roots.js";
import { authorityToSign, meshAuthority, signedBySwarm } from "../../src/ca/core/x509/x509-authority.js";
import { crlToSign } from "../../src/ca/core/x509/x509-crl.js";
import { linkToSign } from "../../src/ca/core/x509/x509-link.js";
import { removeScratchFolders, scratchFolder } from "../base/runtime/scratch.js";
import { certificateFields, facts, makeCrossCertificate, makeRoot, seed, signX509 } from "../ca/core/fixtures.js";
import { Programs, answeringFor, prepareBroker } from "../e2e/tls-programs.js";
import { crlTwinOf, madeTwins, twinOf } from "../issuer/core/made-twins.js";
import { run, withTool } from "../tools.js";

const REKEYED = "ed25519 after a re-key";

const read = (path: string): string => readFileSync(new URL(`../../${path}`, import.meta.url), "utf8");

/** Returns the key of `p256Holder(label)` in PEM. */
function keyOf(label: string): string {
  const key = Buffer.from(`30310201010420${Buffer.from(seed(label)).toString("hex")}a00a06082a8648ce3d030107`, "hex");
  return createPrivateKey({ key, format: "der", type: "sec1" }).export({ format: "pem", type: "pkcs8" }).toString();
}

async function filesOf(issuer: string): Promise<Record<string, string>> {
  const now = Math.floor(Date.now() / 1000);
  const { originals, newer, chain, list, fields } = await madeTwins(now);
  const cross = await makeCrossCertificate(
    await makeRoot(),
    {},
    { notBefore: now - 600, notAfter: now + 3_000 },
    fields.member.hosts,
  );
  const isTwin = issuer === "p256";
  const chainOf = (leaf: Uint8Array) =>
    rootsPem(isTwin ? [twinOf(leaf, newer), newer.certificate.encoded] : [leaf, cross]);
  return {
    "ca.crt": rootsPem(isTwin ? [newer.certificate.encoded, chain.root.encoded] : [signX509(authorityToSign(cross))]),
    "crl.pem": (isTwin ? [crlTwinOf(list(), newer), chain.rootCrl.encoded] : [list()])
      .map((der) => pem("X509 CRL", der))
      .join(""),
    "tls.crt": chainOf(originals.device),
    "tls.key": keyOf("device"),
    "tls.pem": chainOf(originals.device) + keyOf("device"),
    "member.pem": chainOf(originals.member) + keyOf("member"),
    ...(issuer === REKEYED && (await rekeyedFiles(now, fields.member.hosts))),
  };
}

/** Returns the files that a re-key changes, while the clients still have certificates of the previous keys. */
async function rekeyedFiles(now: number, hosts: MemberHosts): Promise<Record<string, string>> {
  const secret = seed("next group key");
  const sign = (tbs: Uint8Array) => signedBySwarm(tbs, ed25519.sign(tbs, secret));
  const next = { ...facts, generation: 2, keys: { ...facts.keys, ed25519: ed25519.getPublicKey(secret) } };
  const cross = await makeCrossCertificate(
    await makeRoot(),
    next,
    { notBefore: now - 600, notAfter: now + 3_000 },
    hosts,
  );
  const link = linkToSign(cross, { generation: 1, keys: facts.keys, since: now });
  const list = { number: 8, base: undefined, thisUpdate: now, nextUpdate: now + 900, entries: [] };
  return {
    "ca.crt": rootsPem([authorityToSign(cross), link].map(sign)),
    "crl.pem": pem("X509 CRL", sign(crlToSign(list, meshAuthority(next)))),
  };
}

for (const issuer of ["ed25519", REKEYED, "p256"]) {
  describe(`the example servers under the issuer ${issuer}`, () => {
    const programs = new Programs();
    let folder: string;

    before(async () => {
      folder = await scratchFolder();
      for (const [name, text] of Object.entries(await filesOf(issuer))) writeFileSync(join(folder, name), text);
      for (const name of ["server", "tls"]) symlinkSync(".", join(folder, name));
    });
    afterEach(() => programs.stop());
    after(removeScratchFolders);

    /** Runs a client as a device, and as a validator. */
    const asBoth = (program: string, words: string) =>
      Promise.all(
        ["tls.pem", "member.pem"].map((name) =>
          run(program, [...words.split(" "), "--insecure", "--cert", join(folder, name), "--key", join(folder, name)]),
        ),
      );
    const statusesAt = async (port: number) =>
      (await asBoth("curl", `-s -o /dev/null -w %{http_code} https://127.0.0.1:${port}`)).map(({ stdout }) => stdout);

    withTool("nginx", "nginx", () => {
      const [, tutorial = ""] = /cat > nginx.conf <<'END'\n(.*?)^END/ms.exec(read("docs/begin/tutorial.md")) ?? [];
      for (const [name, config] of Object.entries({ example: read("examples/nginx.conf"), tutorial }))
        it(`admit a device but no validator in the ${name}'s nginx`, async () => {
          const port = await programs.nginx(folder, config.replace(/grp:[a-z/]+/, certificateFields().scope));
          expect(await statusesAt(port)).to.deep.equal(["200", "403"]);
        });
    });

    withTool("haproxy", "HAProxy", () => {
      it("admit a device but no validator in HAProxy", async () => {
        const port = await programs.haproxy(folder, answeringFor(certificateFields().scope, "ca.crt"));
        expect(await statusesAt(port)).to.deep.equal(["200", "403"]);
      });
    });

    withTool("mosquitto_pub", "mosquitto", () => {
      it("admit a device but no validator in mosquitto", async () => {
        const admitted = async (usesScript: boolean, ...scopes: string[]) => {
          const { port } = await programs.mosquitto(folder, usesScript, scopes);
          const words = `-h 127.0.0.1 -p ${port} -q 1 -t t -m on --cafile ${join(folder, "ca.crt")}`;
          return (await asBoth("mosquitto_pub", words)).map(({ code }) => code === 0);
        };
        expect(await admitted(false), "with the unchanged ca.crt").to.deep.equal([true, true]);
        expect(await admitted(true)).to.deep.equal([true, false]);
        expect(await admitted(true, certificateFields().scope), "with its scope").to.deep.equal([true, false]);
        expect(await admitted(true, "grp:other"), "with another scope").to.deep.equal([false, false]);
      });

      it("leave mosquitto no anchor once the agent has withdrawn that of stolen keys", async () => {
        const own = pem("CERTIFICATE", parsePem(readFileSync(join(folder, "tls.crt"), "utf8"))[0]!.der);
        const withdrawn = await scratchFolder();
        writeFileSync(join(withdrawn, "ca.crt"), own);
        prepareBroker(withdrawn);
        expect(readFileSync(join(withdrawn, "devices-ca.crt"), "utf8")).to.equal(own);
      });
    });
  });
}
