import { isObject } from '../collections.ts'
import { MillraceError } from './errors.ts'
import { nearestName } from '../text/nearest-name.ts'

/** A rule for an argument or a part of it. */
export interface Validator {
  /** The description that follows "must be", such as `a list of strings`. */
  readonly expected: string
  readonly fits: (value: unknown) => boolean
  /** Validates the elements or properties of a value that has the right type. */
  readonly parts?: (value: object, context: ArgumentContext) => void
  /** Whether `undefined` is allowed. */
  readonly optional?: boolean
  /** If true, error messages show only the type of an invalid value, never the value itself. */
  readonly secret?: boolean
}

/**
 * Where a value was passed: the function that was called, and the path within its argument. The path is empty for the
 * argument itself.
 */
export interface ArgumentContext {
  readonly call: string
  readonly path: string
  readonly warn: (message: string) => void
  /** Added to the error if the value is missing, for example because its name was misspelled. */
  readonly hint?: string | undefined
}

/**
 * Validates an argument. On failure, throws `MillraceError` CONFIG_INVALID with the argument's name, its value and what
 * was expected.
 */
export type Check = (call: string, validator: Validator, value: unknown) => void

const MAX_WARNINGS = 100

/** The part of Node's `process` that prints warnings. It is passed in because this package cannot access `process`. */
export interface WarningEmitter {
  emitWarning(message: string, options: { readonly type: string; readonly code: string }): void
}

/** Warns of an option that has no effect. */
export function warn(process: WarningEmitter, message: string): void {
  process.emitWarning(message, { type: 'MillraceWarning', code: 'MILLRACE_UNKNOWN_OPTION' })
}

/**
 * Returns a function that checks the arguments of public functions. A wrong value is an error. An unknown property
 * causes only a single warning, so that applications that already pass such a property keep working.
 */
export function createChecker(process: WarningEmitter): Check {
  const warned = new Set<string>()
  const once = (message: string): void => {
    if (warned.has(message) || warned.size === MAX_WARNINGS) return
    warned.add(message)
    warn(process, message)
  }
  return (call, validator, value) => check(validator, value, { call, path: '', warn: once })
}

function check(validator: Validator, value: unknown, context: ArgumentContext): void {
  if (value === undefined && validator.optional === true) return
  if (!validator.fits(value)) throw invalidArgument(validator, value, context)
  validator.parts?.(value as object, context)
}

function invalidArgument(
  { expected, secret: hidden }: Validator,
  value: unknown,
  { call, path, hint }: ArgumentContext,
): MillraceError {
  const given = hidden === true ? `a value of type ${typeof value}` : describeValue(value)
  const problem =
    path === ''
      ? `${call} needs ${expected}, not ${given}`
      : value === undefined
        ? `${call}: ${path} is missing; it must be ${expected}`
        : `${call}: ${path} must be ${expected}, not ${given}`
  return new MillraceError(
    'CONFIG_INVALID',
    value === undefined && hint !== undefined ? `${problem}. ${hint}` : problem,
    { fix: `Give ${expected}.` },
  )
}

const MAX_TEXT_SHOWN = 60

/** Describes a value for a message. */
export function describeValue(value: unknown): string {
  if (typeof value === 'string')
    return JSON.stringify(value.length > MAX_TEXT_SHOWN ? `${value.slice(0, MAX_TEXT_SHOWN)}…` : value)
  if (Array.isArray(value)) return value.length === 0 ? 'an empty list' : 'a list'
  if (typeof value === 'function') return 'a function'
  if (typeof value !== 'object' || value === null) return String(value)
  const name = (value.constructor as { readonly name?: string } | undefined)?.name ?? 'Object'
  return name === 'Object' ? 'an object' : `an object of class ${name}`
}

export const text: Validator = { expected: 'a string', fits: (value) => typeof value === 'string' }
/** Accepts a password or other text that must not appear in error messages. */
export const secret: Validator = {
  expected: 'a non-empty string',
  fits: (value) => typeof value === 'string' && value !== '',
  secret: true,
}
export const flag: Validator = { expected: 'true or false', fits: (value) => typeof value === 'boolean' }

/** Accepts the types that a setting's value can have. */
export const simple: Validator = {
  expected: 'a string, a number or a boolean',
  fits: (value) => ['string', 'number', 'boolean'].includes(typeof value),
}

/** Accepts numbers greater than or equal to `min`, including infinity. */
export function numberAtLeast(min: number): Validator {
  return { expected: `a number of at least ${min}`, fits: (value) => typeof value === 'number' && value >= min }
}

