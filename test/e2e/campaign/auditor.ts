/** Records what the ledger and the members have stored. It reads the nodes past their faulty endpoints. */
import { toQuantity } from "ethers";

import { FleetRecord } from "../../../src/fleet/fleet-record.js";
import { revokedAlready } from "../../../src/fleet/revocation.js";
import { WORD_BITS } from "../../../src/ca/core/drl.js";
import { type MeshLedger, blockTime, withLedger } from "../../../src/committee/client/ledger.js";
import type { Consortium } from "./consortium.js";
import { type Recorder, eventsOf, now } from "./history.js";

/** `Offence` of IValidatorRegistry.sol. */
const OFFENCES = ["BadDealing", "BadComplaint", "MissingDealing", "Equivocation"];

/** Decodes the entries of `Revoked` without the validators' code: each has a word's position in 4 bytes, and its mask. */
function devicesIn(entries: string): number[] {
  return (entries.slice(2).match(/.{72}/g) ?? []).flatMap((entry) => {
    const first = WORD_BITS * Number.parseInt(entry.slice(0, 8), 16);
    const bits = [...BigInt(`0x${entry.slice(8)}`).toString(2)].reverse();
    return bits.flatMap((value, bit) => (value === "1" ? first + bit : []));
  });
}

export class Auditor {
  readonly #consortium: Consortium;
  readonly #recorder: Recorder;
  /** The last block whose events are recorded. */
  #read = 0;

  constructor(consortium: Consortium, recorder: Recorder) {
    this.#consortium = consortium;
    this.#recorder = recorder;
  }

  /** Records new events, and each node's hashes of the newest block and of the one that was the newest before. */
  readLedger(): Promise<void> {
    return this.#withLedger(async ({ endpoint, contracts: { revocations, registry, groupKeys } }) => {
      const [recorder, from, to] = [this.#recorder, this.#read + 1, await endpoint.newestBlock()];
      if (to < from) return;
      const timed = async <Args>(logs: Promise<{ args: Args; blockNumber: number }[]>) =>
        Promise.all((await logs).map(async (log) => [log.args, await blockTime(endpoint, log.blockNumber)] as const));
      const [revoked, slashed, offices] = await Promise.all([
        timed(revocations.queryFilter(revocations.filters.Revoked(), from, to)),
        timed(registry.queryFilter(registry.filters.Slashed(), from, to)),
        timed(groupKeys.queryFilter(groupKeys.filters.ProbationBegan(), from, to)),
      ]);
      this.#read = to;
      for (const [[, , entries], time] of revoked)
        for (const device of devicesIn(entries)) recorder.add("revoked", { device, time });
      for (const [{ account, offence }, time] of slashed)
        recorder.add("slashed", { account, offence: OFFENCES[Number(offence)] ?? "unknown", time });
      for (const [{ epoch }, time] of offices) recorder.add("rotated", { epoch: Number(epoch), time });
      for (const [i, node] of (endpoint.members ?? []).entries()) {
        for (const number of [from - 1, to]) {
          const block = await node.send("eth_getBlockByNumber", [toQuantity(number), false]).catch(() => null);
          if (block !== null) recorder.add("block", { site: i + 1, number, hash: (block as { hash: string }).hash });
        }
      }
    });
  }

  /** Records all certificates and revocations that the mesh knows. */
  audit(): Promise<void> {
    return this.#withLedger(async (ledger) => {
      const began = now();
      const devices = new Set(eventsOf(this.#recorder.history, "request").map(({ device }) => device));
      const serials: string[] = [];
      for (let fleetId = Number(await ledger.contracts.fleets.fleetCount()); fleetId > 0; fleetId--) {
        const record = new FleetRecord({ ledger, wallet: this.#consortium.registrar.wallet, fleetId });
        try {
          for await (const { items } of record.certificates()) serials.push(...items.map(({ serial }) => serial));
        } finally {
          record.close();
        }
      }
      this.#recorder.add("audit", { began, serials, revoked: [...(await revokedAlready(ledger, [...devices]))] });
    });
  }

  #withLedger(work: (ledger: MeshLedger) => Promise<void>): Promise<void> {
    const { mesh } = this.#consortium.registrar;
    return withLedger({ ...mesh, rpc: mesh.rpc.map((url) => `${url}/honest`) }, work);
  }
}
