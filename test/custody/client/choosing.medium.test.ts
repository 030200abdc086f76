/** Custodians of new keys, chosen among running ones by what they say and how they answer. */
import { join } from "node:path";

import { expect } from "chai";

import {
  type AttestationRecord,
  attestationPayload,
  attestationToSign,
  encodeAttestationRecord,
} from "../../../src/ca/core/attestation-record.js";
import { decodeBeacon } from "../../../src/custody/core/beacon.js";
import { type Choice, type ChoiceInputs, chooseCustodians } from "../../../src/custody/core/choice.js";
import { isAccepted, parseCandidates } from "../../../src/custody/client/candidates.js";
import { newKeyFor, withCustodians } from "../../../src/custody/client/choosing.js";
import { createKey } from "../../../src/custody/client/custody-keys.js";
import type { OfferedCustodian } from "../../../src/custody/client/new-key.js";
import { writeAtomically } from "../../../src/base/runtime/atomic-file.js";
import { FakeClock } from "../../../src/base/runtime/clock.js";
import { nativeSignatures } from "../../../src/base/runtime/device-signatures.js";
import { COSE_ALG } from "../../../src/base/statements/cose.js";
import { NOW, externalAad, groupSign, p256Holder, trust } from "../../ca/core/fixtures.js";
import { removeScratchFolders, scratchFolder } from "../../base/runtime/scratch.js";
import { type CustodianServer, codeOf, keysClient, newKey, startCustodians } from "./custodian-servers.js";

