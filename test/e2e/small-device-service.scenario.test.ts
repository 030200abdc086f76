/** Scenario: the service of swarmkeep-lite for OpenWrt, with BusyBox's shell and a mosquitto under its own account. */
import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import { copyFileSync, readFileSync, writeFileSync } from "node:fs";
import { join, resolve } from "node:path";

import { expect } from "chai";

import { freePorts } from "../../src/base/net/free-ports.js";
import { removeScratchFolders, scratchFolder } from "../base/runtime/scratch.js";
import { SMALL_DEVICES } from "../docs/guides/pages.js";
import { hostAgent } from "../embedded/built-agent.js";
import { hasTool, run } from "../tools.js";
import { succeed } from "./processes.js";
import { stopEveryUp, up } from "./up-process.js";
import { eventually } from "./waiting.js";

const SCRIPT = readFileSync("embedded/service/swarmkeep-lite.init", "utf8");
const [BROKER, AGENT] = ["/var/run/mosquitto", "/var/run/swarmkeep-lite"];
const CAN_RUN = process.getuid?.() === 0 && ["cmake", "busybox", "mosquitto_pub"].every((tool) => hasTool(tool));

describe("the service of swarmkeep-lite for OpenWrt", function () {
  this.timeout(600_000);
  let work = "";
  let router: ChildProcess | undefined;

  const registrar = (...words: string[]): Promise<string> =>
    succeed([...words, "--data", join(work, "mesh/registrar")], {
      SWARMKEEP_PASSPHRASE: readFileSync(join(work, "mesh/passphrase"), "utf8").trim(),
    });

  /** Runs commands on the router, and returns their output. */
  async function shell(commands: string): Promise<string> {
    const spaces = `/proc/${router?.pid}/ns`;
    const enter = [`--mount=${spaces}/mnt`, `--pid=${spaces}/pid_for_children`, "env", "PATH=/usr/bin:/usr/sbin"];
    const { code, stdout, stderr } = await run("nsenter", [...enter, "sh", "-ec", `cd ${work}\n${commands}`]);
    if (code !== 0) throw new Error(`${commands} ended with ${code}: ${stdout}${stderr}`);
    return stdout.trim();
  }
  const until = (commands: string): Promise<string> => eventually(commands, () => shell(commands));

  async function powerOff(): Promise<void> {
    if (router?.kill("SIGKILL")) await once(router, "exit");
  }

  async function bootNewFirmware(): Promise<void> {
    await powerOff();
    const words = ["--mount-proc", "--pid", "--kill-child", "sh", resolve("test/embedded/openwrt/firmware.sh")];
    const started = spawn("unshare", words, { stdio: ["pipe", "pipe", "inherit"] });
    router = started;
    await once(started.stdout, "readable");
    expect(String(started.stdout.read())).to.equal("booted\n");
  }

  before(async function () {
    if (!CAN_RUN) this.skip();
    work = await scratchFolder();
    copyFileSync(hostAgent(), join(work, "swarmkeep-lite"));
    await up(["--data", join(work, "mesh"), "--rotate", "1d"]);
  });
  after(async () => {
    await powerOff();
    await stopEveryUp();
    await removeScratchFolders();
  });

  it("the service starts a broker, survives an upgrade of the firmware, and ends and refuses the connections of a revoked device", async () => {
    const [[port], list, tokens] = [await freePorts(1), join(work, "list.csv"), join(work, "tokens.csv")];
    writeFileSync(list, "Serial number\nGW-1\nR-1\n");
    await registrar("fleet", "add", "routers", "--scope=grp:local/routers", `--inventory=${list}`, `--out=${tokens}`);
    const [steps = "", settings = ""] =
      SCRIPT.match(/(?:^# {3}.*\n)+/gm)?.map((one) => one.replace(/^# +/gm, "")) ?? [];
    const script = SCRIPT.replace("HOOK=true\nOPTIONS=\n", settings);
    writeFileSync(join(work, "swarmkeep-lite.init"), script, { mode: 0o755 });
    const files = { certfile: "tls.crt", keyfile: "tls.key", cafile: "ca.crt", crlfile: "crl.pem" };
    const lines = Object.entries(files).map(([setting, name]) => `${setting} /var/run/tls/${name}`);
    const rules = ["require_certificate true", "use_identity_as_username true"];
    writeFileSync(join(work, "broker.conf"), [`listener ${port} 127.0.0.1`, ...lines, ...rules, ""].join("\n"));
    const publish = `mosquitto_pub -h 127.0.0.1 -p ${port} --insecure --cafile tls/ca.crt --cert tls/tls.crt \
      --key tls/tls.key -t hello -m world -q 1`;
    const publishAsGateway = publish.replaceAll("tls/", "/var/run/tls/");

    // The broker starts before the first files, and fails.
    await bootNewFirmware();
    await until(`grep R-1 tokens.csv | ./swarmkeep-lite join --token-file - --data peer
      ./swarmkeep-lite run --data peer --out tls --once`);
    await shell("grep GW-1 tokens.csv > token; cp broker.conf /etc; service mosquitto start");
    await until(`ubus call service list '{"name":"mosquitto"}' | grep '"running": false'`);
    await until(steps);
    await until(publish);
    const documented = /^swarmkeep-lite (run --data \/etc.*\\\n.*)$/m.exec(readFileSync(SMALL_DEVICES, "utf8"))?.[1];
    expect(await shell(`tr '\\0' '\\n' < /proc/$(cat ${AGENT}.pid)/cmdline`)).to.equal(
      await shell(`printf '%s\\n' /usr/bin/swarmkeep-lite ${documented}`),
    );

    // sysupgrade keeps the listed files and links, but not the modes of their folders.
    await shell("busybox tar cf kept.tar $(find $(cat /etc/sysupgrade.conf) -type f -o -type l)");
    await bootNewFirmware();
    await shell("busybox tar xf kept.tar -C /; cp broker.conf /etc; umask 077; /etc/rc.d/S??swarmkeep-lite boot");
    await until("test -e /var/run/tls/tls.crt");
    await shell("service swarmkeep-lite reload_server mosquitto; test ! -e /var/run/mosquitto.pid");
    await shell("service mosquitto start");
    await until(publish);
    const broker = await shell(`cat ${BROKER}.pid`);
    expect(await shell(`stat -c %U /proc/${broker}`)).to.equal("mosquitto");
    expect(await shell("stat -c %U:%G:%a /var/run/tls/tls.key")).to.equal("root:mosquitto:640");

    // A list that is written again with the same entries leaves a subscriber connected.
    const subscribe = publish.replace("_pub", "_sub").replace("-m world", "");
    await shell(`(${subscribe} || true; echo cut off) > received 2>&1 &`);
    await until(`${publishAsGateway}; grep world received`);
    await shell(`: > ${BROKER}.log; echo >> /var/run/tls/crl.pem; service swarmkeep-lite reload`);
    await until(`grep 'Reloading config' ${BROKER}.log`);
    expect(await shell(`cat ${BROKER}.pid`)).to.equal(broker);
    await until(`${publishAsGateway.replace("world", "reloaded")}; grep reloaded received`);

    await registrar("revoke", "--device", "R-1", "--reason", "keyCompromise");
    await until(`service swarmkeep-lite reload; ! ${publish} && grep 'certificate verify failed' ${BROKER}.log`);
    await until(publishAsGateway.replace("world", "secret"));
    await until("grep -E 'cut off|secret' received");
    expect(await shell("cat received")).not.to.contain("secret");
    await until(`grep 'checking now' ${AGENT}.log`);
    expect(await shell(`cat ${AGENT}.log`)).not.to.contain("hook-failed");
  });
});
