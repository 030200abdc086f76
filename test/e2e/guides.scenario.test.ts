/** Scenario: four organisations found a mesh, use it and recover from losses, with the commands of the guides. */
import { cp, readFile, rm, stat, writeFile } from "node:fs/promises";

import { expect } from "chai";

import { missingForTpm } from "../../src/demo/software-tpm.js";
import { removeScratchFolders } from "../base/runtime/scratch.js";
import { followAttestation } from "../docs/guides/attestation.js";
import type { ByHand } from "../docs/guides/follow.js";
import { followMoreParts } from "../docs/guides/more-parts.js";
import { ON_FOUNDED_MESH } from "../docs/guides/pages.js";
import {
  type Participant,
  type Participants,
  accountOf,
  openParticipants,
  printedBy,
} from "../docs/guides/participants.js";
import type { Typed } from "../docs/guides/terminal.js";
import { eventually } from "./waiting.js";

/** Deadlines that busy cores can meet, and few scheduled heads. */
const TIMES = { phaseSeconds: 120, headSeconds: 60, headLifetimeSeconds: 600 };

/** The daemon of the validator that the last page restores. */
let restored: Typed | undefined;

/** Returns the work that each page asks for in prose. */
function byHand({
  founder,
  registrar,
  device,
  validators,
  fund,
}: Participants): Partial<Record<(typeof ON_FOUNDED_MESH)[number], ByHand>> {
  const sendToValidators = (path: string) => Promise.all(validators.map((one) => one.receive(path)));
  const approval = (name: string, from: Participant = founder): ByHand => ({
    [`< ${name}`]: () => sendToValidators(from.workFile(name)),
  });
  const [first, lost] = [validators[0], validators.at(-1)] as [Participant, Participant];
  /** An invitation puts the mesh file into a validator's folder. */
  const keepMeshFile = (one: Participant): Promise<void> =>
    cp(one.workFile("mesh.json"), one.file("validator", "mesh.json"));
  return {
    "docs/operate/found-a-mesh.md": {
      async "mesh found"() {
        const file = founder.file("operator", "mesh-parameters.json");
        await writeFile(file, JSON.stringify({ ...(JSON.parse(await readFile(file, "utf8")) as object), ...TIMES }));
        await fund(await accountOf(founder, "operator"));
        for (const [i, one] of validators.entries())
          await founder.receive(one.file("validator", "member.json"), `member-${i}.json`);
        await cp(registrar.file("registrar", "initial-grant.json"), founder.file("registrar", "initial-grant.json"));
      },
      async "validator run"(founding) {
        const hasEnded = async (): Promise<boolean> => (await founder.terminal.type("kill -0 $!")).code !== 0;
        const isDeployed = (): boolean => /^mesh file /m.test(founding?.output() ?? "");
        await eventually("the mesh is deployed", async () => isDeployed() || (await hasEnded()) || undefined, 500);
        expect(isDeployed(), founding?.output()).to.equal(true);
        const meshFile = founder.file("operator", "mesh.json");
        await Promise.all([founder.receive(meshFile), sendToValidators(meshFile)]);
        await Promise.all(validators.map(keepMeshFile));
        await cp(meshFile, registrar.file("registrar", "mesh.json"));
      },
      async "mesh next"() {
        expect((await founder.terminal.type("wait $!")).code, "exit code of mesh found").to.equal(0);
      },
    },
    "docs/devices/manage-a-fleet.md": {
      // The founding ends a moment before that, which is shorter than a reader takes to type.
      "fleet add": () =>
        eventually("the committee has signed its list", () => stat(first.file("validator", "committee-list.cbor"))),
    },
    "docs/devices/build-a-device.md": {
      "device join": () => device.receive(registrar.workFile("token")),
    },
    "docs/operate/govern-a-mesh.md": {
      ...approval("grant.json", registrar),
      ...approval("names.json", registrar),
    },
    "docs/operate/group-keys.md": approval("rekey.json"),
    "docs/operate/recover.md": {
      async "mesh handover"() {
        // In place of the unit.
        restored = await lost.terminal.type("swarmkeep-as validator validator run --mesh mesh.json &");
        const account = await eventually("doctor names the restored account", async () => {
          const { output } = await lost.terminal.type("swarmkeep-as validator doctor");
          return /swarmkeep-as validator mesh handover --restored (0x\w+) --out - > handover\.json/.exec(output())?.[1];
        });
        await first.set("RESTORED", account);
      },
      "< handover.json": () =>
        Promise.all(validators.slice(1).map((one) => one.receive(first.workFile("handover.json")))),
      "< registrar.backup": () => rm(registrar.file("registrar"), { recursive: true }),
      async "< operator.backup"() {
        // The pages since the founder's backup have certified new keys.
        await printedBy(founder, "swarmkeep-as operator backup --out - > operator.backup");
        await rm(founder.file("operator"), { recursive: true });
      },
      async "< validator.backup"() {
        await lost.terminal.stopJobs();
        await rm(lost.file("validator"), { recursive: true });
      },
    },
  };
}

describe("the guides", function () {
  this.timeout(1_500_000);
  let participants: Participants;
  before(async () => {
    participants = await openParticipants();
  });
  after(async () => {
    await participants?.close();
    await removeScratchFolders();
  });

  // One test, since each page needs the mesh as the previous one has left it.
  it("give the results that they promise", async function () {
    const work = byHand(participants);
    const { founder, registrar, device } = participants;
    const readers: Record<string, Participant> = {
      "docs/devices/manage-a-fleet.md": registrar,
      "docs/devices/build-a-device.md": device,
    };
    for (const page of ON_FOUNDED_MESH) await participants.follow(page, readers[page] ?? founder, work[page]);
    await eventually(
      "the approved share is repaired",
      async () => /the share was repaired/.exec(restored?.output() ?? "")?.[0],
    );
    if ((await missingForTpm()) !== undefined) this.skip();
    // The attestation log's next batch is posted while the other page is followed.
    const followLog = await followAttestation(participants);
    await followMoreParts(participants);
    await followLog();
  });
});
