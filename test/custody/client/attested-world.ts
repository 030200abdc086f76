/** Custodians on devices of a fleet with an appraisal policy, on a chain in this process. */
import { rm, writeFile } from "node:fs/promises";
import { join } from "node:path";

import { Wallet, getBytes, sha256 } from "ethers";
import { network } from "hardhat";

import { DeadlineTable } from "../../../src/attestation/core/attestation-deadlines.js";
import { blstBls } from "../../../src/base/runtime/blst.js";
import type { MeshFile } from "../../../src/base/runtime/mesh-file.js";
import {
  type AttestationRecord,
  attestationPayload,
  attestationToSign,
  encodeAttestationRecord,
} from "../../../src/ca/core/attestation-record.js";
import { encodeVoucher, voucherToSign } from "../../../src/ca/core/custodian-voucher.js";
import { withLedger } from "../../../src/committee/client/ledger.js";
import { connected } from "../../../src/custody/client/access.js";
import type { KeyAccess } from "../../../src/custody/client/custody-keys.js";
import { KeyFolder } from "../../../src/custody/client/key-folder.js";
import { custodianText } from "../../../src/custody/core/mandate.js";
import { recordTrust } from "../../../src/custody/client/machines.js";
import type { AttestationRequirement } from "../../../src/custody/core/attested.js";
import { removeScratchFolders, scratchFolder } from "../../base/runtime/scratch.js";
import { TEST_MESH } from "../../base/runtime/test-mesh-file.js";
import { ed25519Holder, p256Holder } from "../../ca/core/fixtures.js";
import { enforce, logDeadlines, withLog } from "../../contracts/attestation-log-fixture.js";
import { GROUP_SECRET, SCOPES, word } from "../../contracts/mesh.js";
import { revoke } from "../../contracts/move-fixture.js";
import { BATCH, POLICY } from "../../contracts/shard-map-fixture.js";
import { serve } from "../../ledger/support/serve.js";
import { type CustodianServer, excludedDevices, keysClient, startCustodians } from "./custodian-servers.js";

export const [APPRAISAL, NEXT_APPRAISAL] = ["0x821901", "0x821902"];
export const REQUIREMENT: AttestationRequirement = { fleet: 1, policy: getBytes(sha256(APPRAISAL)) };
/** A device of fleet 2, which has the same policy. */
export const OTHER_FLEETS_DEVICE = 512;
export const SERVERS = 6;
/** Custodian i runs on device `FIRST_DEVICE + i`. */
export const FIRST_DEVICE = 10;

export type AttestedWorld = Awaited<ReturnType<typeof attestedWorld>>;

/** Devices have keys of both types. */
const holderOf = (index: number) => (index % 2 === 0 ? p256Holder : ed25519Holder)(`device ${index}`);

