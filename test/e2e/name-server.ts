/** A name server for tests (RFC 1035): answers A, TXT and CAA queries over UDP on loopback from tables. */
import { createSocket } from "node:dgram";
import type { AddressInfo } from "node:net";

const TYPE = { a: 1, txt: 16, caa: 257 } as const;

export interface NameServer {
  /** `address:port`. */
  readonly endpoint: string;
  /** Addresses by name, several with a space between them. */
  readonly addresses: Map<string, string>;
  readonly texts: Map<string, string>;
  /** Flags, tag and value of each record; `"fails"` for a name whose CAA query gets SERVFAIL. */
  readonly caa: Map<string, readonly (readonly [number, string, string])[] | "fails">;
  /** Number of queries for each name. */
  readonly queries: Map<string, number>;
  close(): void;
}

export async function startNameServer(port = 0): Promise<NameServer> {
  const addresses = new Map<string, string>();
  const texts = new Map<string, string>();
  const caa: NameServer["caa"] = new Map();
  const queries = new Map<string, number>();
  const socket = createSocket("udp4");
  socket.on("message", (query, from) => {
    const labels: string[] = [];
    let at = 12;
    for (let length = query[at] ?? 0; length > 0; length = query[at] ?? 0) {
      labels.push(query.subarray(at + 1, at + 1 + length).toString("latin1"));
      at += 1 + length;
    }
    const name = labels.join(".").toLowerCase();
    queries.set(name, (queries.get(name) ?? 0) + 1);
    const type = query.readUInt16BE(at + 1);
    const [address, text] = [addresses.get(name), texts.get(name)];
    const properties = type === TYPE.caa ? caa.get(name) : undefined;
    const data =
      type === TYPE.a && address !== undefined
        ? address.split(" ").map((one) => Buffer.from(one.split(".").map(Number)))
        : type === TYPE.txt && text !== undefined
          ? [Buffer.from([text.length, ...Buffer.from(text)])]
          : Array.isArray(properties)
            ? properties.map(([flags, tag, value]) => Buffer.from([flags, tag.length, ...Buffer.from(tag + value)]))
            : [];
    const head = Buffer.from(query.subarray(0, 12));
    // A recursive answer; NXDOMAIN for a name without any record.
    head.writeUInt16BE(address === undefined && text === undefined && !caa.has(name) ? 0x8183 : 0x8180, 2);
    if (properties === "fails") head.writeUInt16BE(0x8182, 2);
    head.writeUInt16BE(data.length, 6);
    head.fill(0, 8);
    const records = data.flatMap((one) => {
      // The name as a reference to the question, then type, class, 0 s to live and the length of the data.
      const record = Buffer.alloc(12);
      record.writeUInt16BE(0xc00c, 0);
      record.writeUInt16BE(type, 2);
      record.writeUInt16BE(1, 4);
      record.writeUInt16BE(one.length, 10);
      return [record, one];
    });
    socket.send(Buffer.concat([head, query.subarray(12, at + 5), ...records]), from.port, from.address);
  });
  await new Promise<void>((resolve) => socket.bind(port, "127.0.0.1", resolve));
  const endpoint = `127.0.0.1:${(socket.address() as AddressInfo).port}`;
  return { endpoint, addresses, texts, caa, queries, close: () => socket.close() };
}
