import { type ChildProcess, spawn } from "node:child_process";
import { on, once } from "node:events";
import { connect } from "node:net";
import type { Readable } from "node:stream";
import { fileURLToPath } from "node:url";

import { expect } from "chai";

import { MAIN } from "../../cli/command-line.js";
import { OWNED_ENVIRONMENT } from "../../../src/base/runtime/owner.js";

const built = (path: string): string =>
  JSON.stringify(fileURLToPath(new URL(`../../../dist/src/${path}`, import.meta.url)));

/** Runs a short program. Its child processes write to the same standard output. */
function runScript(script: string, input: "ignore" | Readable = "ignore"): ChildProcess {
  return spawn(process.execPath, ["--input-type=module", "-e", script], { stdio: [input, "pipe", "ignore"] });
}

describe("a process that is killed", () => {
  it("also stops a command that it owns", async () => {
    // Its input remains open after the launcher's end, so it does not end without a signal.
    const input = spawn("cat", { stdio: ["pipe", "pipe", "ignore"] });
    try {
      const words = ["--import", "data:text/javascript,console.log(1)", MAIN, "beacon", "verify", "--file", "-"];
      const owner = runScript(
        `
          import { spawn } from "node:child_process";
          const stdio = ["inherit", "inherit", "inherit", "ipc"];
          const env = { ...process.env, ...${JSON.stringify(OWNED_ENVIRONMENT)} };
          spawn(process.execPath, ${JSON.stringify(words)}, { stdio, env });
        `,
        input.stdout,
      );
      await once(owner.stdout!, "data");
      owner.kill("SIGKILL");
      // Closed when the last process that inherited it ends.
      await once(owner.stdout!, "close");
      expect(input.exitCode, "what the command reads has not ended").to.equal(null);
    } finally {
      input.kill();
    }
  });

  it("also stops the local chain that it started", async () => {
    const starter = runScript(`
      import { startLocalNode } from ${built("ledger/local-node.js")};
      console.log((await startLocalNode()).url);
    `);
    const [url] = (await once(starter.stdout!, "data")) as [Buffer];
    const { hostname, port } = new URL(url.toString().trim());
    const socket = connect(Number(port), hostname).resume();
    await once(socket, "connect");
    starter.kill("SIGKILL");
    // `once` would reject if the connection is reset.
    await new Promise((closed) => socket.on("error", () => undefined).once("close", closed));
  });
});

describe("an owned process", () => {
  it("holds the epoch from its owner's first message until the next one", async () => {
    const script = `
      import { endWithOwner, isEpochHeldByOwner } from ${built("base/runtime/owner.js")};
      endWithOwner();
      process.send(isEpochHeldByOwner());
      process.on("message", () => process.send(isEpochHeldByOwner()));
      process.stdin.resume();
    `;
    const env = { ...process.env, ...OWNED_ENVIRONMENT };
    const child = spawn(process.execPath, ["--input-type=module", "-e", script], {
      stdio: ["pipe", "ignore", "inherit", "ipc"],
      env,
    });
    try {
      const answers = on(child, "message");
      const next = async () => (await answers.next()).value?.[0];
      child.send({ holdsEpoch: true });
      expect([await next(), await next()]).to.deep.equal([false, true]);
      child.send({ holdsEpoch: false });
      expect(await next()).to.equal(false);
    } finally {
      child.kill();
    }
  });

  it("asks for its share over the channel, unlike a process that only has a channel", async () => {
    const script = `
      import { askOwnerForShare, endWithOwner } from ${built("base/runtime/owner.js")};
      endWithOwner();
      askOwnerForShare({ account: "0x11", epoch: 2 });
      process.send("last");
    `;
    async function firstMessage(variables: object): Promise<unknown> {
      const child = spawn(process.execPath, ["--input-type=module", "-e", script], {
        stdio: ["ignore", "ignore", "inherit", "ipc"],
        env: { ...process.env, ...variables },
      });
      return (await once(child, "message").finally(() => child.kill()))[0];
    }
    expect(await firstMessage(OWNED_ENVIRONMENT)).to.deep.equal({ account: "0x11", epoch: 2 });
    expect(await firstMessage({})).to.equal("last");
  });
});
