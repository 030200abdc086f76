/** The longest attestation record, and the time to verify 100,000 batches of the log from one trusted head. */
import { hexlify, keccak256, toBeHex } from "ethers";

import { headAfter } from "../../src/attestation/core/attestation-chain.js";
import {
  MAXIMUM_RECORD_LENGTH,
  attestationPayload,
  encodeAttestationRecord,
} from "../../src/ca/core/attestation-record.js";
import { toBytes } from "../../src/base/crypto/bytes.js";
import { type LogLocation, readBatches } from "../../src/attestation/ledger/attestation-log.js";
import { INTERFACES } from "../../src/ledger/contracts.js";
import { Endpoint } from "../../src/ledger/endpoint.js";
import { LedgerSource } from "../../src/ledger/source.js";
import type { VerifiedHeader } from "../../src/ledger/state-proof.js";
import { KEY_TYPE } from "../../src/base/statements/cose.js";
import { serve } from "../../test/ledger/support/serve.js";
import type { OffchainFigure } from "../figure.js";

export const attestationRecordBytes: OffchainFigure = {
  operation: "attestationRecordBytes",
  unit: "bytes, of a TPM's record with a P-256 key",
  goal: MAXIMUM_RECORD_LENGTH,
  best: undefined,
  source: undefined,

  async measure() {
    const hash = new Uint8Array(32).fill(1);
    const times = { issued: 1_800_000_000, expires: 1_800_086_400 };
    const key = { type: KEY_TYPE.p256, bytes: new Uint8Array(33).fill(2) };
    const verdict = { kind: 1, reason: 4, detail: "attestationKey", measurements: hash, policy: hash } as const;
    const payload = attestationPayload({ generation: 1, index: 1_000_000, key, nonce: hash, ...times, ...verdict });
    return encodeAttestationRecord(payload, new Uint8Array(96)).length;
  },
};

const BATCHES = 100_000;
/** Distance of two batches, one every ten minutes, on a chain with a block every 12 s. */
const BLOCKS = 50;
const ADDRESS = `0x${"a1".repeat(20)}`;

/** Serves the events of a log, as a node would. */
async function servedLog(separator: Uint8Array) {
  const fragment = INTERFACES.attestations.getEvent("RecordsAppended");
  if (fragment === null) throw new Error("the interface has no event for batches");
  const logs: object[] = [];
  let previousHead: Uint8Array = new Uint8Array(32);
  for (let number = 1; number <= BATCHES; number++) {
    const root = toBytes(number, 32);
    const head = headAfter(separator, {
      number,
      previousHead,
      root,
      records: 1_024,
      deadlines: root,
      policyBlock: number,
    });
    const values = [number, head, root, 1_024, root, number, (number - 1) * BLOCKS];
    const hash = keccak256(toBytes(number, 32));
    logs.push({
      ...INTERFACES.attestations.encodeEventLog(fragment, values),
      address: ADDRESS,
      blockNumber: toBeHex(number * BLOCKS).replace(/^0x0*/, "0x"),
      blockHash: hash,
      transactionHash: hash,
      logIndex: "0x0",
      removed: false,
    });
    previousHead = head;
  }
  const served = await serve({
    async request({ method, params }) {
      if (method === "eth_chainId") return "0x1";
      const [{ fromBlock, toBlock }] = params as [{ fromBlock: string; toBlock: string }];
      return logs.slice(Math.max(0, Math.ceil(Number(fromBlock) / BLOCKS) - 1), Math.floor(Number(toBlock) / BLOCKS));
    },
  });
  return { served, head: previousHead };
}

export const attestationCatchUpSeconds: OffchainFigure = {
  operation: "attestationCatchUpSeconds",
  unit: "s of processor time for 100,000 batches, two years of one every ten minutes, with the node's answers",
  goal: 60,
  best: undefined,
  source: undefined,

  async measure() {
    const separator = new Uint8Array(32).fill(7);
    const { served, head } = await servedLog(separator);
    const source = new LedgerSource({
      endpoints: [new Endpoint({ url: served.url, chainId: 1n })],
      ownNode: true,
      finalityBlocks: 1,
    });
    const blockNumber = BATCHES * BLOCKS;
    const place: LogLocation = {
      address: ADDRESS,
      separator,
      source: {
        logs: (...given) => source.logs(...given),
        // Storage is proven once, which takes milliseconds.
        storage: async () => [BigInt(BATCHES) | (BigInt(blockNumber) << 64n), BigInt(hexlify(head))],
      },
    };
    const trusted = { number: 0, blockNumber: 0, digest: new Uint8Array(32) };
    try {
      const start = process.cpuUsage();
      const batches = await readBatches(place, trusted, { number: blockNumber } as VerifiedHeader);
      if (batches.length !== BATCHES) throw new Error(`read ${batches.length} batches`);
      const { user, system } = process.cpuUsage(start);
      return (user + system) / 1e6;
    } finally {
      source.close();
      await served.close();
    }
  },
};
