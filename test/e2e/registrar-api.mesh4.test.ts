/** Scenario: a backend drives `fleet run` by its API, and a thief has the token of one fleet. */
import { generateKeyPairSync } from "node:crypto";
import { readFile } from "node:fs/promises";
import { join } from "node:path";

import { expect } from "chai";

import { decodeProvisioning } from "../../src/ca/client/provisioning/provisioning.js";
import { OPERATIONS } from "../../src/registrar/http/tokens.js";
import { type Caller, callerOf } from "../registrar/http/client.js";
import { expectNoSecret } from "../secrets.js";
import { SCOPE } from "./devices.js";
import { runLine } from "./factory-line.js";
import { type ScenarioMesh, sharedMesh, tellLogsOnFailure } from "./harness.js";
import { RegistrarDaemon } from "./registrar-daemon.js";
import { eventually } from "./waiting.js";

const MAC = "02:00:5e:00:00:07";

describe("a backend that drives the registrar", () => {
  let mesh: ScenarioMesh;
  let registrar: RegistrarDaemon;
  let backend: Caller;
  let own: Registered;
  let other: Registered;
  const secrets: string[] = [];
  tellLogsOnFailure(() => mesh);

  interface Registered {
    readonly fleet: number;
    readonly base: number;
  }

  async function callerWith(name: string, rights: string): Promise<Caller> {
    const token = await registrar.command(`fleet token create ${name} ${rights}`);
    secrets.push(token.slice(-64));
    return callerOf(registrar.url, token);
  }
  async function done(caller: Caller, ...sent: Parameters<Caller>) {
    const { status, body } = await caller(...sent);
    expect(status, JSON.stringify(body)).to.equal(200);
    expect(JSON.stringify(body), "an answer").not.to.contain(registrar.folder);
    return body;
  }
  const provision = (batch: string, devices: object[]) =>
    done(backend, "POST /v1/batches", { batch, scope: SCOPE, firstBoot: "agent", lifetimeSeconds: 600, devices });
  async function found(batch: string, devices: object[]): Promise<Registered> {
    await provision(batch, devices);
    return done(backend, `POST /v1/batches/${batch}/register`, { terms: { allowOverlap: true, newFleet: true } });
  }

  before(async () => {
    mesh = await sharedMesh("four");
    registrar = await RegistrarDaemon.start(mesh);
    backend = await callerWith("backend", `--all-fleets --allow ${OPERATIONS.join(" ")}`);
    own = await found("own", [{ serialNumber: "A/1", name: "pump" }, { serialNumber: "A/2" }, { serialNumber: "A/3" }]);
    other = await found("hidden", [
      { serialNumber: "HIDDEN-1", name: "pump" },
      { serialNumber: "HIDDEN-2", name: "valve", mac: MAC },
    ]);
  });
  after(() => registrar?.stop("SIGKILL"));

  it("registers each device of a line once, although the daemon is killed", async () => {
    const { fleet } = other;
    async function add(serialNumber: string) {
      const body = { devices: [{ serialNumber }], withCodes: true };
      const answer = done(backend, `POST /v1/fleets/${fleet}/devices`, body, { "idempotency-key": serialNumber });
      return (await answer.catch((error) => (error.code?.startsWith("E") ? undefined : Promise.reject(error))))
        ?.devices[0];
    }
    await runLine({ registrar, fleet, devices: 12, stations: 4, enrolments: 1, add });
  });

  it("acts once for an idempotency key, and refuses that key for another request", async () => {
    const [at, key] = [`POST /v1/fleets/${own.fleet}`, { "idempotency-key": "order-1" }];
    const held = await done(backend, `${at}/hold`, { devices: ["A/2"] }, key);
    expect((await done(backend, `${at}/release`, { devices: ["A/2"] })).released).to.deep.equal([own.base + 1]);
    expect(await done(backend, `${at}/hold`, { devices: ["A/2"] }, key)).to.deep.equal(held);
    expect((await done(backend, `GET /v1/fleets/${own.fleet}/devices/A%2F2`)).device.state).to.equal("never-enrolled");
    expect((await backend(`${at}/hold`, { devices: ["A/3"] }, key)).outcome).to.equal("422 idempotency-key-reused");
    expect((await backend(`${at}/devices`, { devices: [{ serialNumber: "A/3" }] })).outcome).to.equal(
      "409 serial-taken",
    );
  });

  it("gives a device several codes within a second", async () => {
    const ask = () => done(backend, `POST /v1/fleets/${own.fleet}/code`, { device: "A/2" });
    const answers = await Promise.all([ask(), ask(), ask()]);
    expect(new Set(answers.map(({ codes }) => codes[0].code)).size).to.equal(3);
  });

  it("gives the thief of one fleet's token that fleet's devices, and nothing of another by any name", async () => {
    const thief = await callerWith("thief", `--fleet ${own.fleet} --allow ${OPERATIONS.slice(3).join(" ")}`);
    const at = `/v1/fleets/${own.fleet}`;
    await provision("hidden-draft", [{ serialNumber: "HIDDEN-3" }]);
    const active = `GET /v1/fleets/${other.fleet}/devices?states=active`;
    const { certificate } = await eventually(
      "a certificate is recorded",
      async () => (await done(backend, active)).devices[0],
    );
    const sent = () => mesh.ledger.endpoint.send("eth_getTransactionCount", [mesh.registrar.address, "latest"]);
    const before = await sent();
    const hidden = [other.base, `index:${other.base}`, "HIDDEN-2", MAC, "valve", certificate.serial, "HIDDEN-3"];
    const absent = [
      9_999_999,
      "index:9999999",
      "ABSENT-2",
      MAC.replace("07", "08"),
      "absent",
      "ab".repeat(16),
      "ABSENT-3",
    ];
    /** Returns the errors of all operations, without the device's name. */
    const refusalsOf = (name: string | number): Promise<string[]> => {
      const device = String(name);
      const replies = [
        thief(`GET ${at}/devices/${encodeURIComponent(device)}`),
        ...["code", "replace"].map((operation) => thief(`POST ${at}/${operation}`, { device })),
        ...["hold", "release", "revoke"].map((operation) =>
          thief(`POST ${at}/${operation}`, { devices: ["A/3", device] }),
        ),
      ];
      const bare = device.replace("index:", "");
      return Promise.all(
        replies.map(async (reply) => JSON.stringify([(await reply).status, (await reply).body]).replaceAll(bare, "")),
      );
    };
    for (const [i, name] of hidden.entries()) {
      const refusals = await refusalsOf(name);
      for (const refusal of refusals) expect(refusal, String(name)).to.match(/^\[404,.*no-such-device/);
      expect(refusals, String(name)).to.deep.equal(await refusalsOf(absent[i] as string));
    }
    for (const batch of ["hidden", "hidden-draft"])
      expect((await thief(`GET ${at}/devices?batch=${batch}`)).outcome).to.equal("404 no-batch");
    const stolenKey = { "idempotency-key": "LINE-0" };
    const repetition = { devices: [{ serialNumber: "LINE-0" }], withCodes: true };
    expect((await thief(`POST /v1/fleets/${other.fleet}/devices`, repetition, stolenKey)).status).to.equal(403);
    expect((await thief("POST /v1/batches/hidden-draft/register", { fleet: own.fleet })).status).to.equal(403);
    expect(await sent(), "transactions").to.equal(before);

    const answers = [
      await done(thief, `GET ${at}/devices`),
      await done(thief, `GET ${at}/devices/pump`),
      await done(thief, `POST ${at}/code`, { device: "pump" }),
      await done(thief, `POST ${at}/replace`, { device: "pump" }),
      await done(thief, `POST ${at}/revoke`, { devices: ["A/3"], reason: "keyCompromise" }),
      await done(thief, `POST ${at}/devices`, repetition, stolenKey),
    ];
    const [listed, shown, coded, replaced, revoked, added] = answers;
    secrets.push(coded.codes[0].code, replaced.code.code);
    expect(JSON.stringify(answers)).not.to.match(/hidden/i);
    expect([listed.devices.length, shown.device.index, replaced.predecessor]).to.deep.equal([3, own.base, own.base]);
    const firstBoot = join(registrar.folder, "batches", replaced.batch, "first-boot.json");
    expect(replaced.provisioning).to.equal(await readFile(firstBoot, "utf8"));
    expect([revoked.revoked, added.fleet]).to.deep.equal([[own.base + 2], own.fleet]);
    expect((await thief(`POST ${at}/release`, { devices: [`index:${own.base + 2}`] })).outcome).to.equal("409 revoked");
    await registrar.command("fleet token revoke thief --yes");
    expect((await thief(`GET ${at}/devices`)).outcome).to.equal("401 bad-token");
  });

  it("returns the provisioning file of a successor with its own key", async () => {
    const [first, next] = [1, 2].map(() =>
      generateKeyPairSync("ed25519").publicKey.export({ format: "der", type: "spki" }),
    ) as [Buffer, Buffer];
    const at = `POST /v1/fleets/${own.fleet}`;
    await done(backend, `${at}/devices`, { devices: [{ serialNumber: "K/1", key: first.toString("base64") }] });
    const replaced = await done(backend, `${at}/replace`, { device: "K/1", key: next.toString("base64") });
    const { index, enrolment } = decodeProvisioning(Buffer.from(replaced.provisioning), "answer");
    expect([index, enrolment.fleetId]).to.deep.equal([replaced.successor, own.fleet]);
    expect(Buffer.from(enrolment.key.bytes)).to.deep.equal(next.subarray(-32));
  });

  it("stops in order, and has logged no token and no code", async () => {
    expect(await registrar.stop("SIGTERM")).to.equal(0);
    const log = await readFile(registrar.logFile, "utf8");
    expect(log).to.match(/"token":"thief".*"operation":"revoke"/);
    expectNoSecret(log, secrets, "the log");
  });
});
