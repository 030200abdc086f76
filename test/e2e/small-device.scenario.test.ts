/**
 * Scenario: swarmkeep-lite on the mesh of `up`, behind Squid as a caching proxy. `npm run soak -- --small-device` runs it
 * with the program for MIPS, under emulation and a memory cap.
 */
import { X509Certificate, createPrivateKey } from "node:crypto";
import { chmodSync, cpSync, existsSync, mkdirSync, readFileSync, rmSync, statSync, writeFileSync } from "node:fs";
import { delimiter, dirname, join } from "node:path";

import { expect } from "chai";

import { freePorts } from "../../src/base/net/free-ports.js";
import { httpRequest } from "../../src/base/net/http-request.js";
import { decodeDeviceCertificate } from "../../src/ca/core/x509/x509-leaf.js";
import { ROUTE_TABLE, portsOf } from "../../src/committee/node/network/route-table.js";
import { removeScratchFolders, scratchFolder } from "../base/runtime/scratch.js";
import { follow } from "../docs/guides/follow.js";
import { SMALL_DEVICES } from "../docs/guides/pages.js";
import { pathWithProgram } from "../docs/guides/participants.js";
import { stepsOf } from "../docs/guides/steps.js";
import { Terminal } from "../docs/guides/terminal.js";
import { IS_EMULATED, POWER_CUT_EXIT, agentUnderTest, hostAgent, powerCut } from "../embedded/built-agent.js";
import { FAULT_NAMES, FaultyRelay } from "../embedded/faulty-relay.js";
import { LyingMember } from "../embedded/lying-member.js";
import { IS_LONG_RUN } from "../long-run.js";
import { type Ran, run, withTool } from "../tools.js";
import { clockAhead } from "./mesh-clock.js";
import { OWN_CONTEXTS, succeed } from "./processes.js";
import { Programs } from "./tls-programs.js";
import { stopEveryUp, up } from "./up-process.js";
import { eventually } from "./waiting.js";

const FILES = ["tls.key", "tls.crt", "ca.crt", "crl.pem"];

const pemBytes = (text: string): Buffer => Buffer.from(text.replace(/-----.*-----/g, ""), "base64");

withTool("cmake", "swarmkeep-lite", () => withTool("squid", "swarmkeep-lite", scenario));

