import { mkdir, readdir, writeFile } from "node:fs/promises";
import { createServer } from "node:net";
import { join } from "node:path";

import { expect } from "chai";

import { formatMeshFile } from "../../../src/base/runtime/mesh-file.js";
import { REVOCATION_REASON } from "../../../src/base/statements/cose.js";
import { heldAlready } from "../../../src/fleet/revocation.js";
import { removeScratchFolders, scratchFolder } from "../../base/runtime/scratch.js";
import { TEST_MESH } from "../../base/runtime/test-mesh-file.js";
import { expectSentence, swarmkeep } from "../../cli/command-line.js";
import { swarmkeepInProcess } from "../../cli/in-process.js";
import { openWorld } from "../../registrar/replacement/world.js";
import { withoutDiskSynchronisation } from "../../savings.js";

describe("fleet and revoke", () => {
  let folder: string;
  let registrar: string;

  const init = (): ReturnType<typeof swarmkeep> =>
    swarmkeepInProcess(["fleet", "init", "--mesh", join(folder, "mesh.json"), "--data", registrar, "--fast-keystore"]);

  before(async () => {
    folder = await scratchFolder();
    registrar = join(folder, "registrar");
    await writeFile(join(folder, "mesh.json"), formatMeshFile(TEST_MESH));
    const made = await init();
    expect(made.code, made.stderr).to.equal(0);
  });
  after(removeScratchFolders);

  const provision = (...words: string[]): ReturnType<typeof swarmkeep> =>
    swarmkeepInProcess(["fleet", "provision", "first", "--data", registrar, ...words]);

  it("keep the existing account", async () => {
    const again = await init();
    expectSentence(again, "usage", "registrar-exists");
  });

  it("refuse invalid scopes, numbers, times and names", async () => {
    expectSentence(await provision("--scope", "geo:A"), "usage", "bad-scope");
    expectSentence(await provision("--scope", "geo:u3", "--identity-keys", "-1"), "usage", "bad-number");
    expectSentence(await provision("--scope", "geo:u3", "--lifetime", "soon"), "usage", "bad-duration");
    for (const outside of ["59s", "367d"]) {
      expectSentence(await provision("--scope", "geo:u3", "--lifetime", outside), "usage", "bad-duration");
    }
    expectSentence(await provision("--scope", "geo:u3", "--key-type", "rsa"), "usage", "unsupported-key");
    const escape = await swarmkeepInProcess(["fleet", "provision", "../x", "--scope", "geo:u3", "--data", registrar]);
    expectSentence(escape, "usage", "bad-name");
  });

  it("refuse to pay an invalid amount, or one without a unit", async () => {
    for (const amount of ["1", "0ETH"]) {
      const outcome = await swarmkeepInProcess(["fleet", "pay", `--amount=${amount}`, "--data", registrar]);
      expectSentence(outcome, "usage", "bad-amount");
    }
  });

  it("refuse invalid patterns of host names, and contradicting options for others", async () => {
    const hostNames = (...words: string[]): ReturnType<typeof swarmkeep> =>
      swarmkeepInProcess(["fleet", "host-names", "1", "--data", registrar, ...words]);
    for (const pattern of ["a**", "*.swarm.internal", "a b"]) {
      expectSentence(await hostNames("--allow-name", pattern), "usage", "bad-pattern");
    }
    expect((await hostNames("--drop", "--refuse")).code).not.to.equal(0);
  });

  it("refuse an unknown issuer, and an unknown choice about the URI name", async () => {
    for (const option of ["--default=rsa", "--uri-name=yes"]) {
      expectSentence(
        await swarmkeepInProcess(["fleet", "issuer", "1", "--data", registrar, option]),
        "usage",
        "bad-choice",
      );
    }
  });

  it("refuse key files without keys, naming the line", async () => {
    const path = join(folder, "keys.txt");
    await writeFile(path, `${"ab".repeat(31)}\n`);
    const outcome = await provision("--scope", "geo:u3", "--public-keys", path);
    expectSentence(outcome, "usage", "bad-public-key");
    expect(outcome.stderr).to.contain("line 1");
  });

  it("leave no incomplete files if the ledger is unavailable", async () => {
    const words = ["fleet", "provision", "first", "--data", registrar, "--scope", "geo:u3", "--identity-keys", "3"];
    expectSentence(await swarmkeep(words), "network", "refused");
    expect(await readdir(registrar)).not.to.contain("batches");
  });

  it("refuse a wrong passphrase", async () => {
    const outcome = await swarmkeep(["revoke", "--device", "index:1", "--data", registrar], {
      SWARMKEEP_PASSPHRASE: "wrong",
    });
    expectSentence(outcome, "environment", "wrong-passphrase");
  });

  it("refuse reasons that are not permanent, and a hold with a release", async () => {
    const revoke = (...words: string[]): ReturnType<typeof swarmkeep> =>
      swarmkeepInProcess(["revoke", "--device", "index:1", "--data", registrar, ...words]);
    expectSentence(await revoke("--reason", "certificateHold"), "usage", "bad-reason");
    expectSentence(await revoke("--hold", "--release"), "usage", "option-conflict");
  });

  it("name the folder without a registrar", async () => {
    expectSentence(
      await swarmkeepInProcess(["revoke", "--device", "index:1", "--data", folder]),
      "usage",
      "no-registrar",
    );
  });
});

