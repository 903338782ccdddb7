// Parses YAML (and so JSON) into nodes with line numbers. Scalars stay text until the file format gives them a type, so
// `no`, `007` and `1e3` are never converted by accident.
import { countText } from '@millrace/base'
import {
  Composer,
  type CST,
  isAlias,
  isMap,
  isScalar,
  Lexer,
  LineCounter,
  type ParsedNode,
  Parser,
  type YAMLError,
  type YAMLMap,
} from 'yaml'
import type { FileLocation } from '../types.ts'
import { FileProblem } from './problems.ts'

const MAX_DEPTH = 32
/** The maximum number of values in a file, counted with all YAML aliases expanded. */
const MAX_VALUES = 1_000_000

type Content =
  | { readonly type: 'scalar'; readonly text: string; readonly isQuoted: boolean }
  | { readonly type: 'list'; readonly items: readonly Node[] }
  | { readonly type: 'map'; readonly entries: ReadonlyMap<string, Node> }

/** A parsed value with its location. For a value in a map, this is the location of its key. */
export type Node = Content & { readonly at: FileLocation }

type Locate = (offset: number) => FileLocation

/** Parses the YAML documents of a file. Throws `FileProblem`. */
export function parseDocuments(file: string, text: string): readonly Node[] {
  const lines = new LineCounter()
  const locate: Locate = (offset) => ({ file, line: lines.linePos(offset).line })
  // Disable the library's check for duplicate keys, which takes quadratic time.
  const composer = new Composer({ schema: 'failsafe', uniqueKeys: false })
  const converter = new Converter(locate)
  return Array.from(composer.compose(tokenize(text, lines, locate)), ({ errors: [error], contents }) => {
    if (error !== undefined) throw new FileProblem(locate(error.pos[0]), syntaxMessage(error))
    return converter.convert(contents, locate(contents?.range[0] ?? 0))
  })
}

/** Tokenizes YAML and rejects deep nesting, which would overflow the stack of the recursive composer. */
function* tokenize(text: string, lines: LineCounter, locate: Locate): Generator<CST.Token> {
  const parser = new Parser(lines.addNewLine)
  lines.addNewLine(0)
  for (const lexeme of new Lexer().lex(text)) {
    for (const token of parser.next(lexeme)) {
      if (token.type === 'error')
        throw new FileProblem(locate(token.offset), `${token.message}. Check the indentation and the brackets.`)
      yield token
    }
    // Allow two extra stack entries, for the document and the current scalar.
    if (parser.stack.length > MAX_DEPTH + 2)
      throw new FileProblem(locate(parser.offset), `The file is nested more than ${MAX_DEPTH} levels deep.`)
  }
  yield* parser.end()
}

function syntaxMessage({ code, message }: YAMLError): string {
  if (code === 'TAB_AS_INDENT') return 'The line is indented with a tab. Use spaces.'
  if (code === 'BAD_ALIAS') return 'A value that begins with * or & needs quotes, as in "*".'
  // Cut the message at the colon. The rest quotes the file, and could reveal a password.
  return `${message.replace(/(?<=\w): .*/s, '')}.`
}

class Converter {
  readonly #locate: Locate
  readonly #anchors = new Map<string, { readonly node: Node; readonly values: number }>()
  #values = 0

  constructor(locate: Locate) {
    this.#locate = locate
  }

  convert(source: ParsedNode | null, at: FileLocation): Node {
    if (source === null) return { type: 'scalar', text: '', isQuoted: false, at }
    if (isAlias(source)) return this.#resolve(source.source, at)
    if (source.tag !== undefined)
      throw new FileProblem(at, 'YAML tags are not supported. Put a value that begins with ! in quotes.')
    const before = this.#values
    this.#count(1, at)
    let node: Node
    if (isScalar(source)) node = { type: 'scalar', text: source.source, isQuoted: source.type !== 'PLAIN', at }
    else if (isMap(source)) node = { type: 'map', entries: this.#entries(source), at }
    else node = { type: 'list', items: source.items.map((item) => this.convert(item, this.#locate(item.range[0]))), at }
    if (source.anchor !== undefined) this.#anchors.set(source.anchor, { node, values: this.#values - before })
    return node
  }

  #resolve(alias: string, at: FileLocation): Node {
    const anchor = this.#anchors.get(alias)
    if (anchor === undefined)
      throw new FileProblem(at, 'The alias has no anchor before it. Put a value that begins with * in quotes.')
    this.#count(anchor.values, at)
    return { ...anchor.node, at }
  }

  #count(values: number, at: FileLocation): void {
    this.#values += values
    if (this.#values > MAX_VALUES)
      throw new FileProblem(at, `The file has more than ${countText(MAX_VALUES)} values, with its aliases expanded.`)
  }

  #entries(map: YAMLMap.Parsed): ReadonlyMap<string, Node> {
    const entries = new Map<string, Node>()
    const merged: Node[] = []
    for (const { key, value } of map.items) {
      const at = this.#locate(key.range[0])
      const name = this.convert(key, at)
      if (name.type !== 'scalar' || name.text === '') throw new FileProblem(at, 'A key must be a name.')
      const first = entries.get(name.text)
      if (first !== undefined)
        throw new FileProblem(at, `The key "${name.text}" is already in line ${first.at.line}. Keep one of them.`)
      const node = this.convert(value, at)
      if (name.text === '<<' && !name.isQuoted) merged.push(node)
      else entries.set(name.text, node)
    }
    for (const node of merged.flatMap((source) => (source.type === 'list' ? source.items : [source]))) {
      if (node.type !== 'map') throw new FileProblem(node.at, 'The merge key << needs a map.')
      for (const [name, value] of node.entries) if (!entries.has(name)) entries.set(name, value)
    }
    return entries
  }
}