export async function attestedWorld() {
  const { mesh, log } = await withLog(await network.create());
  const { provider, networkHelpers } = mesh.on;
  await mesh.fleets.connect(mesh.registrar).registerFleet(1, SCOPES, POLICY, word(8), OTHER_FLEETS_DEVICE, 10);
  for (const fleet of [1, 2]) await log.connect(mesh.registrar).changePolicy(fleet, APPRAISAL);
  let refusesCalls = false;
  const served = await serve({
    request: (call) =>
      refusesCalls && JSON.stringify(call.params ?? []).includes(log.interface.getFunction("isHeld").selector)
        ? Promise.reject(new Error("header not found"))
        : provider.request(call),
  });
  const file: MeshFile = {
    ...TEST_MESH,
    meshId: getBytes(mesh.meshId),
    anchor: await mesh.anchor.getAddress(),
    deployedBlock: 0,
    rpc: [served.url],
    attestationLog: await log.getAddress(),
  };
  const trust = await withLedger(file, recordTrust);
  const start = await networkHelpers.takeSnapshot();

  const path = await scratchFolder();
  const clients = [await keysClient(join(path, "owner")), await keysClient(join(path, "heir"))] as const;
  /** Gives a client the mesh, without a directory of keys, whose updates would need a committee. */
  const withMesh = (
    { folder, custodians }: KeyAccess,
    changes: Partial<MeshFile> = {},
    at = folder.path,
  ): KeyAccess => {
    const ledger = { mesh: { ...file, ...changes, keyDirectory: "" }, privateKey: Wallet.createRandom().privateKey };
    return connected({ folder: new KeyFolder(at, folder.identity, ledger, folder.settings), custodians });
  };
  /** Clients check beacons by the real time, so a delay passes by setting the custodians' clocks back at its start. */
  const clock = { behind: 0, now: () => Date.now() - clock.behind };
  const servers = await startCustodians(path, SERVERS, [clients[0].pin, clients[1].pin], clock);
  const server = (i: number): CustodianServer => servers[i] as CustodianServer;

  function record(index: number, changes: Partial<AttestationRecord> = {}, secret = GROUP_SECRET): Uint8Array {
    const now = Math.floor(Date.now() / 1_000);
    const payload = attestationPayload({
      generation: 1,
      index,
      key: holderOf(index).key,
      kind: 1,
      reason: 0,
      detail: "",
      issued: now - 7_200,
      expires: now + 7_200,
      measurements: new Uint8Array(32),
      nonce: new Uint8Array(32),
      policy: REQUIREMENT.policy,
      ...changes,
    });
    return encodeAttestationRecord(payload, blstBls.sign(secret, attestationToSign(trust.externalAad, payload)));
  }
  /** Returns the voucher of a device for custodian i. */
  const voucher = (i: number, index = FIRST_DEVICE + i, shown = record(index), signer = index): Uint8Array =>
    encodeVoucher({ record: shown, signature: holderOf(signer).sign(voucherToSign(server(i).identity.pin, shown)) });
  const show = (i: number, content: Uint8Array | undefined): Promise<void> =>
    content === undefined ? rm(server(i).voucherFile) : writeFile(server(i).voucherFile, content);
  const target = (i: number, device?: number) => {
    const { identity, endpoint } = server(i);
    return { pin: identity.pin, endpoint, ...(device !== undefined && { device }) };
  };
  let held: number[] = [];

  return {
    owner: withMesh(clients[0]),
    heir: withMesh(clients[1]),
    withoutMesh: clients[0],
    withMesh,
    trust,
    clock,
    server,
    record,
    voucher,
    show,
    target,
    named: (i: number, device?: number): string => custodianText(target(i, device)),
    /** Has the node refuse the calls for holds, until the result is called. */
    refuseCalls(): () => void {
      refusesCalls = true;
      return () => (refusesCalls = false);
    },
    setPolicy: (policy: string) => log.connect(mesh.registrar).changePolicy(1, policy),
    /** Holds the device of custodian i for its attestation, on the ledger and at the custodians. */
    async hold(i: number): Promise<void> {
      held.push(FIRST_DEVICE + i);
      const now = await networkHelpers.time.latest();
      const beats = held.map((index) => ({ index, fleetId: 1, term: 1, issued: now, deadline: now }));
      const table = new DeadlineTable().after(beats);
      await logDeadlines(mesh, log, table);
      await enforce(mesh, log, table);
      excludedDevices.set(FIRST_DEVICE + i, "unattested");
    },
    suspend: (i: number) => mesh.revocations.connect(mesh.registrar).hold(BATCH, [0], [1n << BigInt(FIRST_DEVICE + i)]),
    revoke: (i: number) => revoke(mesh, [0], [1n << BigInt(FIRST_DEVICE + i)]),
    /** Returns to a ledger without holds, on which every custodian is vouched for. */
    async reset(): Promise<void> {
      await start.restore();
      held = [];
      excludedDevices.clear();
      for (const i of servers.keys()) await show(i, voucher(i));
    },
    async close(): Promise<void> {
      excludedDevices.clear();
      for (const one of clients) one.close();
      for (const one of servers) await one.stop();
      await served.close();
      await removeScratchFolders();
    },
  };
}
