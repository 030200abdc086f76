import { mkdir, readFile, readdir, writeFile } from "node:fs/promises";
import { once } from "node:events";
import { type AddressInfo, createServer } from "node:net";
import { join } from "node:path";
import { createPrivateKey } from "node:crypto";

import { expect } from "chai";
import type { BaseWallet } from "ethers";

import { presetWithBudget } from "../../../src/ca/core/outage-budget.js";
import { CHAIN_PARAMETERS, DEFAULT_CHAIN } from "../../../src/committee/client/chains.js";
import { LOCAL_PARAMETERS, formatParameters } from "../../../src/committee/client/parameters.js";
import { brokenBounds } from "../../../src/base/statements/mesh-times.js";
import { fingerprintOf, formatMeshFile } from "../../../src/base/runtime/mesh-file.js";
import { openOperatorFolder } from "../../../src/operator/mesh/operator-folder.js";
import { type TestChain, startChain } from "../../ledger/support/chain.js";
import { removeScratchFolders, scratchFolder } from "../../base/runtime/scratch.js";
import { EXIT, PASSPHRASE, expectSentence, swarmkeep } from "../../cli/command-line.js";
import { swarmkeepInProcess } from "../../cli/in-process.js";
import { expectNoSecret, expectNoSecretInFolder } from "../../secrets.js";

/** Finality after 90 blocks of 12 s. */
const SLOW = { blockSeconds: 12, finalitySeconds: 1_080 };
const ACCOUNT = "0x5FbDB2315678afecb367f032d93F642f64180aa3";

async function member(folder: string, number: number, fields: object = {}): Promise<string> {
  const path = join(folder, `member-${number}.json`);
  const account = `0x${number.toString(16).padStart(40, "1")}`;
  const operator = `0x${number.toString(16).padStart(64, "0")}`;
  await writeFile(path, JSON.stringify({ account, operator, ...fields }));
  return path;
}

describe("mesh init", () => {
  afterEach(removeScratchFolders);

  it("creates a root CA, an account and parameters that only their owner can read", async () => {
    const folder = join(await scratchFolder(), "operator");
    const made = await swarmkeep(["mesh", "init", "--data", folder, "--local", "--json"]);
    expect(made.code, made.stderr).to.equal(0);
    const fields = JSON.parse(made.stdout) as Record<string, string>;
    expect(fields["account"]).to.match(/^0x[0-9a-fA-F]{40}$/);
    expect(fields["rootFingerprint"]).to.match(/^[0-9a-f]{64}$/);
    const operator = await openOperatorFolder(folder, PASSPHRASE);
    const root = Buffer.from(await operator.sealer.read(join(folder, "root-key.sealed"), "root CA key"));
    const account = Buffer.from((operator.wallet as BaseWallet).privateKey.slice(2), "hex");
    await operator.close();
    const secrets = [createPrivateKey({ key: root, format: "der", type: "pkcs8" }), account, PASSPHRASE];
    await expectNoSecretInFolder(folder, [...secrets, "PRIVATE KEY", '"privateKey"']);
    expectNoSecret(made.stdout + made.stderr, secrets);
  });

  it("uses the times of the named chain, and of a slow one by default", async () => {
    const folder = await scratchFolder();
    for (const [name, words] of [
      [DEFAULT_CHAIN, []],
      ["gnosis", ["--chain", "gnosis"]],
    ] as const) {
      const path = join(folder, name);
      const outcome = await swarmkeepInProcess(["mesh", "init", "--data", path, "--fast-keystore", ...words]);
      expect(outcome.code, outcome.stderr).to.equal(0);
      expect(await readFile(join(path, "mesh-parameters.json"), "utf8")).to.equal(
        formatParameters(presetWithBudget(CHAIN_PARAMETERS[name])),
      );
    }
    for (const words of [
      ["--chain", "bitcoin"],
      ["--chain", "sepolia", "--local"],
    ]) {
      expectSentence(
        await swarmkeepInProcess(["mesh", "init", "--data", join(folder, "x"), ...words]),
        "usage",
        "bad-choice",
      );
    }
    expect(await readdir(folder)).not.to.contain("x");
  });

  it("never overwrites keys", async () => {
    const folder = await scratchFolder();
    const made = await swarmkeepInProcess(["mesh", "init", "--data", folder, "--fast-keystore"]);
    expect(made.stdout).to.contain(`swarmkeep mesh found --data ${folder} --member FILES --rpc URLS --chain-id ID\n`);
    const before = await readFile(join(folder, "root-key.sealed"), "utf8");
    expectSentence(
      await swarmkeepInProcess(["mesh", "init", "--data", folder, "--fast-keystore"]),
      "usage",
      "operator-exists",
    );
    expect(await readFile(join(folder, "root-key.sealed"), "utf8")).to.equal(before);
  });

  it("asks for a passphrase, and leaves no files without one", async () => {
    const folder = join(await scratchFolder(), "operator");
    expectSentence(
      await swarmkeep(["mesh", "init", "--data", folder, "--fast-keystore"], {}),
      "usage",
      "passphrase-missing",
    );
    expect(await readdir(join(folder, "..")).catch(() => [])).to.deep.equal([]);
  });

  it("refuses a root certificate that cannot found a mesh, and leaves no account", async () => {
    const folder = await scratchFolder();
    const pem = join(folder, "bad.pem");
    await writeFile(pem, "-----BEGIN CERTIFICATE-----\nAAAA\n-----END CERTIFICATE-----\n");
    const operator = join(folder, "operator");
    const outcome = await swarmkeepInProcess(["mesh", "init", "--data", operator, "--external-root", pem]);
    expectSentence(outcome, "usage", "bad-root");
    expect(await readdir(operator).catch(() => [])).not.to.contain("account.json");
  });
});

