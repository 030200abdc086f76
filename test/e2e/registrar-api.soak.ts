/**
 * Scenario: other people's software uses the registrar's API by its OpenAPI file alone. `npm run soak -- --registrar`
 * installs both programs, and names them in the environment.
 */
import { mkdir, readFile, writeFile } from "node:fs/promises";
import { join, resolve } from "node:path";
import { pathToFileURL } from "node:url";

import { expect } from "chai";

import { OPERATIONS } from "../../src/registrar/http/tokens.js";
import type { Json } from "../registrar/http/client.js";
import { expectNoSecret } from "../secrets.js";
import { run } from "../tools.js";
import { SCOPE } from "./devices.js";
import { runLine } from "./factory-line.js";
import { RARE_HEADS, ScenarioMesh, tellLogsOnFailure } from "./harness.js";
import { RegistrarDaemon } from "./registrar-daemon.js";

const DESCRIPTION = resolve("docs/reference/registrar-openapi.json");
/** Within the checkout, where Node runs TypeScript. */
const WORK = resolve("cache/registrar-api");
const { SWARMKEEP_OPENAPI_TS: GENERATOR = "", SWARMKEEP_SCHEMATHESIS: SCHEMATHESIS = "" } = process.env;
const CHECKS = [
  "not_a_server_error",
  "status_code_conformance",
  "content_type_conformance",
  "response_schema_conformance",
  "negative_data_rejection",
  "unsupported_method",
];
const SECONDS = 3_600;

describe("the registrar's API, by its OpenAPI file", function () {
  this.timeout(1_000 * SECONDS);
  let mesh: ScenarioMesh;
  let registrar: RegistrarDaemon;
  let token: string;
  let fleet: number;
  /** The generated client, which has a function for each operation. */
  let call: (operation: string, request: object) => Promise<Json>;
  tellLogsOnFailure(() => mesh);

  before(async () => {
    await mkdir(WORK, { recursive: true });
    const output = { path: join(WORK, "client"), module: { extension: ".js" } };
    const settings = join(WORK, "openapi-ts.config.mjs");
    await writeFile(settings, `export default ${JSON.stringify({ input: DESCRIPTION, output })};`);
    const generated = await run(GENERATOR, ["--file", settings, "--no-log-file"]);
    expect(generated.code, generated.stderr).to.equal(0);
    const client = await import(pathToFileURL(join(WORK, "client", "sdk.gen.ts")).href);
    mesh = await ScenarioMesh.found({ validators: 4, parameters: RARE_HEADS });
    registrar = await RegistrarDaemon.start(mesh);
    token = await registrar.command(`fleet token create line --all-fleets --allow ${OPERATIONS.join(" ")}`);
    call = async (operation, request) => {
      const { data, error, response } = await client[operation]({ baseUrl: registrar.url, auth: token, ...request });
      if (response !== undefined) expect(response.status, JSON.stringify(error)).to.equal(200);
      return data;
    };
    const devices = Array.from({ length: 16 }, (_, i) => ({ serialNumber: `SAMPLE-${i}` }));
    await call("provision", { body: { batch: "samples", scope: SCOPE, firstBoot: "agent", devices } });
    ({ fleet } = await call("register", { path: { batch: "samples" }, body: { terms: { allowOverlap: true } } }));
  });
  after(() => registrar?.stop("SIGTERM"));

  it("registers 1,000 devices from 16 connections exactly once, although the daemon is killed", async () => {
    async function add(serialNumber: string) {
      const body = { devices: [{ serialNumber }], withCodes: true };
      return (await call("add", { path: { fleet }, headers: { "idempotency-key": serialNumber }, body }))?.devices[0];
    }
    const repeated = await runLine({ registrar, fleet, devices: 1_000, stations: 16, enrolments: 8, add });
    console.log(`      ${repeated} requests were interrupted and repeated`);
    const first = await call("list", { path: { fleet }, query: { limit: 1_000 } });
    const second = await call("list", { path: { fleet }, query: { cursor: first.next } });
    expect([first.devices.length, second.devices.length, second.next]).to.deep.equal([1_000, 16, null]);
  });

  it("gives schemathesis no server error, and no answer that contradicts the description", async () => {
    // Random numbers rarely name a fleet, so the second run is given one.
    for (const parameters of ["", `"path.fleet" = ${fleet}`]) {
      const settings = join(WORK, "schemathesis.toml");
      await writeFile(settings, `headers = { Authorization = "Bearer ${token}" }\n[parameters]\n${parameters}\n`);
      const words = [`--config-file=${settings}`, "--no-color", "run", DESCRIPTION, `--url=${registrar.url}`];
      const options = [`--checks=${CHECKS}`, `--seed=${process.env["SWARMKEEP_SOAK_SEED"]}`, "--max-examples=50"];
      const program = ["-C", WORK, SCHEMATHESIS, ...words, ...options, "--request-timeout=300"];
      const { code, stdout, stderr } = await run("env", program, "", SECONDS);
      console.log(stdout.slice(stdout.indexOf("SUMMARY")));
      expect(code, stdout + stderr).to.equal(0);
    }
    const log = await readFile(registrar.logFile, "utf8");
    expect(log.split("\n").filter((line) => line.includes("request failed"))).to.deep.equal([]);
    expectNoSecret(log, [token.slice(-64)], "the log");
  });
});
