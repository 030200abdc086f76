/** Works on a software TPM as its manufacturer, firmware and administrator do. */
import { once } from "node:events";
import { readFile, writeFile } from "node:fs/promises";
import { type Server, type Socket, connect, createServer } from "node:net";
import { join } from "node:path";

import { bytesToHex } from "@noble/hashes/utils.js";
import { expect } from "chai";

import { parseEventLog } from "../../../src/attestation/evidence/event-log.js";
import { concatBytes, toBytes } from "../../../src/base/crypto/bytes.js";
import { freePorts } from "../../../src/base/net/free-ports.js";
import { SoftwareTpm } from "../../../src/demo/software-tpm.js";
import { scratchFolder } from "../../base/runtime/scratch.js";
import { run } from "../../tools.js";

export class TpmMachine {
  readonly tpm: SoftwareTpm;
  readonly #folder: string;

  private constructor(tpm: SoftwareTpm, folder: string) {
    this.tpm = tpm;
    this.#folder = folder;
  }

  /** Has the certificates of `swtpm_setup`: for RSA in the low range, and for P-384 in the high range. */
  static async start(): Promise<TpmMachine> {
    const folder = await scratchFolder();
    const tpm = await SoftwareTpm.create(join(folder, "tpm"));
    await tpm.boot({});
    return new TpmMachine(tpm, folder);
  }

  path(name: string): string {
    return join(this.#folder, name);
  }

  async read(name: string): Promise<Uint8Array> {
    return new Uint8Array(await readFile(this.path(name)));
  }

  /** Runs tools of tpm2-tools, named without their prefix. `@name` is a file of this machine. Returns the last output. */
  async tools(...lines: readonly string[]): Promise<string> {
    let output = "";
    for (const line of lines) {
      const [name, ...args] = line.split(" ").map((word) => (word.startsWith("@") ? this.path(word.slice(1)) : word));
      const { code, stdout, stderr } = await run(`tpm2_${name}`, ["-T", this.tpm.tcti, ...args], undefined, 200);
      expect(code, `${line}: ${stderr}`).to.equal(0);
      output = stdout;
    }
    return output;
  }

  /** Stores content in an index of the owner. */
  async store(index: number, content: Uint8Array, attributes = "ownerread|authread|ownerwrite|no_da"): Promise<void> {
    await writeFile(this.path("content"), content);
    await this.tools(`nvdefine ${index} -s ${content.length} -a ${attributes}`, `nvwrite ${index} -C o -i @content`);
  }

  /** Restarts, and measures the events of a firmware's log, which is then in the file `log`. */
  async boot(log: Uint8Array): Promise<void> {
    await this.tpm.boot({});
    const { events } = parseEventLog(log, "sha256");
    await this.tools(`pcrextend ${events.map((one) => `${one.register}:sha256=${bytesToHex(one.digest)}`).join(" ")}`);
    await writeFile(this.path("log"), log);
  }
}

export interface Bus {
  readonly tcti: string;
  /** Called before each command reaches the TPM. A response code answers it instead. */
  before: (command: number) => Promise<number | undefined>;
  close(): void;
}

/** Returns another way to a software TPM, on which a test can act between two commands of one tool. */
export async function busTo({ tcti }: SoftwareTpm): Promise<Bus> {
  const [target, [port = 0]] = [Number(tcti.split("port=")[1]), await freePorts(2)];
  const relay = (client: Socket, to: number, first?: Buffer): void => {
    const upstream = connect(to, "127.0.0.1").on("error", () => client.destroy());
    if (first !== undefined) upstream.write(first);
    client.once("close", () => upstream.destroy());
    client.pipe(upstream).pipe(client);
  };
  // The tools open a connection for each command.
  const commands = createServer((client) =>
    client.once("data", async (command: Buffer) => {
      client.pause();
      const code = await bus.before(command.readUInt32BE(6));
      if (code === undefined) relay(client, target, command);
      else client.end(concatBytes(toBytes(0x8001, 2), toBytes(10, 4), toBytes(code, 4))).resume();
    }),
  );
  const servers: readonly Server[] = [commands, createServer((client) => relay(client, target + 1))];
  for (const [at, server] of servers.entries()) {
    server.on("connection", (client: Socket) => client.on("error", () => undefined));
    await once(server.listen(port + at, "127.0.0.1"), "listening");
  }
  const bus: Bus = {
    tcti: `swtpm:host=127.0.0.1,port=${port}`,
    before: async () => undefined,
    close: () => servers.forEach((server) => server.close()),
  };
  return bus;
}