describe("the choice among running custodians", () => {
  let path: string;
  let client: Awaited<ReturnType<typeof keysClient>>;
  let servers: CustodianServer[];
  let strangers: CustodianServer[];
  let outdated: CustodianServer[];

  const offered = ({ identity, endpoint }: CustodianServer, operator?: string): OfferedCustodian => ({
    pin: identity.pin,
    endpoint,
    ...(operator === undefined ? {} : { operator }),
  });
  const pinOf = (server: CustodianServer | undefined): string =>
    Buffer.from(server?.identity.pin ?? []).toString("hex");
  const choiceOf = async (name: string): Promise<Choice> =>
    chooseCustodians((await client.folder.readChoice(name)) as ChoiceInputs);

  before(async () => {
    path = await scratchFolder();
    client = await keysClient(join(path, "client"));
    servers = await startCustodians(join(path, "own"), 5, [client.pin]);
    strangers = await startCustodians(join(path, "strangers"), 1, []);
    outdated = await startCustodians(join(path, "outdated"), 1, [client.pin], new FakeClock());
  });
  after(async () => {
    client.close();
    for (const server of [...servers, ...strangers, ...outdated]) await server.stop();
    await removeScratchFolders();
  });

  it("takes those that serve this client, of different operators, and can be replayed from the file", async () => {
    const candidates = [
      ...[...strangers, ...outdated].map((server) => offered(server)),
      ...servers.map((server, i) => offered(server, i < 3 ? "one" : `other ${i}`)),
    ];
    await servers[4]?.stop();
    const key = await newKeyFor(client, "deploy", { custodians: 3, candidates });
    await servers[4]?.start();
    expect(key.threshold).to.equal(2);
    expect(key.custodians).to.have.length(3);

    const { candidates: judged, concentration } = await choiceOf("deploy");
    const chosen = judged.filter(({ verdict }) => verdict === "chosen").map(({ pin }) => pin);
    expect(chosen).to.deep.equal(key.custodians.map(({ pin }) => Buffer.from(pin).toString("hex")));
    // Only one of the first three, as long as there are others: here one is left, so that two are needed.
    expect(concentration).to.equal(2);
    expect(chosen).to.include(pinOf(servers[3]));
    const problems = new Map(judged.map(({ pin, problem }) => [pin, problem]));
    expect(problems.get(pinOf(strangers[0]))).to.equal("it does not accept this client as a customer");
    expect(problems.get(pinOf(outdated[0]))).to.match(/is \d+ s old/);
    expect(problems.get(pinOf(servers[4]))).to.be.a("string");
    for (const { verdict, bandwidth, version } of judged.slice(0, 3)) {
      expect(verdict).to.not.equal("unusable");
      expect(bandwidth).to.be.above(16_384);
      expect(version).to.match(/^\d+\.\d+\.\d+/);
    }
  });

  it("puts the next ones of other operators on standby, so that the key repairs itself", async () => {
    const candidates = servers.map((server, i) => offered(server, `operator ${Math.min(i, 3)}`));
    const { custodians, mandate } = await newKeyFor(client, "repaired", { custodians: 3, candidates });
    const operators = [...custodians, ...(mandate?.standby ?? [])].map(
      ({ endpoint }) => candidates.find((one) => one.endpoint === endpoint)?.operator,
    );
    expect(operators).to.have.members([0, 1, 2, 3].map((i) => `operator ${i}`));
    expect(mandate).to.include({ silence: 86_400, refresh: 30 * 86_400 });
  });

  it("replaces a chosen one that is silent or cheats while shares are dealt, and says why", async () => {
    const own = await keysClient(join(path, "replacing"));
    const all = await startCustodians(join(path, "replaced"), 5, [own.pin]);
    const failed: string[] = [];
    try {
      const settings = { custodians: 3, candidates: all.map((server) => offered(server)) };
      const record = await withCustodians(own, "deploy", settings, async (key) => {
        const first = all.find(({ endpoint }) => endpoint === key.custodians[0]?.endpoint) as CustodianServer;
        if (failed.length === 0) await first.stop();
        if (failed.length === 1) {
          const { custodian } = first;
          const run = custodian?.run.bind(custodian);
          Object.assign(custodian ?? {}, {
            run: async (body: Uint8Array, user: Uint8Array) => {
              const answer = (await run?.(body, user)) as Uint8Array;
              return answer.with(answer.length - 1, (answer.at(-1) as number) ^ 1);
            },
          });
        }
        if (failed.length < 2) failed.push(first.endpoint);
        return createKey(own, "deploy", key);
      });
      const left = all.map(({ endpoint }) => endpoint).filter((endpoint) => !failed.includes(endpoint));
      expect(record.plan.custodians.map(({ endpoint }) => endpoint)).to.have.members(left);
      const { candidates } = (await own.folder.readChoice("deploy")) as ChoiceInputs;
      const replaced = candidates.filter(({ problem }) => problem?.startsWith("it was replaced"));
      expect(replaced.map(({ endpoint }) => endpoint)).to.have.members(failed);
    } finally {
      own.close();
      for (const server of all) await server.stop();
    }
  });

  it("fails before anything is created if too few can be chosen, and says why", async () => {
    const candidates = [...servers.slice(0, 2), ...strangers].map((server) => offered(server));
    const choosing = newKeyFor(client, "few", { custodians: 3, candidates });
    expect(await codeOf(choosing)).to.equal("custodians-few");
    await choosing.catch(({ message }: Error) => {
      expect(message).to.include(`${strangers[0]?.endpoint}: it does not accept this client as a customer`);
    });
    expect(await codeOf(newKeyFor(client, "few", { custodians: 3 }))).to.equal("no-candidates");
    expect(await client.folder.readChoice("few")).to.equal(undefined);
  });

  it("completes a key whose creation was interrupted with the custodians that have stored it", async () => {
    const settings = { custodians: 3, candidates: servers.map((server) => offered(server)) };
    const key = await newKeyFor(client, "begun", settings);
    const write = client.folder.write.bind(client.folder);
    client.folder.write = async (name, stored) => {
      if (stored.record !== undefined) throw new Error("interrupted");
      const receipts = Array.from({ length: 3 }, () => Uint8Array.of(1));
      await write(name, stored.pending ? { ...stored, pending: { ...stored.pending, receipts } } : stored);
    };
    await createKey(client, "begun", key).catch(({ message }: Error) => expect(message).to.equal("interrupted"));
    client.folder.write = write;
    expect((await newKeyFor(client, "begun", settings)).custodians).to.deep.equal(key.custodians);
    expect((await newKeyFor(client, "begun", { ...settings, custodians: 4 })).custodians).to.have.length(4);
  });

  it("learns from custodians what they observed of those with which they share a key under a mandate", async () => {
    const [first, second, third] = servers as [CustodianServer, CustodianServer, CustodianServer];
    const key = newKey([first, second, third], 2, client.folder.identity.pin);
    const mandate = { standby: [], silence: 86_400, refresh: 0, isListed: false };
    await createKey(client, "mandated", { ...key, mandate });
    // A failure counts only at an address at which the custodian has answered.
    first.mandates?.contacts.answered(client.pin, { pin: third.identity.pin, endpoint: third.endpoint }, 0);
    await third.stop();
    await first.caretaker?.look();
    await third.start();
    const { beacon } = await client.custodians.beacon(offered(first));
    const reader = { signatures: nativeSignatures, nowSeconds: Math.floor(Date.now() / 1_000) };
    const { observations } = decodeBeacon(beacon, first.identity.pin, reader);
    const seen = Object.fromEntries(observations.map(({ of, correct, failed }) => [of, [correct, failed]]));
    expect(seen).to.deep.equal({ [pinOf(second)]: [1, 0], [pinOf(third)]: [0, 1] });
  });

  it("trusts a machine from the beginning if the swarm attested it by an accepted policy", () => {
    const record = { index: 7, key: p256Holder().key, kind: 1, detail: "", issued: NOW, expires: NOW + 3_600 } as const;
    const [measurements, policy, nonce] = [1, 2, 3].map((digit) => new Uint8Array(32).fill(digit));
    const signed = (changes: Partial<AttestationRecord> = {}): Uint8Array => {
      const digests = { measurements, policy, nonce } as Pick<AttestationRecord, "measurements" | "policy" | "nonce">;
      const payload = attestationPayload({
        generation: trust.generation,
        reason: 0,
        ...record,
        ...digests,
        ...changes,
      });
      return encodeAttestationRecord(payload, groupSign(COSE_ALG.bls, attestationToSign(externalAad, payload)));
    };
    const accepted = new Set(["02".repeat(32)]);
    const given = { trust, device: 7n, accepted, nowSeconds: NOW };
    expect(isAccepted(signed(), given)).to.equal(true);
    expect(isAccepted(signed({ reason: 4 }), given), "not satisfied").to.equal(false);
    expect(isAccepted(signed(), { ...given, device: 8n }), "another machine").to.equal(false);
    expect(isAccepted(signed(), { ...given, accepted: new Set() }), "another policy").to.equal(false);
    expect(isAccepted(signed(), { ...given, nowSeconds: NOW + 3_600 }), "expired").to.equal(false);
    expect(isAccepted(new Uint8Array(9), given), "no record").to.equal(false);
  });

  it("refuses beacons of another key, old, repeated and changed ones", async () => {
    const [first, second] = servers as [CustodianServer, CustodianServer];
    const { beacon } = await client.custodians.beacon(offered(first));
    const nowSeconds = Math.floor(Date.now() / 1_000);
    const reader = { signatures: nativeSignatures, nowSeconds };
    const open = (encoded: Uint8Array, pin = first.identity.pin, given = reader): number =>
      decodeBeacon(encoded, pin, given).number;
    const number = open(beacon);
    expect(() => open(beacon, second.identity.pin)).to.throw("is signed with another key");
    expect(() => open(beacon, undefined, { ...reader, nowSeconds: nowSeconds + 400 })).to.throw("s old");
    expect(() => open(beacon, undefined, { ...reader, nowSeconds: nowSeconds - 100 })).to.throw("s old");
    expect(() => open(beacon, undefined, { ...reader, after: number } as typeof reader)).to.throw("was seen before");
    const changed = beacon.slice();
    changed[20] = (changed[20] as number) ^ 1;
    expect(() => open(changed)).to.throw("has a wrong signature");
    expect(() => open(beacon.slice(0, 50))).to.throw("cannot be read");
    const { beacon: next } = await client.custodians.beacon(offered(first));
    expect(open(next)).to.be.above(number);
  });

  it("reads candidates as editors and spreadsheets save them, and names the line of a mistake", () => {
    const [a, b] = ["a", "b"].map((digit) => digit.repeat(64));
    const text = `# our custodians\n${a}@one.example:7450 Example Ltd\n\n0x${b}@two.example:7450\n`;
    const expected = [
      { pin: new Uint8Array(32).fill(0xaa), endpoint: "one.example:7450", operator: "Example Ltd" },
      { pin: new Uint8Array(32).fill(0xbb), endpoint: "two.example:7450" },
    ];
    const table = `"${a}@one.example:7450";"Example Ltd"\r\n0x${b}@two.example:7450;\r\n`;
    const encodings = [
      Buffer.from(text),
      Buffer.from(`\ufeff${text.replaceAll("\n", "\r\n")}`),
      Buffer.from(`\ufeff${text}`, "utf16le"),
      Buffer.from(table),
    ];
    for (const content of encodings) expect(parseCandidates(content, "file")).to.deep.equal(expected);
    expect(() => parseCandidates(Buffer.from(`${text}two.example:7450\n`), "list.txt")).to.throw("list.txt, line 5:");
  });

  it("reports damaged inputs", async () => {
    await writeAtomically(join(client.folder.path, "choices", "deploy.json"), "{");
    expect(await codeOf(client.folder.readChoice("deploy"))).to.equal("choice-damaged");
  });
});
