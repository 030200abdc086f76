/**
 * Scenario: five machines with emulated TPMs run custodians beside the mesh of `up`, under a policy that lists their
 * attestation keys, and then under one that names their manufacturer.
 */
import { createHash } from "node:crypto";
import { copyFile, readFile, readdir, writeFile } from "node:fs/promises";
import { join } from "node:path";

import { expect } from "chai";

import { freePorts } from "../../src/base/net/free-ports.js";
import { SoftwareTpm } from "../../src/demo/software-tpm.js";
import { removeScratchFolders, scratchFolder } from "../base/runtime/scratch.js";
import { SSHD, startSshServer } from "../custody/ssh/ssh-server.js";
import { follow } from "../docs/guides/follow.js";
import { WATCHING_A_REPAIR } from "../docs/guides/pages.js";
import { pathWithProgram } from "../docs/guides/participants.js";
import { stepsOf } from "../docs/guides/steps.js";
import { Terminal } from "../docs/guides/terminal.js";
import { run, withTool } from "../tools.js";
import { OWN_CONTEXTS, command, daemon, succeed } from "./processes.js";
import { stopEveryUp, up } from "./up-process.js";
import { eventually } from "./waiting.js";

/** Machines 0 to 2 get shares, and the others are on standby. */
const MACHINES = [0, 1, 2, 3, 4];
const [CHANGED, HELD_STANDBY, GOOD_STANDBY] = [1, 3, 4];
/** Custodians look at their keys once a minute, and the first one in the plan may be late with the ledger. */
const REPAIR_SECONDS = 300;

interface Shown {
  readonly version: number;
  readonly onlyAttested?: string;
  readonly waiting?: string;
  readonly replaced?: readonly { readonly custodian: string; readonly by: string }[];
  readonly custodians: readonly {
    readonly pin: string;
    readonly excluded?: string;
    readonly attestation: { readonly state: string };
  }[];
}

const digest = (text: string): Uint8Array => createHash("sha256").update(text).digest();

