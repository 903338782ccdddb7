/** The value of Kafka's `sasl.jaas.config`: a login module with its options. */
export interface LoginModule {
  /** The name of the class without its package, such as `PlainLoginModule`. */
  readonly name: string
  readonly options: ReadonlyMap<string, string>
}

const FLAGS = new Set(['required', 'requisite', 'sufficient', 'optional'])
/** Matches one token: a comment, a quoted string, `=`, `;` or a word. */
const TOKEN = /\s*(?:\/\/[^\r\n]*[\r\n]|\/\*.*?\*\/|(["'])((?:\\.|(?!\1)[^\\])*)\1|([=;])|([^\s=;"'][^\s=;"]*))/sy

type Token = { readonly text: string; readonly kind: 'word' | 'quoted' | 'sign' }

/**
 * Parses `CLASS required option="value" …;`, or returns an error message. The message never quotes a value, because it
 * could be a password.
 */
export function parseJaas(text: string): LoginModule | string {
  const tokens = tokenize(text.trim())
  if (tokens === null) return 'a quotation mark is missing'
  const [module, flag, ...rest] = tokens
  if (module?.kind !== 'word') return 'it must begin with the class of a login module'
  if (flag?.kind !== 'word' || !FLAGS.has(flag.text.toLowerCase()))
    return `${module.text} must be followed by "required"`
  if (rest.at(-1)?.text !== ';' || rest.at(-1)?.kind !== 'sign') return 'it must end with a semicolon'
  const options = new Map<string, string>()
  for (let at = 0; at < rest.length - 1; at += 3) {
    const [name, equals, value] = rest.slice(at, at + 3)
    if (name?.kind !== 'word' || equals?.text !== '=' || value === undefined || value.kind === 'sign')
      return `expected option="value" after "${name?.kind === 'word' ? name.text : flag.text}"`
    options.set(name.text, value.text)
  }
  return { name: module.text.slice(module.text.lastIndexOf('.') + 1), options }
}

function tokenize(text: string): readonly Token[] | null {
  const tokens: Token[] = []
  for (let at = 0; at < text.length; at = TOKEN.lastIndex) {
    TOKEN.lastIndex = at
    const match = TOKEN.exec(text)
    if (match === null) return null
    const [, , quoted, sign, word] = match
    if (quoted !== undefined) tokens.push({ text: quoted.replaceAll(/\\(.)/gs, '$1'), kind: 'quoted' })
    else if (sign !== undefined) tokens.push({ text: sign, kind: 'sign' })
    else if (word !== undefined) tokens.push({ text: word, kind: 'word' })
  }
  return tokens
}
