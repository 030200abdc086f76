// Makes Mocha load files by `import` alone. It would try `require` first, and `import` after an error. Node 22.18 does not
// repeat that error, so a file that throws while it loads would pass without its tests.
"use strict";
const { pathToFileURL } = require("node:url");

require("mocha/lib/nodejs/esm-utils.cjs").requireOrImport = (file) => import(pathToFileURL(file).href);
