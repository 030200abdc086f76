/** Devices and accounts as users of a key. */
import { type KeyObject, createPublicKey, generateKeyPairSync } from "node:crypto";
import { mkdir, readFile, utimes, writeFile } from "node:fs/promises";
import { join } from "node:path";

import { sha256 } from "@noble/hashes/sha2.js";
import { expect } from "chai";
import { Wallet, getBytes } from "ethers";

import { equalBytes } from "../../../src/base/crypto/bytes.js";
import { DerReader } from "../../../src/base/encoding/der.js";
import { parsePem, pem } from "../../../src/base/encoding/pem.js";
import { readSubjectPublicKeyInfo } from "../../../src/base/encoding/public-key-info.js";
import { meshAuthority } from "../../../src/ca/core/x509/x509-authority.js";
import { deviceCertificateToSign } from "../../../src/ca/core/x509/x509-leaf.js";
import { type KeyRecord, recordDigest } from "../../../src/custody/core/record.js";
import {
  GRANT_SECONDS,
  accountUser,
  describeUser,
  deviceUser,
  grantText,
  parseUser,
} from "../../../src/custody/core/users.js";
import { Projection } from "../../../src/ledger/projection.js";
import { approveOperation } from "../../../src/custody/client/approvals.js";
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
import { madeTwins, twinOf } from "../../issuer/core/made-twins.js";
import { withoutDiskSynchronisation } from "../../savings.js";

const MESSAGE = new TextEncoder().encode("a message");
const [DEVICE, REVOKED] = [7, 1];
const WORKED = "it worked";

