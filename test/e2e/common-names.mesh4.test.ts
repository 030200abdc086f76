/** Scenario: a fleet whose certificates last a year and have common names from its inventory. */
import { X509Certificate } from "node:crypto";
import { mkdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";

import { expect } from "chai";

import { writeAccountKeystore } from "../../src/base/runtime/account-keystore.js";
import { markAsRestored } from "../../src/base/runtime/data-folder.js";
import { LIGHT_KDF } from "../../src/base/runtime/sealed-file.js";
import { openBatchFolder } from "../../src/fleet/batch-folder.js";
import { createRegistrarFolder } from "../../src/fleet/registrar-folder.js";
import { decodeCertsOnly } from "../../src/ca/core/x509/cms.js";
import { codeOf } from "../errors.js";
import { run, withTool } from "../tools.js";
import { type Device, SCOPE, openFrom, untilRead } from "./devices.js";
import { type ScenarioMesh, sharedMesh, tellLogsOnFailure } from "./harness.js";
import { followMovingIn } from "./moving-in.js";
import { grantNames } from "./own-names.js";
import { command, succeed } from "./processes.js";
import { Programs } from "./tls-programs.js";
import { PASSPHRASE, eventually } from "./waiting.js";

const DAY = 86_400;

describe("a fleet with common names and certificates of a year", () => {
  let mesh: ScenarioMesh;
  let fleetId: number;
  const devices: Device[] = [];
  const programs = new Programs();
  tellLogsOnFailure(() => mesh);

  const file = (...names: string[]): string => join(mesh.folder, "common-names", ...names);
  const fleet = (...words: string[]): string[] => [`--data=${file("registrar")}`, "--json", "fleet", ...words];
  const refusal = async (...words: string[]): Promise<string> => (await command(fleet(...words)).ended).stderr;
  const untilAllRead = async (): Promise<void> => untilRead(mesh, await mesh.ledger.endpoint.newestBlock());

  async function provision(name: string, ...things: string[]): Promise<void> {
    writeFileSync(
      file("list.csv"),
      ["Serial number,Thing", ...things.map((thing, i) => `${name}-${i},${thing}`)].join("\n"),
    );
    await succeed(
      fleet(
        "provision",
        name,
        `--inventory=${file("list.csv")}`,
        `--scope=${SCOPE}`,
        "--lifetime=365d",
        "--join=identity-key",
      ),
    );
  }

  async function open(name: string, position: number): Promise<Device> {
    const batch = await openBatchFolder(file("registrar", "batches", name));
    devices.push(await openFrom({ mesh, batch, fleetId, receipt: undefined, keysGiven: 0 }, position));
    return devices.at(-1) as Device;
  }

  let agentFolder: string | undefined;
  async function writeTlsFiles(out: string): Promise<void> {
    if (agentFolder === undefined) {
      const { agent, path } = await open("first", 0);
      await agent.close();
      devices.pop();
      agentFolder = path;
    }
    await succeed(["device", "run", `--data=${agentFolder}`, `--out=${out}`, "--once"]);
  }

  before("the registration is refused until the policy allows X.509", async () => {
    mesh = await sharedMesh("four");
    mkdirSync(file());
    await (await createRegistrarFolder(file("registrar"), PASSPHRASE, mesh.mesh, LIGHT_KDF)).close();
    await writeAccountKeystore(file("registrar", "account.json"), PASSPHRASE, mesh.registrar, LIGHT_KDF);
    await grantNames(mesh, "--common-name", "meter_*");
    await provision("first", "Meter_A", "Meter_B");
    expect(await refusal("register", "first", "--quota=100", "--allow-overlap", "--new-fleet"))
      .to.match(/x509-not-offered/)
      .and.match(/--quota \d/);
    const registered = JSON.parse(
      await succeed(fleet("register", "first", "--grace=1s", "--allow-csr", "--allow-overlap", "--new-fleet")),
    ) as {
      fleet: number;
    };
    expect(registered).to.include({ x509: true });
    fleetId = registered.fleet;
    await untilAllRead();
    await succeed(fleet("common-name", String(fleetId), "--from-column=thing"));
  });

  after(async () => {
    await programs.stop();
    await Promise.all(devices.map(({ agent }) => agent.close()));
  });

  withTool("mosquitto_pub", "mosquitto", () => {
    it("mosquitto takes the name as the user, and EST renews it", async () => {
      await writeTlsFiles(file("tls"));
      const [roots, chain, key] = [file("tls", "ca.crt"), file("tls", "tls.crt"), file("tls", "tls.key")];
      const shown = ["--cert", chain, "--key", key];
      const broker = await programs.mosquitto(file("tls"));
      // The broker has a device's certificate, which has no address.
      const to = ["-h", "127.0.0.1", "-p", String(broker.port), "--cafile", roots, "--insecure"];
      const published = await run("mosquitto_pub", [
        ...to,
        ...shown,
        "-t",
        "devices/Meter_A/reading",
        "-m",
        "1",
        "-q",
        "1",
      ]);
      expect(published.code, published.stderr).to.equal(0);
      await broker.until(/Received PUBLISH from Meter_A /);

      await run("openssl", [
        "req",
        "-new",
        "-key",
        key,
        "-subj",
        "/CN=Meter_B",
        "-outform",
        "DER",
        "-out",
        file("csr"),
      ]);
      const body = ["-H", "content-type: application/pkcs10", "--data-binary", readFileSync(file("csr"), "base64")];
      const url = `https://127.0.0.1:${mesh.validator(2).place.estPort}/.well-known/est/simplereenroll`;
      const { code, stdout, stderr } = await run("curl", [
        "-sS",
        "--fail-with-body",
        "--cacert",
        roots,
        ...shown,
        ...body,
        url,
      ]);
      expect(code, stdout + stderr).to.equal(0);
      const [renewed = ""] = decodeCertsOnly(new Uint8Array(Buffer.from(stdout, "base64")));
      for (const { subject, validFrom, validTo } of [readFileSync(chain), renewed].map(
        (one) => new X509Certificate(one),
      )) {
        expect(subject).to.match(/^CN=Meter_A$/m);
        expect((Date.parse(validTo) - Date.parse(validFrom)) / 1000).to.be.above(364 * DAY);
      }
    });
  });

  withTool("vault", "moving in", () => {
    withTool("mosquitto_pub", "moving in", () => {
      it("follows the guide that moves a fleet from Vault, while mosquitto accepts each device after every step", async function () {
        this.timeout(600_000);
        await followMovingIn(mesh, programs, file("registrar"), file("guide"), writeTlsFiles);
      });
    });
  });

  it("appends no batch that repeats a name, and names the devices of another", async () => {
    await provision("twice", "meter_a");
    expect(await refusal("append", "twice", `--fleet=${fleetId}`)).to.contain("would both be meter_a");
    await provision("second", "Meter_C");
    await succeed(fleet("append", "second", `--fleet=${fleetId}`));
    await untilAllRead();
    const { agent, path } = await open("second", 0);
    await agent.enrol();
    expect(new X509Certificate(readFileSync(join(path, "certificate.pem"))).subject).to.match(/^CN=Meter_C$/m);
  });

  it("renews after the grace once the registrar allows it", async () => {
    const { agent } = await open("first", 1);
    const { expires } = await eventually("it enrols", () => agent.enrol({ lifetimeSeconds: 8 }));
    await eventually("the grace is over", async () => Date.now() > 1000 * (expires + 1) || undefined);
    expect(await codeOf(agent.renew())).to.equal("grace-over");
    await succeed(fleet("allow-renewal", "first-1"));
    // Pages are ordered by whole seconds, and no real restore ends in the second of the last upload.
    const sent = Math.floor(Date.now() / 1000);
    await eventually("the next second has begun", async () => Date.now() >= 1000 * (sent + 1) || undefined);
    // A folder from before that permission sends the same page again.
    rmSync(file("registrar", "late-renewals"), { recursive: true });
    await markAsRestored(file("registrar"), 1);
    await succeed(fleet("allow-renewal", "first-0"));
    expect(await codeOf(agent.renew())).to.equal("done");
  });
});
