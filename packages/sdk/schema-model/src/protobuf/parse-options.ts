import { checkNesting } from '../limits.ts'
import { MAX_MESSAGES_INSIDE, type Option, type OptionValue } from './syntax.ts'
import { textValue, type Tokens } from './tokens.ts'

/** Parses what follows the keyword `option`, such as `java_package = "com.example";`. */
export function parseOptionStatement(tokens: Tokens): Option {
  const option = parseOption(tokens)
  tokens.expect(';')
  return option
}

/** Parses an option list such as `[deprecated = true, (my.option).field = 5]`. */
export function parseOptions(tokens: Tokens): readonly Option[] {
  const options: Option[] = []
  tokens.expect('[')
  do options.push(parseOption(tokens))
  while (tokens.skip(','))
  tokens.expect(']')
  return options
}

function parseOption(tokens: Tokens): Option {
  let name = ''
  while (tokens.peek !== '=') {
    if (tokens.skip('(')) {
      name += `(${tokens.word('the name of an option')})`
      tokens.expect(')')
    } else name += tokens.word('the name of an option')
  }
  if (name === '') throw tokens.error('the name of an option')
  tokens.expect('=')
  return { name, value: parseValue(tokens, 1) }
}

function parseValue(tokens: Tokens, depth: number): OptionValue {
  checkNesting(depth, MAX_MESSAGES_INSIDE)
  if (tokens.isText) return textValue(tokens.parts('a string'))
  if (tokens.skip('[')) return { kind: 'list', values: parseList(tokens, depth) }
  for (const [open, close] of BRACKETS) if (tokens.skip(open)) return parseMessage(tokens, close, depth)
  const sign = tokens.skip('-') ? '-' : ''
  tokens.skip('+')
  if (!/^[\w.]/.test(tokens.peek)) throw tokens.error('the value of an option')
  return { kind: 'word', text: sign + tokens.take() }
}

const BRACKETS = [
  ['{', '}'],
  ['<', '>'],
] as const

function parseList(tokens: Tokens, depth: number): readonly OptionValue[] {
  const values: OptionValue[] = []
  while (!tokens.skip(']')) {
    values.push(parseValue(tokens, depth + 1))
    tokens.skip(',')
  }
  return values
}

/** Parses a message in Protobuf's text format: `name: "a", inner { size: 5 } [my.extension]: true`. */
function parseMessage(tokens: Tokens, close: string, depth: number): OptionValue {
  const members: Option[] = []
  while (!tokens.skip(close)) {
    const name = tokens.skip('[') ? extensionName(tokens) : tokens.word('the name of a field')
    const hasColon = tokens.skip(':')
    if (!hasColon && tokens.peek !== '{' && tokens.peek !== '<') throw tokens.error('":"')
    members.push({ name, value: parseValue(tokens, depth + 1) })
    if (!tokens.skip(',')) tokens.skip(';')
  }
  return { kind: 'message', members }
}

function extensionName(tokens: Tokens): string {
  let name = tokens.word('the name of an extension')
  while (tokens.skip('/')) name += `/${tokens.word('the name of a type')}`
  tokens.expect(']')
  return `[${name}]`
}
