/** Follows "Turn on the other parts" without the packages: functions of each shell stand in for systemd and the roles' users. */
import { readFile, writeFile } from "node:fs/promises";

import { expect } from "chai";

import { SITES, blockIn, pageCommand } from "../../deploy/production-page.js";
import { eventually } from "../../e2e/waiting.js";
import { type Readers, follow } from "./follow.js";
import { MORE_PARTS } from "./pages.js";
import { type Participant, type Participants, deliverToken, printedBy, rootOf } from "./participants.js";
import { stepsOf } from "./steps.js";
import { addTpmDevice } from "./tpm-device.js";
import { KEEPER } from "../../custody/client/keeper.js";

/**
 * A role's user cannot open root's files, so its commands run in an empty folder. A unit is a job with the command of its
 * ExecStart, and its output goes to the file `journal`.
 */
const PACKAGED = `mkdir ~/empty
swarmkeep-as() { env -C ~/empty swarmkeep-as "$@"; }
systemctl() {
  case $* in
    "stop swarmkeep-validator") kill $(jobs -pr); wait ;;
    "start swarmkeep-validator") command swarmkeep-as validator validator run --mesh mesh.json &> journal & ;;
    "enable --now swarmkeep-shards@"*) command swarmkeep-as registrar shards run --fleet "\${3#*@}" &> journal & ;;
    "enable --now swarmkeep-device") command swarmkeep-as device device run --out tls &> journal & ;;
    *) return 1 ;;
  esac
}`;
/** Steps that would change this machine. */
const NEEDS_ROOT = /^(apt|usermod) /;
/** This step would never end here, since the restored validator does not sign yet. */
const AWAITS_SIGNING = "swarmkeep-as validator doctor";

function valueIn(output: string | undefined, label: string): string {
  return new RegExp(`^${label} +(\\S+)`, "m").exec(output ?? "")?.[1] ?? expect.fail(`no ${label} in ${output}`);
}

function logs(machine: Participant, text: string): Promise<unknown> {
  const journal = (): Promise<string> => readFile(machine.workFile("journal"), "utf8");
  return eventually(`a unit logs ${text}`, async () => expect(await journal()).to.contain(text));
}

/** Adds the fleet `plant` and its running device, with the commands of "Go to production". */
async function addPlant(registrar: Participant, device: Participant, readers: Readers): Promise<void> {
  await writeFile(registrar.workFile("devices.csv"), blockIn("csv").replace("M-001", "P-001"));
  const steps = ["fleet add plant", "device join", "--now swarmkeep-device"].map(pageCommand);
  await follow(
    steps,
    { ...readers, own: device.terminal },
    { "device join": () => deliverToken(registrar.file("tokens.csv"), "P-001", device.workFile("token.txt")) },
  );
  await logs(device, "tls.crt");
}

/** Verifiers that have only a bundle take the fleet's name too, on the registrar's machine. */
async function verifyByName(
  { registrar, validators }: Participants,
  device: Participant,
  ownerKey: string,
): Promise<void> {
  await printedBy(device, "swarmkeep device sign data.sealed --out data.sig");
  for (const path of [ownerKey, ...["data.sealed", "data.sig"].map(device.workFile)]) await registrar.receive(path);
  const trust = `--fleet plant --validator ${validators[0]?.endpoint} --root ${await rootOf(registrar)}`;
  for (const command of [
    "shards verify data.sealed --signature data.sig",
    "shards open data.sealed --key owner.key --out data.txt",
  ])
    expect(await printedBy(registrar, `swarmkeep ${command} ${trust}`)).to.contain("plant was taken as fleet");
}

export async function followMoreParts(participants: Participants): Promise<void> {
  const { registrar } = participants;
  // The first site is stopped at the end. The mesh can spare only the restored validator, which does not sign yet.
  const sites = participants.validators.toReversed();
  const [workstation, device] = [await participants.add(), await participants.add()];
  const sensor = await addTpmDevice(participants);
  const readers: Readers = {
    ...participants.readers,
    own: workstation.terminal,
    devices: [device.terminal, sensor.terminal],
    replaced: {
      ...participants.readers.replaced,
      ...Object.fromEntries(SITES.map((site, i) => [`${site}.example:7401`, sites[i]?.endpoint ?? ""])),
      "/var/lib/swarmkeep-registrar": "~/.swarmkeep",
      // Keeps each site's pin, since `follow` returns the output of only one.
      '--customer "$CLIENT"': '--customer "$CLIENT" | tee init.out',
    },
  };
  for (const { terminal } of [registrar, device, sensor, ...sites]) await terminal.type(PACKAGED);
  await workstation.set("KEEPER", KEEPER);
  await addPlant(registrar, device, readers);

  const steps = stepsOf(MORE_PARTS).filter(({ text }) => !NEEDS_ROOT.test(text) && text !== AWAITS_SIGNING);
  try {
    await follow(steps, readers, {
      async "shards generate"(created) {
        await registrar.set("PUBLIC", valueIn(created?.output(), "public key"));
        await device.set("CODE", valueIn(created?.output(), "owner's code"));
      },
      "device reconstruct": () => logs(registrar, "checks the shards of fleet"),
      "shards open": () => workstation.receive(device.workFile("data.sealed")),
      "systemctl stop": (client) =>
        Promise.all(sites.map((site) => site.set("CLIENT", valueIn(client?.output(), "pin")))),
      async "keys create"() {
        for (const [i, site] of sites.entries()) {
          const pin = valueIn(await readFile(site.workFile("init.out"), "utf8"), "pin");
          await workstation.set(SITES[i]?.toUpperCase() ?? "", pin);
        }
      },
      async "fleet add sensors"() {
        await registrar.receive(sensor.workFile("good.evidence"));
        await writeFile(registrar.workFile("sensors.csv"), blockIn("csv").replace("M-001", "S-001"));
      },
      "device join": () => deliverToken(registrar.file("sensor-tokens.csv"), "S-001", sensor.workFile("token.txt")),
    });
    await logs(sensor, "tls.crt");

    await sensor.boot("unapproved");
    expect((await sensor.terminal.type("swarmkeep-as device device renew")).output()).to.contain("not-attested");
  } finally {
    await sensor.off();
  }
  expect(await readFile(workstation.workFile("data.txt"))).to.deep.equal(await readFile("/etc/os-release"));
  await verifyByName(participants, device, workstation.workFile("owner.key"));
  const shown = await printedBy(workstation, "swarmkeep keys show deploy");
  expect(shown).to.match(new RegExp(`standby\\s+0x\\w+@${sites.at(-1)?.endpoint}`));
  await sites[0]?.terminal.stopJobs();
  await printedBy(workstation, "swarmkeep keys sign deploy data.txt");
}
