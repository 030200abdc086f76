/** A device whose key is in a token as the user of a custody key. A software key stands in for the token. */
import { readFile, readdir, writeFile } from "node:fs/promises";
import { join } from "node:path";

import { expect } from "chai";

import { signWithTlsKey } from "../../../src/base/net/tls-identity.js";
import { nativeSignatures } from "../../../src/base/runtime/device-signatures.js";
import { LIGHT_KDF } from "../../../src/base/runtime/sealed-file.js";
import { KEY_TYPE } from "../../../src/base/statements/cose.js";
import { SwarmkeepError } from "../../../src/base/statements/errors.js";
import { generateDeviceKey, softwareIdentity } from "../../../src/ca/client/provisioning/identity.js";
import { writeKeystore } from "../../../src/ca/client/provisioning/keystore.js";
import type { ClientSettings } from "../../../src/custody/client/client-settings.js";
import { CustodianClient } from "../../../src/custody/client/custodian-client.js";
import { createKey } from "../../../src/custody/client/custody-keys.js";
import { identifyAs } from "../../../src/custody/client/identify.js";
import { isSameClient } from "../../../src/custody/core/caller.js";
import {
  type DeviceGrant,
  decodeDeviceGrant,
  deviceGrantToSign,
  encodeDeviceGrant,
} from "../../../src/ca/core/device-grant.js";
import type { KeyRecord } from "../../../src/custody/core/record.js";
import { deviceUser } from "../../../src/custody/core/users.js";
import { grantingUser, identifier, identifyWithoutLedger } from "../../../src/custody/node/callers.js";
import { runOnce } from "../../../src/device/run-once.js";
import { createDeviceStore } from "../../../src/device/store.js";
import { keepCustodyGrant } from "../../../src/device/tls/custody-grant.js";
import type { TlsFolderOptions } from "../../../src/device/tls/tls-folder.js";
import { Projection } from "../../../src/ledger/projection.js";
import { scratchFolder } from "../../base/runtime/scratch.js";
import { PASSPHRASE, type TestDevice, openTestDevice } from "../../device/device-fixture.js";
import { TestMesh } from "../../device/mesh-fixture.js";
import { RealClock } from "../../device/tls-mesh.js";
import { codeOfCall } from "../../errors.js";
import { context } from "../../est/node/est-world.js";
import { ledgerEvent } from "../../ledger/support/events.js";
import { MESSAGE, type World, openWorld } from "../node/custody-world.js";
import { codeOf } from "./custodian-servers.js";

const INDEX = 257;
const DAY = 86_400;

