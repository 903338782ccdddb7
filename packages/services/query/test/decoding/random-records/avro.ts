import { bytesText, type Draws, listOf, narrowed, objectOf, type RandomCase, same, type Sample } from './samples.ts'

interface Shape {
  readonly schema: unknown
  /** The type's name as a branch of a union. */
  readonly name: string
  readonly draw: () => Sample
}

/** Generates a random Avro record schema with sample values. */
export function avroCase(draws: Draws): RandomCase {
  const { schema, draw } = record(draws, 2)
  return { schema: JSON.stringify(schema), samples: draws.several(3, 3, draw) }
}

function typed(type: string, sample: Sample): Sample {
  return { ...sample, given: [type, sample.given] }
}

function record(draws: Draws, depth: number): Shape {
  const name = `shop.Record${draws.next()}`
  const fields = draws.several(1, 6, () => ({ name: `field_${draws.next()}`, shape: anyShape(draws, depth) }))
  return {
    name,
    schema: { type: 'record', name, fields: fields.map(({ name, shape }) => ({ name, type: shape.schema })) },
    draw: () => typed('object', objectOf(fields.map(({ name, shape }) => [name, shape.draw()]))),
  }
}

function anyShape(draws: Draws, depth: number): Shape {
  const kind = draws.below(10)
  if (kind < 2) return nullable(draws, noUnion(draws, depth))
  if (kind > 2 || depth === 0) return noUnion(draws, depth)
  const branches = [record(draws, 0), record(draws, 0)]
  const draw = (): Sample => {
    const { name, draw } = draws.pick(branches)
    const value = draw()
    return { ...objectOf([[name, value]]), given: ['branch', name, value.given] }
  }
  return { name: 'union', schema: branches.map(({ schema }) => schema), draw }
}

function nullable(draws: Draws, { schema, name, draw }: Shape): Shape {
  const some = (value: Sample): Sample => ({ ...value, given: ['some', name, value.given] })
  return {
    name: 'union',
    schema: draws.below(2) === 0 ? ['null', schema] : [schema, 'null'],
    draw: () => (draws.below(3) === 0 ? typed('null', same(null)) : some(draw())),
  }
}

function noUnion(draws: Draws, depth: number): Shape {
  const kind = depth === 0 ? 3 + draws.below(7) : draws.below(10)
  if (kind === 0) return record(draws, depth - 1)
  if (kind > 2) return draws.pick([primitive, primitive, named, decimal, time])(draws)
  const { schema, draw } = anyShape(draws, depth - 1)
  const list = (): Sample => typed('list', listOf(draws.several(0, 3, draw)))
  const map = (): Sample => typed('object', objectOf(draws.several(0, 3, (at) => [`key ${at}ü`, draw()] as const)))
  return kind === 1
    ? { name: 'array', schema: { type: 'array', items: schema }, draw: list }
    : { name: 'map', schema: { type: 'map', values: schema }, draw: map }
}

function primitive(draws: Draws): Shape {
  const whole = (value: bigint): Sample => ({ given: `${value}`, shown: `${value}`, program: narrowed(value) })
  const float = (value: number): Sample => ({ ...same(value), program: Math.fround(value) })
  const [name, draw] = draws.pick<readonly [string, () => Sample]>([
    ['boolean', () => same(draws.below(2) === 0)],
    ['int', () => whole(draws.integer(32))],
    ['long', () => whole(draws.integer(64))],
    ['float', () => float(draws.float())],
    ['double', () => same(draws.double())],
    ['string', () => same(draws.text())],
    ['bytes', () => bytes(draws.bytes())],
  ])
  return { name, schema: name, draw: () => typed(name, draw()) }
}

function bytes(value: Buffer): Sample {
  return { given: value.toString('hex'), shown: bytesText(value), program: value }
}

function named(draws: Draws): Shape {
  const name = `shop.Named${draws.next()}`
  const [size, symbols] = [1 + draws.below(5), ['NEW', 'PAID', 'null']]
  return draws.below(2) === 0
    ? { name, schema: { type: 'enum', name, symbols }, draw: () => typed('string', same(draws.pick(symbols))) }
    : { name, schema: { type: 'fixed', name, size }, draw: () => typed('fixed', bytes(draws.bytes(size))) }
}

function decimal(draws: Draws): Shape {
  const precision = 1 + draws.below(38)
  const scale = draws.below(precision + 1)
  const draw = (): Sample => {
    const unscaled = BigInt(draws.several(1, precision, () => draws.below(10)).join(''))
    const digits = `${unscaled}`.padStart(scale + 1, '0')
    const text = scale === 0 ? digits : `${digits.slice(0, -scale)}.${digits.slice(-scale)}`
    return typed('decimal', same(unscaled > 0n && draws.below(2) === 0 ? `-${text}` : text))
  }
  return { name: 'bytes.decimal', schema: { type: 'bytes', logicalType: 'decimal', precision, scale }, draw }
}

const DAY_MS = 86_400_000

function time(draws: Draws): Shape {
  const iso = (ms: number): string => new Date(ms).toISOString()
  const sample = (units: number, text: string, program: unknown): Sample => ({
    given: `${units}`,
    shown: `"${text}"`,
    program,
  })
  const micros = (ms: number, rest: number): Sample =>
    sample(ms * 1000 + rest, iso(ms).replace('Z', `${String(rest).padStart(3, '0')}Z`), new Date(ms))
  const day = (days: number): Sample => sample(days, iso(days * DAY_MS).slice(0, 10), new Date(days * DAY_MS))
  const clock = (ms: number): Sample => sample(ms, iso(ms).slice(11, -1), ms)
  const [type, logicalType, draw] = draws.pick<readonly [string, string, (ms: number) => Sample]>([
    ['int', 'date', (ms) => day(Math.floor(ms / DAY_MS))],
    ['int', 'time-millis', (ms) => clock(Math.abs(ms) % DAY_MS)],
    ['long', 'timestamp-millis', (ms) => sample(ms, iso(ms), new Date(ms))],
    ['long', 'timestamp-micros', (ms) => micros(ms, draws.below(1000))],
  ])
  const name = `${type}.${logicalType}`
  return { name, schema: { type, logicalType }, draw: () => typed(logicalType, draw(draws.timeMs())) }
}
