/** A device's agent and the commands on its folder, as one verifier of its neighbours. */
import { cp, readFile, writeFile } from "node:fs/promises";
import { join } from "node:path";

import { expect } from "chai";

import { LIGHT_KDF } from "../../src/base/runtime/sealed-file.js";
import type { Agent } from "../../src/device/agent.js";
import { initDevice, openDevice } from "../../src/device/open.js";
import { verifierHeadFile } from "../../src/device/revocation/head-file.js";
import { removeScratchFolders, scratchFolder } from "../base/runtime/scratch.js";
import { hex, meshId } from "../ca/core/fixtures.js";
import { PASSPHRASE } from "../cli/command-line.js";
import { swarmkeepInProcess } from "../cli/in-process.js";
import { codeOf } from "../errors.js";
import { keySecret } from "./device-fixture.js";
import { type TlsMesh, startTlsMesh } from "./tls-mesh.js";

describe("a device's memory of heads", () => {
  const CHALLENGE = new Uint8Array(16).fill(7);
  const [ACCEPTED, REFUSED] = [Array(3).fill("accepted"), Array(3).fill("head-rollback")];
  let tls: TlsMesh;
  let folder = "";
  let [start, neighbour, copies] = [0, 0, 0];
  let device = "";
  const file = (name: string): string => join(folder, name);

  async function withAgent<T>(path: string, work: (agent: Agent) => Promise<T>): Promise<T> {
    const { agent } = await openDevice(path, PASSPHRASE);
    return work(agent).finally(() => agent.close());
  }
  /** Makes the validators serve the head of that many seconds after the neighbour's, with these devices revoked. */
  function serve(seconds: number, ...revoked: number[]): void {
    tls.mesh.headNumber = 100 + seconds;
    tls.mesh.lastHeadTime = start + seconds;
    tls.mesh.revoked.clear();
    for (const index of revoked) tls.mesh.revoked.add(index);
  }
  async function verdict(...words: string[]): Promise<string> {
    const { code, stdout, stderr } = await swarmkeepInProcess([...words, "--data", device, "--json"]);
    return code === 0 ? "accepted" : (/"code": ?"([a-z-]+)"/.exec(stdout + stderr)?.[1] ?? stderr);
  }
  const EXPECTED = ["--audience", "gate", "--scope", "geo:u33"];
  /** Returns the verdicts on the neighbour's presentation, message and certificate, all under its old head. */
  const verdicts = async (...more: string[]): Promise<string[]> => [
    await verdict("cert", "verify", file("presentation"), "--challenge", hex(CHALLENGE), ...EXPECTED, ...more),
    await verdict("message", "verify", file("message"), ...EXPECTED, ...more),
    await verdict("cert", "verify", file("certificate"), "--proof", file("proof"), ...more),
  ];

  before(async () => {
    [tls, folder] = [await startTlsMesh(4), await scratchFolder()];
    for (const [name, base] of [
      ["verifier", 256],
      ["neighbour", 260],
    ] as const) {
      const secret = keySecret();
      const provisioning = tls.mesh.provision(secret, { validators: [tls.mesh.validator(1).endpoint] }, base);
      neighbour = provisioning.index;
      await initDevice(file(name), PASSPHRASE, provisioning, secret, { cost: LIGHT_KDF });
      await withAgent(file(name), (agent) => agent.enrol({ x509: false }));
    }
    start = Math.floor(Date.now() / 1_000) - 100;
    serve(0);
    await withAgent(file("neighbour"), async (agent) => {
      await writeFile(file("proof"), await agent.drlProof());
      await writeFile(file("presentation"), await agent.prove(CHALLENGE, { audience: "gate" }));
      await writeFile(file("message"), await agent.signMessage("23.5", { audience: "gate" }));
    });
    await cp(file("neighbour/certificate.cbor"), file("certificate"));
  });
  beforeEach(() => cp(file("verifier"), (device = file(`copy-${copies++}`)), { recursive: true }));
  after(async () => {
    await tls.close();
    await removeScratchFolders();
  });

  it("accepts a neighbour whose proof is 40 s older, also after another device's revocation", async () => {
    for (const [seconds, ...revoked] of [[40], [50, neighbour + 1]] as const) {
      serve(seconds, ...revoked);
      await withAgent(device, (agent) => agent.drlProof());
      expect(await verdicts()).to.deep.equal(ACCEPTED);
    }
  });

  it("lets no command accept a device whose revocation the running agent has seen", async () => {
    serve(40, neighbour);
    await withAgent(device, async (agent) => {
      await agent.drlProof();
      expect(await verdicts()).to.deep.equal(REFUSED);
    });
    expect(await verdicts("--memory", file("another"))).to.deep.equal(REFUSED);
    expect(await verdicts("--root", hex(tls.mesh.rootFingerprint))).to.deep.equal(REFUSED);
  });

  it("lets no validator undo a revocation that a command has seen beside the running agent", async () => {
    await withAgent(device, async (agent) => {
      serve(40, neighbour);
      expect(await verdict("drl", "proof")).to.equal("accepted");
      serve(0);
      expect(await codeOf(agent.drlProof({ index: neighbour }))).to.equal("too-few-validators");
    });
  });

  it("lets no command accept a device that the agent's CRL lists", async () => {
    serve(40, neighbour);
    await withAgent(device, (agent) => agent.crl());
    expect(await verdicts()).to.deep.equal(REFUSED);
  });

  it("a command accepts no device while the agent's CRL is damaged", async () => {
    await writeFile(join(device, "crl.der"), "damaged");
    expect(await verdicts()).to.deep.equal(Array(3).fill("device-folder-damaged"));
    serve(40, neighbour);
    await withAgent(device, (agent) => agent.crl());
    expect(await verdicts()).to.deep.equal(REFUSED);
  });

  it("a command accepts no device while a layer of the agent's CRL is damaged", async () => {
    serve(40, neighbour);
    await withAgent(device, (agent) => agent.crl());
    const [list, layer] = [await readFile(join(device, "crl.der")), join(device, "crl-changes.cbor")];
    await writeFile(layer, Buffer.concat([list.subarray(-32), Buffer.from("damaged")]));
    expect(await verdicts()).to.deep.equal(Array(3).fill("device-folder-damaged"));
    await withAgent(device, (agent) => agent.crl());
    expect(await verdicts()).to.deep.equal(REFUSED);
  });

  it("a newer proof ends a hold in the agent's CRL, but not the revocation of a certificate", async () => {
    for (const [isHold, expected] of [
      [true, "accepted"],
      [false, "revoked"],
    ] as const) {
      // The CRL is dated by the mesh's clock, and the proof has to be later.
      const seconds = Math.floor(tls.mesh.clock.now() / 1_000) - start + (isHold ? 5 : 10);
      serve(seconds - 1, neighbour);
      if (isHold) tls.mesh.held.add(neighbour);
      await withAgent(device, (agent) => agent.crl()).finally(() => tls.mesh.held.clear());
      serve(seconds);
      expect(await verdict("drl", "proof", "--device", `${neighbour}`, "--out", file("newer"))).to.equal("accepted");
      const proof = ["--proof", file("newer")];
      expect(await verdict("cert", "verify", file("certificate"), ...proof)).to.equal(expected);
      expect(await verdict("message", "verify", file("message"), ...EXPECTED, ...proof)).to.equal(expected);
    }
  });

  it("a verifying command accepts nothing if an option is empty, or names a file that is missing or damaged", async () => {
    await writeFile(file("empty"), "");
    await writeFile(file("damaged"), "damaged");
    const wrong = [
      ...["--scope", "--root", "--validator", "--grace", "--max-list-age"].map((option) => [option, ""]),
      ...["--bundle", "--proof", "--memory"].flatMap((option) =>
        ["", file("empty"), file("damaged"), folder, file("missing/file")].map((path) => [option, path]),
      ),
    ];
    for (const words of wrong) expect(await verdicts(...words), words.join(" ")).not.to.include("accepted");
    const required = { "--challenge": hex(CHALLENGE), "--audience": "gate", "--scope": "geo:u33" };
    for (const omitted of Object.keys(required)) {
      const rest = Object.entries(required).filter(([option]) => option !== omitted);
      expect(await verdict("cert", "verify", file("presentation"), ...rest.flat())).not.to.equal("accepted");
    }
    expect(await verdict("cert", "verify", file("certificate"))).to.equal("option-missing");
    expect(await verdicts()).to.deep.equal(ACCEPTED);
  });

  it("keeps the newer proof if a validator lags behind", async () => {
    await withAgent(device, async (agent) => {
      serve(40);
      const newer = await agent.drlProof();
      serve(0);
      expect(hex(await agent.drlProof())).to.equal(hex(newer));
    });
  });

  for (const name of ["head.json", verifierHeadFile(meshId)]) {
    it(`takes over ${name} of version 0.4.0, for the agent and the commands`, async () => {
      await writeFile(join(device, name), `{"number":140,"issued":${start + 40}}\n`);
      serve(0);
      expect(await withAgent(device, (agent) => codeOf(agent.drlProof()))).to.equal("too-few-validators");
      expect(await verdicts()).to.deep.equal(REFUSED);
      serve(40);
      await withAgent(device, (agent) => agent.drlProof());
      expect(await verdicts()).to.deep.equal(ACCEPTED);
    });
  }
});
