/** Certificate revocation lists, which members build from the ledger, contain exactly the revoked certificates. */
import { expect } from "chai";
import { hexlify, toBeHex } from "ethers";

import { CLOCK_SKEW_SECONDS } from "../../../../src/base/statements/cose.js";
import { certificateSerial } from "../../../../src/ca/core/certificate.js";
import type { DrlHead } from "../../../../src/ca/core/drl.js";
import { Projection } from "../../../../src/ledger/projection.js";
import type { TickClock } from "../../../../src/ledger/ticks.js";
import { FROST_KIND } from "../../../../src/committee/core/member-messages.js";
import { type ListKind, RevocationFiles } from "../../../../src/ca/node/revocation/revocation-files.js";
import { decodeCrl } from "../../../../src/ca/core/x509/x509-crl.js";
import { NOW, facts, hex, identify, makeCrossCertificate, makeRoot, meshId, signX509 } from "../../core/fixtures.js";
import { applierTo, registerFleet } from "../../../ledger/support/events.js";
import { createCrossCertificate } from "../../../../src/base/encoding/x509/x509-root.js";
import { currentPeriod } from "../../../../src/ca/core/issuance-rules.js";
import { isBegunLongPeriod } from "../../../../src/ca/node/issuing/fleet-periods.js";
import { issuanceLedger } from "../../../../src/ca/node/issuing/issuing.js";
import { madeRoot } from "../../../issuer/core/made-chain.js";

const PERIOD_SECONDS = 3_600;
const U16 = 0xffffn;

/** Fleet n has the devices from 256 (n - 1) on, and the given quota. */
async function projectionOf(quotas: readonly bigint[]): Promise<Projection> {
  const projection = new Projection();
  const apply = applierTo(projection);
  const parameters = { certificatePeriodSeconds: BigInt(PERIOD_SECONDS), headLifetimeSeconds: 900n };
  apply("anchor", "GenesisAccepted", { meshId: hexlify(meshId), parameters });
  const { rootCertificate } = identify(projection, await makeRoot());
  const certificate = await makeCrossCertificate(rootCertificate, facts);
  apply("anchor", "KeysCertified", { generation: 1n, certificate: hexlify(certificate) });
  for (const [i, quota] of quotas.entries()) {
    const policy = { maximumLifetime: 3_600, quota: Number(quota) };
    registerFleet(projection, { fleetId: i + 1, base: 256 * i, count: 256, policy });
  }
  return projection;
}

function revoke(projection: Projection, index: number): void {
  const entry = toBeHex(Math.floor(index / 256), 4) + toBeHex(1n << BigInt(index % 256), 32).slice(2);
  projection.bitmap.change(1, entry, (before, mask) => ({ ...before, revoked: before.revoked | mask }));
}

const head: DrlHead = {
  number: 1,
  root: new Uint8Array(32),
  words: 1,
  blockNumber: 1,
  issued: NOW,
  expires: NOW + 900,
};

/** Heads, ticks and blocks have the same number here. */
async function listOf(
  projection: Projection,
  kind: ListKind = FROST_KIND.crl,
  number = head.number,
): Promise<Uint8Array | undefined> {
  const parameters = { tickSeconds: 1, headSeconds: 1 };
  const ticks = { parameters, referenceBlock: async (tick: number) => tick } as unknown as TickClock;
  const files = new RevocationFiles({ projection, ticks, generation: 1, meshId, timeOf: async () => NOW });
  const finalised = { number, hash: "", parentHash: "", stateRoot: "", timestamp: NOW };
  return files.toSign(kind, { ...head, number, blockNumber: number }, finalised);
}

describe("certificate revocation lists of a validator", () => {
  it("lists a revoked device's serials in the CRL if its fleet is eligible for X.509", async () => {
    const projection = await projectionOf([8n]);
    const empty = (await listOf(projection)) as Uint8Array;
    revoke(projection, 3);
    const list = (await listOf(projection)) as Uint8Array;
    expect(list.length).to.be.at.least(empty.length + 8 * 16);
  });

  it("lists thousands of serials in the CRL in order", async () => {
    const projection = await projectionOf([8n]);
    const indexes = Array.from({ length: 128 }, (_, i) => 2 * i + 1);
    for (const index of indexes) revoke(projection, index);
    const { entries } = decodeCrl(signX509((await listOf(projection)) as Uint8Array));
    const periods = entries.length / indexes.length / 8;
    const last = Math.floor((NOW + CLOCK_SKEW_SECONDS) / PERIOD_SECONDS);
    const serials = indexes.flatMap((index) =>
      Array.from({ length: 8 * periods }, (_, i) =>
        hex(certificateSerial({ meshId, index, period: last - periods + 1 + (i >> 3), k: i % 8 })),
      ),
    );
    expect(periods).to.be.at.least(2);
    expect(entries.map(({ serial }) => hex(serial))).to.deep.equal(serials);
  });

  it("omits from the CRL a fleet whose quota is too large for X.509", async () => {
    const projection = await projectionOf([8n, U16]);
    revoke(projection, 3);
    const list = await listOf(projection);
    revoke(projection, 256 + 3);
    expect(await listOf(projection)).to.deep.equal(list);
  });

  it("marks a device as removed in the delta CRL if it was held and released since the base", async () => {
    const projection = await projectionOf([8n]);
    const entry = toBeHex(0, 4) + toBeHex(1n << 3n, 32).slice(2);
    projection.bitmap.change(15, entry, (before, mask) => ({ ...before, held: before.held | mask }));
    projection.bitmap.change(18, entry, (before, mask) => ({ ...before, held: before.held & ~mask }));
    const delta = decodeCrl(signX509((await listOf(projection, FROST_KIND.deltaCrl, 20)) as Uint8Array));
    expect(delta.base, "before the hold").to.equal(14);
    const complete = decodeCrl(signX509((await listOf(projection, FROST_KIND.crl, 16)) as Uint8Array));
    expect(complete.entries.map(({ reason }) => reason)).to.include("certificateHold");
    const removed = delta.entries.filter(({ reason }) => reason === "removeFromCRL").map(({ serial }) => hex(serial));
    expect(removed).to.deep.equal(complete.entries.map(({ serial }) => hex(serial)));
  });
});

