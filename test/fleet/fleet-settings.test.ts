import { expect } from "chai";
import { Wallet, getBytes } from "ethers";

import { encodeCbor } from "../../src/base/encoding/cbor.js";
import { refused } from "../../src/base/statements/errors.js";
import { quorumOf } from "../../src/base/statements/quorum.js";
import type { Validators } from "../../src/ca/client/swarm-signature.js";
import { decodeSettingsRequest, encodeSettingsRecord } from "../../src/ca/core/fleet-settings.js";
import { CA_PATH } from "../../src/ca/core/paths.js";
import { PROFILES, nameOfProfile } from "../../src/ca/core/profiles/profile.js";
import type { MeshLedger } from "../../src/committee/client/ledger.js";
import { encodePartialAnswer } from "../../src/committee/core/api.js";
import { readFleetSettings, signFleetSettings } from "../../src/fleet/fleet-settings.js";
import type { Fleet } from "../../src/ledger/projection.js";
import { removeScratchFolders } from "../base/runtime/scratch.js";
import { RecordMesh, accountOf, away } from "../ca/node/replication/record-mesh.js";
import { sharedKeys } from "../custody/core/shared-key-fixture.js";
import { codeOf } from "../errors.js";
import { context, registrar } from "../est/node/est-world.js";
import { digestOf, settingsRecord } from "../est/node/made-settings.js";
import { withoutDiskSynchronisation } from "../savings.js";

const { verificationKeys } = sharedKeys(4, "est world").bls;
const OTHER = Wallet.createRandom();

describe("a registrar that reads and signs a fleet's settings", () => {
  let mesh: RecordMesh;
  /** Replaces the answers of members at the route of records. */
  let answers: Record<number, () => Uint8Array>;
  const { now } = Date;
  withoutDiskSynchronisation();

  const fleet = () => mesh.world.signingStatus.projection.fleets.get(1n) as Fleet;
  const ledger = {
    separator: () => context.separators.fleets,
    contracts: { groupKeys: { committee: async () => mesh.committee.map(accountOf) } },
  } as unknown as MeshLedger;

  async function answer(seat: number, path: string, body?: Uint8Array): Promise<Uint8Array> {
    if (path !== CA_PATH.signSettings) return answers[seat]?.() ?? mesh.at(seat).request(path, body);
    // The routes of this mesh all have the share of the first seat.
    await mesh.at(seat).request(path, body);
    const digest = digestOf(decodeSettingsRequest(body as Uint8Array));
    return encodePartialAnswer((mesh.seats[seat - 1] as RecordMesh["seats"][number]).signer.partial(digest));
  }
  const validators = () =>
    ({
      trust: mesh.world.signingStatus.committee,
      quorum: quorumOf(4),
      members: mesh.committee.map((seat) => ({
        seat,
        account: getBytes(accountOf(seat)),
        blsKey: verificationKeys.get(seat),
      })),
      client: ({ seat }: { seat: number }) => ({
        request: async ({ path, body }: { path: string; body?: Uint8Array }) => ({
          body: await answer(seat, path, body),
        }),
      }),
    }) as unknown as Validators;
  const sign = (profile = PROFILES.client, after?: number) =>
    signFleetSettings({ ledger, validators: validators(), wallet: registrar }, fleet(), { profile }, after);
  async function read(of = fleet()) {
    const { settings, isInForce, missed } = await readFleetSettings(ledger, validators(), of);
    return [nameOfProfile(settings.profile), isInForce, missed.map(Number)];
  }
  const fails = (error: Error) => (): never => {
    throw error;
  };

  beforeEach(async () => {
    [mesh, answers] = [await RecordMesh.found([1, 2, 3, 4]), {}];
    Date.now = () => mesh.clock.now();
  });
  afterEach(() => ((Date.now = now), mesh.close()));
  after(removeScratchFolders);

  it("reports a profile as signed and in force only once t members store it", async () => {
    answers = { 3: fails(away()), 4: fails(away()) };
    expect([await codeOf(sign()), await codeOf(read())]).to.deep.equal(["too-few-validators", "too-few-validators"]);
    answers = { 4: fails(away()) };
    expect(await read()).to.deep.equal(["client", false, [3, 4]]);
    expect((await sign()).map(Number)).to.deep.equal([4]);
    expect(await read()).to.deep.equal(["client", true, [4]]);
  });

  it("counts no answer of a member that poses as a version without profiles", async () => {
    await sign();
    const posing = fails(refused("not-found", "there is no such route", "Check the path."));
    answers = { 3: posing, 4: posing };
    expect(await codeOf(read())).to.equal("too-few-validators");
  });

  it("undoes a change of the profile within the same second", async () => {
    await sign();
    await sign(PROFILES.peer, mesh.world.now);
    await sign(PROFILES.client, mesh.world.now + 1);
    expect(await read()).to.deep.equal(["client", true, []]);
  });

  it("believes no wider profile of one member, even one that has the group key, but that of a former registrar", async () => {
    await sign();
    const issued = mesh.world.now + 1;
    const later = settingsRecord(mesh.world, PROFILES.peer, { issued });
    const lies = [
      { ...later, signature: new Uint8Array(96) },
      settingsRecord(mesh.world, PROFILES.peer, { issued, fleetId: 2 }),
      settingsRecord(mesh.world, PROFILES.peer, { issued, manifestRoot: new Uint8Array(32) }),
      settingsRecord(mesh.world, PROFILES.peer, { issued }, OTHER),
      { ...later, registrarSignature: new Uint8Array(65) },
      settingsRecord(mesh.world, PROFILES.peer, { issued, settings: encodeCbor(new Map([[99, 1]])) }, OTHER),
    ];
    for (const lie of lies) {
      answers = { 1: () => encodeSettingsRecord(lie) };
      expect(await read()).to.deep.equal(["client", true, [1]]);
    }
    answers = { 1: () => encodeCbor(null), 2: () => encodeCbor(null) };
    expect(await read({ ...fleet(), registrar: OTHER.address })).to.deep.equal(["client", false, [1, 2]]);
  });
});
