/**
 * Scenario: the page "Districts" with two meshes of `up`, the shipped units and Debian's nginx, under a real systemd.
 * North's gateway reaches south only through a proxy, which stands for the link. It needs root, systemd-nspawn, nginx,
 * mosquitto, tinyproxy and faketime, so only `npm run soak -- --districts` runs it.
 */
import { cpSync, readFileSync } from "node:fs";
import { join } from "node:path";

import { expect } from "chai";

import { removeScratchFolders } from "../base/runtime/scratch.js";
import { DISTRICTS } from "../docs/guides/pages.js";
import { stepsOf } from "../docs/guides/steps.js";
import { eventually } from "../e2e/waiting.js";
import { run } from "../tools.js";
import { Container, PACKAGE, type Variables } from "./container.js";
import { stepsOf as unitStepsOf } from "./instructions.js";
import { blockIn } from "./production-page.js";

const BOTH = ["north", "south"] as const;
type District = (typeof BOTH)[number];

const PROGRAMS = ["systemd-nspawn", "nginx", "mosquitto", "mosquitto_pub", "tinyproxy", "faketime"];
/** The gateway's files of each district. */
const TLS = { north: "/var/lib/swarmkeep-tls", south: "/var/lib/swarmkeep-tls/south" };
const BROKER_PORT = { north: 8883, south: 8884 };
const OVER_LINK = { HTTPS_PROXY: "http://127.0.0.1:3128", NO_PROXY: "<-loopback>" };
const REFUSED = "400 The SSL certificate error";

