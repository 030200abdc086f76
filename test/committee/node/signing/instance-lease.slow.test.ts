/** Instance leases: members' records of each other's processes, and false data that they must not accept. */
import { copyFile, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { mock } from "node:test";

import { expect } from "chai";
import { getBytes, hexlify } from "ethers";

import { Projection, type Office } from "../../../../src/ledger/projection.js";
import { formatEndpoint } from "../../../../src/base/net/endpoint.js";
import { MemberServers } from "../../../../src/ca/client/member-servers.js";
import { type RunningServer, startServer } from "../../../../src/base/net/server.js";
import { overloaded } from "../../../../src/base/net/server-errors.js";
import {
  type TlsIdentity,
  generateTlsKey,
  signWithTlsKey,
  tlsIdentity,
} from "../../../../src/base/net/tls-identity.js";
import { PATH } from "../../../../src/committee/core/api.js";
import {
  decodeLease,
  decodeLeaseAnswer,
  encodeLease,
  encodeLeaseAnswer,
} from "../../../../src/committee/core/instance-lease.js";
import { FakeClock, systemClock } from "../../../../src/base/runtime/clock.js";
import { nativeSignatures } from "../../../../src/base/runtime/device-signatures.js";
import { silentLogger } from "../../../../src/base/runtime/log.js";
import type { Caller } from "../../../../src/committee/node/network/caller.js";
import { callerOf as identified } from "../../../../src/ca/node/callers.js";
import type { Committee } from "../../../../src/committee/node/office/committee.js";
import { LeaseStore } from "../../../../src/committee/node/signing/lease-store.js";
import { InstanceLease } from "../../../../src/committee/node/signing/instance-lease.js";
import { PeerLeases } from "../../../../src/committee/node/signing/peer-leases.js";
import { SigningStatus } from "../../../../src/committee/node/signing-status.js";
import { removeScratchFolders, scratchFolder } from "../../../base/runtime/scratch.js";
import { UNHURRIED } from "../../../base/net/unhurried.js";
import { address } from "../addresses.js";
import { context } from "../../../est/node/est-world.js";
import { codeOf } from "../../../errors.js";
import { ledgerEvent } from "../../../ledger/support/events.js";
import { guardedRoutes } from "../../../../src/committee/node/network/access.js";

const separator = context.separators.anchor;
const ACCOUNTS = [1, 2, 3, 4].map((number) => address(100 + number));
const [OWN = "", SECOND = "", THIRD = "", AWAY = ""] = ACCOUNTS;
const OFFICE = { generation: 1n, epoch: 2n, ceremony: 3n } as Office;
const NEXT_OFFICE = { generation: 1n, epoch: 3n, ceremony: 4n } as Office;
const PERIOD_SECONDS = 60;

describe("instance leases", () => {
  const identities = new Map<string, TlsIdentity>();
  const servers: RunningServer[] = [];
  const open: InstanceLease[] = [];
  /** False responses of other members. */
  const lies = new Map<string, () => Uint8Array | Promise<Uint8Array>>();
  const clock = new FakeClock();
  const projection = new Projection();
  const seats = new Map(ACCOUNTS.map((account, i) => [i + 1, account]));
  const committee = {
    generation: 1,
    epoch: 2,
    accounts: seats,
    quorum: { n: 4, t: 3, f: 1 },
    // As in a committee whose ceremony did not deal its keys.
    keys: { verificationKeys: [] },
  } as unknown as Committee;
  const identityOf = (account: string): TlsIdentity => identities.get(account) as TlsIdentity;
  let block = 0;
  /** The age of the newest final block. */
  let lagSeconds = 0;
  const apply = (name: string, args: object): void =>
    projection.apply(ledgerEvent("registry", name, args, { blockNumber: ++block }));

  interface Process {
    readonly signingStatus: SigningStatus;
    readonly instanceLease: InstanceLease;
    readonly peerLeases: PeerLeases;
    readonly store: LeaseStore;
  }

  /** Starts a member's process with the folder at `path`. */
  async function processOf(account: string, path: string): Promise<Process> {
    const signingStatus = new SigningStatus(projection);
    signingStatus.committee = committee;
    Object.defineProperty(signingStatus, "finalised", { get: () => ({ timestamp: clock.now() / 1000 - lagSeconds }) });
    const identity = identityOf(account);
    const store = await LeaseStore.open(join(path, "presence.cbor"));
    const instanceLease = new InstanceLease({
      signingStatus,
      store,
      identity,
      account,
      separator,
      channel: {
        credentials: () => ({ key: identity.key, chain: [identity.certificate] }),
        servers: new MemberServers({
          trust: () => undefined,
          nowSeconds: () => 0,
          signatures: nativeSignatures,
          bareAfterEnd: true,
        }),
      },
      signatures: nativeSignatures,
      clock,
      log: silentLogger,
    });
    open.push(instanceLease);
    const peerLeases = new PeerLeases({ signingStatus, store, separator, signatures: nativeSignatures, clock });
    return { signingStatus, instanceLease, peerLeases, store };
  }

  /** A process in a committee that found no other process at its own endpoint. */
  async function seated(path: string, office = OFFICE): Promise<Process> {
    const process = await processOf(OWN, path);
    await process.instanceLease.expectAlone(undefined);
    process.instanceLease.begin(office, committee, true);
    return process;
  }

  async function serve(account: string, { instanceLease, peerLeases }: Process): Promise<RunningServer> {
    const calling = {
      context,
      ledger: new SigningStatus(projection),
      signatures: nativeSignatures,
      nowSeconds: () => 0,
    };
    const server = await startServer({
      port: 0,
      identity: identityOf(account),
      log: silentLogger,
      limits: UNHURRIED,
      routes: guardedRoutes(
        [
          { method: "GET", path: PATH.instanceLease, handle: () => ({ body: instanceLease.current }) },
          {
            method: "POST",
            path: PATH.instanceLease,
            handle: async ({ body }, caller) => ({
              body: await (lies.get(account)?.() ?? peerLeases.receive(body, caller)),
            }),
          },
        ],
        {
          // A dishonest member answers any key.
          identify: (peer) => (lies.has(account) ? callerOf(OWN) : identified(calling, peer)),
          status: Object.assign(calling.ledger, { committee }),
        },
      ),
    });
    servers.push(server);
    return server;
  }

  function leaseOf(
    account: string,
    number: number,
    nonce: number,
    { isClaim = true, signer = account, mesh = separator } = {},
  ): Uint8Array {
    const lease = { account: getBytes(account), number, nonce: new Uint8Array(16).fill(nonce), isClaim };
    return encodeLease(lease, mesh, (message) => signWithTlsKey(identityOf(signer), message));
  }

  const callerOf = (account: string): Caller => ({
    kind: "validator",
    account,
    tlsKey: identityOf(account).spki,
    by: "identity-key",
  });

  /**
   * Waits until the disk has been idle for 20 turns of the event loop, in which requests on loopback end too. Both take
   * real time, more on a busy machine, where a timer alone would end too early.
   */
  async function settle(): Promise<void> {
    await new Promise((resolve) => setTimeout(resolve, 8));
    // Node lists the closing of a file under a name of its own.
    const isWriting = (): boolean => process.getActiveResourcesInfo().some((name) => /^(FS|Close)Req/.test(name));
    for (let idle = 0; idle < 20; idle = isWriting() ? 0 : idle + 1) await new Promise(setImmediate);
  }

  /** Advances the time by seconds until the condition is true. */
  async function until(what: string, isSo: () => boolean, seconds = 60): Promise<void> {
    for (let passed = 0; !isSo(); passed++) {
      if (passed > seconds) throw new Error(`it did not come about that ${what}`);
      await settle();
      await clock.advance(1_000);
    }
  }
  async function pass(seconds: number): Promise<void> {
    const end = clock.now() + 1_000 * seconds;
    await until(`${seconds} seconds are over`, () => clock.now() >= end, seconds);
  }
  // A process that was stopped before checks for up to a minute whether the other one has ended.
  async function confirmed({ signingStatus }: Process): Promise<void> {
    await until("it may sign", () => signingStatus.doubts() === undefined, 120);
    // The last second may have begun the next claim, whose number is taken before it is written.
    await settle();
  }
  const disputed = ({ signingStatus }: Process): Promise<void> =>
    until("its place is disputed", () => signingStatus.isDisputed);
  const hasTold = (process: Process, number: number): Promise<void> =>
    until(`number ${number} is taken`, () => process.store.number >= number);

  before(async () => {
    for (const account of ACCOUNTS) identities.set(account, await tlsIdentity(await generateTlsKey()));
    Object.assign(projection, {
      genesis: { parameters: { certificatePeriodSeconds: BigInt(PERIOD_SECONDS) } },
    });
    for (const account of ACCOUNTS) apply("ValidatorAdmitted", { account, operator: account });
  });
  beforeEach(async () => {
    for (const account of ACCOUNTS) {
      // In each test, the other members start without records.
      const isUp = account === SECOND || account === THIRD;
      const member = await processOf(account, await scratchFolder());
      const endpoint = isUp ? formatEndpoint(await serve(account, member)) : "127.0.0.1:1";
      const tlsPin = hexlify(identityOf(account).pin);
      apply("ValidatorRegistered", { account, stake: 1n, tlsPin, endpoint, scope: "", blsKey: {} });
    }
  });
  afterEach(async () => {
    for (const instanceLease of open.splice(0)) instanceLease.close();
    for (const server of servers.splice(0)) await server.close(0);
    lies.clear();
    mock.restoreAll();
    seats.set(1, OWN);
    lagSeconds = 0;
  });
  after(removeScratchFolders);

  it("a member renews its lease with members that need longer than the usual 5 s for each answer", async () => {
    const own = await seated(await scratchFolder());
    await confirmed(own);
    let asked = 0;
    lies.set(SECOND, () => (asked++, systemClock.sleep(5_500).then(() => encodeLeaseAnswer(null))));
    await until("the next claim is sent", () => asked > 0);
    // The next number is taken once that claim is accepted.
    const { number } = own.store;
    const isOver = (): boolean => own.store.number > number || asked > 4;
    while (!isOver()) await settle().then(() => clock.advance(100));
    expect(own.store.number).to.equal(number + 1);
  });

  describe("of an old folder whose ledger is behind", () => {
    let restored: Process, tookOffice: number;
    beforeEach(async () => {
      tookOffice = clock.now() / 1000 - 1;
      const original = await seated(await scratchFolder(), NEXT_OFFICE);
      await confirmed(original);
      original.instanceLease.close();
      lagSeconds = 600;
      restored = await seated(await scratchFolder());
      await disputed(restored);
    });

    it("silence it again in the term in which the original signed, also if that term begins late", async () => {
      // The ledger has caught up, but the process has not begun the projection's term yet.
      [lagSeconds, restored.signingStatus.office] = [0, OFFICE];
      await pass(15);
      restored.instanceLease.begin(NEXT_OFFICE, committee, true, tookOffice);
      await disputed(restored);
    });

    it("silence it in that term although its clock was behind too", async () => {
      const began = clock.now() / 1000 + 300;
      lagSeconds = -200;
      await pass(15);
      clock.set(clock.now() + 600_000);
      restored.instanceLease.begin(NEXT_OFFICE, committee, true, began);
      await disputed(restored);
    });

    it("let it sign in a term that began after it had learnt of the original", async () => {
      restored.instanceLease.begin(NEXT_OFFICE, committee, true, clock.now() / 1000);
      await confirmed(restored);
    });

    it("continue from the original's number once the ledger has caught up in the same term", async () => {
      expect(restored.store.number).to.equal(0);
      lagSeconds = 0;
      await hasTold(restored, 1);
    });
  });

  describe("of a validator that has missed a rotation", () => {
    const THIRD_OFFICE = { generation: 1n, epoch: 4n, ceremony: 5n } as Office;
    let newest: string, claimed: number;
    beforeEach(async () => {
      const original = await seated((newest = await scratchFolder()));
      await confirmed(original);
      original.instanceLease.close();
      claimed = original.store.number;
      seats.delete(1);
    });
    async function withoutSeat(path: string): Promise<Process> {
      const process = await processOf(OWN, path);
      await process.instanceLease.expectAlone(undefined);
      process.instanceLease.begin(NEXT_OFFICE, committee, false);
      return process;
    }

    it("let its old folder sign in the first term that returns its seat", async () => {
      const restored = await withoutSeat(await scratchFolder());
      await disputed(restored);
      seats.set(1, OWN);
      restored.instanceLease.begin(THIRD_OFFICE, committee, true, clock.now() / 1000);
      await confirmed(restored);
      expect([NEXT_OFFICE, THIRD_OFFICE].map((one) => restored.instanceLease.wasDisputed(one))).to.deep.equal([
        true,
        false,
      ]);
    });

    it("keep its old folder silent for a period if its committee returns after a failed probation", async () => {
      const restored = await withoutSeat(await scratchFolder());
      await disputed(restored);
      const returned = { ...OFFICE, epoch: 4n };
      mock.method(projection, "takeoverOf", () => ({ before: NEXT_OFFICE }));
      mock.method(projection, "offices", () => [OFFICE, NEXT_OFFICE, returned]);
      seats.set(1, OWN);
      restored.instanceLease.begin(returned, committee, true, clock.now() / 1000);
      await pass(PERIOD_SECONDS + 170);
      expect(restored.signingStatus.isDisputed).to.equal(true);
      await confirmed(restored);
      restored.instanceLease.begin(returned, committee, true);
      expect(restored.signingStatus.isDisputed, "the dispute is over for good").to.equal(false);
    });

    it("leave no warning in a further term without a seat", async () => {
      const { instanceLease, signingStatus } = await withoutSeat(await scratchFolder());
      await until("it warns", () => signingStatus.copyWarning !== undefined);
      instanceLease.begin(THIRD_OFFICE, committee, false, clock.now() / 1000);
      await pass(15);
      expect(signingStatus.copyWarning).to.equal(undefined);
    });

    it("are queried again until the member that knows them answers", async () => {
      lies.set(SECOND, () => encodeLeaseAnswer(null)).set(THIRD, () => new Uint8Array());
      const restored = await withoutSeat(await scratchFolder());
      await pass(15);
      expect(restored.signingStatus.doubts()).to.equal(undefined);
      lies.clear();
      await disputed(restored);
    });

    it("are neither claimed nor disputed if its folder is the newest", async () => {
      const { store, signingStatus } = await withoutSeat(newest);
      await pass(25);
      expect([store.number, signingStatus.doubts()]).to.deep.equal([claimed, undefined]);
    });
  });

  it("are accepted from their own validator, by its key, and the newest is stored", async () => {
    const { peerLeases, signingStatus } = await processOf(THIRD, await scratchFolder());
    const told = async (body: Uint8Array): Promise<number | null> => {
      const shown = decodeLeaseAnswer(await peerLeases.receive(body, callerOf(SECOND)));
      return shown === null ? null : decodeLease(shown.encoded, separator).number;
    };
    expect(await codeOf(told(leaseOf(THIRD, 5, 1)))).to.equal("bad-presence");
    expect(await codeOf(told(leaseOf(THIRD, 5, 1, { signer: SECOND })))).to.equal("bad-presence");
    expect(await codeOf(told(leaseOf(SECOND, 5, 1, { signer: THIRD })))).to.equal("bad-presence");
    expect(await codeOf(told(leaseOf(SECOND, 5, 1, { mesh: new Uint8Array(32) })))).to.equal("bad-presence");
    expect(await codeOf(peerLeases.receive(leaseOf(SECOND, 5, 1), { kind: "anyone" }))).to.equal("not-a-validator");

    expect(await told(leaseOf(SECOND, 5, 1))).to.equal(null);
    expect(await told(leaseOf(SECOND, 5, 1)), "again").to.equal(null);
    expect(await told(leaseOf(SECOND, 5, 2)), "another nonce").to.equal(5);
    expect(await told(leaseOf(SECOND, 4, 1)), "older").to.equal(5);
    expect(await told(leaseOf(SECOND, 5, 3, { isClaim: false })), "a restart asks").to.equal(null);
    expect(await told(leaseOf(SECOND, 4, 3, { isClaim: false })), "an old folder asks").to.equal(5);
    expect(await told(leaseOf(SECOND, 9, 3, { isClaim: false })), "asking takes nothing").to.equal(null);
    expect(await told(leaseOf(SECOND, 6, 3)), "who signs is shown the process that asked").to.equal(9);

    signingStatus.committee = undefined;
    expect(await codeOf(told(leaseOf(SECOND, 7, 3))), "not in office").to.equal("statement-unknown");
  });

  it("silence the backup of a running validator, although the original claimed no further number", async () => {
    const [path, copy] = [await scratchFolder(), await scratchFolder()];
    const original = await seated(path);
    await confirmed(original);
    original.instanceLease.close();
    await copyFile(join(path, "presence.cbor"), join(copy, "presence.cbor"));
    await (await LeaseStore.open(join(copy, "presence.cbor"))).markAsOld();
    await disputed(await seated(copy));
  });

  it("are kept after a restart, like the validator's own number", async () => {
    const path = await scratchFolder();
    const { peerLeases, store } = await processOf(THIRD, path);
    await peerLeases.receive(leaseOf(SECOND, 5, 1), callerOf(SECOND));
    const again = await processOf(THIRD, path);
    const shown = decodeLeaseAnswer(await again.peerLeases.receive(leaseOf(SECOND, 5, 2), callerOf(SECOND)));
    expect(shown?.tlsKey).to.deep.equal(identityOf(SECOND).spki);
    await Promise.all([store.next(), store.dispute("1/2/3", 1), store.next()]);
    const last = await LeaseStore.open(join(path, "presence.cbor"));
    expect([last.number, last.isDisputed("1/2/3"), last.isDisputed("1/2/4")]).to.deep.equal([2, true, false]);

    await writeFile(join(path, "presence.cbor"), "no presences");
    expect(await codeOf(processOf(THIRD, path))).to.equal("presence-file-damaged");
  });

  it("permit signatures only once enough members know of no other process, also after a restart", async () => {
    const path = await scratchFolder();
    const process = await processOf(OWN, path);
    expect(process.signingStatus.doubts()).to.match(/has not checked yet/);
    await process.instanceLease.expectAlone(undefined);
    expect(process.signingStatus.doubts(), "it does not sit in a committee").to.equal(undefined);
    process.instanceLease.begin(OFFICE, committee, true);
    expect(process.signingStatus.doubts()).to.match(/is asking the other members/);
    await confirmed(process);
    await hasTold(process, 4);
    process.instanceLease.begin(NEXT_OFFICE, committee, true);
    expect(process.signingStatus.doubts(), "the same process in another office").to.equal(undefined);
    process.instanceLease.close();

    for (let start = 0; start < 3; start++) {
      const restarted = await seated(path);
      await confirmed(restarted);
      restarted.instanceLease.close();
      expect(restarted.signingStatus.isDisputed).to.equal(false);
    }
  });

  it("detect an old folder, however often it is started, which signs again in another committee term", async () => {
    const path = await scratchFolder();
    const newest = await seated(path);
    await confirmed(newest);
    await hasTold(newest, 5);
    newest.instanceLease.close();
    // The last one may not have been notified.
    const told = newest.store.number - 1;

    const oldPath = await scratchFolder();
    await (await LeaseStore.open(join(oldPath, "presence.cbor"))).next();
    for (let start = 0; start < 3; start++) {
      const old = await seated(oldPath);
      await disputed(old);
      expect(old.signingStatus.doubts()).to.match(/folder is old, or a copy/);
      expect(await codeOf(Promise.resolve().then(() => old.signingStatus.assertActiveInstance()))).to.equal(
        "place-in-doubt",
      );
      expect(old.instanceLease.wasDisputed(OFFICE)).to.equal(true);
      old.instanceLease.close();
    }
    const next = await seated(oldPath, NEXT_OFFICE);
    await confirmed(next);
    expect(next.store.number).to.be.greaterThan(told);
    expect(next.instanceLease.wasDisputed(NEXT_OFFICE)).to.equal(false);
  });

  it("of two processes from one folder permit at most one to sign, and the other a period after that one stopped", async () => {
    const [path, copyPath] = [await scratchFolder(), await scratchFolder()];
    const original = await seated(path);
    await confirmed(original);
    original.instanceLease.close();
    const store = await LeaseStore.open(join(copyPath, "presence.cbor"));
    while (store.number < original.store.number) await store.next();

    const [again, copy] = [await seated(path), await seated(copyPath)];
    await until("one of them is told", () => again.signingStatus.isDisputed || copy.signingStatus.isDisputed);
    const silent = again.signingStatus.isDisputed ? again : copy;
    const other = silent === again ? copy : again;
    if (!other.signingStatus.isDisputed) await confirmed(other);
    expect(silent.signingStatus.doubts()).to.match(/a copy of one in use/);

    await pass(2 * PERIOD_SECONDS + 60);
    expect(silent.signingStatus.isDisputed, "the other one still signs").to.equal(true);
    other.instanceLease.close();
    await until(
      "the other one has been gone for a period",
      () => !silent.signingStatus.isDisputed,
      PERIOD_SECONDS + 400,
    );
    await confirmed(silent);
  });

  it("of an original and its copy always silence the same one, and both report which one to stop", async () => {
    const path = await scratchFolder();
    const original = await seated(path);
    await confirmed(original);
    await hasTold(original, 3);
    const copy = await seated(await scratchFolder());
    await disputed(copy);
    for (const office of [NEXT_OFFICE, { ...NEXT_OFFICE, epoch: 4n, ceremony: 5n }]) {
      // The copy reads first that it is in office, and knows the newest number.
      await hasTold(original, original.store.number + 1);
      await copy.store.dispute("1/2/3", original.store.number);
      copy.instanceLease.begin(office, committee, true);
      await pass(5);
      original.instanceLease.begin(office, committee, true);
      await pass(30);
      expect(copy.signingStatus.doubts(), "the copy").to.not.equal(undefined);
      expect(original.signingStatus.doubts(), "the original").to.equal(undefined);
    }
    expect(copy.signingStatus.copyWarning).to.match(/this process is the one to stop/);
    expect(original.signingStatus.copyWarning).to.match(
      /a copy of this validator's data folder, and is the one to stop/,
    );

    copy.instanceLease.close();
    await until(
      "the original has not heard of it for a minute",
      () => original.signingStatus.copyWarning === undefined,
      120,
    );
    expect(original.signingStatus.isDisputed).to.equal(false);
  });

  it("do not confuse a restart with a copy, and a silenced process stays silent after a restart", async () => {
    const path = await scratchFolder();
    for (let start = 0; start < 3; start++) {
      const process = await seated(path);
      await confirmed(process);
      await pass(25);
      expect(process.signingStatus.copyWarning).to.equal(undefined);
      process.instanceLease.close();
    }
    const speaker = await seated(path);
    await confirmed(speaker);
    const copyPath = await scratchFolder();
    const copy = await seated(copyPath);
    await disputed(copy);
    copy.instanceLease.close();
    const again = await seated(copyPath, NEXT_OFFICE);
    await disputed(again);
    expect(speaker.signingStatus.doubts()).to.equal(undefined);
  });

  it("stop a process that too few members accept for a minute, until they do again", async () => {
    const process = await seated(await scratchFolder());
    await confirmed(process);
    lies.set(SECOND, () => new Uint8Array(3));
    const { number } = process.store;
    await until("it is silent", () => process.signingStatus.doubts() !== undefined, 90);
    expect(process.signingStatus.doubts()).to.match(/too few other members have accepted/);
    // Afterwards it names the members that prevent the swarm from signing.
    await until("it says who is missing", () => process.signingStatus.doubts()?.includes("missing: ") ?? false);
    expect(process.signingStatus.doubts()).to.match(
      /2 other members, but only 1 respond; missing: seat 2 \S+, seat 4 \S+$/,
    );
    expect(process.store.number, "it tells the same number again").to.be.at.most(number + 1);
    lies.clear();
    await confirmed(process);
  });

  it("end after a minute, even if the clock is set back or the machine was suspended", async () => {
    const process = await seated(await scratchFolder());
    await confirmed(process);
    lies.set(SECOND, () => new Uint8Array(3));
    const start = clock.now();
    // During a suspension, the monotonic clock stands still.
    clock.set(start + 61_000);
    expect(process.signingStatus.doubts(), "suspended").to.match(/too few other members have accepted/);
    clock.set(start - 3_600_000);
    expect(process.signingStatus.doubts(), "within the minute").to.equal(undefined);
    await clock.advance(61_000);
    expect(process.signingStatus.doubts(), "set back").to.match(/too few other members have accepted/);
  });

  it("are not settled by too few responses, and ignore one that this validator did not sign", async () => {
    // Of two required members, one returns an unreadable response, and later an unsigned one.
    lies.set(SECOND, () => new Uint8Array(3));
    const process = await seated(await scratchFolder());
    await pass(20);
    expect(process.signingStatus.doubts()).to.match(/is asking the other members/);
    expect(process.store.number).to.equal(0);

    const { spki } = identityOf(OWN);
    const forged = [
      { encoded: leaseOf(OWN, 9_000, 7, { signer: SECOND }), tlsKey: spki },
      { encoded: leaseOf(OWN, 9_000, 7, { signer: SECOND }), tlsKey: identityOf(SECOND).spki },
      { encoded: leaseOf(SECOND, 9_000, 7), tlsKey: identityOf(SECOND).spki },
    ];
    lies.set(SECOND, () => encodeLeaseAnswer(forged.shift() ?? null));
    await confirmed(process);
    expect(forged).to.deep.equal([]);
    expect(process.signingStatus.isDisputed).to.equal(false);
  });

  it("are not disputed by an earlier one of the same folder", async () => {
    const path = await scratchFolder();
    const first = await seated(path);
    await confirmed(first);
    first.instanceLease.close();
    const { number } = first.store;
    const { current } = first.instanceLease;
    expect(decodeLease(current, separator)).to.include({ number, isClaim: true });
    // The number with which a restart asks, and a higher one with which another process only asked.
    const shown = [current, leaseOf(OWN, number + 7, 7, { isClaim: false })];
    lies.set(SECOND, () => {
      const encoded = shown.shift();
      return encodeLeaseAnswer(encoded === undefined ? null : { encoded, tlsKey: identityOf(OWN).spki });
    });
    const again = await seated(path);
    await confirmed(again);
    expect(shown).to.deep.equal([]);
    expect(again.signingStatus.isDisputed).to.equal(false);
  });

  it("are valid if signed with the previous key, and detect a process that was restored to an earlier state", async () => {
    const process = await seated(await scratchFolder());
    await confirmed(process);
    // Its memory and its folder are old: another process has since used higher numbers with its key.
    lies.set(SECOND, () => encodeLeaseAnswer({ encoded: leaseOf(OWN, 50, 7), tlsKey: identityOf(OWN).spki }));
    await disputed(process);

    apply("ValidatorUpdated", {
      account: OWN,
      endpoint: "127.0.0.1:1",
      scope: "",
      tlsPin: hexlify(identityOf(AWAY).pin),
    });
    lies.set(SECOND, () =>
      encodeLeaseAnswer({
        encoded: leaseOf(OWN, 60, 7, { signer: AWAY }),
        tlsKey: identityOf(AWAY).spki,
      }),
    );
    await disputed(await seated(await scratchFolder(), NEXT_OFFICE));
  });

  it("under a replaced key stop a process only if more than f members show one", async () => {
    for (const owner of [AWAY, OWN]) {
      apply("ValidatorUpdated", {
        account: OWN,
        endpoint: "127.0.0.1:1",
        scope: "",
        tlsPin: hexlify(identityOf(owner).pin),
      });
    }
    const process = await seated(await scratchFolder());
    await confirmed(process);
    const answer = encodeLeaseAnswer({ encoded: leaseOf(OWN, 60, 7, { signer: AWAY }), tlsKey: identityOf(AWAY).spki });
    let shown = 0;
    lies.set(SECOND, () => (shown++, answer));
    await until("it was shown twice", () => shown >= 2);
    expect(process.signingStatus.isDisputed).to.equal(false);
    process.instanceLease.close();
    lies.set(THIRD, () => answer);
    await disputed(await seated(await scratchFolder()));
  });

  for (const [number, witnesses] of [
    [1_000_000, [SECOND]],
    [Number.MAX_SAFE_INTEGER, [SECOND, THIRD]],
  ] as const) {
    it(`of a thief, number ${number} at ${witnesses.length} needed members, do not silence the owner of the next key`, async () => {
      for (const owner of [AWAY, OWN]) {
        apply("ValidatorUpdated", {
          account: OWN,
          endpoint: "127.0.0.1:1",
          scope: "",
          tlsPin: hexlify(identityOf(owner).pin),
        });
      }
      const stolen = { encoded: leaseOf(OWN, number, 7, { signer: AWAY }), tlsKey: identityOf(AWAY).spki };
      for (const witness of witnesses) lies.set(witness, () => encodeLeaseAnswer(stolen));
      const process = await seated(await scratchFolder());
      await confirmed(process);
      expect(process.store.number).to.be.below(100);

      const { peerLeases, store } = await processOf(SECOND, await scratchFolder());
      await store.keep(OWN, { ...stolen, number, nonce: new Uint8Array(16) });
      expect(await peerLeases.receive(leaseOf(OWN, 3, 1), callerOf(OWN))).to.deep.equal(encodeLeaseAnswer(stolen));
      expect(store.known(OWN)?.number).to.equal(3);
    });
  }

  it("stop a process that finds another one at its own endpoint", async () => {
    const path = await scratchFolder();
    const first = await processOf(OWN, path);
    const server = await serve(OWN, first);
    const member = projection.member(OWN);
    if (member?.contact === undefined) throw new Error("it is registered");
    const registered = { ...member, contact: { ...member.contact, endpoint: formatEndpoint(server) } };
    const pinned = { ...registered, contact: { ...registered.contact, tlsPin: hexlify(identityOf(OWN).pin) } };
    await first.instanceLease.expectAlone(pinned);
    const second = await processOf(OWN, path);
    expect(await codeOf(second.instanceLease.expectAlone(pinned))).to.equal("another-instance");
    // Also if that one sheds load at first.
    const { current } = first.instanceLease;
    let refusals = 2;
    Object.defineProperty(first.instanceLease, "current", {
      get() {
        if (refusals-- > 0) throw overloaded(1);
        return current;
      },
    });
    expect(await codeOf(second.instanceLease.expectAlone(pinned))).to.equal("another-instance");
    expect(refusals).to.equal(-1);
    expect(second.signingStatus.doubts()).to.match(/has not checked yet/);
    // A server with another identity at that address does not count.
    const moved = { ...pinned, contact: { ...pinned.contact, tlsPin: hexlify(identityOf(SECOND).pin) } };
    await second.instanceLease.expectAlone(moved);
  });
});
