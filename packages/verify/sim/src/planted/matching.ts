// Locates a patch in the source by matching tokens. Patches cannot be parsed, because they are fragments such as
// `? [] : clocks`.
import type { Patch } from './bug.ts'
import type { Edit } from './edits.ts'

/** Source files by their path below `packages/`. */
export interface Sources {
  /** The text of a file; empty if it does not exist. */
  read(file: string): string
  /** Lists all source files in the package that contains `file`. */
  packageFiles(file: string): readonly string[]
}

interface Token {
  readonly text: string
  readonly start: number
  /** The text by which tokens are compared. `x`, `.x` and `this.x` are different names, and `#` is ignored. */
  readonly key: string
  readonly isName: boolean
}

interface Match {
  readonly file: string
  readonly tokens: readonly Token[]
  /** Maps each name in the pattern to the matching token in the source. */
  readonly names: ReadonlyMap<string, Token>
  readonly renames: number
}

/**
 * Matches one token. Template literals and regular expressions get no special handling, so their content is tokenized
 * as if it were code. At worst, the remaining tokens on that line are missed.
 */
const TOKEN =
  /\/\/.*|(?<![^\s(])\/\*[^]*?\*\/|'(?:\\.|[^'\\\n])*'|"(?:\\.|[^"\\\n])*"|#?[\w$]+|\.{3}|=>|\+\+|--|(?:&&|\|\||\?\?|[-+*<>!=])=*|\S/g
const KEYWORD =
  /^(as|async|await|break|case|catch|const|continue|delete|else|false|for|function|if|in|instanceof|let|new|null|of|return|switch|this|throw|true|try|typeof|undefined|void|while|yield)$/
/**
 * If code has moved to another file and also has renamed identifiers, it matches a patch only if at least this many
 * identifiers are unchanged. A lower number gives too many false matches.
 */
const MIN_KEPT_NAMES = 3

/** Returns the edit for a patch. Throws unless exactly one piece of code is the best match. */
export function locate({ file, find, replace }: Patch, sources: Sources): Edit {
  const matches = bestMatches(tokenize(find), file, sources)
  const [match] = matches
  if (match === undefined) throw new Error(`neither ${file} nor its package has code like: ${find}`)
  if (matches.length > 1)
    throw new Error(`${matches.map((candidate) => candidate.file).join(' and ')} match equally: ${find}`)
  const source = sources.read(match.file)
  const { start } = match.tokens[0] as Token
  const last = match.tokens.at(-1) as Token
  let end = last.start + last.text.length
  if (find.trimEnd().endsWith(',') && source[end] === ',') end++
  return { file: match.file, start, before: source.slice(start, end), after: rename(replace.trim(), match, source) }
}

function bestMatches(pattern: readonly Token[], file: string, sources: Sources): readonly Match[] {
  const search = (path: string): Match[] => matchesIn(path, tokenize(sources.read(path)), pattern)
  const local = leastRenamed(search(file))
  if (local[0]?.renames === 0) return local
  const moved = sources.packageFiles(file).flatMap((path) => (path === file ? [] : search(path)))
  const renamedOrMoved = [...local, ...moved.filter(({ renames }) => renames === 0)]
  if (renamedOrMoved.length > 0) return renamedOrMoved
  return leastRenamed(moved.filter(({ names, renames }) => names.size - renames >= MIN_KEPT_NAMES))
}

function leastRenamed(matches: readonly Match[]): readonly Match[] {
  const least = Math.min(...matches.map(({ renames }) => renames))
  return matches.filter(({ renames }) => renames === least)
}

/**
 * Finds the token sequences that match the pattern, allowing up to half of the pattern's identifiers to have been
 * renamed. An identifier was not renamed if the file still uses its old name: such a match is other code of the same
 * shape.
 */
function matchesIn(file: string, source: readonly Token[], pattern: readonly Token[]): Match[] {
  const isUsed = (name: string): boolean => source.some(({ key }) => key === name)
  const matches: Match[] = []
  for (let at = 0; at + pattern.length <= source.length; at++) {
    if (!pattern.every(({ isName, key }, i) => (isName ? source[at + i]?.isName : source[at + i]?.key === key)))
      continue
    const tokens = source.slice(at, at + pattern.length)
    const names = pairNames(pattern, tokens)
    if (names === null) continue
    const renamed = [...names].flatMap(([name, { key }]) => (bare(name) === bare(key) ? [] : [name]))
    if (renamed.length <= names.size / 2 && !renamed.some(isUsed))
      matches.push({ file, tokens, names, renames: renamed.length })
  }
  return matches
}

/** Pairs the pattern's names with the source's. Returns null unless they correspond one to one. */
function pairNames(pattern: readonly Token[], tokens: readonly Token[]): Map<string, Token> | null {
  const names = new Map<string, Token>()
  for (const [at, { key, isName }] of pattern.entries()) {
    if (!isName) continue
    const token = tokens[at] as Token
    if ((names.get(key) ?? token).key !== token.key) return null
    names.set(key, token)
  }
  return new Set(Array.from(names.values(), ({ key }) => key)).size === names.size ? names : null
}

/**
 * Applies a match's renames to the replacement. Other members of `this` gain or lose their `#` prefix to match the
 * source file.
 */
function rename(replacement: string, { names }: Match, source: string): string {
  return tokenize(replacement).reduceRight((text, token) => {
    const { key, start } = token
    const current =
      names.get(key) ?? (key.startsWith('this.') ? tokenize(source).find((other) => other.key === key) : null)
    return text.slice(0, start) + (current ?? token).text + text.slice(start + token.text.length)
  }, replacement)
}

function bare(name: string): string {
  return name.slice(name.indexOf('.') + 1)
}

/** Splits code into tokens, without comments and trailing commas. */
function tokenize(code: string): Token[] {
  const all = [...code.matchAll(TOKEN)].filter((token) => !/^\/[/*]/.test(token[0]))
  const tokens = all.map(({ 0: text, index: start }, at): Token => {
    const isMember = all[at - 1]?.[0] === '.'
    const isName = /^#?[a-z_$]/i.test(text) && (isMember || !KEYWORD.test(text))
    const owner = all[at - 2]?.[0] === 'this' ? 'this.' : '.'
    return { text, start, isName, key: isName ? (isMember ? owner : '') + text.replace('#', '') : text }
  })
  return tokens.filter(({ text }, at) => text !== ',' || !')]}'.includes(tokens[at + 1]?.text ?? ''))
}
