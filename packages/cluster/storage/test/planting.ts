// Replaces class methods with buggy versions, to check that a random test detects the bug.
type Method = (this: never, ...args: never[]) => unknown

/**
 * Resolves to `Name` if `T` has a member of that name, and to `never` otherwise. It uses an indexed access, because
 * `keyof` omits private members.
 */
type Member<T, Name extends string> = (T & Record<string, 'missing'>)[Name] extends 'missing' ? never : Name

const undo: (() => void)[] = []

/** Undoes all replacements. Call it after each test. */
export function restore(): void {
  for (const revert of undo.splice(0)) revert()
}

/** Makes a getter always return the given value. */
export function plantValue<T extends object, Name extends string>(
  owner: { prototype: T },
  name: Name & NoInfer<Member<T, Name>>,
  value: unknown,
): void {
  const right = Object.getOwnPropertyDescriptor(owner.prototype, name)
  if (right?.get === undefined) throw new Error(`there is no getter ${name}`)
  Object.defineProperty(owner.prototype, name, { configurable: true, get: () => value })
  undo.push(() => Object.defineProperty(owner.prototype, name, right))
}

/** Replaces a method by the result of `make`, which gets the original one. */
export function plant<T extends object, Name extends string>(
  owner: { prototype: T },
  name: Name & NoInfer<Member<T, Name>>,
  make: (right: Method) => Method,
): void {
  const right = Reflect.get(owner.prototype, name) as Method
  if (typeof right !== 'function') throw new Error(`there is no method ${name}`)
  Reflect.set(owner.prototype, name, make(right))
  undo.push(() => Reflect.set(owner.prototype, name, right))
}

/**
 * Whether any seed from 1 to `seeds` detects the planted bug. A `TypeError` is rethrown instead of counted, because it
 * means that the bug's patch no longer matches the code.
 */
export function isFound(seeds: number, run: (seed: number) => void): boolean {
  for (let seed = 1; seed <= seeds; seed++)
    try {
      run(seed)
    } catch (error) {
      if (error instanceof TypeError) throw error
      return true
    }
  return false
}
