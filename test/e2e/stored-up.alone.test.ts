/** Scenario: the meshes that `swarmkeep up` of released versions stored continue, and all that they protected opens. */
import { ECDH, X509Certificate, verify } from "node:crypto";
import { existsSync } from "node:fs";
import { readFile, writeFile } from "node:fs/promises";
import { join } from "node:path";

import { expect } from "chai";

import { fromHex0x } from "../../src/base/encoding/hex.js";
import { freePorts } from "../../src/base/net/free-ports.js";
import { packageVersion } from "../../src/base/runtime/version.js";
import type { Finding } from "../../src/commands/doctor/finding.js";
import type { AcmeCredential } from "../../src/fleet/acme-credential.js";
import type { MeshStatus } from "../../src/operator/mesh/mesh-status.js";
import type { Page } from "../../src/explorer/lines.js";
import type { KeyLine } from "../../src/explorer/views/keys/view.js";
import type { LocalAcme } from "../../src/local/local-acme.js";
import { removeScratchFolders } from "../base/runtime/scratch.js";
import { hostAgent } from "../embedded/built-agent.js";
import { callerOf } from "../registrar/http/client.js";
import { STORED_AT, VERSIONS, type Version } from "../releases/archives.js";
import { withTool } from "../tools.js";
import { expectPages } from "./explorer-beside.js";
import { StoredMesh } from "./stored-mesh.js";
import { eventually } from "./waiting.js";

const NAMES = ["10.20.0.0/16", "example.test"];
/** Age of a mesh of 0.3.0 or later from which its device has erased its keys (docs/options/sealing.md). */
const RETAINED_DAYS = 92;
const CLIENT_AUTHENTICATION = "1.3.6.1.5.5.7.3.2";

/** JSON of `keys show`. */
interface ShownKey extends Pick<KeyLine, "customer" | "kind" | "version" | "threshold" | "publicKey"> {
  readonly custodians: readonly { readonly pin: string; readonly shares: number }[];
}

const compressed = (point: string): string =>
  `0x${ECDH.convertKey(point.slice(2), "prime256v1", "hex", "hex", "compressed") as string}`;