describe("two districts under one company root, with a gateway for both", function () {
  this.timeout(900_000);
  this.bail(true);
  let machine: Container;
  const domains = { north: "", south: "" };

  /** Runs a script in a district's folder, with the context of its mesh. */
  const inDistrict = (district: District, script: string, variables?: Variables): Promise<string> =>
    machine.run(`cd; ${script}`, { HOME: `/srv/${district}`, SWARMKEEP_CONTEXT: "local", ...variables });
  const inBoth = (work: (district: District) => Promise<unknown>): Promise<unknown> => Promise.all(BOTH.map(work));
  const onLamp = (district: District, lamp: number, command: string): Promise<string> =>
    machine.run(`cd /srv/${district}; swarmkeep device ${command} --data data-${lamp}`, {
      SWARMKEEP_PASSPHRASE: "of the lamps",
    });
  const writeFiles = (district: District, lamp: number): Promise<string> =>
    onLamp(district, lamp, `run --once --out lamp-${lamp}`);
  const write = (path: string, TEXT: string): Promise<string> => machine.run(`echo "$TEXT" > ${path}`, { TEXT });

  async function followSection(section: string, folder: string, variables: Variables): Promise<void> {
    const steps = stepsOf(DISTRICTS).filter((step) => step.section === section);
    expect(steps, section).to.have.length.above(0);
    for (const { text, prints, place } of steps) {
      const output = await machine.run(`cd ${folder}\n${text}`, variables);
      for (const pattern of prints) expect(output, place).to.match(pattern);
    }
  }

  const addLamps = (district: District, lamps: readonly number[]): Promise<string> =>
    inDistrict(
      district,
      `printf '%s\\n' 'Serial number' ${lamps.map((lamp) => `SN-00${lamp}`).join(" ")} |
         swarmkeep fleet add plant --profile client --scope grp:devices/plant --inventory - --out tokens.csv`,
    );

  async function enrol(district: District, lamp: number): Promise<void> {
    await inDistrict(district, `grep SN-00${lamp} tokens.csv > token-${lamp}`);
    await onLamp(district, lamp, `join --token-file token-${lamp}`);
    await writeFiles(district, lamp);
  }

  /** Returns nginx's answer. The lamp verifies the gateway, unless it calls the gateway's name in the other mesh. */
  function call(district: District, lamp: number, called = district): Promise<string> {
    const trust = called === district ? "--cacert ca.crt --crlfile crl.pem" : "--insecure";
    return machine.run(`cd /srv/${district}/lamp-${lamp}
      curl -sS ${trust} --cert tls.crt --key tls.key --connect-to ::127.0.0.1: https://0.${domains[called]}`);
  }

  const untilAnswer = (district: District, lamp: number, answer: string): Promise<unknown> =>
    eventually(
      `lamp ${lamp} of ${district} gets ${answer}`,
      async () => expect(await call(district, lamp)).to.contain(answer),
      240,
    );

  async function endOfList(district: District): Promise<number> {
    return Date.parse((await machine.run(`openssl crl -in ${TLS[district]}/crl.pem -noout -nextupdate`)).slice(11));
  }

  const openLink = (): Promise<string> =>
    machine.run("systemd-run -q --collect --unit link tinyproxy -d -c /etc/link.conf");

  before(async () => {
    const { code, stdout } = await run("which", PROGRAMS);
    expect(code, `some of ${PROGRAMS.join(", ")} are missing: ${stdout}`).to.equal(0);
    expect(process.getuid?.(), "a container needs root").to.equal(0);
    machine = await Container.create([]);
    for (const name of ["nginx.conf", "mime.types"])
      cpSync(`/etc/nginx/${name}`, join(machine.root, "etc", "nginx", name));
    await machine.boot();
    await machine.run(`cd ${PACKAGE}/deploy/systemd\n${unitStepsOf("sysusers.conf")[0]}
      mkdir -p /srv/north /srv/south /etc/nginx/conf.d /var/log/nginx /var/lib/nginx`);
    await write("/etc/link.conf", "Listen 127.0.0.1\nPort 3128\nTimeout 600\nLogLevel Error");
    await openLink();
    await inBoth(async (district) => {
      await machine.run(`systemd-run -q --unit ${district} -E HOME=/srv/${district} \
        swarmkeep up --port ${district === "north" ? 7400 : 7500} --scope grp:devices --common-name 'lamp-*'`);
      await machine.until(`journalctl -u ${district} | grep 'cert verify'`);
    });
  });

  afterEach(async function () {
    if (this.currentTest?.state !== "failed") return;
    console.log(await machine.run("systemctl --failed; journalctl --lines 30 --no-hostname | cut -c 1-400"));
  });

  after(async () => {
    await machine?.stop();
    await removeScratchFolders();
  });

  it("puts each mesh under the company's root, limited to its own domain", async () => {
    await machine.run(`cd /srv; openssl req -x509 -newkey rsa:2048 -nodes -keyout company-root.key -out company-root.pem \
      -subj /CN=Company -days 4000 -addext basicConstraints=critical,CA:TRUE`);
    await inBoth(async (district) => {
      const printed = await inDistrict(district, "cp ../company-root.* .; swarmkeep mesh company request");
      domains[district] = /\w{8}\.swarm\.internal/.exec(printed)?.[0] ?? "";
      await followSection("One company root", `/srv/${district}`, { DOMAIN: domains[district] });
      await inDistrict(district, "swarmkeep mesh company accept mesh.pem company-root.pem");
      expect(await inDistrict(district, "openssl x509 -in mesh.pem -noout -ext nameConstraints")).to.match(
        new RegExp(`Permitted:\\s+DNS:${domains[district]}$`),
      );
    });
  });

  it("admits the devices of both, and tells equal common names apart", async () => {
    await inBoth(async (district) => {
      await inDistrict(
        district,
        `printf 'Serial number\\nGW-001\\n' |
           swarmkeep fleet add gateways --profile server --scope grp:devices/gateways --inventory - --out gateway.csv
         grep GW-001 gateway.csv > /srv/${district}.txt`,
      );
      await addLamps(district, [1, 2]);
      await inDistrict(district, "swarmkeep fleet common-name 2 --pattern 'lamp-{serial}'");
      for (const lamp of [1, 2]) await enrol(district, lamp);
    });
    await machine.run(`swarmkeep-as device device join --token-file - < /srv/north.txt
      systemctl enable --now swarmkeep-reload@nginx.path swarmkeep-device
      mkdir /etc/systemd/system/district-south.service.d`);
    const proxy = Object.entries(OVER_LINK).map(([name, value]) => `Environment=${name}=${value}`);
    await write("/etc/systemd/system/district-south.service.d/link.conf", ["[Service]", ...proxy].join("\n"));
    await followSection("A gateway for both", "/srv", OVER_LINK);
    await machine.until(`test -e ${TLS.north}/crl.pem -a -e ${TLS.south}/crl.pem`);

    // North has the block of "Go to production", with the last two lines of the page's.
    const south = blockIn("nginx", readFileSync(DISTRICTS, "utf8"));
    const [lastLines = ""] = /set \$swarmkeep_device .*\n.*/.exec(south) ?? [];
    const blocks = [
      blockIn("nginx").replace(/location .*/, () => lastLines.replace("south/", "north/")),
      south.replace("0123abcd.swarm.internal", domains.south),
      'server { listen 127.0.0.1:8080; return 200 "served $http_x_device"; }',
    ];
    const config = blocks.join("\n").replaceAll("/usr/share/swarmkeep", `${PACKAGE}/deploy`);
    await write("/etc/nginx/conf.d/devices.conf", config);
    await machine.run("systemctl start nginx");
    for (const district of BOTH) {
      for (const lamp of [1, 2]) await untilAnswer(district, lamp, `served ${district}/lamp-SN-00${lamp}`);
    }
    expect(await machine.run("curl -sS http://127.0.0.1:9473/metrics")).to.contain("swarmkeep_");
  });

  it("gives no device a name of the other mesh, and refuses it in the other district's block", async () => {
    const renewal = onLamp("north", 1, `renew --name 1.${domains.south}`);
    expect(await renewal.catch(String)).to.contain("name-not-allowed");
    expect(await call("north", 1, "south")).to.contain(REFUSED);
    expect(await call("south", 1, "north")).to.contain(REFUSED);
  });

  it("refuses a revoked device of each", async () => {
    await inBoth(async (district) => {
      await inDistrict(district, "swarmkeep revoke --device SN-002 --yes");
      await untilAnswer(district, 2, REFUSED);
      expect(await call(district, 1)).to.equal(`served ${district}/lamp-SN-001`);
    });
  });

  it("does the same in mosquitto, with a listener for each", async () => {
    const example = readFileSync("examples/mosquitto.conf", "utf8");
    const listeners = BOTH.map((district) =>
      example
        .replace("8883", String(BROKER_PORT[district]))
        .replace(/^(certfile|keyfile|crlfile) /gm, `$&${TLS[district]}/`)
        .replace("cafile ", `$&/srv/${district}/`)
        .replace(/^acl_file .*/m, ""),
    );
    await write("/etc/broker.conf", `user root\nacl_file ${PACKAGE}/examples/mosquitto.acl\n${listeners.join("")}`);
    const script = `sh ${PACKAGE}/examples/mosquitto-ca.sh`;
    await inBoth((district) =>
      inDistrict(district, `${script} ${TLS[district]}/ca.crt devices-ca.crt grp:devices/plant`),
    );
    await machine.run("systemd-run -q --unit broker mosquitto -c /etc/broker.conf");
    const publish = (district: District, lamp: number): string => `cd /srv/${district}/lamp-${lamp}
      mosquitto_pub -h 127.0.0.1 -p ${BROKER_PORT[district]} --insecure --cafile ca.crt --cert tls.crt --key tls.key \
        -q 1 -t devices/lamp-SN-00${lamp}/state -m on`;
    for (const district of BOTH) {
      await machine.until(publish(district, 1));
      expect((await machine.attempt(publish(district, 2))).code, district).not.to.equal(0);
    }
    await machine.until(`[ $(journalctl -u broker | grep -c 'certificate verify failed') = 2 ]`);
    await machine.run("systemctl stop broker");
  });

  it("enrols, renews and revokes in each district while the link is cut", async () => {
    await machine.run("systemctl stop link");
    await inBoth(async (district) => {
      await addLamps(district, [1, 2, 3]);
      await enrol(district, 3);
      const serial = (): Promise<string> => inDistrict(district, "openssl x509 -in lamp-1/tls.crt -noout -serial");
      const previous = await serial();
      await onLamp(district, 1, "renew");
      await writeFiles(district, 1);
      expect(await serial()).not.to.equal(previous);
      await inDistrict(district, "swarmkeep revoke --device SN-001 --yes");
      await eventually(`the list of ${district} has the lamp`, async () => {
        await writeFiles(district, 3);
        const verify = "openssl verify -crl_check -CAfile lamp-3/ca.crt -CRLfile lamp-3/crl.pem lamp-1/tls.crt";
        return expect(await inDistrict(district, verify).catch(String)).to.contain("certificate revoked");
      });
    });
  });

  it("meanwhile admits new devices of both, and refuses only north's newly revoked one", async () => {
    await untilAnswer("north", 1, REFUSED);
    for (const district of BOTH) expect(await call(district, 3)).to.equal(`served ${district}/lamp-SN-003`);
    expect(await call("south", 1)).to.equal("served south/lamp-SN-001");
    expect(await call("south", 2)).to.contain(REFUSED);
  });

  it("refuses all of south's devices, and none of north's, once south's list has expired", async () => {
    const late = (await endOfList("south")) + 1_000;
    await eventually("north's list lasts longer", async () => (await endOfList("north")) > late || undefined);
    // This form stops nginx's clock at that time. nginx may then outlast a SIGTERM.
    const time = new Date(late).toISOString().slice(0, 19).replace("T", " ");
    await machine.run(`systemctl stop nginx
      systemd-run -q --collect --unit late -p KillSignal=SIGKILL \
        faketime --exclude-monotonic -f '${time}' nginx -g 'daemon off;'`);
    await untilAnswer("north", 3, "served north/lamp-SN-003");
    expect(await call("south", 3)).to.contain(REFUSED);
    await machine.run("systemctl stop late; systemctl start nginx");
    await untilAnswer("south", 1, "served south/lamp-SN-001");
  });

  it("catches up without a restart when the link returns, and restarts both agents together", async () => {
    const runOf = (unit: string): Promise<string> => machine.run(`systemctl show --value -p InvocationID ${unit}`);
    const [agent, nginx] = [await runOf("district-south"), await runOf("nginx")];
    await openLink();
    await untilAnswer("south", 1, REFUSED);
    expect(await call("south", 3)).to.equal("served south/lamp-SN-003");
    expect([await runOf("district-south"), await runOf("nginx")]).to.deep.equal([agent, nginx]);
    // An upgrade of the package restarts only its own unit.
    await machine.run("systemctl restart swarmkeep-device");
    await eventually("south's agent restarts", async () => (await runOf("district-south")) !== agent || undefined);
  });

  it("fails for both districts under the company's root once its CRL has expired, but not at the gateway", async () => {
    await write("/srv/ca.cnf", "[ca]\ndefault_ca=ca\ndatabase=/srv/index\ndefault_md=sha256");
    const sign = "openssl ca -config ca.cnf -cert company-root.pem -keyfile company-root.key -gencrl";
    await machine.run(`cd /srv; touch index; ${sign} -crldays 30 -out valid.crl
      ${sign} -crl_lastupdate 20200101000000Z -crl_nextupdate 20200201000000Z -out expired.crl`);
    await inBoth(async (district) => {
      await inDistrict(district, "swarmkeep mesh issuer show --out public");
      const verify = (crl: string): Promise<string> =>
        inDistrict(
          district,
          `cat lamp-3/crl.pem public/root-crl.pem public/company-crl.pem ../${crl} > all.pem
           openssl verify -crl_check_all -CAfile company-root.pem -untrusted lamp-3/tls.crt -CRLfile all.pem lamp-3/tls.crt`,
        );
      expect(await verify("valid.crl")).to.equal("lamp-3/tls.crt: OK");
      expect(await verify("expired.crl").catch(String)).to.contain("CRL has expired");
      await untilAnswer(district, 3, `served ${district}/lamp-SN-003`);
    });
  });
});
