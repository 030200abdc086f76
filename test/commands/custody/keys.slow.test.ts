/** `keys ...` and its agent with standard software: OpenSSH including a login to its server, git and OpenSSL. */
import { execFile, spawn } from "node:child_process";
import { once } from "node:events";
import { mkdir, readFile, stat, writeFile } from "node:fs/promises";
import { join } from "node:path";

import { expect } from "chai";

import type { Coordination } from "../../../src/custody/core/ceremony.js";
import { STEP } from "../../../src/custody/core/message.js";
import { createKey } from "../../../src/custody/client/custody-keys.js";
import { offeredKeys } from "../../../src/custody/ssh/offered-keys.js";
import { type RunningAgent, startSshAgent } from "../../../src/custody/ssh/ssh-agent.js";
import { FakeClock } from "../../../src/base/runtime/clock.js";
import { silentLogger } from "../../../src/base/runtime/log.js";
import {
  type CustodianServer,
  codeOf,
  newKey,
  openKeysClient,
  startCustodians,
} from "../../custody/client/custodian-servers.js";
import { removeScratchFolders, scratchFolder } from "../../base/runtime/scratch.js";
import { type Ran, withTool } from "../../tools.js";
import { MAIN, PASSPHRASE, expectSentence } from "../../cli/command-line.js";
import { swarmkeepInProcess } from "../../cli/in-process.js";
import { KEEPER, KEEPER_IDENTITY } from "../../custody/client/keeper.js";

/** Custodians that cannot be reached when they are to store their shares. */
function interrupted(ask: Coordination["ask"]): Coordination["ask"] {
  return async (custodian, step, messages) => {
    if (step === STEP.store) throw new Error("away");
    return ask(custodian, step, messages);
  };
}

