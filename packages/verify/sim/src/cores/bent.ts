/** A state machine with a planted bug. A subclass changes its inputs or outputs; everything else comes from the real one. */
export type Bent<T> = new (inner: T) => T & { readonly inner: T }

/** A class of state machines with a planted bug. */
export function bentMachine<T extends object>(): Bent<T> {
  class Bending {
    readonly inner: T

    constructor(inner: T) {
      this.inner = inner
      return new Proxy(this, {
        get: (own, key, receiver) => (key in own ? Reflect.get(own, key, receiver) : memberOf(inner, key)),
      })
    }
  }
  return Bending as unknown as Bent<T>
}

function memberOf(inner: object, key: string | symbol): unknown {
  const member: unknown = Reflect.get(inner, key)
  return typeof member === 'function' ? member.bind(inner) : member
}
