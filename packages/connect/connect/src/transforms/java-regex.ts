/** Thrown for a transformation setting that has the right type but an invalid value. */
export class SettingError extends Error {
  override readonly name = 'SettingError'
  readonly key: string

  constructor(key: string, value: string, problem: string) {
    super(`Invalid value ${value} for configuration ${key}: ${problem}`)
    this.key = key
  }
}

/**
 * Compiles a Java regular expression that must match the whole string. Leading flags such as `(?i)` are supported. If
 * the expression is invalid, throws a `SettingError` that names the setting `key`.
 */
export function javaRegex(text: string, key: string): RegExp {
  const [start = '', flags = ''] = /^\(\?([ims]+)\)/.exec(text) ?? []
  try {
    return new RegExp(`^(?:${text.slice(start.length)})$`, flags)
  } catch (error) {
    throw new SettingError(key, text, `Invalid regex: ${(error as Error).message}`)
  }
}

/**
 * Converts a Java replacement string for use with `String.replace`. In Java, `$1` and `${name}` are groups, `$0` is the
 * whole match, and a backslash escapes the next character.
 */
export function javaReplacement(text: string): string {
  return text.replaceAll(/\\(.)|\$\{(\w+)\}|\$0/g, (all, plain: string | undefined, name: string | undefined) => {
    if (all === '$0') return '$&'
    if (name !== undefined) return `$<${name}>`
    return plain === '$' ? '$$' : (plain ?? '')
  })
}
