/**
 * The socket protocol of ABCI 2.0: Protocol Buffers, each with its length before it. Names and numbers of fields are
 * those of CometBFT's proto/tendermint/abci/types.proto. Only the local CometBFT can reach the socket.
 */
import { once } from "node:events";
import { type Socket, createServer } from "node:net";

import { type Fields, Message, encode, sized, varintAt } from "./protobuf.js";

/**
 * The message size limit. It exceeds the largest block, and the largest state sync chunk that CometBFT takes from a
 * peer.
 */
const MAXIMUM_BYTES = 32 << 20;

export interface BlockRequest {
  readonly txs: readonly Buffer[];
  readonly height: number;
  /** The median of the voters' clocks, in seconds since 1970. */
  readonly time: number;
}

interface DecidedRequest extends BlockRequest {
  /** For each voter, whether this block has its vote for the previous one. */
  readonly votes?: readonly boolean[];
}

export interface ValidatorUpdate {
  readonly ed25519: Uint8Array;
  /** 0 removes the validator. */
  readonly power: number;
}

interface Snapshot {
  readonly height: number;
  readonly format: number;
  readonly chunks: number;
  readonly hash: Uint8Array;
}

/** The request and the response of each method, with the fields that the bridge uses. */
interface Messages {
  echo: [{ message: Buffer }, { message: Buffer }];
  info: [void, { lastBlockHeight: number; lastBlockAppHash: Uint8Array }];
  initChain: [void, { appHash: Uint8Array }];
  query: [{ path: string }, { code: number }];
  commit: [void, { retainHeight: number }];
  listSnapshots: [void, { snapshots: readonly Snapshot[] }];
  offerSnapshot: [{ snapshot: Snapshot; appHash: Buffer }, { result: "accept" | "reject" }];
  loadSnapshotChunk: [void, { chunk: Uint8Array }];
  applySnapshotChunk: [void, { result: "accept" }];
  prepareProposal: [BlockRequest, { txs: readonly Uint8Array[] }];
  processProposal: [BlockRequest, { status: keyof typeof PROPOSAL_STATUS }];
  finalizeBlock: [
    DecidedRequest,
    { txResults: readonly { code: number }[]; validatorUpdates: readonly ValidatorUpdate[]; appHash: Uint8Array },
  ];
}
type Method = keyof Messages;

/** Other requests, such as Flush, get an empty answer. */
export type Application = {
  readonly [Name in Method]: (request: Messages[Name][0]) => Messages[Name][1] | Promise<Messages[Name][1]>;
};

interface Codec<Request, Response> {
  /** The method's field in the message `Request`. Its field in `Response` is one higher. */
  readonly field: number;
  read(request: Message): Request;
  write(response: Response): Fields;
}

const PROPOSAL_STATUS = { unknown: 0, accept: 1, reject: 2 };
const SNAPSHOT_RESULT = { accept: 1, reject: 3 };
/** CometBFT's `BlockIDFlagCommit`. A node that only ever votes for no block helps to decide none. */
export const FOR_BLOCK = 2;

const nothing = (): void => undefined;
const readBlock = (request: Message): BlockRequest => ({
  txs: request.list(1),
  height: request.integer(5),
  time: request.message(6).integer(1),
});
const readVotes = (commit: Message): boolean[] =>
  commit.list(2).map((vote) => new Message(vote).integer(3) === FOR_BLOCK);
const readSnapshot = (snapshot: Message): Snapshot => ({
  height: snapshot.integer(1),
  format: snapshot.integer(2),
  chunks: snapshot.integer(3),
  hash: snapshot.bytes(4),
});

const CODECS: { readonly [Name in Method]: Codec<Messages[Name][0], Messages[Name][1]> } = {
  echo: { field: 1, read: (request) => ({ message: request.bytes(1) }), write: ({ message }) => ({ 1: message }) },
  info: {
    field: 3,
    read: nothing,
    write: ({ lastBlockHeight, lastBlockAppHash }) => ({ 4: lastBlockHeight, 5: lastBlockAppHash }),
  },
  initChain: { field: 5, read: nothing, write: ({ appHash }) => ({ 3: appHash }) },
  query: { field: 6, read: (request) => ({ path: request.bytes(2).toString() }), write: ({ code }) => ({ 1: code }) },
  commit: { field: 11, read: nothing, write: ({ retainHeight }) => ({ 3: retainHeight }) },
  listSnapshots: {
    field: 12,
    read: nothing,
    write: ({ snapshots }) => ({
      1: snapshots.map(({ height, format, chunks, hash }) => ({ 1: height, 2: format, 3: chunks, 4: hash })),
    }),
  },
  offerSnapshot: {
    field: 13,
    read: (request) => ({ snapshot: readSnapshot(request.message(1)), appHash: request.bytes(2) }),
    write: ({ result }) => ({ 1: SNAPSHOT_RESULT[result] }),
  },
  loadSnapshotChunk: { field: 14, read: nothing, write: ({ chunk }) => ({ 1: chunk }) },
  applySnapshotChunk: { field: 15, read: nothing, write: ({ result }) => ({ 1: SNAPSHOT_RESULT[result] }) },
  prepareProposal: { field: 16, read: readBlock, write: ({ txs }) => ({ 1: txs }) },
  processProposal: { field: 17, read: readBlock, write: ({ status }) => ({ 1: PROPOSAL_STATUS[status] }) },
  finalizeBlock: {
    field: 20,
    read: (request) => ({ ...readBlock(request), votes: readVotes(request.message(2)) }),
    write: ({ txResults, validatorUpdates, appHash }) => ({
      2: txResults.map(({ code }) => ({ 1: code })),
      3: validatorUpdates.map(({ ed25519, power }) => ({ 1: { 1: ed25519 }, 2: power })),
      5: appHash,
    }),
  },
};
const NAMES = new Map(Object.entries(CODECS).map(([name, { field }]) => [field, name as Method]));

/**
 * Serves an application at a Unix socket, and returns the function that stops it. If a method throws, its connection
 * closes without an answer.
 */
export async function serveAbci(
  path: string,
  application: Application,
  onFailure: (error: unknown) => void,
): Promise<() => void> {
  const sockets = new Set<Socket>();
  const server = createServer((socket) => {
    sockets.add(socket.on("error", onFailure));
    answerAll(socket, application).catch(onFailure);
  });
  await once(server.listen(path), "listening");
  return () => {
    server.close();
    for (const socket of sockets) socket.destroy();
  };
}

async function answerAll(socket: Socket, application: Application): Promise<void> {
  let input = Buffer.alloc(0);
  for await (const chunk of socket) {
    input = Buffer.concat([input, chunk as Buffer]);
    if (input.length > MAXIMUM_BYTES) throw new RangeError(`an ABCI request exceeds ${MAXIMUM_BYTES} bytes`);
    for (;;) {
      const [length, at] = varintAt(input, 0);
      if (at + length > input.length) break;
      const request = new Message(input.subarray(at, at + length));
      input = input.subarray(at + length);
      const field = request.fields[0]?.[0] ?? 0;
      const name = NAMES.get(field);
      const response = name === undefined ? {} : await answer(application, name, request.message(field));
      socket.write(sized(encode({ [field + 1]: response })));
    }
  }
}

async function answer<Name extends Method>(application: Application, name: Name, request: Message): Promise<Fields> {
  const codec = CODECS[name];
  return codec.write(await application[name](codec.read(request)));
}
