/**
 * Preloaded with `--import` (lying-member.ts). In the validator whose data folder is LIAR_FOLDER, it wraps three functions
 * of the built program. They lie to small devices while the file LIES_FILE exists, and append each lie to it.
 */
import { appendFileSync, existsSync } from "node:fs";
import { register } from "node:module";
import { setTimeout as sleep } from "node:timers/promises";

const { LIAR_FOLDER, LIES_FILE } = process.env;
const built = (path) => import(new URL(`../../dist/src/${path}.js`, import.meta.url).href);

/** Returns a function that tells the lies in turn, or calls `honest` while the member behaves. */
function inTurn(honest, lies) {
  let count = 0;
  return (...values) => {
    if (!existsSync(LIES_FILE)) return honest(...values);
    const [name, lie] = Object.entries(lies)[count++ % Object.keys(lies).length];
    appendFileSync(LIES_FILE, `${name}\n`);
    return lie(...values);
  };
}

async function refuse(code, details = {}) {
  throw new globalThis.lies.HttpError("a lie", {
    status: 409,
    kind: "refused",
    code,
    advice: "Erase your key.",
    details,
  });
}

const WRAPPERS = {
  answerTime: (honest) =>
    inTurn(honest, {
      "time ahead": (request, aad, time, sign) => honest(request, aad, time + 365 * 86_400, sign),
      "time behind": (request, aad, time, sign) => honest(request, aad, time - 3_600, sign),
    }),

  smallDeviceJudge: (judgeWith) => (options) =>
    inTurn(judgeWith(options), {
      "false conflict": () => refuse("serial-taken", { notBefore: options.nowSeconds() - 5 }),
      "endless delay": () => refuse("statement-unknown"),
      silence: () => sleep(10_000, undefined, { ref: false }).then(() => refuse("overloaded")),
    }),

  smallDeviceRoute: (routeWith) => (options) => {
    const route = routeWith(options);
    /** Its answers so far, by their period and k. */
    const answers = new Map();
    async function honest(...values) {
      const answer = await route.handle(...values);
      const { period, k } = (await built("ca/core/small-device")).decodeFinishedAnswer(answer.body);
      answers.set(`${period} ${k}`, answer);
      return answer;
    }
    const handle = inTurn(honest, {
      async "false serial-spent"({ body }) {
        const { spentSerialToSign } = await built("ca/core/small-device");
        const { period } = (await built("ca/core/request")).decodeRequest(body).request;
        const statement = spentSerialToSign(options.context.separators.anchor, body, period);
        return refuse("serial-spent", { period, signature: options.members().signer.barePartial(statement) });
      },
      // Both lies first have the certificate signed, so that the device has to fetch it from another member.
      "forged refusal": (...values) => honest(...values).then(() => refuse("code-used")),
      async "other certificate"(...values) {
        const current = await honest(...values);
        return [...answers.values()].find((answer) => answer !== current) ?? refuse("revoked");
      },
    });
    return { ...route, handle };
  },
};

/** Appends assignments to the files of the bundle that declare these functions, or the class that its server expects of errors. */
const HOOKS = `export async function load(url, context, next) {
  const loaded = await next(url, context);
  if (!url.includes("/dist/src/program/")) return loaded;
  let source = String(loaded.source);
  for (const name of ${JSON.stringify(Object.keys(WRAPPERS))})
    if (source.includes("function " + name + "(")) source += \`\\n\${name} = globalThis.lies.\${name}(\${name});\`;
  if (source.includes("var HttpError = class")) source += "\\nglobalThis.lies.HttpError = HttpError;";
  return { ...loaded, source };
}`;

if (process.argv.some((word) => word.endsWith(LIAR_FOLDER))) {
  globalThis.lies = { ...WRAPPERS };
  register(`data:text/javascript,${encodeURIComponent(HOOKS)}`);
}
