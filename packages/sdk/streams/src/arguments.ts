import { argument } from '@millrace/base'

/**
 * Validates the options of a public function. Throws `MillraceError` CONFIG_INVALID if they are not an object, and
 * warns once about each unknown option.
 */
export const checkOptions = argument.createChecker(process)

/** An option whose value is checked where it is used. */
export const any: argument.Validator = { expected: 'a value', fits: () => true, optional: true }

/**
 * Builds a validator for a function's options object. The type of `names` forces the caller to list every option of
 * `T`.
 */
export function optionNames<T extends object>(
  names: { readonly [Name in keyof Required<T>]: argument.Validator },
  unknown: argument.UnknownNames = {},
): argument.Validator {
  return argument.objectOf<T>('an object with options', names, unknown)
}

/** Returns a validator that checks an object with `options`, and accepts any other value unchecked. */
export function anyOr(options: argument.Validator): argument.Validator {
  return { ...any, parts: (value, at) => void (options.fits(value) && options.parts?.(value, at)) }
}

/** The validator for functions whose only option is a key format. */
export const KEY = optionNames<{ readonly key?: unknown }>({ key: any })
