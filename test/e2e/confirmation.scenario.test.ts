/** Every command that makes a permanent change, without a consent. Other scenarios run them with one. */
import { spawnSync } from "node:child_process";
import { generateKeyPairSync } from "node:crypto";
import { cp, mkdir, readFile, readdir, writeFile } from "node:fs/promises";
import { join } from "node:path";

import { expect } from "chai";
import type { Command } from "commander";

import { writeAccountKeystore } from "../../src/base/runtime/account-keystore.js";
import { openDataFolder } from "../../src/base/runtime/data-folder.js";
import { writeMeshFile } from "../../src/base/runtime/mesh-file.js";
import { LIGHT_KDF } from "../../src/base/runtime/sealed-file.js";
import { CHAIN_FILE, writeChainFile } from "../../src/chain/chain-file.js";
import { wholeProgram } from "../../src/cli/program.js";
import { createRegistrarFolder } from "../../src/fleet/registrar-folder.js";
import { putOnLedger } from "../../src/registrar/operations/register.js";
import { openRegistrar } from "../../src/registrar/session.js";
import { removeScratchFolders } from "../base/runtime/scratch.js";
import { answerAsNode, consortium, site } from "../chain/sites.js";
import { answered } from "../cli/at-terminal.js";
import { EXIT, MAIN, type Outcome } from "../cli/command-line.js";
import { swarmkeepInProcess } from "../cli/in-process.js";
import { withTool } from "../tools.js";
import { ON_DEMAND } from "./epochs.js";
import { RARE_HEADS, ScenarioMesh, tellLogsOnFailure } from "./harness.js";
import { PASSPHRASE } from "./waiting.js";

const ACCOUNT = `0x${"11".repeat(20)}`;
const MESH = "--mesh @operator/mesh.json";
const MEMBERS = `--member ${[1, 2, 3, 4].map((number) => `@../validator-${number}/member.json`).join(" ")}`;

/** The data folder, the command, its other words, and its description of the change. `@name` is a file of the test. */
const PERMANENT: readonly (readonly [string, string, string, RegExp])[] = [
  ["registrar", "revoke", "--device K-1", /revoke permanently:.*K-1/s],
  ["registrar", "fleet replace", "K-1 --out @tokens.csv", /revoke permanently and replace:.*K-1/s],
  ["registrar", "fleet erase-keys", "--include-unenrolled", /erases 1 key/],
  ["registrar", "fleet tighten", "--fleet FLEET", /stays tightened/],
  ["registrar", "fleet hand-over", `--fleet kiosks --registrar ${ACCOUNT}`, /lose all rights/],
  ["registrar", "fleet token revoke", "backend", /revoke a token/],
  ["registrar", "shards invalidate", "--fleet kiosks --version 1", /invalidate version 1/],
  ["registrar", "shards limit", "--device K-1", /exclude from the current shards:.*K-1/s],
  ["registrar", "shards limit", "--fleet kiosks --scope grp:city/kiosks", /exclude.*grp:city\/kiosks/],
  ["registrar", "shards replace-master", "", /new master/],
  ["registrar", "shards delegate", "--fleet kiosks --replace --out @delegated", /replace the delegated keys/],
  ["device", "device revoke", "--reason keyCompromise", /revoke device \d+ permanently/],
  ["customer", "keys delete", "deploy", /delete the key deploy/],
  ["customer", "keys import", "deploy @key.pem --delete-source --custodians 3", /overwrite and delete .*key\.pem/],
  ["validator", "validator exit", MESH, /can never register again/],
  ["validator", "validator declare-compromise", MESH, /group keys compromised/],
  ["validator", "validator replace-tls-key", "", /erase the TLS key/],
  ["node", "chain add", "--reader --member @node.json", /"f"/],
  ["node", "chain remove", "e", /"e"/],
  ["node", "chain replace", "d --member @node.json", /"f"/],
  ["node", "chain mint", `${ACCOUNT} 5ETH`, /5 ETH/],
  ["node", "chain fork", "bpo1 2131-05-31T12:00:00Z", /bpo1/],
  ["founder", "mesh found", `--rpc RPC --chain-id 31337 --own-node ${MEMBERS}`, /operator "operator 1"/],
  ["operator", "mesh certify", "--again", /certify the group keys of this committee/],
  ["operator", "mesh recover", MEMBERS, /request new group keys/],
  ["operator", "mesh recover", "", /continue the recovery/],
  ["operator", "mesh migrate", "--out @successor.json", /move the mesh/],
  ["operator", "mesh directory", "--replace", /with an empty one/],
  ["operator", "mesh root adopt", "", /root is valid until/],
  ["operator", "mesh root-crl", "--revoke 1", /cross-certificates of generation 1/],
  ["operator", "mesh issuer add", "", /P-256/],
  ["operator", "mesh issuer revoke", "1", /revoke issuer 1/],
  ["operator", "mesh issuer end-overlap", "", /previous P-256 root/],
  ["operator", "mesh update-profile", "", /adopt the current X\.509 profile/],
  ["operator", "mesh update-profile", "--end-overlap", /previous root/],
  ["operator", "mesh names permit", "example.com --end-overlap", /previous root/],
  ["operator", "mesh names withdraw", "example.com --end-overlap", /previous root/],
  ["operator", "mesh names share", "ca.example.com --end-overlap", /previous root/],
];

