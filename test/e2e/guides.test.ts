/** Scenario: four organisations found a mesh, use it and recover from losses, with the commands of the guides. */
import { copyFile, readFile, rm, writeFile } from "node:fs/promises";

import { expect } from "chai";

import { removeScratchFolders } from "../base/runtime/scratch.js";
import type { ByHand } from "../docs/guides/follow.js";
import { ON_FOUNDED_MESH } from "../docs/guides/pages.js";
import { type Participant, type Participants, accountOf, openParticipants } from "../docs/guides/participants.js";
import { eventually } from "./waiting.js";

/** Deadlines that busy cores can meet, and few scheduled heads. */
const TIMES = { phaseSeconds: 120, headSeconds: 60, headLifetimeSeconds: 600 };

/** Returns the work that each page asks for in prose. */
function byHand({
  founder,
  validators,
  pass,
  set,
  fund,
}: Participants): Partial<Record<(typeof ON_FOUNDED_MESH)[number], ByHand>> {
  return {
    "docs/operate/found-a-mesh.md": {
      async "mesh found"() {
        const file = founder.file("operator", "mesh-parameters.json");
        await writeFile(file, JSON.stringify({ ...(JSON.parse(await readFile(file, "utf8")) as object), ...TIMES }));
        await fund(await accountOf(founder, "operator"));
        for (const [i, one] of validators.entries())
          await pass(one.file("validator", "member.json"), `member-${i}.json`);
      },
      async "validator run"(founding) {
        const hasEnded = async (): Promise<boolean> => (await founder.terminal.type("kill -0 $!")).code !== 0;
        const isDeployed = (): boolean => /^mesh file /m.test(founding?.output() ?? "");
        await eventually("the mesh is deployed", async () => isDeployed() || (await hasEnded()) || undefined, 500);
        expect(isDeployed(), founding?.output()).to.equal(true);
        await pass(founder.file("operator", "mesh.json"), "mesh.json");
        await copyFile(founder.file("operator", "mesh.json"), founder.file("registrar", "mesh.json"));
      },
      async "mesh next"() {
        expect((await founder.terminal.type("wait $!")).code, "exit code of mesh found").to.equal(0);
      },
    },
    "docs/devices/build-a-device.md": {
      async "device init"() {
        await set("DELIVERY", founder.file("registrar", "batches", "meters", "devices", "0"));
        await set("VALIDATOR", validators[0]?.endpoint ?? "");
      },
    },
    "docs/operate/govern-a-mesh.md": {
      "mesh grant": async () => set("ACCOUNT", await accountOf(founder, "registrar")),
    },
    "docs/operate/recover.md": {
      "restore registrar": () => rm(founder.file("registrar"), { recursive: true }),
      async "restore validator"() {
        const lost = validators.at(-1) as Participant;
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
  it("give the results that they promise", async () => {
    const work = byHand(participants);
    for (const page of ON_FOUNDED_MESH) await participants.follow(page, work[page]);
  });
});
