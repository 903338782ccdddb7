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
 * Compiles a Java regular expression that must match a whole topic name. Leading flags such as `(?i)` are supported.
 * If the expression is invalid, throws a `SettingError` that names the setting `key`.
 */
export function javaRegex(text: string, key: string): RegExp {
  const [start = '', flags = ''] = /^\(\?([ims]+)\)/.exec(text) ?? []
  try {
    return new RegExp(`^(?:${translate(text.slice(start.length))})$`, flags)
  } catch (error) {
    throw new SettingError(key, text, `Invalid regex: ${(error as Error).message}`)
  }
}

const TOKENS = /\\Q.*?(?:\\E|$)|\\[pP](?:\{[^}]*\}|\w)|\\?./gs

/** Rewrites the syntax that JavaScript would accept with another meaning. */
function translate(text: string): string {
  // This stack holds the text before each open character class.
  const before: string[] = []
  let source = ''
  for (const [token] of text.matchAll(TOKENS)) {
    if (token === '[') {
      before.push(source)
      source = ''
    } else if (token === ']' && before.length > 0) {
      const members = before.length > 1 || source.includes('&&') ? classMembers(source) : source
      source = `${before.pop()}${before.length > 0 ? members : `[${members}]`}`
    } else if (/^\\[pP]./.test(token))
      source += before.length > 0 ? propertyMembers(token) : `[${propertyMembers(token)}]`
    else if (token.startsWith('\\Q')) source += token.replaceAll(/^\\Q|\\E$/g, '').replaceAll(/\W/g, '\\$&')
    else source += ANCHORS[token] ?? token
  }
  return [...before, source].join('[')
}

const ANCHORS: Readonly<Record<string, string>> = { '\\A': '^', '\\z': '$', '\\Z': '$' }

const POSIX_CLASSES: Readonly<Record<string, RegExp>> = {
  Alnum: /[a-z\d]/i,
  Digit: /\d/,
  XDigit: /[a-f\d]/i,
  Punct: /[\p{P}\p{S}]/u,
  Graph: /[!-~]/,
  Print: /[ -~]/,
  Blank: /[ \t]/,
  Space: /\s/,
}

/** Lists the characters of a property such as `\p{Alpha}`. */
function propertyMembers(token: string): string {
  const name = token.slice(2).replaceAll(/^\{(?:Is)?|\}$/g, '')
  const property = POSIX_CLASSES[name] ?? new RegExp(`\\p{${name}}`, 'u')
  return asciiMembers((character) => property.test(character) === token.startsWith('\\p'))
}

/** Lists the characters of a class, which may be negated or an intersection. */
function classMembers(body: string): string {
  const parts = body
    .replace(/^\^/, '')
    .split('&&')
    .map((part) => new RegExp(`[${part}]`))
  return asciiMembers((character) => parts.every((part) => part.test(character)) !== body.startsWith('^'))
}

/**
 * Lists the ASCII characters that pass a test, because topic names have no others. Each is written as a range, so that
 * it cannot form one with a hyphen beside it.
 */
function asciiMembers(isMember: (character: string) => boolean): string {
  return Array.from({ length: 128 }, (_, code) => {
    const escaped = `\\x${code.toString(16).padStart(2, '0')}`
    return isMember(String.fromCharCode(code)) ? `${escaped}-${escaped}` : ''
  }).join('')
}

/**
 * Converts a Java replacement string for use with `String.replace`. In Java, `$1` and `${name}` are groups, `$0` is the
 * whole match, and a backslash escapes the next character.
 */
export function javaReplacement(text: string, regex: RegExp): string {
  const groups = (new RegExp(`${regex.source}|`).exec('')?.length ?? 1) - 1
  return text.replaceAll(/\\(.)|\$\{(\w+)\}|\$0[1-9]?/g, (all, plain: string | undefined, name: string | undefined) => {
    // A digit after `$0` is text, unless there is a group of that number.
    if (all.startsWith('$0')) return Number(all[2]) <= groups ? all : `$&${all.slice(2)}`
    if (name !== undefined) return `$<${name}>`
    return plain === '$' ? '$$' : (plain ?? '')
  })
}
