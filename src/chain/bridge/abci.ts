/**
 * The socket protocol of ABCI 2.0: Protocol Buffers, each with its length before it. Messages are addressed by the
 * field numbers of CometBFT's proto/tendermint/abci/types.proto. Only the local CometBFT can reach the socket.
 */
import { once } from "node:events";
import { type Socket, createServer } from "node:net";

/** Each method's field number in the message `Request`. Its answer's field number in `Response` is one higher. */
const METHODS = {
  echo: 1,
  info: 3,
  initChain: 5,
  query: 6,
  commit: 11,
  listSnapshots: 12,
  offerSnapshot: 13,
  loadSnapshotChunk: 14,
  applySnapshotChunk: 15,
  prepareProposal: 16,
  processProposal: 17,
  finalizeBlock: 20,
} as const;
const NAMES = new Map(Object.entries(METHODS).map(([name, number]) => [Number(number), name as keyof typeof METHODS]));
const [VARINT, SIZED] = [0, 2];
/**
 * The message size limit. It exceeds the largest block, and the largest state sync chunk that CometBFT takes from a
 * peer.
 */
const MAXIMUM_BYTES = 32 << 20;

export interface Fields {
  readonly [field: number]: number | Uint8Array | Fields | readonly (Fields | Uint8Array)[];
}

/** Other requests, such as Flush, get an empty answer. */
export type Application = Readonly<Record<keyof typeof METHODS, (request: Message) => Fields | Promise<Fields>>>;

export class Message {
  readonly fields: [number, number | Buffer][] = [];

  constructor(bytes: Buffer) {
    for (let at = 0; at < bytes.length;) {
      const [tag, middle] = varintAt(bytes, at);
      const [value, end] = varintAt(bytes, middle);
      const type = tag % 8;
      at = type === SIZED ? end + value : end;
      if (value === Infinity || at > bytes.length || (type !== VARINT && type !== SIZED)) {
        throw new RangeError("an ABCI message is malformed");
      }
      this.fields.push([tag >> 3, type === SIZED ? bytes.subarray(end, at) : value]);
    }
  }

  integer(field: number): number {
    return Number(this.fields.find(([number]) => number === field)?.[1] ?? 0);
  }

  list(field: number): Buffer[] {
    return this.fields.flatMap(([number, value]) => (number === field && typeof value !== "number" ? [value] : []));
  }

  bytes(field: number): Buffer {
    return this.list(field)[0] ?? Buffer.alloc(0);
  }

  message(field: number): Message {
    return new Message(this.bytes(field));
  }
}

export function encode(fields: Fields): Buffer {
  const one = (field: number, value: number | Uint8Array | Fields): Uint8Array[] =>
    typeof value === "number"
      ? [varint(field * 8 + VARINT), varint(value)]
      : [varint(field * 8 + SIZED), sized(value instanceof Uint8Array ? value : encode(value))];
  return Buffer.concat(
    Object.entries(fields).flatMap(([field, value]) => [value].flat().flatMap((item) => one(Number(field), item))),
  );
}

/** Serves an application at a Unix socket, and returns the function that stops it. */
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
      const method = request.fields[0]?.[0] ?? 0;
      const name = NAMES.get(method);
      const answer = name === undefined ? {} : await application[name](request.message(method));
      socket.write(sized(encode({ [method + 1]: answer })));
    }
  }
}

/** Returns the value and its end; the value is infinite if the bytes end before it does. */
function varintAt(bytes: Buffer, start: number): [number, number] {
  for (let at = start, value = 0, unit = 1; at < bytes.length; at++, unit *= 128) {
    const byte = bytes.readUInt8(at);
    value += (byte & 127) * unit;
    if (byte < 128) return [value, at + 1];
  }
  return [Infinity, bytes.length];
}

function varint(value: number): Uint8Array {
  return value < 128 ? Uint8Array.of(value) : Uint8Array.of((value % 128) | 128, ...varint(Math.floor(value / 128)));
}

function sized(body: Uint8Array): Buffer {
  return Buffer.concat([varint(body.length), body]);
}
