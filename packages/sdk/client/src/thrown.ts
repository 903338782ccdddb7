import { inspect } from 'node:util'

/** What an application has thrown, as text. */
export interface ThrownText {
  readonly name: string
  readonly message: string
  /** The stack trace, or an empty string if there is none. */
  readonly stack: string
}

/**
 * Converts any thrown value to text, and never throws. It does not assume that an error's `name`, `message` and `stack`
 * are strings, because code such as `Object.assign(error, body)` can overwrite them.
 */
export function describeThrown(thrown: unknown): ThrownText {
  if (!(thrown instanceof Error)) return { name: typeof thrown, message: readText(() => thrown), stack: '' }
  return {
    name: readText(() => thrown.name ?? 'Error'),
    message: readText(() => thrown.message ?? ''),
    stack: readText(() => thrown.stack ?? ''),
  }
}

function readText(read: () => unknown): string {
  try {
    const value = read()
    if (typeof value === 'string') return value
    const { toString = Object.prototype.toString } = (value ?? {}) as { readonly toString?: unknown }
    const hasOwnText = toString !== Object.prototype.toString && !Array.isArray(value)
    return hasOwnText ? String(value) : inspect(value, { breakLength: Number.POSITIVE_INFINITY })
  } catch {
    return '(unreadable)'
  }
}
