/** A registrar on a ledger in this process. Stubs of the validators sign revocations, settings and tightenings, and accept all uploads. */
import { join } from "node:path";
import { mock } from "node:test";

import { getBytes } from "ethers";
import { network } from "hardhat";

import { encodeCbor } from "../../../src/base/encoding/cbor.js";
import type { ClientRequest } from "../../../src/base/net/client.js";
import { writeAccountKeystore } from "../../../src/base/runtime/account-keystore.js";
import { blstBls } from "../../../src/base/runtime/blst.js";
import { LIGHT_KDF } from "../../../src/base/runtime/sealed-file.js";
import { refused } from "../../../src/base/statements/errors.js";
import { quorumOf } from "../../../src/base/statements/quorum.js";
import type { Validators } from "../../../src/ca/client/swarm-signature.js";
import { decodeRevokeRequest } from "../../../src/ca/core/messages.js";
import { CA_PATH } from "../../../src/ca/core/paths.js";
import { revocationDigest, revocationEntries } from "../../../src/ca/core/revocation.js";
import { decodeTightening, decodeTighteningRequest, tighteningDigest } from "../../../src/ca/core/tightening.js";
import { encodePartialAnswer } from "../../../src/committee/core/api.js";
import { FleetRecord } from "../../../src/fleet/fleet-record.js";
import { createRegistrarFolder } from "../../../src/fleet/registrar-folder.js";
import { Connections } from "../../../src/registrar/connections.js";
import { openRegistrar } from "../../../src/registrar/session.js";
import { removeScratchFolders, scratchFolder } from "../../base/runtime/scratch.js";
import { TEST_MESH } from "../../base/runtime/test-mesh-file.js";
import { PASSPHRASE } from "../../cli/command-line.js";
import { REGISTRAR } from "../../committee/client/mesh-ledger.js";
import { GROUP_SECRET } from "../../contracts/mesh.js";
import { revoke } from "../../contracts/move-fixture.js";
import { withFleet } from "../../contracts/shard-map-fixture.js";
import { serve } from "../../ledger/support/serve.js";
import { ProfileMembers } from "../profiles/members.js";

/** @param options `keepsFirstFleet`: devices 0 to 2 stay valid. The folder lacks their fleet, which stops every founding */
export async function openWorld(parameters?: Parameters<typeof withFleet>[2], { keepsFirstFleet = false } = {}) {
  const mesh = await withFleet(await network.create(), 3n, parameters);
  if (!keepsFirstFleet) await revoke(mesh, [0], [0b111n]);
  const served = await serve({
    async request(call) {
      const result = await mesh.on.provider.request(call);
      // Makes the transaction's block final.
      if (call.method === "eth_sendRawTransaction")
        for (let i = 0; i < 4; i++) await mesh.on.provider.request({ method: "evm_mine" });
      return result;
    },
  });
  const place = { chainId: mesh.chainId, meshId: getBytes(mesh.meshId), anchor: await mesh.anchor.getAddress() };
  const file = { ...TEST_MESH, ...place, deployedBlock: 0, rpc: [served.url], ownNode: true };
  const path = join(await scratchFolder(), "registrar");
  await (await createRegistrarFolder(path, PASSPHRASE, file, LIGHT_KDF)).close();
  await writeAccountKeystore(join(path, "account.json"), PASSPHRASE, REGISTRAR, LIGHT_KDF);
  const session = await openRegistrar(path, PASSPHRASE);
  const domain = await session.connected(async ({ ledger }) => ledger.separator("revocations"));
  /** The devices that have a certificate, and those whose revocation the committee refuses. */
  const [enrolled, unsigned] = [new Set<number>(), new Set<number>()];

  const fleetsDomain = await session.connected(async ({ ledger }) => ledger.separator("fleets"));
  const profiles = new ProfileMembers(fleetsDomain);
  /** The fleets whose record the members have, and whether they refuse further ones. */
  const tightening = { fleets: new Set<number>(), isRefused: false };
  const refusal = () => refused("stub", "the stub refuses this request", "Try again in a minute.");
  const signed = (seat: number, digest: Uint8Array) => ({
    body: encodePartialAnswer({ seat, partial: blstBls.sign(GROUP_SECRET, digest), evidence: new Uint8Array(64) }),
  });

  async function request(seat: number, { path: route, body }: ClientRequest) {
    const ofProfile = profiles.answer(seat, route, body as Uint8Array);
    if (ofProfile !== undefined) return { body: ofProfile };
    if (route === CA_PATH.tighten)
      return signed(seat, tighteningDigest(fleetsDomain, decodeTighteningRequest(body as Uint8Array)));
    if (route === CA_PATH.tightenedFleets) {
      if (tightening.isRefused) throw refusal();
      tightening.fleets.add(decodeTightening(body as Uint8Array).fleetId);
    } else if (route.startsWith(CA_PATH.tightenedFleets))
      return { body: encodeCbor(tightening.fleets.has(Number(route.split("/").at(-1)))) };
    if (route !== CA_PATH.revoke) return { body: encodeCbor(null) };
    const asked = decodeRevokeRequest(body as Uint8Array);
    if (asked.by !== "registrar" || asked.indexes.some((one) => unsigned.has(one))) throw refusal();
    return signed(seat, revocationDigest(domain, revocationEntries(asked.indexes), asked.reason, asked.expiry));
  }
  const blsKey = blstBls.publicKey(GROUP_SECRET);
  const seats = await session.connected(({ ledger }) => ledger.contracts.groupKeys.committee());
  const validators = {
    trust: { generation: 1, keys: { bls: blsKey } },
    quorum: quorumOf(seats.length),
    members: [...seats].map((account, i) => ({ account: getBytes(account), seat: i + 1, endpoint: "stub", blsKey })),
    client: ({ seat }: { seat: number }) => ({ request: (call: ClientRequest) => request(seat, call) }),
  } as unknown as Validators;
  const { use } = Connections.prototype;
  Connections.prototype.use = function (work) {
    return use.call(this, ({ ledger }) => work({ ledger, validators: async () => validators })) as never;
  };
  const record = mock.method(FleetRecord.prototype, "certificatesOf", async (index: number) => ({
    items: enrolled.has(index) ? [{ index }] : [],
  }));

  async function close(): Promise<void> {
    Connections.prototype.use = use;
    record.mock.restore();
    await session.close();
    await served.close();
    await removeScratchFolders();
  }
  return { mesh, session, enrolled, unsigned, profiles, tightening, close };
}
