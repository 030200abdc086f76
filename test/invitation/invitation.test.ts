import { expect } from "chai";

import { initialiseNode } from "../../src/chain/node-folder.js";
import { formatInvitation, parseInvitation, parseSites } from "../../src/invitation/invitation.js";
import { fingerprintOfOffer } from "../../src/invitation/messages.js";
import { removeScratchFolders, scratchFolder } from "../base/runtime/scratch.js";
import { codeOfCall } from "../errors.js";

async function site(name: string) {
  const address = `${name}.example:7410`;
  const { identity } = await initialiseNode(await scratchFolder(), {
    listen: address,
    endpoint: address,
    rpcPort: 8545,
  });
  return { node: { name, ...identity } };
}

describe("the text of an invitation", () => {
  after(removeScratchFolders);

  const sample = async () =>
    ({
      part: { kind: "founding", name: "north", host: "north.example" },
      endpoint: "192.0.2.1:7400",
      certificate: (await site("founder")).node.certificate,
      secret: "ab".repeat(32),
      expires: 1_900_000_000,
    }) as const;

  it("survives the line breaks of a mail program", async () => {
    const invitation = await sample();
    const wrapped = formatInvitation(invitation).replace(/.{72}/g, "$&\r\n ");
    expect(parseInvitation(wrapped, "north.txt")).to.deep.equal(invitation);
  });

  it("is refused if it is cut, of another kind, or has an invalid field", async () => {
    const invitation = await sample();
    const changed = (change: object): string => formatInvitation({ ...invitation, ...change });
    for (const text of [
      "",
      formatInvitation(invitation).slice(0, -40),
      formatInvitation(invitation).replace("-1.", "-2."),
      changed({ part: { ...invitation.part, name: "../north" } }),
      changed({ part: { ...invitation.part, host: "north.example --stake 9ETH" } }),
      changed({ endpoint: "192.0.2.1" }),
      changed({ certificate: "AAAA" }),
      changed({ secret: "ab" }),
    ])
      expect(
        codeOfCall(() => parseInvitation(text, "north.txt")),
        text,
      ).to.equal("bad-invitation");
  });

  it("names a site after its host, unless a name is given", () => {
    expect(parseSites(["North.Example", "192.0.2.7", "2001:db8::1", "west=ca.west.example"])).to.deep.equal([
      { name: "north", host: "north.example" },
      { name: "192-0-2-7", host: "192.0.2.7" },
      { name: "2001-db8--1", host: "2001:db8::1" },
      { name: "west", host: "ca.west.example" },
    ]);
  });

  it("refuses sites with a port, a reserved or invalid name, or the same name", () => {
    for (const sites of [
      ["north.example:7401"],
      [""],
      ["registrar.example"],
      ["founder=a.example"],
      ["../x=a.example"],
      [`${"a".repeat(41)}.example`],
      ["ca.north.example", "ca.south.example"],
    ])
      expect(
        codeOfCall(() => parseSites(sites)),
        sites.join(" "),
      ).to.equal("bad-site");
  });

  it("has a fingerprint that covers the account and every field of the node", async () => {
    const [{ node }, { node: other }] = [await site("north"), await site("south")];
    const offer = { account: `0x${"2".repeat(40)}`, node };
    const offers = [
      offer,
      { ...offer, account: `0x${"1".repeat(40)}` },
      ...Object.entries(other).map(([field, value]) => ({ ...offer, node: { ...node, [field]: value } })),
    ];
    expect(new Set(offers.map(fingerprintOfOffer)).size).to.equal(8);
  });
});
