// Outer joins and grouping sets return nulls for NOT NULL columns, but PostgreSQL only says which table column a result
// comes from. The other fields must stay required: Avro encodes an optional field differently, which would change the
// keys that are made from it. The query's text decides, because a plan can change at any time, and a schema must not.

/** A word or symbol, or the content of parentheses. */
type Token = string | readonly Token[]

const TOKENS = /--.*|\/\*[^]*?\*\/|e'(?:\\.|[^'\\])*'|'[^']*'|(?:"[^"]*")+|[\p{L}\d_$]+|\S/giu
const LITERAL_OR_COMMENT = /^(?:--|\/\*|e?')/i

/** Returns a test for whether a query can return nulls in place of a table's columns. */
export function nullableTables(query: string): (table: string) => boolean {
  const levels = parseLevels(query)
  if (levels.some((level) => level.some(startsGroupingSets))) return () => true
  const names = new Set(levels.flatMap((level) => level.flatMap((_, at) => tableNames(nullableSides(level, at)))))
  // The loop also visits the names that it adds, because one WITH query can use another.
  for (const name of names)
    for (const used of levels.flatMap((level) => tableNames(withQuery(level, name)))) names.add(used)
  return (table) => names.has(table)
}

/** Returns the tokens of the query, and those of each pair of parentheses. */
function parseLevels(query: string): readonly (readonly Token[])[] {
  const levels: Token[][] = [[]]
  const open = [...levels]
  for (const [text] of query.matchAll(TOKENS)) {
    if (text === '(') {
      const inner: Token[] = []
      open.at(-1)?.push(inner)
      open.push(inner)
      levels.push(inner)
    } else if (text === ')') open.pop()
    else if (!LITERAL_OR_COMMENT.test(text)) open.at(-1)?.push(text.startsWith('"') ? text : text.toLowerCase())
  }
  return levels
}

function startsGroupingSets(token: Token, at: number, level: readonly Token[]): boolean {
  if (token === 'grouping') return level[at + 1] === 'sets'
  return (token === 'rollup' || token === 'cube') && Array.isArray(level[at + 1]) && level.lastIndexOf('group', at) >= 0
}

/** Returns the operands that may have no row, if the token at `at` is the JOIN of an outer join. */
function nullableSides(level: readonly Token[], at: number): readonly Token[] {
  if (level[at] !== 'join') return []
  const kind = level[level[at - 1] === 'outer' ? at - 2 : at - 1]
  const end = level.findIndex((token, index) => index > at && (token === 'on' || token === 'using'))
  return [
    ...(kind === 'right' || kind === 'full' ? level.slice(0, at) : []),
    ...(kind === 'left' || kind === 'full' ? level.slice(at, end < 0 ? undefined : end) : []),
  ]
}

/** Returns the body of the WITH query of this name, if the level defines one. */
function withQuery(level: readonly Token[], name: string): readonly Token[] {
  const tokens = level.filter((token) => token !== 'not' && token !== 'materialized')
  return tokens.filter((token, at) => {
    if (typeof token === 'string' || tokens[at - 1] !== 'as') return false
    // A list of columns may follow the name.
    return unquote(tokens.slice(0, at - 1).findLast((before) => typeof before === 'string') ?? '') === name
  })
}

/** Returns the words that may name a table. A word before a dot only qualifies another name. */
function tableNames(tokens: readonly Token[]): readonly string[] {
  return tokens.flatMap((token, at) => {
    if (typeof token !== 'string') return tableNames(token)
    return tokens[at + 1] === '.' ? [] : [unquote(token)]
  })
}

function unquote(word: string): string {
  return word.startsWith('"') ? word.slice(1, -1).replaceAll('""', '"') : word
}
