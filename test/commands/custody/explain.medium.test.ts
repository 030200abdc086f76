/** `keys create --custodians`, `keys explain`, `keys custodians` and `keys identify`. */
import { writeFile } from "node:fs/promises";
import { join } from "node:path";

import { expect } from "chai";
import { Wallet } from "ethers";

import { type CustodianServer, startCustodians } from "../../custody/client/custodian-servers.js";
import { removeScratchFolders, scratchFolder } from "../../base/runtime/scratch.js";
import { expectSentence } from "../../cli/command-line.js";
import { swarmkeepInProcess } from "../../cli/in-process.js";
import { KEEPER } from "../../custody/client/keeper.js";

describe("swarmkeep keys explain", () => {
  let folder: string;
  let servers: CustodianServer[];
  let file: string;

  const keys = (...words: readonly string[]) =>
    swarmkeepInProcess(["keys", ...words, "--data", join(folder, "client")]);
  const json = async (...words: readonly string[]): Promise<Record<string, unknown>> => {
    const { code, stdout, stderr } = await keys(...words, "--json");
    expect(code, stderr).to.equal(0);
    return JSON.parse(stdout) as Record<string, unknown>;
  };

  before(async () => {
    folder = await scratchFolder();
    const { pin } = await json("init", "--fast-keystore", "--recovery-recipient", KEEPER);
    servers = await startCustodians(folder, 4, [String(pin).slice(2)]);
    file = join(folder, "candidates.txt");
    const line = ({ identity, endpoint }: CustodianServer, i: number): string =>
      `${Buffer.from(identity.pin).toString("hex")}@${endpoint} Operator ${i < 2 ? "A" : i}`;
    await writeFile(file, `${servers.map(line).join("\n")}\n${"0".repeat(64)}@127.0.0.1:1 Nobody\n`);
  });
  after(async () => {
    for (const server of servers ?? []) await server.stop();
    await removeScratchFolders();
  });

  it("tells why the custodians of a key were chosen, the same each time", async () => {
    const created = await json("create", "deploy", "--custodians", "3", "--candidates", file);
    expect(created).to.include({ kind: "ed25519", threshold: 2, shares: 3 }).and.not.have.property("warning");
    const { chosen, asked } = await json("explain", "deploy");
    const { judged, ...facts } = chosen as { judged: { endpoint: string; verdict: string; reason: string }[] };
    expect(facts).to.include({ count: 3, threshold: 2, candidates: 5, limit: 1, concentration: 1 });
    const taken = judged.filter(({ verdict }) => verdict === "chosen").map(({ endpoint }) => endpoint);
    expect(taken).to.have.length(3).and.deep.equal(created["custodians"]);
    expect(judged.at(-1)).to.include({ endpoint: "127.0.0.1:1", verdict: "unusable" });
    expect((asked as { first: boolean }[]).filter(({ first }) => first)).to.have.length(2);

    const { stdout } = await keys("explain", "deploy");
    expect(stdout).to.match(/^On .*, 3 of 5 candidates were chosen for 3 shares, of which 2 use the key\./);
    for (const { endpoint, reason } of judged) expect(stdout).to.contain(endpoint).and.contain(reason);
    expect(stdout).to.match(/An operation now asks 127\.0\.0\.1:\d+, 127\.0\.0\.1:\d+ first/);
  });

  it("tells how the shares of a key were divided", async () => {
    const created = await json("create", "weighted", "--custodians", "4", "--shares", "5", "--candidates", file);
    expect(created).to.include({ threshold: 3, shares: 5 });
    const { weights } = (await json("explain", "weighted")) as {
      weights: { fewest: number; custodians: { operator: string; shares: number }[] };
    };
    expect(weights.fewest).to.equal(2);
    expect(weights.custodians.find(({ shares }) => shares === 2)?.operator).to.match(/^Operator [23]$/);
  });

  it("lists the custodians of a key, and the candidates for others", async () => {
    type Rows = { endpoint: string; state: string; trust: number; shares?: number }[];
    const own = (await json("custodians", "deploy"))["custodians"] as Rows;
    expect(own.map(({ state, shares }) => `${state} ${shares}`)).to.deep.equal(Array(3).fill("current 1"));
    const all = (await json("custodians", "--candidates", file))["custodians"] as Rows;
    expect(all.map(({ state }) => state)).to.deep.equal([
      ...Array(4).fill("available"),
      "127.0.0.1:1 refuses connections",
    ]);
    expect((await keys("custodians", "deploy")).stdout).to.match(
      /^custodian +shares +trust +latency +bandwidth +attestation +state\n0x\S+ +1 +0\.5/,
    );
  });

  it("warns that --attested has no effect on the candidates of a file", async () => {
    const options = ["--candidates", file, "--attested", "ab".repeat(32)];
    for (const words of [["custodians"], ["create", "lenient", "--custodians", "3"]]) {
      const { code, stderr } = await keys(...words, ...options);
      expect(code, stderr).to.equal(0);
      expect(stderr).to.contain(`--attested has no effect on the candidates in ${file}`);
    }
    expect((await keys("custodians", "--candidates", file)).stderr).to.equal("");
  });

  it("lists and uses other keys if the file of one is damaged", async () => {
    await writeFile(join(folder, "client", "keys", "broken.cbor"), "damaged");
    expect((await keys("list")).stdout).to.match(/^broken {2}damaged\nssh-ed25519 /);
    expectSentence(await keys("show", "broken"), "environment", "key-damaged");
  });

  it("lets another client sign as an account, with a custodian as coordinator", async () => {
    const other = (...words: readonly string[]) =>
      swarmkeepInProcess(["keys", ...words, "--data", join(folder, "other")]);
    const wallet = Wallet.createRandom();
    const record = join(folder, "shared.cbor");
    await json("create", "shared", "--custodians", "3", "--candidates", file, "--user", `account:${wallet.address}`);
    await json("show", "shared", "--out", record);
    await other("init", "--fast-keystore", "--coordinator", "custodian");
    await other("add", "shared", record);

    const until = new Date(Date.now() + 30 * 86_400_000).toISOString().slice(0, 10);
    const identify = ["identify", "--account", wallet.address, "--until", until];
    const [text = ""] = (await other(...identify)).stdout.split("\n");
    expectSentence(
      await other(...identify, "--account-signature", wallet.signMessageSync(`${text} `)),
      "refused",
      "custody-grant",
    );
    expectSentence(await other("sign", "shared", file), "refused", "custody-user");
    expect((await other(...identify, "--account-signature", wallet.signMessageSync(text))).stdout).to.contain(
      "account:0x",
    );
    const { stdout: signature } = await other("sign", "shared", file);
    expect(await json("verify", "shared", file, signature.trim())).to.deep.equal({ valid: true });
    const pin = String((await json("identify"))["user"]);
    const own = wallet.signMessageSync(text.replace(/0x\w+/, pin));
    expectSentence(await keys(...identify, "--account-signature", own), "usage", "client-owns-keys");
  });

  it("asks for either custodians or their number, and refuses a count that no key can have", async () => {
    expectSentence(await keys("create", "x"), "usage", "which-custodians");
    expectSentence(await keys("create", "x", "--custodians", "2"), "usage", "bad-number");
    expectSentence(await keys("create", "x", "--custodians", "3"), "usage", "no-candidates");
    expectSentence(await keys("create", "x", "--custodians", "5", "--candidates", file), "refused", "custodians-few");
    expectSentence(await keys("explain", "unknown"), "usage", "key-unknown");
  });
});