/** The commands whose submission is permanent, with the terms of a proposal. */
const PROPOSALS: Readonly<Record<string, string>> = {
  "mesh cancel-grant": "--grant 1",
  "mesh dissolve": `--beneficiary ${ACCOUNT}`,
  "mesh rekey": "",
  "mesh remove": "--account VALIDATOR --member @member.json",
  "mesh replace-registrar": `--grant 1 --new-registrar ${ACCOUNT}`,
  "mesh revoke": "--fleet FLEET",
  "mesh root replace": "",
  "mesh succeed": "--successor @other-mesh.json",
};

/** Without `--yes`, these never ask: the first only shows a statement, and the second refuses if devices have enrolled. */
const WITHOUT_QUESTION = ["validator approve", "fleet profile"];

function commandsWithYes(command: Command, words: readonly string[] = []): string[] {
  const own = command.options.some(({ long }) => long === "--yes") ? [words.join(" ")] : [];
  return [...own, ...command.commands.flatMap((inner) => commandsWithYes(inner, [...words, inner.name()]))];
}

describe("a permanent change", () => {
  let mesh: ScenarioMesh;
  let link: { close(): unknown } | undefined;
  const values: Record<string, string> = {};
  const folders: Record<string, string> = {};
  const { isTTY } = process.stdin;
  tellLogsOnFailure(() => mesh);

  const file = (...names: string[]): string => join(mesh.folder, "confirmation", ...names);
  const wordsOf = (party: string, line: string): string[] => [
    ...line
      .split(" ")
      .filter((word) => word !== "")
      .map((word) => (word.startsWith("@") ? file(word.slice(1)) : (values[word] ?? word))),
    `--data=${folders[party] ?? file(party)}`,
  ];
  const run = (party: string, line: string): Promise<Outcome> =>
    swarmkeepInProcess(wordsOf(party, line), { SWARMKEEP_PASSPHRASE: PASSPHRASE });

  async function done(party: string, line: string): Promise<Record<string, unknown>> {
    const { code, stdout, stderr } = await run(party, `${line} --json`);
    expect(code, stderr).to.equal(0);
    return JSON.parse(stdout) as Record<string, unknown>;
  }

  /** Returns the files of the test and of a party, and the number of transactions of all parties. */
  async function stateOf(party: string): Promise<unknown> {
    const files: Record<string, string> = {};
    for (const folder of [file(), folders[party] ?? []].flat()) {
      for (const entry of await readdir(folder, { recursive: true, withFileTypes: true })) {
        const path = join(entry.parentPath, entry.name);
        if (entry.isFile() && !/\block\b/.test(entry.name)) files[path] = await readFile(path, "base64");
      }
    }
    const accounts = [mesh.registrar.address, values["OPERATOR"], values["FOUNDER"]];
    const sent = accounts.map((account) => mesh.ledger.endpoint.send("eth_getTransactionCount", [account, "pending"]));
    return { files, sent: await Promise.all(sent) };
  }

  async function expectRefusal(party: string, line: string, change: RegExp): Promise<void> {
    const before = await stateOf(party);
    const { code, stdout, stderr } = await run(party, line);
    expect(stderr)
      .to.match(change)
      .and.match(/\(not-confirmed\)\n.* with --yes/);
    expect([code, stdout]).to.deep.equal([EXIT.refused, ""]);
    expect(await stateOf(party)).to.deep.equal(before);
  }

  before("prepare the folders on the mesh", async () => {
    process.stdin.isTTY = false;
    // Only a mesh with epochs can remove a member.
    mesh = await ScenarioMesh.found({ validators: 4, parameters: { ...RARE_HEADS, ...ON_DEMAND } });
    await mkdir(file());
    await cp(join(mesh.folder, "operator"), file("operator"), { recursive: true });
    await (await createRegistrarFolder(file("registrar"), PASSPHRASE, mesh.mesh, LIGHT_KDF)).close();
    await writeAccountKeystore(file("registrar", "account.json"), PASSPHRASE, mesh.registrar, LIGHT_KDF);
    await writeFile(file("list.csv"), "Serial number\nK-1\n");
    await done("registrar", "fleet add kiosks --scope grp:city/kiosks --inventory @list.csv --out @tokens.csv");
    await writeFile(file("token"), /^"K-1","(.*)"/m.exec(await readFile(file("tokens.csv"), "utf8"))?.[1] ?? "");
    await done("device", "device join --token-file @token");
    await done("registrar", "fleet provision counters --scope grp:city/counters --identity-keys 1");
    // A fleet that is not tightened, as of 0.7.0.
    const session = await openRegistrar(file("registrar"), PASSPHRASE);
    values["FLEET"] = String((await putOnLedger(session, { batch: "counters" }).finally(() => session.close())).fleet);
    await done("registrar", "fleet token create backend --all-fleets --allow show");
    await done("registrar", "shards init");
    await done("customer", "keys init --fast-keystore");
    await writeFile(
      file("key.pem"),
      generateKeyPairSync("ed25519").privateKey.export({ type: "pkcs8", format: "pem" }),
    );
    await writeMeshFile(file("other-mesh.json"), { ...mesh.mesh, meshId: new Uint8Array(32).fill(9), anchor: ACCOUNT });

    const { folder, account } = mesh.validator(1).place;
    await (await openDataFolder(file("validator"), "validator")).close();
    for (const name of ["account.json", "validator.json"]) await cp(join(folder, name), file("validator", name));
    const member = JSON.parse(await readFile(join(folder, "member.json"), "utf8")) as object;
    await writeFile(file("member.json"), JSON.stringify({ ...member, account: ACCOUNT }));
    const founder = String((await done("founder", "mesh init --local --seats 4 --fast-keystore"))["account"]);
    await mesh.fund([founder]);
    const operator = `0x${JSON.parse(await readFile(file("operator", "account.json"), "utf8")).address}`;
    Object.assign(values, { RPC: mesh.node.url, VALIDATOR: account, FOUNDER: founder, OPERATOR: operator });
  });

  before("prepare the node of a consortium of five", async () => {
    const { chain, sites } = await consortium(5);
    const [own] = sites;
    await (await openDataFolder(own.data, "validator")).close();
    await writeChainFile(own.folder.file(CHAIN_FILE), chain);
    await writeFile(file("node.json"), JSON.stringify({ node: (await site("f")).node }));
    folders["node"] = own.data;
    link = await answerAsNode(own, chain.roster);
  });

  after(async () => {
    process.stdin.isTTY = isTTY;
    await link?.close();
    await mesh?.close();
    await removeScratchFolders();
  });

  for (const [party, command, words, change] of PERMANENT) {
    const named = `${command} ${words.split(" ")[0]}`.trim();
    it(`\`${named}\` without a terminal describes its change, names --yes, and changes nothing`, () =>
      expectRefusal(party, `${command} ${words}`, change));
  }

  for (const [command, terms] of Object.entries(PROPOSALS)) {
    it(`\`${command}\` without a terminal proposes, but submits nothing without --yes`, async () => {
      await done("operator", `${command} ${terms} --out @proposal.json`);
      await expectRefusal("operator", `${command} --statement @proposal.json`, /mesh +0x[0-9a-f]{64}/);
    });
  }

  it("every command with --yes is tested without it", async () => {
    const tested = new Set([...PERMANENT.map(([, command]) => command), ...Object.keys(PROPOSALS)]);
    expect(commandsWithYes(await wholeProgram())).to.have.members([...tested, ...WITHOUT_QUESTION]);
  });

  it("a refusal with --json is one error, which has the change", async () => {
    const { stderr } = await run("registrar", "revoke --device K-1 --json");
    expect(JSON.parse(stderr).error.details.change.join()).to.contain("K-1");
  });

  it("a piped answer confirms no revocation", () => {
    const words = [MAIN, ...wordsOf("registrar", "revoke --device K-1")];
    const env = { SWARMKEEP_PASSPHRASE: PASSPHRASE };
    const { status, stderr } = spawnSync(process.execPath, words, { input: "y\n", env, encoding: "utf8" });
    expect([status, stderr.includes("(not-confirmed)")], stderr).to.deep.equal([EXIT.refused, true]);
  });

  withTool("script", "a real terminal", () => {
    it("Ctrl-D at the question declines a permanent change", async () => {
      const { code, shown } = await answered("\u0004", wordsOf("registrar", "fleet token revoke backend"));
      expect([code, shown.includes("(not-confirmed)")], shown).to.deep.equal([EXIT.refused, true]);
    });
  });
});
