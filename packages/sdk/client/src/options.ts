import { argument } from '@millrace/base'

const { objectOf } = argument

/**
 * Validates an argument of a public function. Throws `MillraceError` CONFIG_INVALID; prints a warning once for each
 * unknown property.
 */
export const check = argument.createChecker(process)

/** For functions such as `close` that must never fail: ignores invalid options with a warning. */
export function validOrDefaults<T extends object>(call: string, kind: argument.Validator, options: T): Partial<T> {
  try {
    check(call, kind, options)
    return options
  } catch (error) {
    argument.warn(process, (error as Error).message)
    return {}
  }
}

/** Combines options with their defaults. An option that is undefined has its default. */
export function withDefaults<D extends object, O extends object>(defaults: D, options: O): D & O {
  const given = Object.entries(options).filter(([, value]) => value !== undefined)
  return { ...defaults, ...Object.fromEntries(given) } as D & O
}

export const abortSignal: argument.Validator = {
  expected: 'an AbortSignal',
  fits: (value) => typeof (value as Partial<AbortSignal> | null)?.aborted === 'boolean',
}

export const callback: argument.Validator = { expected: 'a function', fits: (value) => typeof value === 'function' }

export const nonEmpty: argument.Validator = {
  expected: 'a non-empty string',
  fits: (value) => typeof value === 'string' && value !== '',
}

export const topicName: argument.Validator = { ...nonEmpty, expected: 'a topic name' }

export const HANDLER = objectOf<{ readonly handler: unknown }>('a function', { handler: callback })
