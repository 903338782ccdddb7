import type { Draw } from '@millrace/base'
import type { SchemaReference } from '@millrace/registry'
import { double, type DrawnSchema, type Sample, zigzag } from './drawn-schema.ts'

interface DrawnType {
  readonly json: unknown
  /** The type's name as a branch of a union. */
  readonly branch: string
  /** The kind of value. Union branches of the same kind can be told apart only by name. */
  readonly kind: string
  readonly sample: (depth: number) => Sample
}

const NAMESPACES = ['shop', 'shop.v2', 'db-1.public', "o'neil", '2024.bücher']
const NAMES = ['id', 'note', 'größe', '名前', 'constructor', 'toString', '__proto__', 'class', 'v0']
const DEFAULTS = [null, 'null', '', 0, 1.5, true, [], {}, 'NaN']

const sized = (bytes: Buffer): Buffer => Buffer.concat([zigzag(bytes.length), bytes])
const joined = (parts: readonly Sample[]): Buffer => Buffer.concat(parts.map(({ bytes }) => bytes))
const text = (value: string): Sample => ({ value, bytes: sized(Buffer.from(value)) })

/**
 * Generates Avro schemas with features that registries accept but Avro libraries often reject: arbitrary names and
 * defaults, and the same type declared in several referenced schemas.
 */
export function drawnAvro(draw: Draw): DrawnSchema {
  const types = new Types(draw)
  const shared = types.record(1, [])
  const users = draw.subset([1, 2], 60).map(() => types.record(1, [shared]))
  const references = users.map(({ branch, json }, at): SchemaReference => {
    return {
      name: draw.chance(50) ? branch : `file${at}.avsc`,
      subject: `${branch}-${draw.between(0, 1e9)}`,
      schema: json as object,
    }
  })
  const root = types.record(3, [...users.map((user) => ({ ...user, json: user.branch })), ...draw.subset([shared], 30)])
  const schema = (draw.chance(10) ? '/* Licence */ ' : '') + JSON.stringify(root.json)
  return { type: 'AVRO', schema, references, fault: null, records: [1, 2, 3].map(() => root.sample(3)) }
}

class Types {
  private readonly draw: Draw
  private count = 0

  constructor(draw: Draw) {
    this.draw = draw
  }

  record(depth: number, given: readonly DrawnType[]): DrawnType {
    const { draw } = this
    const { branch, ...name } = this.name()
    const itself: DrawnType = { json: branch, branch, kind: 'object', sample: (left) => sample(left) }
    const inner = (): DrawnType => (draw.chance(10) ? this.list(itself) : this.any(depth - 1))
    const fields = [
      ...given.map((type, at) => ({ name: `given${at}`, type })),
      ...draw.subset(NAMES, 30).map((name) => ({ name, type: inner() })),
    ]
    const sample = (left: number): Sample => {
      const parts = fields.map(({ type }) => type.sample(left - 1))
      return { value: Object.fromEntries(fields.map(({ name }, at) => [name, parts[at]?.value])), bytes: joined(parts) }
    }
    const declared = fields.map(({ name, type }) => ({
      name,
      type: type.json,
      ...(draw.chance(40) && { default: draw.pick(DEFAULTS) }),
      ...(draw.chance(5) && { order: 'IGNORE' }),
    }))
    return { ...itself, json: { type: draw.chance(90) ? 'record' : 'error', ...name, fields: declared } }
  }

  private name(): { readonly name: string; readonly namespace: string; readonly branch: string } {
    const name = `${this.draw.pick(['Order', 'Straße', 'value'])}${this.count++}`
    const namespace = this.draw.pick(NAMESPACES)
    return { name, namespace, branch: `${namespace}.${name}` }
  }

  private any(depth: number): DrawnType {
    return depth > 0 && this.draw.chance(30) ? this.union(depth) : this.branch(depth)
  }

  private branch(depth: number): DrawnType {
    const { draw } = this
    if (depth <= 0 || draw.chance(55)) return draw.chance(75) ? this.primitive() : this.logical()
    const kind = draw.pick(['record', 'enum', 'list', 'map'])
    if (kind === 'record') return this.record(depth, [])
    if (kind === 'enum') return this.enumeration()
    return kind === 'list' ? this.list(this.any(depth - 1)) : this.map(this.any(depth - 1))
  }

