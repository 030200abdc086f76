import { expect } from "chai";

import { hpkeOpen } from "../../../src/base/runtime/hpke.js";
import { encodeJointSettings, isJoint, jointRoot, jointSettingsOf } from "../../../src/shards/core/joint/settings.js";
import { periodAt, periodTimes } from "../../../src/shards/core/joint/terms.js";
import { decodeHolders, encodeHolders } from "../../../src/shards/core/shard-map.js";
import { messageKeys } from "../../../src/shards/keys/deterministic-aead.js";
import { joinKeys } from "../../../src/shards/keys/envelope.js";
import { envelopeContext, withEnvelope } from "../../../src/shards/keys/joint-key.js";
import { jointTerms, ownerKey, sampleEntry } from "./samples.js";

describe("the formats of joint shards", () => {
  const { settings, validFrom, validUntil } = jointTerms;
  const seed = new Uint8Array(32).fill(9);

  it("tell settings from holders, and refuse settings that were replaced", () => {
    const encoded = encodeJointSettings(settings);
    expect([encoded, encodeHolders([{ tlsPin: seed, endpoint: "a.example:1" }])].map(isJoint)).to.eql([true, false]);
    expect(() => decodeHolders(encoded)).to.throw("holders");
    expect(jointSettingsOf(jointRoot(settings), encoded)).to.eql(settings);
    expect(() => jointSettingsOf(jointRoot({ ...settings, owner: seed }), encoded)).to.throw("root of their map");
  });

  it("cut a year into periods without a gap", () => {
    let time = validFrom;
    for (let period = 0; period <= periodAt(jointTerms, 7, Infinity); period++) {
      const { from, until } = periodTimes(jointTerms, 7, period);
      expect([from, periodAt(jointTerms, 7, from), periodAt(jointTerms, 7, until - 1)]).to.eql([time, period, period]);
      time = until;
    }
    expect(time).to.equal(validUntil);
  });

  it("spread the periods of a fleet over the day", () => {
    const starts = Array.from({ length: 2_400 }, (_, device) => periodTimes(jointTerms, device, 1).from);
    const hours = starts.map((start) => Math.floor(start / 3_600) % 24);
    for (const hour of new Set(hours)) expect(hours.filter((one) => one === hour).length).to.be.within(65, 135);
  });

  it("give the owner the keys for sealing, but not from an envelope that another device has copied", async () => {
    const entry = await withEnvelope(sampleEntry, seed, settings.owner);
    expect(await hpkeOpen(ownerKey, entry.envelope, envelopeContext(entry))).to.eql(joinKeys(messageKeys(seed)));
    expect(await hpkeOpen(ownerKey, entry.envelope, envelopeContext({ ...entry, device: 8 }))).to.equal(undefined);
  });

  it("repeat an ephemeral key only for the same entry", async () => {
    const ephemeral = async (until: number) =>
      (await withEnvelope({ ...sampleEntry, until }, seed, settings.owner)).envelope.subarray(0, 32);
    expect(await ephemeral(1))
      .to.eql(await ephemeral(1))
      .and.not.eql(await ephemeral(2));
  });
});
