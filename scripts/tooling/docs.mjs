// Implements `npm run docs`: writes the generated files of `docs`, and names those that have changed.
import { inCheckout, readText, replaceFile } from "./checkout-files.mjs";
import "./typescript.mjs";

const { generatedExamples, generatedPages } = await import("./docs/generated.ts");

for (const [path, text] of [...(await generatedPages(inCheckout("."))), ...(await generatedExamples())]) {
  if (readText(path) === text) continue;
  replaceFile(path, text);
  console.log(`updated ${path}`);
}
