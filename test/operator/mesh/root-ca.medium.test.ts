import { execFileSync } from "node:child_process";
import { mkdir, readFile, writeFile } from "node:fs/promises";
import { join } from "node:path";

import { expect } from "chai";

import { nobleSignatures } from "../../../src/base/encoding/signatures.js";
import { adoptRoot, createRoot, openRoot, successorLifetime } from "../../../src/operator/mesh/root-ca.js";
import { LIGHT_KDF, type Sealer, openSealer } from "../../../src/base/runtime/sealed-file.js";
import { removeScratchFolders, scratchFolder } from "../../base/runtime/scratch.js";
import { withTool } from "../../tools.js";

const P256_HALF_ORDER = 0xffffffff00000000ffffffffffffffffbce6faada7179e84f3b9cac2fc632551n / 2n;
const MESSAGE = new Uint8Array(32).fill(3);

function s(signature: Uint8Array): bigint {
  return BigInt(`0x${Buffer.from(signature.subarray(32)).toString("hex")}`);
}

describe("root CA", () => {
  let folder: string;
  let sealer: Sealer;

  beforeEach(async () => {
    folder = await scratchFolder();
    sealer = await openSealer(join(folder, "seal.json"), "passphrase", LIGHT_KDF);
  });
  afterEach(removeScratchFolders);

  it("signs with s in the lower half, as the ledger requires", async () => {
    const root = await createRoot(folder, sealer, "Root", 1_800_000_000);
    for (let i = 0; i < 16; i++) {
      const signature = await root.sign("message", MESSAGE);
      expect(s(signature) <= P256_HALF_ORDER).to.equal(true);
      expect(nobleSignatures.verifyP256(root.key.bytes, MESSAGE, signature)).to.equal(true);
    }
    expect((await openRoot(folder, sealer)).key).to.deep.equal(root.key);
  });

  withTool("openssl", "a root CA whose key is elsewhere", () => {
    const openssl = (...words: string[]): void => {
      execFileSync("openssl", words, { cwd: folder, stdio: ["ignore", "ignore", "ignore"] });
    };

    beforeEach(() => {
      const name = ["-subj", "/CN=Elsewhere", "-days", "30"];
      const authority = ["basicConstraints=critical,CA:TRUE,pathlen:1", "keyUsage=critical,keyCertSign,cRLSign"];
      const command = "req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -keyout key.pem -out external.pem";
      openssl(...command.split(" "), ...name, ...authority.flatMap((extension) => ["-addext", extension]));
    });

    it("writes signature requests, and accepts signatures by OpenSSL", async () => {
      await adoptRoot(folder, await readFile(join(folder, "external.pem"), "utf8"));
      await mkdir(join(folder, "to-sign"));
      const root = await openRoot(folder, sealer);
      expect(await failure(() => root.sign("genesis", MESSAGE))).to.equal("root-signature-needed");
      expect(new Uint8Array(await readFile(join(folder, "to-sign", "genesis.bin")))).to.deep.equal(MESSAGE);

      openssl("dgst", "-sha256", "-sign", "key.pem", "-out", "to-sign/genesis.sig", "to-sign/genesis.bin");
      const signature = await root.sign("genesis", MESSAGE);
      expect(s(signature) <= P256_HALF_ORDER).to.equal(true);
      expect(nobleSignatures.verifyP256(root.key.bytes, MESSAGE, signature)).to.equal(true);
    });

    it("is refused with the reason if TLS software would not trust certificates under it", async () => {
      const pem = await readFile(join(folder, "external.pem"), "utf8");
      const later = Math.floor(Date.now() / 1000) + 31 * 86_400;
      const ended: unknown = await adoptRoot(folder, pem, later).catch((error: unknown) => error);
      expect(ended).to.include({ code: "bad-root", kind: "usage" });
      expect((ended as Error).message).to.match(/: it expired at /);
      const limits = [
        "basicConstraints=critical,CA:TRUE",
        "keyUsage=critical,keyCertSign",
        "nameConstraints=permitted;DNS:example.org",
      ];
      const options = ["-subj", "/CN=Company", ...limits.flatMap((extension) => ["-addext", extension])];
      openssl("req", "-x509", "-key", "key.pem", "-out", "company.pem", ...options);
      const company = await readFile(join(folder, "company.pem"), "utf8");
      expect(await failure(() => adoptRoot(folder, company))).to.equal("bad-root");
    });

    it("refuses a signature of another message, and invalid bytes", async () => {
      await adoptRoot(folder, await readFile(join(folder, "external.pem"), "utf8"));
      await mkdir(join(folder, "to-sign"));
      const root = await openRoot(folder, sealer);
      await writeFile(join(folder, "other.bin"), "other");
      openssl("dgst", "-sha256", "-sign", "key.pem", "-out", "to-sign/genesis.sig", "other.bin");
      expect(await failure(() => root.sign("genesis", MESSAGE))).to.equal("root-signature-needed");
      await writeFile(join(folder, "to-sign", "genesis.sig"), "no DER");
      expect(await failure(() => root.sign("genesis", MESSAGE))).to.equal("root-signature-needed");
    });
  });
});

async function failure(work: () => Promise<unknown>): Promise<unknown> {
  return work().then(
    () => "nothing",
    (error: unknown) => (error as { code?: unknown }).code,
  );
}

describe("the default lifetime of a root's successor", () => {
  it("is 20 years or a day more than the old root has left, and at most 100 years", () => {
    const [now, day] = [1_800_000_000, 86_400];
    const days = [-5, 7_305, 9_000, 2_000_000].map((left) => successorLifetime(now + left * day, now) / day);
    expect(days).to.deep.equal([7_305, 7_306, 9_001, 36_525]);
  });
});
