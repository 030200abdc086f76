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

type Handler = ReturnType<TlsMesh["mesh"]["validator"]>["handle"];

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
  const commands = (): string[][] => [
    ["cert", "verify", file("presentation"), "--challenge", hex(CHALLENGE), ...EXPECTED],
    ["message", "verify", file("message"), ...EXPECTED],
    ["cert", "verify", file("certificate"), "--proof", file("proof")],
  ];
  /** Returns the verdicts on the neighbour's presentation, message and certificate, all under its old head. */
  async function online(...more: string[]): Promise<string[]> {
    const found: string[] = [];
    for (const words of commands()) found.push(await verdict(...words, ...more));
    return found;
  }
  const verdicts = (...more: string[]): Promise<string[]> => online("--offline", ...more);
  /** Returns what each command reports of its knowledge, and its warning. */
  async function reports(...more: string[]) {
    const found: { fresh: boolean; ageSeconds: number; validators: number; stderr: string }[] = [];
    for (const words of commands()) {
      const { code, stdout, stderr } = await swarmkeepInProcess([...words, ...more, "--data", device, "--json"]);
      expect(code, stderr).to.equal(0);
      const { knowledge, head } = JSON.parse(stdout);
      found.push({ ...knowledge, number: head.number, stderr });
    }
    return found;
  }
  /** Runs `work` while these validators answer requests with `handle`. */
  async function whileServing(seats: number[], handle: Handler, work: () => Promise<void>): Promise<void> {
    const all = seats.map((seat) => tls.mesh.validator(seat)).map((one) => [one, one.handle] as const);
    for (const [one] of all) one.handle = handle;
    await work().finally(() => all.forEach(([one, honest]) => (one.handle = honest)));
  }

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

  it("a verifying command refuses a revoked device by a fresh proof, also if one validator serves the old one", async () => {
    serve(40, neighbour);
    expect(await verdicts()).to.deep.equal(ACCEPTED);
    const body = await readFile(file("proof"));
    await whileServing(
      [1],
      () => ({ body }),
      async () => {
        for (const [i, words] of commands().entries()) {
          await cp(file("verifier"), (device = file(`unaware-${i}`)), { recursive: true });
          expect(await verdict(...words), words[0]).to.equal("revoked");
        }
      },
    );
  });

  it("a verifying command reports fresh knowledge after f + 1 answers, and needs no --proof then", async () => {
    serve(90);
    for (const report of await reports()) {
      expect(report).to.include({ fresh: true, stderr: "" });
      expect(report.validators).to.be.at.least(2);
    }
    expect(await verdict("cert", "verify", file("certificate"))).to.equal("accepted");
  });

  it("a verifying command with --offline asks nobody, and reports the age of its proof", async () => {
    for (const { calls } of tls.mesh.validators) calls.length = 0;
    for (const report of await reports("--offline")) {
      expect(report).to.include({ fresh: false, validators: 0, stderr: "" });
      expect(report.ageSeconds).to.be.at.least(100);
    }
    expect(tls.mesh.validators.flatMap(({ calls }) => calls)).to.deep.equal([]);
  });

  it("a single validator makes a verifying command use no older proof than its own, and is reported", async () => {
    serve(-60);
    await whileServing(
      [2, 3, 4],
      () => ({ body: Uint8Array.of(0) }),
      async () => {
        for (const report of await reports()) {
          expect(report).to.include({ fresh: false, validators: 1, number: 100 });
          expect(report.stderr).to.contain("too few validators have sent a valid proof");
        }
      },
    );
  });

  it("a verifying command goes on with its own proof if all validators stay silent", async () => {
    await whileServing([1, 2, 3, 4], (() => new Promise(() => undefined)) as unknown as Handler, async () => {
      const { stdout, stderr } = await swarmkeepInProcess([...commands()[1]!, "--data", device]);
      expect(stdout).to.match(/^accepted/);
      expect(stderr).to.match(/^warning: the revocation list is .* old, and too few validators/);
    });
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
    for (const words of wrong) expect(await online(...words), words.join(" ")).not.to.include("accepted");
    const required = { "--challenge": hex(CHALLENGE), "--audience": "gate", "--scope": "geo:u33" };
    for (const omitted of Object.keys(required)) {
      const rest = Object.entries(required).filter(([option]) => option !== omitted);
      expect(await verdict("cert", "verify", file("presentation"), ...rest.flat())).not.to.equal("accepted");
    }
    expect(await verdict("cert", "verify", file("certificate"), "--offline")).to.equal("option-missing");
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