function scenario(): void {
  describe("a small device", function () {
    this.timeout(600_000);
    let [work, mesh, program] = ["", "", ""];
    const relay = new FaultyRelay();
    let liar: LyingMember;
    const programs = new Programs();
    let squid: Awaited<ReturnType<Programs["squid"]>>;

    const file = (...names: string[]): string => join(work, ...names);
    const read = (...names: string[]): string => readFileSync(file(...names), "utf8");
    const leafOf = (name: string): X509Certificate => new X509Certificate(read(name, "tls/tls.crt"));
    const as = (role: string, ...words: string[]): Promise<string> =>
      succeed([...words, "--data", join(mesh, role)], {
        SWARMKEEP_PASSPHRASE: readFileSync(join(mesh, "passphrase"), "utf8").trim(),
      });

    /** Completes a command of the agent, whose requests go to Squid unless it names another proxy. */
    function wordsOf(name: string, words: string[]): string[] {
      const asks = words[0] === "join" || words[0] === "run";
      const needsProxy = asks && !words.some((word) => word.startsWith("--proxy="));
      return [...words, "--data", file(name), ...(needsProxy ? [`--proxy=${squid.address}`] : [])];
    }
    const lite = (name: string, ...words: string[]): Promise<Ran> => run(program, wordsOf(name, words));
    const portOf = (validator: number): number => {
      const { listen } = JSON.parse(read(`mesh/validators/${validator}/validator.json`)) as { listen: string };
      return Number(listen.split(":").at(-1));
    };
    const joining = (name: string): string[] => ["join", "--token-file", file(`${name}.token`)];
    const once = (name: string): string[] => ["run", "--once", "--out", file(name, "tls")];
    /** Repeats a command, as a user or a timer would, until it succeeds with the wanted result. */
    const until = (name: string, words: string[], isDone = (): boolean => true): Promise<Ran> =>
      eventually(
        `${name} has done ${words[0]}`,
        async () => {
          const ran = await lite(name, ...words);
          return ran.code === 0 && isDone() ? ran : Promise.reject(new Error(ran.stdout + ran.stderr));
        },
        300,
      );

    /** Adds a fleet, and writes the file NAME.token for each row, whose first cell is NAME. */
    async function addFleet(fleet: string, rows: string[], ...options: string[]): Promise<void> {
      const [list, tokens] = [file(`${fleet}.csv`), file(`${fleet}-tokens.csv`)];
      writeFileSync(list, `${rows.join("\n")}\n`);
      await as(
        "registrar",
        "fleet",
        "add",
        fleet,
        `--scope=grp:local/${fleet}`,
        `--inventory=${list}`,
        `--out=${tokens}`,
        ...options,
      );
      const lines = readFileSync(tokens, "utf8").split("\n");
      for (const [name] of rows.slice(1).map((row) => row.split(",")))
        writeFileSync(file(`${name}.token`), lines.find((line) => line.startsWith(`"${name}"`)) ?? "");
    }

    async function expectUsableFiles(name: string): Promise<void> {
      const [certificate = "", ca = "", list = ""] = FILES.slice(1).map((one) => file(name, "tls", one));
      const verified = await run("openssl", ["verify", "-crl_check", "-CAfile", ca, "-CRLfile", list, certificate]);
      expect(verified.code, verified.stderr).to.equal(0);
      expect(leafOf(name).checkPrivateKey(createPrivateKey(read(name, "tls/tls.key")))).to.equal(true);
    }

    async function decide(proposal: string): Promise<void> {
      const statement = file(`${proposal}.json`);
      await as("operator", "mesh", proposal, "--out", statement);
      await Promise.all(
        [1, 2, 3].map((n) =>
          as(
            `validators/${n}`,
            "validator",
            "approve",
            "--statement",
            statement,
            "--yes",
            `--mesh=${join(mesh, "operator/mesh.json")}`,
          ),
        ),
      );
      await eventually(`the ${proposal} begins`, () => as("operator", "mesh", proposal, "--statement", statement));
    }

    before(async () => {
      work = await scratchFolder();
      [mesh, program] = [file("mesh"), agentUnderTest(work)];
      liar = new LyingMember(mesh, 2);
      squid = await programs.squid();
      await up(["--data", mesh, "--rotate", "1d", "--subject", "O=plant", "--uri", "urn:example:*"], liar.environment);
    });
    after(async () => {
      relay.close();
      await programs.stop();
      await stopEveryUp();
      await removeScratchFolders();
    });

    withTool("mosquitto_pub", "the guide to small devices", () => {
      it("follows the guide: joins with both kinds of token, gets into servers, and reports its revocation", async () => {
        const PATH = [dirname(program), await pathWithProgram()].join(delimiter);
        const own = new Terminal(work, { HOME: work, PATH, ...OWN_CONTEXTS });
        const [web, broker] = await freePorts(2);
        try {
          await follow(stepsOf(SMALL_DEVICES), { own, replaced: { 8443: String(web), 8883: String(broker) } });
        } finally {
          await own.close();
        }
      });
    });

    it("more devices than validators get all files through one Squid, and then learn of a revocation", async () => {
      const names = Array.from({ length: 7 }, (_, i) => `till-${i}`);
      const stolen = "till-0";
      await addFleet("shop", ["Serial number", ...names]);
      for (const name of names) {
        await until(name, joining(name));
        await until(name, once(name));
        await expectUsableFiles(name);
      }
      expect(squid.log()).to.match(/TCP_REFRESH_UNMODIFIED\/200 .*\/x509\/mesh\.crt/);

      const { serialNumber } = leafOf(stolen);
      const hasRevocation = (name: string): boolean =>
        pemBytes(read(name, "tls/crl.pem")).includes(Buffer.from(serialNumber, "hex"));
      await as("registrar", "revoke", "--device", stolen, "--yes");
      for (const name of names.slice(1)) {
        await until(name, once(name), () => hasRevocation(name));
        await expectUsableFiles(name);
      }
      await eventually("it reports its revocation", async () => {
        const { code } = await lite(stolen, ...once(stolen));
        return code === 4 || undefined;
      });
    });

    it("Squid asks the validator for each request to a route without TLS, and never has an empty answer", async () => {
      const paths = Object.entries(ROUTE_TABLE)
        .filter(([route, row]) => route.startsWith("GET ") && portsOf(row).includes("main-plain"))
        .map(([route]) => route.slice("GET ".length).replace(":index", "0"));
      const limits = { agent: false, maximumBytes: 1 << 20, milliseconds: 60_000 } as const;
      for (const path of [...paths, ...paths, ...paths]) {
        const target = `http://127.0.0.1:${portOf(1)}${path}`;
        const { headers, body } = await httpRequest(`http://${squid.address}`, { ...limits, path: target });
        expect(headers["cache-control"], path).to.equal(headers.etag === undefined ? "no-store" : "no-cache");
        expect(body, path).not.to.have.length(0);
      }
      expect(squid.log()).not.to.match(/_HIT\b|_REFRESH_FAIL_OLD/);
    });

    it("writes the same files as `device run` for each profile", async () => {
      const custom = {
        extendedKeyUsages: ["clientAuth", "serverAuth"],
        subject: [{ attribute: "O", value: "plant" }],
        uris: [{ value: "urn:example:plc" }],
      };
      writeFileSync(file("custom.json"), JSON.stringify(custom));
      // Each fleet takes seconds, and only the validators read its profile.
      const named = IS_LONG_RUN || IS_EMULATED ? { peer: "peer", client: "client", server: "server" } : {};
      const profiles: Record<string, string> = { ...named, custom: file("custom.json") };
      for (const [fleet, profile] of Object.entries(profiles)) {
        const [small, large] = [`${fleet}-c`, `${fleet}-node`];
        await addFleet(fleet, ["Serial number", small, large], "--profile", profile);
        await until(small, joining(small));
        await succeed(["device", ...joining(large), `--data=${file(large, "data")}`]);
        await eventually("both have the same list", async () => {
          await Promise.all([
            until(small, once(small)),
            succeed(["device", ...once(large), `--data=${file(large, "data")}`]),
          ]);
          return read(small, "tls/crl.pem") === read(large, "tls/crl.pem") || undefined;
        });
        const factsOf = (name: string): unknown => {
          const [leaf, key] = [leafOf(name), read(name, "tls/tls.key")];
          return {
            modes: FILES.map((one) => statSync(file(name, "tls", one)).mode),
            anchors: read(name, "tls/ca.crt"),
            chain: read(name, "tls/tls.crt").replace(leaf.toString(), ""),
            names: `${leaf.subject} ${leaf.subjectAltName}`.replace(/\d+/g, "0"),
            usages: leaf.keyUsage,
            isKeyAsOfNode: createPrivateKey(key).export({ format: "pem", type: "pkcs8" }) === key,
          };
        };
        expect(factsOf(small), fleet).to.deep.equal(factsOf(large));
        await expectUsableFiles(small);
      }
    });

    describe("with a listed key", () => {
      const NAME = "listed";
      before(async () => {
        const key = (await lite(NAME, "key", "--key-type", "ed25519")).stdout.trim();
        cpSync(file(NAME, "key.pem"), file("listed.key"));
        await addFleet("listed", ["Serial number,Public key", `${NAME},${key}`]);
        await until(NAME, joining(NAME));
        cpSync(file(NAME), file("joined"), { recursive: true });
      });

      it("survives a power cut at each write of `join` and of `run`", async () => {
        const [cutAt, host] = [powerCut(work), hostAgent()];
        const first = [...joining(NAME), "--key", file("listed.key")];
        for (const words of [first, once(NAME)]) {
          let step = 0;
          for (let code = POWER_CUT_EXIT; code === POWER_CUT_EXIT;) {
            rmSync(file(NAME), { recursive: true });
            if (words !== first) cpSync(file("joined"), file(NAME), { recursive: true });
            ({ code } = await run("env", [...cutAt(++step), host, ...wordsOf(NAME, words)]));
            if (existsSync(file(NAME, "tls/tls.crt"))) await expectUsableFiles(NAME);
            // Only the network may fail the next start.
            const { code: next, stderr } = await lite(NAME, ...words);
            expect(next, `step ${step}: ${stderr}`).to.be.oneOf([0, 5]);
            if (next !== 0) await until(NAME, words);
            if (words !== first) await expectUsableFiles(NAME);
          }
          expect(step, words[0]).to.be.above(12);
        }
      });

      it("writes nothing to the flash in a check without news", async () => {
        const words = [...once(NAME), "--no-crl"];
        await until(NAME, words);
        const { code, stderr } = await run("env", [...powerCut(work)(1), hostAgent(), ...wordsOf(NAME, words)]);
        expect(code, stderr).to.equal(0);
      });

      it("restores its files without a network, and keeps a key of somebody else and the mode of a file", async () => {
        await until(NAME, once(NAME));
        rmSync(file(NAME, "tls"), { recursive: true });
        mkdirSync(file(NAME, "tls"));
        writeFileSync(file(NAME, "tls/tls.key"), "another key");
        chmodSync(file(NAME, "tls/tls.key"), 0o640);
        const offline = `--proxy=127.0.0.1:${(await freePorts(1))[0]}`;
        const { code, stderr } = await lite(NAME, ...once(NAME), offline);
        expect(stderr).to.contain("(proxy-unreachable)").and.to.contain("(tls-key-kept)");
        expect(code, stderr).to.equal(0);
        await expectUsableFiles(NAME);
        expect(read(NAME, "tls/tls.key.old-1")).to.equal("another key");
        expect(statSync(file(NAME, "tls/tls.key")).mode & 0o777).to.equal(0o640);
      });

      it("fails with its hook, and lets no second agent into its folder", async () => {
        const second = `'${program}' key --data '${file(NAME)}'`;
        const { code, stderr } = await lite(NAME, ...once(NAME), "--hook", second);
        expect(stderr).to.contain("(folder-locked)").and.to.contain("the hook exited with 3 (hook-failed)");
        expect(code).to.equal(3);
      });
    });

    it("joins, renews across a handover and a re-key, and learns of its revocation, through a faulty relay and beside a liar", async () => {
      const NAME = "besieged";
      await addFleet("besieged", ["Serial number", NAME], "--lifetime=60s", "--quota=16");
      const proxy = `--proxy=${await relay.start(squid.address)}`;
      relay.liar = portOf(2);
      liar.begin();
      const committee = async (): Promise<string> => /epoch.*/.exec((await lite(NAME, "status")).stdout)?.[0] ?? "";
      const expectFaults = (): void => {
        expect(relay.faults.get("/v1/certificate")).to.deep.equal(FAULT_NAMES);
      };
      async function renewAfter(change: () => Promise<unknown>): Promise<void> {
        const before = await committee();
        await change();
        const { serialNumber } = leafOf(NAME);
        relay.arm();
        await until(NAME, [...once(NAME), proxy], () => leafOf(NAME).serialNumber !== serialNumber);
        expectFaults();
        expect(await committee()).not.to.equal(before);
      }
      const untilStatus = (wanted: RegExp): Promise<boolean> =>
        eventually(
          `the mesh has ${wanted}`,
          async () => wanted.test(await as("operator", "mesh", "status")) || undefined,
          300,
        );

      await until(NAME, [...joining(NAME), proxy]);
      expect(liar.lies, "the liar's preload has found its functions").to.include("false serial-spent");
      expectFaults();
      await until(NAME, [...once(NAME), proxy]);
      const key = read(NAME, "tls/tls.key");
      await renewAfter(() => decide("handover").then(() => untilStatus(/epoch +2\b/)));
      await renewAfter(async () => {
        await decide("rekey");
        await untilStatus(/generation +2\b/);
        await eventually("the root certifies the keys", () => as("operator", "mesh", "certify"));
      });
      expect(await committee()).to.contain("generation 2");
      await until(NAME, [...once(NAME), proxy], () => read(NAME, "tls/ca.crt").match(/BEGIN/g)?.length === 2);
      await expectUsableFiles(NAME);
      expect(read(NAME, "tls/tls.key")).to.equal(key);

      expect(liar.lies).to.include.members(["time ahead", "false conflict"]);

      await as("registrar", "revoke", "--device", NAME, "--yes");
      relay.arm();
      await eventually("it reports its revocation", async () => {
        const { code, stderr } = await lite(NAME, ...once(NAME), proxy);
        return (code === 4 && stderr.includes("the revocation list names this device")) || undefined;
      });
    });

    // Mocha runs nested suites after plain tests, and this one has to be last: it leaves the mesh's clock ahead.
    describe("after a weekend", () => {
      it("both agents renew by themselves after they were off for a re-key and the weekend", async () => {
        await addFleet("sleepers", ["Serial number", "small", "large"], "--class=1");
        const node = (words: string[], clock = {}): Promise<string> =>
          succeed([...words, "--data", file("large")], clock);
        await until("small", joining("small"));
        await until("small", once("small"));
        await eventually("the Node agent joins", () => node(["device", ...joining("large")]));
        await eventually("it has its files", () => node(["device", ...once("large")]));
        const certificateOf = (name: string) => decodeDeviceCertificate(new Uint8Array(leafOf(name).raw));
        const wanted = ["small", "large"].map(certificateOf).map(({ key, generation }) => ({
          key,
          generation: generation + 1,
          deviceClass: 1,
        }));

        rmSync(file("rekey.json"), { force: true });
        await decide("rekey");
        const rekeyed = new RegExp(`generation +${wanted[0]?.generation}\\b`);
        await eventually("it has new keys", async () => rekeyed.exec(await as("operator", "mesh", "status"))?.[0], 300);
        await eventually("the root certifies them", () => as("operator", "mesh", "certify"));
        await stopEveryUp();
        const monday = clockAhead(3 * 86_400);
        await up(["--data", mesh, "--rotate", "1d"], monday);

        await eventually("the Node agent renews", () => node(["device", ...once("large")], monday), 300);
        await until("small", once("small"), () => certificateOf("small").generation === wanted[0]?.generation);
        for (const [i, name] of ["small", "large"].entries()) expect(certificateOf(name)).to.deep.include(wanted[i]);
      });
    });
  });
}
