/**
 * A wrapper that plants a bug in a state machine. Subclasses alter its inputs or outputs, and delegate the rest to
 * `inner`.
 */
export type Mutant<T> = new (inner: T) => T & { readonly inner: T }

/** Returns the base class for state machines with a planted bug. */
export function mutantBase<T extends object>(): Mutant<T> {
  class Delegate {
    readonly inner: T

    constructor(inner: T) {
      this.inner = inner
      return new Proxy(this, {
        get: (own, key, receiver) => (key in own ? Reflect.get(own, key, receiver) : getMember(inner, key)),
      })
    }
  }
  return Delegate as unknown as Mutant<T>
}

function getMember(inner: object, key: string | symbol): unknown {
  const member: unknown = Reflect.get(inner, key)
  return typeof member === 'function' ? member.bind(inner) : member
}