  private primitive(): DrawnType {
    const { draw } = this
    const whole = (value: number | bigint): Sample => ({ value, bytes: zigzag(value) })
    const [branch, kind, sample] = draw.pick<readonly [string, string, () => Sample]>([
      ['null', 'null', () => ({ value: null, bytes: Buffer.alloc(0) })],
      ['boolean', 'boolean', () => ({ value: true, bytes: Buffer.of(1) })],
      ['int', 'number', () => whole(draw.between(-1000, 1000))],
      ['long', 'number', () => whole(draw.pick([7, -(2 ** 40), 2n ** 63n - 1n]))],
      ['double', 'number', () => ({ value: 0.1, bytes: double(0.1) })],
      ['string', 'string', () => text(draw.pick(['', 'null', 'grüß']))],
      ['bytes', 'buffer', () => ({ value: Buffer.of(255, 0), bytes: sized(Buffer.of(255, 0)) })],
    ])
    // None of these logical types applies to strings, so they must be ignored.
    const logicalType = branch === 'string' ? draw.pick([undefined, 'date', 'decimal', 'constructor']) : undefined
    return { json: logicalType === undefined ? branch : { type: branch, logicalType }, branch, kind, sample }
  }

  private logical(): DrawnType {
    const [json, value, bytes] = this.draw.pick<readonly [{ type: string } & Record<string, unknown>, unknown, Buffer]>(
      [
        [{ type: 'int', logicalType: 'date' }, new Date(86_400_000), zigzag(1)],
        [{ type: 'long', logicalType: 'timestamp-millis' }, new Date(1234), zigzag(1234)],
        [{ type: 'bytes', logicalType: 'decimal', precision: 4, scale: 2 }, '12.50', sized(Buffer.of(4, 0xe2))],
      ],
    )
    return { json, branch: json.type, kind: `logical ${json.type}`, sample: () => ({ value, bytes }) }
  }

  private enumeration(): DrawnType {
    const { branch, ...name } = this.name()
    const symbols = ['A', ...this.draw.subset(NAMES, 30)]
    const sample = (): Sample => {
      const value = this.draw.pick(symbols)
      return { value, bytes: zigzag(symbols.indexOf(value)) }
    }
    return { json: { type: 'enum', ...name, symbols }, branch, kind: 'string', sample }
  }

  private list(items: DrawnType): DrawnType {
    const sample = (left: number): Sample => {
      if (left <= 0) return { value: [], bytes: zigzag(0) }
      const one = items.sample(left - 1)
      return { value: [one.value], bytes: Buffer.concat([zigzag(1), one.bytes, zigzag(0)]) }
    }
    return { json: { type: 'array', items: items.json }, branch: 'array', kind: 'array', sample }
  }

  private map(values: DrawnType): DrawnType {
    const sample = (left: number): Sample => {
      const [key, one] = [text(this.draw.pick(NAMES)), values.sample(left - 1)]
      const bytes = Buffer.concat([zigzag(1), joined([key, one]), zigzag(0)])
      return { value: { [key.value as string]: one.value }, bytes }
    }
    return { json: { type: 'map', values: values.json }, branch: 'map', kind: 'object', sample }
  }

  private union(depth: number): DrawnType {
    const drawn = Array.from({ length: this.draw.between(1, 4) }, () => this.branch(depth - 1))
    const branches = [...new Map(drawn.map((member) => [member.branch, member])).values()]
    const hasNames = new Set(branches.map(({ kind }) => kind)).size < branches.length
    const sample = (left: number): Sample => {
      const chosen = this.draw.pick(branches)
      const { value, bytes } = chosen.sample(left)
      return {
        value: hasNames && value !== null ? { [chosen.branch]: value } : value,
        bytes: Buffer.concat([zigzag(branches.indexOf(chosen)), bytes]),
      }
    }
    return { json: branches.map(({ json }) => json), branch: '', kind: '', sample }
  }
}
