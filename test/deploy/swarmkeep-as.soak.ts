/**
 * How swarmkeep-as starts units during a founding by invitation, under a real systemd. Shell scripts take the places of
 * the command and the daemons; production.soak.ts has the real ones.
 */
import { expect } from "chai";

import { IDENTITY } from "../backup-key.js";
import { removeScratchFolders } from "../base/runtime/scratch.js";
import { Container, PACKAGE } from "./container.js";
import { ASK_DEBUGGER } from "./debugger.js";
import { stepsOf } from "./instructions.js";
import { CTRL_C } from "./terminal-session.js";

const JOIN = "swarmkeep-as validator validator join";
const DATA = "/var/lib/swarmkeep-validator/validator";
/**
 * A daemon waits, and any other command runs $DOES in its data folder. A ledger node first tries to write outside its
 * folder, and copies what it can read.
 */
const PROGRAM = `#!/bin/sh
if [ "$1 $2" = "chain run" ]; then
  echo "$*"
  cd /var/lib/swarmkeep-*/*/chain; touch ../planted ../../planted; echo planted >> ../chain.json
  cat /etc/swarmkeep/* /run/credentials/*/* /proc/*/root/etc/swarmkeep/* ../* ../../* /proc/*/root$PWD/../* > draft
  mv draft readable
fi
[ "$2" != run ] || exec sleep infinity
mkdir -p "$SWARMKEEP_DATA/chain"; cd "$SWARMKEEP_DATA"; touch chain/keys.json
eval "$DOES"`;
const CHAIN = `echo '{ "chainId": 7 }' > chain.json`;
const MESH = `echo '{ "meshId": "0x0a" }' > mesh.json`;
const WAIT = "echo waits; exec sleep infinity";
const awaiting = (unit: string): string =>
  `until [ -L /run/systemd/units/invocation:swarmkeep-${unit}.service ]; do sleep 0.1; done`;