/** Accepts any integer. Use it where the range is checked elsewhere. */
export const whole: Validator = { expected: 'an integer', fits: (value) => Number.isSafeInteger(value) }

export function integerAtLeast(min: number): Validator {
  return {
    expected: `an integer of at least ${min}`,
    fits: (value) => Number.isSafeInteger(value) && (value as number) >= min,
  }
}

export function oneOf(...choices: readonly (string | number | boolean)[]): Validator {
  const names = choices.map((choice) => JSON.stringify(choice))
  const expected = names.length === 1 ? `${names[0]}` : `${names.slice(0, -1).join(', ')} or ${names.at(-1)}`
  return { expected, fits: (value) => (choices as readonly unknown[]).includes(value) }
}

export function optional(validator: Validator): Validator {
  return { ...validator, optional: true }
}

export function orNull(validator: Validator, expected = `${validator.expected} or null`): Validator {
  const { parts } = validator
  return {
    ...validator,
    expected,
    fits: (value) => value === null || validator.fits(value),
    ...(parts === undefined ? {} : { parts: (value, context) => value === null || parts(value, context) }),
  }
}

/** Accepts a list whose items pass `validator`. `expected` describes the whole list in error messages. */
export function listOf(validator: Validator, expected = 'a list'): Validator {
  return {
    expected,
    fits: (value) => Array.isArray(value),
    parts: (list, context) => {
      for (const [index, value] of (list as readonly unknown[]).entries())
        check(validator, value, { ...context, path: `${context.path}[${index}]` })
    },
  }
}

/** Accepts an object with any property names, whose values pass `validator`. */
export function recordOf(validator: Validator, expected: string): Validator {
  return {
    expected,
    fits: isObject,
    parts: (object, context) => {
      for (const [name, value] of Object.entries(object))
        check(validator, value, { ...context, path: joinPath(context.path, name) })
    },
  }
}

/** Why a property is not allowed, and what to do. */
export interface Refusal {
  readonly why: string
  readonly fix: string
}

/** How unknown properties are treated. */
export interface UnknownNames {
  /** Hints for option names from other Kafka clients, such as `use bootstrap`. */
  readonly instead?: Readonly<Record<string, string>>
  /**
   * Decides whether an unknown property is an error. Returns a `Refusal` if ignoring the property is unsafe, because
   * the application relies on its effect. Otherwise returns null.
   */
  readonly refusal?: (name: string, value: unknown) => Refusal | null
  /** Whether applications may add their own properties. If so, only names that resemble a known one cause a warning. */
  readonly open?: boolean
}

/** Accepts an object with these properties. The compiler checks that `fields` covers all properties of the type. */
export function objectOf<T extends object>(
  expected: string,
  fields: { readonly [Name in keyof Required<T>]: Validator },
  unknown: UnknownNames = {},
): Validator {
  const known = new Map(Object.entries<Validator>(fields))
  return {
    expected,
    fits: isObject,
    parts: (object, context) => {
      const given = object as Readonly<Record<string, unknown>>
      const unknownKeys = Object.keys(given).filter((name) => !known.has(name) && given[name] !== undefined)
      for (const name of unknownKeys) refuse(name, given[name], context, unknown)
      const missing = [...known.keys()].filter((name) => given[name] === undefined)
      const hints = unknownKeys.flatMap((name) => {
        const hint = hintFor(name, missing, unknown)
        return hint === null ? [] : `${joinPath(context.path, name)} has no effect: ${hint}`
      })
      for (const [name, validator] of known) {
        check(validator, given[name], { ...context, path: joinPath(context.path, name), hint: hints[0] })
      }
      for (const hint of hints) context.warn(`${context.call}: ${hint}`)
    },
  }
}

/** Returns the hint for an unknown property, or null if the application may have added it on purpose. */
function hintFor(name: string, missing: readonly string[], { instead = {}, open }: UnknownNames): string | null {
  if (Object.hasOwn(instead, name)) return `${instead[name]}.`
  const near = nearestName(name, missing)
  if (near !== null) return `did you mean ${near}?`
  return open === true ? null : 'there is no such option.'
}

function refuse(name: string, value: unknown, context: ArgumentContext, { refusal }: UnknownNames): void {
  const refused = refusal?.(name, value) ?? null
  if (refused === null) return
  const problem = `${context.call}: ${joinPath(context.path, name)} is not supported: ${refused.why}`
  throw new MillraceError('CONFIG_INVALID', problem, { fix: refused.fix })
}

function joinPath(path: string, name: string): string {
  const last = /^[\w$]+$/.test(name) ? name : JSON.stringify(name)
  return path === '' ? last : `${path}.${last}`
}
