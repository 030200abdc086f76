/** Scenario: the mesh that `swarmkeep up` of Swarmkeep 0.2.0 stored continues, and all that it protected opens. */
import { existsSync } from "node:fs";
import { readFile } from "node:fs/promises";

import { expect } from "chai";

import { freePorts } from "../../src/base/net/free-ports.js";
import type { Page } from "../../src/explorer/lines.js";
import type { KeyLine } from "../../src/explorer/views/keys/view.js";
import { removeScratchFolders } from "../base/runtime/scratch.js";
import { run } from "../tools.js";
import { expectPages } from "./explorer-beside.js";
import { StoredMesh } from "./stored-mesh.js";
import { eventually } from "./waiting.js";

const NAMES = ["10.20.0.0/16", "example.test"];

/** JSON of `keys show`. */
interface ShownKey extends Pick<KeyLine, "customer" | "kind" | "version" | "threshold" | "publicKey"> {
  readonly custodians: readonly { readonly pin: string; readonly shares: number }[];
}

describe("the mesh of `swarmkeep up` stored by Swarmkeep 0.2.0", () => {
  let mesh: StoredMesh;
  let message: string;
  const sample = (name: string): string => mesh.file("..", "samples", name);
  const textOf = async (name: string): Promise<string> => (await readFile(sample(name), "utf8")).trim();
  const keys = (...words: string[]): Promise<string> => mesh.succeed("customer", "keys", ...words);

  before(async function () {
    mesh = await StoredMesh.unpack("up of 0.2.0", this);
    message = await textOf("message.txt");
    expect(JSON.parse(await mesh.serve(".", "up", "--json", "--domain", ...NAMES))).to.include({ ready: true });
  });

  after(async () => {
    await mesh?.stop();
    await removeScratchFolders();
  });

  it("opens a file that a device sealed", async () => {
    const words = ["device", "open", sample("message.sealed"), "--out", "-"];
    expect(await mesh.succeed("devices/lamp", ...words)).to.equal(message);
  });

  it("permits own names, and grants them to its registrar", async () => {
    const shown = await mesh.succeed("operator", "mesh", "names", "show", "--json");
    const { permitted, grants } = JSON.parse(shown) as { permitted: string[]; grants: { space: string }[] };
    expect([permitted, grants.map(({ space }) => space)]).to.deep.equal([NAMES, NAMES]);
  });

  it("certifies its device, and still refuses the revoked one", async () => {
    // The stored certificate can be renewed only for a day after its end.
    const { code } = await mesh.command("devices/lamp", "device", "renew").ended;
    if (code !== 0) await mesh.succeed("devices/lamp", "device", "enroll");
    await mesh.succeed("../revoked", "device", "init", mesh.file("registrar", "batches", "lamps", "devices", "2"));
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
      const { child, ended } = mesh.command("devices/lamp", "device", "run", "--out", out("."), "--issuer", issuer);
      try {
        await eventually("the files are written", async () => existsSync(out("crl.pem")) || undefined);
      } finally {
        child.kill("SIGTERM");
        await ended;
      }
      const lists = ["-CRLfile", out("crl.pem"), "-CRLfile", mesh.file("roots", `${root}-crl.pem`)];
      const chain = ["-CAfile", mesh.file("roots", `${root}.pem`), "-untrusted", out("tls.crt"), out("tls.crt")];
      expect(await run("openssl", ["verify", "-crl_check_all", ...lists, ...chain])).to.include({
        code: 0,
        stderr: "",
      });
    }
  });

  it("decrypts, derives and signs with its keys in custody", async () => {
    expect(await keys("decrypt", "x25519-key", sample("message.age"), "--out", "-")).to.equal(message);
    expect(await keys("derive", "prf-key", "tenant-1")).to.equal(await textOf("derived-tenant-1.txt"));
    for (const name of ["ed25519-key", "bls-key"]) {
      await keys("sign", name, sample("message.txt"), "--out", sample("signature"));
      await keys("verify", name, sample("message.txt"), await readFile(sample("signature"), "hex"));
    }
  });

  it("has its keys in the explorer as `keys show` reports them", async () => {
    await expectPages(mesh.file("operator", "mesh.json"), async (read) => {
      const { items } = await read<Page<KeyLine>>("/keys");
      expect(await read("/key-totals")).to.deep.equal({ keys: items.length, customers: 1 });
      for (const name of ["ed25519-key", "x25519-key", "bls-key", "prf-key"]) {
        const shown = JSON.parse(await keys("show", name, "--json")) as ShownKey;
        const { customer, kind, version, threshold, publicKey, custodians } = shown;
        const line = items.find((one) => one.publicKey === publicKey);
        expect(line, name).to.include({ customer, kind, version, threshold });
        expect(line?.custodians.map(({ pin, shares }) => [pin, shares])).to.have.deep.members(
          custodians.map(({ pin, shares }) => [pin, shares]),
        );
        expect(await read(`/keys/${customer}/${line?.keyId}`)).to.deep.equal(line);
      }
    });
  });

  it("decrypts ciphertexts of both versions of its transit key", async () => {
    const [port] = await freePorts(1);
    await mesh.serve("customer", "keys", "agent", "--socket", mesh.file("socket"), "--vault", String(port));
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
});