describe("swarmkeep-as, during a founding by invitation", function () {
  this.timeout(300_000);
  let machine: Container;
  const lines = async (script: string): Promise<string[]> => (await machine.run(script)).split("\n").filter(Boolean);
  const enabled = (): Promise<string[]> =>
    lines("find /etc/systemd/system -type l -name 'swarmkeep-*' -printf '%f\\n'");
  const published = (): Promise<string[]> => lines("find /etc/swarmkeep -name '*.json*' -printf '%f %m %u\\n'");
  const expectNoCommand = (): Promise<string> => machine.until("! pgrep -f '^(runuser|sleep|/bin/sh .*swarmkeep-as)'");

  before(async () => {
    machine = await Container.create([]);
    await machine.boot();
    await machine.run(`cd ${PACKAGE}/deploy/systemd\n${stepsOf("sysusers.conf")[0]}`);
    await machine.run('echo "$PROGRAM" > /usr/local/bin/swarmkeep', { PROGRAM });
  });

  afterEach(async () => {
    for (const unit of await enabled()) await machine.run(`systemctl disable --now ${unit}`);
    await machine.run("rm -rf /etc/swarmkeep/* /var/lib/swarmkeep-*/*");
  });

  after(async () => {
    await machine?.stop();
    await removeScratchFolders();
  });

  it("starts a site's node and then its validator, and passes on the input, the output and the exit code", async () => {
    const DOES = `${CHAIN}; ${awaiting("chain")}; ${MESH}; ${awaiting("validator")}; cat; exit 3`;
    const { code, stdout, stderr } = await machine.attempt(`echo invitation | ${JOIN}`, { DOES });
    expect([code, stdout], stderr).to.deep.equal([3, "invitation\n"]);
    expect(stderr).to.match(/started +swarmkeep-chain\nstarted +swarmkeep-validator\n$/);
    expect(await published()).to.have.members(["chain.json 644 root", "mesh.json 644 root"]);
    expect(await machine.attempt(JOIN, { DOES: "" })).to.deep.equal({ code: 0, stdout: "", stderr: "" });
  });

  it("starts the readers of the founder and a registrar, also if the command has ended at once", async () => {
    await machine.run("swarmkeep-as operator mesh create; swarmkeep-as registrar --json fleet join", {
      DOES: `${CHAIN}; ${MESH}`,
    });
    const units = ["reader@operator", "reader@registrar", "registrar"].map((unit) => `swarmkeep-${unit}.service`);
    expect(await enabled()).to.have.members(units);
    expect(await published()).to.deep.equal([]);
  });

  it("starts nothing for another command, for the help, or with --no-wait", async () => {
    await machine.run(`swarmkeep-as validator doctor; ${JOIN} --help; ${JOIN} --no-wait`, {
      DOES: `${CHAIN}; ${MESH}`,
    });
    expect(await enabled()).to.deep.equal([]);
  });

  it("publishes the files of a restored site, but starts no unit, and leaves both to a real restore", async () => {
    await machine.run(`${JOIN} --no-wait; swarmkeep-as validator restore --check -`, { DOES: `${CHAIN}; ${MESH}` });
    expect((await machine.attempt("swarmkeep-as validator restore -", { DOES: "exit 3" })).code).to.equal(3);
    expect(await published()).to.deep.equal([]);
    await machine.run("swarmkeep-as validator restore -", { DOES: "" });
    expect(await published()).to.have.members(["chain.json 644 root", "mesh.json 644 root"]);
    expect(await enabled()).to.deep.equal([]);
  });

  for (const command of ["swarmkeep-as validator doctor", JOIN]) {
    it(`gives a redirected \`${command}\` no controlling terminal, and tells it its user`, async () => {
      const DOES = 'echo "$USER has the terminal $(cut -d " " -f 7 /proc/$$/stat)."; exit 3';
      const session = machine.atTerminal(`${command} < /dev/null`, { DOES });
      expect(await session.endsWith(3)).to.contain("swarmkeep-validator has the terminal 0.");
    });
  }

  it("a restore on a new machine gets root's key file, and installs the backup's passphrase in place of a new one", async () => {
    const script = `cd "$(mktemp -d)"; echo "# a comment\n${IDENTITY}" > key
      swarmkeep-as operator restore --identity-file key - < /dev/null`;
    const DOES = 'echo "$* $SWARMKEEP_BACKUP_IDENTITY"; echo restored > "$SWARMKEEP_PASSPHRASE_FILE"';
    expect(await machine.run(script, { DOES })).to.equal(`restore - ${IDENTITY}`);
    const files = "find /etc/swarmkeep /var/lib/swarmkeep-operator -name '*passphrase*' -printf '%p %m %u\\n'";
    expect(await lines(files)).to.deep.equal(["/etc/swarmkeep/operator.passphrase 400 swarmkeep-operator"]);
    expect(await machine.run("cat /etc/swarmkeep/operator.passphrase")).to.equal("restored");
  });

  it("a restore of the mesh of up on a new machine gets its folder, since no context names it yet", async () => {
    const folder = await machine.run("swarmkeep-as own-mesh restore -", { DOES: 'echo "$SWARMKEEP_DATA"' });
    expect(folder).to.equal("/var/lib/swarmkeep-own-mesh/own-mesh");
  });

  it("starts the units of a site that has joined before only when the command has succeeded", async () => {
    await machine.run(`${JOIN} --no-wait`, { DOES: `${CHAIN}; ${MESH}; echo '{"isJoined":true}' > invited.json` });
    // The wrapper looks for the files once a second.
    expect((await machine.attempt(JOIN, { DOES: "sleep 3; exit 2" })).code).to.equal(2);
    expect(await enabled()).to.deep.equal([]);
    await machine.run(JOIN, { DOES: "" });
    expect(await enabled()).to.have.length(2);
  });

  for (const [role, command, node] of [
    ["validator", "validator join", "chain"],
    ["registrar", "fleet join", "reader@registrar"],
  ]) {
    it(`keeps the passphrase and the files of a running ${role} from its ledger node`, async () => {
      const home = `/var/lib/swarmkeep-${role}`;
      const readable = `${home}/${role}/chain/readable`;
      const DOES = `echo "of the role" | tee own.json ../tokens.csv; ${CHAIN}; ${MESH}`;
      await machine.run(`swarmkeep-as ${role} ${command}`, { DOES });
      await machine.run(`systemctl stop swarmkeep-${node}; rm -f ${readable}; systemctl start swarmkeep-${node}`);
      const found = await machine.until(`cat ${readable}`);
      expect(found).not.to.contain(await machine.run(`cat /etc/swarmkeep/${role}.passphrase`));
      expect(found).to.contain("chainId").and.not.contain("of the role");
      expect(await machine.run(`find ${home} -name planted; cat ${home}/${role}/chain.json`)).not.to.contain("planted");
    });
  }

  for (const [unit, words] of Object.entries({
    chain: "/etc/swarmkeep/chain.json --data /var/lib/swarmkeep/validator --vote-from=7",
    "reader@operator":
      "/var/lib/swarmkeep/operator/chain.json --data /var/lib/swarmkeep/operator --listen=127.0.0.1:9473",
  })) {
    it(`lets drop-ins give swarmkeep-${unit} the shared folder, and a site's node an option`, async () => {
      const folder = `/run/systemd/system/swarmkeep-${unit}.service.d`;
      await machine.run(`id swarmkeep || useradd --system swarmkeep
        install -D -t ${folder} ${PACKAGE}/deploy/systemd/drop-ins/shared-user.conf
        printf '[Service]\\nEnvironment=OPTIONS=--vote-from=7\\n' > ${folder}/override.conf
        systemctl daemon-reload; systemctl enable --now swarmkeep-${unit}`);
      await machine.until(`journalctl -q -o cat -t swarmkeep | grep -x 'chain run --chain-file ${words}'`);
      await machine.run(
        `systemctl stop swarmkeep-${unit}; rm -r ${folder} /var/lib/swarmkeep; systemctl daemon-reload`,
      );
    });
  }

  it("runs a command whose debugger does not tell its address after a signal", async () => {
    const DOES = `node -e 'setInterval(() => {}, 1000); console.log("runs")' > output &
      until grep -q runs output; do sleep 0.1; done; kill -USR1 $!; ${ASK_DEBUGGER}; kill $!`;
    expect(await machine.run("swarmkeep-as operator doctor", { DOES })).to.equal("404");
  });

  it("keeps an edited file of the same mesh", async () => {
    const edited = '{"meshId":"0x0a","rpc":[]}';
    await machine.run(`echo '${edited}' > /etc/swarmkeep/mesh.json; ${JOIN}`, { DOES: `${CHAIN}; ${MESH}` });
    expect(await machine.run("cat /etc/swarmkeep/mesh.json")).to.equal(edited);
    expect(await enabled()).to.have.length(2);
  });

  it("ends the command if /etc/swarmkeep has the file of another mesh", async () => {
    await machine.run(`echo '{ "chainId": 8 }' > /etc/swarmkeep/chain.json`);
    const { code, stderr } = await machine.attempt(JOIN, { DOES: `${CHAIN}; ${WAIT}` });
    expect(stderr).to.contain("chain.json belongs to another mesh");
    expect(code).to.equal(2);
    expect(await machine.run("cat /etc/swarmkeep/*.json*"))
      .to.contain("8")
      .and.not.contain("7");
    expect(await enabled()).to.deep.equal([]);
    await expectNoCommand();
  });

  it("publishes neither a file of root to which the role links, nor a pipe", async () => {
    await machine.run(`echo '{ "chainId": 7 }' | install -m 600 /dev/stdin /srv/of-root`);
    await machine.attempt(JOIN, { DOES: "ln -s /srv/of-root chain.json" });
    await machine.attempt(JOIN, { DOES: "rm chain.json; mkfifo chain.json" });
    expect([await published(), await enabled()]).to.deep.equal([[], []]);
  });

  it("refuses a file of more than 1 MiB", async () => {
    const { code, stderr } = await machine.attempt(JOIN, { DOES: `${CHAIN}; yes "" | head -c 1M >> chain.json` });
    expect(stderr).to.contain(`${DATA}/chain.json is unreadable, damaged, or larger than 1 MiB`);
    expect([code, await published()]).to.deep.equal([2, []]);
  });

  it("passes on the answer to a question at a terminal", async () => {
    const session = machine.atTerminal(JOIN, { DOES: 'echo Right?; read -r answer; echo "got $answer"' });
    await session.shows(/Right\?/);
    session.type("y\r");
    expect(await session.endsWith(0)).to.contain("got y");
  });

  for (const input of ["", " < /dev/null"]) {
    it(`leaves no process after Ctrl-C, with ${input === "" ? "the terminal" : "a file"} as input`, async () => {
      const session = machine.atTerminal(`${JOIN}${input}`, { DOES: WAIT });
      await session.shows(/waits/);
      session.type(CTRL_C);
      await session.endsWith(130);
      await expectNoCommand();
    });
  }

  it("passes Ctrl-C to a redirected command, and ends with that command's code", async () => {
    const DOES = `trap 'echo tidies; exit 7' INT; echo waits; while sleep 0.1; do :; done`;
    const session = machine.atTerminal("swarmkeep-as operator doctor < /dev/null", { DOES });
    await session.shows(/waits/);
    session.type(CTRL_C);
    expect(await session.endsWith(7)).to.contain("tidies");
  });

  for (const signal of ["TERM", "HUP", "KILL"]) {
    it(`leaves no process after SIG${signal}`, async () => {
      const script = `${JOIN} > /run/output & until grep -q waits /run/output; do sleep 0.1; done
        rm /run/output; kill -${signal} $!; wait $!`;
      expect((await machine.attempt(script, { DOES: WAIT })).code).to.be.above(128);
      await expectNoCommand();
    });
  }
});
