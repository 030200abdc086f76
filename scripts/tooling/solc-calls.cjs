// Preloaded into the process of the Solidity compiler by hardhat/compiler.ts, to make it faster. The compiler is C++ built
// with Emscripten's exceptions in JavaScript: each call that may throw leaves WebAssembly for a function `invoke_*`,
// which calls back inside `try`. These transitions take most of its time. This file supplies the same functions in
// WebAssembly. The compiler's own code is unchanged, and the committed contracts are compiled without this file.

const { Instance, Table, JSTag } = WebAssembly;
const COMPILER = "solc/soljson.js";
/** Codes of the binary format: WebAssembly Core Specification, chapter 5, and its legacy exception handling. */
const HEADER = [0x00, 0x61, 0x73, 0x6d, 1, 0, 0, 0];
const SECTION = { type: 1, import: 2, function: 3, export: 7, code: 10 };
const KIND = { function: 0, table: 1, tag: 4 };
const TYPE = { i32: 0x7f, funcref: 0x70, externref: 0x6f, function: 0x60, none: 0x40 };
const OP = { try: 0x06, catch: 0x07, end: 0x0b, return: 0x0f, call: 0x10, callIndirect: 0x11 };
const VALUE = { get: 0x20, set: 0x21, constant: 0x41 };
/** Functions of 32-bit integers alone; the first letter is the result. The others are seldom called. */
const REPLACED = /^invoke_([vi])(i*)$/;

const number = (value) => (value < 0x80 ? [value] : [0x80 | (value & 0x7f), ...number(value >> 7)]);
const list = (items) => [...number(items.length), ...items.flat()];
const text = (name) => list([...Buffer.from(name)]);
const section = (id, items) => [id, ...list(list(items))];
const integers = (count) => Array.from({ length: count }, () => TYPE.i32);

/**
 * Returns a module that exports, by key, `invoke(index, ...values)`: it calls entry `index` of `table`. If that throws,
 * it passes the exception to `onThrow`, with the stack pointer that entry 0 of `own` returned before the call.
 */
function moduleOf(invokers) {
  const types = [];
  const typeOf = (parameters, results) =>
    number(types.push([TYPE.function, ...list(parameters), ...list(results)]) - 1);
  const imported = (name, ...description) => [...text("env"), ...text(name), ...description];
  const imports = [
    imported("table", KIND.table, TYPE.funcref, 0, 0),
    imported("own", KIND.table, TYPE.funcref, 0, 0),
    imported("tag", KIND.tag, 0, ...typeOf([TYPE.externref], [])),
    imported("onThrow", KIND.function, ...typeOf([TYPE.externref, TYPE.i32], [])),
  ];
  const saveStack = [VALUE.constant, 0, OP.callIndirect, ...typeOf([], [TYPE.i32]), 1];
  const functions = invokers.map(({ count, hasResult }) => {
    const results = integers(Number(hasResult));
    const stack = count + 1;
    const values = integers(count).flatMap((_, i) => [VALUE.get, i + 1]);
    const body = [
      list([[1, TYPE.i32]]),
      [...saveStack, VALUE.set, stack],
      [OP.try, TYPE.none, ...values, VALUE.get, 0, OP.callIndirect, ...typeOf(integers(count), results), 0, OP.return],
      [OP.catch, 0, VALUE.get, stack, OP.call, 0, OP.end],
      hasResult ? [VALUE.constant, 0, OP.end] : [OP.end],
    ];
    return { type: typeOf(integers(count + 1), results), code: list(body.flat()) };
  });
  const sections = [
    [SECTION.type, types],
    [SECTION.import, imports],
    [SECTION.function, functions.map(({ type }) => type)],
    [SECTION.export, invokers.map(({ key }, i) => [...text(key), KIND.function, ...number(i + 1)])],
    [SECTION.code, functions.map(({ code }) => code)],
  ];
  return new WebAssembly.Module(Uint8Array.from([...HEADER, ...sections.flatMap(([id, items]) => section(id, items))]));
}

/** Keeps `copy` equal to the compiler's table of functions, to which callbacks are added later. */
function mirror(original, copy) {
  copy.grow(original.length);
  for (let i = 0; i < original.length; i++) copy.set(i, original.get(i));
  for (const method of ["grow", "set"]) {
    original[method] = (...values) => [copy, original].map((one) => Table.prototype[method].apply(one, values))[0];
  }
}

function instantiate(module, imports) {
  // Emscripten's `Module`, which is still loading.
  const compiler = require.cache[require.resolve(COMPILER)].exports;
  const invokers = Object.entries(imports.a).flatMap(([key, { name }]) => {
    const [, result, values] = REPLACED.exec(name) ?? [];
    return result === undefined ? [] : [{ key, count: values.length, hasResult: result === "i" }];
  });
  const onThrow = (exception, stack) => {
    compiler.stackRestore(stack);
    // An exception of C++ is its address.
    if (typeof exception !== "number") throw exception;
    compiler._setThrew(1, 0);
  };
  // The compiler's table exists only after its imports, so the functions call through a copy.
  const [table, own] = [0, 1].map((initial) => new Table({ element: "anyfunc", initial }));
  const { exports } = new Instance(moduleOf(invokers), { env: { table, own, tag: JSTag, onThrow } });
  const instance = new Instance(module, { a: { ...imports.a, ...exports } });
  mirror(
    Object.values(instance.exports).find((value) => value instanceof Table),
    table,
  );
  compiler.preInit = () => own.set(0, compiler.stackSave);
  return instance;
}

if (JSTag !== undefined) {
  WebAssembly.Instance = instantiate;
  require(COMPILER);
  WebAssembly.Instance = Instance;
}
