/** `swarmkeep shards` without a mesh: offline verification of a device's signatures, and its errors. */
import { once } from "node:events";
import { readFile, writeFile } from "node:fs/promises";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { join } from "node:path";

import { expect } from "chai";

import {
  encodeOneTimeSignature,
  messageDigest,
  oneTimeRoot,
  signOnce,
} from "../../../src/shards/keys/one-time-keys.js";
import { KEY_TYPE } from "../../../src/base/statements/cose.js";
import { hasDataFolder } from "../../../src/base/runtime/data-folder.js";
import { removeScratchFolders, scratchFolder } from "../../base/runtime/scratch.js";
import { LIGHT_KDF } from "../../../src/base/runtime/sealed-file.js";
import { createRegistrarFolder } from "../../../src/fleet/registrar-folder.js";
import { createMaster } from "../../../src/shards/client/registrar/shard-master.js";
import { TEST_MESH } from "../../base/runtime/test-mesh-file.js";
import { PASSPHRASE, expectSentence } from "../../cli/command-line.js";
import { swarmkeepInProcess } from "../../cli/in-process.js";
import { daemon } from "../../e2e/processes.js";
import { expectNoSecret } from "../../secrets.js";

const COUNT = 4;
const seed = new Uint8Array(32).fill(9);

