/** The requests of devices and their registrar. Each uses the library's defaults, and every failure is recorded. */
import { bytesToHex } from "@noble/hashes/utils.js";

import { pause, untilAborted } from "../../../src/base/runtime/clock.js";
import { REVOCATION_REASON } from "../../../src/base/statements/cose.js";
import { revokeDevices, revokedAlready } from "../../../src/fleet/revocation.js";
import { decodeCrl } from "../../../src/ca/core/x509/x509-crl.js";
import { withLedger, withSender } from "../../../src/committee/client/ledger.js";
import { openValidators } from "../../../src/ca/client/swarm-signature.js";
import type { Agent } from "../../../src/device/agent.js";
import { LIMIT_SECONDS } from "./checker.js";
import type { Consortium } from "./consortium.js";
import type { Fleet } from "./fleet.js";
import { type Operation, type Recorder, eventsOf, now } from "./history.js";

const PAUSE_MILLISECONDS = { afterSuccess: 3_000, afterFailure: 15_000 } as const;
const ATTEMPTS = 8;
/** Requests may outlast their limit, so that the history shows how late they were. */
const PATIENCE_MILLISECONDS = 2_000 * LIMIT_SECONDS.request;
const REASON = REVOCATION_REASON.keyCompromise;

export class Workload {
  readonly #consortium: Consortium;
  readonly #recorder: Recorder;
  readonly #stop: AbortSignal;

  constructor(consortium: Consortium, recorder: Recorder, stop: AbortSignal) {
    this.#consortium = consortium;
    this.#recorder = recorder;
    this.#stop = stop;
  }

  /** Lets one device after the other enrol, use half of its quota, fetch the CRL, and end with the given request. */
  async run(fleet: Fleet, last?: "revoke" | "revoke itself"): Promise<void> {
    while (!this.#stop.aborted) {
      const { agent } = await fleet.next();
      let isWell = await this.#request(agent, "enrol");
      for (let count = 1; isWell && count < fleet.quota / 2; count++) isWell = await this.#request(agent, "renew");
      if (isWell) await this.#request(agent, "fetch CRL");
      if (isWell && last !== undefined) await this.#request(agent, last);
      await agent.close();
    }
  }

  /** Returns whether the request was acknowledged. A device repeats it after a failure, so it has to outlast outages. */
  async #request(agent: Agent, operation: Operation, attempts = ATTEMPTS): Promise<boolean> {
    if (this.#stop.aborted || attempts === 0) return false;
    const [began, signal] = [now(), AbortSignal.timeout(PATIENCE_MILLISECONDS)];
    const outcome = await untilAborted(this.#perform(agent, operation, signal), signal).then(
      (certificate) => (certificate ? { serial: bytesToHex(certificate.serial) } : {}),
      (error: unknown) => ({ error: String(error) }),
    );
    this.#recorder.add("request", { operation, device: agent.provisioning.index, began, ...outcome });
    const hasFailed = "error" in outcome;
    await pause(PAUSE_MILLISECONDS[hasFailed ? "afterFailure" : "afterSuccess"], this.#stop);
    return !hasFailed || this.#request(agent, operation, attempts - 1);
  }

  async #perform(agent: Agent, operation: Operation, signal: AbortSignal): Promise<{ serial: Uint8Array } | void> {
    switch (operation) {
      case "enrol":
      case "renew":
        return agent[operation]({ x509: true, signal });
      case "fetch CRL":
        return this.#recordCrl(await agent.crl(signal));
      case "revoke itself":
        return agent.revoke(REASON, { signal });
      case "revoke":
        return this.#revoke(agent.provisioning.index);
    }
  }

  /** A device counts as revoked if the list has all its certificates. */
  #recordCrl(encoded: Uint8Array): void {
    const { thisUpdate: issued, nextUpdate: expires, entries } = decodeCrl(encoded);
    const listed = new Set(entries.map(({ serial }) => bytesToHex(serial)));
    const requests = eventsOf(this.#recorder.history, "request").filter(({ serial }) => serial !== undefined);
    const revoked = new Set(requests.map(({ device }) => device));
    for (const { device, serial = "" } of requests) if (!listed.has(serial)) revoked.delete(device);
    const range = { from: 0, to: Number.MAX_SAFE_INTEGER };
    this.#recorder.add("list", { form: "CRL", issued, expires, ...range, revoked: [...revoked] });
  }

  /** Takes the steps of `swarmkeep revoke`, with new connections. */
  #revoke(index: number): Promise<void> {
    const { mesh, wallet } = this.#consortium.registrar;
    return withLedger(mesh, async (ledger) => {
      if ((await revokedAlready(ledger, [index])).length > 0) return;
      const validators = await openValidators(ledger);
      await withSender(ledger.endpoint, wallet, (sender) =>
        revokeDevices(ledger, validators, sender, wallet, { indexes: [index], reason: REASON }),
      ).finally(() => validators.close());
    });
  }
}
