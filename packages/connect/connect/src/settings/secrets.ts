import type { LogFields, Logger } from '@millrace/base'
import type { Status } from '../state/status-store.ts'
import { HIDDEN } from './redaction.ts'

/** A secret shorter than this is redacted only as a whole word, because it could occur inside any word. */
const MIN_SUBSTRING_LENGTH = 4
/**
 * Lines of a multi-line secret, such as a PEM key, are also redacted individually if they are at least this long.
 * Shorter lines could be ordinary words.
 */
const LINE = 20
/**
 * Matches common environment variable values that are clearly not secrets. Redacting them would make many messages
 * unreadable.
 */
const PLAIN = /^(?:|true|false|null|\d{1,3})$/i

/**
 * Tracks the secrets that configurations have read from files and environment variables, and redacts them in errors and
 * logs.
 */
export class Secrets {
  private readonly known = new Map<string, RegExp>()

  add(value: string): void {
    for (const fragment of secretFragments(value))
      if (!PLAIN.test(fragment))
        for (const form of [fragment, encodeURIComponent(fragment), JSON.stringify(fragment).slice(1, -1)])
          this.known.set(form, toPattern(form))
  }

  redact(text: string): string {
    let redacted = text
    for (const pattern of this.known.values()) redacted = redacted.replaceAll(pattern, HIDDEN)
    return redacted
  }

  /** Redacts an error and the objects that it references, in place. A frozen error is copied instead. */
  redactError(error: unknown): unknown {
    return this.redactValue(error, new Map())
  }

  redactStatus<T extends Partial<Status>>(status: T): T {
    const { trace, detail } = status
    return {
      ...status,
      ...(typeof trace === 'string' && { trace: this.redact(trace) }),
      ...(typeof detail === 'string' && { detail: this.redact(detail) }),
    }
  }

  /** A logger that writes no secrets. */
  logger(to: Logger): Logger {
    const redactValue = (fields: LogFields): LogFields => this.redactValue(fields, new Map()) as LogFields
    return {
      debug: (fields, event) => to.debug(redactValue(fields), this.redact(event)),
      info: (fields, event) => to.info(redactValue(fields), this.redact(event)),
      warn: (fields, event) => to.warn(redactValue(fields), this.redact(event)),
      error: (fields, event) => to.error(redactValue(fields), this.redact(event)),
      child: (fields) => this.logger(to.child(redactValue(fields))),
    }
  }

  /** Redacts a value recursively. `seen` maps each visited object to its replacement, to handle cycles. */
  private redactValue(value: unknown, seen: Map<unknown, unknown>): unknown {
    if (typeof value === 'string') return this.redact(value)
    if (typeof value !== 'object' || value === null) return value
    if (seen.has(value)) return seen.get(value)
    if (value instanceof Error) return this.redactErrorFields(value, seen)
    const copy = emptyLike(value)
    seen.set(value, copy ?? value)
    if (copy instanceof Map) for (const [key, own] of value as typeof copy) copy.set(key, this.redactValue(own, seen))
    else if (copy instanceof Set) for (const own of value as typeof copy) copy.add(this.redactValue(own, seen))
    else if (copy !== null) for (const [key, own] of Object.entries(value)) copy[key] = this.redactValue(own, seen)
    return copy ?? value
  }

  private redactErrorFields(error: Error, seen: Map<unknown, unknown>): Error {
    const redacted = canChange(error)
      ? error
      : Object.setPrototypeOf(new Error(), Object.getPrototypeOf(error) as object)
    seen.set(error, redacted)
    for (const key of new Set(['stack', 'message', ...Object.getOwnPropertyNames(error)])) {
      const own = (error as unknown as Record<string, unknown>)[key]
      const value = this.redactValue(own, seen)
      const enumerable = Object.prototype.propertyIsEnumerable.call(error, key)
      if (value !== own || redacted !== error)
        Object.defineProperty(redacted, key, { value, enumerable, configurable: true, writable: true })
    }
    return redacted as Error
  }
}

/** Whether an error can be redacted in place. */
function canChange(error: Error): boolean {
  const fields = Object.values(Object.getOwnPropertyDescriptors(error))
  return Object.isExtensible(error) && fields.every(({ configurable }) => configurable)
}

type Container = Map<unknown, unknown> | Set<unknown> | Record<string, unknown>

/**
 * Returns an empty container of the same kind as the value. Returns null for other objects, such as connections, which
 * are left unchanged.
 */
function emptyLike(value: object): Container | null {
  if (Array.isArray(value)) return [] as unknown as Container
  if (value instanceof Map) return new Map()
  if (value instanceof Set) return new Set()
  const prototype: unknown = Object.getPrototypeOf(value)
  return prototype === Object.prototype || prototype === null ? {} : null
}

/**
 * Builds the pattern that finds a secret in text. The pattern ignores case, because some error messages quote values in
 * lowercase.
 */
function toPattern(secret: string): RegExp {
  const text = secret.replaceAll(/[\\^$.*+?()[\]{}|]/g, String.raw`\$&`)
  return new RegExp(
    secret.length >= MIN_SUBSTRING_LENGTH ? text : `(?<![\\p{L}\\p{N}])${text}(?![\\p{L}\\p{N}])`,
    'giu',
  )
}

/**
 * Returns a secret and the parts of it that errors may quote: single lines, and the password in `user:password` or in
 * authentication settings.
 */
function secretFragments(value: string): readonly string[] {
  const whole = value.trim()
  const lines = whole.split('\n').map((line) => line.trim())
  const passwords = Array.from(whole.matchAll(/password="([^"]*)"/g), ([, password = '']) => password)
  const [, afterUser = ''] = /^[^:/\s]+:([^:/\s]+)$/.exec(whole) ?? []
  return [whole, ...lines.filter(({ length }) => length >= LINE), ...passwords, afterUser]
}

/** The secrets that this process has read. */
export const SECRETS = new Secrets()
