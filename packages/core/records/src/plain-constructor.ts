/**
 * Turns a function that assigns the fields of `this` into a constructor of plain objects, which are indistinguishable
 * from object literals. Use it for objects that are created for each record.
 *
 * If most objects of a literal survive one garbage collection, as those of a batch easily do, V8 allocates all later
 * ones in the old generation ("pretenuring"). Dead records then keep their buffers alive until a full collection, which
 * can halve a consumer's throughput. V8 never pretenures the objects of a constructor.
 */
export function plainConstructor<T, Fields extends unknown[]>(
  assign: (this: { -readonly [Name in keyof T]: T[Name] }, ...fields: Fields) => void,
): new (...fields: Fields) => T {
  assign.prototype = Object.prototype
  return assign as unknown as new (...fields: Fields) => T
}
