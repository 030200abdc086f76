/** Scenario: a founder, four sites and a registrar found a consortium by invitation, a registrar is replaced, and a fifth site joins. */
import { existsSync } from "node:fs";
import { copyFile, readFile, readdir, writeFile } from "node:fs/promises";
import { join } from "node:path";

import { expect } from "chai";

import { httpRequest } from "../../src/base/net/http-request.js";
import { readChainFile } from "../../src/chain/chain-file.js";
import { allNodes } from "../../src/chain/roster.js";
import { NO_BACKUP_KEYS } from "../backup-key.js";
import { removeScratchFolders } from "../base/runtime/scratch.js";
import { skipWithout } from "../chain/sites.js";
import { IS_LONG_RUN } from "../long-run.js";
import { FAST, Machine, SITES, resultOf } from "./invited-machine.js";
import { type Command, type Ended, command } from "./processes.js";
import { eventually } from "./waiting.js";

function errorOf({ code, stderr }: Ended) {
  expect(code, stderr).not.to.equal(0);
  return JSON.parse(stderr.trim().split("\n").at(-1) ?? "").error;
}

type Three = [string, string, string];

describe("a founding by invitation", function () {
  this.timeout(600_000);
  this.bail(true);
  let founder: Machine, registrar: Machine, thief: Machine, harbour: Machine, clean: Machine;
  let sites: Machine[];
  let create: string;
  let joins: Command[];
  let killed: ReturnType<Machine["start"]>;
  const fingerprints = new Map<string, string>();
  const invitationOf = (name: string): string => founder.file("invitations", `${name}.txt`);
  const guests = (): Machine[] => [...sites, registrar];

  before(async function () {
    skipWithout(this, "geth", "cometbft");
    [founder, registrar] = [await Machine.of("founder", "operator"), await Machine.of("registrar", "registrar")];
    [thief, harbour] = [await Machine.of("thief", "validator"), await Machine.of("harbour", "validator")];
    // The same name gives it the passphrase of the registrar's backup.
    clean = await Machine.of("registrar", "registrar");
    sites = [];
    for (const name of SITES) sites.push(await Machine.of(name, "validator"));
    const named = SITES.map((name) => `${name}=127.0.0.1`).join(" ");
    create = `mesh create --site ${named} --devices 100 --listen 127.0.0.1:${founder.ports[4]} ${founder.node} ${FAST}`;
  });

  after(async () => {
    await Promise.all([founder, registrar, thief, harbour, clean, ...(sites ?? [])].map((machine) => machine?.stop()));
    await removeScratchFolders();
  });

  it("mesh create invites nobody without a recipient for the spare root key", async () => {
    const words = [...create.split(" "), "--json", `--data=${join(founder.home, "bare")}`];
    const ended = await command(words, { ...founder.environment, ...NO_BACKUP_KEYS }).ended;
    expect(errorOf(ended).code).to.equal("recipient-missing");
    expect(existsSync(join(founder.home, "bare", "invitations", "north.txt"))).to.equal(false);
  });

  it("writes invitations and keys without waiting, and says that a repeated command has changed nothing", async () => {
    expect(await founder.run(`${create} --no-wait`)).to.include({ changed: true, founded: false });
    const first = await readFile(invitationOf("north"), "utf8");
    expect(await founder.run(`${create} --no-wait`)).to.include({ changed: false, founded: false });
    expect(await readFile(invitationOf("north"), "utf8")).to.equal(first);
    for (const guest of guests()) {
      const { changed, fingerprint } = await guest.run(`${guest.join(invitationOf(guest.name))} --no-wait`);
      expect(changed).to.equal(true);
      fingerprints.set(guest.name, fingerprint);
    }
    for (const guest of [sites[0] as Machine, registrar]) {
      const again = await guest.run(`${guest.join(invitationOf(guest.name))} --no-wait`);
      expect(again).to.include({ changed: false, joined: false, fingerprint: fingerprints.get(guest.name) });
    }
    const east = sites[2] as Machine;
    expect(await east.screenOf(`${east.join(invitationOf("east"))} --no-wait`)).to.match(
      /^joins as +the site east, at 127\.0\.0\.1\n/,
    );
  });

  it("signs nothing for the thief of an invitation, and tells its rightful guest", async () => {
    const creating = founder.start(`${create} --confirm ${[...fingerprints.values()].join(" ")}`);
    await creating.shows(/"waiting":"for north, south, east, west, registrar to join"/);
    await copyFile(invitationOf("north"), join(thief.home, "stolen.txt"));
    const stealing = thief.start(thief.join(join(thief.home, "stolen.txt")));
    await creating.shows(/"waiting":"for south, east, west, registrar to join"/);
    const north = sites[0] as Machine;
    expect(errorOf(await north.start(north.join(invitationOf("north"))).ended).code).to.equal("invitation-used");
    joins = guests()
      .slice(1)
      .map((guest) => guest.start(guest.join(invitationOf(guest.name))));

    const { code, details } = errorOf(await creating.ended);
    expect([code, Object.keys(details.fingerprints)]).to.deep.equal(["not-confirmed", ["north"]]);
    expect([founder.file("root.pem"), founder.file("chain.json"), thief.file("chain.json")].filter(existsSync)).to.be
      .empty;

    expect(await founder.run(`${create} --invite-again north`)).to.include({ changed: true, founded: false });
    const renewed = await founder.screenOf(`${create} --invite-again north`);
    expect(renewed).to.match(/^invitation +\S+north\.txt, .*\nnext .* without --invite-again\n$/);
    const unconfirmed = founder.start(create);
    expect(errorOf(await stealing.ended).code).to.equal("invitation-unknown");
    joins.unshift(north.start(north.join(invitationOf("north"))));
    expect(errorOf(await unconfirmed.ended).details.fingerprints).to.deep.equal(Object.fromEntries(fingerprints));
    expect(existsSync(founder.file("root.pem"))).to.equal(false);
  });

  it("gives each guest the chain file, with reading nodes, once the founder has confirmed", async () => {
    killed = founder.start(`${create} --confirm ${[...fingerprints.values()].join(" ")}`);
    await killed.shows(/"waiting":"for the ledger nodes of north, south, east, west /);
    const chain = await readChainFile(founder.file("chain.json"));
    expect(allNodes(chain.roster).map(({ name }) => name)).to.deep.equal([...SITES, "founder", "registrar"]);
    for (const guest of guests())
      expect(
        await eventually(`${guest.name} has the chain file`, () => readChainFile(guest.file("chain.json"))),
      ).to.deep.equal(chain);
  });

  it("does not continue with other fingerprints than the confirmed ones", async () => {
    killed.child.kill("SIGKILL");
    await killed.ended;
    const [[first, ...others], stranger] = [[...fingerprints.values()], "0".repeat(32)];
    for (const given of [
      [stranger, ...others],
      [first, ...others, stranger],
    ])
      expect(errorOf(await founder.start(`${create} --confirm ${given.join(" ")}`).ended).code).to.equal(
        "guest-confirmed",
      );
  });

  // Six ledger nodes take minutes of processor time.
  if (!IS_LONG_RUN) return;

  it("founds the mesh although the founder and a site are killed on the way", async () => {
    const west = sites[3] as Machine;
    joins[3]?.child.kill("SIGKILL");
    await joins[3]?.ended;
    joins[3] = west.start(west.join(invitationOf("west")));
    const [founded] = await Promise.all([founder.run(create), ...[founder, ...guests()].map((one) => one.serve())]);
    expect(founded).to.include({ changed: true, founded: true });
    for (const { ended } of joins)
      expect(resultOf(await ended)).to.include({
        changed: true,
        joined: true,
        rootFingerprint: founded.rootFingerprint,
      });
  });

  it("changes nothing when the commands are repeated, and refuses another plan", async () => {
    expect(await founder.run(create)).to.include({ changed: false, founded: true });
    for (const guest of [sites[1] as Machine, registrar])
      expect(await guest.run(guest.join(invitationOf(guest.name)))).to.include({ changed: false, joined: true });
    for (const other of [
      create.replace("--devices 100", "--devices 200"),
      create.replace("west=", "harbour="),
      `${create} --survive-outage 2h`,
    ])
      expect(errorOf(await founder.start(other).ended).code).to.equal("guest-confirmed");
    const south = sites[1] as Machine;
    expect(errorOf(await south.start(south.join(invitationOf("east"))).ended).code).to.equal("folder-in-use");
    const moved = `${south.join(invitationOf("south"))} --side-port 9999`;
    expect(errorOf(await south.start(moved).ended).code).to.equal("address-fixed");
  });

  it("has the safe settings, so that doctor has nothing to remark", async () => {
    const north = sites[0] as Machine;
    const complaints = async (machine: Machine): Promise<string[]> =>
      (await machine.run(`doctor --data ${machine.file()}`)).findings
        .filter(({ level }: { level: string }) => level !== "ok")
        .map(({ check, message }: { check: string; message: string }) => `${check}: ${message}`);
    expect(await complaints(north)).to.deep.equal([]);
    expect(await complaints(registrar)).to.deep.equal([]);
    expect(await complaints(founder)).to.deep.equal([]);
    expect(await readdir(founder.file("spare-root"))).to.include.members(["passphrase.age", "spare-naming.sig"]);

    expect((await registrar.run("mesh status --mesh " + registrar.file("mesh.json"))).timeLeft.seconds).to.be.above(
      86_400,
    );
    const limits = { maximumBytes: 1 << 20, milliseconds: 10_000 };
    expect((await httpRequest(`http://127.0.0.1:${north.ports[5]}/metrics`, limits)).body.toString()).to.contain(
      'swarmkeep_disk_free_bytes{role="validator",folder="chain"}',
    );
    const { readers } = await north.run("chain status");
    expect(readers.map(({ name, state }: { name: string; state: string }) => `${name} ${state}`)).to.deep.equal([
      "founder reading",
      "registrar reading",
    ]);
  });

  it("backs up the keys of a reading node, but not its blocks", async () => {
    for (const machine of [founder, registrar]) {
      const [archive, restored] = [join(machine.home, "backup"), join(machine.home, "restored")];
      await machine.run(`backup --data ${machine.file()} --out ${archive}`);
      await machine.run(`restore ${archive} --data ${restored}`);
      expect(["keys.json", "data"].map((name) => existsSync(join(restored, "chain", name)))).to.deep.equal([
        true,
        false,
      ]);
    }
  });

  it("replaces a stolen registrar by a machine with new keys, which revokes an old device and adds a new one", async () => {
    const [north, three] = [sites[0] as Machine, sites.slice(0, 3)];
    const [devices, backup, old] = ["devices.csv", "backup", "old"].map((name) => join(clean.home, name)) as Three;
    const add = async (machine: Machine, serials: string) => {
      await writeFile(devices, `Serial number\n${serials}\n`);
      return machine.screenOf(`fleet add plant --inventory ${devices} --out ${join(machine.home, "tokens.csv")}`);
    };
    const decide = async (command: string, options: string) => {
      const statement = join(north.home, `${command}.json`);
      const proposal = await north.run(`mesh ${command} ${options} --out ${statement}`);
      for (const site of three)
        await site.run(`validator approve --statement ${statement} --mesh ${site.file("mesh.json")} --yes`);
      await north.run(`mesh ${command} --statement ${statement} --yes`);
      return proposal;
    };
    await add(registrar, "M-001");
    await registrar.run(`backup --data ${registrar.file()} --out ${backup}`);

    const invite = `mesh invite --registrar --listen 127.0.0.1:${clean.ports[4]}`;
    expect(errorOf(await north.start(invite).ended).advice).to.contain("chain remove registrar");
    const counts = [];
    for (const site of three) counts.push((await site.run("chain remove registrar --yes")).approvals);
    expect(counts).to.deep.equal([1, 2, 3]);
    await eventually(
      "the reader has left",
      async () => (await north.run("chain status")).readers.length === 1 || undefined,
      120,
    );
    await registrar.stop();
    expect((await decide("cancel-grant", "--grant 1")).notes.join()).to.contain("chain remove");

    await clean.run(`restore ${backup} --data ${old}`);
    const joinAsCopy = `${clean.join(north.file("invitations", "registrar.txt"))} --copy-of ${old}`;
    const interrupted = [north.start(invite)];
    await interrupted[0]?.shows(/for registrar to join/);
    interrupted.push(clean.start(joinAsCopy));
    const serving = clean.serve();
    const [, account] = (await interrupted[0]?.shows(/"account":"(\w+)"/)) ?? [];
    for (const { child } of interrupted) child.kill("SIGKILL");
    await Promise.all(interrupted.map(({ ended }) => ended));
    const [inviting, joining] = [north.start(invite), clean.start(joinAsCopy)];
    await joining.shows(/for the operators' approvals/);
    expect(existsSync(clean.file("mesh.json"))).to.equal(false);
    for (const site of three)
      await site.run(`chain add --as-registrar --member ${north.file("admission-registrar.json")} --yes`);
    expect(resultOf(await inviting.ended)).to.include({ changed: true, admitted: true });
    expect(resultOf(await joining.ended)).to.include({ joined: true, account });
    await serving;

    await decide("replace-registrar", `--grant 1 --new-registrar ${account}`);
    await clean.run("revoke --device M-001 --yes");
    expect(await add(clean, "M-002")).to.match(/tokens +1 new/);
    expect(await north.run(invite)).to.include({ changed: false, admitted: true });
  });

  it("admits a fifth site only with the operators' approvals", async () => {
    const invite = `mesh invite --site harbour=127.0.0.1 --listen 127.0.0.1:${founder.ports[4]}`;
    const statement = founder.file("admission-harbour.json");
    await writeFile(statement, "the proposal of an earlier invitation");
    const inviting = founder.start(invite);
    await inviting.shows(/for harbour to join/);
    expect(existsSync(statement)).to.equal(false);
    const [joining, serving] = [harbour.start(harbour.join(invitationOf("harbour"))), harbour.serve()];
    await joining.shows(/for the operators' approvals/);
    expect(existsSync(harbour.file("mesh.json"))).to.equal(false);
    const [, account] = await joining.shows(/"account":"(\w+)"/);
    expect(await readFile(statement, "utf8")).to.contain(account);
    for (const site of sites) await site.run(`validator approve --statement ${statement} --yes`);

    expect(resultOf(await inviting.ended)).to.include({ changed: true, admitted: true });
    expect(resultOf(await joining.ended)).to.include({ changed: true, joined: true });
    await serving;
    const { nodes } = await harbour.run("chain status");
    expect(nodes.map(({ name }: { name: string }) => name)).to.deep.equal([...SITES, "harbour"]);
    expect(await founder.run(invite)).to.include({ changed: false, admitted: true });
  });
});
