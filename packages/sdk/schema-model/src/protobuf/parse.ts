import { checkLength, checkNesting } from '../limits.ts'
import { parseOptions, parseOptionStatement } from './parse-options.ts'
import {
  type Enum,
  type EnumValue,
  type Extension,
  type Field,
  type Import,
  type Message,
  type Method,
  MAX_MESSAGES_INSIDE,
  type Oneof,
  type Option,
  type ProtoFile,
  type Service,
} from './syntax.ts'
import { ofBytes, Tokens } from './tokens.ts'

/**
 * Parses a .proto file. Only the syntax is checked: like Confluent's registry, it accepts unknown types and duplicate
 * numbers.
 */
export function parseProto(source: string): ProtoFile {
  checkLength(source)
  return new Parser(new Tokens(source)).file()
}

type Mutable<T> = { -readonly [K in keyof T]: T[K] extends readonly (infer E)[] ? E[] : T[K] }

class Parser {
  private readonly tokens: Tokens
  private depth = 0
  private edition: string | null = null

  constructor(tokens: Tokens) {
    this.tokens = tokens
  }

  file(): ProtoFile {
    const { tokens } = this
    const file: Mutable<ProtoFile> = {
      syntax: null,
      edition: null,
      package: '',
      imports: [],
      options: [],
      types: [],
      extensions: [],
      services: [],
    }
    const read: Readonly<Record<string, (comment: string) => void>> = {
      syntax: () => (file.syntax = this.assigned('"proto2" or "proto3"')),
      edition: () => (file.edition = this.edition = this.assigned('an edition')),
      package: () => (file.package = tokens.word('the name of the package')),
      import: () => file.imports.push(this.import()),
      option: () => file.options.push(parseOptionStatement(tokens)),
      message: (comment) => file.types.push(this.message(comment)),
      enum: (comment) => file.types.push(this.enumeration(comment)),
      extend: (comment) => file.extensions.push(this.extension(comment)),
      service: (comment) => file.services.push(this.service(comment)),
    }
    while (!tokens.isEnd) {
      const { comment, peek } = tokens
      if (tokens.skip(';')) continue
      if (!Object.hasOwn(read, peek) && !this.isVisibility(peek))
        throw tokens.error(`one of ${Object.keys(read).join(', ')}`)
      tokens.take()
      if (this.isVisibility(peek)) file.types.push(this.visibleType(peek, comment))
      else read[peek]?.(comment)
    }
    return file
  }

  private assigned(what: string): string {
    this.tokens.expect('=')
    return this.tokens.text(what)
  }

  private import(): Import {
    const kind = this.tokens.isText ? '' : this.tokens.word('"public", "weak" or the path of the import')
    return { path: this.tokens.text('the path of the import'), kind }
  }

  private isVisibility(word: string): word is 'export' | 'local' {
    return (word === 'export' || word === 'local') && Number(this.edition) >= 2024
  }

  private visibleType(visibility: 'export' | 'local', comment: string): Message | Enum {
    if (this.tokens.skip('enum')) return { ...this.enumeration(comment), visibility }
    if (this.tokens.skip('message')) return { ...this.message(comment), visibility }
    throw this.tokens.error('"message" or "enum"')
  }

  private message(comment: string): Message {
    return this.content(this.tokens.name('the name of the message'), comment)
  }

  private content(name: string, comment: string): Message {
    const message: Mutable<Message> = {
      kind: 'message',
      name,
      comment,
      options: [],
      reserved: [],
      ranges: [],
      fields: [],
      oneofs: [],
      types: [],
      extensions: [],
    }
    this.block(() => this.member(message))
    return message
  }

  private member(message: Mutable<Message>): void {
    const { tokens } = this
    const { comment, peek } = tokens
    const first = tokens.word('a field or a declaration')
    // The first word is either a keyword that starts a declaration, or the beginning of a field.
    if (first === 'message') message.types.push(this.message(comment))
    else if (first === 'enum') message.types.push(this.enumeration(comment))
    else if (this.isVisibility(first) && ['message', 'enum'].includes(tokens.peek))
      message.types.push(this.visibleType(first, comment))
    else if (first === 'extend') message.extensions.push(this.extension(comment))
    else if (first === 'oneof') message.oneofs.push({ ...this.oneof(comment), after: message.fields.length })
    else if (first === 'option') message.options.push(parseOptionStatement(tokens))
    else if (first === 'reserved') message.reserved.push(this.ranges())
    else if (first === 'extensions') message.ranges.push(this.ranges())
    else message.fields.push(this.field(peek, comment))
  }

  /** Parses a field whose first word, `first`, has already been consumed. */
  private field(first: string, comment: string): Field {
    const { tokens } = this
    const label = first === 'optional' || first === 'required' || first === 'repeated' ? first : null
    const start = label === null ? first : tokens.word('the type of the field')
    const isGroup = start === 'group' && /^[A-Z]/.test(tokens.peek)
    const type = isGroup ? '' : this.type(start)
    const name = tokens.name('the name of the field')
    tokens.expect('=')
    const number = tokens.integer('the number of the field')
    const options = tokens.peek === '[' ? parseOptions(tokens) : []
    const group = isGroup ? this.content(name, '') : null
    if (group === null) tokens.expect(';')
    return {
      name,
      comment: joinedComments(comment, tokens.trailing),
      label,
      type: isGroup ? name : type,
      number,
      options: type === 'bytes' ? options.map(ofBytes) : options,
      group,
    }
  }

