/** A device follows the revocation list at a validator's real routes, directly and through nginx. */
import { writeFile } from "node:fs/promises";
import { join } from "node:path";

import { expect } from "chai";

import type { HttpListener } from "../../../src/base/net/http-listener.js";
import { type FileRoute, startPlainServer } from "../../../src/base/net/plain-server.js";
import { type DataFolder, openDataFolder } from "../../../src/base/runtime/data-folder.js";
import { silentLogger as log } from "../../../src/base/runtime/log.js";
import { decodeSignedDrlHead } from "../../../src/ca/core/drl.js";
import { CA_PATH } from "../../../src/ca/core/paths.js";
import { revocationRoutes } from "../../../src/ca/node/public-routes.js";
import { X509Files } from "../../../src/ca/node/revocation/x509-files.js";
import { cacheableAnswer } from "../../../src/ca/node/revocation/x509-routes.js";
import { Mirror } from "../../../src/device/mesh/mirrors.js";
import type { Transport } from "../../../src/device/mesh/transport.js";
import { removeScratchFolders, scratchFolder } from "../../base/runtime/scratch.js";
import { Programs } from "../../e2e/tls-programs.js";
import { withTool } from "../../tools.js";
import { type TestDevice, expectFailure, makeDevice, openTestDevice } from "../device-fixture.js";
import { TestMesh } from "../mesh-fixture.js";

/** Makes nginx keep every answer, whatever its headers say. */
const STALE = "proxy_ignore_headers Cache-Control Expires; proxy_cache_valid 200 1d;";
const flipped = (bytes: Uint8Array, at: number): Uint8Array => bytes.map((byte, i) => (i === at ? byte ^ 1 : byte));

