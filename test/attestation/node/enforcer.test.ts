import { expect } from "chai";
import { Transaction, dataLength } from "ethers";

import { DeadlineTable, LONG_AGO } from "../../../src/attestation/core/attestation-deadlines.js";
import { AttestationLogState } from "../../../src/attestation/ledger/attestation-log-state.js";
import { Enforcer } from "../../../src/attestation/node/enforcer.js";
import { silentLogger } from "../../../src/base/runtime/log.js";
import { quorumOf } from "../../../src/base/statements/quorum.js";
import { INTERFACES } from "../../../src/ledger/contracts.js";
import { Projection } from "../../../src/ledger/projection.js";
import type { Call, Receipt } from "../../../src/ledger/sender.js";
import { Allowance } from "../../../src/ledger/spending/allowance.js";
import { removeScratchFolders, scratchFolder } from "../../base/runtime/scratch.js";
import { ledgerEvent, registerFleet } from "../../ledger/support/events.js";

const [NOW, WORDS] = [1_800_000_000, 40];

describe("a member that enforces deadlines within a daily limit", () => {
  after(removeScratchFolders);

  it("holds a registrar's device after another's silent fleet has used up its ration", async () => {
    const projection = new Projection().register(AttestationLogState);
    registerFleet(projection, { fleetId: 1, base: 0, count: 256 * WORDS });
    registerFleet(projection, { fleetId: 2, base: 256 * WORDS, count: 1, registrar: `0x${"2".repeat(40)}` });
    for (const fleetId of [1n, 2n]) {
      const args = { fleetId, term: 1n, time: 0n, policy: "0x00" };
      projection.apply(ledgerEvent("attestations", "PolicyChanged", args, { blockNumber: 2 }));
    }
    const table = new DeadlineTable().after(
      Array.from({ length: WORDS + 1 }, (_, word) => ({
        ...(word < WORDS ? { fleetId: 1, deadline: LONG_AGO } : { fleetId: 2, deadline: NOW + 2 }),
        term: 1,
        index: 256 * word,
        issued: LONG_AGO,
      })),
    );

    // At one wei for each byte, a ration pays for one full transaction.
    const allowance = new Allowance({ daemon: "validator run", folder: await scratchFolder(), dailyFees: 160_000n });
    const enforced: number[] = [];
    let nonce = 0;
    async function send({ data, action, ration }: Call): Promise<Receipt> {
      const transaction = Transaction.from({ data, nonce: nonce++, gasLimit: dataLength(data), maxFeePerGas: 1 });
      await allowance.charge(transaction, action, false, ration);
      for (const { word } of INTERFACES.attestations.decodeFunctionData("enforce", data)[0])
        enforced.push(Number(word));
      return { transactionHash: "0x", blockNumber: 3, gasUsed: 0n };
    }
    const signingStatus = { projection, committee: { quorum: quorumOf(4) }, signer: { seat: 1 } } as never;
    const enforcer = new Enforcer({
      address: "0x",
      signingStatus,
      sender: { send },
      staggerSeconds: 0,
      log: silentLogger,
    });
    async function wordsIn(interval: number): Promise<number[]> {
      await enforcer.advance(table, { timestamp: NOW + interval } as never, interval, new AbortController().signal);
      return enforced.splice(0);
    }

    expect(await wordsIn(0)).to.have.length(32);
    expect(await wordsIn(1)).to.deep.equal([]);
    expect(await wordsIn(2)).to.deep.equal([WORDS]);
  });
});
