/** `onboard` and `fleet add` on a ledger in this process. Stubs stand in for the validators. */
import { generateKeyPairSync } from "node:crypto";
import { appendFile, readFile, rename, rm, stat, truncate, writeFile } from "node:fs/promises";
import { join } from "node:path";

import { expect } from "chai";
import { getBytes } from "ethers";
import { network } from "hardhat";

import {
  type OnboardRequest,
  type RegistrarSession,
  add,
  onboard,
  openRegistrar,
  provision,
  register,
} from "../../../src/api/registrar.js";
import { encodeCbor } from "../../../src/base/encoding/cbor.js";
import { writeAccountKeystore } from "../../../src/base/runtime/account-keystore.js";
import { LIGHT_KDF, openSealer } from "../../../src/base/runtime/sealed-file.js";
import { JOIN_METHOD } from "../../../src/base/statements/cose.js";
import { refused } from "../../../src/base/statements/errors.js";
import { quorumOf } from "../../../src/base/statements/quorum.js";
import { decodeJoinToken, encodeJoinToken } from "../../../src/ca/client/provisioning/join-token.js";
import type { Validators } from "../../../src/ca/client/swarm-signature.js";
import { decodeEnrolmentCodes } from "../../../src/ca/core/enrolment-codes.js";
import { hasSignedUses } from "../../../src/ca/core/first-boot.js";
import { BATCH_SCOPES, decodeDevicePage, decodeDevicePages } from "../../../src/ca/core/names/device-page.js";
import { CA_PATH } from "../../../src/ca/core/paths.js";
import { TOKEN_FILE_LIMITS } from "../../../src/commands/fleet/token-file.js";
import { checkFleetScopes } from "../../../src/commands/doctor/fleet-scopes.js";
import { policyOf } from "../../../src/fleet/fleet-policy.js";
import { openInventory } from "../../../src/fleet/inventory/inventory.js";
import { createRegistrarFolder } from "../../../src/fleet/registrar-folder.js";
import { LedgerError } from "../../../src/ledger/errors.js";
import { TransactionSender } from "../../../src/ledger/sender.js";
import { isBelowWholeGrant } from "../../../src/local/own-scopes.js";
import { type DeviceOrder, placeFor } from "../../../src/local/single-fleet.js";
import { BLANK } from "../../../src/registrar/audit/entries.js";
import { AuditStore } from "../../../src/registrar/audit/store.js";
import { PATH } from "../../../src/committee/core/api.js";
import { versionHeaders } from "../../../src/committee/core/member-version.js";
import { giveCodes } from "../../../src/fleet/enrolment-code.js";
import { openBatch } from "../../../src/registrar/batches.js";
import { confirmBatchScopes } from "../../../src/registrar/batch-scopes.js";
import { Connections } from "../../../src/registrar/connections.js";
import { ONBOARD } from "../../../src/registrar/http/onboard-route.js";
import { inOfficeSince, isStranded, renewableSince } from "../../../src/registrar/onboarding/stranded.js";
import { removeScratchFolders, scratchFolder } from "../../base/runtime/scratch.js";
import { TEST_MESH } from "../../base/runtime/test-mesh-file.js";
import { PASSPHRASE } from "../../cli/command-line.js";
import { swarmkeepInProcess } from "../../cli/in-process.js";
import { REGISTRAR } from "../../committee/client/mesh-ledger.js";
import { type Mesh, SCOPES, word } from "../../contracts/mesh.js";
import { giveGrant, revoke } from "../../contracts/move-fixture.js";
import { POLICY, withFleet } from "../../contracts/shard-map-fixture.js";
import { codeOf, errorOf } from "../../errors.js";
import { type Served, serve } from "../../ledger/support/serve.js";
import { withoutDiskSynchronisation } from "../../savings.js";

const publicKey = (): string =>
  generateKeyPairSync("ed25519").publicKey.export({ format: "pem", type: "spki" }) as string;
const requestOf = (name: string, ...serials: string[]): OnboardRequest => ({
  name,
  scope: "geo:u33",
  devices: serials.map((serialNumber) => ({ serialNumber })),
});

