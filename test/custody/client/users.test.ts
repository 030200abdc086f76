/** Devices and accounts as users of a key. */
import { generateKeyPairSync } from "node:crypto";
import { mkdir, utimes, writeFile } from "node:fs/promises";
import { join } from "node:path";

import { expect } from "chai";
import { Wallet, getBytes } from "ethers";

import { DerReader } from "../../../src/base/encoding/der.js";
import { pem } from "../../../src/base/encoding/pem.js";
import { readSubjectPublicKeyInfo } from "../../../src/base/encoding/public-key-info.js";
import { meshAuthority } from "../../../src/ca/core/x509/x509-authority.js";
import { deviceCertificateToSign } from "../../../src/ca/core/x509/x509-leaf.js";
import { encodeEnvelope } from "../../../src/custody/core/delegated-request.js";
import { encodeApproveRequest } from "../../../src/custody/core/operation-approval.js";
import { CUSTODY_PATH } from "../../../src/custody/core/paths.js";
import { encodePlan } from "../../../src/custody/core/plan.js";
import { type KeyRecord, recordDigest } from "../../../src/custody/core/record.js";
import { encodeChangeRequest } from "../../../src/custody/core/requests.js";
import { custodyRoutes } from "../../../src/custody/node/custody-routes.js";
import {
  GRANT_SECONDS,
  accountUser,
  describeUser,
  deviceUser,
  encodeGrant,
  grantText,
  parseUser,
} from "../../../src/custody/core/users.js";
import { Projection } from "../../../src/ledger/projection.js";
import { auditKey } from "../../../src/custody/client/audit.js";
import type { AccountGrant, ClientSettings } from "../../../src/custody/client/client-settings.js";
import { CustodianClient } from "../../../src/custody/client/custodian-client.js";
import { deleteKey } from "../../../src/custody/client/changes.js";
import { createKey } from "../../../src/custody/client/custody-keys.js";
import { nativeSignatures } from "../../../src/base/runtime/device-signatures.js";
import { NOW, certificateFields, meshId, signX509, trust } from "../../ca/core/fixtures.js";
import { codeOfCall } from "../../errors.js";
import { ledgerEvent } from "../../ledger/support/events.js";
import { removeScratchFolders, scratchFolder } from "../../base/runtime/scratch.js";
import { context } from "../../est/node/est-world.js";
import { deleteApproved } from "./approving.js";
import { type CustodianServer, codeOf, keysClient, newKey, startCustodians } from "./custodian-servers.js";

const MESSAGE = new TextEncoder().encode("a message");
const [DEVICE, REVOKED] = [7, 1];
const WORKED = "it worked";