describe("users of a key in custody", () => {
  withoutDiskSynchronisation();
  const wallet = Wallet.createRandom();
  let path: string;
  let owner: Awaited<ReturnType<typeof keysClient>>;
  let other: typeof owner;
  let third: typeof owner;
  let servers: CustodianServer[] = [];
  let record: KeyRecord;
  const projection = new Projection();
  const finalised = { number: 9, timestamp: NOW };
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

  /** Writes the files of `device run` with a new key, unless one is given. */
  async function deviceFolder(
    index: number,
    changes: object = {},
    isEd25519 = true,
    given?: KeyObject,
  ): Promise<string> {
    const privateKey =
      given ??
      (isEd25519 ? generateKeyPairSync("ed25519") : generateKeyPairSync("ec", { namedCurve: "P-256" })).privateKey;
    const publicKey = createPublicKey(privateKey);
    const key = readSubjectPublicKeyInfo(new DerReader(publicKey.export({ format: "der", type: "spki" }), "key"));
    const authority = meshAuthority({ meshId, keys: trust.keys, crlUrl: undefined });
    const certificate = signX509(deviceCertificateToSign(certificateFields({ index, key, ...changes }), [], authority));
    const folder = join(path, `device-${index}`);
    await mkdir(folder, { recursive: true });
    await writeFile(join(folder, "tls.key"), privateKey.export({ format: "pem", type: "pkcs8" }));
    await writeFile(join(folder, "tls.crt"), pem("CERTIFICATE", certificate));
    return folder;
  }

  function grant(seconds: number, signer = wallet, { folder } = other): AccountGrant {
    const until = Math.floor(Date.now() / 1_000) + seconds;
    return {
      address: signer.address,
      until,
      signature: signer.signMessageSync(grantText(folder.identity.pin, until)),
    };
  }

  before(async () => {
    path = await scratchFolder();
    owner = await keysClient(join(path, "owner"));
    other = await keysClient(join(path, "other"));
    third = await keysClient(join(path, "third"));
    servers = await startCustodians(path, 3, [owner.pin]);
    const ledger = {
      projection,
      finalised,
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
    for (const one of [owner, other, third, ...opened]) one?.close();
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

  it("are devices with a certificate of the P-256 issuer", async () => {
    const device = await deviceFolder(DEVICE, {}, false);
    const [original] = parsePem(await readFile(join(device, "tls.crt"), "utf8"));
    await writeFile(
      join(device, "tls.crt"),
      pem("CERTIFICATE", twinOf(original?.der as Uint8Array, (await madeTwins(NOW)).newer)),
    );
    expect(await signsAs({ device })).to.equal(WORKED);
  });

  it("are no devices while the custodians' revocation list is older than a head's lifetime", async () => {
    const device = await deviceFolder(DEVICE);
    Object.assign(projection, { genesis: { parameters: { headLifetimeSeconds: 600n } } });
    try {
      expect(await signsAs({ device })).to.equal(WORKED);
      finalised.timestamp = NOW - 661;
      expect(await codeOf(clientAs({ device }).sign(record, MESSAGE))).not.to.equal(WORKED);
      expect(await signsAs({}, owner)).to.equal(WORKED);
    } finally {
      Object.assign(projection, { genesis: undefined });
      finalised.timestamp = NOW;
    }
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

  describe("with several identities on one client", () => {
    const second = Wallet.createRandom();
    const idOf = ({ address }: typeof wallet): Uint8Array => accountUser(getBytes(address));
    let keys = 0;

    /** A way in which a client presents itself. */
    interface Identity {
      readonly id: Uint8Array;
      readonly settings: ClientSettings;
      readonly client: typeof other;
    }
    const byPin = (client = other): Identity => ({ id: client.folder.identity.pin, settings: {}, client });
    const byGrant = (signer = wallet, client = other): Identity => ({
      id: idOf(signer),
      settings: { account: grant(3_600, signer, client) },
      client,
    });
    /** A device whose certificate has the client's own key. */
    const byDevice = async (): Promise<Identity> => {
      const device = await deviceFolder(DEVICE, {}, false, other.folder.identity.key);
      return { id: deviceUser(DEVICE), settings: { device }, client: other };
    };
    const as = ({ settings, client }: Identity): CustodianClient => clientAs(settings, client);

    /** Creates a key that names both identities, with the owner and two further approvers. */
    async function keyOf(both: readonly Identity[], approvals: number) {
      const { pin } = owner.folder.identity;
      const users = [pin, ...both.map(({ id }) => id)];
      const approvers = [...users, third.folder.identity.pin, new Uint8Array(32).fill(1)];
      const key = await createKey(owner, `key-${keys++}`, newKey(servers, 2, pin, { users, approvers, approvals }));
      const { keyId, custodians, policy, version } = key.plan;
      const [digest, target] = [recordDigest(key), custodians[0] ?? expect.fail("no custodian")];
      const next = { ...key.plan, version: version + 1, previous: digest };
      const kept = (id: Uint8Array): boolean => !both.some((one) => equalBytes(one.id, id));
      const removal = { ...next, policy: { ...policy, approvals: 0, users: [pin], approvers: approvers.filter(kept) } };
      return {
        key,
        change: (by: Identity) => codeOf(as(by).change(target, keyId, removal)),
        cancel: (by: Identity) => codeOf(as(by).change(target, keyId, undefined)),
        voters: async () => (await owner.custodians.status(target, keyId)).changes[0]?.users.length ?? 0,
        approve: (by: Identity, user: Uint8Array, action: "sign" | "delete" = "sign") => {
          const subject = { record: digest, action, user, digest: action === "sign" ? sha256(MESSAGE) : digest };
          return codeOf(approveOperation({ ...owner, custodians: as(by) }, key, subject));
        },
      };
    }

    const pairs: Record<string, () => Promise<[Identity, Identity]>> = {
      "two accounts": async () => [byGrant(), byGrant(second)],
      "an account and a pin": async () => [byGrant(), byPin()],
      "a pin and a device": async () => [byPin(), await byDevice()],
      "a device and an account": async () => [await byDevice(), byGrant()],
    };

    it("count once towards a change, a deletion or an operation, also after a restart", async () => {
      for (const [name, pair] of Object.entries(pairs)) {
        const [one, two] = await pair();
        const { key, change, voters, approve } = await keyOf([one, two], 2);
        const { pin } = owner.folder.identity;
        const votes = async (by: Identity) => [
          await change(by),
          await approve(by, pin),
          await approve(by, pin, "delete"),
        ];
        expect(await votes(one), name).to.deep.equal([WORKED, WORKED, WORKED]);
        await servers[0]?.stop();
        await servers[0]?.start();
        expect(await votes(two), name).to.deep.equal(Array(3).fill("custody-second-vote"));
        expect([await voters(), await codeOf(owner.custodians.sign(key, MESSAGE))], name).to.deep.equal([
          1,
          "custody-unapproved",
        ]);
      }
    });

    it("cannot approve their own operation, before or after they ask for it", async () => {
      for (const [name, pair] of Object.entries(pairs)) {
        const [one, two] = await pair();
        const { key, approve } = await keyOf([one, two], 1);
        for (const coordinator of ["client", "custodian"] as const) {
          await approve(two, one.id);
          const signing = clientAs({ ...one.settings, coordinator }).sign(key, MESSAGE);
          expect(await codeOf(signing), `${name}, ${coordinator}`).to.equal("custody-unapproved");
        }
        await approve(byPin(owner), one.id);
        expect(await codeOf(as(one).sign(key, MESSAGE)), name).to.equal(WORKED);
      }
    });

    it("cannot cancel the change that removes all of them", async () => {
      for (const [name, pair] of Object.entries(pairs)) {
        const [one, two] = await pair();
        const { change, cancel, voters } = await keyOf([one, two], 0);
        for (const by of [owner, third]) expect(await change(byPin(by))).to.equal(WORKED);
        for (const by of [one, two, one]) expect(await cancel(by), name).to.equal("custody-own-removal");
        expect(await voters(), name).to.equal(2);
      }
    });

    it("count separately on two clients, which together can cancel their removal", async () => {
      const [one, two] = [byGrant(), byGrant(second, third)];
      const { change, cancel, voters } = await keyOf([one, two], 0);
      expect([await change(one), await change(two), await voters()]).to.deep.equal([WORKED, WORKED, 2]);
      expect([await cancel(one), await cancel(two), await voters()]).to.deep.equal(["custody-own-removal", WORKED, 0]);
    });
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
