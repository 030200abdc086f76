/** One table of forgeries and of honest changes, against every verifier of trust bundles. */
import { mock } from "node:test";

import { expect } from "chai";

import { nobleBls } from "../../../../src/base/crypto/bls.js";
import { nobleSignatures } from "../../../../src/base/encoding/signatures.js";
import { decodeBundle, encodeBundle } from "../../../../src/ca/core/bundle.js";
import { removeScratchFolders } from "../../../base/runtime/scratch.js";
import { TestMesh } from "../../../device/mesh-fixture.js";
import { codeOf } from "../../../errors.js";
import { IS_LONG_RUN } from "../../../long-run.js";
import { NOW, seed } from "../fixtures.js";
import { group, link, step, testRoot } from "../roots/root-world.js";
import { FORGERIES, ownAncestor } from "./forgeries.js";
import { type ServedMesh, committeeListBy, servedMesh } from "./served-mesh.js";
import { PROGRAMS, type Verifier, type VerifierKind } from "./verifiers.js";
import {
  cached,
  endSavings,
  keyOfBytes,
  replace as replaceFunction,
  skipDiskSynchronisation,
} from "../../../savings.js";

const replace = async ({ world }: ServedMesh, name = "second", overlapUntil?: number) =>
  world.replace(await testRoot(name, 40), overlapUntil);

/** Changes that a verifier follows without its owner. The titles complete "follows ...". */
const CHANGES: Record<string, (mesh: ServedMesh) => Promise<unknown>> = {
  "a re-key": (mesh) => mesh.rekey(),
  "a re-key that the root has not certified yet": (mesh) => mesh.rekey({ isCertified: false }),
  "a renewal of the root": ({ world }) => world.renew(20),
  "a replacement of the root": (mesh) => replace(mesh),
  "the replacement of a stolen root": (mesh) => replace(mesh, "second", 0),
  "a replacement by the spare key": async ({ world }) => world.replace(await testRoot("spare", 40), 0, true),
  "a move to new contracts": (mesh) => mesh.move(),
  "re-keys, root changes and a move that it has missed": async (mesh) => {
    await mesh.rekey();
    await mesh.world.renew(20);
    await replace(mesh);
    await mesh.move();
    await mesh.rekey();
    await replace(mesh, "third", 0);
    await mesh.rekey({ isCertified: false });
  },
};

/** The short form gives each test the agents, and in turn one variant of each other program. */
function verifiersFor(turn: number): readonly VerifierKind[] {
  return PROGRAMS.flatMap((kinds) => (IS_LONG_RUN ? kinds : [kinds[turn % kinds.length] as VerifierKind]));
}

