/**
 * Answers probes (docs/protocol/committee.md, section 3.1), whether or not this validator has a seat. Only current
 * members may probe, up to the limit in the mesh's parameters; other requests are rejected before anything is computed.
 */
import { fromHex0x } from "../../../base/encoding/hex.js";
import { type TlsIdentity, signWithTlsKey } from "../../../base/net/tls-identity.js";
import { decodeProbe, encodeEcho, encodeProbeAnswer, signSteps } from "../../core/probe.js";
import { SwarmkeepError } from "../../../base/statements/errors.js";
import { type Caller, expectValidator } from "../network/caller.js";
import type { MeshContext } from "../mesh-context.js";
import { probeWork } from "./probe-work.js";
import type { SigningStatus } from "../signing-status.js";

/** Multiplier on the probe limit, since a member that restarts begins probing again. */
const STARTS = 2;
/** Echo requests in each probe: one opens the connection, and one measures the round trip. */
const ECHOES = 2;

export interface ProbedOptions {
  readonly context: MeshContext;
  readonly signingStatus: Pick<SigningStatus, "committee" | "projection">;
  readonly identity: TlsIdentity;
  readonly account: string;
}

interface Asked {
  echoes: number;
  works: number;
  isAtWork: boolean;
}

export class Probed {
  readonly #options: ProbedOptions;
  readonly #account: Uint8Array;
  /** Request counters for `#epoch`, by the probing member's account. */
  readonly #asked = new Map<string, Asked>();
  #epoch = 0;

  constructor(options: ProbedOptions) {
    this.#options = options;
    this.#account = fromHex0x(options.account);
  }

  /**
   * Returns a probe's challenge unchanged, so that the caller can measure the round trip.
   * @throws Refusal; SwarmkeepError `wrong-epoch`, `too-many-probes`
   */
  echo(body: Uint8Array, caller: Caller): Uint8Array {
    const { epoch, challenge } = decodeProbe(body);
    const asked = this.#expectAsker(epoch, caller);
    asked.echoes = this.#expectBelow(asked.echoes, ECHOES);
    return encodeEcho(challenge);
  }

  /**
   * Computes the work of a probe.
   * @param channel binding of the connection, 32 bytes
   * @throws the errors of `echo`, and SwarmkeepError `probe-under-way`
   */
  async work(body: Uint8Array, caller: Caller, channel: Uint8Array): Promise<Uint8Array> {
    const { epoch, challenge } = decodeProbe(body);
    const asked = this.#expectAsker(epoch, caller);
    if (asked.isAtWork) {
      throw new SwarmkeepError("the work of this member's last probe is not complete", {
        kind: "refused",
        code: "probe-under-way",
        advice: "Wait for its response.",
      });
    }
    asked.works = this.#expectBelow(asked.works, 1);
    asked.isAtWork = true;
    try {
      const { context, identity } = this.#options;
      const subject = { account: this.#account, challenge, channel };
      const work = await probeWork(subject);
      const signatures = signSteps(context.separators.anchor, subject, work, (message) =>
        signWithTlsKey(identity, message),
      );
      return encodeProbeAnswer({ work, signatures });
    } finally {
      asked.isAtWork = false;
    }
  }

  #expectAsker(epoch: number, caller: Caller): Asked {
    const { account } = expectValidator(caller);
    const { committee } = this.#options.signingStatus;
    if (epoch !== committee?.epoch) {
      throw new SwarmkeepError(
        `the probe is for epoch ${epoch}, but the committee in office is that of epoch ${committee?.epoch ?? 0}`,
        {
          kind: "refused",
          code: "wrong-epoch",
          advice: "Try again when both validators have read the same blocks.",
          details: { epoch, expected: committee?.epoch ?? 0 },
        },
      );
    }
    if (this.#epoch !== epoch) {
      this.#epoch = epoch;
      this.#asked.clear();
    }
    const key = account.toLowerCase();
    const asked = this.#asked.get(key) ?? { echoes: 0, works: 0, isAtWork: false };
    this.#asked.set(key, asked);
    return asked;
  }

  /**
   * Throws if a member has used up its probes of this epoch.
   * @returns the count including this probe
   */
  #expectBelow(count: number, each: number): number {
    const limit =
      STARTS * each * Number(this.#options.signingStatus.projection.genesis?.parameters.probesPerEpoch ?? 0n);
    if (count < limit) return count + 1;
    throw new SwarmkeepError(`this member has probed ${count} times in epoch ${this.#epoch}, which is the limit`, {
      kind: "refused",
      code: "too-many-probes",
      advice: "Wait for the next epoch.",
      details: { count, limit },
    });
  }
}