  private type(start: string): string {
    const { tokens } = this
    if (start !== 'map' || !tokens.skip('<')) return this.qualifiedName(start)
    const key = tokens.word('the type of the keys')
    tokens.expect(',')
    const value = this.qualifiedName(tokens.word('the type of the values'))
    tokens.expect('>')
    return `map<${key}, ${value}>`
  }

  /** Reads a dotted type name. It can span several tokens, because formatters wrap long names at a dot. */
  private qualifiedName(start: string): string {
    let name = start
    let part = start
    while (part.endsWith('.') || this.tokens.peek.startsWith('.')) {
      part = this.tokens.word('the rest of the type')
      name += part
    }
    return name
  }

  private oneof(comment: string): Omit<Oneof, 'after'> {
    const name = this.tokens.name('the name of the oneof')
    const options: Option[] = []
    const fields: Field[] = []
    this.block(() => {
      const { comment, peek } = this.tokens
      this.tokens.word('a field')
      if (peek === 'option') options.push(parseOptionStatement(this.tokens))
      else fields.push(this.field(peek, comment))
    })
    return { name, comment, options, fields }
  }

  private enumeration(comment: string): Enum {
    const { tokens } = this
    const name = tokens.name('the name of the enum')
    const found = { options: [] as Option[], reserved: [] as string[], values: [] as EnumValue[] }
    this.block(() => {
      const { comment } = tokens
      const first = tokens.name('a value of the enum')
      if (first === 'option' && tokens.peek !== '=') found.options.push(parseOptionStatement(tokens))
      else if (first === 'reserved' && tokens.peek !== '=') found.reserved.push(this.ranges())
      else {
        tokens.expect('=')
        const number = tokens.integer('the number of the value')
        const options = tokens.peek === '[' ? parseOptions(tokens) : []
        tokens.expect(';')
        found.values.push({ name: first, comment: joinedComments(comment, tokens.trailing), number, options })
      }
    })
    return { kind: 'enum', name, comment, ...found }
  }

  private extension(comment: string): Extension {
    const name = this.tokens.word('the name of the extended message')
    const fields: Field[] = []
    this.block(() => {
      const { comment } = this.tokens
      fields.push(this.field(this.tokens.word('a field'), comment))
    })
    return { name, comment, fields }
  }

  /** Parses ranges such as `2, 15, 9 to 11, 40 to max`, or a list of names, which keep their quotes. */
  private ranges(): string {
    const { tokens } = this
    const ranges: string[] = []
    do {
      if (tokens.isText) ranges.push(JSON.stringify(tokens.text('a name')))
      else if (/^[A-Za-z_]/.test(tokens.peek)) ranges.push(tokens.word('a name'))
      else {
        const first = tokens.integer('a number')
        if (!tokens.skip('to')) ranges.push(String(first))
        else ranges.push(`${first} to ${tokens.skip('max') ? 'max' : tokens.integer('a number or "max"')}`)
      }
    } while (tokens.skip(','))
    if (tokens.peek === '[') parseOptions(tokens)
    tokens.expect(';')
    return ranges.join(', ')
  }

  private service(comment: string): Service {
    const { tokens } = this
    const name = tokens.name('the name of the service')
    const options: Option[] = []
    const methods: Method[] = []
    this.block(() => {
      const { comment } = tokens
      if (tokens.skip('option')) options.push(parseOptionStatement(tokens))
      else {
        tokens.expect('rpc')
        methods.push(this.method(comment))
      }
    })
    return { name, comment, options, methods }
  }

  private method(comment: string): Method {
    const { tokens } = this
    const name = tokens.name('the name of the method')
    const [input, isInputStream] = this.argument()
    tokens.expect('returns')
    const [output, isOutputStream] = this.argument()
    const options: Option[] = []
    if (tokens.peek === '{')
      this.block(() => {
        tokens.expect('option')
        options.push(parseOptionStatement(tokens))
      })
    else tokens.expect(';')
    return { name, comment, input, output, isInputStream, isOutputStream, options }
  }

  private argument(): readonly [type: string, isStream: boolean] {
    const { tokens } = this
    tokens.expect('(')
    const first = tokens.word('the type of a message')
    const isStream = first === 'stream' && tokens.peek !== ')'
    const type = isStream ? tokens.word('the type of a message') : first
    tokens.expect(')')
    return [type, isStream]
  }

  private block(member: () => void): void {
    checkNesting(++this.depth, MAX_MESSAGES_INSIDE)
    this.tokens.expect('{')
    while (!this.tokens.skip('}')) if (!this.tokens.skip(';')) member()
    this.depth--
  }
}

function joinedComments(before: string, trailing: string): string {
  return before === '' || trailing === '' ? before + trailing : `${before}\n${trailing}`
}
