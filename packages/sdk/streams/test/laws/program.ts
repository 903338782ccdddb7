import { hash } from 'node:crypto'
import { type Format, json, type PlainFormat, text } from '@millrace/client'
import { type App, type Stream, type StreamRecord, streams, type Table } from '../../src/index.ts'
import { Random } from '../model/random.ts'

/** The value of every record. */
export interface Value {
  readonly id: string
  /** The IDs of the values from which the last step computed this one. */
  readonly of?: readonly string[]
  /** Another key, for regrouping and foreign keys. */
  readonly ref: string
  readonly x: number
  readonly at?: number
  /** The name of the step whose functions throw for this value. */
  readonly bad?: string | undefined
}

/** What the laws know about a step. Its results are in the topic `out-NAME`. */
export interface Traits {
  /** The inputs of which every record must be accounted for. */
  readonly keeps?: readonly Flow[]
  /** Whether the results are new events, so that the step may count a tombstone instead of passing it on. */
  readonly makesEvents?: boolean
  /** The window of a stream-stream join. */
  readonly within?: { readonly before: number; readonly after: number }
  /** The period within which the step passes one record of each key and `x % 3`. */
  readonly distinctMs?: number
  /** Whether watermarks or asynchronous calls decide when a result appears. */
  readonly isTimed?: boolean
  /** Whether the results themselves depend on that timing. */
  readonly isRacy?: boolean
  /** Whether the results depend on earlier records, and not only on the current rows of input tables. */
  readonly hasHistory?: boolean
}

export interface Flow<T = unknown> extends Traits {
  readonly name: string
  readonly data: T
  readonly inputs: readonly Flow[]
  /** The names of the nodes that the flow has added. */
  readonly nodes: readonly string[]
}

export type Values = Stream<string, Value>
export type Rows = Table<string, Value>

export interface InputTopic {
  readonly name: string
  readonly key: Format<string>
  readonly isTable: boolean
}

export const KEYLESS = { keyless: ['fail', 'skip'] } as const

const PREFIXED: PlainFormat<string> = {
  encode: (key) => text.encode(`#${key}`),
  decode: (bytes) => text.decode(bytes).slice(1),
}

/** Like many binary formats, this one returns values that refer to the bytes of their record. */
const ZERO_COPY: PlainFormat<Value & { readonly raw?: Uint8Array }> = {
  encode: ({ raw, ...value }) => (raw instanceof Uint8Array ? raw : json().encode(value)),
  decode: (raw) => ({ ...json<Value>().decode(raw), raw }),
}

/** Computes a value from others. */
export function derive(...values: readonly Value[]): Value {
  const { ref, bad } = values[0] as Value
  const of = values.map(({ id }) => id)
  return { id: hash('md5', of.join()).slice(0, 10), of, ref, x: values.reduce((sum, { x }) => sum + x, 0) % 10, bad }
}

/** A random application under construction. The results of every step are written to a topic. */
export class Program {
  readonly app: App
  readonly random: Random
  readonly topics: InputTopic[] = []
  readonly streams: Flow<Values>[] = []
  readonly tables: Flow<Rows>[] = []
  readonly lines: string[] = []
  private readonly keyFormats: readonly Format<string>[]
  private count = 0
  private nodeCount = 0

  constructor(seed: number) {
    this.random = new Random(seed)
    this.app = streams('laws', this.some({ idle: ['2s', '1m'] }))
    this.keyFormats = this.random.pick([[text], [text, json<string>()], [text, json<string>(), PREFIXED]])
  }

  get flows(): Flow[] {
    return [...this.streams, ...this.tables]
  }

  name(): string {
    return `n${this.count++}`
  }

