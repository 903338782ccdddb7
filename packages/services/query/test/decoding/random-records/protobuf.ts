import { bytesText, type Draws, listOf, narrowed, objectOf, type RandomCase, same, type Sample } from './samples.ts'

interface Shape {
  readonly type: string
  readonly draw: () => Sample
  /** Whether a field of this type may be missing. */
  readonly isMessage?: boolean
}

interface Member {
  readonly text: string
  /** Generates values for the fields that are set, keyed by their JSON names. */
  readonly draw: () => readonly (readonly [string, Sample])[]
}

const IMPORTS = ['any', 'duration', 'struct', 'timestamp', 'wrappers']
const INTEGERS = ['int', 'uint', 'sint', 'fixed', 'sfixed']

/** Generates a random .proto file, with sample values of its last message. */
export function protobufCase(draws: Draws): RandomCase {
  const file = new ProtoFile(draws)
  const { type, draw } = file.message(2, file.declarations)
  const imports = IMPORTS.map((name) => `import "google/protobuf/${name}.proto";`)
  const schema = ['syntax = "proto3";', `package ${file.name};`, ...imports, ...file.declarations].join('\n')
  return { schema, message: `${file.name}.${type}`, samples: draws.several(3, 3, draw) }
}

class ProtoFile {
  readonly name: string
  readonly declarations = ['message Note { string text = 1; }', 'enum State { NEW = 0; PAID = 1; LOST = -1; }']
  private readonly draws: Draws

  constructor(draws: Draws) {
    this.draws = draws
    this.name = `shop${draws.next()}`
  }

  /** Adds the message to the declarations of a file or of another message. */
  message(depth: number, into: string[]): Shape {
    const type = `Message${this.draws.next()}`
    const nested: string[] = []
    const members = this.draws.several(1, 6, () => this.member(() => this.shape(depth, nested)))
    into.push(`message ${type} {\n${[...members.map(({ text }) => text), ...nested].join('\n')}\n}`)
    return { type, isMessage: true, draw: () => objectOf(members.flatMap(({ draw }) => draw())) }
  }

  private member(shapeOf: () => Shape): Member {
    const { draws } = this
    const shape = shapeOf()
    const { type, draw } = shape
    const kind = draws.below(10)
    if (kind === 0) return this.field({ type: `repeated ${type}`, draw: () => listOf(draws.several(0, 3, draw)) })
    if (kind === 1) return this.field(this.map(shape))
    if (kind === 2) {
      const choices = [this.field(shape), this.field(shapeOf())]
      const text = `oneof choice_${draws.next()} { ${choices.map((choice) => choice.text).join(' ')} }`
      return { text, draw: () => draws.pick(choices).draw() }
    }
    const field = this.field(kind === 3 ? { type: `optional ${type}`, draw } : shape)
    const mayBeMissing = kind === 3 || shape.isMessage === true
    return { ...field, draw: () => (mayBeMissing && draws.below(3) === 0 ? [] : field.draw()) }
  }

  private field({ type, draw }: Shape): Member {
    const id = this.draws.next()
    const [name, inJson, option = ''] = this.draws.pick<readonly [string, string, string?]>([
      [`field${id}`, `field${id}`],
      [`address_line_${id}`, `addressLine${id}`],
      [`line_${id}_of_order`, `line${id}OfOrder`],
      [`Total_EUR${id}`, `TotalEUR${id}`],
      [`cust${id}`, `CUST_${id}`, ` [json_name = "CUST_${id}"]`],
    ])
    return { text: `${type} ${name} = ${1 + (id % 18_000)}${option};`, draw: () => [[inJson, draw()]] }
  }

  private map({ type, draw }: Shape): Shape {
    const [keyType, keys] = this.draws.pick<readonly [string, readonly string[]]>([
      ['string', ['', 'key ü']],
      ['int32', ['7', '-1']],
      ['uint64', ['0', '18446744073709551615']],
      ['bool', ['false', 'true']],
    ])
    const entries = (): Sample => objectOf(keys.slice(this.draws.below(3)).map((key) => [key, draw()]))
    return { type: `map<${keyType}, ${type}>`, draw: entries }
  }

  private shape(depth: number, nested: string[]): Shape {
    const kind = this.draws.below(10)
    if (kind < 2 && depth > 0) return this.message(depth - 1, kind === 0 ? nested : this.declarations)
    return kind < 7 ? this.scalar() : { ...this.wellKnown(), isMessage: true }
  }

  private scalar(): Shape {
    const { draws } = this
    const [integer, bits] = [draws.pick(INTEGERS), draws.pick([32, 64] as const)]
    const sign = /^u|^fixed/.test(integer) ? 'unsigned' : 'signed'
    const wholeShape = { type: `${integer}${bits}`, draw: () => whole(draws.integer(bits, sign)) }
    const bytes = (value: Buffer): Sample => ({
      given: value.toString('base64'),
      shown: bytesText(value),
      program: value,
    })
    return draws.pick<Shape>([
      wholeShape,
      wholeShape,
      wholeShape,
      { type: 'bool', draw: () => same(draws.below(2) === 0) },
      { type: 'string', draw: () => same(draws.text()) },
      { type: 'bytes', draw: () => bytes(draws.bytes()) },
      { type: 'double', draw: () => same(draws.double()) },
      { type: 'float', draw: () => float(draws.float()) },
      { type: 'State', draw: () => same(draws.pick(['NEW', 'PAID', 'LOST'])) },
    ])
  }

  private wellKnown(): Shape {
    const { draws } = this
    const [type, draw] = draws.pick<readonly [string, () => Sample]>([
      ['Timestamp', () => timestamp(draws.timeMs(), draws.pick([0, 1 + draws.below(999_999)]))],
      ['Duration', () => duration(draws.below(1e6), draws.below(1e9))],
      ['Int64Value', () => whole(draws.integer(64))],
      ['FloatValue', () => float(draws.float())],
      ['StringValue', () => same(draws.text())],
      ['Struct', () => same({ list: [draws.double(), null, draws.text()], more: { is: true } })],
      ['Any', () => any(`type.googleapis.com/${this.name}.Note`, `a ${draws.text()}`)],
    ])
    return { type: `google.protobuf.${type}`, draw }
  }
}

function whole(value: bigint): Sample {
  return { given: `${value}`, shown: `${value}`, program: narrowed(value) }
}

function float(value: number): Sample {
  return { ...same(value), program: Math.fround(value) }
}

function timestamp(ms: number, nanos: number): Sample {
  const rest = nanos === 0 ? '' : String(nanos).padStart(6, '0')
  return { ...same(new Date(ms).toISOString().replace('Z', `${rest}Z`)), program: new Date(ms) }
}

function duration(seconds: number, nanos: number): Sample {
  return { ...same({ seconds, nanos }), given: `${seconds}.${String(nanos).padStart(9, '0')}s` }
}

function any(url: string, text: string): Sample {
  const value = Buffer.concat([Buffer.of(0x0a, Buffer.byteLength(text)), Buffer.from(text)])
  return { ...same({ '@type': url, text }), program: { type_url: url, value } }
}
