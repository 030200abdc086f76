/** A founding up to the wait for validators. The guide's test continues with real ones. */
import { copyFile, cp, readFile, readdir, rename, rm, writeFile } from "node:fs/promises";
import { join } from "node:path";

import { p256 } from "@noble/curves/nist.js";
import { expect } from "chai";
import { id } from "ethers";

import { LASTING_EXPIRY } from "../../../src/base/statements/grant-term.js";
import { blstBls } from "../../../src/base/runtime/blst.js";
import { openDataFolder } from "../../../src/base/runtime/data-folder.js";
import { silentLogger } from "../../../src/base/runtime/log.js";
import { readMeshFile } from "../../../src/base/runtime/mesh-file.js";
import { type MeshLedger, VALIDATOR_STATES, withLedger, withSender } from "../../../src/committee/client/ledger.js";
import { expectFounders } from "../../../src/operator/mesh/first-keys.js";
import { describeGenesis } from "../../../src/operator/mesh/founders.js";
import { parseMember } from "../../../src/operator/mesh/genesis.js";
import { describeHolders } from "../../../src/operator/mesh/key-holders.js";
import { openOperatorFolder } from "../../../src/operator/mesh/operator-folder.js";
import { LOCAL_PARAMETERS } from "../../../src/committee/client/parameters.js";
import { meshContext } from "../../../src/committee/node/mesh-context.js";
import { register } from "../../../src/committee/node/office/membership.js";
import { openKeys, readAccount, readSettings } from "../../../src/daemon/settings.js";
import { changePassphrase } from "../../../src/commands/folders/passphrase-change.js";
import { sparePassphrase } from "../../../src/operator/roots/spare-folder.js";
import { NO_BACKUP_KEYS, RECIPIENT, backupKey } from "../../backup-key.js";
import { type TestChain, startChain } from "../../ledger/support/chain.js";
import { removeScratchFolders, scratchFolder } from "../../base/runtime/scratch.js";
import { answered } from "../../cli/at-terminal.js";
import { type Outcome, PASSPHRASE, expectSentence } from "../../cli/command-line.js";
import { swarmkeepInProcess } from "../../cli/in-process.js";
import { withTool } from "../../tools.js";

const ETHER = 10n ** 18n;
const NAMES = ["ACME Ltd", "Stadtwerke Köln", "東京電力", 'Evil"\n\u001b[2Kvalidator \u202e'];

