/** A committee whose members repair shares in one process. */
import type { VerificationKey } from "../../../../src/base/crypto/outcome.js";
import { equalBytes } from "../../../../src/base/crypto/bytes.js";
import { commit, decodeScalar, ed, g1 } from "../../../../src/base/crypto/group.js";
import { blstBls } from "../../../../src/base/runtime/blst.js";
import { CryptoError } from "../../../../src/base/crypto/errors.js";
import { Projection } from "../../../../src/ledger/projection.js";
import { type HttpError, RemoteError } from "../../../../src/base/net/error-body.js";
import { generateTlsKey, tlsIdentity } from "../../../../src/base/net/tls-identity.js";
import { PATH } from "../../../../src/committee/core/api.js";
import { FakeClock } from "../../../../src/base/runtime/clock.js";
import { silentLogger } from "../../../../src/base/runtime/log.js";
import { SwarmkeepError } from "../../../../src/base/statements/errors.js";
import { quorumOf } from "../../../../src/base/statements/quorum.js";
import type { Caller } from "../../../../src/committee/node/network/caller.js";
import type { Committee } from "../../../../src/committee/node/office/committee.js";
import type { Peers } from "../../../../src/committee/node/network/peers.js";
import { RepairHelper } from "../../../../src/committee/node/office/repair-helper.js";
import { repairOwnShare } from "../../../../src/committee/node/office/repair.js";
import { Signer } from "../../../../src/committee/node/signing/signer.js";
import { SigningStatus } from "../../../../src/committee/node/signing-status.js";
import { sharedKeys } from "../../../custody/core/shared-key-fixture.js";
import { address } from "../addresses.js";

export const CEREMONY = 9;
export const LATE = 3;

type Change = (seat: number, path: string, answer: Uint8Array) => Uint8Array;
type Guard = ConstructorParameters<typeof RepairHelper>[2];

const UNGUARDED: Guard = { expectAllowed: async () => undefined, recordHelp: async () => undefined };
export const clock = new FakeClock();
export const identity = await tlsIdentity(await generateTlsKey());

/** A committee of `n`, in which `change` may modify or refuse a helper's response. */
export function world(
  n: number,
  change: Change = (_seat, _path, answer) => answer,
  guardOf = (_seat: number): Guard => UNGUARDED,
) {
  const keys = sharedKeys(n, `repair of ${n}`);
  const seats = Array.from({ length: n }, (_, i) => i + 1);
  const verificationKeys = seats.map((seat) => ({
    seat,
    g1: keys.bls.verificationKeys.get(seat) as Uint8Array,
    ed25519: keys.ed25519.verificationKeys.get(seat) as Uint8Array,
  })) satisfies VerificationKey[];
  const accounts = new Map(seats.map((seat) => [seat, address(200 + seat)]));
  const committee = {
    generation: 1,
    epoch: 2,
    quorum: quorumOf(n),
    keys: { bls: keys.bls.groupKey, ed25519: keys.ed25519.groupKey, verificationKeys },
    accounts,
  } as unknown as Committee;
  const callerOf = (seat: number): Caller => ({
    kind: "validator",
    account: accounts.get(seat) as string,
    tlsKey: identity.spki,
    by: "identity-key",
  });
  const helpers = new Map(
    seats.map((seat) => {
      const projection = new Projection();
      const office = { ceremony: BigInt(CEREMONY) };
      Object.defineProperty(projection, "office", { value: office });
      const signingStatus = new SigningStatus(projection);
      const signer = new Signer({
        seat,
        shares: {
          g1: (keys.blsShares.get(seat) as Uint8Array).slice(),
          ed25519: (keys.edShares.get(seat) as Uint8Array).slice(),
        },
        edKey: keys.ed25519,
        registrySeparator: new Uint8Array(32),
        identity,
        bls: blstBls,
        nowMilliseconds: () => 0,
        assertCanSign: () => signingStatus.assertActiveInstance(),
      });
      Object.assign(signingStatus, {
        committee,
        office,
        signer,
        finalised: { number: 1, timestamp: 1 },
        silence: undefined,
        doubts: () => undefined,
      });
      return [seat, { signingStatus, helper: new RepairHelper(signingStatus, clock, guardOf(seat)) }] as const;
    }),
  );
  /** Transmits an error as in HTTP, which keeps only its message. */
  const remote = (error: unknown): Error => {
    if (error instanceof RemoteError) return error;
    const culprits = error instanceof CryptoError ? error.culprits.join(", ") : "";
    const code = error instanceof SwarmkeepError ? error.code : "internal";
    return new RemoteError("it was refused", {
      status: 403,
      kind: "refused",
      code,
      advice: "Ask another member.",
      details: { culprits },
    } as ConstructorParameters<typeof HttpError>[1]);
  };
  const peersOf = (own: number): Peers => ({
    seats: seats.filter((seat) => seat !== own),
    async post(seat, path, body) {
      const { helper } = helpers.get(seat) as { helper: RepairHelper };
      try {
        const answer =
          path === PATH.repairCommit
            ? await helper.commit(body, callerOf(own))
            : path === PATH.repairPart
              ? helper.part(body, callerOf(own))
              : await helper.sum(body, callerOf(own), peersOf(seat), new AbortController().signal);
        return change(seat, path, answer);
      } catch (error) {
        throw remote(error);
      }
    },
    get: () => Promise.reject(new Error("nothing is got")),
    close: () => undefined,
  });
  const repair = () =>
    repairOwnShare({
      committee,
      ceremony: CEREMONY,
      seat: LATE,
      peers: peersOf(LATE),
      clock: { now: () => clock.now(), sleep: () => new Promise((resolve) => setImmediate(resolve)) },
      log: silentLogger,
      signal: AbortSignal.timeout(300_000),
    });
  const isShare = ({ g1: share, ed25519 }: { g1: Uint8Array; ed25519: Uint8Array }): boolean =>
    equalBytes(share, keys.blsShares.get(LATE) as Uint8Array) &&
    equalBytes(ed25519, keys.edShares.get(LATE) as Uint8Array) &&
    equalBytes(commit(g1, decodeScalar(g1, share)).toBytes(), (verificationKeys[LATE - 1] as VerificationKey).g1) &&
    equalBytes(
      commit(ed, decodeScalar(ed, ed25519)).toBytes(),
      (verificationKeys[LATE - 1] as VerificationKey).ed25519,
    );
  return { committee, helpers, callerOf, peersOf, repair, isShare };
}