describe("revoke on a ledger", () => {
  withoutDiskSynchronisation();
  let world: Awaited<ReturnType<typeof openWorld>>;
  before(async () => (world = await openWorld(undefined, { keepsFirstFleet: true })));
  after(() => world.close());

  it("the command revoke records the given reason on the ledger, and otherwise an unspecified one", async () => {
    for (const words of [["--device=index:1", "--reason=keyCompromise"], ["--device=index:2"]]) {
      const { code, stderr } = await swarmkeepInProcess(["revoke", ...words, "--yes", "--data", world.session.folder]);
      expect(code, stderr).to.equal(0);
    }
    const { revocations } = world.mesh;
    const events = await revocations.queryFilter(revocations.filters.Revoked());
    const { keyCompromise, unspecified } = REVOCATION_REASON;
    expect(events.map(({ args }) => Number(args.reason))).to.deep.equal([keyCompromise, unspecified]);
  });

  it("a registrar finds the devices that it holds", async () => {
    const hold = ["revoke", "--device=index:0", "--hold", "--yes", "--data", world.session.folder];
    const { code, stderr } = await swarmkeepInProcess(hold);
    expect(code, stderr).to.equal(0);
    expect(await world.session.connected(({ ledger }) => heldAlready(ledger, [0, 1, 2]))).to.deep.equal([0]);
  });
});

describe("start", () => {
  afterEach(removeScratchFolders);

  it("reports that the chain's port is in use, and stops its processes", async () => {
    const folder = join(await scratchFolder(), "mesh");
    const server = createServer();
    await new Promise<void>((resolve) => server.listen(0, "127.0.0.1", resolve));
    const { port } = server.address() as { port: number };
    await mkdir(folder);
    await writeFile(join(folder, "folder.json"), JSON.stringify({ format: 1, role: "local-mesh" }));
    const state = { persist: true, chainPort: port, gatewayPort: 8, validatorPorts: [1, 2, 3, 4, 5, 6, 7] };
    await writeFile(join(folder, "start.json"), JSON.stringify(state));
    const { code, stderr } = await swarmkeep(["start", "--once", "--persist", "--data", folder]);
    server.close();
    expect(code).to.equal(3);
    expect(stderr).to.match(/^error: .*\(node-ended\)\n {2}\S.*\n$/);
  });

  it("refuses the data folder of another role", async () => {
    const folder = await scratchFolder();
    await swarmkeepInProcess(["mesh", "init", "--data", folder, "--fast-keystore"]);
    const { code, stderr } = await swarmkeep(["start", "--once", "--data", folder]);
    expect(code).to.equal(2);
    expect(stderr).to.contain("(folder-role)");
  });
});
