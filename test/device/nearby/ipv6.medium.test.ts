import { fileURLToPath } from "node:url";

import { expect } from "chai";

import { TYPESCRIPT, run } from "../../tools.js";

const LINK = [
  "echo 0 > /proc/sys/net/ipv6/conf/default/accept_dad",
  "ip link add lan type veth peer name far",
  "ip link set far up",
  "ip link set lan up",
  "ip address add fd00:7::2/64 dev lan nodad",
  "until ip address show lan | grep -q fe80; do sleep 0.1; done",
].join(" && ");

describe("a local network without IPv4", () => {
  it("has its servers found by multicast DNS", async function () {
    if ((await run("unshare", ["--net", "sh", "-c", LINK])).code !== 0) this.skip();
    const program = [process.execPath, ...TYPESCRIPT, fileURLToPath(new URL("ipv6-link.ts", import.meta.url))];
    const { stdout, stderr } = await run("unshare", ["--net", "sh", "-c", `${LINK} && exec "$@"`, "sh", ...program]);
    expect(stdout, stderr).to.equal("[fd00:7::2]:7400\n");
  });
});
