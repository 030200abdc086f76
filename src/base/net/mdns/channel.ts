/** A socket for multicast DNS (RFC 6762) on one link, which decodes only messages that are within the limits. */
import { type RemoteInfo, createSocket } from "node:dgram";

import type { Answer, Packet, Question } from "dns-packet";
import multicastDns from "multicast-dns";

import { SwarmkeepError } from "../../statements/errors.js";
import { type Link, addressTypeOf, isLinkLocal } from "./links.js";

export const GROUP = "224.0.0.251";
const IPV6_GROUP = "ff02::fb";

const HEADER_BYTES = 12;
/** RFC 6762, section 17. */
const MAXIMUM_BYTES = 9_000;
/** The limit on a message's questions and records combined. */
const MAXIMUM_ENTRIES = 128;
const FLAG = { response: 0x8000, opcodeAndRcode: 0x780f } as const;

export interface Message {
  readonly id: number;
  readonly questions: readonly Question[];
  readonly answers: readonly Answer[];
  readonly additionals: readonly Answer[];
}

export interface ChannelOptions {
  readonly link: Link;
  /** The kind of message to receive. Other messages are dropped without decoding. */
  readonly kind: "query" | "response";
  /** Called for every datagram, before anything is read of it. `receive` checks, decodes and delivers it. */
  readonly onDatagram: (sender: RemoteInfo, receive: () => void) => void;
  readonly onMessage: (message: Message, sender: RemoteInfo) => void;
}

export interface Channel {
  /** Sends to the group, or to one socket. Never rejects: a datagram may be lost in any case. */
  send(packet: Packet, to?: RemoteInfo): Promise<void>;
  close(): Promise<void>;
}

/** @throws SwarmkeepError `no-multicast` */
export async function openChannel({ link, kind, onDatagram, onMessage }: ChannelOptions): Promise<Channel> {
  const isIpv6 = addressTypeOf(link) === "AAAA";
  const { group, any, ...family } = isIpv6
    ? ({
        type: "udp6",
        ip: IPV6_GROUP,
        interface: `::%${link.name}`,
        group: `${IPV6_GROUP}%${link.name}`,
        any: "::",
      } as const)
    : ({ type: "udp4", ip: GROUP, interface: link.address, group: GROUP, any: "0.0.0.0" } as const);
  // Over IPv6, machines send to the group from their link-local address.
  const isOfLink = (address: string): boolean =>
    link.has(address) || (isLinkLocal(address) && address.endsWith(`%${link.name}`));
  const socket = createSocket({ type: family.type, reuseAddr: true });
  // On Linux, bind to the multicast group, so that the socket receives no unicast from other networks or meant for
  // Avahi. Other systems cannot send from such a socket.
  const bind = process.platform === "linux" ? group : any;
  const options = { socket, ...family, port: link.port, bind };
  const mdns = multicastDns(options);

  // Intercept the library's listener, which would otherwise decode every datagram unchecked.
  const [decode] = socket.listeners("message") as ((datagram: Buffer, sender: RemoteInfo) => void)[];
  socket.removeAllListeners("message").on("message", (datagram, sender) =>
    onDatagram(sender, () => {
      if (isAcceptable(datagram, kind) && isOfLink(sender.address)) decode?.(datagram, sender);
    }),
  );
  mdns.on("packet", (message: Message, sender: RemoteInfo) => onMessage(message, sender));
  const close = (): Promise<void> => new Promise((resolve) => mdns.destroy(resolve));

  try {
    await new Promise((resolve, reject) => {
      // A warning during startup means that the library cannot join the group or select the interface.
      mdns
        .on("error", reject)
        .on("warning", reject)
        .once("ready", () => resolve(undefined));
    });
  } catch (cause) {
    await close();
    throw new SwarmkeepError(`multicast DNS cannot be used on ${link.name}: ${(cause as Error).message}`, {
      kind: "environment",
      code: "no-multicast",
      advice: "Check that the interface supports multicast, and that no program uses UDP port 5353 exclusively.",
      details: { interface: link.name },
      cause,
    });
  }
  return {
    send: (packet, to) =>
      new Promise((resolve) => {
        const { address = group, port = link.port } = to ?? {};
        const send = packet.type === "response" ? mdns.respond : mdns.query;
        (send as (packet: Packet, to: object, sent: () => void) => void)(packet, { address, port }, () => resolve());
      }),
    close,
  };
}

/** Judges a datagram by its length and header. Other opcodes and all errors are ignored (RFC 6762, section 18). */
function isAcceptable(datagram: Buffer, kind: ChannelOptions["kind"]): boolean {
  if (datagram.length < HEADER_BYTES || datagram.length > MAXIMUM_BYTES) return false;
  const flags = datagram.readUInt16BE(2);
  if ((flags & FLAG.opcodeAndRcode) !== 0 || ((flags & FLAG.response) !== 0) !== (kind === "response")) return false;
  return [4, 6, 8, 10].reduce((sum, at) => sum + datagram.readUInt16BE(at), 0) <= MAXIMUM_ENTRIES;
}
