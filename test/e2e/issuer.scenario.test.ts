/** Scenario: the operator adds the P-256 issuer to a running mesh, whose committee then changes while members are killed. */
import { X509Certificate, verify } from "node:crypto";
import { readFile, readdir } from "node:fs/promises";
import { join } from "node:path";

import { expect } from "chai";

import { createClient } from "../../src/base/net/client.js";
import { parseEndpoint } from "../../src/base/net/endpoint.js";
import { fromHex0x } from "../../src/base/encoding/hex.js";
import { CHAIN_FILE_PATH } from "../../src/ca/core/roots/document-paths.js";
import { decodeCrlTwin } from "../../src/issuer/core/crl-twin.js";
import { TWIN_PATH, crlTwinPath, decodeTwinAnswer, encodeTwinRequest } from "../../src/issuer/core/twin-api.js";
import type { IssuerStatus } from "../../src/issuer/node/signing.js";
import { ON_DEMAND, rotate } from "./epochs.js";
import { ScenarioMesh, tellLogsOnFailure } from "./harness.js";
import { succeed } from "./processes.js";
import type { ValidatorProcess } from "./validator-process.js";
import { eventually } from "./waiting.js";

describe("the P-256 issuer in a mesh of processes", () => {
  let mesh: ScenarioMesh;
  /** The certificates of the issuers, by number. */
  const issuers = new Map<number, X509Certificate>();
  tellLogsOnFailure(() => mesh);

  before(async () => {
    mesh = await ScenarioMesh.found({ validators: 5, parameters: { ...ON_DEMAND, committeeSize: 4 } });
  });
  after(() => mesh?.close());

  const operate = (...args: string[]): Promise<string> =>
    succeed(["mesh", "issuer", ...args, "--data", join(mesh.folder, "operator")]);

  async function committee(): Promise<ValidatorProcess[]> {
    const accounts = await mesh.ledger.contracts.groupKeys.committee();
    return mesh.validators.filter(({ place }) => accounts.includes(place.account));
  }

  async function ask({ place }: ValidatorProcess, path: string, body?: Uint8Array): Promise<Uint8Array> {
    const pin = fromHex0x((await mesh.ledger.contracts.registry.validator(place.account)).tlsPin);
    const client = createClient({ endpoint: parseEndpoint(`127.0.0.1:${place.port}`), trust: { kind: "pin", pin } });
    const request = body === undefined ? { method: "GET" as const, path } : { method: "POST" as const, path, body };
    return (await client.request(request).finally(() => client.close())).body;
  }

  async function shares({ place }: ValidatorProcess): Promise<string[]> {
    const names = await readdir(join(place.folder, "issuer-keys")).catch(() => []);
    return names.filter((name) => name.endsWith(".share"));
  }

  /** Waits until each member in office can sign under exactly these issuers, in the current epoch. */
  async function untilReady(...numbers: number[]): Promise<void> {
    const epoch = Number(await mesh.ledger.contracts.groupKeys.epoch());
    const wanted = JSON.stringify(numbers.map((number) => [number, "ready", epoch]));
    for (const member of await committee()) {
      await eventually(`validator ${member.place.number} has the keys ${wanted}`, async () => {
        const { issuer } = (await member.health()) as { issuer?: IssuerStatus };
        return JSON.stringify(issuer?.keys.map((key) => [key.number, key.state, key.epoch])) === wanted || undefined;
      });
    }
  }

  /** Reads the newest issuer's certificate, and verifies it under the P-256 root. */
  async function learnIssuer(member: ValidatorProcess, number: number): Promise<void> {
    const root = new X509Certificate(await ask(member, CHAIN_FILE_PATH.root));
    const all = Buffer.from(await ask(member, CHAIN_FILE_PATH.issuersPem)).toString();
    const issuer = new X509Certificate(all.slice(all.lastIndexOf("-----BEGIN")));
    expect(issuer.subject).to.include(`P-256 issuer ${number}`);
    expect(issuer.checkIssued(root) && issuer.verify(root.publicKey)).to.equal(true);
    issuers.set(number, issuer);
  }

  /** Has `owner` collect a twin of another member's certificate, which it has not stored. @returns the issuer's number */
  async function twin(owner: ValidatorProcess, holder: ValidatorProcess): Promise<number> {
    const certificate = await eventually("the member has a certificate", () =>
      readFile(join(holder.place.folder, "validator.der")),
    );
    const answer = decodeTwinAnswer(await ask(owner, TWIN_PATH.twin, encodeTwinRequest({ certificate })));
    const [leaf, issuer] = [new X509Certificate(answer.twin), issuers.get(answer.issuer) as X509Certificate];
    expect(leaf.checkIssued(issuer) && leaf.verify(issuer.publicKey)).to.equal(true);
    expect(leaf.serialNumber).to.equal(new X509Certificate(certificate).serialNumber);
    return answer.issuer;
  }

  /** Waits for a CRL of an issuer that is dated after the call. */
  async function untilCrl(member: ValidatorProcess, number: number): Promise<void> {
    const since = Math.floor(Date.now() / 1000);
    const { tbs, signature } = await eventually(`issuer ${number} signs a CRL`, async () => {
      const lists = await Promise.allSettled(
        [false, true].map(async (isDelta) => decodeCrlTwin(await ask(member, crlTwinPath(number, isDelta)))),
      );
      return lists.flatMap((list) =>
        list.status === "fulfilled" && list.value.thisUpdate >= since ? [list.value] : [],
      )[0];
    });
    const key = (issuers.get(number) as X509Certificate).publicKey;
    expect(verify("sha256", tbs, { key, dsaEncoding: "ieee-p1363" }, signature)).to.equal(true);
  }

  /** Restarts a validator so that it is killed at a failpoint. Its next start follows by itself: `back` resolves then. */
  async function doom(validator: ValidatorProcess, failpoint: string): Promise<{ readonly back: Promise<void> }> {
    await validator.restart({ failpoint });
    const back = validator.ended.then((how) => {
      expect(how).to.equal("SIGKILL");
      return validator.start();
    });
    back.catch(() => undefined);
    return { back };
  }

  it("is added by one command although a member is killed with its share on disk, and signs twins", async () => {
    const [first, second] = (await committee()) as [ValidatorProcess, ValidatorProcess];
    expect(await first.health()).not.to.have.property("issuer");
    expect(await readdir(first.place.folder)).not.to.include("issuer-keys");
    const { back } = await doom(first, "issuer.after-share");
    await Promise.all([operate("add", "--yes"), back]);
    await untilReady(1);
    await learnIssuer(first, 1);
    expect(await twin(first, second)).to.equal(1);
    await untilCrl(second, 1);
  });

  it("passes to a new member under the same key although a member is killed, and the old shares are erased", async () => {
    const before = await committee();
    const old = new Set((await Promise.all(before.map(shares))).flat());
    const { back } = await doom(before[1] as ValidatorProcess, "issuer.before-erase");
    let newcomer: ValidatorProcess | undefined;
    while (newcomer === undefined) {
      await rotate(mesh);
      await back;
      newcomer = (await committee()).find((member) => !before.includes(member));
    }
    await untilReady(1);
    const members = await committee();
    expect(await twin(newcomer, members.find((member) => member !== newcomer) as ValidatorProcess)).to.equal(1);
    await untilCrl(newcomer, 1);
    const former = before.find((member) => !members.includes(member)) as ValidatorProcess;
    await eventually("the old shares are erased", async () => {
      const left = (await Promise.all(mesh.validators.map(shares))).flat();
      return (left.every((name) => !old.has(name)) && (await shares(former)).length === 0) || undefined;
    });
  });

  it("is renewed with an overlap in which both keys sign, also with a member down, and a revoked key is erased", async () => {
    const [first, second, third, fourth] = (await committee()) as [
      ValidatorProcess,
      ValidatorProcess,
      ValidatorProcess,
      ValidatorProcess,
    ];
    const ofFirstKey = await shares(first);
    await operate("renew", "--force");
    await untilReady(1, 2);
    await learnIssuer(first, 2);
    await fourth.kill();
    expect(await twin(second, third)).to.be.oneOf([1, 2]);
    await Promise.all([untilCrl(first, 1), untilCrl(first, 2)]);
    await operate("revoke", "1");
    expect(await twin(third, first)).to.equal(2);
    await eventually(
      "the first key is erased",
      async () => (await shares(first)).every((name) => !ofFirstKey.includes(name)) || undefined,
    );
  });
});
