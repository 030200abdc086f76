/** A registrar's side of profiles, on a ledger in this process. Stubs stand in for the validators. */
import { X509Certificate } from "node:crypto";
import { cp, readFile, rm, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { mock } from "node:test";

import { expect } from "chai";

import {
  type OnboardRequest,
  type ProfileChoice,
  add,
  code,
  onboard,
  once,
  replace,
  setProfile,
  showProfile,
} from "../../../src/api/registrar.js";
import { markAsRestored } from "../../../src/base/runtime/data-folder.js";
import { refused } from "../../../src/base/statements/errors.js";
import { scopeOfNameSpace } from "../../../src/ca/core/names/name-grants.js";
import { PROFILES, readProfile } from "../../../src/ca/core/profiles/profile.js";
import { checkFleetProfile } from "../../../src/commands/doctor/fleet-profiles.js";
import { profileNamed } from "../../../src/commands/fleet/profile-file.js";
import { FleetRecord } from "../../../src/fleet/fleet-record.js";
import { readFleetSettings } from "../../../src/fleet/fleet-settings.js";
import { optionsToGrant } from "../../../src/fleet/profiles/lacking-grants.js";
import { standingOf } from "../../../src/fleet/profiles/standing.js";
import { ownFleet } from "../../../src/registrar/own-fleet.js";
import { startApi } from "../../../src/registrar/http/server.js";
import { createToken } from "../../../src/registrar/http/tokens.js";
import { createLogger } from "../../../src/base/runtime/log.js";
import { scratchFolder } from "../../base/runtime/scratch.js";
import { swarmkeepInProcess } from "../../cli/in-process.js";
import { cancelGrant, giveGrant } from "../../contracts/move-fixture.js";
import { codeOf, errorOf } from "../../errors.js";
import { withoutDiskSynchronisation } from "../../savings.js";
import { callerOf } from "../http/client.js";
import { openWorld } from "../replacement/world.js";

const SITED = { extendedKeyUsages: ["clientAuth"], subject: [{ attribute: "L", column: "site" }] } as const;
const NAMED = {
  keyUsages: ["digitalSignature", "keyEncipherment"],
  extendedKeyUsages: ["clientAuth", "codeSigning"],
  subject: [{ attribute: "O", value: "meters" }],
  uris: [{ prefix: "urn:example:plc:", column: "serial" }],
} as const;

const at = (serialNumber: string, Site = "Rome") => ({ serialNumber, columns: { Site } });
const requestOf = (name: string, profile?: ProfileChoice, devices = [at(`${name}-1`)]): OnboardRequest => ({
  name,
  scope: "grp:city",
  allowOverlap: true,
  grant: 1,
  profile,
  devices,
});

describe("the profile of a registrar's fleet", () => {
  withoutDiskSynchronisation();
  let world: Awaited<ReturnType<typeof openWorld>>;
  let session: typeof world.session;
  let members: typeof world.profiles;
  let [hasEnrolled, isLagging] = [false, false];
  let record: { mock: { restore(): void } };

  const nonce = (): Promise<number> => world.mesh.registrar.getNonce();
  const run = (...words: string[]) => swarmkeepInProcess(["fleet", ...words, `--data=${session.folder}`]);
  /** Returns the uploads that `work` causes. */
  async function uploadsOf(work: () => Promise<unknown>): Promise<string[]> {
    members.steps.length = 0;
    await work();
    return members.steps.filter((step) => step !== "question");
  }
  const doctor = (fleet: number) =>
    session.connected(async ({ ledger, validators }) => {
      const found = await ownFleet(session, ledger, {}, fleet);
      const reported = await readFleetSettings(ledger, await validators(), found);
      const findings = await checkFleetProfile(ledger, session.folder, found, reported);
      return findings.map(({ level, message, remedy = "" }) => `${level}: ${message}. ${remedy}`).join("\n");
    });

  before(async () => {
    world = await openWorld();
    ({ session, profiles: members } = world);
    record = mock.method(FleetRecord.prototype, "lastCertificates", async function* () {
      if (isLagging) {
        isLagging = false;
        throw refused("not-registrar", "the stub does not know the fleet yet", "Wait.");
      }
      yield { items: hasEnrolled ? [{}] : [], begins: 0 };
    } as never);
  });
  beforeEach(() => void ([members.fault, hasEnrolled] = [undefined, false]));
  after(async () => {
    record.mock.restore();
    await world.close();
  });

  it("asks the validators nothing about a fleet without a profile", async () => {
    const { fleet } = await onboard(session, requestOf("plain"));
    expect([[...members.steps], await doctor(fleet)]).to.deep.equal([["codes"], ""]);
  });

  it("refuses what validators would not certify before it registers anything, and names the row", async () => {
    const before = await nonce();
    const wide = { ...SITED, subject: ["A", "B", "C"].map((column) => ({ attribute: "L", column }) as const) };
    const long = { serialNumber: "W", columns: { A: "a".repeat(90), B: "b".repeat(90), C: "c".repeat(90) } };
    for (const [profile, devices, expected, text] of [
      ["clients", undefined, "bad-profile", '"clients"'],
      [{ extendedKeyUsages: ["OCSPSigning"] }, undefined, "bad-profile", "extendedKeyUsages[0]"],
      [
        wide,
        undefined,
        "bad-profile-cell",
        'column "A", which is empty or missing; the row has cells for "index", "serial", "Site"',
      ],
      [SITED, [at("R-1"), at("R-2", "")], "bad-profile-cell", "devices[1]: subject[0] needs a cell"],
      [SITED, [at("R-1"), at("R-2", "x,OU=grp:a")], "bad-profile-cell", 'devices[1]: subject[0] is "x,OU=grp:a"'],
      [wide, [long], "bad-profile-cell", "more than 256 bytes"],
      [NAMED, undefined, "name-not-allowed", "--subject O=meters --uri 'urn:example:plc:*' --usage codeSigning"],
    ] as const) {
      const error = await errorOf(onboard(session, requestOf("refused", profile as never, devices as never)));
      expect(`${error.code} ${error.message} ${error.advice}`).to.contain(`${expected} `).and.contain(text);
    }
    expect(await nonce()).to.equal(before);
  });

  it("issues no token before the cells and the record are stored, also in a repetition without the profile", async () => {
    for (const fault of ["cells", "record"] as const) {
      members.fault = fault;
      const request = requestOf("sited", fault === "cells" ? SITED : undefined);
      const failed = async () => expect(await codeOf(onboard(session, request))).to.equal("too-few-validators");
      expect(await uploadsOf(failed)).not.to.include("codes");
    }
    members.fault = undefined;
    expect(await uploadsOf(() => onboard(session, requestOf("sited")))).to.deep.equal(["cells", "record", "codes"]);
    expect(await uploadsOf(() => onboard(session, requestOf("sited", SITED)))).to.deep.equal([]);
    expect(await codeOf(onboard(session, requestOf("sited", "peer")))).to.equal("other-profile");
    expect((await showProfile(session, { fleet: "sited" })).profile).to.deep.equal(readProfile(SITED));
  });

  it("keeps the cells current for later batches, updates and successors, and refuses an empty one", async () => {
    const { fleet, tokens } = await onboard(session, requestOf("cells", SITED));
    const later = await onboard(session, {
      ...requestOf("cells", undefined, [at("cells-1", "Oslo"), at("C-2", "Bern")]),
      update: true,
    });
    const { devices, refused: left } = await add(session, { fleet, devices: [at("C-3", "Riga"), at("C-4", "a=b")] });
    const { successor } = await replace(session, { device: "C-2" });
    const indexes = [tokens[0]!.index, later.tokens[1]!.index, devices[0]!.index, successor];
    expect(indexes.map((index) => members.cells.get(index)).join()).to.equal("site=Oslo,site=Bern,site=Riga,site=Bern");
    expect(left.map((one) => one.code)).to.deep.equal(["bad-profile-cell"]);
    const emptied = { ...requestOf("cells", undefined, [at("cells-1", "")]), update: true };
    expect(await codeOf(onboard(session, emptied))).to.equal("bad-profile-cell");
  });

  it("restores a lost record before it hands out any means to enrol", async () => {
    const { fleet } = await onboard(session, requestOf("lost", "client"));
    for (const [way, handOut] of Object.entries({
      reissue: () => onboard(session, { name: "lost", reissue: ["lost-1"] }),
      code: () => code(session, { device: "lost-1" }),
      add: () => add(session, { fleet, devices: [at("lost-2")], withCodes: true }),
      export: () => run("export", "lost", "--device=lost-1"),
      replace: () => replace(session, { device: "lost-1", credential: "code" }),
    })) {
      members.records.delete(fleet);
      expect(await doctor(fleet)).to.match(/^problem: .* not in force .* fleet profile \d+ client --data/);
      expect([(await uploadsOf(handOut))[0], members.profileOf(fleet)], way).to.deep.equal(["record", "client"]);
    }
    expect((await run("acme", "lost", "--device=lost-1")).stderr).to.contain("not-a-server");
  });

  it("follows a later record from an older folder, and replaces an earlier record only to restrict it", async () => {
    const { fleet } = await onboard(session, requestOf("older", "client"));
    const path = join(session.folder, "profiles", `${fleet}.json`);
    const handOut = () => onboard(session, requestOf("older"));
    const ofClient = members.records.get(fleet)!;
    await setProfile(session, { fleet, profile: "peer" });
    const [ofPeer, backup] = [members.records.get(fleet)!, await readFile(path)];
    members.records.set(fleet, ofClient);
    expect([await codeOf(handOut()), members.profileOf(fleet)]).to.deep.equal(["profile-disputed", "client"]);
    await setProfile(session, { fleet, profile: "server" });
    members.records.set(fleet, ofPeer);
    expect([(await handOut()).warnings.join(), members.profileOf(fleet)].join()).to.match(/signed again,server$/);
    await writeFile(path, backup);
    expect(await doctor(fleet)).to.contain("but this folder has the earlier profile peer");
    expect(await uploadsOf(handOut)).to.deep.equal([]);
    members.records.delete(fleet);
    await handOut();
    expect(members.profileOf(fleet)).to.equal("server");
  });

  it("needs a confirmation once a device has enrolled, and never completes a failed change later", async () => {
    const { fleet, tokens } = await onboard(session, requestOf("changed", SITED));
    hasEnrolled = true;
    const { stderr } = await run("profile", "changed", "server");
    expect(stderr).to.match(/cannot renew.*upgrade them too.*stay valid.*undoes the change.*not-confirmed/);
    expect(await uploadsOf(() => setProfile(session, { fleet, profile: SITED }))).to.deep.equal(["cells", "record"]);
    const bySerial = { ...SITED, subject: [{ attribute: "L", column: "serial" }] } as const;
    members.fault = "record";
    await errorOf(setProfile(session, { fleet, profile: bySerial, confirmed: true }));
    expect(members.cells.get(tokens[0]!.index)).to.equal("serial=changed-1=site=Rome");
    members.fault = undefined;
    expect(await uploadsOf(() => onboard(session, requestOf("changed")))).to.deep.equal(["cells"]);
    expect((await run("profile", String(fleet), "server", "--yes")).stdout).to.contain("server, in place of custom");
    expect([members.profileOf(fleet), members.cells.get(tokens[0]!.index)]).to.deep.equal(["server", ""]);
  });

  it("shows a sample before the grants exist, and reports the parts that a cancelled grant leaves out", async () => {
    const request = requestOf("named", NAMED);
    const before = await nonce();
    const { preview, fleet: none } = await onboard(session, { ...request, dryRun: true });
    const { subject, subjectAltName, keyUsage } = new X509Certificate(preview!.sample!.pem);
    expect([subject, subjectAltName, keyUsage].join()).to.match(
      /\nO=meters,.*urn:example:plc:named-1,.*\.3\.2,.*\.3\.3$/,
    );
    expect(preview!.sample).to.deep.include({ keyUsages: ["digitalSignature"], rsaKeyUsages: ["keyEncipherment"] });
    expect([none, await nonce(), preview!.leftOut.length]).to.deep.equal([0, before, 3]);
    const scopes = ["O=meters", "URI=urn:example:plc:*", "usage=codeSigning"].map(scopeOfNameSpace);
    await giveGrant(world.mesh, session.account, { scopes });
    const { fleet } = await onboard(session, request);
    expect(await doctor(fleet)).to.equal(`ok: fleet ${fleet} has the profile custom. `);
    expect(await uploadsOf(() => setProfile(session, { fleet, profile: "client", dryRun: true }))).to.deep.equal([]);
    await cancelGrant(world.mesh, await world.mesh.fleets.grantCount());
    for (let i = 0; i < 4; i++) await world.mesh.on.provider.request({ method: "evm_mine" });
    expect(await doctor(fleet)).to.match(/warning: .* lack a part .* mesh grant .* --subject O=meters/);
    expect((await run("profile", "named")).stdout).to.match(/left out[^]*"O=meters"/);
  });

  it("warns in a dry run of a reserved group, a URI that Go refuses, and a usage that no agent gets", async () => {
    const warningsOf = async (fields: object) => {
      const profile = { extendedKeyUsages: ["clientAuth"], ...fields };
      return (await onboard(session, { ...requestOf("cautious", profile), dryRun: true })).warnings.join();
    };
    expect(await warningsOf({ uris: [{ prefix: "https://plc.example/", column: "serial" }] })).to.equal("");
    expect(await warningsOf({ subject: [{ attribute: "O", value: "system:masters" }] })).to.contain("by Kubernetes");
    for (const value of ["urn:example:plc", "opc.tcp://10.0.0.1:4840/plc"])
      expect(await warningsOf({ uris: [{ value }] })).to.contain("programs in Go");
    expect(await warningsOf({ keyUsages: ["digitalSignature", "dataEncipherment"] })).to.contain("only RSA keys");
  });

  it("lets only a token with the right set-profile change a profile or choose its names", async () => {
    const log = createLogger({ name: "api", level: "silent" });
    const api = await startApi(session, { host: "127.0.0.1", port: 0 }, log);
    try {
      const as = async (name: string, ...operations: string[]) =>
        callerOf(api.url, await createToken(session.registrar.folder, name, { fleets: "all", operations }));
      const [line, owner] = [await as("line", "onboard", "show-profile"), await as("owner", "set-profile")];
      expect((await line("POST /v1/join-tokens", requestOf("api", SITED))).outcome).to.equal("403 not-permitted");
      const dry = await line("POST /v1/join-tokens", { ...requestOf("api", "client"), dryRun: true });
      expect(dry.body.preview.sample.extendedKeyUsages).to.deep.equal(["clientAuth"]);
      const path = `/v1/fleets/${(await line("POST /v1/join-tokens", requestOf("api", "client"))).body.fleet}/profile`;
      expect((await line(`POST ${path}`, { profile: "peer" })).outcome).to.equal("403 not-permitted");
      expect((await owner(`POST ${path}`, { profile: { usages: [] } })).outcome).to.equal("422 bad-profile");
      expect((await owner(`POST ${path}`, { profile: SITED })).body.previous.extendedKeyUsages).to.have.length(1);
      expect((await line(`GET ${path}`)).body.profile).to.deep.equal(readProfile(SITED));
    } finally {
      await api.close();
    }
  });

  it("continues a failed request to set a profile, unless that would undo a later change", async () => {
    const { fleet } = await onboard(session, requestOf("retried", "client"));
    const set = (key: string, profile: ProfileChoice) =>
      once(session, { caller: "backend", key }, "setProfile", { fleet, profile });
    members.fault = "record";
    await errorOf(set("widen", "peer"));
    await errorOf(set("serve", "server"));
    members.fault = undefined;
    expect((await set("serve", "server")).name).to.equal("server");
    expect(await codeOf(set("widen", "peer"))).to.equal("profile-disputed");
    expect(members.profileOf(fleet)).to.equal("server");
  });

  it("takes a profile file in fleet add, and shows its sample in a dry run", async () => {
    const folder = await scratchFolder();
    const [file, list] = [join(folder, "sited.json"), join(folder, "list.csv")];
    await Promise.all([writeFile(file, JSON.stringify(SITED)), writeFile(list, "serial,Site\nF-1,Graz\n")]);
    const words = [
      "add",
      "filed",
      "--grant=1",
      "--scope=grp:city",
      "--allow-overlap",
      `--inventory=${list}`,
      `--out=${folder}/out.csv`,
    ];
    const dry = await run(...words, `--profile=${file}`, "--dry-run");
    expect(dry.stdout).to.match(/L=Graz\n[^]*clientAuth\n.*nothing was stored/);
    expect((await run(...words, `--profile=${file}`)).stdout).to.contain("profile      custom\ndevices      1 added");
    await writeFile(list, "serial,Site\nF-1,Graz\nF-2,\n");
    expect((await run(...words, "--dry-run")).stderr).to.contain("list.csv: line 3: subject[0] needs a cell");
  });

  it("needs no confirmation for a fleet that the members have not seen yet", async () => {
    const { fleet } = await onboard(session, requestOf("fresh"));
    isLagging = true;
    expect((await setProfile(session, { fleet, profile: "server" })).name).to.equal("server");
  });

  it("refuses digits that are both a fleet's name and another number", async () => {
    const { fleet } = await onboard(session, requestOf("1"));
    expect((await run("profile", "1", "client")).stderr)
      .to.contain("ambiguous-fleet")
      .and.contain(`0${fleet}`);
  });

  it("sends no cells from a restored folder that has never known the profile, until the user sets it", async () => {
    const { fleet } = await onboard(session, requestOf("taken"));
    await setProfile(session, { fleet, profile: SITED });
    for (const name of ["profiles", "profile-cells"]) await rm(join(session.folder, name), { recursive: true });
    await markAsRestored(session.folder, 1);
    const reissue = () => onboard(session, { name: "taken", reissue: ["taken-1"] });
    try {
      expect(await uploadsOf(async () => expect(await codeOf(reissue())).to.equal("profile-disputed"))).to.deep.equal(
        [],
      );
      expect(await uploadsOf(() => setProfile(session, { fleet, profile: SITED }))).to.deep.equal(["cells", "record"]);
      expect(await uploadsOf(reissue)).to.deep.equal(["codes"]);
    } finally {
      await rm(join(session.folder, "restored.json"));
    }
  });

  describe("in a restored folder", () => {
    const rowOf = (serialNumber: string, Site: string, Street: string) => ({ serialNumber, columns: { Site, Street } });
    const BOTH = { ...SITED, subject: [...SITED.subject, { attribute: "street", column: "street" }] } as const;
    const update = (name: string, ...devices: ReturnType<typeof rowOf>[]) =>
      onboard(session, { ...requestOf(name, undefined, devices), update: true });

    /** Makes a fleet of two devices, backs up the folder, and restores it after `work`. */
    async function restoredAfter(name: string, profile: ProfileChoice, work: (fleet: number) => Promise<unknown>) {
      const devices = [1, 2].map((number) => rowOf(`${name}-${number}`, "Rome", "Old"));
      const { fleet, tokens } = await onboard(session, requestOf(name, profile, devices));
      const [backup, folders] = [await scratchFolder(), ["batches", "profiles", "profile-cells"]];
      for (const one of folders) await cp(join(session.folder, one), join(backup, one), { recursive: true });
      await work(fleet);
      for (const one of folders) {
        await rm(join(session.folder, one), { recursive: true });
        await cp(join(backup, one), join(session.folder, one), { recursive: true });
      }
      await markAsRestored(session.folder, 1);
      return { fleet, cells: () => tokens.map(({ index }) => members.cells.get(index)) };
    }
    async function expectRefused(change: () => Promise<unknown>, text: string): Promise<void> {
      const refuse = async () => expect((await errorOf(change())).message).to.contain(text);
      expect(await uploadsOf(refuse)).to.deep.equal([]);
    }
    afterEach(() => rm(join(session.folder, "restored.json"), { force: true }));

    it("brings back no earlier cell by an update, a change of the profile or a replacement", async () => {
      const { fleet, cells } = await restoredAfter("k", BOTH, () => update("k", rowOf("k-1", "Oslo", "Old")));
      const wider = { ...SITED, subject: [...BOTH.subject, { attribute: "ST", column: "serial" }] } as const;
      for (const change of [
        () => replace(session, { device: "k-1" }),
        () => update("k", rowOf("k-2", "Bern", "Old")),
        () => update("k", rowOf("k-1", "Rome", "New")),
        () => setProfile(session, { fleet, profile: wider }),
      ])
        await expectRefused(change, 'has "Oslo" under "site"');
      await update("k", rowOf("k-1", "Oslo", "New"));
      expect(cells()).to.deep.equal(["site=Oslo=street=New", "site=Bern=street=Old"]);
      const { successor } = await replace(session, { device: "k-1" });
      expect(members.cells.get(successor)).to.equal("site=Oslo=street=New");
    });

    it("neither brings back a column nor drops one, until the change of the profile is repeated", async () => {
      for (const [name, before, after, sent] of [
        ["m", BOTH, SITED, "site=Bern"],
        ["n", SITED, BOTH, "site=Bern=street=Old"],
      ] as const) {
        const change = (fleet: number) => setProfile(session, { fleet, profile: after });
        const { fleet, cells } = await restoredAfter(name, before, change);
        await expectRefused(
          () => update(name, rowOf(`${name}-2`, "Bern", "Old")),
          "would undo later changes to the cells",
        );
        await change(fleet);
        await update(name, rowOf(`${name}-2`, "Bern", "Old"));
        expect(cells()[1]).to.equal(sent);
      }
    });
  });

  it("reads a profile file as editors save it, and names the file and the field of a mistake", async () => {
    const [path, text] = [join(await scratchFolder(), "p.json"), JSON.stringify(SITED, undefined, 2)];
    for (const content of [`\ufeff${text}`, Buffer.from(`\ufeff${text.replaceAll("\n", "\r\n")}`, "utf16le")]) {
      await writeFile(path, content);
      expect(await profileNamed(path)).to.deep.equal(SITED);
    }
    for (const [content, problem] of [
      [text.replace('"L"', '"CN"'), "subject[0].attribute"],
      ['{"subject": {{ toJson .Subject }}}', "like a template"],
      [text.replace('"L"', '"OU"'), "OU is the device's scope"],
      [text.slice(0, -1), "its JSON is not valid: line"],
      [Buffer.from(text.replace("site", "Städte"), "latin1"), "neither UTF-8"],
      [" ".repeat(65_537), "limit of 65536"],
    ] as const) {
      await writeFile(path, content);
      expect((await errorOf(profileNamed(path))).message)
        .to.contain(path)
        .and.contain(problem);
    }
    expect((await errorOf(profileNamed("Client"))).message).to.contain("neither a file nor one of client");
  });

  it("never signs a profile that too few members report and that its folder has not seen in force", () => {
    const reported = { settings: { profile: PROFILES.peer }, isInForce: false, missed: [] };
    const own = { profile: PROFILES.client, issued: 5, manifestRoot: "" };
    expect(standingOf(own, { ...reported, issued: 6 }).state).to.equal("disputed");
    expect(standingOf(undefined, { ...reported, issued: undefined }).state).to.equal("disputed");
    expect(standingOf(own, { ...reported, issued: 4 })).to.deep.equal({ profile: PROFILES.client, state: "lacking" });
  });

  it("never asks for the grant of a whole attribute or scheme", () => {
    const names = [..."abcde"].flatMap((name) => [`O=${name}`, `URI=urn:${name}:1`]);
    expect(optionsToGrant(readProfile(SITED), names).join(" "))
      .to.match(/^--subject O=a .*--uri urn:a:1 [^*]*$/)
      .and.not.contain("*");
  });

  it("asks for few grants that fit their scopes", () => {
    const names = [...[1, 2, 3, 4, 5].map((n) => `UID=plc-${n}`), "O=a", "O=b", `URI=urn:example:${"x".repeat(40)}`];
    expect(optionsToGrant(readProfile(SITED), names).join(" ")).to.equal(
      `--subject 'UID=plc-*' O=a O=b --uri 'urn:example:${"x".repeat(22)}*'`,
    );
  });
});
