/** Files for operators to copy: systemd units, alerts and the dashboard. */
import { chmodSync, readFileSync, readdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";

import { expect } from "chai";

import { readPassphrase } from "../../src/base/runtime/passphrase.js";
import { CHAIN_PARAMETERS, CHAINS } from "../../src/committee/client/chains.js";
import { headWarningTime } from "../../src/daemon/state-metrics.js";
import { removeScratchFolders, scratchFolder } from "../base/runtime/scratch.js";
import { run, withTool } from "../tools.js";
import { SYSTEMD as systemd, stepsOf, systemdFiles } from "./instructions.js";

const root = fileURLToPath(new URL("../..", import.meta.url));
const monitoring = join(root, "deploy", "monitoring");
const read = (...path: string[]): string => readFileSync(join(...path), "utf8");

/** Returns the names of the metrics in the sources, including the series of histograms. */
function metricNames(): Set<string> {
  const names = new Set<string>();
  for (const file of readdirSync(join(root, "src"), { recursive: true, encoding: "utf8" })) {
    if (!file.endsWith(".ts")) continue;
    for (const [, type, name = ""] of read(root, "src", file).matchAll(
      /\b(counter|gauge|histogram)\(\s*["`]([\w${}]+)["`]/g,
    )) {
      const full = name.replace("${prefix}", "swarmkeep_http");
      names.add(type === "histogram" ? `${full}_bucket` : full);
    }
  }
  return names;
}

describe("files for operators", () => {
  after(removeScratchFolders);

  it("use only existing metrics", () => {
    const known = metricNames();
    for (const file of ["alerts.yml", "dashboard.json"]) {
      const used = read(monitoring, file).match(/\bswarmkeep_\w+/g) ?? [];
      expect(used.length, file).to.be.greaterThan(3);
      for (const name of used) expect([...known], file).to.include(name);
    }
  });

  it("give each role a user, a folder and a passphrase of its own, and say how to start each unit", () => {
    for (const file of systemdFiles().filter((name) => /(?<!reload@|agent)\.service$/.test(name))) {
      const unit = read(systemd, file);
      const role = /--data \S+\/([\w%-]+)/.exec(unit)?.[1];
      expect(unit, file).to.contain(`\nUser=swarmkeep-${role}\n`);
      const folder = `/var/lib/swarmkeep-${role}`;
      expect(unit.match(/^(StateDirectory|BindPaths)=.*/gm), file).to.deep.equal([
        unit.includes(" chain run ") ? `BindPaths=-${folder}/${role}/chain` : `StateDirectory=swarmkeep-${role}`,
      ]);
      const user = `swarmkeep-${role === "%i" ? "(operator|registrar)" : role}`;
      expect([undefined, role], file).to.include(/^LoadCredential=.*\/(.*)\.passphrase$/m.exec(unit)?.[1]);
      expect(read(systemd, "sysusers.conf"), file).to.match(new RegExp(`^u ${user} .* /var/lib/${user}$`, "m"));
      expect(read(systemd, "tmpfiles.conf"), file).to.match(new RegExp(`^d /var/lib/${user} +0700 ${user} `, "m"));
      expect(stepsOf(file).join(), file).to.contain("systemctl enable --now");
      if (/^Restart=/m.test(unit)) expect(unit, file).to.contain("RestartPreventExitStatus=2 4\n");
    }
  });

  it("hide the debugger's address wherever a role with a ledger node has its passphrase", () => {
    const hasPassphrase = /^LoadCredential=.*(operator|registrar|validator)\.passphrase$/m;
    const units = systemdFiles().filter((file) => hasPassphrase.test(read(systemd, file)));
    expect(units).to.have.length(4);
    for (const file of [...units, "swarmkeep-as"])
      expect(read(systemd, file), file).to.match(/^(Environment=|export )NODE_OPTIONS=.*--inspect-publish-uid=stderr/m);
  });

  it("name the source of each credential, so that a refusal lasts until that file changes", () => {
    for (const file of systemdFiles()) {
      const unit = read(systemd, file);
      for (const [, name = "", path] of unit.matchAll(/^LoadCredential=(\w+):(.*)$/gm)) {
        expect(unit, file).to.contain(`\nEnvironment=SWARMKEEP_${name.toUpperCase()}_SOURCE=${path}\n`);
      }
    }
  });

  it("let the explorer and Prometheus ask the validators", () => {
    expect(read(systemd, "swarmkeep-explorer.service")).to.match(/^ExecStart=.* --ask-validators/m);
    expect(stepsOf("swarmkeep-validator.service").join()).to.contain("--side-port 9464");
  });

  it("let Prometheus ask the device agent, at the address that the guides name", () => {
    const [, address = "none"] = /^ +--listen (\S+)/m.exec(read(systemd, "swarmkeep-device.service")) ?? [];
    for (const page of ["begin/production.md", "operate/gateway.md"])
      expect(read(root, "docs", page)).to.contain(address);
  });

  it("reload a server only after its start, during which systemd drops a reload", () => {
    expect(read(systemd, "swarmkeep-reload@.service")).to.contain("\nAfter=%i.service\n");
  });

  it("reload a server again if the files change during its reload, and report the last result", async () => {
    const folder = await scratchFolder();
    const [, line = ""] =
      /^ExecStart=(.*)/m.exec(read(systemd, "swarmkeep-reload@.service").replaceAll("\\\n", "")) ?? [];
    const command = line.replaceAll("$$", "$").replaceAll("%i", "haproxy").replaceAll("/var/lib/swarmkeep-tls", folder);
    // The first reload fails and the second succeeds, each with a change. The third ends with $LAST.
    const systemctl = `#!/bin/sh
      echo "$*" >> calls; count=$(wc -l < calls)
      [ $count = 3 ] && exit $LAST
      touch -d @1.$count updated; [ $count = 2 ]`;
    writeFileSync(join(folder, "systemctl"), systemctl, { mode: 0o755 });
    for (const last of [0, 5]) {
      for (const name of ["calls", "updated"]) writeFileSync(join(folder, name), "");
      const variables = [`PATH=${folder}:${systemd}:${process.env["PATH"]}`, `LAST=${last}`];
      expect(await run("env", ["-C", folder, ...variables, "sh", "-c", command])).to.include({ code: last });
      expect(read(folder, "calls")).to.equal("try-reload-or-restart haproxy.service\n".repeat(3));
    }
  });

  it("let the device agent open the TPM, and no other hardware", () => {
    const lines = read(systemd, "swarmkeep-device.service").match(/^(PrivateDevices|Device\w+)=.*/gm);
    expect(lines).to.deep.equal(["DevicePolicy=closed", "DeviceAllow=/dev/tpmrm0 rw"]);
  });

  it("use only specifiers that systemd 249 has", () => {
    for (const file of systemdFiles().filter((name) => name !== "swarmkeep-as")) {
      // %d, the folder of credentials, came with 251.
      expect(["%h", "%i", "%n", "%t"], file).to.include.members(read(systemd, file).match(/%./g) ?? []);
    }
  });

  it("name the credential on the command line, since systemd expands no variable in Environment=", () => {
    for (const role of ["device", "holder", "validator"]) {
      expect(read(systemd, `swarmkeep-${role}.service`))
        .to.match(/^LoadCredential=passphrase:/m)
        .and.match(/^ExecStart=\S+ SWARMKEEP_PASSPHRASE_FILE=\$\{CREDENTIALS_DIRECTORY\}\/passphrase /m);
    }
  });

  it("give the container's user a secret that the program accepts", async () => {
    const options = /--secret passphrase(\S*)/.exec(read(root, "deploy", "Containerfile"))?.[1] ?? "";
    expect(options.split(",")).to.include("uid=1000");
    const file = join(await scratchFolder(), "passphrase");
    writeFileSync(file, "a long passphrase\n");
    chmodSync(file, /mode=(\d+)/.exec(options)?.[1] ?? "0444");
    expect(await readPassphrase({ environment: { SWARMKEEP_PASSPHRASE_FILE: file } })).to.equal("a long passphrase");
  });

  withTool("systemd-analyze", "systemd", () => {
    it("are accepted by systemd", async () => {
      const units = systemdFiles()
        .filter((name) => /\.(service|timer|path)$/.test(name))
        .map((name) => join(systemd, name));
      const { code, stderr } = await run("systemd-analyze", ["verify", "--man=no", ...units]);
      // Other units of the machine may cause warnings.
      expect(stderr.split("\n").filter((line) => line.includes("swarmkeep"))).to.deep.equal([]);
      expect(code, stderr).to.equal(0);
    });
  });

  withTool("promtool", "Prometheus", () => {
    it("alert before a head expires on every preset, and not while the next one may still become final", async () => {
      const tests = Object.entries(CHAIN_PARAMETERS).map(
        ([name, { tickSeconds, headSeconds, headLifetimeSeconds }]) => {
          const finality = Object.entries(CHAINS).find(([known]) => known === name)?.[1].pace.finalitySeconds ?? 3;
          const overdue = headWarningTime({ issued: 0, expires: headLifetimeSeconds }, headSeconds);
          const firing = (alert: string, time: number, value: number) => ({
            expr: `count(ALERTS{alertname="Swarmkeep${alert}", alertstate="firing"}) or vector(0)`,
            eval_time: `${time}s`,
            exp_samples: [{ labels: "{}", value }],
          });
          return {
            name,
            interval: "10s",
            input_series: [
              { series: "swarmkeep_head_warning_timestamp_seconds", values: String(overdue) },
              { series: "swarmkeep_agent_crl_issued_timestamp_seconds", values: "0" },
              { series: "swarmkeep_agent_crl_expiry_timestamp_seconds", values: String(headLifetimeSeconds) },
            ],
            promql_expr_test: [
              firing("HeadExpiring", headSeconds + tickSeconds + finality, 0),
              firing("HeadExpiring", Math.floor(0.8 * headLifetimeSeconds), 1),
              firing("GatewayListOld", headSeconds + tickSeconds + finality, 0),
              firing("GatewayListOld", Math.min(headLifetimeSeconds, 5_410), 1),
            ],
          };
        },
      );
      const file = join(await scratchFolder(), "presets.json");
      writeFileSync(
        file,
        JSON.stringify({ rule_files: [join(monitoring, "alerts.yml")], evaluation_interval: "10s", tests }),
      );
      const { code, stdout, stderr } = await run("promtool", ["test", "rules", file], undefined, 120);
      expect(code, `${stdout}${stderr}`).to.equal(0);
    });

    it("alert for each fault, and for no other state", async () => {
      const files = readdirSync(monitoring)
        .filter((name) => name.endsWith(".test.yml"))
        .map((name) => join(monitoring, name));
      const { code, stdout, stderr } = await run("promtool", ["test", "rules", ...files], undefined, 120);
      expect(code, `${stdout}${stderr}`).to.equal(0);
    });
  });
});
