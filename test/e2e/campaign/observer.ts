/** Records what the health checks report, and what a device gets from each single member. */
import { bytesToHex } from "@noble/hashes/utils.js";

import { pause, untilAborted } from "../../../src/base/runtime/clock.js";
import type { MeshTrust } from "../../../src/ca/core/bundle.js";
import type { CommitteeMember } from "../../../src/ca/core/committee-list.js";
import { type DrlHead, WORD_BITS, decodeDrlProof, isListed, verifyDrlHead } from "../../../src/ca/core/drl.js";
import { HeadMemory } from "../../../src/ca/core/head-memory.js";
import { CA_PATH } from "../../../src/ca/core/paths.js";
import { type Order, askOne, checks, clientOf } from "../devices.js";
import { succeed } from "../processes.js";
import { type Consortium, PARAMETERS } from "./consortium.js";
import type { Fleet } from "./fleet.js";
import { type Recorder, eventsOf, now } from "./history.js";
import type { Site } from "./site.js";

const MILLISECONDS = { probes: 2_500, health: 1_000, status: 8_000, answer: 10_000 } as const;
/** A member with an older head has missed a whole interval, so new revocations do not reach its devices. */
const RECENT_SECONDS = 2 * PARAMETERS.headSeconds;

function outcomeOf(work: Promise<unknown>): Promise<{ ok: boolean; detail?: string }> {
  return work.then(
    () => ({ ok: true }),
    (error: unknown) => ({ ok: false, detail: String(error) }),
  );
}

const inTime = <T>(work: Promise<T>): Promise<T> => untilAborted(work, AbortSignal.timeout(MILLISECONDS.answer));

export class Observer {
  readonly #consortium: Consortium;
  readonly #trust: MeshTrust;
  readonly #recorder: Recorder;
  readonly #stop: AbortSignal;
  readonly #seen = new Set<string>();

  constructor(consortium: Consortium, trust: MeshTrust, recorder: Recorder, stop: AbortSignal) {
    this.#consortium = consortium;
    this.#trust = trust;
    this.#recorder = recorder;
    this.#stop = stop;
  }

  async run(fleet: Fleet): Promise<void> {
    const { sites } = this.#consortium;
    await Promise.all([this.#probeAll(fleet), this.#watchStatus(), ...sites.map((site) => this.#watchHealth(site))]);
  }

  async #watchHealth(site: Site): Promise<void> {
    for (; !this.#stop.aborted; await pause(MILLISECONDS.health, this.#stop)) {
      const signs = inTime(site.health()).then(({ state, cause, reason }) => {
        if (state !== "signs") throw new Error(`${state} (${cause}): ${reason}`);
      });
      this.#recorder.add("health", { site: site.number, ...(await outcomeOf(signs)) });
    }
  }

  async #watchStatus(): Promise<void> {
    for (; !this.#stop.aborted; await pause(MILLISECONDS.status, this.#stop)) {
      const signs = succeed([
        "mesh",
        "status",
        "--check",
        "--wait=20s",
        "--mesh",
        this.#consortium.registrar.folder.file("mesh.json"),
      ]);
      this.#recorder.add("status", await outcomeOf(signs));
    }
  }

  /** Asks all members for the same new certificate, again and again. A silent member delays no other one. */
  async #probeAll(fleet: Fleet): Promise<void> {
    const idle = new Set(this.#consortium.sites);
    const probe = async (site: Site, order: Order): Promise<void> => {
      idle.delete(site);
      this.#recorder.add("probe", { site: site.number, ...(await outcomeOf(inTime(this.#probe(site, order)))) });
      idle.add(site);
    };
    while (!this.#stop.aborted) {
      const { agent, keystore } = await fleet.next();
      for (let k = 0; k < fleet.quota && !this.#stop.aborted; k++) {
        const order = {
          provisioning: agent.provisioning,
          identity: keystore.identity,
          k,
          notBefore: Math.floor(now()),
        };
        for (const site of idle) void probe(site, order);
        await pause(MILLISECONDS.probes, this.#stop);
      }
      await agent.close();
    }
  }

  async #probe({ endpoint }: Site, order: Order): Promise<void> {
    const member = this.#trust.committee?.members.find((one) => one.endpoint === endpoint) as CommitteeMember;
    const revocations = eventsOf(this.#recorder.history, "request").filter((one) => one.operation.startsWith("revoke"));
    const words = new Set([0, ...revocations.map(({ device }) => device - (device % WORD_BITS))]);
    const reading = Promise.all([...words].map((from) => this.#readHead(member, from)));
    const [heads] = await Promise.all([reading, askOne(member, order, this.#trust)]);
    const age = Math.floor(now()) - Math.max(...heads.map(({ issued }) => issued));
    if (age > RECENT_SECONDS) throw new Error(`its head is ${age} s old`);
  }

  async #readHead(member: CommitteeMember, from: number): Promise<DrlHead> {
    const client = clientOf(member);
    const request = { method: "GET", path: `${CA_PATH.drlProof}/${from}` } as const;
    const proof = decodeDrlProof((await client.request(request).finally(() => client.close())).body);
    const { issued, expires } = proof.head;
    const name = `${issued} ${from} ${bytesToHex(proof.word)}`;
    if (this.#seen.has(name)) return proof.head;
    verifyDrlHead(proof, this.#trust, "unknown", new HeadMemory(undefined, () => undefined), checks);
    this.#seen.add(name);
    const revoked = Array.from({ length: WORD_BITS }, (_, bit) => from + bit).filter((_, bit) =>
      isListed(proof.word, bit),
    );
    this.#recorder.add("list", { form: "head", issued, expires, from, to: from + WORD_BITS, revoked });
    return proof.head;
  }
}
