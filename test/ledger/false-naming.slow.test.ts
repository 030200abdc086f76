/** Members, custody clients and operators of a mesh whose released log and directory obey a false successor. */
import { expect } from "chai";
import { concat, getBytes, hexlify } from "ethers";

import { isAttestedValidator } from "../../src/attestation/ledger/attested-validators.js";
import { encodeCbor } from "../../src/base/encoding/cbor.js";
import { placesOf } from "../../src/ledger/places.js";
import { Projection, type SavedProjection } from "../../src/ledger/projection.js";
import { LedgerSource } from "../../src/ledger/source.js";
import { decodeLedgerState, ledgerStatePieces } from "../../src/ledger/state-codec.js";
import { readState } from "../../src/ledger/state-follower.js";
import type { SwarmkeepError } from "../../src/base/runtime/errors.js";
import { expectValidatorFleet } from "../../src/ca/node/candidacy.js";
import { issuanceLedger, registeredDevice } from "../../src/ca/node/issuing/issuing.js";
import { withLedger } from "../../src/committee/client/ledger.js";
import { namingNotes } from "../../src/committee/client/older-contracts.js";
import { NO_SUCCESSOR } from "../../src/operator/proposals/kinds/successor.js";
import { DirectoryReader } from "../../src/custody/client/directory-reader.js";
import { KeyTree } from "../../src/custody/core/key-tree.js";
import type { KeyRecord } from "../../src/custody/core/record.js";
import type { AttestationLog, KeyDirectory } from "../../typechain-types/index.js";
import { enforce, fullTable, logDeadlines } from "../contracts/attestation-log-fixture.js";
import { impostorOf, lookAlikeOf } from "../contracts/false-successors.js";
import { CUSTOMER, post, updateOf } from "../contracts/key-directory-fixture.js";
import { FAR, type Mesh, word } from "../contracts/mesh.js";
import { nameSuccessor } from "../contracts/move-fixture.js";
import { release3 } from "../contracts/releases.js";
import { removeScratchFolders, scratchFolder } from "../base/runtime/scratch.js";
import { endpointOf } from "./support/chain.js";
import { type MovingMesh, movingMesh } from "./support/moving-mesh.js";

const DISTRUSTED = "while an unauthenticated successor was named";
const deviceOf = (projection: Projection) => issuanceLedger(projection, { number: 0, timestamp: 0 }).deviceAt(0);