describe("mesh found and mesh next", () => {
  let chain: TestChain;
  let top: string;
  const accounts = new Map<string, string>();
  let first: Outcome;
  const early = new Map<string, string>();

  const run = (folder: string, ...words: string[]): Promise<Outcome> =>
    swarmkeepInProcess([...words, "--data", join(top, folder)]);
  const memberFile = (i: number): string => join(top, `v${i}`, "member.json");
  const meshFile = (): string => join(top, "operator", "mesh.json");
  const balance = async (folder: string): Promise<bigint> =>
    BigInt((await chain.rpc("eth_getBalance", accounts.get(folder), "latest")) as string);

  async function setBalance(folder: string, wei: bigint): Promise<void> {
    await chain.rpc("hardhat_setBalance", accounts.get(folder), `0x${wei.toString(16)}`);
    // The final block needs a state root that includes the change.
    for (let i = 0; i < 2; i++) await chain.rpc("evm_mine");
  }

  async function init(folder: string, ...words: string[]): Promise<void> {
    const { stdout, stderr } = await run(folder, ...words, "--fast-keystore", "--json");
    expect(stderr).to.equal("");
    accounts.set(folder, (JSON.parse(stdout) as { account: string }).account);
  }

  const initValidator = (i: number, name: string): Promise<void> =>
    init(`v${i}`, "validator", "init", "--operator", name, "--listen", `127.0.0.1:${1 + i}`, "--scope", "grp:a");

  function found(folder: string, members = [0, 1, 2, 3], consent = ["--yes"]): Promise<Outcome> {
    const ledger = ["--rpc", chain.url, "--chain-id", "31337", "--own-node", "--wait", "1s", "--fund", "0.5ETH"];
    const grant = ["--initial-grant", join(top, "registrar", "initial-grant.json")];
    return run(folder, "mesh", "found", ...ledger, ...grant, ...consent, "--member", ...members.map(memberFile));
  }

  /** Without a passphrase. */
  async function next(folder: string, ...words: string[]): Promise<string> {
    const { stdout, stderr } = await swarmkeepInProcess(["mesh", "next", "--data", join(top, folder), ...words], {});
    expect(stderr).to.equal("");
    return stdout;
  }

  before(async () => {
    [chain, top] = [await startChain(), await scratchFolder()];
    for (const folder of ["operator", "other"]) await init(folder, "mesh", "init", "--local", "--seats", "4");
    for (const [i, name] of [...NAMES, "Latecomer"].entries()) await initValidator(i, name);
    await init("registrar", "fleet", "init", "--scope", "grp:plant", "--indexes", "100");
    const request = await readFile(join(top, "registrar", "initial-grant.json"), "utf8");
    expect(JSON.parse(request), "a grant that lasts as long as the root").to.include({ expiry: LASTING_EXPIRY });
    for (const folder of ["nobody", "operator", "v0", "registrar"]) early.set(folder, await next(folder));
    await setBalance("operator", 100n * ETHER);
    first = await found("operator");
  });
  after(async () => {
    await chain.close();
    await removeScratchFolders();
  });

  it("tells each participant the next step before the deployment", () => {
    expect(early.get("nobody")).to.include("swarmkeep mesh init").and.include("swarmkeep validator init");
    expect(early.get("operator")).to.match(/\[x\] root CA.*\n.*\[ \] contracts[^]*next +fund 0x.*mesh found/);
    expect(early.get("operator")).to.match(/^founder /);
    expect(early.get("v0")).to.include(`send ${memberFile(0)} to the founder`);
    expect(early.get("registrar")).to.match(/next +send .*initial-grant.json/);
  });

  it("shows the operators by name, and no character that could forge a line", () => {
    for (const i of [0, 1, 2]) expect(first.stderr).to.include(`${accounts.get(`v${i}`)}  operator "${NAMES[i]}"\n`);
    expect(first.stderr).to.include(String.raw`operator "Evil\"\n\u001b[2Kvalidator \u202e"`);
    expect(first.stderr).to.include(`${accounts.get("registrar")}  100 devices in grp:plant`);
    expect(first.stderr).to.match(/payments +6\.5 ETH/);
  });

  it("hands out the mesh file, and names the operators that it waits for", () => {
    expect(first.stdout).to.include(meshFile());
    expect(first.stderr).to.match(/not started: "ACME Ltd", "Stadtwerke Köln".*\(founding-waits\)/);
  });

  it("pays stake and gas once, and only to accounts that the root has signed", async () => {
    expect([await balance("v0"), await balance("registrar")]).to.deep.equal([(3n * ETHER) / 2n, ETHER / 2n]);
    await setBalance("v1", 0n);
    const before = await balance("operator");
    expect((await found("operator", [4, 1, 2, 3])).stderr).to.include("(founding-waits)");
    expect([await balance("operator"), await balance("v1"), await balance("v4")]).to.deep.equal([before, 0n, 0n]);
  });

  it("makes a payment that a crash has recorded but not sent", async () => {
    const path = join(top, "operator", "payments.json");
    const nonce = Number(await chain.rpc("eth_getTransactionCount", accounts.get("operator"), "latest"));
    const recorded = JSON.parse(await readFile(path, "utf8")) as object;
    await writeFile(path, JSON.stringify({ ...recorded, [accounts.get("v2") as string]: nonce }));
    await setBalance("v2", 0n);
    await found("operator");
    expect(await balance("v2")).to.equal((3n * ETHER) / 2n);
  });

  it("tells each participant the next step after the deployment", async () => {
    expect(await next("operator")).to.match(/\[ \] validators have staked \(0 of 4\)[^]*next +send .* to "ACME Ltd"/);
    expect(await next("v0", "--mesh", meshFile())).to.include(`swarmkeep validator run --mesh ${meshFile()} --data`);
    await setBalance("v3", ETHER);
    expect(await next("v3", "--mesh", meshFile())).to.match(/next +send 0x\w+ the stake of 1 ETH/);
    expect(await next("v4", "--mesh", meshFile())).to.match(/next +the genesis does not name .*mesh admit/);
  });

  it("lets the first registrar use its grant once it has the mesh file", async () => {
    expectSentence(await run("registrar", "fleet", "export", "a", "--device", "0"), "usage", "no-mesh-file");
    await copyFile(meshFile(), join(top, "registrar", "mesh.json"));
    expect(await next("registrar")).to.match(/\[x\] grant\n.*\[x\] funds[^]*next +wait for 0x/);
    expectSentence(
      await run("registrar", "fleet", "init", "--scope=grp:b", "--indexes=1"),
      "usage",
      "registrar-exists",
    );
  });

  it("spends nothing if the account cannot also make the payments", async () => {
    await setBalance("other", 5n * ETHER);
    const outcome = await found("other");
    expectSentence(outcome, "environment", "no-funds");
    expect(outcome.stderr).to.include("--fund needs 6.5 ETH more");
    expect(outcome.stderr).to.match(/Send it \d+\.\d{1,3} ETH/);
  });

  it("shows the genesis, but deploys and signs nothing without a confirmation", async () => {
    await setBalance("other", 50n * ETHER);
    const { stdin } = process;
    const { isTTY } = stdin;
    stdin.isTTY = false;
    const { stderr } = await found("other", undefined, []).finally(() => (stdin.isTTY = isTTY));
    expect(stderr).to.match(/operator "ACME Ltd"[^]*\(not-confirmed\)/);
    expect(await balance("other")).to.equal(50n * ETHER);
    expect(await readdir(join(top, "other"))).not.to.include("genesis.json");
  });

  it("the founding names the spare key, which the key of its recipient then proposes as the root", async () => {
    const spare = join(top, "operator", "spare-root");
    const propose = ["mesh", "root", "replace", "--spare", spare, "--out", join(top, "root.json")];
    const withoutKey = { ...NO_BACKUP_KEYS, SWARMKEEP_PASSPHRASE: PASSPHRASE };
    const refused = await swarmkeepInProcess([...propose, "--data", join(top, "operator")], withoutKey);
    expectSentence(refused, "usage", "identity-missing");
    await cp(join(top, "operator"), join(top, "copy"), { recursive: true, filter: (path) => !/lock\./.test(path) });
    const { stdout, stderr } = await run("copy", ...propose);
    expect(stdout, stderr).to.contain("validator approve");
  });

  it("a spare key's folder of an earlier version opens with the founder's passphrase", async () => {
    const [founder, spare] = [join(top, "upgraded"), join(top, "earlier-spare")];
    await cp(join(top, "operator"), founder, { recursive: true, filter: (path) => !/lock\./.test(path) });
    await rename(join(founder, "spare-root"), spare);
    const own = (await sparePassphrase(spare, backupKey)) ?? "";
    await changePassphrase(spare, { old: async () => own, next: PASSPHRASE });
    await rm(join(spare, "passphrase.age"));
    const propose = ["mesh", "root", "replace", "--spare", spare, "--out", join(top, "earlier.json")];
    const { stdout, stderr } = await run("upgraded", ...propose);
    expect(stdout, stderr).to.contain("validator approve");
  });

  it("the founding spends nothing for a mesh without a spare key, and names the step that makes one", async () => {
    const bare = (...words: string[]): Promise<Outcome> =>
      swarmkeepInProcess([...words, "--data", join(top, "bare")], {
        ...NO_BACKUP_KEYS,
        SWARMKEEP_PASSPHRASE: PASSPHRASE,
      });
    const made = await bare("mesh", "init", "--local", "--seats", "4", "--fast-keystore");
    expect(made.stdout).to.match(/^spare key +none yet.*mesh root spare --recipient/m);
    const ledger = ["--rpc", chain.url, "--chain-id", "31337", "--own-node"];
    const deploy = () => bare("mesh", "deploy", ...ledger, "--member", ...[0, 1, 2, 3].map(memberFile));
    const refused = await deploy();
    expectSentence(refused, "usage", "recipient-missing");
    expect(refused.stderr).to.contain("mesh root spare");
    expect((await bare("mesh", "root", "spare", "--recipient", RECIPIENT, "--fast-keystore")).code).to.equal(0);
    expectSentence(await deploy(), "environment", "no-funds");
  });

  it("continues with the signature of a root whose key is elsewhere", async () => {
    await init("offline", "mesh", "init", "--local", "--seats", "4", "--external-root", join(top, "other", "root.pem"));
    expect(await readdir(join(top, "offline"))).not.to.include("spare-root");
    await setBalance("offline", 50n * ETHER);
    expect((await found("offline")).stderr).to.include("(root-signature-needed)");
    const request = join(top, "offline", "to-sign", "genesis");
    expect(await next("offline")).to.include(`-out ${request}.sig ${request}.bin`);
    const owner = await openOperatorFolder(join(top, "other"), PASSPHRASE);
    const signature = await owner.root.sign("genesis", await readFile(`${request}.bin`)).finally(() => owner.close());
    await writeFile(`${request}.sig`, p256.Signature.fromBytes(signature).toBytes("der"));
    expect((await found("offline")).stderr).to.include("(founding-waits)");
    expect(await next("offline"))
      .to.include("[x] contracts and genesis")
      .and.not.include("openssl");
  });

  it("names the operators in the status, from the founder's folder only", async () => {
    const { stdout } = await run("operator", "mesh", "status");
    expect(stdout).to.match(new RegExp(`^validator +${accounts.get("v0")} .* operator "ACME Ltd"`, "m"));
    expect(stdout).not.to.include("\u001b");
    const other = await run("v0", "mesh", "status", "--mesh", meshFile());
    expect(other.stdout).to.include(accounts.get("v0")).and.not.include("ACME");
  });

  withTool("script", "a real terminal", () => {
    /** Registers the validator of a folder, as its first start would. */
    async function stake(ledger: MeshLedger, path: string): Promise<void> {
      const folder = await openDataFolder(path, "validator");
      const keys = await openKeys(folder, PASSPHRASE).finally(() => folder.close());
      const { mesh, addresses, endpoint } = ledger;
      const context = meshContext(mesh.meshId, mesh.chainId, addresses);
      const own = { context, keys, settings: await readSettings(path), bls: blstBls, log: silentLogger };
      await withSender(endpoint, (await readAccount(path, PASSPHRASE)).privateKey, (sender) =>
        register({ ...own, sender }, addresses.registry, ETHER),
      );
    }

    it("lets a validator exit at a terminal only after a yes", async () => {
      const path = join(top, "v2");
      const exit = ["validator", "exit", "--mesh", meshFile(), "--data", path];
      const variables = { HOME: top, SWARMKEEP_PASSPHRASE: PASSPHRASE };
      await setBalance("v2", 2n * ETHER);
      await withLedger(await readMeshFile(meshFile()), async (ledger) => {
        const entry = () => ledger.contracts.registry.validator(accounts.get("v2") as string);
        const state = async () => VALIDATOR_STATES[Number((await entry()).state)];
        await stake(ledger, path);
        const declined = await answered("n", exit, variables);
        expect(declined.shown).to.match(/can never register again[^]*stake of 1 ETH[^]*\(not-confirmed\)/);
        expect(await state()).to.equal("active");
        const agreed = await answered("y", exit, variables);
        expect([agreed.code, await state()], agreed.shown).to.deep.equal([0, "exiting"]);
      });
    });
  });
});

