/** The part of the Protocol Buffers wire format that ABCI uses: unsigned integers, bytes and nested messages. */
const [VARINT, SIZED] = [0, 2];

export interface Fields {
  readonly [field: number]: number | Uint8Array | Fields | readonly (Fields | Uint8Array)[];
}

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

/** Returns the value and its end; the value is infinite if the bytes end before it does. */
export function varintAt(bytes: Buffer, start: number): [number, number] {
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

export function sized(body: Uint8Array): Buffer {
  return Buffer.concat([varint(body.length), body]);
}
