import { expect } from "chai";
import { Wallet, getBytes } from "ethers";

import { blstBls } from "../../../src/base/runtime/blst.js";
import { refused } from "../../../src/base/statements/errors.js";
import { quorumOf } from "../../../src/base/statements/quorum.js";
import type { Validators } from "../../../src/ca/client/swarm-signature.js";
import { CA_PATH } from "../../../src/ca/core/paths.js";
import {
  type Tightening,
  encodeTightening,
  encodeTighteningRequest,
  tighteningDigest,
} from "../../../src/ca/core/tightening.js";
import { decodePartialAnswer } from "../../../src/committee/core/api.js";
import { tighteningOf } from "../../../src/fleet/tightening.js";
import { publicKeyStruct } from "../../../src/ledger/points.js";
import { removeScratchFolders } from "../../base/runtime/scratch.js";
import { seed } from "../../ca/core/fixtures.js";
import { callRoute } from "../../ca/node/four-members.js";
import { RecordMesh, accountOf, away } from "../../ca/node/replication/record-mesh.js";
import { codeOf } from "../../errors.js";
import { applierTo, registerFleet, transferFleet } from "../../ledger/support/events.js";
import { withoutDiskSynchronisation } from "../../savings.js";
import { BASE, FLEET, context, registrar } from "./est-world.js";
import { committeeSignature, fleetOf } from "./tightening.js";

describe("the record of a tightened fleet", () => {
  let mesh: RecordMesh;
  let record: Tightening;
  withoutDiskSynchronisation();
  const projection = () => mesh.world.signingStatus.projection;
  const holders = () => mesh.committee.filter((number) => mesh.at(number).est.tightened.has(FLEET));
  const upload = (numbers: readonly number[], sent = record) =>
    Promise.all(numbers.map((number) => mesh.at(number).request(CA_PATH.tightenedFleets, encodeTightening(sent))));

  /** The registrar's view of the committee, in which some seats pose as a version without the route. */
  const validators = (posing: readonly number[] = []) =>
    ({
      quorum: quorumOf(4),
      members: mesh.committee.map((seat) => ({ seat, account: getBytes(accountOf(seat)) })),
      client: ({ seat }: { seat: number }) => ({
        async request({ path }: { path: string }) {
          if (posing.includes(seat)) throw refused("not-found", "there is no such route", "Check the path.");
          return { body: await callRoute(mesh.at(seat).routes, "GET", path) };
        },
      }),
    }) as unknown as Validators;

  beforeEach(async () => {
    mesh = await RecordMesh.found([1, 2, 3, 4]);
    record = { ...fleetOf(mesh.world), generation: 1, signature: committeeSignature(fleetOf(mesh.world)) };
  });
  afterEach(() => mesh.close());
  after(removeScratchFolders);

  it("lets neither a member nor another registrar tighten a fleet", async () => {
    const ask = (by: Pick<Wallet, "signingKey">, fleet = record) => {
      const signature = getBytes(by.signingKey.sign(tighteningDigest(context.separators.fleets, fleet)).serialized);
      return mesh.at(1).request(CA_PATH.tighten, encodeTighteningRequest({ ...fleet, signature }));
    };
    const stranger = Wallet.createRandom();
    registerFleet(projection(), {
      ...record,
      policy: {},
      fleetId: 2,
      base: 1_024,
      count: 1,
      registrar: stranger.address,
    });
    expect(await codeOf(ask(stranger))).to.equal("not-registrar");
    expect(await codeOf(ask(registrar, { ...record, manifestRoot: seed("other") }))).to.equal("unknown-device");
    const { partial } = decodePartialAnswer(await ask(registrar));
    for (const change of [{ signature: partial }, { fleetId: 2 }, { generation: 2 }])
      expect(await codeOf(upload([1], { ...record, ...change }))).to.equal("bad-signature");
    expect(holders()).to.deep.equal([]);
  });

  it("keeps a fleet tightened after a cancelled grant, a transfer and new members, although one member hides it", async () => {
    await upload([1, 2, 3]);
    mesh.network = (call) => (call.to === 1 ? Promise.reject(away()) : call.answer());
    applierTo(projection())("fleets", "GrantCancelled", { grantId: 1n });
    transferFleet(projection(), FLEET, Wallet.createRandom().address);
    for (const number of mesh.committee) await mesh.at(number).est.tightened.store.sweep(Infinity);
    await mesh.rotate([5, 6, 7, 8]);
    expect(holders()).to.deep.equal([5, 6, 7, 8]);
  });

  it("keeps a fleet tightened under other group keys and at new contracts", async () => {
    const [apply, { office, genesis, fleets }] = [applierTo(projection()), projection()];
    const batch = fleets.get(1n)?.batches[0];
    await upload([1]);
    const blsKey = publicKeyStruct(blstBls.publicKey(new Uint8Array(32).fill(1)));
    apply("groupKeys", "OfficeTaken", { ...office, generation: 2n, blsKey });
    apply("anchor", "GenesisAccepted", { ...genesis });
    apply("fleets", "FleetAdopted", { fleetId: 1n, grantId: 1n });
    apply("fleets", "BatchAppended", { ...batch });
    await mesh.pass(61);
    expect(holders()).to.deep.equal([1, 2, 3, 4]);
  });

  it("keeps a fleet tightened when all members restore an earlier backup over their folders", async () => {
    for (const number of mesh.committee) await mesh.backUp(number);
    await upload(mesh.committee);
    await mesh.stop(...mesh.committee);
    for (const number of mesh.committee) await mesh.restore(number, true);
    await mesh.follow(...mesh.committee);
    expect(holders()).to.deep.equal([1, 2, 3, 4]);
  });

  it("does not apply to another fleet that gets the same number on a restored ledger", async () => {
    await upload([1]);
    registerFleet(projection(), { fleetId: FLEET, base: BASE, count: 1 });
    expect([holders(), await codeOf(upload([2]))]).to.deep.equal([[], "unknown-device"]);
  });

  it("shows a fleet as tightened once a quorum has the record, and as unknown if absent members decide", async () => {
    const state = async (posing?: number[]) => (await tighteningOf(validators(posing), FLEET)).isTightened;
    await upload([1, 2]);
    expect([await state(), await state([3, 4])]).to.deep.equal([false, undefined]);
    await upload([3]);
    expect(await tighteningOf(validators(), FLEET)).to.deep.equal({ isTightened: true, missed: [accountOf(4)] });
    await mesh.stop(3);
    expect(await state()).to.equal(undefined);
  });
});
