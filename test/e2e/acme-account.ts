/** An ACME account in a scenario that changes the committee. */
import { Agent } from "node:https";

import { expect } from "chai";

import { makeAcmeCredential } from "../../src/fleet/acme-credential.js";
import { AcmeClient } from "../acme/node/acme-client.js";
import { AcmeUser, type Directory, send } from "../acme/node/acme-user.js";
import type { Fleet } from "./devices.js";
import type { ScenarioMesh } from "./harness.js";
import { eventually } from "./waiting.js";

type Validators = ScenarioMesh["validators"];

const contact = ["mailto:ops@example.test"];

/** Creates an account and changes its key. Returns a check that each validator's directory finds it by the new key alone. */
export async function changedAccount(mesh: ScenarioMesh, { batch }: Fleet): Promise<(at: Validators) => Promise<void>> {
  const agent = new Agent({ rejectUnauthorized: false });
  async function userAt({ place }: Validators[number], client: AcmeClient): Promise<AcmeUser> {
    const { json } = await send(agent, "GET", `https://127.0.0.1:${place.estPort}/acme/directory`);
    return new AcmeUser({ directory: json as unknown as Directory, agent, publish: () => undefined }, client);
  }
  const order = { index: batch.facts.base, lifetimeSeconds: 3_600 };
  const credential = await makeAcmeCredential(mesh.ledger, mesh.registrar, batch, order);
  // Each attempt has keys of its own, since a handover can leave the result of one open.
  const { old, next, id } = await eventually("an account has changed its key", async () => {
    const [user, successor] = [await userAt(mesh.validator(1), new AcmeClient()), new AcmeClient()];
    const created = await user.register(credential, { contact });
    expect(created.outcome, created.text).to.equal("201");
    const changed = await user.changeKey(successor);
    expect(changed.outcome, changed.text).to.equal("200");
    return { old: user.client, next: successor, id: new URL(created.location).search };
  });
  return async (validators) => {
    for (const validator of validators) {
      await eventually(`validator ${validator.place.number} finds the account`, async () => {
        const { outcome, location, json, text } = await (await userAt(validator, next)).find();
        expect(outcome, text).to.equal("200");
        expect([new URL(location).search, json["contact"]]).to.deep.equal([id, contact]);
        return expect((await (await userAt(validator, old)).find()).outcome).to.equal("400 accountDoesNotExist");
      });
    }
  };
}
