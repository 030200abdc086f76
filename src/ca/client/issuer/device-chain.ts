/** A device's issuer chain (docs/protocol.md, section 27.4): the newest that verifies under its pinned root. */
import { Refusal } from "../../../base/encoding/refusal.js";
import { readIfPresent, writeAtomically } from "../../../base/runtime/atomic-file.js";
import { seconds } from "../../../base/runtime/clock.js";
import { SwarmkeepError } from "../../../base/runtime/errors.js";
import { GatherError } from "../../../committee/core/gather.js";
import { decodeBundle } from "../../core/bundle.js";
import {
  CHAIN_PATH,
  type IssuerChain,
  MAXIMUM_CHAIN_LENGTH,
  usableIssuers,
  verifyIssuerChain,
} from "../../core/issuer/chain.js";
import type { IssuanceContext } from "../device/issuance.js";
import { tooFewAnswers } from "../device/refusals.js";
import { damagedFile } from "../device/store.js";

export interface ChainAsking {
  readonly signal: AbortSignal | undefined;
  readonly onWarning: (warning: SwarmkeepError) => void;
}

/** Seconds for which members are not asked again. */
const FRESH_SECONDS = 20;
/** Codes of a member without a chain, and of one of a release without the issuer. */
const NO_CHAIN: ReadonlySet<string> = new Set(["no-root-document", "not-found"]);

export class DeviceChain {
  readonly #context: IssuanceContext;
  #chain: IssuerChain | undefined;
  #askedAt = -Infinity;

  constructor(context: IssuanceContext) {
    this.#context = context;
  }

  /**
   * Returns the newest chain of f + 1 members, so that dishonest ones cannot hide the revocation of an issuer; or the
   * stored one, if it is newer or they do not answer.
   * @param isUrgent whether to ask even if members were asked within 20 s
   * @throws SwarmkeepError `no-p256-issuer`, `too-few-validators`, `device-folder-damaged`
   */
  async newest({ signal, onWarning }: ChainAsking, isUrgent = false): Promise<IssuerChain> {
    const { store, mesh, clock } = this.#context;
    const now = seconds(clock);
    if (this.#chain !== undefined && !isUrgent && Math.abs(now - this.#askedAt) < FRESH_SECONDS) return this.#chain;
    const path = store.folder.file("issuer-chain.cbor");
    const verify = await this.#verifier();
    const stored = (this.#chain ??= await storedChain(path, verify));
    let newest = stored;
    const ask = (): Promise<GatherError<unknown> | undefined> =>
      this.#ask(signal, (body) => {
        const chain = verify(body);
        if (chain.sequence > (newest?.sequence ?? 0)) newest = chain;
      });
    let failure = await ask();
    // The device may know only members that are gone, or only the group keys of an earlier generation.
    const isOutdated =
      failure !== undefined || usableIssuers(newest as IssuerChain, mesh.trust.generation, now).length === 0;
    if (isOutdated && (await mesh.refresh([], signal))) failure = await ask();
    if (newest === undefined) throw noChain(failure as GatherError<unknown>);
    if (newest !== stored) await writeAtomically(path, newest.encoded);
    if (failure !== undefined) onWarning(tooFewAnswers(failure));
    [this.#chain, this.#askedAt] = [newest, now];
    return newest;
  }

  async #verifier(): Promise<(encoded: Uint8Array) => IssuerChain> {
    const { store, mesh, checks } = this.#context;
    // A bundle is stored only if its root is the pinned one.
    const { root: rootCertificate } = decodeBundle((await store.bundle()) as Uint8Array);
    return (encoded) => verifyIssuerChain(encoded, { meshId: mesh.trust.meshId, rootCertificate }, checks.device);
  }

  /** @returns the error if fewer than f + 1 members gave a chain that `take` accepts */
  async #ask(
    signal: AbortSignal | undefined,
    take: (body: Uint8Array) => void,
  ): Promise<GatherError<unknown> | undefined> {
    const { mesh } = this.#context;
    const request = { method: "GET", path: CHAIN_PATH.chain, maximumAnswerBytes: MAXIMUM_CHAIN_LENGTH } as const;
    try {
      const needed = mesh.quorum.f + 1;
      await mesh.ask(
        needed,
        async (member, stop) => take((await mesh.request(member, { ...request, signal: stop })).body),
        { signal },
      );
      return undefined;
    } catch (error) {
      if (error instanceof GatherError) return error;
      throw error;
    }
  }
}

async function storedChain(
  path: string,
  verify: (encoded: Uint8Array) => IssuerChain,
): Promise<IssuerChain | undefined> {
  const stored = await readIfPresent(path, MAXIMUM_CHAIN_LENGTH);
  try {
    return stored && verify(stored);
  } catch (error) {
    // Not replaced silently: it is the record of the highest sequence number.
    throw error instanceof Refusal ? damagedFile(path, error) : error;
  }
}

function noChain(failure: GatherError<unknown>): SwarmkeepError {
  const isAbsent = failure.failures.some(({ error }) => error instanceof SwarmkeepError && NO_CHAIN.has(error.code));
  if (!isAbsent) return tooFewAnswers(failure);
  return new SwarmkeepError("the validators of this mesh have no P-256 issuer", {
    kind: "refused",
    code: "no-p256-issuer",
    advice: "Ask the founder to add it (docs/issuer.md), or use the issuer ed25519.",
    cause: failure,
  });
}
