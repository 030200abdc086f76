/** A registrar with real batches, and members with real stores and routes of channel keys, in one process. */
import { join } from "node:path";

import { type BaseWallet, getBytes } from "ethers";

import { signAsAccount } from "../../../src/ledger/account.js";
import { Projection } from "../../../src/ledger/projection.js";
import type { ClientRequest } from "../../../src/base/net/client.js";
import { RemoteError } from "../../../src/base/net/error-body.js";
import type { Exchange } from "../../../src/base/net/server.js";
import { makeFolder } from "../../../src/base/runtime/atomic-file.js";
import type { MeshFile } from "../../../src/base/runtime/mesh-file.js";
import { LIGHT_KDF, openSealer } from "../../../src/base/runtime/sealed-file.js";
import { JOIN_METHOD } from "../../../src/base/statements/cose.js";
import { statementDigest } from "../../../src/base/statements/eip712.js";
import { encodePreSharedKeys, keysHashOf } from "../../../src/ca/core/messages.js";
import { readDelivery } from "../../../src/ca/client/provisioning/keystore.js";
import { type KeyedBatch, keyedPositions, release } from "../../../src/fleet/channel-keys/keyed-batch.js";
import type { KeyMember } from "../../../src/fleet/channel-keys/members.js";
import { type Round, deliverKeys } from "../../../src/fleet/channel-keys/round.js";
import { provisionBatch } from "../../../src/fleet/factory.js";
import { preSharedKeyIdentity, validatorPreSharedKey } from "../../../src/ca/core/pre-shared-key.js";
import { pskRoutes } from "../../../src/ca/node/issuing/psk-routes.js";
import { PskStore } from "../../../src/ca/node/issuing/psk-store.js";
import type { Caller } from "../../../src/committee/node/published.js";
import { SigningStatus } from "../../../src/committee/node/signing-status.js";
import { registerFleet } from "../../ledger/support/events.js";
import { scratchFolder } from "../../base/runtime/scratch.js";
import { NOW } from "../../ca/core/fixtures.js";
import { context, registrar } from "../../est/node/est-world.js";

export const KEY_PASSPHRASE = "a passphrase of a test";

export interface StoringMember extends KeyMember {
  readonly folder: string;
  /** Those that reached it. */
  readonly requests: ClientRequest[];
  /** Returns whether a device's channel key is the one that the member stores. */
  accepts(index: number, key: Uint8Array): boolean;
}

export type KeyWorld = Awaited<ReturnType<typeof keyWorld>>;

