/** The warning of `mesh rekey`, from the first-boot batches that four members list. */
import { expect } from "chai";
import { hexlify, toBeHex } from "ethers";

import { encodeCbor } from "../../../src/base/encoding/cbor.js";
import { quorumOf } from "../../../src/base/statements/quorum.js";
import { BATCHES_PER_PAGE, encodeFirstBootProof } from "../../../src/ca/core/first-boot-batch.js";
import { NO_KEY } from "../../../src/ca/core/first-boot.js";
import { ManifestTree, manifestLeaf } from "../../../src/ca/core/manifest.js";
import { CA_PATH } from "../../../src/ca/core/paths.js";
import { countStranded } from "../../../src/operator/proposals/stranded-devices.js";
import { removeScratchFolders } from "../../base/runtime/scratch.js";
import { seed } from "../../ca/core/fixtures.js";
import { callRoute } from "../../ca/node/four-members.js";
import { notFound } from "../../ca/node/record/record-mesh.js";
import { RecordMesh } from "../../ca/node/replication/record-mesh.js";
import { applierTo } from "../../ledger/support/events.js";
import { withoutDiskSynchronisation } from "../../savings.js";

const entry = { base: 1_024, salt: seed("salt"), deviceClass: 0, key: NO_KEY };
const tree = new ManifestTree(Buffer.concat([0, 1, 2].map((i) => manifestLeaf({ ...entry, index: entry.base + i }))));

describe("the warning before a re-key", () => {
  let mesh: RecordMesh;
  withoutDiskSynchronisation();
  beforeEach(async () => {
    mesh = await RecordMesh.found([1, 2, 3, 4]);
    const batch = { fleetId: 1n, batch: 1n, manifestRoot: hexlify(tree.root()), base: BigInt(entry.base), count: 3n };
    applierTo(mesh.world.signingStatus.projection)("fleets", "BatchAppended", batch);
  });
  afterEach(() => mesh.close());
  after(removeScratchFolders);

  /** @param answers replace those of some members */
  async function warning(answers: Record<number, (path: string) => Promise<Uint8Array>> = {}, ready = async () => {}) {
    const routeOf = (number: number) => mesh.at(number).est.firstBootBatches.listRoute(() => undefined, ready);
    const client = (number: number) => ({
      request: async ({ path }: { path: string }) => ({
        body: await (answers[number]?.(path) ?? callRoute([routeOf(number)], "GET", path)),
      }),
    });
    const signers = { members: mesh.committee, quorum: quorumOf(4), client };
    return (await countStranded(mesh.world.signingStatus.projection, signers as never)).join("\n");
  }
  const fullPageOf = async (base: number) => encodeCbor(Array<number>(BATCHES_PER_PAGE).fill(base));

  it("counts the unrevoked devices without a manifest key, after a year and a handover", async () => {
    await mesh.at(1).request(CA_PATH.firstBootBatches, encodeFirstBootProof({ ...entry, path: tree.path(0) }));
    mesh.world.now += 366 * 86_400;
    await mesh.rotate([5, 6, 7, 8]);
    expect(await warning()).to.match(/^Warning: 3 devices have no manifest key\.\n.*fleet add NAME --reissue/s);
    const entries = toBeHex(entry.base / 256, 4) + toBeHex(1, 32).slice(2);
    applierTo(mesh.world.signingStatus.projection)("revocations", "Revoked", { reason: 1n, entries });
    expect(await warning()).to.contain("2 devices have");
  });

  it("counts no batch that one member lists endlessly, and reads on after a full page", async () => {
    expect(await warning({ 4: () => fullPageOf(entry.base) })).to.match(/^Not counted: \d+ devices/);
    const paged = async (path: string) => (path.endsWith("/0") ? fullPageOf(512) : encodeCbor([entry.base]));
    expect(await warning({ 3: paged, 4: paged })).not.to.contain("Not counted");
  });

  it("says that the count is unknown if more than f members fail or are not ready", async () => {
    const failing = () => Promise.reject(notFound());
    expect(await warning({ 1: failing, 2: failing })).to.contain("may have no manifest key: 2 of 4 members");
    expect(await warning({}, () => Promise.reject(new Error("copying")))).to.contain("0 of 4 members have reported");
  });
});
