/** The input of the page Certificates. */
import { expect } from "chai";

import { hexOf, hexOfFile } from "../../src/explorer/web/pasted.js";
import { linkTo } from "../../src/local/explorer-links.js";

describe("the explorer's pasted input", () => {
  const bytes = Buffer.from("d284fbffbf4ea1013a0001fe3f", "hex");
  const hex = bytes.toString("hex");
  const link = (data: string, key?: string): string =>
    linkTo({ url: "http://127.0.0.1:8480", key }, `/certificates#verify=${data}`);

  it("may be a printed link, also a wrapped, quoted or escaped one", () => {
    const printed = link(bytes.toString("base64url"), "an-access_key");
    for (const text of [
      printed,
      link(hex),
      `2. The signature matches.\n   ${printed}\n3. Next step`,
      printed.replace(/.{50}/g, "$&\r\n"),
      `<${link(bytes.toString("base64url"))}>.`,
      link(encodeURIComponent(bytes.toString("base64"))),
    ]) {
      expect(hexOf(text), text).to.equal(hex);
      expect(hexOfFile(Buffer.from(text)), text).to.equal(hex);
    }
  });

  it("may be hexadecimal or Base64, but no other text", () => {
    for (const text of [`0x${hex.toUpperCase()}`, bytes.toString("base64")]) expect(hexOf(text)).to.equal(hex);
    for (const text of ["hello!", "", link(""), link("%zz"), "http://127.0.0.1:8480/devices/3#key=abcdefgh"])
      expect(hexOf(text), text).to.equal(undefined);
  });
});