/** The caller runs `removeScratchFolders`. To lose messages or to lie, wrap a member's `request`. */
export async function keyWorld() {
  const [root, projection, { meshId }] = [await scratchFolder(), new Projection(), context];
  const wallet: BaseWallet = registrar;
  const sealer = await openSealer(join(root, "seal.json"), KEY_PASSPHRASE, LIGHT_KDF);
  const batches: KeyedBatch[] = [];
  const wholeKeys = new Map<number, Uint8Array>();
  let now = NOW;
  const nowSeconds = (): number => now;
  /** Returns a signed message without a recipient for each batch. @param owner the account for which the keys are derived */
  const unaddressed = (owner: string): Promise<Uint8Array[]> =>
    Promise.all(
      batches.map(async ({ fleetId, batch, positions }) => {
        const keys = positions.map((position) => {
          const index = batch.facts.base + position;
          return { index, key: validatorPreSharedKey(wholeKeys.get(index) as Uint8Array, meshId, getBytes(owner)) };
        });
        const values = { fleetId, keysHash: keysHashOf({ keys }), expiry: ++now + 600 };
        const digest = statementDigest(context.separators.fleets, "PreSharedKeys", values);
        return encodePreSharedKeys({ ...values, keys, signature: await signAsAccount(wallet, digest) });
      }),
    );

  return {
    projection,
    batches,
    wallet,
    sealer,
    /** Has the folders of the batches. */
    folder: join(root, "batches"),

    /** Registers a batch as a fleet of its own. @param accounts the validators that the factory knows */
    async addBatch({
      count = 2,
      accounts = [] as string[],
      devicePassphrase = KEY_PASSPHRASE,
    } = {}): Promise<KeyedBatch> {
      const fleetId = batches.length + 1;
      const base = 16_384 * fleetId;
      const batch = await provisionBatch(join(root, "batches", `batch-${fleetId}`), {
        mesh: { meshId } as MeshFile,
        lots: [{ join: "pre-shared-key", count }],
        base,
        deviceClass: 0,
        scope: "geo:u33d",
        lifetimeSeconds: 3_600,
        periodSeconds: 3_600,
        validators: [],
        deliveries: 0,
        accounts,
        devicePassphrase,
        sealer,
        deviceCost: LIGHT_KDF,
      });
      const keyed = { batch, fleetId, positions: await keyedPositions(batch) };
      for (const position of keyed.positions) {
        const secret = await readDelivery((name) => batch.file("devices", String(position), name), devicePassphrase);
        if (secret.kind === "pre-shared-key") wholeKeys.set(base + position, secret.preSharedKey);
      }
      registerFleet(projection, {
        fleetId,
        base,
        count,
        registrar: wallet.address,
        manifestRoot: batch.facts.manifestRoot,
        policy: { joinMethods: JOIN_METHOD.preSharedKey },
      });
      await release(batch, wallet.address);
      batches.push(keyed);
      return keyed;
    },

    /** Starts a member, with the keys that `folder` has. */
    async member(account: string, { folder = join(root, account) } = {}): Promise<StoringMember> {
      await makeFolder(folder);
      const psk = await PskStore.open(folder, sealer, context, projection);
      const routes = pskRoutes({
        psk,
        account,
        signingStatus: new SigningStatus(projection),
        nowSeconds,
        limited: () => undefined,
      });
      const requests: ClientRequest[] = [];
      return {
        account: account.toLowerCase(),
        folder,
        requests,
        async request(request) {
          requests.push(request);
          const [parameter = ""] = /0x\w+$/.exec(request.path) ?? [];
          const route = routes.find(
            ({ method, path }) => method === request.method && path.replace(":registrar", parameter) === request.path,
          );
          if (route === undefined)
            throw new RemoteError("no route", { status: 404, kind: "usage", code: "not-found", advice: "" });
          const exchange = { body: request.body, parameters: { registrar: parameter } } as unknown as Exchange;
          return (await route.handle(exchange, {} as Caller)) as { body: Uint8Array };
        },
        accepts: (index, key) =>
          Buffer.from(key).equals(psk.find(preSharedKeyIdentity(meshId, index)) ?? Buffer.alloc(0)),
      };
    },

    unaddressed,

    /** Restarts a member with the keys of all batches in its folder, as it stored them before 0.4.0. */
    async withUnaddressed(member: StoringMember, owner = member.account): Promise<StoringMember> {
      for (const [i, body] of (await unaddressed(owner)).entries())
        await sealer.write(join(member.folder, `${i}.sealed`), "pre-shared keys", body);
      return this.member(member.account);
    },

    /** Runs one round of the registrar's daemon, a second after the previous one. */
    round(members: readonly KeyMember[], changes: Partial<Round> = {}) {
      now++;
      const f = Math.floor((members.length - 1) / 3);
      return deliverKeys({
        wallet,
        sealer,
        meshId,
        passphrases: [KEY_PASSPHRASE],
        separator: context.separators.fleets,
        nowSeconds,
        batches,
        members,
        f,
        ...changes,
      });
    },

    /** Returns the number of devices that could not open a channel to a member, with the key that they derive. */
    refusedBy(member: StoringMember): number {
      const own = (whole: Uint8Array): Uint8Array => validatorPreSharedKey(whole, meshId, getBytes(member.account));
      return [...wholeKeys].filter(([index, whole]) => !member.accepts(index, own(whole))).length;
    },
  };
}