describe("swarmkeep shards", () => {
  let folder = "";
  const file = (name: string): string => join(folder, name);
  before(async () => {
    folder = await scratchFolder();
  });
  after(removeScratchFolders);

  it("verifies a signature by a one-time key, and refuses another file, root, or a second use", async () => {
    await writeFile(file("firmware"), "release 7");
    await writeFile(file("other"), "release 8");
    const digest = await messageDigest([new TextEncoder().encode("release 7")]);
    const signature = encodeOneTimeSignature(signOnce(seed, 2, COUNT, KEY_TYPE.ed25519, digest));
    await writeFile(file("signature"), signature);
    const root = Buffer.from(oneTimeRoot(seed, COUNT, KEY_TYPE.ed25519)).toString("hex");
    const verify = (what: string, under: string, ...rest: string[]) =>
      swarmkeepInProcess([
        "shards",
        "verify",
        file(what),
        "--signature",
        file("signature"),
        "--one-time-root",
        under,
        ...rest,
      ]);

    const good = await verify("firmware", root, "--used", file("used.json"));
    expect(good.stderr).to.equal("");
    expect(good.stdout).to.contain("key 2 of 4");
    expect(JSON.parse(await readFile(file("used.json"), "utf8"))).to.deep.equal({ [root]: [2] });
    expectSentence(await verify("firmware", root, "--used", file("used.json")), "refused", "key-used");
    expectSentence(await verify("other", root), "refused", "bad-signature");
    expectSentence(await verify("firmware", "00".repeat(32)), "refused", "bad-signature");
    expectSentence(await verify("nothing", root), "environment", "file-unreadable");
    await writeFile(file("used.json"), "[");
    expectSentence(await verify("firmware", root, "--used", file("used.json")), "environment", "used-list-damaged");
    await writeFile(file("signature"), signature.subarray(1));
    expectSentence(await verify("firmware", root), "refused", "malformed");
  });

  it("says that it has started before the ledger answers", async () => {
    const silent = createServer().listen(0, "127.0.0.1");
    await once(silent, "listening");
    const mesh = { ...TEST_MESH, rpc: [`http://127.0.0.1:${(silent.address() as AddressInfo).port}`] };
    const registrar = await createRegistrarFolder(file("registrar"), PASSPHRASE, mesh, LIGHT_KDF);
    await createMaster(registrar).finally(() => registrar.close());
    const words = ["shards", "run", "--fleet", "3", "--data", file("registrar")];
    const { child, ready, ended } = daemon(words, file("log"), { SWARMKEEP_PASSPHRASE: PASSPHRASE });
    try {
      expect(await ready).to.match(/^started .* fleet 3 .* every 30 s/);
    } finally {
      child.kill("SIGKILL");
      await ended;
      silent.close().closeAllConnections();
    }
  });

  it("reports missing settings before it contacts a ledger", async () => {
    const data = ["--data", file("nowhere")];
    expectSentence(await swarmkeepInProcess(["shards", "generate", "--fleet", "1", ...data]), "usage", "no-registrar");
    expectSentence(await swarmkeepInProcess(["shards", "generate", "--fleet", "x", ...data]), "usage", "unknown-fleet");
    const scheme = ["--scheme", "xor"];
    expectSentence(
      await swarmkeepInProcess(["shards", "generate", "--fleet", "1", ...scheme, ...data]),
      "usage",
      "bad-choice",
    );
    expectSentence(
      await swarmkeepInProcess(["shards", "limit", "--scope", "geo:u33", ...data]),
      "usage",
      "option-conflict",
    );
    expectSentence(await swarmkeepInProcess(["device", "reconstruct", ...data]), "usage", "no-device");
    const holder = ["holder", "init", "--data", join(folder, "holder"), "--fast-keystore"];
    expectSentence(await swarmkeepInProcess(holder), "usage", "missing-mandatory-option-value");
    expectSentence(await swarmkeepInProcess([...holder, "--listen", "nowhere"]), "usage", "bad-endpoint");
    expectSentence(
      await swarmkeepInProcess([...holder, "--listen", "127.0.0.1:1", "--capacity", "0"]),
      "usage",
      "bad-number",
    );
    const listening = [...holder, "--listen", "127.0.0.1:1"];
    expectSentence(
      await swarmkeepInProcess([...listening, "--ipfs-peer", "127.0.0.1:4001"]),
      "usage",
      "option-missing",
    );
    expectSentence(await swarmkeepInProcess([...listening, "--ipfs", "nowhere"]), "usage", "bad-endpoint");
    expect(await hasDataFolder(join(folder, "holder"))).to.equal(false);

    const ipfs = [...listening, "--ipfs", "127.0.0.1:4001", "--ipfs-peer", "127.0.0.1:4002", "127.0.0.1:4003"];
    expectSentence(await swarmkeepInProcess(ipfs), "usage", "ipfs-network");
    const network = join(folder, "swarm.key");
    const [made, key] = [
      await swarmkeepInProcess([...ipfs, "--ipfs-network", network]),
      await readFile(network, "utf8"),
    ];
    expect([made.code, key.length]).to.deep.equal([0, 96]);
    const custodian = [...listening, "--data", join(folder, "custodian"), "--customer", "ab".repeat(32)];
    expect((await swarmkeepInProcess(custodian)).stdout).to.match(
      /custodian run .*keys create .*--custodian 0x\w{64}@127.0.0.1:1$/m,
    );
    const again = await swarmkeepInProcess([...holder, "--capacity", "5000"]);
    expect([again.code, again.stdout], "a second run keeps the key").to.deep.equal([
      0,
      made.stdout.replace(/^network.*\n/m, ""),
    ]);
    const settings = async (): Promise<unknown> =>
      JSON.parse(await readFile(join(folder, "holder", "holder.json"), "utf8"));
    const kept = {
      listen: "127.0.0.1:1",
      endpoint: "127.0.0.1:1",
      quotaBytes: 5_000,
      ipfs: { listen: "127.0.0.1:4001", peers: ["127.0.0.1:4002", "127.0.0.1:4003"] },
    };
    expect(await settings()).to.deep.equal(kept);
    expect((await swarmkeepInProcess([...holder, "--listen", "127.0.0.1:2"])).code).to.equal(0);
    expect(await settings()).to.deep.equal({ ...kept, listen: "127.0.0.1:2", endpoint: "127.0.0.1:2" });
    expectNoSecret(await readFile(join(folder, "holder", "ipfs.sealed")), [
      Buffer.from(key.split("\n")[2] ?? "", "hex"),
    ]);
    await writeFile(network, key.slice(1));
    expectSentence(await swarmkeepInProcess([...ipfs, "--ipfs-network", network]), "usage", "ipfs-network");
  });
});
