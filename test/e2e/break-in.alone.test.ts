/**
 * Scenario: one party breaks in. The victims are the tutorial's fleet, and the stored mesh of 0.5.0 after the commands
 * that `doctor` advises.
 */
import { X509Certificate } from "node:crypto";
import { readFile } from "node:fs/promises";
import { join } from "node:path";

import { expect } from "chai";

import { pem } from "../../src/base/encoding/pem.js";
import { lockHolder } from "../../src/base/runtime/lock.js";
import { readMeshFile } from "../../src/base/runtime/mesh-file.js";
import { awaitReady } from "../../src/local/ready-file.js";
import { removeScratchFolders, scratchFolder } from "../base/runtime/scratch.js";
import { TUTORIAL } from "../docs/guides/pages.js";
import { pathWithProgram } from "../docs/guides/participants.js";
import { Terminal } from "../docs/guides/terminal.js";
import { type TutorialMesh, startTutorial } from "../docs/guides/tutorial.js";
import { divertedHandshake } from "../est/diverted-connection.js";
import { withTool } from "../tools.js";
import { type StolenValidator, stealValidator } from "./stolen-validator.js";
import { StoredMesh } from "./stored-mesh.js";
import { eventually } from "./waiting.js";
import { withConsent } from "../cli/permanent-commands.js";

/** The data folder of `up`. */
let folder: string;
/** Has the context of that mesh, and the TLS files of an agent in `lamp/tls`. */
let terminal: Terminal;
let thief: StolenValidator;

const byAllThree = (code: string): string[] => Array(3).fill(code);
const fetchText = async (url: string | URL): Promise<string> => (await fetch(url)).text();

async function type(line: string): Promise<string> {
  const { code, output } = await terminal.type(line);
  expect(code, `${line}\n${output()}`).to.equal(0);
  return output();
}

const untilShown = (read: () => Promise<string>, pattern: RegExp): Promise<unknown> =>
  eventually(`${pattern} shows`, async () => expect(await read()).to.match(pattern), 60);

/** Reads a page of each validator's side port, which `up` tells only to its explorer. */
async function sidePages(path: string): Promise<string[]> {
  const words = await readFile(`/proc/${(await lockHolder(join(folder, "explorer")))?.pid}/cmdline`, "utf8");
  const urls = words.split("\0").filter((word) => word.endsWith("/metrics"));
  expect(urls).to.have.length(4);
  return Promise.all(urls.map((url) => fetchText(new URL(path, url))));
}

async function countMetric(pattern: RegExp): Promise<number> {
  return (await sidePages("/metrics")).filter((page) => pattern.test(page)).length;
}

async function takeOver(files: string): Promise<unknown[]> {
  const handshake = await divertedHandshake(thief.tls.key, pem("CERTIFICATE", thief.certificate), (port) =>
    terminal.type(
      `curl --cacert ${files}/ca.crt --cert ${files}/tls.crt --key ${files}/tls.key --connect-to ::127.0.0.1: https://server.test:${port}`,
    ),
  );
  expect(handshake, "the handshake that curl has signed").not.to.equal(undefined);
  const certificate = new X509Certificate(await type(`cat ${files}/tls.crt`)).raw;
  return thief.forward({ certificate, handshake }, Number(await type("date +%s")));
}

