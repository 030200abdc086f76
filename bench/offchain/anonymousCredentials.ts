/** Processor time of the operations with anonymous credentials, as the median of several runs, and the size of a presentation. */
import {
  presentToVerifier,
  verifyAnonymousPresentation,
} from "../../src/attestation/core/anonymous/anonymous-presentation.js";
import { claimOf } from "../../src/attestation/core/anonymous/credential.js";
import { blind } from "../../src/attestation/core/anonymous/credential-issuance.js";
import { commit, decodeScalar, g1 } from "../../src/base/crypto/group.js";
import { contribute } from "../../src/attestation/core/anonymous/key-dealing.js";
import { encodeKeyDealings } from "../../src/attestation/core/anonymous/messages.js";
import { blstBls } from "../../src/base/runtime/blst.js";
import { MAXIMUM_COMMITTEE, quorumOf } from "../../src/base/statements/quorum.js";
import { openKey } from "../../src/attestation/node/anonymous/opening.js";
import { NOW, seed, trust } from "../../test/ca/core/fixtures.js";
import { Dealer, POLICY, random } from "../../test/attestation/anonymous/dealer.js";
import type { OffchainFigure } from "../figure.js";
import { WARM_UP_TURNS, median } from "../ratio.js";

async function milliseconds(work: () => unknown, turns = 15): Promise<number> {
  const times: number[] = [];
  for (let turn = -WARM_UP_TURNS; turn < turns; turn++) {
    const start = process.cpuUsage();
    await work();
    const { user, system } = process.cpuUsage(start);
    if (turn >= 0) times.push((user + system) / 1_000);
  }
  return median(times);
}

/** One member verifies the dealings of the largest committee, and computes its shares. */
function openLargest(): Promise<number> {
  const holders = Array.from({ length: MAXIMUM_COMMITTEE }, (_, i) => ({
    seat: i + 1,
    secret: seed(`${i}`).fill(1, 0, 1),
  }));
  const identities = holders.map(({ secret }) => commit(g1, decodeScalar(g1, secret)));
  const round = { separator: seed("separator"), number: 1, epoch: 1, identities };
  const dealers = holders.slice(0, quorumOf(MAXIMUM_COMMITTEE).t);
  const contributions = dealers.map((dealer) => contribute(round, dealer, blstBls, random));
  const dealings = encodeKeyDealings({ excluded: [], contributions });
  return milliseconds(() => openKey(round, dealings, holders[0] as (typeof holders)[number], blstBls), 3);
}

async function measure(): Promise<Record<keyof typeof UNITS, number>> {
  const dealer = new Dealer();
  const held = dealer.held();
  const session = { sessionKey: seed("session key"), challenge: seed("challenge"), policy: POLICY };
  const presentation = presentToVerifier(held, session, random);
  const [shares, { claim, request }] = [dealer.sharesOf(1), blind(claimOf(POLICY, 1), random)];
  return {
    anonymousPresentationBytes: presentation.length,
    anonymousProofMilliseconds: await milliseconds(() => presentToVerifier(held, session, random)),
    anonymousVerifyMilliseconds: await milliseconds(() =>
      verifyAnonymousPresentation(presentation, session, trust, NOW, blstBls),
    ),
    credentialPartMilliseconds: await milliseconds(() => shares.sign(claim, request)),
    credentialKeyMilliseconds32: await openLargest(),
  };
}

const UNITS = {
  anonymousPresentationBytes: "bytes",
  anonymousProofMilliseconds: "ms of processor time",
  anonymousVerifyMilliseconds: "ms of processor time",
  credentialPartMilliseconds: "ms of a member's processor time",
  credentialKeyMilliseconds32: "ms of a member's processor time, for the dealings of 22 of 32",
} as const;

export const anonymousCredentials: readonly OffchainFigure[] = Object.entries(UNITS).map(([operation, unit]) => ({
  operation,
  unit,
  goal: undefined,
  best: undefined,
  source: undefined,
  measure,
}));
