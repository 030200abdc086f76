/** The file with which a device vouches for its custodian. */
import { readFile } from "node:fs/promises";
import { join } from "node:path";

import { expect } from "chai";

import { blstBls } from "../../../src/base/runtime/blst.js";
import { nativeSignatures } from "../../../src/base/runtime/device-signatures.js";
import { SwarmkeepError } from "../../../src/base/runtime/errors.js";
import { COSE_ALG } from "../../../src/base/statements/cose.js";
import {
  type AttestationReason,
  attestationPayload,
  attestationToSign,
  encodeAttestationRecord,
} from "../../../src/ca/core/attestation-record.js";
import { verifyShown } from "../../../src/custody/core/attested.js";
import { MAXIMUM_ATTESTATION_BYTES } from "../../../src/custody/core/beacon.js";
import { voucherWriter } from "../../../src/device/attestation/voucher-file.js";
import { removeScratchFolders, scratchFolder } from "../../base/runtime/scratch.js";
import { NOW, externalAad, groupSign, p256Holder, trust } from "../../ca/core/fixtures.js";

const PIN = new Uint8Array(32).fill(7);
const holder = p256Holder();

/** Returns a record whose fields have their largest sizes. */
function recordWith(reason: AttestationReason, issued = NOW): Uint8Array {
  const digest = new Uint8Array(32);
  const payload = attestationPayload({
    generation: trust.generation,
    index: 2 ** 40,
    key: holder.key,
    kind: 255,
    reason,
    detail: "x".repeat(128),
    issued,
    expires: 2 ** 40,
    measurements: digest,
    policy: digest,
    nonce: digest,
  });
  return encodeAttestationRecord(payload, groupSign(COSE_ALG.bls, attestationToSign(externalAad, payload)));
}

describe("the voucher of a device for its custodian", () => {
  after(removeScratchFolders);

  async function device() {
    const folder = join(await scratchFolder(), "tls");
    const state = { record: undefined as Uint8Array | undefined, isTpmAway: false, events: [] as string[] };
    const away = new SwarmkeepError("the TPM does not answer", { kind: "environment", code: "no-tpm", advice: "" });
    const vouch = voucherWriter({
      folder,
      custodian: PIN,
      keystore: {
        find: async () =>
          state.isTpmAway ? Promise.reject(away) : { key: holder.key, sign: async (message) => holder.sign(message) },
      },
      record: async () => state.record,
      onWritten: (file) => state.events.push(file),
      onWarning: ({ code }) => state.events.push(code),
    });
    const content = async () => Uint8Array.from(await readFile(join(folder, "custodian.voucher")));
    const checks = { trust, bls: blstBls, signatures: nativeSignatures, nowSeconds: NOW + 10 };
    return { state, vouch, content, seenFor: async (pin = PIN) => verifyShown(await content(), pin, checks).state };
  }

  it("vouches for one pin with a voucher that fits a trust beacon, and writes it once for each record", async () => {
    const { state, vouch, content, seenFor } = await device();
    state.record = recordWith(0);
    await Promise.all([vouch(), vouch()]);
    expect([await seenFor(), await seenFor(new Uint8Array(32))]).to.deep.equal(["vouched", "unvouched"]);
    expect((await content()).length).to.be.at.most(MAXIMUM_ATTESTATION_BYTES);
    state.record = recordWith(0, NOW + 1);
    await vouch();
    expect(state.events).to.deep.equal(["custodian.voucher", "custodian.voucher"]);
  });

  it("withdraws the voucher when the machine fails its attestation, even without its TPM", async () => {
    const { state, vouch, seenFor } = await device();
    state.record = recordWith(0);
    await vouch();
    Object.assign(state, { record: recordWith(4), isTpmAway: true });
    await vouch();
    expect(await seenFor()).to.equal("failed");
  });

  it("warns once while a device has no record or cannot sign a voucher, and vouches later", async () => {
    const { state, vouch } = await device();
    await vouch();
    await vouch();
    Object.assign(state, { record: recordWith(0), isTpmAway: true });
    await vouch();
    state.isTpmAway = false;
    await vouch();
    expect(state.events).to.deep.equal(["nothing-to-vouch", "no-tpm", "custodian.voucher"]);
  });
});
