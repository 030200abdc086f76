/**
 * All arithmetic on secrets: fixed sequences of the engine's constant-time operations. The only branches are on zero
 * and on equal points, which occur only for values that another party has chosen and therefore knows.
 */
import { concatBytes, equalBytes, type Randomness } from "../bytes.js";
import { type Curve, CURVES, POINT_BYTES, type Point, SCALAR_BYTES, scalarBytes } from "./curve.js";
import { type Engine, type Field, WIDE_BYTES, wipe } from "./engine.js";
import type { CurveName } from "./types.js";

const ZERO = new Uint8Array(SCALAR_BYTES);
const ONE = scalarBytes(1n);

/** Coordinates of a secret point; undefined is infinity. */
type Affine = readonly [x: Uint8Array, y: Uint8Array] | undefined;

export class Secrets {
  readonly curve: Curve;
  readonly field: Field;
  readonly #engine: Engine;
  readonly #random: Randomness;

  constructor(engine: Engine, curve: CurveName, random: Randomness) {
    this.curve = CURVES[curve];
    this.field = engine.scalars(curve);
    this.#engine = engine;
    this.#random = random;
  }

  draw(count: number): Uint8Array[] {
    const bytes = this.#random(count * WIDE_BYTES);
    const scalars = Array.from({ length: count }, (_, i) =>
      this.field.reduce(bytes.subarray(i * WIDE_BYTES, (i + 1) * WIDE_BYTES)),
    );
    wipe(bytes);
    return scalars;
  }

  /** The value at `seat` of a polynomial whose lowest coefficient is first. */
  evaluate(coefficients: readonly Uint8Array[], seat: number): Uint8Array {
    const at = new Uint8Array(SCALAR_BYTES);
    at[SCALAR_BYTES - 1] = seat;
    return coefficients.reduceRight((sum, coefficient) => this.multiplyAdd(sum, at, coefficient));
  }

  /** a * b + c */
  multiplyAdd(a: Uint8Array, b: Uint8Array, c: Uint8Array): Uint8Array {
    const product = this.field.multiply(a, b);
    const sum = this.field.add(product, c);
    wipe(product);
    return sum;
  }

  sum(scalars: readonly Uint8Array[]): Uint8Array {
    return scalars.reduce((sum, scalar) => this.field.add(sum, scalar), ZERO);
  }

  /** scalar * G, encoded; zeros for infinity. */
  base(scalar: Uint8Array): Uint8Array {
    return equalBytes(scalar, ZERO) ? new Uint8Array(POINT_BYTES) : this.#engine.multiplyBase(this.curve.name, scalar);
  }

  /** Whether scalar * G is the public point. */
  matches(scalar: Uint8Array, point: Point): boolean {
    return this.curve.computed(this.base(scalar)).equals(point);
  }

  /** The Pedersen commitment value * G + hider * H, encoded. */
  commit(value: Uint8Array, hider: Uint8Array): Uint8Array {
    return this.combine([this.curve.Point.BASE, this.curve.H], [value, hider]);
  }

  /** The sum of scalars[i] * points[i] for public points, encoded. Its terms stay secret. */
  combine(points: readonly Point[], scalars: readonly Uint8Array[]): Uint8Array {
    const terms = points.map((point, i) => this.#multiply(point, scalars[i] as Uint8Array));
    const sum = terms.reduce((total, term) => this.#add(total, term));
    return sum === undefined ? new Uint8Array(POINT_BYTES) : concatBytes(Uint8Array.of(4), ...sum);
  }

  /**
   * Diffie-Hellman returns only x. With P = (x0, y0), x1 of sP and x2 of (s + 1)P, the addition law gives
   * 2 y0 y1 = (x0 x1 + a)(x0 + x1) + 2b - x2 (x0 - x1)^2.
   */
  #multiply(point: Point, scalar: Uint8Array): Affine {
    const { name, Point } = this.curve;
    if (point.is0() || equalBytes(scalar, ZERO)) return undefined;
    if (point === Point.BASE) {
      const product = this.base(scalar);
      return [product.subarray(1, 33), product.subarray(33)];
    }
    const { x, y } = point.toAffine();
    const [x0, next] = [scalarBytes(x), this.field.add(scalar, ONE)];
    if (equalBytes(next, ZERO)) return [x0, scalarBytes(Point.Fp.neg(y))];
    const encoded = concatBytes(Uint8Array.of(4), x0, scalarBytes(y));
    const x1 = this.#engine.multiplyToX(name, encoded, scalar);
    const x2 = this.#engine.multiplyToX(name, encoded, next);
    wipe(next);
    const { add, subtract, multiply } = this.#engine.coordinates(name);
    const { a, b } = Point.CURVE();
    const distance = subtract(x0, x1);
    const first = multiply(add(multiply(x0, x1), scalarBytes(Point.Fp.create(a))), add(x0, x1));
    const twice = subtract(add(first, scalarBytes(Point.Fp.add(b, b))), multiply(x2, multiply(distance, distance)));
    return [x1, multiply(twice, scalarBytes(Point.Fp.inv(Point.Fp.add(y, y))))];
  }

  #add(one: Affine, other: Affine): Affine {
    if (one === undefined || other === undefined) return one ?? other;
    const { add, subtract, multiply, invert } = this.#engine.coordinates(this.curve.name);
    const [[x1, y1], [x2, y2]] = [one, other];
    let [rise, run] = [subtract(y2, y1), subtract(x2, x1)];
    if (equalBytes(run, ZERO)) {
      if (!equalBytes(rise, ZERO)) return undefined;
      const { Point } = this.curve;
      rise = add(multiply(scalarBytes(3n), multiply(x1, x1)), scalarBytes(Point.Fp.create(Point.CURVE().a)));
      run = add(y1, y1);
    }
    const slope = multiply(rise, invert(run));
    const x = subtract(multiply(slope, slope), add(x1, x2));
    return [x, subtract(multiply(slope, subtract(x1, x)), y1)];
  }
}
