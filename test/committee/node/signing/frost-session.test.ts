/** Ed25519 signatures that one member collects from the others. */
import { expect } from "chai";

import { nobleBls } from "../../../../src/base/crypto/bls.js";
import { generateTlsKey, tlsIdentity } from "../../../../src/base/net/tls-identity.js";
import { decodeFrostSignRequest, encodeShareAnswer } from "../../../../src/committee/core/api.js";
import type { Committee } from "../../../../src/committee/node/office/committee.js";
import type { Peers } from "../../../../src/committee/node/network/peers.js";
import { combineShares } from "../../../../src/committee/node/signing/frost-session.js";
import { silentLogger } from "../../../../src/base/runtime/log.js";
import { Signer } from "../../../../src/committee/node/signing/signer.js";
import { sharedKeys } from "../../../custody/core/shared-key-fixture.js";
import { context } from "../../../est/node/est-world.js";

describe("collecting Ed25519 signatures", () => {
  it("signs more messages concurrently than the session limit of one client", async () => {
    const keys = sharedKeys(4, "signers");
    const identity = await tlsIdentity(await generateTlsKey());
    const signers = new Map(
      [1, 2, 3].map((seat) => [
        seat,
        new Signer({
          seat,
          shares: { g1: keys.blsShares.get(seat) as Uint8Array, ed25519: keys.edShares.get(seat) as Uint8Array },
          edKey: keys.ed25519,
          registrySeparator: context.separators.registry,
          identity,
          bls: nobleBls,
          nowMilliseconds: () => 0,
          assertCanSign: () => undefined,
        }),
      ]),
    );
    const at = (seat: number): Signer => signers.get(seat) as Signer;
    const messages = Array.from({ length: 20 }, (_, i) => Uint8Array.of(0x30, i));
    const all = new Set<number>();
    let everybodyCommitted = (): void => undefined;
    const committed = new Promise<void>((resolve) => (everybodyCommitted = resolve));
    const peers = {
      seats: [2, 3],
      async post(seat: number, _: string, body: Uint8Array) {
        const { session, commitments } = decodeFrostSignRequest(body);
        return encodeShareAnswer(await at(seat).share(session, commitments));
      },
    } as unknown as Peers;
    const combining = { committee: { edKey: keys.ed25519 } as Committee, signer: at(1), peers, log: silentLogger };
    const signatures = messages.map((message, i) =>
      combineShares(
        combining,
        {
          message,
          what: `message ${i}`,
          async ask(seat) {
            const { session, commitment } = at(seat).commit(message, `message ${i}`);
            if (all.add(i).size === messages.length) everybodyCommitted();
            await committed;
            return { ...commitment, session };
          },
        },
        new AbortController().signal,
      ),
    );
    for (const signature of await Promise.all(signatures)) expect(signature).to.have.length(64);
  });
});