describe("mesh deploy, certify and grant", () => {
  let chain: TestChain;
  let folder: string;
  let operator: string;

  before(async () => {
    chain = await startChain();
    folder = await scratchFolder();
    operator = join(folder, "operator");
    expect(
      (await swarmkeepInProcess(["mesh", "init", "--data", operator, "--local", "--fast-keystore"])).code,
    ).to.equal(0);
  });
  after(async () => {
    await chain.close();
    await removeScratchFolders();
  });

  /** In a separate process, which has to end although it has connected to a ledger. */
  function deploy(...words: string[]): ReturnType<typeof swarmkeep> {
    return swarmkeep(["mesh", "deploy", "--data", operator, "--own-node", ...words]);
  }

  /** For mistakes in the founder's own files. */
  function deployInProcess(...files: string[]): ReturnType<typeof swarmkeep> {
    const ledger = ["--own-node", "--rpc", chain.url, "--chain-id", "31337"];
    return swarmkeepInProcess(["mesh", "deploy", "--data", operator, ...ledger, "--member", ...files]);
  }

  async function members(count: number): Promise<string[]> {
    return Promise.all(Array.from({ length: count }, (_, i) => member(folder, i + 1)));
  }

  it("reports the missing option", async () => {
    const { code, stderr } = await swarmkeepInProcess(["mesh", "deploy", "--data", operator]);
    expect(code).to.equal(EXIT.usage);
    expect(stderr).to.match(/^error: required option '--rpc/);
  });

  it("refuses too few members before a transaction is sent", async () => {
    const few = await members(3);
    const outcome = await deployInProcess(...few);
    expectSentence(outcome, "usage", "too-few-members");
    expect(await readdir(operator)).not.to.contain("deployment.json");
  });

  it("refuses the same operator twice", async () => {
    const twice = [...(await members(7)), await member(folder, 8, { operator: `0x${"1".padStart(64, "0")}` })];
    expectSentence(await deployInProcess(...twice), "usage", "member-twice");
  });

  it("refuses another network than the given one", async () => {
    const outcome = await deploy("--rpc", chain.url, "--chain-id", "1", "--member", ...(await members(7)));
    expectSentence(outcome, "usage", "wrong-chain");
  });

  it("reports that no ledger responds", async () => {
    const outcome = await deploy(
      "--rpc",
      "http://127.0.0.1:9",
      "--chain-id",
      "31337",
      "--member",
      ...(await members(7)),
    );
    expectSentence(outcome, "network", "refused");
  });

  it("refuses a single endpoint unless it is your own node", async () => {
    const words = ["mesh", "deploy", "--data", operator, "--rpc", chain.url, "--chain-id", "31337", "--member"];
    expectSentence(await swarmkeepInProcess([...words, ...(await members(7))]), "usage", "too-few-endpoints");
  });

  it("accepts only URLs of nodes as endpoints", async () => {
    for (const rpc of ["hello", "ftp://127.0.0.1", "http://", "127.0.0.1:8545"]) {
      const words = ["mesh", "deploy", "--data", operator, "--own-node", "--rpc", rpc, "--chain-id", "31337"];
      const outcome = await swarmkeepInProcess([...words, "--member", ...(await members(7))]);
      expectSentence(outcome, "usage", "bad-url");
      expect(outcome.stderr).to.include(JSON.stringify(rpc));
    }
  });

  it("names the account without funds", async () => {
    const outcome = await deploy("--rpc", chain.url, "--chain-id", "31337", "--member", ...(await members(7)));
    expectSentence(outcome, "environment", "no-funds");
    expect(outcome.stderr).to.match(/0x[0-9a-fA-F]{40}/);
    expect(await readdir(operator)).not.to.contain("mesh.json");
  });

  it("names the invalid field of a member file", async () => {
    const bad = await member(folder, 9, { account: "0x12" });
    const outcome = await deployInProcess(bad);
    expectSentence(outcome, "usage", "bad-member");
    expect(outcome.stderr).to.contain("account must be an address");
  });

  it("names the invalid parameter", async () => {
    const path = join(operator, "mesh-parameters.json");
    const good = await readFile(path, "utf8");
    await writeFile(path, good.replace('"headSeconds": 10', '"headSeconds": 11'));
    const outcome = await deployInProcess(...(await members(7)));
    await writeFile(path, good);
    expectSentence(outcome, "usage", "bad-parameters");
    expect(outcome.stderr).to.contain("headSeconds must be a multiple of tickSeconds");
  });

  it("refuses times that the chain's finality cannot meet, and suggests others", async () => {
    const path = join(operator, "mesh-parameters.json");
    const good = await readFile(path, "utf8");
    const address = (JSON.parse(await readFile(join(operator, "account.json"), "utf8")) as { address: string }).address;
    await chain.rpc("hardhat_setBalance", `0x${address.replace(/^0x/, "")}`, "0xde0b6b3a7640000");
    // With phases of 600 s, and finality after 90 blocks of 12 s, every dealer would be late and slashed.
    const { timestamp } = (await chain.rpc("eth_getBlockByNumber", "latest", false)) as { timestamp: string };
    for (let i = 1; i <= 100; i++) await chain.rpc("evm_mine", Number(timestamp) + 12 * i);
    const slow = {
      ...(JSON.parse(good) as object),
      finalityBlocks: 90,
      phaseSeconds: 600,
      headLifetimeSeconds: 1_000,
      unbondingSeconds: 3_600,
    };
    await writeFile(path, JSON.stringify(slow));
    const words = ["--rpc", chain.url, "--chain-id", "31337", "--json", "--member", ...(await members(7))];
    // Times are compared only with a chain that produces blocks by itself.
    await chain.rpc("evm_setAutomine", false);
    const { code, stderr } = await deploy(...words);
    await chain.rpc("evm_setAutomine", true);
    expect(code, stderr).to.equal(EXIT.usage);
    const { error } = JSON.parse(stderr) as {
      error: { code: string; message: string; details: { least: object; changes: Record<string, number> } };
    };
    expect(error.code).to.equal("bad-parameters");
    expect(error.message).to.include(
      "takes up to 1080 s to finalise a block: phaseSeconds is 600 but must be at least 2208",
    );
    expect(error.details.least).to.have.keys("phaseSeconds", "headLifetimeSeconds", "unbondingSeconds");
    // No transaction was sent, and the contract accepts the values that the error suggests.
    expect(await readdir(operator)).not.to.contain("deployment.json");
    const { changes } = error.details;
    expect(brokenBounds({ ...LOCAL_PARAMETERS, ...slow, ...changes }, SLOW)).to.deep.equal([]);
    await writeFile(path, good);
  });

  it("refuses a wrong passphrase", async () => {
    const outcome = await swarmkeepInProcess(["mesh", "certify", "--data", operator], {
      SWARMKEEP_PASSPHRASE: "wrong",
    });
    expectSentence(outcome, "environment", "wrong-passphrase");
  });

  it("names the missing step before certifying, granting, admitting and naming a successor", async () => {
    expectSentence(await swarmkeepInProcess(["mesh", "certify", "--data", operator]), "usage", "no-mesh-file");
    for (const command of ["grant", "admit", "succeed", "rekey", "resize", "cancel-recovery"]) {
      const outcome = await swarmkeepInProcess(["mesh", command, "--data", folder]);
      expectSentence(outcome, "usage", "no-mesh-file");
      expect(outcome.stderr)
        .to.include("Add --mesh")
        .and.not.to.match(/mesh (init|found)/);
    }
    expectSentence(await swarmkeepInProcess(["mesh", "recover", "--data", folder]), "usage", "no-operator");
  });

  it("advises selecting an existing mesh, without asking for a passphrase", async () => {
    const outcome = await swarmkeepInProcess(["mesh", "migrate", "--data", folder], {});
    expectSentence(outcome, "usage", "no-operator");
    expect(outcome.stderr).to.match(/--data.*holder of the root key.*no mesh exists yet/s);
  });

  it("refuses a malformed proposal", async () => {
    const path = join(folder, "grant.json");
    await writeFile(path, "{");
    for (const command of ["grant", "admit", "succeed", "rekey", "resize", "cancel-recovery"]) {
      const outcome = await swarmkeepInProcess(["mesh", command, "--statement", path, "--data", operator]);
      expectSentence(outcome, "usage", "bad-statement");
    }
    expectSentence(
      await swarmkeepInProcess(["validator", "approve", "--statement", path, "--data", operator]),
      "usage",
      "bad-statement",
    );
  });

  describe("status with the file of another mesh", () => {
    const rootCertificate = new Uint8Array(300).fill(1);

    async function meshFile(name: string, fields: object): Promise<string> {
      const path = join(folder, name);
      await mkdir(folder, { recursive: true });
      const file = {
        meshId: new Uint8Array(32).fill(7),
        chainId: 31337n,
        anchor: ACCOUNT,
        deployedBlock: 0,
        rpc: [chain.url],
        ownNode: true,
        rootCertificate,
        rootFingerprint: fingerprintOf(rootCertificate),
        ...fields,
      };
      await writeFile(path, formatMeshFile(file));
      return path;
    }

    it("reports that there is no contract at the address", async () => {
      const path = await meshFile("nowhere.json", {});
      expectSentence(await swarmkeep(["mesh", "status", "--mesh", path]), "usage", "no-mesh");
    });

    it("reports another chain", async () => {
      const path = await meshFile("chain.json", { chainId: 5n });
      expectSentence(await swarmkeep(["mesh", "status", "--mesh", path]), "usage", "wrong-chain");
    });

    it("reports an unavailable ledger", async () => {
      const path = await meshFile("away.json", { rpc: ["http://127.0.0.1:9"] });
      expectSentence(await swarmkeep(["mesh", "status", "--mesh", path]), "network", "refused");
    });

    it("fails and exits after --wait if the ledger is silent", async () => {
      const silent = createServer(() => undefined).listen(0, "127.0.0.1");
      await once(silent, "listening");
      try {
        const path = await meshFile("silent.json", {
          rpc: [`http://127.0.0.1:${(silent.address() as AddressInfo).port}`],
        });
        expectSentence(await swarmkeep(["mesh", "status", "--mesh", path, "--wait=1s"]), "network", "status-late");
      } finally {
        silent.close();
      }
    });

    it("reports an invalid file", async () => {
      const path = join(folder, "none.json");
      await writeFile(path, "[]");
      expectSentence(await swarmkeepInProcess(["mesh", "status", "--mesh", path]), "environment", "mesh-file-damaged");
    });
  });
});