describe("swarmkeep keys", () => {
  let folder: string;
  let servers: CustodianServer[];
  let agent: RunningAgent;
  let client: Awaited<ReturnType<typeof openKeysClient>>;
  let socket: string;
  let ssh: string;
  const clock = new FakeClock(Date.now());

  const recovery = (file: string) => ["--recovery", file, "--identity-file", join(folder, "keeper.key")];
  const keys = (...words: readonly string[]) =>
    swarmkeepInProcess(["keys", ...words, "--data", join(folder, "client")]);
  const json = async (...words: readonly string[]): Promise<Record<string, unknown>> => {
    const { code, stdout, stderr } = await keys(...words, "--json");
    expect(code, stderr).to.equal(0);
    return JSON.parse(stdout) as Record<string, unknown>;
  };
  /** Runs standard software with the agent and without the settings of this machine's user. */
  const tool = (command: string, args: readonly string[], cwd = folder): Promise<Ran> =>
    new Promise((resolve) => {
      const env = { PATH: process.env["PATH"], HOME: folder, GIT_CONFIG_NOSYSTEM: "1", SSH_AUTH_SOCK: socket };
      execFile(command, args, { cwd, env, encoding: "utf8", timeout: 120_000 }, (error, stdout, stderr) =>
        resolve({ code: error === null ? 0 : Number(error.code ?? 1), stdout, stderr }),
      ).stdin?.end();
    });

  before(async () => {
    folder = await scratchFolder();
    await writeFile(join(folder, "keeper.key"), KEEPER_IDENTITY);
    const { pin } = await json("init", "--fast-keystore", "--recovery-recipient", KEEPER);
    servers = await startCustodians(folder, 3, [String(pin).slice(2)], clock);
    const custodians = servers.map(
      ({ identity, endpoint }) => `${Buffer.from(identity.pin).toString("hex")}@${endpoint}`,
    );
    const created = await json("create", "deploy", "--custodian", ...custodians);
    expect(created).to.include({ name: "deploy", version: 1, threshold: 2, shares: 3 });
    ssh = String(created["ssh"]);
    await writeFile(join(folder, "deploy.pub"), `${ssh}\n`);
    await writeFile(join(folder, "key.pem"), String(created["pem"]));
    await writeFile(join(folder, "allowed"), `me@example.org ${ssh}\n`);
    await writeFile(join(folder, "release"), "a release");

    // The agent of `keys run`, in this process.
    client = await openKeysClient(join(folder, "client"), PASSPHRASE);
    socket = join(folder, "agent.sock");
    agent = await startSshAgent({
      path: socket,
      ...(await offeredKeys(client, { log: silentLogger })),
      log: silentLogger,
    });
  });
  after(async () => {
    await agent?.stop();
    client?.close();
    for (const server of servers ?? []) await server.stop();
    await removeScratchFolders();
  });

  it("signs files, which it and OpenSSL verify", async () => {
    const { signature } = await json("sign", "deploy", join(folder, "release"), "--out", join(folder, "signature"));
    expect(await json("verify", "deploy", join(folder, "release"), signature as string)).to.deep.equal({ valid: true });
    const verify = (file: string) => keys("verify", "deploy", join(folder, "release"), join(folder, file));
    expect((await verify("signature")).stdout).to.equal("valid\n");
    expectSentence(await verify("missing"), "usage", "bad-hex");
    for (const empty of ["", "0x", "/dev/null"]) {
      expect((await keys("verify", "deploy", join(folder, "release"), empty)).code, empty).not.to.equal(0);
    }
    expectSentence(
      await keys("verify", "deploy", join(folder, "deploy.pub"), signature as string),
      "refused",
      "wrong-signature",
    );
    const args = ["-verify", "-rawin", "-pubin", "-inkey", "key.pem", "-sigfile", "signature", "-in", "release"];
    const { code, stdout } = await tool("openssl", ["pkeyutl", ...args]);
    expect([code, stdout.trim()]).to.deep.equal([0, "Signature Verified Successfully"]);
  });

  withTool("ssh-keygen", "signatures by SSH", () => {
    it("is the agent with which ssh-keygen signs", async () => {
      const signed = await tool("ssh-keygen", ["-Y", "sign", "-n", "file", "-f", "deploy.pub", "release"]);
      expect(signed.code, signed.stderr).to.equal(0);
      const script = "ssh-keygen -Y verify -n file -f allowed -I me@example.org -s release.sig < release";
      const { code, stdout, stderr } = await tool("sh", ["-c", script]);
      expect(code, stderr).to.equal(0);
      expect(stdout).to.contain('Good "file" signature for me@example.org');
    });

    it("is the agent with which git signs commits", async () => {
      const repository = join(folder, "repository");
      const settings = [
        "gpg.format=ssh",
        `user.signingKey=key::${ssh}`,
        `gpg.ssh.allowedSignersFile=${join(folder, "allowed")}`,
        "user.name=me",
        "user.email=me@example.org",
      ].flatMap((setting) => ["-c", setting]);
      await mkdir(repository);
      expect((await tool("git", ["init", "-q"], repository)).code).to.equal(0);
      const committed = await tool("git", [...settings, "commit", "-S", "--allow-empty", "-qm", "x"], repository);
      expect(committed.code, committed.stderr).to.equal(0);
      const { code, stderr } = await tool("git", [...settings, "verify-commit", "HEAD"], repository);
      expect(code, stderr).to.equal(0);
      expect(stderr).to.contain('Good "git" signature for me@example.org');
    });
  });

  it("replaces a custodian once another approver has run the same command, and the delay has passed", async () => {
    const own = (...words: readonly string[]) =>
      swarmkeepInProcess(["keys", ...words, "--json", "--data", join(folder, "other")]);
    const { pin: user } = JSON.parse((await own("init", "--fast-keystore")).stdout) as { pin: string };
    const { pin: customer } = await json("init", "--fast-keystore");
    const [added] = await startCustodians(join(folder, "more"), 1, [String(customer).slice(2)]);
    const named = [...servers, added as CustodianServer].map(
      ({ identity: { pin }, endpoint }) => `${Buffer.from(pin).toString("hex")}@${endpoint}`,
    );
    const created = await json("create", "team", "--approver", user, "--custodian", ...named.slice(0, 3));
    await json("show", "team", "--out", join(folder, "team.cbor"));
    expect((await own("add", "team", join(folder, "team.cbor"))).code).to.equal(0);

    const change = ["rotate", "team", "--without", String(named[0]?.slice(0, 64)), "--custodian", String(named[3])];
    expectSentence(await keys(...change), "refused", "custody-approval");
    expect(await json("rotate", "team", "--cancel")).to.deep.equal({ name: "team", cancelled: true });
    expectSentence(await keys("rotate", "team", "--daily", "5"), "refused", "custody-approval");
    const { custodians } = (await json("show", "team")) as { custodians: { changes: { policy: object }[] }[] };
    expect(custodians[0]?.changes[0]?.policy).to.include({ daily: 5 });
    expect((await keys("show", "team")).stdout.match(/^.*daily.*$/gm), "once for people").to.deep.equal([
      "  + daily 5: awaits 1 more approval, and then the delay",
    ]);
    await json("rotate", "team", "--cancel");
    expect(JSON.parse((await own(...change)).stdout)).to.deep.equal({ name: "team", approved: true, missing: 1 });
    expectSentence(await keys(...change), "refused", "custody-approval");
    await clock.advance(7 * 86_400_000);
    expect(await json(...change)).to.include({ version: 2, ssh: created["ssh"] });
    await added?.stop();
  });

  it("gives a key to a new client by its two recovery files, which see what they approve", async () => {
    const named = servers.map(({ identity: { pin }, endpoint }) => `${Buffer.from(pin).toString("hex")}@${endpoint}`);
    const created = await json("create", "lost", "--custodian", ...named);
    const [one = "", two = ""] = created["recovery"] as string[];
    const own = (...words: readonly string[]) => swarmkeepInProcess(["keys", ...words, "--data", join(folder, "new")]);
    const { pin } = JSON.parse((await own("init", "--fast-keystore", "--json")).stdout) as { pin: string };
    const handover = ["rotate", "lost", "--customer", pin];
    expect((await own(...handover, ...recovery(one))).stdout).to.contain("awaits 1 more approval");
    const { stdout } = await own("approve", "lost", ...recovery(two));
    expect(stdout).to.contain(`+ customer ${pin}`).and.not.to.contain("+ custodian");
    await own("approve", "lost", ...recovery(two), "--sha256", String(/^change +(\w+)/.exec(stdout)?.[1]));
    await clock.advance(7 * 86_400_000);
    expect((await own(...handover)).stdout).to.contain(String(created["ssh"]));
  });

  it("needs an approval for another policy also after an interrupted creation", async () => {
    const { custodians, folder: own } = client;
    const { coordination } = custodians;
    custodians.coordination = (plan) => {
      const real = coordination.call(custodians, plan);
      return { ...real, ask: interrupted(real.ask) };
    };
    expect(await codeOf(createKey(client, "late", newKey(servers, 2, own.identity.pin)))).to.equal("custody-silent");
    custodians.coordination = coordination;
    expectSentence(await keys("rotate", "late", "--daily", "5"), "refused", "custody-approval");
  });

  it("replaces the shares, and schedules the deletion of a key, which can be cancelled", async () => {
    const rotated = await json("rotate", "deploy");
    expect(rotated).to.include({ version: 2, ssh });
    expectSentence(await keys("delete", "deploy", "--yes"), "refused", "custody-unapproved");
    const approve = ["approve", "deploy", ...recovery(join(folder, "client", "recovery", "deploy.2.recovery.age"))];
    const { requests } = (await json(...approve)) as { requests: { sha256: string }[] };
    await json(...approve, "--sha256", String(requests[0]?.sha256));
    const deleted = await json("delete", "deploy", "--yes");
    expect(Date.parse(String(deleted["deletion"]))).to.be.above(Date.now());
    expectSentence(await keys("sign", "deploy", join(folder, "release")), "refused", "custody-deletion");
    expect(await json("delete", "deploy", "--cancel")).to.deep.equal({ name: "deploy", deletion: null });
  });

  it("derives keys and authentication codes with a key of the kind prf", async () => {
    const named = servers.map(({ identity: { pin }, endpoint }) => `${Buffer.from(pin).toString("hex")}@${endpoint}`);
    const created = await json("create", "archive", "--kind", "prf", "--custodian", ...named);
    expect(created).to.include({ kind: "prf", threshold: 2 }).and.not.to.have.property("ssh");

    const fresh = await json("derive", "archive");
    const { stdout } = await keys("derive", "archive", String(fresh["context"]));
    expect(stdout)
      .to.match(/^0x[0-9a-f]{64}\n$/)
      .and.to.equal(`${String(fresh["key"])}\n`);
    const written = await json("derive", "archive", String(fresh["context"]), "--out", join(folder, "derived"));
    expect(written).not.to.have.property("key");
    expect(`0x${(await readFile(join(folder, "derived"))).toString("hex")}`).to.equal(fresh["key"]);
    expect((await stat(join(folder, "derived"))).mode & 0o777).to.equal(0o600);

    const { code } = await json("hmac", "archive", join(folder, "release"));
    expect(await json("hmac", "archive", join(folder, "release"), String(code))).to.deep.equal({ valid: true });
    const other = await keys("hmac", "archive", join(folder, "deploy.pub"), String(code));
    expectSentence(other, "refused", "wrong-code");
    expectSentence(await keys("derive", "deploy", "x"), "refused", "custody-kind");
    expectSentence(await keys("sign", "archive", join(folder, "release")), "refused", "custody-kind");
    expectSentence(await keys("derive", "archive", "x", "--bytes", "65"), "usage", "bad-number");
  });

  it("serves the transit API of Vault beside the SSH agent until it is stopped", async () => {
    const words = ["keys", "run", "--json", "--vault", "0", "--socket", join(folder, "own.sock")];
    const child = spawn(process.execPath, [MAIN, ...words, "--data", join(folder, "client")], {
      env: { PATH: process.env["PATH"], SWARMKEEP_PASSPHRASE: PASSPHRASE },
      stdio: ["ignore", "pipe", "ignore"],
    });
    const [line] = (await once(child.stdout, "data")) as [Buffer];
    const { vault } = JSON.parse(line.toString()) as { vault: { address: string; tokens: string } };
    const headers = { "x-vault-token": (await readFile(vault.tokens, "utf8")).trim() };
    const read = await fetch(`${vault.address}/v1/transit/keys/deploy`, { headers });
    expect(((await read.json()) as { data: object }).data).to.include({ type: "ed25519", latest_version: 1 });
    const created = await fetch(`${vault.address}/v1/transit/keys/new`, { method: "POST", headers });
    expect(await created.json())
      .to.have.property("errors")
      .that.matches(/start it with --custodian/);
    child.kill("SIGTERM");
    expect((await once(child, "exit"))[0]).to.equal(0);
  });

  it("reports an invalid name, custodian or number of shares", async () => {
    const pin = "ab".repeat(32);
    expectSentence(await keys("create", "../x", "--custodian", `${pin}@a:1`), "usage", "bad-key-name");
    expectSentence(await keys("create", "x", "--custodian", "a:1"), "usage", "bad-custodian");
    expectSentence(await keys("create", "x", "--custodian", `${pin}@a:1`), "usage", "custody-shares");
    const added = await keys("add", "x", join(folder, "deploy.pub"));
    expectSentence(added, "refused", "malformed");
    expect(added.stderr).to.contain("deploy.pub is not the record of a key").and.to.contain("keys show NAME --out");
  });
});