async function expectReenrolment(serial: string): Promise<void> {
  await untilShown(() => type(`swarmkeep fleet show ${serial}`), /WARNING +another key was enrolled as this device/);
  expect(await countMetric(/^swarmkeep_reenrolment_timestamp_seconds\{/m)).to.be.at.least(3);
}

/** @param refusal the members' answer to a forwarded handshake */
function commonCases(refusal: string): void {
  it("certifies no validator's key for an agent after a diverted connection of curl", async () => {
    expect(await takeOver("lamp/tls")).to.deep.equal(byAllThree(refusal));
  });

  it("gives no share to a copy of a running validator, and reports the attempt", async () => {
    expect(await thief.askForShare()).to.deep.equal(byAllThree("repair-unconfirmed"));
    expect(await countMetric(/^swarmkeep_share_repair_timestamp_seconds\{.*"unconfirmed"/m)).to.equal(3);
    await untilShown(() => readFile(join(folder, "logs", "validator-1.log"), "utf8"), /refused to repair/);
  });

  it("lets no client of the chain rewrite a contract", async () => {
    const { rpc, anchor } = await readMeshFile(join(folder, "operator", "mesh.json"));
    async function call(method: string, ...rest: string[]): Promise<unknown> {
      const body = JSON.stringify({ jsonrpc: "2.0", id: 1, method, params: [anchor, ...rest] });
      const answer = await fetch(rpc[0] ?? "", {
        method: "POST",
        headers: { "content-type": "application/json" },
        body,
      });
      return ((await answer.json()) as { result: unknown }).result;
    }
    await call("anvil_setStorageAt", "0xffff", `0x${"7".repeat(64)}`);
    await call("anvil_setCode", "0x00");
    expect(await call("eth_getStorageAt", "0xffff", "latest")).to.equal(`0x${"0".repeat(64)}`);
    expect(await call("eth_getCode", "latest")).to.have.length.above(1_000);
  });

  it("shows the root key's request for a recovery without any setting", async () => {
    const warning = /the root key has requested a new committee/i;
    expect(await type("swarmkeep mesh status")).not.to.match(warning);
    await type(`swarmkeep mesh recover --yes --member ${folder}/validators/*/member.json`);
    await untilShown(() => type("swarmkeep mesh status"), warning);
    expect(await type("swarmkeep doctor --role founder")).to.match(/^WARNING +recovery/m);
    await untilShown(async () => (await sidePages("/health")).join(""), /("recovery": ?\{[^]*){4}/);
    expect(await countMetric(/^swarmkeep_recovery_deadline_timestamp_seconds\{/m)).to.equal(4);
    await untilShown(async () => fetchText(`${(await awaitReady(folder)).url}/api/overview`), warning);
  });
}

function onTutorial(): void {
  let mesh: TutorialMesh;
  before(async () => {
    mesh = await startTutorial(await pathWithProgram());
    await mesh.follow(TUTORIAL, ({ section }) => parseInt(section) <= 4);
    ({ folder, terminal } = mesh);
    thief = await stealValidator(folder);
  });
  after(() => mesh?.close());

  it("refuses a validator's certificate at the tutorial's nginx", async () => {
    await type(`mkdir -p member/tls; cp server/tls/{ca.crt,crl.pem} member/tls
      echo '${pem("CERTIFICATE", thief.certificate)}' > member/tls/tls.crt
      echo '${thief.tls.key.export({ format: "pem", type: "pkcs8" })}' > member/tls/tls.key`);
    expect(await type("call member")).to.contain("403 Forbidden");
  });

  it("leaves the registrar no device's key, and reports a key that it enrols", async () => {
    expect(await type("swarmkeep doctor --role registrar")).to.contain("no private keys of devices");
    const joinAsGate = "grep SN-003 tokens.csv | on intruder device join --token-file -";
    await type("mkdir intruder; (umask 077; openssl rand -hex 16 > intruder/passphrase)");
    expect((await terminal.type(joinAsGate)).output()).to.contain("(join-token-used)");
    expect(await countMetric(/^swarmkeep_reenrolment_timestamp_seconds\{/m)).to.equal(0);
    await type("swarmkeep fleet add first --reissue SN-003 --out tokens.csv");
    await type(joinAsGate);
    await expectReenrolment("SN-003");
  });

  commonCases("join-method");
}

function onStoredMesh(): void {
  let mesh: StoredMesh;
  let est: string[];
  let advised: string[];
  const advice = async (): Promise<string[]> =>
    (await type(`swarmkeep doctor --data ${folder}`)).match(/(?<=^WARNING +device-keys .*\n.*`)swarmkeep [^`]+/gm) ??
    [];

  before(async function () {
    mesh = await StoredMesh.unpack("0.5.0", "up", this);
    folder = mesh.folder;
    const HOME = await scratchFolder();
    const variables = { SWARMKEEP_CONTEXT: "local", SWARMKEEP_PASSPHRASE_FILE: mesh.file("passphrase") };
    terminal = new Terminal(HOME, { HOME, PATH: await pathWithProgram(), ...variables, ...mesh.clockVariables });
    const { output } = await terminal.type(`swarmkeep up --json --data ${folder} &`);
    const ready = await eventually("the mesh runs", async () => /^.*"ready":true.*\n/m.exec(output())?.[0], 500);
    ({ est } = JSON.parse(ready) as { est: string[] });
    for (const name of ["lamp", "meter"])
      await type(`swarmkeep device run --once --issuer ed25519 --data ${folder}/devices/${name} --out ${name}/tls`);
    thief = await stealValidator(folder);
    await untilShown(() => type(`swarmkeep doctor --data ${folder}/registrar`), /fleet 1 is tightened/);
    advised = await advice();
    for (const line of advised) await type(`swarmkeep ${withConsent(line.split(" ").slice(1)).join(" ")}`);
  });
  after(() => terminal?.stopJobs().finally(() => terminal.close()));

  it("`up` tightens the fleet unasked, and leaves the registrar's keys to the command that doctor names", () => {
    expect(advised.map((line) => line.split(" ").slice(1, 3).join(" "))).to.deep.equal(["fleet erase-keys"]);
  });

  it("leaves the registrar no enrolled device's key, and reports a key that it enrols", async () => {
    const copy = await terminal.type(`swarmkeep device init ${folder}/registrar/batches/lamps/devices/0 --data copy`);
    expect(copy.output()).to.contain("(key-missing)");
    await type(`openssl req -new -newkey ed25519 -noenc -keyout other.key -subj /CN=other -out other.csr
      swarmkeep fleet code lamps --device SN-002 --csr other.csr --out code
      openssl req -in other.csr -outform DER | base64 | curl -sS --fail-with-body --cacert lamp/tls/ca.crt -u "257:$(cat code)" \\
        --data-binary @- -H 'content-type: application/pkcs10' https://${est[0]}/.well-known/est/simpleenroll`);
    await expectReenrolment("SN-002");
  });

  commonCases("wrong-key");
}

describe("one break-in", () => {
  after(removeScratchFolders);
  withTool("nginx", "the tutorial", () => void describe("on the tutorial's fleet", onTutorial), "-v");
  describe("on the stored mesh of 0.5.0", onStoredMesh);
});
