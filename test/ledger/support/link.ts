/**
 * A TCP connection to another port of this machine that can fail silently, as behind a load balancer that dropped it.
 */
import { once } from "node:events";
import { type AddressInfo, type Socket, connect, createServer } from "node:net";

export class Link {
  readonly #target: number;
  readonly #server = createServer((client) => this.#join(client));
  readonly #sockets = new Set<Socket>();
  readonly #waiting: (() => void)[] = [];
  #dead = new WeakSet<Socket>();
  /** Number of connections so far. */
  opened = 0;

  constructor(target: string) {
    this.#target = Number(new URL(target).port);
  }

  async start(): Promise<this> {
    this.#server.listen(0, "127.0.0.1");
    await once(this.#server, "listening");
    return this;
  }

  get port(): number {
    return (this.#server.address() as AddressInfo).port;
  }

  /** Drops all data of open connections from now on, without closing them. */
  sever(): void {
    for (const socket of this.#sockets) this.#dead.add(socket);
  }

  /** Resolves at the next connection. */
  next(): Promise<void> {
    return new Promise((resolve) => this.#waiting.push(resolve));
  }

  /** Resolves once the other side has ended all connections. */
  async idle(): Promise<void> {
    while (this.#sockets.size > 0) await once([...this.#sockets][0] as Socket, "close");
  }

  async stop(): Promise<void> {
    for (const socket of this.#sockets) socket.destroy();
    this.#server.close();
    await once(this.#server, "close");
  }

  #join(client: Socket): void {
    this.opened++;
    for (const resolve of this.#waiting.splice(0)) resolve();
    const node = connect(this.#target, "127.0.0.1");
    this.#sockets.add(client);
    const pass = (to: Socket) => (data: Buffer) => void (this.#dead.has(client) || to.write(data));
    client.on("data", pass(node)).on("error", () => undefined);
    node.on("data", pass(client)).on("error", () => undefined);
    client.on("close", () => {
      this.#sockets.delete(client);
      node.destroy();
    });
    node.on("close", () => void (this.#dead.has(client) || client.destroy()));
  }
}