function scenario(storedBy: Version): void {
  const hasAcme = storedBy !== "0.2.0";
  /** Keys in custody that sign; the meshes differ in the second. */
  const signingKeys = ["ed25519-key", storedBy === "0.2.0" ? "bls-key" : "p256-key"];
  let ready: { readonly acme?: LocalAcme };
  let storedCredential: AcmeCredential;
  let mesh: StoredMesh;
  let message: string;
  const sample = (name: string): string => mesh.file("..", "samples", name);
  const textOf = async (name: string): Promise<string> => (await readFile(sample(name), "utf8")).trim();
  const keys = (...words: string[]): Promise<string> => mesh.succeed("customer", "keys", ...words);

  async function certify(device: string): Promise<void> {
    // The stored certificate can be renewed only for a day after its end.
    const { code } = await mesh.command(`devices/${device}`, "device", "renew").ended;
    if (code !== 0) await mesh.succeed(`devices/${device}`, "device", "enroll");
  }

  async function writeTlsFiles(device: string, issuer: string, folder: string): Promise<void> {
    const { child, ended } = mesh.command(`devices/${device}`, "device", "run", "--out", folder, "--issuer", issuer);
    try {
      await eventually("the files are written", async () => existsSync(join(folder, "crl.pem")) || undefined);
    } finally {
      child.kill("SIGTERM");
      await ended;
    }
  }

  async function up(): Promise<void> {
    const options = [...(hasAcme ? ["--acme"] : []), "--domain", ...NAMES];
    ready = JSON.parse(await mesh.serve(".", "up", "--json", ...options)) as typeof ready;
    expect(ready).to.include({ ready: true });
  }

  before(async function () {
    mesh = await StoredMesh.unpack(storedBy, "up", this);
    message = await textOf("message.txt");
    if (hasAcme)
      storedCredential = JSON.parse(await readFile(mesh.file("acme-credential.json"), "utf8")) as AcmeCredential;
    await up();
  });

  after(async () => {
    await mesh?.stop();
    await removeScratchFolders();
  });

  async function expectSealedFile(): Promise<void> {
    const words = ["open", sample("message.sealed"), "--out", "-"];
    if (storedBy === "0.2.0" || mesh.now() < Date.parse(STORED_AT[storedBy]) + RETAINED_DAYS * 86_400_000) {
      expect(await mesh.succeed("devices/lamp", "device", ...words)).to.equal(message);
    } else {
      expect((await mesh.command("devices/lamp", "device", ...words).ended).stderr).to.contain("(not-retained)");
      expect(await mesh.succeed("registrar", "shards", ...words)).to.equal(message);
    }
  }

  it("opens a file that a device sealed", expectSealedFile);

  it("permits own names, and grants them to its registrar", async () => {
    const shown = await mesh.succeed("operator", "mesh", "names", "show", "--json");
    const { permitted, grants } = JSON.parse(shown) as { permitted: string[]; grants: { space: string }[] };
    const names = hasAcme ? [...NAMES, "localhost"] : NAMES;
    expect([permitted.toSorted(), [...new Set(grants.map(({ space }) => space))].toSorted()]).to.deep.equal([
      names,
      names,
    ]);
  });

  it("certifies its device, and still refuses the revoked one", async () => {
    const revoked = mesh.file("registrar", "batches", "lamps", "devices", "2");
    await Promise.all([certify("lamp"), mesh.succeed("../revoked", "device", "init", revoked)]);
    expect((await mesh.command("../revoked", "device", "enroll").ended).stderr).to.contain("(revoked)");
  });

  it("has the P-256 issuer, and both chains of its device pass OpenSSL with all CRLs", async () => {
    const shown = JSON.parse(await mesh.succeed("operator", "mesh", "status", "--json")) as { issuer: object };
    expect(shown.issuer).to.have.nested.property("p256.issuers[0].signs", "leaves and CRLs");
    expect(shown.issuer).to.have.deep.property("warnings", []);
    for (const [issuer, root] of [
      ["ed25519", "root"],
      ["p256", "p256-root"],
    ] as const) {
      const out = (name: string): string => mesh.file("tls", issuer, name);
      await writeTlsFiles("lamp", issuer, out("."));
      const lists = ["-CRLfile", out("crl.pem"), "-CRLfile", mesh.file("roots", `${root}-crl.pem`)];
      const chain = ["-CAfile", mesh.file("roots", `${root}.pem`), "-untrusted", out("tls.crt"), out("tls.crt")];
      expect(await mesh.tool("openssl", "verify", "-crl_check_all", ...lists, ...chain)).to.include({
        code: 0,
        stderr: "",
      });
    }
  });

  it("decrypts, derives and signs with its keys in custody", async () => {
    expect(await keys("decrypt", "x25519-key", sample("message.age"), "--out", "-")).to.equal(message);
    expect(await keys("derive", "prf-key", "tenant-1")).to.equal(await textOf("derived-tenant-1.txt"));
    await Promise.all(
      signingKeys.map(async (name) => {
        const signature = sample(`${name}.signature`);
        await keys("sign", name, sample("message.txt"), "--out", signature);
        await keys("verify", name, sample("message.txt"), await readFile(signature, "hex"));
      }),
    );
  });

  it("has its keys in the explorer as `keys show` reports them", async () => {
    await expectPages(mesh.file("operator", "mesh.json"), async (read) => {
      const { items } = await read<Page<KeyLine>>("/keys");
      expect(await read("/key-totals")).to.deep.equal({ keys: items.length, customers: 1 });
      const names = [...signingKeys, "x25519-key", "prf-key"];
      const outputs = await Promise.all(names.map((name) => keys("show", name, "--json")));
      for (const [i, output] of outputs.entries()) {
        const { customer, kind, version, threshold, publicKey, custodians } = JSON.parse(output) as ShownKey;
        // The directory lists the compressed point of an ECDSA key.
        const listed = kind === "p256" ? compressed(publicKey) : publicKey;
        const line = items.find((one) => one.publicKey === listed);
        expect(line, names[i]).to.include({ customer, kind, version, threshold });
        expect(line?.custodians.map(({ pin, shares }) => [pin, shares])).to.have.deep.members(
          custodians.map(({ pin, shares }) => [pin, shares]),
        );
        expect(await read(`/keys/${customer}/${line?.keyId}`)).to.deep.equal({ ...line, down: [] });
      }
    });
  });

  it("decrypts ciphertexts of both versions of its transit key", async () => {
    const [port] = await freePorts(1);
    await mesh.serve("customer", "keys", "run", "--socket", mesh.file("socket"), "--vault", String(port));
    const [token = ""] = (await readFile(mesh.file("customer", "vault-tokens"), "utf8")).split("\n");
    const ciphertexts = (await textOf("transit-orders.txt")).split("\n");
    expect(ciphertexts.map((text) => text.split(":")[1])).to.deep.equal(["v1", "v2"]);
    for (const ciphertext of ciphertexts) {
      const request = { method: "POST", headers: { "x-vault-token": token }, body: JSON.stringify({ ciphertext }) };
      const answer = await fetch(`http://127.0.0.1:${port}/v1/transit/decrypt/orders`, request);
      const { data } = (await answer.json()) as { data?: { plaintext: string } };
      expect(atob(data?.plaintext ?? "").trim()).to.equal(message);
    }
  });

  it("reports this version for each validator", async () => {
    const { members } = JSON.parse(await mesh.succeed("operator", "mesh", "status", "--json")) as MeshStatus;
    expect(members.map(({ version }) => version)).to.deep.equal(Array(4).fill(packageVersion()));
  });

  it("doctor names the steps that remain for a stored mesh, and what cannot change", async () => {
    const findings = await eventually("its fleets are tightened", async () => {
      const report = JSON.parse((await mesh.command(".", "doctor", "--json").ended).stdout) as { findings: Finding[] };
      return report.findings.some(({ message }) => message.includes("is not tightened")) ? undefined : report.findings;
    });
    const warnings = findings.filter(({ level }) => level === "warning");
    const steps = warnings.map(({ remedy = "" }) => /`swarmkeep ([a-z]+ [a-z-]+)/.exec(remedy)?.[1] ?? remedy);
    const remaining = ["mesh migrate", "fleet erase-keys", storedBy === "0.2.0" ? "fleet take" : "keys init"];
    expect(steps).to.include.members(VERSIONS.indexOf(storedBy) < 3 ? remaining : [...remaining, "mesh root"]);
    // `up` has renewed its grant itself. The contracts of 0.2.0 let fleets change to the new one only after a move.
    expect(warnings.filter(({ check }) => check === "deadline")).to.have.length(storedBy === "0.2.0" ? 1 : 0);
    const limits = findings.filter(({ permanent }) => permanent).map(({ message }) => message);
    expect(limits.join("\n")).to.match(/fleet 1 renews a certificate only for \d+ s after its expiry/);
  });

  // The other tests need what only later versions store.
  if (storedBy === "0.2.0") return;

  async function expectInventory(registrar: string): Promise<void> {
    expect(await mesh.succeed(registrar, "fleet", "show", "SN-002"))
      .to.contain("SN-002")
      .and.to.contain("meter");
  }

  async function expectP256Signature(customer: string): Promise<void> {
    const { pem } = JSON.parse(await textOf("p256-key.json")) as { pem: string };
    const signature = await mesh.succeed(customer, "keys", "sign", "p256-key", sample("message.txt"));
    expect(verify("sha256", await readFile(sample("message.txt")), pem, fromHex0x(signature))).to.equal(true);
  }

  it("finds a device of its inventory by the serial number", () => expectInventory("registrar"));

  it("signs under the stored public key of its P-256 key", () => expectP256Signature("customer"));

  it("serves ACME under the stored P-256 root, with the stored credential", async () => {
    const { keyId, hmacKey, expiry } = storedCredential;
    // `up` replaces a credential in its last 30 days.
    if (expiry > mesh.now() / 1_000 + 30 * 86_400) expect(ready.acme).to.include({ keyId, hmacKey });
    const words = ["-q", "-fsS", "--cacert", sample("meter-tls/root.pem"), ready.acme?.p256Directory ?? ""];
    const { stdout, stderr } = await mesh.tool("curl", ...words);
    expect(stdout, stderr).to.contain('"newOrder"');
  });

  it("certifies its device of the P-256 issuer under the stored root", async () => {
    const chain = mesh.file("tls", "meter", "tls.crt");
    // The stored certificate has expired. The first files that the agent writes must already have the new one.
    await writeTlsFiles("meter", "p256", mesh.file("tls", "meter"));
    const words = ["verify", "-CAfile", sample("meter-tls/root.pem"), "-untrusted", chain, chain];
    expect(await mesh.tool("openssl", ...words)).to.include({ code: 0, stderr: "" });
  });

  it("restores the registrar's backup, with its inventory", async () => {
    await mesh.succeed("../restored-registrar", "restore", sample("registrar.backup"));
    await expectInventory("../restored-registrar");
  });

  it("restores the customer's backup, whose keys decrypt and sign", async () => {
    await mesh.succeed("../restored-customer", "restore", sample("customer.backup"));
    const words = ["keys", "decrypt", "x25519-key", sample("message.age"), "--out", "-"];
    expect(await mesh.succeed("../restored-customer", ...words)).to.equal(message);
    await expectP256Signature("../restored-customer");
  });

  if (storedBy === "0.5.0") {
    it("gives its device a chain to the stored root of the company", async () => {
      const chain = mesh.file("tls", "company", "tls.crt");
      await mesh.succeed("devices/lamp", "device", "run", "--once", "--out", mesh.file("tls", "company"));
      const words = ["verify", "-CAfile", sample("company-root.pem"), "-untrusted", chain, chain];
      expect(await mesh.tool("openssl", ...words)).to.include({ code: 0, stderr: "" });
    });

    it("exports the stored entries of its audit record", async () => {
      // The time since the mesh was stored is a gap in the record.
      const entriesOf = (text: string): object[] =>
        text
          .split("\n")
          .map((line) => JSON.parse(line))
          .filter(({ type }) => type !== "gap");
      const entries = entriesOf(await mesh.succeed("registrar", "fleet", "audit", "--offline"));
      for (const [i, entry] of entriesOf(await textOf("audit.jsonl")).entries())
        expect(entries[i]).to.deep.include(entry);
    });

    it("shows a replaced device to the stored API token, which has only its stored rights", async () => {
      const [port] = await freePorts(1);
      await mesh.serve("registrar", "fleet", "run", `--api=127.0.0.1:${port}`);
      const call = callerOf(`http://127.0.0.1:${port}`, await textOf("backend.token"));
      const { body } = await eventually("the API answers", () => call("GET /v1/fleets/2/devices/SN-004"));
      expect(body.device, JSON.stringify(body)).to.nested.include({
        index: 512,
        "predecessor.index": 259,
        "predecessor.state": "revoked",
      });
      expect((await call("POST /v1/fleets/2/hold", { devices: ["SN-001"] })).status).to.equal(403);
    });
  }

  if (VERSIONS.indexOf(storedBy) >= VERSIONS.indexOf("0.6.0")) {
    it("opens a file of joint shards with the owner's key, and seals for that owner again", async () => {
      const open = (file: string) =>
        mesh.succeed("registrar", "shards", "open", file, "--key", sample("owner.key"), "--out", "-");
      expect(await open(sample("message.joint"))).to.equal(message);
      await mesh.succeed("devices/pump", "device", "renew");
      await mesh.succeed("devices/pump", "device", "seal", sample("message.txt"), "--out", sample("new.joint"));
      expect(await open(sample("new.joint"))).to.equal(message);
    });

    it("adds to its named fleet and to the stored file of tokens, and updates a device", async () => {
      const tokens = await textOf("tokens.csv");
      await writeFile(sample("joined.csv"), "Serial number,Name\nJ-003,tap\nJ-002,gate valve\nJ-001,pump\n");
      const words = ["pumps", "--update", "--inventory", sample("joined.csv"), "--out", sample("tokens.csv"), "--json"];
      const result = JSON.parse(await mesh.succeed("registrar", "fleet", "add", ...words));
      expect(result).to.include({ added: 1, updated: 1, issued: 1, tokens: 3 });
      expect(await textOf("tokens.csv")).to.contain(tokens);
      expect(await mesh.succeed("registrar", "fleet", "show", "gate valve")).to.contain("J-002");
    });
  }

  if (storedBy === "0.7.0") {
    withTool("cmake", "the stored folder of swarmkeep-lite", () =>
      it("renews the certificate of its small device, with the stored key and profile", async () => {
        const [data, out] = [mesh.file("devices", "router"), mesh.file("tls", "router")];
        const program = hostAgent();
        await eventually("the small device renews", async () => {
          const { code, stderr } = await mesh.tool(program, "run", "--once", "--data", data, "--out", out);
          return code === 0 || Promise.reject(new Error(stderr));
        });
        const stored = new X509Certificate(await readFile(sample("router-tls/tls.crt")));
        const renewed = new X509Certificate(await readFile(join(out, "tls.crt")));
        expect(renewed.validToDate.getTime()).to.be.above(mesh.now());
        expect(renewed.publicKey.equals(stored.publicKey)).to.equal(true);
        expect([renewed.subject, renewed.keyUsage]).to.deep.equal([stored.subject, [CLIENT_AUTHENTICATION]]);
      }),
    );
  }

  if (storedBy !== VERSIONS.at(-1)) return;

  it("continues two years later, when the stored grant and the device's retention have ended", async () => {
    await mesh.rest(730);
    await up();
    await certify("lamp");
    await expectSealedFile();
    await expectP256Signature("customer");
  });
}

// The first version had no `up`.
for (const version of VERSIONS.slice(1)) {
  describe(`the mesh of \`swarmkeep up\` stored by Swarmkeep ${version}`, () => scenario(version));
}