describe("the description of a genesis", () => {
  it("shows the DNS names and addresses that a registrar has put among its scopes", () => {
    const scopes = ["grp:plant", "grp:-dns/com/bank", "grp:-ip/0a000000/8"];
    const registrars = [{ account: `0x${"1".repeat(40)}`, scopes, indexes: 1n, candidates: 0n, expiry: 1n }];
    const text = describeGenesis({ members: [], registrars, parameters: LOCAL_PARAMETERS }, undefined, "1 ETH a day");
    expect(text).to.include("cost         1 ETH a day").and.to.include("rotation     none");
    expect(text.match(/(?<=all names in )[^,]+/g)).to.deep.equal(["bank.com", "10.0.0.0/8"]);
  });

  it("warns of a usage that a registrar has put among its scopes", () => {
    const scopes = ["grp:-use/codesigning"];
    const registrars = [{ account: `0x${"1".repeat(40)}`, scopes, indexes: 1n, candidates: 0n, expiry: 1n }];
    const text = describeGenesis({ members: [], registrars, parameters: LOCAL_PARAMETERS }, undefined, "");
    expect(text).to.match(/and the usage codeSigning, to sign programs and firmware\n +WARNING: usage=codeSigning/);
  });
});

describe("names of operators", () => {
  const member = { account: `0x${"1".repeat(40)}`, operator: id("ACME") };
  const holder = { ...member, seat: 1, endpoint: "a.example:1", position: 1, isOfFirst: true };

  it("have to match their hash, and may be absent as in earlier releases", () => {
    const parse = (name: unknown) => parseMember(JSON.stringify({ ...member, name }), "member.json");
    expect([parse("ACME").name, parse(undefined)]).to.deep.equal(["ACME", member]);
    for (const name of ["Bank", "", 7, "\ud800"]) expect(() => parse(name)).to.throw("name must be");
  });

  it("are shown for the holders of the keys", () => {
    expect(describeHolders([{ ...holder, name: "ACME\r" }])).to.include(String.raw`operator "ACME\r"  a.example:1`);
  });

  it("do not let a founding certify keys that an account outside the genesis holds", () => {
    expectFounders([holder], [member]);
    const stranger = { ...holder, account: `0x${"2".repeat(40)}`, name: "ACME" };
    expect(() => expectFounders([holder, stranger], [member])).to.throw(`does not name ${stranger.account}`);
  });
});