describe("every verifier of trust bundles", () => {
  let devices: TestMesh;
  let mesh: ServedMesh;
  let turn = 0;

  before(skipDiskSynchronisation);
  before(() => {
    // The gateway and the explorer use the portable implementations.
    replaceFunction(nobleBls, "verify", cached(nobleBls.verify, keyOfBytes));
    for (const name of ["verifyEd25519", "verifyP256"] as const)
      replaceFunction(nobleSignatures, name, cached(nobleSignatures[name], keyOfBytes));
  });
  after(endSavings);
  before(async () => {
    devices = await TestMesh.create();
    mock.timers.enable({ apis: ["Date"], now: 1_000 * NOW });
  });
  beforeEach(async function () {
    mesh = await servedMesh();
    turn = this.currentTest?.parent?.tests.indexOf(this.currentTest) ?? 0;
  });
  afterEach(removeScratchFolders);
  after(() => mock.timers.reset());

  /** Returns a function that runs one step with each verifier, and expects one of `codes` from all. */
  async function openAll(isWanted: (kind: VerifierKind) => boolean = () => true) {
    const opened = new Map<string, Verifier>();
    for (const { name, open } of verifiersFor(turn).filter(isWanted)) opened.set(name, await open(mesh, devices));
    return async (what: string, codes: readonly string[], work: (verifier: Verifier) => Promise<void>) => {
      const wrong: string[] = [];
      for (const [name, verifier] of opened) {
        const code = await codeOf(work(verifier));
        if (!codes.includes(code)) wrong.push(`${name}: ${code}`);
      }
      expect(wrong.join("; "), what).to.equal("");
    };
  }
  const hasOwner = ({ readsLedger }: VerifierKind): boolean => readsLedger !== true;
  async function expectFollowed(all: Awaited<ReturnType<typeof openAll>>): Promise<void> {
    const bundle = await mesh.bundle();
    await all("the true bundle", ["done"], (one) => one.offer(bundle, mesh.group));
  }

  for (const { title, before, missed, forge, codes, hasTrueKeys, isPlausible } of FORGERIES) {
    it(`refuses ${title}, and accepts the true bundle afterwards`, async () => {
      await before?.(mesh);
      const all = await openAll((kind) =>
        isPlausible === true ? hasOwner(kind) : !(kind.usesOnlyKeys === true && hasTrueKeys === true),
      );
      await missed?.(mesh);
      const { bundle, signer } = await forge(mesh);
      await all("the forgery", codes, (one) => one.offer(bundle, signer));
      await expectFollowed(all);
    });
  }

  for (const [title, change] of Object.entries(CHANGES)) {
    it(`follows ${title}`, async () => {
      const all = await openAll();
      await change(mesh);
      await expectFollowed(all);
    });
  }

  it("lets no thief of the group keys give an agent another first root, which it would write to root.pem", async () => {
    const all = await openAll(({ name }) => /agent/.test(name));
    const { bundle } = await ownAncestor(mesh, group(1), [group(1)]);
    await all("the forgery", ["root-forged"], (one) => one.offer(bundle, group(1)));
    await expectFollowed(all);
  });

  it("lets no thief of group keys have the explorer advise another first root", async () => {
    for (const isReplaced of [false, true]) {
      if (isReplaced) await replace(mesh);
      const { world } = mesh;
      const [ancestor, steps] = [await testRoot("thief", 40), isReplaced ? [step(world.first, world.root, 2)] : []];
      const explorer = await (PROGRAMS.flat().find(({ name }) => name === "the explorer") as VerifierKind).open(
        mesh,
        devices,
      );
      const bundle = await world.forge(
        [step(ancestor, world.first), ...steps],
        world.root,
        group(1),
        [group(1)],
        [],
        ancestor,
      );
      expect(await codeOf(explorer.offer(bundle, group(1)))).to.equal("root-forged");
      await explorer.offer(await mesh.bundle(), group(1));
    }
  });

  it("starts during a handover under a replaced root, and accepts the previous keys", async () => {
    await replace(mesh);
    await mesh.rekey({ isCertified: false });
    const [all, bundle] = [await openAll(), await mesh.bundle()];
    await all("the previous keys", ["done"], (one) => one.offer(bundle, group(1)));
    await mesh.world.certify();
    await expectFollowed(all);
  });

  it("accepts a recovery only with the fingerprint from its owner, also after a later re-key", async () => {
    const [all, readers] = [await openAll(hasOwner), await openAll((kind) => !hasOwner(kind))];
    const [old, fingerprint] = [await mesh.bundle(), await mesh.recover()];
    await mesh.rekey();
    const bundle = await mesh.bundle();
    await expectFollowed(readers);
    await all("without the owner", ["wrong-mesh"], (one) => one.offer(bundle, mesh.group));
    await all("with another fingerprint", ["wrong-mesh"], (one) => one.recover(bundle, seed("other")));
    await all("with the fingerprint", ["done"], (one) => one.recover(bundle, fingerprint));
    await all("the stolen keys", ["generation-old"], (one) => one.offer(old, group(1)));
    await expectFollowed(all);
  });

  it("accepts a recovery after a thief of the group keys has led it to a later generation", async () => {
    const all = await openAll(hasOwner);
    const [second, third] = [group(2, "thief"), group(3, "thief")];
    const successions = [link(group(1), second), link(second, third)];
    const committeeList = committeeListBy(third, 1_000_000);
    const stolen = encodeBundle({ ...decodeBundle(await mesh.bundle()), successions, committeeList });
    await all("keys in office can name successors", ["done"], (one) => one.offer(stolen, third));
    const fingerprint = await mesh.recover();
    const bundle = await mesh.bundle();
    const later = encodeBundle({ ...decodeBundle(stolen), committeeList: committeeListBy(third, 1_000_001) });
    await all("the thief's answer to the owner", ["wrong-mesh"], (one) => one.recover(later, fingerprint));
    await all("the recovery", ["done"], (one) => one.recover(bundle, fingerprint));
    await all("the thief", ["wrong-mesh"], (one) => one.offer(stolen, third));
    await expectFollowed(all);
  });
});
