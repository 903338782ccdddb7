/**
 * The source text of a TypeScript type. References to other declarations are `\0KEY\0` placeholders, because names are
 * assigned only after all declarations are known.
 */
export type TypeText = string

/** A named type in the generated TypeScript. */
export interface Declaration {
  /**
   * The parts of the type's qualified name, such as `['shop', 'Order']`. The generated name is the last part, prefixed
   * with earlier parts only if that is needed to make it unique.
   */
  readonly words: readonly string[]
  readonly text: TypeText
  /** The properties from which the text is made, if it is one object type. */
  readonly shape?: ObjectShape | undefined
  readonly doc?: string | undefined
}

export interface ObjectShape {
  readonly properties: readonly Property[]
  /** The type of any other properties, if values may have some. */
  readonly others?: TypeText | undefined
}

/** The part of a declaration that says what the type is. */
export type Body = Pick<Declaration, 'text' | 'shape'>

export function objectBody(properties: readonly Property[]): Body {
  return { text: objectType(properties), shape: { properties } }
}

/** The TypeScript description of a schema: its value type, and the declarations that this type uses, by key. */
export interface Description {
  readonly type: TypeText
  readonly declarations: ReadonlyMap<string, Declaration>
}

export function reference(key: string): TypeText {
  return `\0${key}\0`
}

export function hasReference(text: TypeText): boolean {
  return text.includes('\0')
}

const REFERENCE = /\0([^\0]*)\0/g

export interface Property {
  readonly name: string
  readonly type: TypeText
  readonly optional?: boolean
  readonly doc?: string | undefined
}

const IDENTIFIER = /^[\p{ID_Start}$_][\p{ID_Continue}$]*$/u

export function objectType(properties: readonly Property[]): TypeText {
  if (properties.length === 0) return '{}'
  const lines = properties.map(({ name, type, optional = false, doc }) => {
    const shown = IDENTIFIER.test(name) ? name : literal(name)
    return indent(`${docText(doc)}${shown}${optional ? '?' : ''}: ${type}`)
  })
  return `{\n${lines.join('\n')}\n}`
}

export function arrayType(items: TypeText): TypeText {
  return /^(?:\w+|\0[^\0]*\0)$/.test(items) ? `${items}[]` : `(${items})[]`
}

export function unionType(types: readonly TypeText[]): TypeText {
  const all = [...new Set(types)]
  if (all.includes('unknown')) return 'unknown'
  return all.length === 0 ? 'never' : all.join(' | ')
}

/** Quotes text as a string literal. U+2028 and U+2029 are escaped, because older parsers treat them as line breaks. */
export function literal(text: string): string {
  return `'${JSON.stringify(text).slice(1, -1).replaceAll('\\"', '"').replaceAll("'", "\\'").replaceAll('\u2028', '\\u2028').replaceAll('\u2029', '\\u2029')}'`
}

export function docText(doc: string | undefined): string {
  const lines = (doc ?? '').trim().replaceAll('*/', '*\u200b/').split(/\r?\n/)
  if (lines[0] === '') return ''
  return lines.length === 1
    ? `/** ${lines[0]} */\n`
    : `/**\n${lines.map((line) => ` * ${line}`.trimEnd()).join('\n')}\n */\n`
}

function indent(text: string): string {
  return text.replaceAll(/^(?=.)/gm, '  ')
}

/** A declaration together with the subject that it comes from. */
interface Known extends Declaration {
  readonly key: string
  readonly subject: string
  /** A fingerprint that is the same for identical types in different schemas. */
  readonly identity: string
}

/**
 * Assigns a unique name to every declaration. Returns the source text of the declarations, and each subject's value
 * type with the assigned names filled in.
 */
export function nameDeclarations(descriptions: ReadonlyMap<string, Description>): {
  readonly source: string
  readonly types: ReadonlyMap<string, string>
} {
  const known = [...descriptions].flatMap(([subject, description]) =>
    [...description.declarations].map(([key, declaration]): Known => ({
      ...declaration,
      key,
      subject,
      identity: fingerprint(key, description),
    })),
  )
  const names = assignNames(known)
  const written = (subject: string, text: TypeText): string =>
    text.replaceAll(REFERENCE, (_, key: string) => {
      const description = descriptions.get(subject)
      return description === undefined ? 'unknown' : (names.get(fingerprint(key, description)) ?? 'unknown')
    })
  const seen = new Set<string>()
  const declarations = known.flatMap(({ identity, subject, text, doc }) => {
    if (seen.has(identity)) return []
    seen.add(identity)
    const name = names.get(identity) ?? ''
    const type = written(subject, text)
    // Use an interface if the type is a single object type, that is, if its first brace closes at the very end.
    const isInterface = type.startsWith('{\n') && type.indexOf('\n}') === type.length - 2
    return `${docText(doc)}export ${isInterface ? `interface ${name} ${type}` : `type ${name} = ${type}`}\n`
  })
  const types = new Map([...descriptions].map(([subject, { type }]) => [subject, written(subject, type)]))
  return { source: declarations.join('\n'), types }
}

/** The text of a declaration and of all that it uses. */
function fingerprint(key: string, { declarations }: Description): string {
  const texts = new Map<string, string>()
  const add = (key: string): void => {
    if (texts.has(key)) return
    const text = declarations.get(key)?.text ?? ''
    texts.set(key, text)
    for (const [, used = ''] of text.matchAll(REFERENCE)) add(used)
  }
  add(key)
  return JSON.stringify([...texts])
}

/** Names that a generated type must not have: reserved words, and types that the generated code itself uses. */
const TAKEN = new Set(
  'Buffer Date Record Subjects any bigint boolean never null number object string symbol undefined unknown void'.split(
    ' ',
  ),
)

/** Gives each type its shortest unique name, trying `Order`, then `ShopOrder`, then `OrdersValueShopOrder`. */
function assignNames(known: readonly Known[]): ReadonlyMap<string, string> {
  const types = new Map(known.toReversed().map((type) => [type.identity, type]))
  const longest = Math.max(0, ...known.map(({ words }) => words.length)) + 1
  const names = new Map<string, string>()
  const used = new Set(TAKEN)
  let open = [...types.values()].toReversed()
  for (let length = 1; length <= longest && open.length > 0; length++) {
    const wanted = open.map((one) => ({ one, name: pascalCase([one.subject, ...one.words].slice(-length)) }))
    const free = wanted.filter(
      ({ name }) => !used.has(name) && wanted.filter((other) => other.name === name).length === 1,
    )
    for (const { one, name } of free) names.set(one.identity, name)
    // An ambiguous name is left unused, so that one type is not mistaken for another.
    for (const { name } of wanted) used.add(name)
    open = open.filter(({ identity }) => !names.has(identity))
  }
  for (const type of open) {
    const name = pascalCase([type.subject, ...type.words])
    let number = 2
    while (used.has(`${name}${number}`)) number++
    used.add(`${name}${number}`)
    names.set(type.identity, `${name}${number}`)
  }
  return names
}

export function pascalCase(words: readonly string[]): string {
  const parts = words.flatMap((word) => word.split(/[^\p{ID_Continue}]+/u)).filter((part) => part !== '')
  const name = parts.map((part) => part.charAt(0).toUpperCase() + part.slice(1)).join('')
  return IDENTIFIER.test(name) ? name : `_${name}`
}