describe("a device whose key is in a token", () => {
  const privateKey = generateDeviceKey(KEY_TYPE.p256);
  const inToken = softwareIdentity(privateKey);
  const ledger = { projection: new Projection(), finalised: { number: 9, timestamp: 0 } };
  const opened: CustodianClient[] = [];
  let world: World;
  let device: TestDevice;
  let record: KeyRecord;
  let folder: string;
  let client: Uint8Array;

  const run = (more: Partial<TlsFolderOptions> = {}): Promise<void> =>
    runOnce(
      { ...device, folder, crl: false, intervalSeconds: 30, custodyClient: client, ...more },
      new AbortController().signal,
    );
  const stored = async () => decodeDeviceGrant(Uint8Array.from(await readFile(join(folder, "custody.grant"))));

  function open(
    settings: ClientSettings = {},
    connect?: ConstructorParameters<typeof CustodianClient>[2],
  ): CustodianClient {
    opened.push(new CustodianClient(world.other.folder.identity, undefined, connect, { device: folder, ...settings }));
    return opened.at(-1) as CustodianClient;
  }

  before(async () => {
    const mesh = await TestMesh.create(4, new RealClock());
    const path = await scratchFolder();
    const token = { place: { module: "/none.so", token: "lamp", key: "swarmkeep-device" }, key: inToken.key };
    const store = await createDeviceStore(path, mesh.provision({ kind: "key", privateKey }), (data) =>
      writeKeystore(data, PASSPHRASE, { cost: LIGHT_KDF, secret: undefined, token }),
    );
    await store.close();
    device = await openTestDevice(mesh, path);
    Object.assign(device.keystore.tokenKey as object, { sign: (message: Uint8Array) => inToken.sign(message) });
    await device.agent.adoptBundle(mesh.bundle);
    await device.agent.enrol();

    world = await openWorld(3);
    world.clock.set(Date.now());
    client = world.other.folder.identity.pin;
    Object.assign(ledger, { committee: { generation: 1, keys: mesh.trust.keys } });
    for (const one of world.servers) {
      one.calling = {
        context,
        ledger: ledger as never,
        signatures: nativeSignatures,
        nowSeconds: () => device.agent.now(),
      };
      await one.stop();
      await one.start();
    }
    const key = world.key();
    const users = [...key.policy.users, deviceUser(INDEX)];
    record = await createKey(world.owner, "key", { ...key, policy: { ...key.policy, users } });
  });
  beforeEach(async () => {
    folder = await scratchFolder();
    ledger.projection = new Projection();
    world.clock.set(Date.now());
  });
  after(async () => {
    for (const one of opened) one.close();
    await device.agent.close();
    await world.close();
  });

  it("uses a custody key through the client that its agent names, until it is held", async () => {
    await run({ custodyClient: undefined });
    expect(codeOfCall(open)).to.equal("device-files");
    await run();
    expect(await readdir(folder)).not.to.include("tls.key");
    expect(await identifyAs(world.other.folder, { device: folder })).to.deep.equal(deviceUser(INDEX));
    expect(await codeOf(identifyAs(world.owner.folder, { device: folder }))).to.equal("device-files");
    const clients = [open(), open({ coordinator: "custodian" })];
    for (const one of clients) await one.sign(record, MESSAGE);
    const entries = `0x00000001${"2".padStart(64, "0")}`;
    ledger.projection.apply(ledgerEvent("revocations", "Held", { entries }, { blockNumber: 2 }));
    for (const one of clients) expect(await codeOf(one.sign(record, MESSAGE))).to.equal("revoked");
  });

  it("renews a grant that is old, early, damaged or for another certificate, and a running client follows", async () => {
    await run();
    const running = open();
    const chain = await readFile(join(folder, "tls.crt"), "utf8");
    for (const days of [-8, 2]) {
      await keepCustodyGrant({ ...device, folder, client, chain, nowSeconds: device.agent.now() + days * DAY });
      expect(await codeOf(running.sign(record, MESSAGE))).to.equal("custody-grant");
      await run();
      await running.sign(record, MESSAGE);
    }
    await writeFile(join(folder, "custody.grant"), "damaged");
    await run();
    const before = await stored();
    await run();
    expect(await stored()).to.deep.equal(before);
    await device.agent.renew();
    await run();
    expect((await stored()).certificate).not.to.deep.equal(before.certificate);
  });

  it("gives nothing to a thief of its grant, and no second vote to its client", async () => {
    await run();
    const [grant, now] = [await stored(), device.agent.now()];
    const { identity } = world.owner.folder;
    const callerOf = (one: DeviceGrant, user = client, identify = identifier(world.server(0).calling)) =>
      grantingUser(encodeDeviceGrant(one), { user }, now, identify);
    expect(isSameClient(callerOf(grant), { user: client })).to.equal(true);
    expect(
      codeOfCall(() => callerOf(grant, identity.pin)),
      "another client",
    ).to.equal("custody-grant");
    expect(
      codeOfCall(() => callerOf({ ...grant, until: grant.until + 1 })),
      "prolonged",
    ).to.equal("custody-grant");
    expect(codeOfCall(() => callerOf(grant, client, identifyWithoutLedger))).to.equal("ledger-away");
    const ofClient = { until: grant.until, certificate: identity.certificate };
    const signature = signWithTlsKey(identity, deviceGrantToSign(client, ofClient));
    expect(
      codeOfCall(() => callerOf({ ...ofClient, signature })),
      "no device",
    ).to.equal("custody-grant");
  });

  it("writes its TLS files with a warning if the token refuses to sign the grant", async () => {
    const refusal = new SwarmkeepError("wrong PIN", { kind: "usage", code: "wrong-pin", advice: "Correct it." });
    const warnings: unknown[] = [];
    await run({
      keystore: { ...device.keystore, find: () => Promise.reject(refusal) },
      onWarning: (one) => warnings.push(one),
    });
    expect(warnings).to.include(refusal);
    expect(await readdir(folder)).to.include("tls.crt");
  });
});