describe("following the revocation list", () => {
  const programs = new Programs();
  let mesh: TestMesh;
  let folder: DataFolder;
  let files: X509Files;
  let routes: FileRoute[];
  let origin: HttpListener;
  const devices: TestDevice[] = [];
  /** The lengths of the answers that members gave to devices, and to the mirror. */
  let [direct, mirrored] = [[] as number[], [] as number[]];
  let warnings: string[];
  let withholds: string | undefined;
  let tamper: (body: Uint8Array) => Uint8Array;

  const transport: Transport = (endpoint, ...rest) => {
    const client = mesh.transport(endpoint, ...rest);
    return {
      ...client,
      async request(request) {
        const [answer, [path, search]] = [await client.request(request), request.path.split("?")];
        if (path !== CA_PATH.crl) return answer;
        const route = routes.find((one) => one.path === path) as FileRoute;
        const { body } = await route.handle({ parameters: {}, query: new Map(new URLSearchParams(search)) });
        direct.push(body.length);
        return { ...answer, body: endpoint === withholds ? new Uint8Array() : body };
      },
    };
  };

  async function open(...mirrors: string[]): Promise<TestDevice> {
    const made = await makeDevice(mesh);
    await made.agent.adoptBundle(mesh.bundle);
    await made.agent.close();
    const device = await openTestDevice(mesh, made.path, transport, undefined, {
      mirrors,
      onWarning: ({ code }) => warnings.push(code),
    });
    devices.push(device);
    return device;
  }

  async function revoke(index: number): Promise<void> {
    mesh.revoked.add(index);
    mesh.nextHead();
    await files.put("crl", mesh.crl());
  }

  const pass = (seconds: number): void => void (mesh.clock.milliseconds += 1000 * seconds);
  const isCurrent = async ({ agent }: TestDevice): Promise<boolean> =>
    Buffer.compare(await agent.crl(), mesh.crl()) === 0;
  const stopValidators = (): void => mesh.validators.forEach((one) => (one.misbehaviour = "dead"));

  beforeEach(async () => {
    [direct, mirrored, warnings, withholds, tamper] = [[], [], [], undefined, (body) => body];
    mesh = await TestMesh.create();
    folder = await openDataFolder(await scratchFolder(), "validator");
    files = await X509Files.open(folder);
    for (let index = 0; index < 50; index++) mesh.revoked.add(index);
    await revoke(50);
    routes = [
      ...revocationRoutes(
        { files, heads: { newest: decodeSignedDrlHead(mesh.signedHead()) }, roots: {} } as never,
        mesh.clock,
      ),
      { path: CA_PATH.bundle, handle: () => cacheableAnswer(mesh.bundle) },
    ];
    const counted = routes.map((route): FileRoute => ({
      ...route,
      async handle(request) {
        const answer = await route.handle(request);
        mirrored.push(answer.body.length);
        return { ...answer, body: tamper(answer.body) };
      },
    }));
    origin = await startPlainServer({ host: "127.0.0.1", port: 0, routes: counted, log });
  });
  afterEach(async () => {
    for (const { agent } of devices.splice(0)) await agent.close();
    await programs.stop();
    await origin.close();
    await folder.close();
  });
  after(removeScratchFolders);

  it("takes the list once from one member, then nothing, then only the changes", async () => {
    const [device, whole] = [await open(), mesh.crl().length];
    expect([await isCurrent(device), await isCurrent(device)]).to.deep.equal([true, true]);
    expect(direct.splice(0)).to.deep.equal([whole, 0]);
    await revoke(60);
    await revoke(55);
    expect(await isCurrent(device)).to.equal(true);
    expect(direct).to.have.length(1);
    expect(direct[0]).to.be.below(whole / 10);
  });

  it("replaces a stored list whose entries or signature are damaged", async () => {
    const device = await open();
    await device.agent.crl();
    for (const at of [500, mesh.crl().length - 5]) {
      await writeFile(join(device.path, "crl.der"), flipped(mesh.crl(), at));
      expect(await isCurrent(device)).to.equal(true);
    }
  });

  it("lets a member withhold a revocation for only a sixth of the list's lifetime", async () => {
    const device = await open();
    await device.agent.crl();
    withholds = mesh.validator(mesh.asked.at(-1) as number).endpoint;
    await revoke(60);
    expect(await isCurrent(device)).to.equal(false);
    pass(150);
    expect(await isCurrent(device)).to.equal(true);
  });

  it("refuses an address that is not that of a mirror", () => {
    for (const address of ["mirror.example", "ftp://mirror.example", "http://a:secret@mirror.example", "http://["])
      expect(() => new Mirror(address)).to.throw(/^(?!.*secret).*not a valid address/);
  });

  withTool("nginx", "mirrors", () => {
    it("lets nginx carry lists and their changes, by the validator's headers alone", async () => {
      const mirror = await programs.mirror(origin.port);
      const fleet = [await open(mirror), await open(mirror), await open(mirror)];
      for (const device of fleet) expect(await isCurrent(device)).to.equal(true);
      expect(direct.splice(0), "members confirm the first list").to.deep.equal([0, 0, 0, 0, 0, 0]);
      await revoke(60);
      for (const device of fleet) expect(await isCurrent(device)).to.equal(true);
      const [whole = 0, changes, ...more] = mirrored.filter((length) => length > 0);
      expect(changes).to.be.below(whole / 10);
      expect([more, direct, warnings]).to.deep.equal([[], [], []]);
    });

    it("leaves a stale nginx when half of the list's lifetime is over, and never takes an expired list", async () => {
      const device = await open(await programs.mirror(origin.port, STALE));
      await device.agent.crl();
      await device.agent.crl();
      await revoke(60);
      pass(440);
      expect(await isCurrent(device)).to.equal(false);
      pass(10);
      expect(await isCurrent(device)).to.equal(true);
      stopValidators();
      pass(400);
      expect(await isCurrent(device)).to.equal(true);
      pass(50);
      await expectFailure(device.agent.crl(), "too-few-validators");
    });

    it("corrects a stale nginx at the start, also about replaced group keys", async () => {
      const mirror = await programs.mirror(origin.port, STALE);
      const [first, second, third] = [await open(mirror), await open(mirror), await open(mirror)];
      await first.agent.crl();
      await revoke(60);
      expect(await isCurrent(second)).to.equal(true);
      await mesh.rekey();
      await revoke(61);
      expect([await isCurrent(third), third.agent.trust?.generation]).to.deep.equal([true, 2]);
    });

    it("asks members, with one warning, if a mirror forges changes, replays a list, or is down", async () => {
      const [device, old] = [await open(await programs.mirror(origin.port)), mesh.crl()];
      await device.agent.crl();
      const faults = [() => (tamper = (body) => flipped(body, 200)), () => (tamper = () => old), () => programs.stop()];
      for (const [i, begin] of faults.entries()) {
        await begin();
        await revoke(60 + i);
        expect(await isCurrent(device)).to.equal(true);
      }
      expect(warnings).to.deep.equal(["mirror-failed"]);
    });

    it("takes the head and the next committee from nginx when no known member answers", async () => {
      const mirror = await programs.mirror(origin.port);
      const { agent } = await open(mirror);
      for (const one of mesh.validators) one.endpoint = `127.0.0.1:${8_000 + one.seat}`;
      await mesh.publishBundle();
      expect(await agent.checkStanding()).to.deep.equal({ isListed: false });
      stopValidators();
      expect((await agent.head()).head.number).to.equal(mesh.headNumber);
      for (const path of [CA_PATH.drlHead, CA_PATH.bundle]) {
        const etag = (await fetch(mirror + path, { method: "HEAD" })).headers.get("etag") as string;
        const again = await fetch(`http://127.0.0.1:${origin.port}${path}`, { headers: { "if-none-match": etag } });
        expect(again.status).to.equal(304);
      }
    });
  });
});
