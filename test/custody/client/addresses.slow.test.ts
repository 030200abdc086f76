/** Custodians that move to another address with the same pin and folder. */
import { readdir, writeFile } from "node:fs/promises";
import { type AddressInfo, type Socket, connect, createServer } from "node:net";
import { join } from "node:path";

import { bytesToHex } from "@noble/hashes/utils.js";
import { expect } from "chai";

import { parseEndpoint } from "../../../src/base/net/endpoint.js";
import { openAccess } from "../../../src/custody/client/access.js";
import { CustodianClient } from "../../../src/custody/client/custodian-client.js";
import { createKey, rotateKey } from "../../../src/custody/client/custody-keys.js";
import { addKey, heldKeys } from "../../../src/custody/client/restoring/held-keys.js";
import { encodeAddressMessage } from "../../../src/custody/core/address.js";
import type { KeyRecord } from "../../../src/custody/core/record.js";
import { DAY, HOUR, MESSAGE, type World, openWorld } from "../node/custody-world.js";
import { deleteApproved, permit } from "./approving.js";
import { PASSPHRASE, codeOf, revokedPins } from "./custodian-servers.js";
import { withoutDiskSynchronisation } from "../../savings.js";

describe("custodians that change their address", () => {
  withoutDiskSynchronisation();
  let world: World;
  let record: KeyRecord;
  const closing: (() => unknown)[] = [];

  async function create(hasMandate = false): Promise<void> {
    const key = world.key();
    const policy = { ...key.policy, users: [...key.policy.users, world.other.folder.identity.pin] };
    const mandate = { standby: [world.target(3)], silence: 3_600, refresh: 86_400 };
    record = await createKey(world.owner, "key", { ...key, policy, ...(hasMandate && { mandate }) });
  }

  async function move(...places: number[]): Promise<void> {
    for (const place of places) await world.server(place).move();
    await world.look(...places);
  }

  async function listen(port: number, serve: (socket: Socket) => void): Promise<string> {
    const server = createServer((socket) => {
      closing.push(() => socket.destroy());
      serve(socket.on("error", () => undefined));
    });
    await new Promise<void>((done) => server.listen(port, "127.0.0.1", done));
    closing.push(() => server.close());
    return `127.0.0.1:${(server.address() as AddressInfo).port}`;
  }

  /** Opens a folder as a command or an agent does. */
  async function opened({ folder } = world.owner) {
    const access = await openAccess(folder.path, PASSPHRASE);
    closing.push(() => access.close());
    return access;
  }

  async function signThroughCoordinator(): Promise<void> {
    world.clock.set(Date.now());
    const { identity, addresses } = world.owner.folder;
    const client = new CustodianClient(identity, undefined, undefined, { coordinator: "custodian" }, addresses);
    await client.sign(record, MESSAGE).finally(() => client.close());
  }

  const newest = async () => (await world.owner.custodians.successor(record))?.record.plan;
  const storedAt = (place: number, pin: Uint8Array) => world.server(place).vault?.addresses.find(pin);

  beforeEach(async () => {
    world = await openWorld(4);
  });
  afterEach(async () => {
    for (const close of closing.splice(0)) await close();
    await world.close();
  });

  it("are found through a peer by a running agent, another user, a coordinator and a recovery file", async () => {
    await create();
    await addKey(world.other, "key", { record });
    const agent = await opened();
    await agent.custodians.sign(record, MESSAGE);
    await move(0, 1);
    await agent.custodians.sign(record, MESSAGE);
    await (await opened(world.other)).custodians.sign(record, MESSAGE);
    await signThroughCoordinator();
    const change = { without: [], custodians: world.key().custodians };
    await permit(world.owner, "key", change, world.clock);
    expect((await rotateKey(world.owner, "key", change)).plan.custodians).to.deep.equal(change.custodians);
  });

  it("are found by a new client that has only the recovery files", async () => {
    await create();
    await move(0, 1);
    const handover = await world.approveHandover("key", { policy: { users: [] } });
    await world.other.custodians.sign(await rotateKey(world.other, "key", handover), MESSAGE);
  });

  it("are found if the old address accepts connections and stays silent, or the stored one is damaged", async () => {
    await create();
    const { pin, endpoint } = world.target(0);
    await move(0);
    await listen(parseEndpoint(endpoint).port, () => undefined);
    await (await opened()).custodians.status({ pin, endpoint }, record.plan.keyId);
    await writeFile(join(world.owner.folder.path, "addresses", bytesToHex(pin)), "?");
    await (await opened()).custodians.status({ pin, endpoint }, record.plan.keyId);
  });

  it("serve a running agent and reach one another after all have moved, once a command names the addresses", async () => {
    await create();
    const agent = await opened();
    await move(0, 1, 2);
    expect(await codeOf(agent.custodians.sign(record, MESSAGE))).to.equal("custody-too-few");
    const { keys, warnings } = await heldKeys(world.owner, world.key().custodians);
    expect([keys[0]?.custodians.length, warnings]).to.deep.equal([3, []]);
    await agent.custodians.sign(record, MESSAGE);
    for (const server of world.servers) await server.stop().then(() => server.start());
    await signThroughCoordinator();
    const wrong = await heldKeys(world.owner, [{ ...world.target(0), endpoint: world.target(1).endpoint }]);
    expect(wrong.warnings.join()).to.contain("does not match the pin");
    expect(await world.owner.folder.addresses.book.find(world.target(0).pin)).to.equal(world.target(0).endpoint);
  });

  it("keep their places, refresh the key, and repair it with a standby that has moved", async () => {
    await create(true);
    await move(0, 1, 3);
    for (let look = 0; look < 4; look++) await world.clock.advance(HOUR).then(() => world.look(0, 1, 2));
    expect(await newest()).to.equal(undefined);
    await world.clock.advance(DAY);
    await world.look(0);
    expect(await newest()).to.deep.include({ version: 2, custodians: record.plan.custodians });
    revokedPins.add(bytesToHex(world.target(2).pin));
    await world.look(0);
    expect((await newest())?.custodians[2]?.pin).to.deep.equal(world.target(3).pin);
  });

  it("cannot be redirected by a customer, a peer or a stranger, even to a relay", async () => {
    await create();
    const { pin, endpoint } = world.target(0);
    const relay = await listen(0, (socket) => {
      const { host, port } = parseEndpoint(world.target(0).endpoint);
      socket.pipe(connect(port, host).on("error", () => undefined)).pipe(socket);
    });
    const stranger = world.target(3).pin;
    const tell = (about: Uint8Array, by: Uint8Array) =>
      world.server(1).custodian?.moves.answer(encodeAddressMessage({ pin: about, endpoint: relay }), by);
    for (const by of [world.owner.folder.identity.pin, world.target(2).pin, stranger]) await tell(pin, by);
    await tell(stranger, stranger);
    expect([await storedAt(1, pin), await storedAt(1, stranger)]).to.deep.equal([undefined, undefined]);

    await world.server(0).move();
    await world.server(1).vault?.addresses.keep(pin, relay);
    const status = async () => codeOf((await opened()).custodians.status({ pin, endpoint }, record.plan.keyId));
    expect(await status(), "with only the false report").to.equal("connection-refused");
    await world.look(0);
    await world.server(1).vault?.addresses.keep(pin, relay);
    expect(await status()).to.equal("it worked");
    expect(await world.owner.folder.addresses.book.find(pin)).to.equal(world.target(0).endpoint);
  });

  it("can move back, and are forgotten with their last key", async () => {
    await create();
    const { port } = parseEndpoint(world.target(0).endpoint);
    await move(0);
    await rotateKey(world.owner, "key", { without: [] });
    await world.server(0).move(port);
    await rotateKey(world.owner, "key", { without: [] });
    const stored = () => readdir(join(world.server(1).folder, "custody", "addresses"));
    await world.look(1);
    expect(await stored()).to.have.length(1);
    await deleteApproved(world.owner, "key");
    await world.clock.advance(HOUR);
    await world.server(1).custodian?.deleteDue();
    await world.look(1);
    expect(await stored()).to.deep.equal([]);
  });
});