describe("the naming of a successor at contracts of release 3", () => {
  let moving: MovingMesh;
  let from: Mesh;
  let log: AttestationLog;

  before(async () => {
    moving = await movingMesh(release3, release3);
    ({ from } = moving);
  });
  beforeEach(async () => {
    await moving.reset();
    log = (await release3(from.on)("AttestationLog", [from.anchor])) as unknown as AttestationLog;
    await log.connect(from.registrar).changePolicy(1, "0x01");
  });
  after(async () => {
    await moving.close();
    await removeScratchFolders();
  });

  /** Returns the state of a member that starts now, after it has passed through a snapshot. */
  async function started(): Promise<Projection> {
    const endpoint = endpointOf(moving.file.rpc[0] as string);
    const source = new LedgerSource({ endpoints: [endpoint], ownNode: true, finalityBlocks: 0 });
    const mesh = { ...moving.file, attestationLog: await log.getAddress() };
    const [projection, restored] = [new Projection(), new Projection()];
    const places = await placesOf(mesh.anchor, endpoint.provider);
    await readState({ source, places, projection, mesh, servers: async () => [] }).finally(() => source.close());
    restored.restore(decodeLedgerState(Buffer.concat([...ledgerStatePieces(projection.save())])) as SavedProjection);
    return restored;
  }

  /** Runs `work` while a named contract claims office, with the stranger as every registrar. */
  async function underImpostor(work: () => Promise<unknown>): Promise<void> {
    const { anchor, answer } = await impostorOf(from);
    await nameSuccessor(from, { anchor });
    for (const getter of ["groupKeys()", "fleets()"]) await answer(getter, word(BigInt(anchor.target as string)));
    await answer("successor()", hexlify(new Uint8Array(128)));
    await answer("fleetOf(uint64)", concat([word(1), word(0), word(0)]));
    await answer("grantOf(uint64)", concat([word(BigInt(from.stranger.address)), new Uint8Array(128)]));
    await answer(from.groupKeys.interface.getFunction("verify").format(), word(1));
    await answer("epoch()", word(2));
    await work();
    await answer("epoch()", word(0));
  }

  it("changes nothing if the root CA has signed the successor", async () => {
    await log.connect(from.registrar).changePolicy(1, "0x");
    const projection = await started();
    expect(deviceOf(projection)).to.include({ fleetId: 1, appraisal: undefined });
    expect(projection.attestation.save()).to.have.all.keys("validatorFleet", "confirmations", "changes");
  });

  it("lets no stranger lift a policy or a hold, also after the naming is withdrawn", async () => {
    const table = fullTable(1, (await from.on.networkHelpers.time.latest()) - 5);
    await logDeadlines(from, log, table);
    await enforce(from, log, table);
    await underImpostor(async () => {
      await log.connect(from.stranger).changePolicy(1, "0x");
      await enforce(from, log, table);
    });
    const named = await started();
    await nameSuccessor(
      { ...from, meshId: NO_SUCCESSOR.nextMeshId },
      { anchor: from.anchor.attach(NO_SUCCESSOR.nextAnchor) },
    );
    for (const projection of [named, await started()]) {
      expect(() => deviceOf(projection)).to.throw(DISTRUSTED);
      expect([await log.isHeld(0), projection.bitmap.isUnattested(0)]).to.deep.equal([false, true]);
      expect(registeredDevice(projection, 0)?.fleetId, "for revocations").to.equal(1);
    }
    await log.connect(from.registrar).changePolicy(1, "0x01");
    expect(deviceOf(await started())?.appraisal).to.have.length(32);
  });

  it("lets no look-alike lift the attestation of validators", async () => {
    await nameSuccessor(from, await lookAlikeOf(from, moving.next, release3));
    const decision = { fleetId: 0n, decision: 1n, expiry: FAR };
    await log.requireAttestedValidators(0, FAR, await from.swarmSign(log, "AttestedValidators", decision));
    const projection = await started();
    expect(() => expectValidatorFleet(projection, 0)).to.throw(DISTRUSTED);
    expect(isAttestedValidator(projection, fullTable(1, 1), from.stranger.address, 0)).to.equal(false);
    expect(deviceOf(projection)?.appraisal, "an unchanged policy").to.have.length(32);
  });

  it("keeps a custody client at the directory that it knows", async () => {
    const directory = (await release3(from.on)("KeyDirectory", [from.anchor])) as unknown as KeyDirectory;
    const [customer, keyId] = [getBytes(CUSTOMER), new Uint8Array(16)];
    let previousRoot = word(0);
    const list = async (version: number): Promise<void> => {
      const digest = getBytes(word(version));
      const root = hexlify(KeyTree.of([{ keyId, digest }]).root);
      const records = encodeCbor([
        [
          keyId,
          version,
          1,
          digest,
          2,
          [
            [digest, 1],
            [digest, 1],
          ],
          digest,
          digest,
        ],
      ]);
      await post(from, directory, updateOf({ version: BigInt(version), previousRoot, root, records }));
      previousRoot = root;
    };
    const reader = new DirectoryReader(
      { ...moving.file, keyDirectory: await directory.getAddress() },
      await scratchFolder(),
    );
    try {
      await list(1);
      expect((await reader.newest(customer)).version).to.equal(1);
      await underImpostor(() => list(2));
      expect(await reader.newest(customer).catch(({ code }: SwarmkeepError) => code)).to.equal("false-successor");
      const unlisted = { plan: { customer, keyId: new Uint8Array(16).fill(1) } } as KeyRecord;
      expect(await reader.listingOf(unlisted)).to.equal("unlisted");
    } finally {
      reader.close();
    }
  });

  it("is reported with its remedies if it is false", async () => {
    const notes = () => withLedger(moving.file, namingNotes);
    expect(await notes()).to.deep.equal([]);
    await nameSuccessor(from, await impostorOf(from));
    expect(String(await notes()))
      .to.contain("--abandon")
      .and.contain("unmovedAnchor");
  });
});