describe("certificate revocation lists after a move", () => {
  /** Applies a move that copies the batches below the index `end`, and revokes `revoked` at the new contracts. */
  function move(projection: Projection, end: bigint, revoked: readonly number[]): void {
    const [apply, fleets] = [applierTo(projection), [...projection.fleets.values()]];
    apply("anchor", "GenesisAccepted", { ...projection.genesis });
    for (const { fleetId, grantId, batches } of fleets) {
      for (const batch of batches.filter(({ base }) => base < end)) {
        if (batch.batch === 0n) apply("fleets", "FleetAdopted", { fleetId, grantId });
        apply("fleets", "BatchAppended", batch);
      }
    }
    for (const index of revoked) revoke(projection, index);
  }

  it("lists the devices of batches that a move did not copy, also from a snapshot and after further moves", async () => {
    const projection = await projectionOf([8n]);
    const append = (base: bigint): void => {
      const batch = { fleetId: 1n, batch: 1n, manifestRoot: toBeHex(base, 32), base, count: 2n };
      applierTo(projection)("fleets", "BatchAppended", batch);
    };
    append(256n);
    registerFleet(projection, { fleetId: 2, base: 512, count: 300, policy: { maximumLifetime: 7_200, quota: 2 } });
    // The last index is beyond its batch, and has no device.
    const revoked = [3, 256, 257, 512, 811, 812];
    for (const index of revoked) revoke(projection, index);
    const expected = await listOf(projection);

    move(projection, 256n, revoked);
    expect(await listOf(projection)).to.deep.equal(expected);
    // The new contracts give the number of the lost batch to another one.
    append(1_024n);
    for (let moves = 0; moves < 2; moves++) {
      move(projection, 2_048n, revoked);
      const restored = new Projection();
      restored.restore(projection.save());
      [restored.identity, restored.time] = [projection.identity, projection.time];
      for (const member of [projection, restored]) expect(await listOf(member)).to.deep.equal(expected);
      expect(issuanceLedger(restored, { number: 1, timestamp: NOW }).deviceAt(256)).to.equal(undefined);
    }
  });

  it("saves only the last contracts' fleets if every batch was copied, as earlier versions do", async () => {
    const projection = await projectionOf([8n, 4n]);
    move(projection, 512n, []);
    const fleets = [...projection.fleets];
    move(projection, 512n, []);
    expect([...projection.save().formerFleets]).to.deep.equal(fleets);
  });
});

describe("the second format of revocation lists", () => {
  it("switches to the second CRL format for good once the root announces it", async () => {
    const projection = await projectionOf([4n]);
    registerFleet(projection, { fleetId: 2, base: 256, count: 1, policy: { maximumLifetime: 365 * 86_400, quota: 4 } });
    for (const index of [0, 256]) revoke(projection, index);
    const dates = async () =>
      decodeCrl(signX509((await listOf(projection)) as Uint8Array)).entries.map((one) => one.revoked);
    const before = await dates();
    expect(new Set(before)).to.deep.equal(new Set([NOW]));

    const { certificate: root, sign } = await madeRoot(1, NOW);
    for (const secondListFormat of [true, false]) {
      const certificate = await createCrossCertificate({ ...root, root: root.encoded, facts, secondListFormat, sign });
      applierTo(projection)("anchor", "KeysCertified", { generation: 1n, certificate: hexlify(certificate) });
      const after = await dates();
      // This is the encoded thisUpdate.
      expect(new Set(after)).to.deep.equal(new Set([NOW - CLOCK_SKEW_SECONDS]));
      expect(after.length).to.be.above(before.length);
    }

    // A new committee takes over the serials of the current long period, but those of no later one.
    const { period } = currentPeriod(issuanceLedger(projection, { number: 1, timestamp: NOW }), 256);
    expect(isBegunLongPeriod(projection, { index: 256, period }, NOW)).to.equal(true);
    expect(isBegunLongPeriod(projection, { index: 256, period }, NOW - 50 * 86_400)).to.equal(false);
    expect(isBegunLongPeriod(projection, { index: 0, period }, NOW)).to.equal(false);
  });
});
