/** An honest owner or proposer among members that are silent or lie. */
import { expect } from "chai";

import { concatBytes } from "../../../../src/base/crypto/bytes.js";
import { CURVES, scalarBytes } from "../../../../src/base/crypto/ecdsa/curve.js";
import type { Engine } from "../../../../src/base/crypto/ecdsa/engine.js";
import { TooFewMembers } from "../../../../src/base/crypto/ecdsa/errors.js";
import {
  type Answer,
  decodeEcdsaAnswer,
  encodeEcdsaAnswer,
  type Step,
} from "../../../../src/base/crypto/ecdsa/messages.js";
import { DEMOTION_MS } from "../../../../src/base/crypto/ecdsa/peers.js";
import { isShareOf, publicKeyOf } from "../../../../src/base/crypto/ecdsa/term.js";
import {
  ANSWER_TIMEOUT_MS,
  type Fault,
  MAXIMUM_MESSAGE,
  type Transport,
} from "../../../../src/base/crypto/ecdsa/types.js";
import { IS_LONG_RUN } from "../../../long-run.js";
import {
  alterations,
  complainsFalsely,
  dealsWrong,
  expectNamed,
  flipped,
  intercepting,
  type Interception,
  masksWrong,
  sealsGarbage,
  silent,
} from "./cheats.js";
import { BOTH_CURVES, expectSigns, refusalOf } from "./checks.js";
import { Committee, committeeWithKey, engine, random } from "./committee.js";

const SHARING_STEPS: readonly Step[] = ["termKey", "dealKey", "takeKey"];
const BLAME_STEPS: readonly Step[] = ["testify", "account", "dispute"];

function answering<S extends Step>(step: S, change: (answer: Answer<S>) => Answer<S>): Interception {
  return async (request, deliver) => encodeEcdsaAnswer(step, change(decodeEcdsaAnswer(await deliver(request), step)));
}

const wrongPart: Interception = async (request, deliver) => flipped(await deliver(request));

