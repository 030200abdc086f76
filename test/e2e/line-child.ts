/** A backend that runs one operation with an idempotency key. Arguments: the folder, key, operation and request. */
import { once, openRegistrar } from "../../src/api/registrar.js";

const [, , folder = "", key = "", operation, request = ""] = process.argv;
const session = await openRegistrar(folder, process.env["SWARMKEEP_PASSPHRASE"] ?? "");
await once(session, { caller: "line", key }, operation as never, JSON.parse(request) as never);
await session.close();