describe("adding devices with join tokens", () => {
  withoutDiskSynchronisation();
  const { use } = Connections.prototype;
  let mesh: Mesh;
  let served: Served;
  let session: RegistrarSession;
  let members: "working" | "of 0.7.0" | "refusing to tighten" | "refusing codes" | "refusing proofs";
  let uploads = 0;
  let lastUpload: Uint8Array;
  const givenScopes: string[] = [];

  const nonce = (): Promise<number> => mesh.registrar.getNonce();

  const noRoute = (): Error => refused("not-found", "there is no such route", "Check the path.");

  async function answer({ path, body }: { path: string; body: Uint8Array }) {
    if (path === PATH.status) return { headers: versionHeaders(members === "of 0.7.0" ? "0.7.0" : "0.8.0") };
    if (path.startsWith(CA_PATH.tightenedFleets)) return { body: encodeCbor(members !== "refusing to tighten") };
    if (path === CA_PATH.firstBootBatches && members !== "refusing proofs") return { body: encodeCbor(null) };
    if (path === CA_PATH.batchScopes && members !== "of 0.7.0") {
      givenScopes.push(...decodeDevicePages(body).map((page) => decodeDevicePage(page, BATCH_SCOPES).values.join("")));
      return { body: encodeCbor(null) };
    }
    if (path !== CA_PATH.enrolmentCodes) throw noRoute();
    if (members === "refusing codes") throw refused("stub", "not now", "Wait.");
    uploads++;
    lastUpload = body;
    return { body: new Uint8Array() };
  }

  before(async () => {
    mesh = await withFleet(await network.create(), 3n);
    // The folder lacks that fleet, which would stop every founding.
    await revoke(mesh, [0], [0b111n]);
    served = await serve({
      async request(call) {
        // Makes the transaction's block final.
        const result = await mesh.on.provider.request(call);
        if (call.method === "eth_sendRawTransaction") await mine();
        return result;
      },
    });
    const place = { chainId: mesh.chainId, meshId: getBytes(mesh.meshId), anchor: await mesh.anchor.getAddress() };
    const file = { ...TEST_MESH, ...place, deployedBlock: 0, rpc: [served.url], ownNode: true };
    const path = join(await scratchFolder(), "registrar");
    await (await createRegistrarFolder(path, PASSPHRASE, file, LIGHT_KDF)).close();
    await writeAccountKeystore(join(path, "account.json"), PASSPHRASE, REGISTRAR, LIGHT_KDF);
    session = await openRegistrar(path, PASSPHRASE);
    const seats = await session.connected(({ ledger }) => ledger.contracts.groupKeys.committee());
    const validators = {
      trust: { keys: {} },
      quorum: quorumOf(seats.length),
      members: [...seats].map((account, i) => ({ account: getBytes(account), seat: i + 1, endpoint: "stub" })),
      client: () => ({ request: answer }),
    } as unknown as Validators;
    Connections.prototype.use = function (work) {
      return use.call(this, ({ ledger }) => work({ ledger, validators: async () => validators })) as never;
    };
  });
  beforeEach(() => void (members = "working"));
  after(async () => {
    Connections.prototype.use = use;
    await session.close();
    await served.close();
    await removeScratchFolders();
  });

  async function mine(): Promise<void> {
    for (let i = 0; i < 4; i++) await mesh.on.provider.request({ method: "evm_mine" });
  }

  it("creates a fleet without csr, changes nothing when repeated, and appends only new devices", async () => {
    const first = await onboard(session, requestOf("lamps", "L-1", "L-2"));
    const { joinMethods } = await session.connected(({ ledger }) => policyOf(ledger, first.fleet));
    expect([first.added, joinMethods & JOIN_METHOD.csr]).to.deep.equal([2, 0]);
    const before = [await nonce(), uploads];
    const again = await onboard(session, requestOf("lamps", "l-2", "L-1"));
    expect(again).to.deep.include({ isChanged: false, tokens: first.tokens.map((one) => ({ ...one, isNew: false })) });
    expect([await nonce(), uploads]).to.deep.equal(before);
    const longer = await onboard(session, { ...requestOf("lamps", "L-3", "L-1"), scope: undefined });
    expect([longer.fleet, longer.added, ...longer.tokens.map(({ isNew }) => isNew)]).to.deep.equal([
      first.fleet,
      1,
      false,
      true,
    ]);
    await rename(join(session.folder, "batches", "lamps.2"), join(session.folder, "lost"));
    expect(await codeOf(onboard(session, requestOf("lamps", "L-3")))).to.equal("batch-missing");
  });

  it("gives tokens and first-boot codes signed uses, although the members report no ability", async () => {
    const areSigned = (): boolean[] => decodeEnrolmentCodes(lastUpload).codes.map(hasSignedUses);
    const { fleet } = await onboard(session, requestOf("lamps-signed", "SIGNED-1"));
    expect(areSigned()).to.deep.equal([true]);
    await provision(session, { batch: "signed", scope: "geo:u33", devices: [{}, {}], firstBoot: "agent" });
    await register(session, { batch: "signed", fleet });
    await session.connected(async ({ ledger, validators }) => {
      const [batch, committee] = [await openBatch(session.registrar, "signed", {}), await validators()];
      // No member can be reached for any question, but the uploads arrive.
      const request = (one: { method: string; path: string; body: Uint8Array }) =>
        one.method === "GET" ? Promise.reject(new Error("connection lost")) : answer(one);
      const unreachable = { ...committee, client: () => ({ request }) } as unknown as Validators;
      await giveCodes(ledger, unreachable, session.registrar.wallet, batch, { lifetimeSeconds: 600 });
    });
    expect(areSigned()).to.deep.equal([true, true]);
  });

  it("issues no token while members pose as a version that needs no proof of a first-boot batch", async () => {
    const before = uploads;
    members = "refusing proofs";
    expect(await codeOf(onboard(session, requestOf("lamps-signed", "SIGNED-2")))).to.equal("too-few-validators");
    expect(uploads).to.equal(before);
  });

  it("issues no token before the fleet is tightened", async () => {
    const [request, before] = [requestOf("gates", "GATE-1"), [await nonce(), uploads]];
    members = "refusing to tighten";
    expect([await codeOf(onboard(session, request)), uploads]).to.deep.equal(["too-few-parts", before[1]]);
    members = "refusing codes";
    expect(await codeOf(onboard(session, request))).to.equal("too-few-validators");
    members = "working";
    expect((await onboard(session, request)).tokens).to.have.length(1);
    expect(await nonce()).to.equal(before[0]! + 1);
  });

  for (const isMined of [true, false]) {
    it(`registers devices once after an interrupted transaction that was ${isMined ? "mined" : "overtaken"}`, async () => {
      const [{ prototype }, request] = [TransactionSender, requestOf(`mined-${isMined}`, `I-${isMined}`)];
      const [{ send }, base] = [prototype, 256 * Math.ceil(Number(await mesh.fleets.nextIndex()) / 256)];
      prototype.send = async ({ to, data }) => {
        prototype.send = send;
        if (isMined) await mesh.registrar.sendTransaction({ to: to ?? null, data });
        else await mesh.fleets.connect(mesh.registrar).registerFleet(1, SCOPES, POLICY, word(9), base, 1);
        await mine();
        throw new LedgerError("outcome-unknown", "the outcome of the transaction is unknown");
      };
      expect(await codeOf(onboard(session, request))).to.equal("outcome-unknown");
      if (!isMined) await revoke(mesh, [base / 256], [1n]);
      expect((await onboard(session, request)).tokens[0]?.index).to.equal(isMined ? base : base + 256);
    });
  }

  it("refuses wrong requests, and leaves nothing that blocks the corrected one", async () => {
    await provision(session, { batch: "delivered", scope: "grp:city", devices: [{}], firstBoot: "agent" });
    const wrong: [string, Partial<OnboardRequest>][] = [
      ["option-missing", { scope: undefined }],
      ["option-missing", { devices: undefined }],
      ["scope-not-allowed", { scope: "grp:elsewhere" }],
      ["x509-not-offered", { quota: 60_000 }],
      ["batch-exists", { name: "delivered" }],
      ["bad-name", { name: "../up" }],
      ["bad-number", { tokenLifetimeSeconds: 31 * 86_400 }],
      ["bad-inventory", { devices: [{ serialNumber: "" }] }],
      ["unknown-fleet", { devices: undefined, reissue: true }],
      ["unknown-fleet", { update: true }],
    ];
    for (const [code, change] of wrong)
      expect(await codeOf(onboard(session, { ...requestOf("pumps", "P-0"), ...change }))).to.equal(code);
    expect((await onboard(session, requestOf("pumps", "P-1"))).added).to.equal(1);
  });

  it("gives listed keys a token without a code, and refuses a changed or repeated key", async () => {
    const key = publicKey();
    const withKey = (serialNumber: string, own: string) =>
      onboard(session, { ...requestOf("keys"), devices: [{ serialNumber, key: own }] });
    expect(decodeJoinToken((await withKey("K-1", key)).tokens[0]!.token).code).to.equal(null);
    expect(await codeOf(withKey("K-1", publicKey()))).to.equal("bad-inventory");
    expect(await codeOf(withKey("K-2", key))).to.equal("bad-inventory");
  });

  it("issues no unasked token for a device of another command, and none for a revoked device", async () => {
    const { fleet, tokens } = await onboard(session, requestOf("mixed", "M-1"));
    await add(session, { fleet, devices: [{ serialNumber: "M-2" }] });
    await revoke(mesh, [tokens[0]!.index / 256], [1n]);
    const result = await onboard(session, requestOf("mixed", "M-1", "M-2"));
    expect([result.isChanged, result.tokens.length, result.warnings.length]).to.deep.equal([false, 0, 2]);
    expect(await codeOf(onboard(session, { name: "mixed", reissue: ["M-1"] }))).to.equal("revoked");
    const call = {
      session,
      body: { ...requestOf("mixed", "M-2"), reissue: "all" },
      caller: "api",
      idempotencyKey: "1",
    };
    const reissued = await ONBOARD.perform(call as never);
    expect(reissued)
      .to.include({ isChanged: true })
      .and.to.deep.equal(await ONBOARD.perform(call as never));
  });

  it("restores a lost file of tokens, keeps its other rows, and overwrites no other file", async () => {
    const folder = await scratchFolder();
    const [list, out] = [join(folder, "list.csv"), join(folder, "tokens.csv")];
    const run = async (name: string, ...more: string[]) => {
      const words = [
        "fleet",
        "add",
        name,
        `--data=${session.folder}`,
        `--inventory=${list}`,
        "--scope=geo:u33",
        "--json",
      ];
      const { stdout, stderr } = await swarmkeepInProcess([...words, ...more]);
      return JSON.parse(stdout || stderr);
    };
    await writeFile(list, "serial\nF-1\n=F-2\n");
    expect((await run("files", `--out=${list}`)).error.code).to.equal("key-file-exists");
    expect(await run("files", `--out=${out}`)).to.include({ added: 2, issued: 2 });
    const first = await readFile(out, "utf8");
    expect(first).to.match(/^"serial","token"\r\n"F-1","skjoin1_\S+"\r\n"'=F-2",/);
    expect((await stat(out)).mode & 0o777).to.equal(0o600);
    const { error } = await run("flies", `--out=${out}`);
    expect(error.code).to.equal("key-file-exists");
    expect(error.message).to.contain("check the fleet name");
    await rm(out);
    expect(await run("files", `--out=${out}`)).to.include({ issued: 0, isChanged: true });
    await writeFile(list, "serial\nF-1\n");
    expect(await run("files", `--out=${out}`)).to.include({ isChanged: false });
    expect(await readFile(out, "utf8")).to.equal(first);
    expect((await run("files", `--out=${out}`, "--reissue", "F-1")).reissued).to.deep.equal(["F-1"]);
    const rows = (await readFile(out, "utf8")).trim().split("\r\n");
    expect(rows.map((row) => first.includes(row))).to.deep.equal([true, false, true]);
  });

  /** Returns `fleet add` for one fleet, which takes the list's content, and the path of its tokens. */
  async function adding(name: string) {
    const folder = await scratchFolder();
    const [list, out] = [join(folder, "list.csv"), join(folder, "tokens.csv")];
    const words = ["fleet", "add", name, `--data=${session.folder}`, `--inventory=${list}`, `--out=${out}`];
    const add = async (content: string, ...more: string[]) => {
      await writeFile(list, content);
      return swarmkeepInProcess([...words, "--scope=geo:u33", ...more]);
    };
    return { add, out };
  }
  const deviceOf = async (label: string) => (await (await openInventory(session.folder)).find(label))[0]?.device;

  it("names the changed cells of a sorted list, and stores them in all batches only with --update", async () => {
    const { add } = await adding("tills");
    await add("Serial number,Site,Owner\nT-C,Rome,Ada\nT-A,Oslo,Bo\n");
    await add("Serial number,Site\nT-B,Bonn\n");
    const indexes = async () => Promise.all(["T-A", "T-B", "T-C"].map(async (one) => (await deviceOf(one))?.index));
    const [before, sorted] = [await indexes(), "Serial number;SITE;Name\nT-A;Oslo;\nT-B;;Till 2\nT-C;Milan;\n"];
    const named = ['"T-C", "SITE": "Rome" -> "Milan"', '"T-B", "name": "" -> "Till 2"', '"T-B", "SITE": "Bonn" -> ""'];
    for (const more of [["--dry-run", "--update"], []]) {
      const { stdout, stderr } = await add(sorted, ...more);
      expect(stdout, stderr).to.contain(named.map((line) => `differs      ${line}\n`).join(""));
      expect(stdout).not.to.contain("nothing changed");
      expect(stderr.includes("only --update stores")).to.equal(more.length === 0);
    }
    expect({ ...(await deviceOf("T-C"))?.columns }).to.deep.equal({ Site: "Rome", Owner: "Ada" });
    const updated = JSON.parse((await add(`${sorted}T-D;Graz;\n`, "--update", "--json")).stdout);
    expect(updated).to.include({ added: 1, updated: 2, changedCells: 3, issued: 1 });
    expect({ ...(await deviceOf("T-C"))?.columns }).to.deep.equal({ Site: "Milan", Owner: "Ada" });
    expect(await deviceOf("Till 2")).to.include({ serial: "T-B", batch: "tills.2" });
    expect(await indexes()).to.deep.equal(before);
    expect((await add(sorted, "--update")).stdout)
      .to.contain("0 added, 0 updated")
      .and.to.contain("nothing changed");
  });

  it("updates through the API only the fields that a request has", async () => {
    const device = {
      serialNumber: "U-1",
      mac: "02:00:5e:00:01:01",
      name: "Pump",
      columns: { Site: "Rome", Rack: "4" },
    };
    const { tokens } = await onboard(session, { ...requestOf("updated"), devices: [device] });
    const devices = [{ serialNumber: "u-1", columns: { Rack: "5" } }];
    const post = (more: object) =>
      ONBOARD.perform({ session, body: { name: "updated", devices, ...more }, caller: "api" } as never);
    const changes = [{ index: tokens[0]!.index, serialNumber: "U-1", column: "Rack", from: "4", to: "5" }];
    expect(await post({})).to.deep.include({ changes, updated: 0, isChanged: false });
    expect(await post({ update: true })).to.deep.include({ changes, updated: 1, isChanged: true });
    const { serial, mac, name, columns } = (await deviceOf("U-1"))!;
    expect({ serialNumber: serial, mac, name, columns: { ...columns } }).to.deep.equal({
      ...device,
      columns: { Site: "Rome", Rack: "5" },
    });
  });

  it("registers no serial number that has lost its zeros or digits, except with the option that the error names", async () => {
    const { add } = await adding("zeros");
    await add("serial\n000731\n356938035643809\n");
    const before = await nonce();
    for (const [listed, registered] of [
      ["731", "000731"],
      ["3.56938E+14", "356938035643809"],
    ]) {
      const { code, stderr } = await add(`serial\n734\n${listed}\n`);
      expect([code, await nonce()]).to.deep.equal([2, before]);
      for (const part of [`line 3 has the new serial number "${listed}"`, `"${registered}"`, "--allow-similar-serials"])
        expect(stderr).to.contain(part);
      expect((await errorOf(onboard(session, requestOf("zeros", listed!)))).advice).to.contain("allowSimilarSerials");
    }
    expect((await add("serial\n731\n3.56938E+14\n", "--allow-similar-serials")).stdout).to.contain("2 added");
    expect((await add("serial\n731\n3.56938E+14\n")).stdout).to.contain("nothing changed");
  });

  it("keeps the notes in a file of tokens that a spreadsheet has saved, and restores its serial numbers", async () => {
    const { add, out } = await adding("notes");
    await add("serial\n0081\n0082\n0083\n");
    const [one, two, three] = (await readFile(out, "utf8")).match(/skjoin1_[\w.]+/g)!;
    const rows = [
      "Tokens of May",
      "Sent\tToken\tSerial number\tSerial no (SIM)\t",
      `-5\t${two}\t82\t8949`,
      `Jörg\t${one}\t0082`,
      "erased\t\t0083",
    ];
    await writeFile(out, Buffer.from(`\ufeff${rows.join("\r\n")}\r\n`, "utf16le"));
    const { stdout, stderr } = await add("serial\n0081\n0083\n0084\n");
    expect(stdout, stderr).to.contain("1 new, 4 in");
    expect(stderr).to.contain('corrected the row "82", which has the token of "0082", and 1 further rows');
    const written = (await readFile(out, "utf8")).split("\r\n");
    expect(written.slice(0, 5)).to.deep.equal([
      '\ufeff"Tokens of May",,,,',
      '"Sent","Token","Serial number","Serial no (SIM)",',
      `"-5","${two}","0082","8949",`,
      `"Jörg","${one}","0081",,`,
      `"erased","${three}","0083",,`,
    ]);
    expect(decodeJoinToken(written[5]!).serialNumber).to.equal("0084");
    expect((await add("serial\n0081\n")).stdout).to.contain("nothing changed");
    await writeFile(out, `serial,token\n0081,${one}\n0082,${two!.slice(0, -1)}\n`);
    expect((await add("serial\n0081\n")).stderr).to.contain("no valid join token in line 3");
    await writeFile(out, `S/N (SIM),S/N,token\n8949,0081,${one}\n`);
    expect((await add("serial\n0082\n")).stdout).to.contain("2 in");
    expect(await readFile(out, "utf8")).to.contain(`"8949","0081","${one}"\r\n,"0082","${two}"`);
    const { index } = decodeJoinToken(one!).provisioning;
    await writeFile(`${out}.swapped`, `serial,index\n0082,${index}\n0081,${index + 1}\n0083,\n`);
    await swarmkeepInProcess([
      "fleet",
      "inventory",
      "notes",
      `${out}.swapped`,
      "--replace",
      `--data=${session.folder}`,
    ]);
    await add("serial\n0081\n");
    expect(await readFile(out, "utf8")).to.contain(`"8949","0082","${one}"\r\n,"0081","${two}"`);
  });

  it("checks every row of a file of tokens that it has written itself, before it registers a device", async () => {
    const { add, out } = await adding("checked");
    const long = "ü".repeat(250);
    await add(`serial\nC-1\n${long}\n`);
    const [one = "", two = ""] = (await readFile(out, "utf8")).match(/skjoin1_[\w.]+/g)!;
    const fileWith = (last: string) =>
      `\ufeff"serial","token","note"\r\n"C-1","${one}","""ö"",\nok"\r\n${`"${long}","${two}",\r\n`.repeat(300)}${last}\r\n`;
    const [token, before] = [decodeJoinToken(one), await nonce()];
    const foreign = encodeJoinToken({ ...token, provisioning: { ...token.provisioning, meshId: new Uint8Array(32) } });
    for (const [cell, problem] of [
      [`${one.slice(0, 400)}x${one.slice(400)}`, "no valid join token in line 304"],
      [`${one} sent`, "other text than a join token"],
      [foreign, "a join token of another fleet"],
    ]) {
      await writeFile(out, fileWith(`"C-1","${cell}",`));
      expect((await add("serial\nC-2\n")).stderr).to.contain(problem);
    }
    expect(await nonce()).to.equal(before);
    for (const [at, serial] of ["C-1", "C-7"].entries()) {
      await writeFile(out, fileWith(`"${serial}","${one}",`));
      const { stdout, stderr } = await add("serial\nC-2\n");
      expect([stdout.includes("303 in"), stderr.includes("corrected the row")]).to.deep.equal([true, at === 1]);
      const [kept, added] = (await readFile(out, "utf8")).split('"C-2",');
      expect([kept, decodeJoinToken(added!).serialNumber]).to.deep.equal([fileWith(`"C-1","${one}",`), "C-2"]);
    }
  });

  it("extends a file of tokens beyond 256 MiB, and names the next step at the limits of file and list", async () => {
    const { add, out } = await adding("large");
    await add("serial\nG-1\n");
    const notes = Buffer.from(`,,"${"n".repeat(60_000)}"\r\n`.repeat(100));
    for (let size = 0; size <= 2 ** 28; size += notes.length) await appendFile(out, notes);
    const { stdout, stderr } = await add("serial\nG-2\n");
    expect(stdout, stderr).to.contain("1 new, 2 in");
    expect((await stat(out)).size).to.be.above(2 ** 28);
    const before = await nonce();
    await truncate(out, TOKEN_FILE_LIMITS.bytes + 1);
    expect((await add("serial\nG-3\n")).stderr)
      .to.contain("file-too-large")
      .and.to.contain("Give a new file with --out");
    await rm(out);
    const devices = Array.from({ length: 50_001 }, () => ({ serialNumber: "G-3" }));
    const { code, advice } = await errorOf(onboard(session, { name: "large", devices }));
    expect(`${code}: ${advice}`).to.contain("too-many-devices: Split the list");
    expect(await nonce()).to.equal(before);
  });

  describe("the scopes of new fleets", () => {
    const inGrant = (name: string, grant: number, scope?: string) => ({
      ...requestOf(name, `W-${name}`),
      grant,
      scope,
    });
    const scopesOf = async ({ fleet }: { fleet: number }) =>
      (await session.connected(({ ledger }) => policyOf(ledger, fleet))).scopes;
    const fleetCommand = (words: string) =>
      swarmkeepInProcess(["fleet", ...words.split(" "), `--data=${session.folder}`]);
    const findings = () => session.connected(({ ledger }) => checkFleetScopes(ledger, session.account, session.folder));
    const advice = async (): Promise<string> => JSON.stringify(await findings());

    /** Returns the scopes of this grant's batches that the members have got since the last call. */
    const scopesSent = (grant = "grp:port"): string[] => [
      ...new Set(givenScopes.splice(0).filter((scope) => scope.startsWith(grant))),
    ];

    async function granted(scope: string): Promise<number> {
      await giveGrant(mesh, session.account, { scopes: [scope] });
      return Number(await mesh.fleets.grantCount());
    }

    it("a new fleet gets its name below its grant's group, keeps it, and needs a scope under an area", async () => {
      const grant = await granted("grp:mill");
      const first = await onboard(session, inGrant("Doors", grant));
      expect(await scopesOf(first)).to.deep.equal(["grp:mill/doors"]);
      const again = await onboard(session, { ...requestOf("Doors", "W-2"), scope: undefined });
      expect(again).to.include({ fleet: first.fleet, added: 1 });
      const inArea = inGrant("area", await granted("geo:u33d"));
      for (const dryRun of [true, false])
        expect(await codeOf(onboard(session, { ...inArea, dryRun }))).to.equal("option-missing");
    });

    it("every way to found a fleet refuses an overlap before it pays, unless it is allowed", async () => {
      const grant = await granted("grp:yard");
      await onboard(session, inGrant("gate.s", grant));
      const list = join(await scratchFolder(), "list.csv");
      await writeFile(list, "serial\nW-1\n");
      await provision(session, { batch: "yard", scope: "grp:yard", devices: [{}], firstBoot: "agent" });
      const [before, add] = [await nonce(), `add gate_s --grant=${grant} --inventory=${list} --out=${list}.out`];
      for (const scope of [undefined, "grp:yard", "grp:yard/gate-s/north"])
        for (const dryRun of [true, false])
          expect(await codeOf(onboard(session, { ...inGrant("GATE-S", grant, scope), dryRun }))).to.equal(
            "scope-overlap",
          );
      for (const words of [add, `${add} --dry-run`, "register yard"])
        expect((await fleetCommand(words)).stderr, words).to.match(/scope-overlap[^]*--allow-overlap/);
      expect(await nonce()).to.equal(before);
      for (const words of ["register yard", `${add} --dry-run`, add])
        expect((await fleetCommand(`${words} --allow-overlap`)).code, words).to.equal(0);
      for (const words of ["register yard", add]) expect((await fleetCommand(words)).code, words).to.equal(0);
      expect(await advice()).to.match(/fleets \d+, \d+ share the scope grp:yard\/gate-s, which cannot be changed/);
    });

    it("a fleet of another registrar counts as an overlap", async () => {
      const [other, scopes] = [mesh.stranger, ["grp:shared"]];
      await giveGrant(mesh, other.address, { scopes });
      const base = Math.ceil(Number(await mesh.fleets.nextIndex()) / 256) * 256;
      await mesh.fleets
        .connect(other)
        .registerFleet(await mesh.fleets.grantCount(), scopes, { ...POLICY, scopes }, word(7), base, 1);
      expect(await codeOf(onboard(session, inGrant("ours", await granted("grp:shared"))))).to.equal("scope-overlap");
      const isBelow = session.connected(({ ledger }) => isBelowWholeGrant(ledger, session.account, "grp:shared/ours"));
      expect(await isBelow).to.equal(false);
    });

    it("the registrar confirms a batch's narrower scope, and doctor lists devices in another fleet's group", async () => {
      const grant = await granted("grp:port");
      const { fleet } = await onboard(session, inGrant("port", grant, "grp:port"));
      const cranes = await onboard(session, { ...inGrant("cranes", grant), allowOverlap: true });
      const append = async (batch: string) => {
        await provision(session, { batch, scope: `grp:port/cranes/${batch}`, devices: [{}], firstBoot: "agent" });
        return register(session, { batch, fleet });
      };
      const { base } = await append("east");
      members = "of 0.7.0";
      expect((await append("west")).warnings.join())
        .to.contain("may be refused grp:port/cranes/west")
        .and.to.contain(
          "need Swarmkeep 0.8.0 or later to store the scopes of batches: seat 1 at stub runs 0.7.0, seat 2",
        )
        .and.to.contain("install Swarmkeep 0.8.0");
      const [east, west, confirmed] = ["grp:port/cranes/east", "grp:port/cranes/west", new Set<number>()];
      expect(scopesSent()).to.deep.equal([east]);
      expect((await confirmBatchScopes(session, confirmed)).join()).to.contain(`may be refused ${east}`);
      members = "working";
      // Each run of the daemon sends them once, since the members may have lost or dropped them.
      for (const [ofRun, sent] of [
        [confirmed, [east, west]],
        [confirmed, []],
        [new Set<number>(), [east, west]],
      ] as const) {
        expect(await confirmBatchScopes(session, ofRun)).to.deep.equal([]);
        expect(scopesSent()).to.deep.equal(sent);
      }
      const group = `in the group of fleet ${cranes.fleet}`;
      expect(await advice())
        .to.contain(`in the batch east, were given the scope grp:port/cranes/east, ${group}`)
        .and.to.contain(`devices of fleet ${fleet} hold are unknown`);
      const entry = {
        ...BLANK,
        type: "issuance",
        id: "c1",
        time: 1,
        fleet,
        device: base,
        scope: "grp:port/cranes",
      } as const;
      const asGiven = { ...entry, id: "c3", scope: east };
      // With the first certificate, or by the members' record of it, the device can return to that scope.
      const later = { ...entry, id: "c2", time: 2, scope: "grp:port" };
      await AuditStore.use(session.registrar.folder, (store) => store.add([entry, later, asGiven], (one) => one, 0));
      const warnings = async () => (await findings()).filter(({ level }) => level === "warning");
      expect(await warnings()).to.deep.equal([
        {
          check: "fleets",
          level: "warning",
          message: `devices ${base} of fleet ${fleet} hold or have held the scope grp:port/cranes, ${group}, which validators sign again`,
          remedy: `Run \`swarmkeep revoke --device index:${base}\`, or replace these devices.`,
        },
      ]);
      await revoke(mesh, [base / 256], [1n]);
      expect(await warnings()).to.deep.equal([]);
    });

    it("a registrar that founds a fleet around an earlier batch's scope confirms that scope", async () => {
      const grant = await granted("grp:dock");
      members = "of 0.7.0";
      await provision(session, { batch: "dock", scope: "grp:dock/locks", devices: [{}], firstBoot: "agent" });
      expect((await register(session, { batch: "dock", terms: { grant, scopes: ["grp:dock"] } })).warnings).to.be.empty;
      members = "working";
      await onboard(session, { ...inGrant("locks", grant), allowOverlap: true });
      expect(scopesSent("grp:dock")).to.deep.equal(["grp:dock/locks"]);
    });

    it("device new founds one fleet below a fleet that has the whole grant, and appends to it", async () => {
      await onboard(session, { ...inGrant("city", 1, "grp:city"), allowOverlap: true });
      const order = { batch: "single.a", isNew: true, scope: undefined, fleetId: undefined, allowOverlap: false };
      const place = (changes: Partial<DeviceOrder> = {}) =>
        session.connected(({ ledger }) => placeFor(ledger, session.registrar, { ...order, ...changes }));
      const { wanted, words } = await place();
      expect([wanted, ...words]).to.deep.equal(["grp:city/single", "register", "single.a", "--allow-overlap"]);
      await provision(session, { batch: "single.a", scope: wanted, devices: [{}], firstBoot: "agent" });
      const { fleet } = await register(session, { batch: "single.a", terms: { allowOverlap: true } });
      const appended = { wanted, words: ["append", "single.b", "--fleet", String(fleet)] };
      for (const fleetId of [undefined, fleet])
        expect(await place({ batch: "single.b", fleetId })).to.deep.equal(appended);
      expect((await place({ isNew: false, scope: "grp:city/other" })).wanted).to.equal(wanted);
      for (const scope of ["grp:city", "grp:city/single/north"])
        expect(await codeOf(place({ batch: "single.b", scope }))).to.equal("scope-overlap");
    });
  });

  it("continues with batches of a previous registrar, whose devices get no unasked token", async () => {
    await onboard(session, requestOf("taken", "T-1", "T-2"));
    const file = join(session.folder, "batches", "taken", "join-tokens", "0.sealed");
    const previous = await openSealer(join(await scratchFolder(), "kdf.json"), PASSPHRASE, LIGHT_KDF);
    await previous.write(file, "join tokens", await session.registrar.sealer.read(file, "join tokens"));
    const longer = requestOf("taken", "T-1", "T-2", "T-3");
    expect((await onboard(session, longer)).warnings.join()).to.contain('--reissue: "T-1", "T-2"');
    await onboard(session, { name: "taken", reissue: ["T-1"] });
    expect((await onboard(session, longer)).tokens.map((one) => one.serialNumber)).to.deep.equal(["T-1", "T-3"]);
  });

  it("names the command that gives a replaced device's successor its token", async () => {
    const [{ tokens }, data] = [await onboard(session, requestOf("spares", "S-1")), `--data=${session.folder}`];
    await revoke(mesh, [tokens[0]!.index / 256], [1n]);
    const { stdout, stderr } = await swarmkeepInProcess(["fleet", "replace", "S-1", "--yes", data]);
    const successor = `index:${tokens[0]!.index + 256}`;
    expect(stdout, stderr).to.contain(`fleet add spares --reissue ${successor} `);
    const reissue = () => onboard(session, { name: "spares", reissue: [successor] });
    const first = await reissue();
    expect([first.tokens[0]?.serialNumber, ...first.warnings]).to.deep.equal(["S-1"]);
    expect((await reissue()).warnings.join()).to.contain("earlier key");
  });

  it("dates the group keys by the block in which they took office", () =>
    session.connected(async ({ ledger }) => {
      const { groupKeys } = ledger.contracts;
      const [taken] = await groupKeys.queryFilter(groupKeys.filters.OfficeTaken());
      expect(await inOfficeSince(ledger, 1n)).to.equal((await taken!.getBlock()).timestamp);
    }));

  it("a registrar counts on no certificate from the day after a recovery once its keys have ended", () => {
    const keys = { bls: new Uint8Array(), ed25519: new Uint8Array() };
    const rekeyed = { generation: 3, keys, former: { generation: 2, keys, since: 500_000 } };
    expect(renewableSince({ generation: 2, keys }, 2, 1_000, 900_000)).to.equal(1_000);
    expect([500_001, 900_000].map((now) => renewableSince(rekeyed, 2, 1_000, now))).to.deep.equal([1_000, 87_400]);
  });

  it("counts a device as stranded only if it can neither renew nor use its token", () => {
    const [working, offline, lapsed, ofOldKeys, unenrolled] = [0, 1, 2, 3, 4];
    const certificates = new Map([
      [working, { notBefore: 900, expires: 1_100 }],
      [offline, { notBefore: 600, expires: 950 }],
      [lapsed, { notBefore: 600, expires: 900 }],
      [ofOldKeys, { notBefore: 400, expires: 1_100 }],
    ]);
    const standing = { now: 1_000, graceSeconds: 100, keysSince: 500, generation: 2, issuer: "a", certificates };
    const open = { index: 0, token: "", expires: 2_000, generation: 2, issuer: "a" };
    const strandedWith = (change: object) =>
      [0, 1, 2, 3, 4].filter((index) => isStranded(standing, index, { ...open, ...change }));
    for (const change of [{}, { expires: null }]) expect(strandedWith(change)).to.deep.equal([]);
    for (const change of [{ expires: 1_000 }, { generation: 1 }, { issuer: "b" }])
      expect(strandedWith(change)).to.deep.equal([lapsed, ofOldKeys, unenrolled]);
  });
});
