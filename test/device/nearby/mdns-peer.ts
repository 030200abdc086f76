/** Another host on a link, which sends any datagram to the group of multicast DNS and records what it receives. */
import { type Socket, createSocket } from "node:dgram";
import { once } from "node:events";

import { type Answer, type Packet, decode, encode } from "dns-packet";

import { GROUP } from "../../../src/base/net/mdns/channel.js";
import { type Link, linksOf } from "../../../src/base/net/mdns/links.js";
import { SERVICE_TYPE, type Service, textOf } from "../../../src/base/net/mdns/service.js";

/** Loopback with a port of its own, so that other processes neither hear the test nor disturb it. */
export async function privateLink(): Promise<Link> {
  const socket = createSocket("udp4");
  await once(socket.bind(0, "127.0.0.1"), "listening");
  const { port } = socket.address();
  await once(socket.close(), "close");
  return { ...(linksOf(["127.0.0.1"])[0] as Link), port };
}

export class Peer {
  /** Messages that it could decode. */
  readonly heard: Packet[] = [];
  onQuery: (query: Packet) => void = () => undefined;
  readonly #link: Link;
  readonly #sender: Socket;
  readonly #sockets: readonly Socket[];

  private constructor(link: Link, sender: Socket, sockets: readonly Socket[]) {
    this.#link = link;
    this.#sender = sender;
    this.#sockets = sockets;
    for (const socket of sockets) socket.on("message", (datagram) => this.#hear(datagram));
  }

  /** @param port 0 for a resolver that is not in the group */
  static async open(link: Link, address = link.address, port = link.port): Promise<Peer> {
    const bound = async (host: string): Promise<Socket> => {
      const socket = createSocket({ type: "udp4", reuseAddr: true });
      await once(socket.bind(port, host), "listening");
      return socket;
    };
    const sender = await bound(address);
    sender.setMulticastInterface(link.address);
    const member = port === 0 ? undefined : await bound(GROUP);
    member?.addMembership(GROUP, link.address);
    return new Peer(link, sender, member === undefined ? [sender] : [sender, member]);
  }

  get responses(): Packet[] {
    return this.heard.filter(({ type }) => type === "response");
  }

  send(message: Packet | Uint8Array): Promise<void> {
    const datagram = message instanceof Uint8Array ? message : encode(message);
    return new Promise((resolve, reject) =>
      this.#sender.send(datagram, this.#link.port, GROUP, (error) => (error ? reject(error) : resolve())),
    );
  }

  /** Sends these messages after every question. */
  answerWith(...messages: readonly (Packet | Uint8Array)[]): void {
    this.onQuery = () => messages.forEach((message) => void this.send(message).catch(() => undefined));
  }

  close(): void {
    this.onQuery = () => undefined;
    for (const socket of this.#sockets) socket.close();
  }

  #hear(datagram: Buffer): void {
    let packet: Packet;
    try {
      packet = decode(datagram);
    } catch {
      return;
    }
    this.heard.push(packet);
    if (packet.type === "query") this.onQuery(packet);
  }
}

/** The records with which a host claims to be a server of a mesh: PTR, SRV, TXT and A. */
export function claim(label: string, address: string, service: Service): Answer[] {
  const [name, target, ttl] = [`${label}.${SERVICE_TYPE}`, `${label}.local`, 120];
  return [
    { type: "PTR", name: SERVICE_TYPE, ttl, data: name },
    { type: "SRV", name, ttl, data: { target, port: service.port } },
    { type: "TXT", name, ttl, data: textOf(service) },
    { type: "A", name: target, ttl, data: address },
  ];
}

export const response = (...answers: readonly Answer[]): Packet => ({ type: "response", answers: [...answers] });