withTool("swtpm", "custodians on attested machines", () =>
  withTool(SSHD, "with logins by SSH", () => {
    let folder: string;
    let printed: string;
    /** The environment of the registrar and the customer, whose folders `up` has created. */
    let local: Record<string, string>;
    const tpms: SoftwareTpm[] = [];
    const custodians: { pin: string; endpoint: string }[] = [];
    const stops: (() => unknown)[] = [];

    const at = (...names: (string | number)[]): string => join(folder, ...names.map(String));
    const named = (i: number): string => `${custodians[i]?.pin}@${custodians[i]?.endpoint}`;
    const voucher = (i: number): string => at(i, "tls", "custodian.voucher");
    const boot = (i: number, kernel: string) => tpms[i]?.boot({ 0: digest("firmware"), 4: digest(kernel) });
    const onMachine = (i: number) => ({ TPM2TOOLS_TCTI: tpms[i]?.tcti ?? "" });
    const json = async <T>(words: readonly string[], environment = local) =>
      JSON.parse(await succeed([...words, "--json"], environment)) as T;
    const storedKeys = async (i: number): Promise<number> => (await readdir(at(i, "holder", "custody", "keys"))).length;

    function background(words: readonly string[], log: string, environment?: Record<string, string>) {
      const started = daemon(words, log, environment);
      const stop = () => (started.child.kill("SIGTERM"), started.ended);
      stops.push(stop);
      return { ...started, stop };
    }

    async function expectRefusal(words: readonly string[], reason: string): Promise<void> {
      const { code, stderr } = await command(words, local).ended;
      expect(stderr).to.contain("(custodian-unattested)").and.to.contain(reason);
      expect(code).to.equal(4);
    }

    before(async function () {
      this.timeout(600_000);
      folder = await scratchFolder();
      const [port = 0, , , , , , ...ports] = await freePorts(6 + MACHINES.length);
      ({ printed } = await up(["--data", at("mesh"), "--validators", "4", "--port", String(port), "--rotate", "1d"]));
      const passphrase = (await readFile(at("mesh", "passphrase"), "utf8")).trim();
      local = {
        SWARMKEEP_CONTEXT: /SWARMKEEP_CONTEXT=(\S+)/.exec(printed)?.[1] ?? "",
        SWARMKEEP_PASSPHRASE: passphrase,
      };
      const { pin: customer } = await json<{ pin: string }>(["keys", "init"]);
      for (const i of MACHINES) {
        tpms.push(await SoftwareTpm.create(at(i), at("manufacturer")));
        const [endpoint, data] = [`127.0.0.1:${ports[i]}`, `--data=${at(i, "holder")}`];
        const settings = [`--listen=${endpoint}`, `--customer=${customer}`, `--attestation=${voucher(i)}`];
        const { pin } = await json<{ pin: string }>(["custodian", "init", "--fast-keystore", data, ...settings], {});
        custodians.push({ pin, endpoint });
        await background(["custodian", "run", data, `--mesh=${at("mesh", "operator", "mesh.json")}`], at(i, "log"))
          .ready;
      }
    });
    after(async () => {
      for (const stop of stops) await stop();
      for (const tpm of tpms) await tpm.off();
      await stopEveryUp();
      await removeScratchFolders();
    });

    /** Gives all machines a device in a new fleet with a policy, and returns the value of `--only-attested`. */
    async function addFleet(fleet: string, endorsement: readonly string[]): Promise<string> {
      const [policy, tokens] = [at(`${fleet}.json`), at(`${fleet}.tokens`)];
      for (const i of MACHINES) await boot(i, "good");
      for (const i of MACHINES) {
        await succeed(["attest", "evidence", "--out", at(i, `${fleet}.evidence`)], onMachine(i));
        const words = i === 0 ? ["init", "--out", policy, ...endorsement] : ["add", policy];
        await succeed(["attest", "policy", ...words, "--from", at(i, `${fleet}.evidence`)]);
      }
      await writeFile(at("list.csv"), ["Serial number", ...MACHINES.map((i) => `${fleet}-${i}`)].join("\n"));
      const scope = `--scope=grp:local/${fleet}`;
      await succeed(["fleet", "add", fleet, scope, "--inventory", at("list.csv"), "--out", tokens], local);
      await succeed(["attest", "policy", "set", policy, "--fleet", fleet], local);
      const shown = await eventually("the policy is final", async () => {
        const found = await json<{ digest?: string }>(["attest", "policy", "show", "--fleet", fleet]);
        return found.digest;
      });
      const rows = (await readFile(tokens, "utf8")).split("\n");
      for (const i of MACHINES) {
        await writeFile(at(i, "token"), `${rows.find((row) => row.includes(`${fleet}-${i}`))}\n`);
        const words = ["--token-file", at(i, "token"), `--data=${at(i, fleet)}`, ...endorsement];
        await succeed(["device", "join", ...words], onMachine(i));
        await succeed([...agent(fleet, i), "--once"], onMachine(i));
      }
      return `${fleet}:${shown}`;
    }

    function agent(fleet: string, i: number): string[] {
      return ["device", "run", `--data=${at(i, fleet)}`, `--out=${at(i, "tls")}`, `--vouch-for=${custodians[i]?.pin}`];
    }

    /** Boots other software, which the machine's agent reports. Its custodian goes on showing the earlier voucher. */
    async function changeBoot(fleet: string, i: number): Promise<void> {
      await boot(i, "unapproved");
      const { stderr } = await command(["device", "renew", `--data=${at(i, fleet)}`], onMachine(i)).ended;
      expect(stderr).to.contain("(not-attested)");
    }

    for (const [kind, fleet] of [
      ["lists their attestation keys", "listed"],
      ["names their manufacturer", "endorsed"],
    ] as const) {
      it(`gives shares only to passing machines, and replaces one that fails while SSH works, if the policy ${kind}`, async function () {
        this.timeout(900_000);
        const endorsement = fleet === "listed" ? [] : ["--endorsement-authority", at("manufacturer", "authority.pem")];
        const requirement = await addFleet(fleet, endorsement);
        const creating = (name: string, holders: readonly number[], standby: readonly number[]): string[] => {
          const parties = ["--custodian", ...holders.map(named), "--standby", ...standby.map(named)];
          return ["keys", "create", name, `--only-attested=${requirement}`, ...parties];
        };
        const before = await Promise.all(MACHINES.map(storedKeys));

        await copyFile(voucher(2), at("own.voucher"));
        for (const copy of [at(GOOD_STANDBY, fleet, "attestation.cbor"), voucher(GOOD_STANDBY)]) {
          await copyFile(copy, voucher(2));
          await expectRefusal(
            creating(fleet, [0, 1, 2], [3]),
            `${custodians[2]?.endpoint}: it shows an attestation record`,
          );
        }
        expect(await Promise.all(MACHINES.map(storedKeys))).to.deep.equal(before);
        await copyFile(at("own.voucher"), voucher(2));
        const { ssh } = await json<{ ssh: string }>(creating(fleet, [0, 1, 2], [HELD_STANDBY, GOOD_STANDBY]));

        await changeBoot(fleet, HELD_STANDBY);
        await eventually("the standby is on hold", async () => {
          const { custodians: all } = await json<Shown>(["keys", "custodians", fleet]);
          return all[HELD_STANDBY]?.excluded === "unattested" || undefined;
        });
        const held = `${custodians[HELD_STANDBY]?.endpoint}: its device is on hold`;
        await expectRefusal(creating("other", [0, 1, HELD_STANDBY], [GOOD_STANDBY]), held);
        await expectRefusal(creating("other", [0, 1, 2], [HELD_STANDBY]), held);

        await writeFile(at(`${fleet}.pub`), `${ssh}\n`);
        const server = await startSshServer(await scratchFolder(), [`AuthorizedKeysFile=${at(`${fleet}.pub`)}`]);
        stops.push(server.stop);
        const keysAgent = background(
          ["keys", "run", `--socket=${at("socket")}`, "--ssh-key", fleet],
          at("keys.log"),
          local,
        );
        await keysAgent.ready;
        const login = async (): Promise<void> => {
          const { stdout, stderr } = await run("ssh", [
            "-o",
            `IdentityAgent=${at("socket")}`,
            ...server.words,
            "echo inside",
          ]);
          expect(stdout, `${stderr}\n${server.log()}`).to.equal("inside\n");
        };
        await login();
        await changeBoot(fleet, CHANGED);
        let failedLogin: unknown;
        const isRepaired = async (): Promise<true | undefined> => {
          await login().catch((error: unknown) => (failedLogin ??= error));
          return (await storedKeys(GOOD_STANDBY)) > (before[GOOD_STANDBY] ?? 0) || undefined;
        };
        await eventually("the good standby has a share", isRepaired, REPAIR_SECONDS);
        const shown = await eventually("the repair is complete", async () => {
          const found = await json<Shown>(["keys", "show", fleet]);
          return found.version > 1 ? found : undefined;
        });
        if (failedLogin !== undefined) throw failedLogin;
        expect(
          shown.replaced?.map(({ custodian, by }) => [custodian, by].map((one) => one.split("#")[0])),
        ).to.deep.equal([[named(CHANGED), named(GOOD_STANDBY)]]);
        expect(shown.custodians.map(({ pin, attestation }) => `${pin} ${attestation.state}`)).to.deep.equal(
          [0, GOOD_STANDBY, 2].map((i) => `${custodians[i]?.pin} vouched`),
        );
        expect(shown.waiting).to.contain("the shares of version 1 work until");
        expect(await storedKeys(HELD_STANDBY)).to.equal(before[HELD_STANDBY]);
        await login();
        await keysAgent.stop();

        // The rotation lists the repair, and has the failed machine's share erased.
        await succeed(["keys", "rotate", fleet], local);
        expect(await storedKeys(CHANGED)).to.equal(before[CHANGED]);
        await succeed(["backup", "--role", "keys", "--out", at(`${fleet}.backup`)], local);
        const restored = `--data=${at(`${fleet}-restored`)}`;
        await succeed(["restore", at(`${fleet}.backup`), restored], local);
        const returning = ["keys", "rotate", fleet, "--standby", shown.replaced?.[0]?.custodian ?? "", restored];
        await expectRefusal(returning, `${custodians[CHANGED]?.endpoint}: its device is on hold`);
      });
    }

    it("lets a user of `up` watch a repair by the manual's commands", async function () {
      this.timeout(900_000);
      const own = new Terminal(await scratchFolder(), {
        HOME: await scratchFolder(),
        PATH: await pathWithProgram(),
        ...OWN_CONTEXTS,
      });
      try {
        await own.type(/^ {2}(export .*) &&$/m.exec(printed)?.[1] ?? "false");
        expect((await follow(stepsOf(WATCHING_A_REPAIR), { own }))?.output()).to.match(/^replaced$/m);
      } finally {
        await own.close();
      }
    });
  }),
);
