/**
 * Scenario: devices are repaired, resold and replaced. The short form calls the operations; the long one adds the commands
 * of a whole life cycle, with kills. The matrix replaces devices of every way to enrol.
 */
import { X509Certificate } from "node:crypto";
import { cpSync, existsSync, mkdirSync, readFileSync, readdirSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";

import { expect } from "chai";
import { Wallet, toQuantity } from "ethers";

import * as operations from "../../src/api/registrar.js";
import { writeAccountKeystore } from "../../src/base/runtime/account-keystore.js";
import { LIGHT_KDF } from "../../src/base/runtime/sealed-file.js";
import { KEY_TYPE } from "../../src/base/statements/cose.js";
import { fundFromNode } from "../../src/committee/client/dev-account.js";
import { openBatchFolder } from "../../src/fleet/batch-folder.js";
import { createRegistrarFolder } from "../../src/fleet/registrar-folder.js";
import { Upkeep } from "../../src/registrar/upkeep.js";
import { revokedAlready } from "../../src/fleet/revocation.js";
import { codeOf, errorOf } from "../errors.js";
import { IS_LONG_RUN } from "../long-run.js";
import { run, withTool } from "../tools.js";
import { REPLACEMENT_FAILPOINTS } from "./crashes.js";
import { storeApprovals } from "./approvals.js";
import { SCOPE, makeFleet, untilRead } from "./devices.js";
import { EstClient } from "./est-client.js";
import { type ScenarioMesh, sharedMesh, tellLogsOnFailure } from "./harness.js";
import { grantOwnNames } from "./own-names.js";
import { command, succeed } from "./processes.js";
import { PASSPHRASE, eventually } from "./waiting.js";

const { code, hold, once, openRegistrar, provision, register, replace, revoke, show } = operations;
/** The fleets of the shared mesh all have one scope. */
const SHARING = { allowOverlap: true, newFleet: true };
const DOMAIN = "cycle.test";

describe("the life cycle of devices", () => {
  let mesh: ScenarioMesh;
  let session: operations.RegistrarSession;
  tellLogsOnFailure(() => mesh);

  const file = (...names: string[]): string => join(mesh.folder, "life-cycle", ...names);
  const words = (...more: string[]): string[] => [`--data=${file("registrar")}`, "--json", ...more];
  const settle = async (): Promise<void> => untilRead(mesh, await mesh.ledger.endpoint.newestBlock());
  const isRevoked = async (index: number): Promise<boolean> => (await revokedAlready(mesh.ledger, [index])).length > 0;
  const batchesOf = async (fleet: number): Promise<number> =>
    Number((await mesh.ledger.contracts.fleets.fleetOf(fleet)).batches);

  async function openAs(name: string, account: ScenarioMesh["registrar"]): Promise<operations.RegistrarSession> {
    await (await createRegistrarFolder(file(name), PASSPHRASE, mesh.mesh, LIGHT_KDF)).close();
    await writeAccountKeystore(file(name, "account.json"), PASSPHRASE, account, LIGHT_KDF);
    return openRegistrar(file(name), PASSPHRASE);
  }

  async function add(request: Omit<operations.ProvisionRequest, "scope">, fleet?: number) {
    await provision(session, { ...request, scope: SCOPE });
    const registered = await register(session, {
      batch: request.batch,
      ...(fleet === undefined ? { terms: { ...SHARING, csr: true } } : { fleet }),
    });
    await settle();
    return registered;
  }

  /** Returns the code of a replacement's refusal, which must have changed nothing. */
  async function refusalOf(request: operations.ReplaceRequest & { device: number }, by = session): Promise<string> {
    const state = async () => [await isRevoked(request.device), readdirSync(join(by.folder, "batches"))];
    const before = await state();
    const refusal = await codeOf(replace(by, request));
    expect(await state(), refusal).to.deep.equal(before);
    return refusal;
  }

  before(async () => {
    mesh = await sharedMesh("four");
    mkdirSync(file());
    session = await openAs("registrar", mesh.registrar);
  });
  after(() => session?.close());

  describe("with their own keys", () => {
    let [fleet, pump, valve] = [0, 0, 0];
    let listed: EstClient, renewed: EstClient, next: EstClient;

    before(async () => {
      [listed, renewed, next] = [new EstClient(mesh), new EstClient(mesh), new EstClient(mesh)];
      const devices = [
        {
          serialNumber: "P-1",
          name: "pump",
          mac: "02:00:5e:00:00:01",
          columns: { Site: "Ulm" },
          key: listed.publicKey,
        },
        { serialNumber: "V-1", name: "valve", key: new EstClient(mesh).publicKey },
      ];
      ({ fleet, base: pump } = await add({ batch: "own", devices, deviceClass: 1, lifetimeSeconds: 7_200 }));
      valve = pump + 1;
      const first = await code(session, { device: "pump" });
      expect(first.warnings).to.deep.equal([]);
      expect(await listed.ask("simpleenroll", first.codes[0]?.code as string, pump)).to.equal("done");
      expect(await renewed.ask("simplereenroll", listed)).to.equal("done");
    });

    it("a code for an enrolled device says that its keys keep renewing", async () => {
      expect((await code(session, { device: "pump" })).warnings.join()).to.contain(`fleet replace index:${pump}`);
    });

    it("a replacement that cannot work revokes nothing", async () => {
      const [device, key] = [pump, next.publicKey];
      expect(await refusalOf({ device })).to.equal("key-needed");
      for (const leaked of [listed.publicKey, renewed.publicKey, String(renewed.certificate)])
        expect(await refusalOf({ device, key: leaked })).to.equal("same-key");
      for (const bad of ["", "pump", next.privateKey, key.replace("M", "!"), key.repeat(1_000)])
        expect(await refusalOf({ device, key: bad }), bad.slice(0, 40)).to.equal("bad-public-key");
      expect(await refusalOf({ device, key, credential: "code", lifetimeSeconds: 31 * 86_400 })).to.equal("bad-number");
      expect(await refusalOf({ device, key, reason: "bored" })).to.equal("bad-reason");
      expect(await refusalOf({ device, key, withinFleets: [fleet + 1] })).to.equal("no-such-device");

      const [{ endpoint }, { address }] = [mesh.ledger, mesh.registrar];
      const balance = await endpoint.send("eth_getBalance", [address, "latest"]);
      await endpoint.send("anvil_setBalance", [address, toQuantity(100_000)]);
      const poor = await errorOf(replace(session, { device, key })).finally(() =>
        endpoint.send("anvil_setBalance", [address, balance]),
      );
      expect(poor.message).to.contain("lacks funds to replace the device");
    });

    it("the successor keeps labels and settings, and no key of its predecessor renews", async () => {
      cpSync(file("registrar"), file("restored"), { recursive: true });
      const request = { device: "P-1", key: next.publicKey, credential: "code" } as const;
      const done = await once(session, { caller: "test", key: "repair" }, "replace", request);
      expect(done).to.include({ fleet, predecessor: pump, isRepeated: false, hasFactoryKey: true });
      await settle();
      for (const former of [listed, renewed]) expect(await former.ask("simplereenroll", former)).to.equal("revoked");
      expect(await listed.ask("simpleenroll", done.code?.code as string, done.successor)).not.to.equal("done");

      const again = await replace(session, { device: "pump", key: next.publicKey });
      expect(again).to.include({ predecessor: pump, successor: done.successor, isRepeated: true });
      expect(await codeOf(replace(session, { device: "pump", key: new EstClient(mesh).publicKey }))).to.equal(
        "already-replaced",
      );
      expect(await next.ask("simpleenroll", done.code?.code as string, done.successor)).to.equal("done");
      expect(await replace(session, { device: pump, key: next.publicKey, credential: "code" })).to.include({
        code: null,
      });
      expect(await refusalOf({ device: done.successor, key: listed.publicKey })).to.equal("same-key");
      expect(await batchesOf(fleet)).to.equal(2);

      const { device } = await show(session, { device: "02-00-5E-00-00-01" });
      expect(device).to.include({ index: done.successor, serialNumber: "P-1", name: "pump", state: "active" });
      expect({ ...device.columns }).to.deep.equal({ Site: "Ulm" });
      expect(device.predecessor).to.include({ index: pump, state: "revoked" });
      expect(device.predecessor?.revocation?.reason).to.equal("superseded");
      expect(device.predecessor?.certificates.map(({ serial }) => BigInt(`0x${serial}`))).to.have.members(
        [listed, renewed].map(({ certificate }) => BigInt(`0x${certificate?.serialNumber}`)),
      );
      expect((await show(session, { device: pump })).device.successor?.certificates).to.deep.equal(device.certificates);
      const { facts } = await openBatchFolder(file("registrar", "batches", done.batch));
      expect(facts).to.include({ deviceClass: 1, scope: SCOPE, lifetimeSeconds: 7_200 });
    });

    it("a folder from before the replacement makes no second successor", async () => {
      const restored = await openRegistrar(file("restored"), PASSPHRASE);
      const request = { device: pump, key: new EstClient(mesh).publicKey };
      expect(await refusalOf(request, restored).finally(() => restored.close())).to.equal("batch-missing");
    });

    if (!IS_LONG_RUN) return;

    it("a held or revoked device can be replaced, and its name then means the last successor", async () => {
      await hold(session, { devices: [valve] });
      const first = await replace(session, { device: "valve", key: new EstClient(mesh).publicKey });
      expect((await show(session, { device: "valve" })).device.revocation).to.equal(null);
      await revoke(session, { devices: ["valve"] });
      expect(await codeOf(replace(session, { device: valve, key: new EstClient(mesh).publicKey }))).to.equal(
        "already-replaced",
      );
      const second = await replace(session, { device: "valve", key: new EstClient(mesh).publicKey });
      expect(second).to.include({ predecessor: first.successor, isRepeated: false });
    });
  });

  if (!IS_LONG_RUN) return;

  describe("with a stock client and own names", () => {
    let [fleet, pump] = [0, 0];
    const row = (serialNumber: string, name: string) => ({ serialNumber, name });
    const terms = { firstBoot: "est", lifetimeSeconds: 365 * 86_400 } as const;
    const namesOf = ({ certificate }: EstClient) => [
      ...(certificate?.subject.match(/^(CN|serialNumber)=.*/gm) ?? []).sort(),
      ...(certificate?.subjectAltName?.match(/DNS:[^,]+\.test/g) ?? []),
    ];
    const namesFor = (serial: string, name: string) => [
      `CN=${name}.${DOMAIN}`,
      `serialNumber=${serial}`,
      `DNS:${serial.toLowerCase()}.${DOMAIN}`,
    ];
    const newCode = async (batch: string, device: string): Promise<string> =>
      JSON.parse(await succeed(words("fleet", "code", batch, `--device=${device}`))).code;

    async function enrolled(password: string): Promise<EstClient> {
      const client = new EstClient(mesh);
      expect(await client.ask("simpleenroll", password)).to.equal("done");
      return client;
    }

    before(async () => {
      await grantOwnNames(mesh, DOMAIN);
      const devices = [row("S-1", "pump-2"), row("S-2", "camera"), row("S-3", "gate"), row("S-4", "meter")];
      ({ fleet, base: pump } = await add({ batch: "stock", devices, ...terms }));
      await succeed(words("fleet", "common-name", String(fleet), `--pattern={name}.${DOMAIN}`));
      await succeed(words("fleet", "serials", String(fleet)));
      await succeed(words("fleet", "host-names", String(fleet), `--pattern={serial}.${DOMAIN}`));
    });

    it("a new enrolment leaves the former key alone, and a replacement ends all keys", async () => {
      const [first, rotated] = [await enrolled(await newCode("stock", "S-1")), new EstClient(mesh)];
      expect(await rotated.ask("simpleenroll", first)).to.equal("done");
      const { stdout, stderr } = await command(words("fleet", "code", "stock", "--device=S-1")).ended;
      expect(stderr).to.contain(`fleet replace index:${pump}`);
      const second = await enrolled(JSON.parse(stdout).code);
      expect(await first.ask("simplereenroll", first)).to.equal("done");

      const done = JSON.parse(await succeed(words("fleet", "replace", "S-1", "--reason=keyCompromise")));
      await settle();
      for (const one of [first, rotated, second]) expect(await one.ask("simplereenroll", one)).to.equal("revoked");
      expect(namesOf(first)).to.deep.equal(namesFor("S-1", "pump-2"));
      expect(namesOf(await enrolled(done.code.code))).to.deep.equal(namesOf(first));
      const screen = await succeed([`--data=${file("registrar")}`, "fleet", "show", "pump-2"]);
      expect(screen).to.match(new RegExp(`^replaces +device ${pump}, revoked .*keyCompromise\\n +[0-9a-f]{32} `, "m"));
    });

    it("an added device with a taken name is refused in terms of its request", async () => {
      const devices = [row("S-8", "gate"), row("S-9", "")];
      const { code: name, message, advice } = await errorOf(operations.add(session, { fleet, devices }));
      expect([name, message]).to.deep.equal([
        "bad-common-name",
        `devices[0] with the serial number "S-8": device ${pump + 2} already has gate.${DOMAIN}`,
      ]);
      expect(advice).to.match(/^Correct this device in the request/);
      const nameless = await errorOf(operations.add(session, { fleet, devices: devices.slice(1) }));
      expect(nameless.message).to.match(/^devices\[0\] .*"S-9": .* this device has no value for "name"/);
    });

    it("a revoked device cannot be released, and a later batch takes its names", async () => {
      // By index, since this folder lacks the fleets of the other tests.
      const named = `--device=index:${(await operations.show(session, { device: "S-2" })).device.index}`;
      await succeed(words("revoke", named, "--hold"));
      await provision(session, { batch: "spare", scope: SCOPE, devices: [row("S-2", "camera")], ...terms });
      const append = words("fleet", "append", "spare", `--fleet=${fleet}`);
      expect((await command(append).ended).stderr).to.contain("would both be");
      await succeed(words("revoke", named));
      expect((await command(words("revoke", "--device=S-2", "--release")).ended).stderr).to.contain('"code":"revoked"');
      await succeed(append);
      await settle();
      const [password] = await Promise.all([newCode("spare", "S-2"), newCode("stock", "S-3")]);
      expect(namesOf(await enrolled(password))).to.deep.equal(namesFor("S-2", "camera"));
      // Its name is taken now.
      expect(await refusalOf({ device: pump + 1 })).to.match(/^bad-(serials|common-name)$/);
    });

    const KILLS = [
      "batch.before-rename",
      ...REPLACEMENT_FAILPOINTS,
      ...[1, 2, 3, 4, 5, 6].map((count) => `atomic-file.before-rename:${count}`),
    ];
    for (const place of KILLS) {
      it(`a command that is killed at ${place} makes one successor when it is repeated`, async () => {
        await enrolled((await code(session, { device: "gate" })).codes[0]?.code as string);
        const [{ device }, batches] = [await show(session, { device: "gate" }), await batchesOf(fleet)];
        const line = words("fleet", "replace", "gate");
        expect((await command(line, { SWARMKEEP_FAILPOINT: place }).ended).signal).to.equal("SIGKILL");
        // Another fleet takes the index that the successor was to get.
        if (place.endsWith("revocation"))
          await makeFleet(mesh, [{ join: "identity-key", keyType: KEY_TYPE.ed25519, count: 1 }]);
        const done = JSON.parse(await succeed(line));
        expect([done.predecessor, await isRevoked(device.index), await isRevoked(done.successor)]).to.deep.equal([
          device.index,
          true,
          false,
        ]);
        expect(await batchesOf(fleet)).to.equal(batches + 1);
        expect(namesOf(await enrolled(done.code.code))).to.deep.equal(namesFor("S-3", "gate"));
      });
    }

    withTool("openssl", "factory certificates", () => {
      async function withFactoryCertificate(name: string): Promise<EstClient> {
        const [client, key, out] = [new EstClient(mesh), file(`${name}.key`), file(`${name}.pem`)];
        writeFileSync(key, client.privateKey);
        await run("openssl", ["req", "-x509", "-key", key, "-subj", "/serialNumber=S-4", "-out", out]);
        return Object.assign(client, { certificate: new X509Certificate(readFileSync(out)) });
      }

      it("a leaked factory key enrols neither device, and the successor's may certify any key as before", async () => {
        const [leaked, next] = [await withFactoryCertificate("leaked"), await withFactoryCertificate("next")];
        await succeed(words("fleet", "factory-keys", "stock", "--any-key", `--certificates=${file("leaked.pem")}`));
        expect(await new EstClient(mesh).ask("simpleenroll", leaked)).to.equal("done");
        expect(await refusalOf({ device: pump + 3 })).to.equal("key-needed");
        expect(await refusalOf({ device: pump + 3, key: String(leaked.certificate) })).to.equal("same-key");

        const done = JSON.parse(await succeed(words("fleet", "replace", "S-4", `--key=${file("next.pem")}`)));
        expect(done).to.include({ hasFactoryKey: true, code: null, delivery: null, provisioning: null });
        await settle();
        const client = new EstClient(mesh);
        expect(await client.ask("simpleenroll", leaked)).to.equal("revoked");
        expect(await client.ask("simpleenroll", next)).to.equal("done");
        expect(namesOf(client)).to.deep.equal(namesFor("S-4", "meter"));
      });
    });
  });

  it("a generated key is replaced only if the grant and the waiting batches allow it", async () => {
    const account = Wallet.createRandom();
    await fundFromNode(mesh.ledger.endpoint, [account.address], 10n ** 18n);
    const [grant, statement] = [["mesh", "grant", `--data=${join(mesh.folder, "operator")}`], file("grant.json")];
    await succeed([
      ...grant,
      `--registrar=${account.address}`,
      `--scope=${SCOPE}`,
      "--indexes=2",
      `--out=${statement}`,
    ]);
    await storeApprovals(mesh.validators, statement);
    await succeed([...grant, `--statement=${statement}`]);
    const small = await openAs("small", account);
    try {
      await succeed(["shards", "init", `--data=${small.folder}`]);
      await provision(small, { batch: "one", scope: SCOPE, identityKeys: 1 });
      const { base } = await register(small, { batch: "one", terms: SHARING });
      await settle();
      const { folder } = await provision(small, { batch: "waiting", scope: SCOPE, identityKeys: 1 });
      expect(await refusalOf({ device: base }, small)).to.equal("batch-waiting");
      rmSync(folder, { recursive: true });

      const { successor, delivery } = await replace(small, { device: base });
      expect(existsSync(join(delivery as string, "shard-root.sealed"))).to.equal(true);
      await settle();
      await succeed(["device", "init", delivery as string, `--data=${file("agent")}`]);
      await succeed(["device", "enroll", `--data=${file("agent")}`]);
      await eventually("the daemon erases the successor's key", async () => {
        await new Upkeep(small, () => undefined).round();
        expect(existsSync(join(delivery as string, "identity.sealed"))).to.equal(false);
      });
      expect(await refusalOf({ device: successor }, small)).to.equal("grant-used-up");
    } finally {
      await small.close();
    }
  });
});