  /** Draws options. Each is either left out or has one of its listed values. */
  some<const T extends Record<string, readonly unknown[]>>(choices: T): { [Name in keyof T]?: T[Name][number] } {
    const chosen = Object.entries(choices).filter(() => this.random.chance(0.6))
    const options = Object.fromEntries(chosen.map(([name, values]) => [name, this.random.pick(values)]))
    if (chosen.length > 0) this.lines.push(JSON.stringify(options))
    return options as { [Name in keyof T]?: T[Name][number] }
  }

  keyFormat(): Format<string> {
    const format = this.random.pick(this.keyFormats)
    if (format !== text) this.lines.push(format === PREFIXED ? '(custom keys)' : '(JSON keys)')
    return format
  }

  /** Returns a function that reads a number from some part of a record, and throws for the step's bad values. */
  reader(step: string): (value: Value, record: StreamRecord<string, Value>) => number {
    const part = this.random.pick(['value', 'key', 'headers'])
    this.lines.push(`(reads ${part})`)
    return (value, record) => {
      check(step, value)
      if (part === 'headers') return record.headers[0]?.value?.[0] ?? 0
      return part === 'key' ? value.x + (typeof record.key === 'string' ? record.key : 'null').length : value.x
    }
  }

  /** Adds an input topic, and returns its name and formats. */
  input(kind: 'stream' | 'table', key = this.keyFormat()): [string, { key: Format<string>; value: Format<Value> }] {
    const name = `in${this.topics.length}`
    this.topics.push({ name, key, isTable: kind === 'table' })
    return [name, { key, value: this.random.chance(0.2) ? ZERO_COPY : json<Value>() }]
  }

  /** Returns the latest stream, an earlier one or a new one. */
  stream(): Flow<Values> {
    const known = this.choose(this.streams)
    if (known !== undefined) return known
    const [topic, formats] = this.input('stream')
    const topics = this.random.chance(0.2) ? [topic, this.input('stream', formats.key)[0]] : topic
    const time = this.some({ at: ['timestamp', 'arrival', ({ at }: Value) => at as number] })
    return this.add(
      topic,
      this.app.stream(topics, {
        ...formats,
        ...time,
        ...this.some({ partitioner: ['murmur2'], tombstones: ['forward', 'skip'] } as const),
      }) as Values,
      [],
      { hasHistory: true },
    )
  }

  table(): Flow<Rows> {
    const known = this.choose(this.tables)
    if (known !== undefined) return known
    const [topic, formats] = this.input('table')
    return this.add(
      topic,
      this.app.table(topic, {
        ...formats,
        ...this.some({ name: [`${topic}-rows`], partitioner: ['murmur2'], ...KEYLESS } as const),
      }),
      [],
    )
  }

  add<T extends Values | Rows>(name: string, data: T, inputs: readonly Flow[], traits: Traits = {}): Flow<T> {
    const has = (trait: keyof Traits): boolean => [traits, ...inputs].some((flow) => flow[trait] === true)
    const isRacy = has('isRacy') || inputs.some(({ isTimed }) => isTimed)
    const nodes = data.builder.nodes.slice(this.nodeCount).map((node) => node.name)
    const flow = {
      ...traits,
      name,
      data,
      inputs,
      nodes,
      isRacy,
      isTimed: has('isTimed'),
      hasHistory: has('hasHistory'),
    }
    data.to(`out-${name}`, undefined, { key: text, ...(!('changes' in data) && { tombstones: 'forward' }) })
    this.nodeCount = data.builder.nodes.length
    if ('changes' in data) this.tables.push(flow as Flow<Rows>)
    else this.streams.push(flow as Flow<Values>)
    this.lines.push(`${name}(${inputs.map((input) => input.name).join()});`)
    return flow
  }

  private choose<T>(flows: readonly T[]): T | undefined {
    if (this.random.chance(0.3)) return undefined
    return this.random.chance(0.6) ? flows.at(-1) : this.random.pick(flows)
  }
}

export function check(step: string, value: Value): Value {
  if (value.bad === step) throw new Error('planned failure')
  return value
}
