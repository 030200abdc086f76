/** Scenario: a backend drives a registrar with `swarmkeep/registrar`, beside its commands. */
import { once } from "node:events";
import { readFile } from "node:fs/promises";
import { join } from "node:path";
import { fileURLToPath } from "node:url";

import { expect } from "chai";

import * as library from "../../src/api/registrar.js";
import { writeAccountKeystore } from "../../src/base/runtime/account-keystore.js";
import { LIGHT_KDF } from "../../src/base/runtime/sealed-file.js";
import { createRegistrarFolder } from "../../src/fleet/registrar-folder.js";
import { examplesOf, runExample } from "../docs/api-examples.js";
import { IS_LONG_RUN } from "../long-run.js";
import { SCOPE, untilRead } from "./devices.js";
import { ON_DEMAND, rotate } from "./epochs.js";
import { RARE_HEADS, ScenarioMesh, sharedMesh, tellLogsOnFailure } from "./harness.js";
import { command, succeed } from "./processes.js";
import { PASSPHRASE } from "./waiting.js";

const { code, openRegistrar, provision, register, revoke } = library;

describe("a backend with swarmkeep/registrar", () => {
  let mesh: ScenarioMesh;
  let session: library.RegistrarSession;
  let data: string;
  let first: library.RegisterResult;
  tellLogsOnFailure(() => mesh);

  before(async () => {
    mesh = await (IS_LONG_RUN
      ? ScenarioMesh.found({ validators: 4, parameters: { ...ON_DEMAND, ...RARE_HEADS }, skipsWaits: true })
      : sharedMesh("four"));
    data = join(mesh.folder, "backend");
    await (await createRegistrarFolder(data, PASSPHRASE, mesh.mesh, LIGHT_KDF)).close();
    await writeAccountKeystore(join(data, "account.json"), PASSPHRASE, mesh.registrar, LIGHT_KDF);
    session = await openRegistrar(data, PASSPHRASE);
    const devices = [1, 2, 3, 4].map((i) => ({ serialNumber: `SN-${i}` }));
    await provision(session, { batch: "first", scope: SCOPE, devices, firstBoot: "agent" });
    first = await register(session, {
      batch: "first",
      terms: { scopes: ["grp:city"], allowOverlap: true, newFleet: true },
    });
    await untilRead(mesh, await mesh.ledger.endpoint.newestBlock());
  });
  after(() => session.close());

  it("has an example for every function, which returns what it shows", async () => {
    const examples = examplesOf(fileURLToPath(new URL("../../src/api/registrar.ts", import.meta.url)));
    const functions = Object.entries(library).filter(([, value]) => typeof value === "function");
    expect(functions.map(([name]) => name).filter((name) => !examples.has(name))).to.deep.equal([]);
    // This folder lacks the fleets of the other tests.
    const founding: Pick<typeof library, "onboard" | "register"> = {
      onboard: (own, request) => library.onboard(own, { ...request, newFleet: true }),
      register: (own, { terms, ...rest }) => register(own, { ...rest, terms: terms && { ...terms, newFleet: true } }),
    };
    for (const [name, text] of examples) {
      await runExample(text, {
        ...library,
        ...founding,
        session,
        data,
        passphrase: PASSPHRASE,
        fleet: first.fleet,
      }).catch((error: unknown) => {
        throw new Error(`the example of ${name} fails: ${String(error)}`, { cause: error });
      });
    }
  });

  it("runs four commands at once, which say that they wait for the backend's turn", async () => {
    for (const batch of ["one", "two"])
      await provision(session, { batch, scope: SCOPE, devices: [{}], firstBoot: "agent" });
    const [nonce, lines] = [
      await mesh.ledger.endpoint.provider.getTransactionCount(session.account),
      [
        ["register", "one", "--rebase", "--allow-overlap", "--new-fleet"],
        ["append", "two", "--rebase", `--fleet=${first.fleet}`],
        ["code", "first", "--device=SN-1"],
        ["code", "first", "--device=SN-3"],
      ],
    ];
    const started = await session.inTurn(async () => {
      const all = lines.map((words) => command([`--data=${data}`, "--json", "fleet", ...words]));
      await Promise.all(all.map(({ child }) => once(child.stderr as NodeJS.ReadableStream, "data")));
      return all;
    });
    const outcomes = await Promise.all(started.map(({ ended }) => ended));
    for (const { code: exit, stderr } of outcomes) {
      expect(exit, stderr).to.equal(0);
      expect(JSON.parse(stderr).warning.code).to.equal("waiting-for-turn");
    }
    const [one = NaN, two = NaN] = outcomes.map(({ stdout }) => JSON.parse(stdout).base as number);
    expect(Math.abs(one - two)).to.equal(256);
    expect(await mesh.ledger.endpoint.provider.getTransactionCount(session.account)).to.equal(nonce + 2);
  });

  it("pays for one of two simultaneous revocations, and gives the device no code afterwards", async () => {
    const both = await Promise.all([1, 2].map(() => revoke(session, { devices: ["SN-3", "SN-4"] })));
    expect(both.filter(({ transactions }) => transactions.length > 0)).to.have.length(1);
    const out = join(mesh.folder, "backend-codes.csv");
    await succeed([`--data=${data}`, "fleet", "code", "first", "--all", "--out", out]);
    expect((await readFile(out, "utf8")).match(/^"SN-\d",\d+/gm)).to.deep.equal([
      `"SN-1",${first.base}`,
      `"SN-2",${first.base + 1}`,
    ]);
  });

  if (IS_LONG_RUN) {
    it("goes on with the same session after a rotation", async () => {
      await code(session, { device: "SN-1" });
      await rotate(mesh);
      expect((await code(session, { device: "SN-1" })).missed).to.deep.equal([]);
      expect((await revoke(session, { devices: ["SN-1"] })).revoked).to.deep.equal([first.base]);
    });
  }
});
