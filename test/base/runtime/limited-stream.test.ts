import { expect } from "chai";

import { readStream } from "../../../src/base/runtime/limited-stream.js";

describe("a stream with a limit", () => {
  it("closes a stream as soon as it exceeds the size limit", async () => {
    let [sent, isClosed] = [0, false];
    async function* stream(chunks: number): AsyncGenerator<Uint8Array> {
      try {
        for (sent = 0; sent < chunks; sent++) yield Uint8Array.of(sent, sent);
      } finally {
        isClosed = true;
      }
    }
    const tooLarge = new Error("too large");
    const read = (chunks: number): Promise<unknown> =>
      readStream(stream(chunks), 6, () => tooLarge).catch((error: unknown) => error);
    expect(await read(3)).to.deep.equal(Buffer.of(0, 0, 1, 1, 2, 2));
    isClosed = false;
    expect(await read(100)).to.equal(tooLarge);
    expect({ sent, isClosed }).to.deep.equal({ sent: 3, isClosed: true });
  });
});