describe("users of a key in custody", () => {
  const wallet = Wallet.createRandom();
  let path: string;
  let owner: Awaited<ReturnType<typeof keysClient>>;
  let other: typeof owner;
  let servers: CustodianServer[] = [];
  let record: KeyRecord;
  const projection = new Projection();
  const opened: CustodianClient[] = [];

  function clientAs(settings: ClientSettings, { folder } = other): CustodianClient {
    opened.push(new CustodianClient(folder.identity, undefined, undefined, settings));
    return opened.at(-1) as CustodianClient;
  }

  /** By a client that coordinates itself, and by one that does not: the same for both. */
  async function signsAs(settings: ClientSettings, client = other): Promise<unknown> {
    const direct = await codeOf(clientAs(settings, client).sign(record, MESSAGE));
    const ordered = await codeOf(clientAs({ ...settings, coordinator: "custodian" }, client).sign(record, MESSAGE));
    expect(ordered).to.equal(direct);
    return direct;
  }

  /** Writes the files of `device run` with a new key. */
  async function deviceFolder(index: number, changes: object = {}, isEd25519 = true): Promise<string> {
    const { publicKey, privateKey } = isEd25519
      ? generateKeyPairSync("ed25519")
      : generateKeyPairSync("ec", { namedCurve: "P-256" });
    const key = readSubjectPublicKeyInfo(new DerReader(publicKey.export({ format: "der", type: "spki" }), "key"));
    const authority = meshAuthority({ meshId, keys: trust.keys, crlUrl: undefined });
    const certificate = signX509(deviceCertificateToSign(certificateFields({ index, key, ...changes }), [], authority));
    const folder = join(path, `device-${index}`);
    await mkdir(folder, { recursive: true });
    await writeFile(join(folder, "tls.key"), privateKey.export({ format: "pem", type: "pkcs8" }));
    await writeFile(join(folder, "tls.crt"), pem("CERTIFICATE", certificate));
    return folder;
  }

  function grant(seconds: number, signer = wallet): AccountGrant {
    const until = Math.floor(Date.now() / 1_000) + seconds;
    return {
      address: signer.address,
      until,
      signature: signer.signMessageSync(grantText(other.folder.identity.pin, until)),
    };
  }

  before(async () => {
    path = await scratchFolder();
    owner = await keysClient(join(path, "owner"));
    other = await keysClient(join(path, "other"));
    servers = await startCustodians(path, 3, [owner.pin]);
    const ledger = {
      projection,
      finalised: { number: 9, timestamp: NOW },
      committee: { generation: 1, keys: trust.keys },
    };
    for (const one of servers) {
      one.calling = { context, ledger: ledger as never, signatures: nativeSignatures, nowSeconds: () => NOW };
      await one.stop();
      await one.start();
    }
    const { pin } = owner.folder.identity;
    const users = [pin, deviceUser(DEVICE), deviceUser(REVOKED), accountUser(getBytes(wallet.address))];
    record = await createKey(owner, "deploy", newKey(servers, 2, pin, { users }));
  });
  after(async () => {
    for (const one of [owner, other, ...opened]) one?.close();
    for (const one of servers) await one.stop();
    await removeScratchFolders();
  });

  it("are written as pins, devices and accounts", () => {
    const texts = [`0x${owner.pin}`, "device:0", "device:4294967295", `account:${wallet.address.toLowerCase()}`];
    expect(texts.map(parseUser).map(describeUser)).to.deep.equal(texts);
    for (const text of ["", "device:", "device:-1", "device:4294967296", "account:0x12", wallet.address]) {
      expect(
        codeOfCall(() => parseUser(text)),
        text,
      ).to.equal("bad-user");
    }
  });

  it("are devices with a valid certificate of the swarm, whichever key it has, until they are revoked", async () => {
    for (const isEd25519 of [true, false]) {
      expect(await signsAs({ device: await deviceFolder(DEVICE, {}, isEd25519) })).to.equal(WORKED);
    }
    expect((await auditKey(owner, record)).events.at(-1)?.user).to.deep.equal(deviceUser(DEVICE));
    expect(await signsAs({ device: await deviceFolder(DEVICE + 1) })).to.equal("custody-user");

    const expired = { notBefore: NOW - 7_200, expires: NOW - 3_600 };
    const running = clientAs({ device: await deviceFolder(DEVICE, expired) });
    expect(await codeOf(running.sign(record, MESSAGE))).to.equal("expired");
    await utimes(join(await deviceFolder(DEVICE), "tls.crt"), 1, 1);
    expect(await codeOf(running.sign(record, MESSAGE)), "after the renewal").to.equal(WORKED);

    const device = await deviceFolder(REVOKED);
    expect(await signsAs({ device })).to.equal(WORKED);
    const entries = `0x${"00".repeat(4)}${(1 << REVOKED).toString(16).padStart(64, "0")}`;
    projection.apply(ledgerEvent("revocations", "Held", { entries }, { blockNumber: 2 }));
    expect(await signsAs({ device })).to.equal("revoked");
    expect(codeOfCall(() => clientAs({ device: path }))).to.equal("device-files");
  });

  it("are accounts, through the one client for which they have signed a grant, until it ends", async () => {
    expect(await signsAs({})).to.equal("custody-user");
    expect(await signsAs({ account: grant(3_600) })).to.equal(WORKED);
    expect(describeUser((await auditKey(owner, record)).events.at(-1)?.user as Uint8Array)).to.equal(
      `account:${wallet.address.toLowerCase()}`,
    );
    expect(await signsAs({ account: grant(3_600) }, owner), "another client").to.equal("custody-user");
    expect(await signsAs({ account: grant(3_600, Wallet.createRandom()) })).to.equal("custody-user");
    const valid = grant(3_600);
    expect(await signsAs({ account: { ...valid, until: valid.until + 1 } }), "prolonged").to.equal("custody-user");
    for (const account of [grant(-1), grant(GRANT_SECONDS + 600), { ...valid, signature: `0x${"00".repeat(65)}` }]) {
      expect(await signsAs({ account })).to.equal("custody-grant");
    }
  });

  it("have no second vote as an account if the key names their client too", async () => {
    const [{ pin }, own] = [owner.folder.identity, other.folder.identity.pin];
    const users = [pin, own, accountUser(getBytes(wallet.address))];
    const key = await createKey(owner, "both", newKey(servers, 2, pin, { users, approvers: users }));
    const { keyId } = key.plan;
    const digest = recordDigest(key);
    const next = { ...key.plan, version: key.plan.version + 1, previous: digest };
    const plan = encodePlan({ ...next, policy: { ...next.policy, deletionDelay: next.policy.deletionDelay + 1 } });
    const approval = (action: "sign" | "delete" | null): Uint8Array =>
      encodeApproveRequest({ keyId, record: digest, subject: action && { record: digest, action, user: pin, digest } });
    const votes = [
      [CUSTODY_PATH.change, encodeChangeRequest({ keyId, plan })],
      [CUSTODY_PATH.change, encodeChangeRequest({ keyId, plan: null })],
      [CUSTODY_PATH.approve, approval("sign")],
      [CUSTODY_PATH.approve, approval("delete")],
    ] as const;
    const custodian = servers[0]?.custodian ?? expect.fail("no custodian");
    const asAccount = async (client: Uint8Array, route: string, body: Uint8Array): Promise<unknown> => {
      const until = custodian.nowSeconds() + 3_600;
      const authority = encodeGrant({ until, signature: getBytes(wallet.signMessageSync(grantText(client, until))) });
      const granted = custodyRoutes(custodian, undefined, () => client).find(
        (one) => one.path === CUSTODY_PATH.granted,
      );
      return granted?.handle({ body: encodeEnvelope({ authority, path: route, body }), peer: {} } as never);
    };
    for (const [route, body] of votes) {
      for (const named of [pin, own])
        expect(await codeOf(asAccount(named, route, body))).to.equal("custody-second-vote");
      expect(await codeOf(asAccount(new Uint8Array(32).fill(1), route, body)), "an unnamed client").to.equal(WORKED);
    }
    expect(await codeOf(asAccount(own, CUSTODY_PATH.approve, approval(null))), "listing").to.equal(WORKED);
  });

  it("can cancel a deletion as an account, and create no key", async () => {
    const account = { folder: other.folder, custodians: clientAs({ account: grant(3_600) }) };
    expect(await deleteApproved(owner, "deploy")).to.be.above(0);
    expect(await deleteKey(account, record, true)).to.equal(0);
    expect(await signsAs({}, owner)).to.equal(WORKED);
    expect(await codeOf(createKey(account, "own", newKey(servers, 2, other.folder.identity.pin)))).to.equal(
      "client-is-user",
    );
  });
});
