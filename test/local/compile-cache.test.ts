import { statSync } from "node:fs";
import { mock } from "node:test";

import { expect } from "chai";

import { PACKAGE_FOLDER } from "../../src/base/runtime/package-folder.js";
import { COMPILE_CACHE, shareCompiledCode } from "../../src/local/compile-cache.js";

describe("the compile cache of local meshes", () => {
  afterEach(() => mock.restoreAll());

  it("is used only by the owner of the package, who has to be able to delete it", function () {
    if (process.geteuid === undefined) this.skip();
    const { uid } = statSync(PACKAGE_FOLDER);
    const user = mock.method(process as { geteuid(): number }, "geteuid", () => uid);
    expect(shareCompiledCode()).to.deep.equal({ NODE_COMPILE_CACHE: COMPILE_CACHE });
    user.mock.mockImplementation(() => uid + 1);
    expect(shareCompiledCode()).to.deep.equal({});
  });
});
