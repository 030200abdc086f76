/** The reason for a hold, from the members' header and the device's last record. */
import { writeFile } from "node:fs/promises";
import { join } from "node:path";

import { expect } from "chai";

import { type RunningServer, startServer } from "../../../src/base/net/server.js";
import { tlsIdentity } from "../../../src/base/net/tls-identity.js";
import { silentLogger } from "../../../src/base/runtime/log.js";
import { KEY_TYPE } from "../../../src/base/statements/cose.js";
import { generateDeviceKey, softwareIdentity } from "../../../src/ca/client/provisioning/identity.js";
import {
  ATTESTATION_REASON,
  attestationPayload,
  encodeAttestationRecord,
} from "../../../src/ca/core/attestation-record.js";
import { type Listing, listingHeaders } from "../../../src/ca/core/listing-news.js";
import { CA_PATH } from "../../../src/ca/core/paths.js";
import { listingReason } from "../../../src/commands/device/listing-reason.js";
import { removeScratchFolders, scratchFolder } from "../../base/runtime/scratch.js";

const VERDICTS = {
  failed: { reason: ATTESTATION_REASON.measurement, detail: "pcr4" },
  unendorsed: { reason: ATTESTATION_REASON.missing, detail: "endorsementAuthority" },
  expired: { reason: ATTESTATION_REASON.accepted, detail: "" },
  passed: { reason: ATTESTATION_REASON.accepted, detail: "" },
} as const;

describe("the reason why a device is listed", () => {
  const privateKey = generateDeviceKey(KEY_TYPE.p256);
  let server: RunningServer;
  /** A member that sends no header. */
  let older: RunningServer;
  let ledger: readonly Listing[];
  const bitmap = {
    isRevoked: () => ledger.includes("revoked"),
    isBarred: () => ledger.includes("revoked") || ledger.includes("registrar"),
    isUnattested: () => ledger.includes("attestation"),
  };

  before(async () => {
    const identity = await tlsIdentity(privateKey.export({ format: "der", type: "pkcs8" }));
    const handle = () => ({ body: new Uint8Array(1), headers: listingHeaders(bitmap, 257) });
    const routes = [{ method: "GET", path: `${CA_PATH.drlProof}/:index`, handle }] as const;
    server = await startServer({ port: 0, identity, routes, log: silentLogger });
    const plain = { ...routes[0], handle: () => ({ body: new Uint8Array(1) }) };
    older = await startServer({ port: 0, identity, routes: [plain], log: silentLogger });
  });
  after(async () => {
    await Promise.all([server.close(0), older.close(0)]);
    await removeScratchFolders();
  });

  /** @param listings none for members that give no reason */
  async function reasonOf(listings: readonly Listing[], last?: keyof typeof VERDICTS, fleetPolicy = "00") {
    ledger = listings;
    const [path, hash] = [await scratchFolder(), new Uint8Array(32)];
    const issued = Math.floor(Date.now() / 1_000) - (last === "expired" ? 7_200 : 0);
    const verdict = VERDICTS[last ?? "passed"];
    const subject = { generation: 1, index: 257, key: softwareIdentity(privateKey).key, kind: 1 };
    const payload = attestationPayload({
      ...subject,
      ...verdict,
      measurements: hash,
      policy: hash,
      nonce: hash,
      issued,
      expires: issued + 3_600,
    });
    if (last) await writeFile(join(path, "attestation.cbor"), encodeAttestationRecord(payload, new Uint8Array(96)));
    await writeFile(join(path, "boot.json"), JSON.stringify({ policy: fleetPolicy.repeat(32) }));
    return listingReason(path, 257, [`127.0.0.1:${server.port}`]);
  }

  it("distinguishes a failed attestation from a missed deadline and from a release that is under way", async () => {
    expect((await reasonOf(["attestation"], "failed")).reason).to.contain("the measurement pcr4");
    for (const last of ["expired", undefined] as const) {
      const { cause, remedy } = await reasonOf(["attestation"], last);
      expect([cause, remedy.includes("device renew --watch")]).to.deep.equal(["deadline-missed", true]);
    }
    expect((await reasonOf(["attestation"], "passed")).cause).to.equal("awaits-release");
  });

  it("advises options instead of other software after evidence without an endorsement", async () => {
    expect((await reasonOf(["attestation"], "unendorsed")).remedy).to.contain("options for evidence");
  });

  it("names a revocation or a registrar's hold first, since no attestation ends them", async () => {
    expect((await reasonOf(["revoked", "attestation"], "failed")).cause).to.equal("revoked");
    expect((await reasonOf(["registrar", "attestation"], "expired")).remedy).to.contain("revoke --release");
  });

  it("blames no hold on a failure under a policy of the device's own choice", async () => {
    expect((await reasonOf(["attestation"], "failed", "11")).cause).to.equal("deadline-missed");
  });

  it("believes a revocation only if more than f members report it", async () => {
    ledger = ["revoked"];
    const [path, saying, silent] = [await scratchFolder(), `127.0.0.1:${server.port}`, `127.0.0.1:${older.port}`];
    expect((await listingReason(path, 257, [saying, silent, silent, silent])).cause).to.equal("unknown");
    expect((await listingReason(path, 257, [saying, saying, silent, silent])).cause).to.equal("revoked");
  });

  it("judges by the device's record alone if members give no reason", async () => {
    const causes = [];
    for (const last of ["failed", "expired", "passed", undefined] as const)
      causes.push((await reasonOf([], last)).cause);
    expect(causes).to.deep.equal(["attestation-failed", "deadline-missed", "unknown", "unknown"]);
  });
});
