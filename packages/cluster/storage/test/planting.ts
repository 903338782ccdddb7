// Replaces methods of classes by wrong ones, to see whether a random test finds that.
type Method = (this: never, ...args: never[]) => unknown

const undo: (() => void)[] = []

/** Undoes all replacements. Call it after each test. */
export function restore(): void {
  for (const one of undo.splice(0)) one()
}

/** Makes a getter return always the same. */
export function plantValue(owner: { prototype: object }, name: string, value: unknown): void {
  const right = Object.getOwnPropertyDescriptor(owner.prototype, name)
  if (right?.get === undefined) throw new Error(`there is no getter ${name}`)
  Object.defineProperty(owner.prototype, name, { configurable: true, get: () => value })
  undo.push(() => Object.defineProperty(owner.prototype, name, right))
}

/** Replaces a method by the result of `make`, which gets the original one. */
export function plant(owner: { prototype: object }, name: string, make: (right: Method) => Method): void {
  const right = Reflect.get(owner.prototype, name) as Method
  if (typeof right !== 'function') throw new Error(`there is no method ${name}`)
  Reflect.set(owner.prototype, name, make(right))
  undo.push(() => Reflect.set(owner.prototype, name, right))
}