for (const curve of BOTH_CURVES) {
  describe(`threshold ECDSA with faulty members, on ${curve}`, () => {
    let committee: Committee;
    before(async () => void (committee = await committeeWithKey(curve, 4)));

    /** Runs `work` while the seat is a process with another engine. */
    async function lying<T>(seat: number, liar: Engine, work: () => Promise<T>): Promise<T> {
      const honest = committee.member(seat);
      committee.restart(seat, { engine: liar });
      return work().finally(() => committee.members.set(seat, honest));
    }

    async function faultsOfSigning(transport?: Transport): Promise<Fault[]> {
      const peers = committee.peers(transport);
      expect((await expectSigns(committee, peers)).attempts).to.be.at.most(2);
      return peers.faults;
    }

    /** Hands the key over within the committee, which then goes on with its previous sharing. */
    async function faultsOfHandover(transport?: Transport): Promise<Fault[]> {
      const { key } = committee;
      const peers = committee.peers(transport);
      try {
        const voters = await committee.share(peers, committee, peers);
        expect(publicKeyOf(committee.key)).to.deep.equal(publicKeyOf(key));
        const honest = committee.seats.filter((seat) => peers.faults.every((fault) => fault.seat !== seat));
        expect(voters).to.include.members(honest);
        expect(honest.filter((seat) => !isShareOf(engine, committee.shareOf(seat), seat))).to.deep.equal([]);
        return peers.faults;
      } finally {
        committee.key = key;
      }
    }

    function expectConvicted(faults: readonly Fault[], seat: number, words: string): void {
      expectNamed(faults, seat);
      expect(
        faults
          .filter(({ isProven }) => isProven)
          .map(({ reason }) => reason)
          .join(),
      ).to.include(words);
    }

    describe("f silent or lying members stop a signature or handover, or get an honest one named, also by repeating a dealing or by a complaint about other data", () => {
      const lies: readonly (readonly [string, number, Engine, string])[] = [
        ["a wrong share of the nonce", 2, dealsWrong(0), "wrong share of a nonce"],
        ["a wrong share of the blind", 3, dealsWrong(1), "wrong share of a nonce"],
        ["shares that do not open", 1, sealsGarbage, "wrong share of a nonce"],
        ["a false complaint", 2, complainsFalsely, "false complaint"],
        ["wrong masks of the seat that opens", 1, masksWrong, "wrong mask"],
        ["wrong masks of another seat", 3, masksWrong, "wrong mask"],
      ];
      for (const [lie, seat, liar, words] of lies) {
        it(`signs after ${lie}`, async () => {
          const faults = await lying(seat, liar, faultsOfSigning);
          expectConvicted(faults, seat, words);
        });
      }

      it("signs after a wrong part, and never asks its sender again", async () => {
        const peers = committee.peers(intercepting(committee.deliver, 2, "sign", wrongPart));
        await expectSigns(committee, peers);
        expectConvicted(peers.faults, 2, "does not prove its part");
        committee.time += 10 * DEMOTION_MS;
        expect(peers.preferred()).to.deep.equal([1, 3, 4]);
      });

      it("blames once for concurrent signatures, also for one that fails after that blame", async () => {
        let [parts, blames] = [0, 0];
        const late: Interception = async (request, deliver) => {
          if (++parts === 3) await runs[0];
          return wrongPart(request, deliver);
        };
        const mute: Interception = () => (blames++, Promise.reject(new Error("timed out")));
        const peers = committee.peers(
          intercepting(intercepting(committee.deliver, 2, "sign", late), 2, "testify", mute),
        );
        const runs: Promise<{ attempts: number }>[] = [1, 2, 3].map(() => expectSigns(committee, peers));
        expect((await Promise.all(runs)).map(({ attempts }) => attempts)).to.deep.equal([2, 2, 2]);
        expect(blames).to.equal(1);
        expectNamed(peers.faults, 2);
      });

      it("signs after a member reports spoilt shares and proves a part instead", async () => {
        const spoilt = answering("sign", () => ({ kind: "spoilt", value: {} }));
        expectConvicted(
          await faultsOfSigning(intercepting(committee.deliver, 1, "sign", spoilt)),
          1,
          "names no dealer",
        );
      });

      it("signs after a member repeats the dealing of another", async () => {
        const copy: Interception = (request) => committee.deliver(1, request);
        expectNamed(await faultsOfSigning(intercepting(committee.deliver, 2, "dealNonce", copy)), 2);
      });

      it("signs after a member calls a valid term key stale", async () => {
        const stale = answering("dealNonce", () => ({ kind: "stale", value: 1 }));
        expectNamed(await faultsOfSigning(intercepting(committee.deliver, 2, "dealNonce", stale)), 2);
      });

      it("signs after a cheater takes the longest time for every answer", async () => {
        const slow: Transport = async (seat, request) => {
          const answer = await committee.deliver(seat, request);
          if (seat === 3) committee.time += ANSWER_TIMEOUT_MS;
          return answer;
        };
        expectConvicted(await lying(3, masksWrong, () => faultsOfSigning(slow)), 3, "wrong mask");
      });

      it("hands over after wrong shares, shares that do not open, and a false complaint", async () => {
        expectConvicted(await lying(1, dealsWrong(0), faultsOfHandover), 1, "wrong share of a key");
        expectConvicted(await lying(2, sealsGarbage, faultsOfHandover), 2, "wrong share of a key");
        expectConvicted(await lying(4, complainsFalsely, faultsOfHandover), 4, "false complaint");
      });

      it("hands over after a member repeats the dealing of another", async () => {
        const copy: Interception = (request) => committee.deliver(1, request);
        expectConvicted(await faultsOfHandover(intercepting(committee.deliver, 2, "dealKey", copy)), 2, "of seat 1");
      });

      it("judges a complaint that names another dealer than its opening, or no dealer, as false", async () => {
        for (const dealer of [2, 3]) {
          const other = answering("takeKey", (answer) =>
            answer.kind === "vote" ? answer : { ...answer, value: { ...answer.value, dealer } },
          );
          const faults = await lying(4, complainsFalsely, () =>
            faultsOfHandover(intercepting(committee.deliver, 4, "takeKey", other)),
          );
          expectConvicted(faults, 4, "false complaint");
        }
      });

      it("makes a key and signs in f + 1 attempts with two liars among seven", async () => {
        const seven = new Committee(curve, 7);
        seven.restart(3, { engine: dealsWrong(0) });
        const proposer = seven.peers(silent(seven.deliver, 1));
        expect(await seven.share(proposer)).to.deep.equal([2, 4, 5, 6, 7]);
        expectNamed(proposer.faults, 1, 3);
        seven.restart(3);
        await seven.share(seven.peers(), seven);
        seven.restart(2, { engine: dealsWrong(0) });
        const owner = seven.peers(intercepting(seven.deliver, 6, "sign", wrongPart));
        expect((await expectSigns(seven, owner)).attempts).to.equal(3);
        expectNamed(owner.faults, 2, 6);
      });
    });

    // The handling of answers does not depend on the curve.
    const steps: readonly Step[] = [...SHARING_STEPS, "dealNonce", "sign", ...BLAME_STEPS];
    for (const step of IS_LONG_RUN || curve === "p256" ? steps : []) {
      describe(`the answer to ${step}`, () => {
        const isBlame = BLAME_STEPS.includes(step);
        /** An answer of an earlier run. */
        let earlier: Uint8Array;

        /** Seat 1 has the fault. It also uses wrong masks if the step is one of blame, which then has all its steps. */
        async function faultsWith(interception: Interception): Promise<Fault[]> {
          let isReached = false;
          const transport = intercepting(committee.deliver, 1, step, (request, deliver) => {
            isReached = true;
            return interception(request, deliver);
          });
          const run = (): Promise<Fault[]> =>
            (SHARING_STEPS.includes(step) ? faultsOfHandover : faultsOfSigning)(transport);
          const faults = await (isBlame ? lying(1, masksWrong, run) : run());
          expect(isReached, "the step is reached").to.equal(true);
          return faults;
        }

        it("stays valid if the request is repeated", async () => {
          const faults = await faultsWith(async (request, deliver) => {
            earlier = await deliver(request);
            if (["sign", "account", "dispute"].includes(step)) {
              expect((await refusalOf(deliver(request))).code).to.equal("ecdsa-nonce-gone");
            } else await deliver(request);
            return earlier;
          });
          expect(faults.map(({ seat, reason }) => [seat, reason])).to.deep.equal(
            isBlame ? [[1, "it used a wrong mask"]] : [],
          );
        });

        it("names only its sender, and proves nothing, if it is dropped", async () => {
          const faults = await faultsWith((request, deliver) =>
            deliver(request).then(() => Promise.reject(new Error("timed out"))),
          );
          expect(faults.map(({ seat, isProven }) => [seat, isProven])).to.deep.equal([[1, false]]);
        });

        it("names no other seat if it is repeated from an earlier run", async () => {
          // A term key is the same in all runs.
          expectNamed(await faultsWith(async () => earlier), ...(step === "termKey" ? [] : [1]));
        });

        it("names only its sender if any field is altered", async () => {
          for (const field of alterations(earlier).keys()) {
            const faults = await faultsWith(
              async (request, deliver) => alterations(await deliver(request))[field] as Uint8Array,
            );
            expectNamed(faults, 1);
          }
        });
      });
    }

    it("convicts the sender of malformed points, scalars and dealings", async () => {
      const { order, Point } = CURVES[curve];
      const point = Point.BASE.toBytes(false);
      const dealt = (change: object): Interception =>
        answering(
          "dealNonce",
          ({ value }) => ({ kind: "dealing", value: { ...(value as object), ...change } }) as Answer<"dealNonce">,
        );
      const cases: readonly (readonly [Step, Interception, string])[] = [
        ["dealNonce", dealt({ commitments: concatBytes(point, new Uint8Array(65)) }), "commitments[1]: is not"],
        ["dealNonce", dealt({ commitments: concatBytes(flipped(point), point) }), "commitments[0]: is not"],
        ["dealNonce", dealt({ commitments: concatBytes(point, point, point) }), "must have 130 bytes"],
        ["dealNonce", dealt({ sealed: [random(112)] }), "must have 3 items"],
        ["dealNonce", answering("dealNonce", () => ({ kind: "stale", value: 4 })), "must be a signer"],
        ["dealNonce", async () => new Uint8Array(MAXIMUM_MESSAGE + 1), "above the limit"],
        [
          "sign",
          answering("sign", () => ({ kind: "part", value: concatBytes(scalarBytes(1n), scalarBytes(order)) })),
          "not below the order",
        ],
      ];
      for (const [step, interception, words] of cases) {
        expectConvicted(await faultsOfSigning(intercepting(committee.deliver, 2, step, interception)), 2, words);
      }
    });

    it("asks a silent member last, and only for a time", async () => {
      let isDown = true;
      const peers = committee.peers((seat, request) =>
        silent(committee.deliver, ...(isDown ? [1] : []))(seat, request),
      );
      await expectSigns(committee, peers);
      isDown = false;
      expect(peers.preferred()).to.deep.equal([2, 3, 4, 1]);
      committee.time += DEMOTION_MS;
      expect(peers.preferred()).to.deep.equal([1, 2, 3, 4]);
    });

    it("reports every seat that failed if more than f do, and signs as soon as they are back", async () => {
      let down = [1, 3];
      const peers = committee.peers((seat, request) => silent(committee.deliver, ...down)(seat, request));
      const error = await refusalOf(committee.sign(peers, random(8)));
      expect(error).to.be.instanceOf(TooFewMembers).and.to.include({ code: "ecdsa-too-few" });
      expectNamed((error as TooFewMembers).faults, 1, 3);
      expect((await refusalOf(committee.share(peers, committee, peers))).code).to.equal("ecdsa-too-few");
      down = [];
      await expectSigns(committee, peers);
    });

    it("names no member for a restart, or for an aborted run", async () => {
      const peers = committee.peers();
      await expectSigns(committee, peers);
      committee.restart(2);
      expect((await expectSigns(committee, peers)).attempts).to.equal(2);
      expect(peers.faults).to.deep.equal([]);

      const abort = new AbortController();
      const aborting = committee.peers(
        intercepting(committee.deliver, 1, "sign", () => {
          abort.abort(new Error("stopped"));
          return Promise.reject(abort.signal.reason as Error);
        }),
      );
      expect(await committee.sign(aborting, random(8), abort.signal).catch((error: unknown) => error)).to.equal(
        abort.signal.reason,
      );
      expect(aborting.faults).to.deep.equal([]);
    });

    it("goes on without a member that has a new term key for every order", async () => {
      const restarting: Interception = (request, deliver) => {
        committee.restart(1);
        return deliver(request);
      };
      const peers = committee.peers(intercepting(committee.deliver, 1, "dealNonce", restarting));
      expect((await expectSigns(committee, peers)).attempts).to.equal(3);
      expectNamed(peers.faults, 1);
    });
  });
}
