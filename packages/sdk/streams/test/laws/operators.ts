// The generator of the laws: one entry for each operator of the public API, which draws the operator's options.
import { json, text } from '@millrace/client'
import {
  aggregator,
  avg,
  bigintSum,
  collect,
  count,
  decimalSum,
  max,
  min,
  sum,
  type WindowOptions,
} from '../../src/index.ts'
import {
  check,
  derive,
  type Flow,
  KEYLESS,
  Program,
  type Rows,
  type Traits,
  type Value,
  type Values,
} from './program.ts'
import { START } from './run.ts'

const MONTH_MS = 30 * 86_400_000
const TTL = { ttl: ['20s', MONTH_MS] } as const
const LOOKUP = { kind: ['inner', 'left'] } as const
const JOIN = { kind: ['inner', 'left', 'outer'] } as const
const CALLS = { concurrency: [1, 4], ordered: [true, false], timeout: ['1m'] } as const

type Operator = (program: Program, name: string) => unknown

/** An operator with one input stream, all of whose records it must account for. */
function unary(build: (stream: Values, program: Program, name: string) => Values, traits: Traits = {}): Operator {
  return (program, name) => {
    const input = program.stream()
    program.add(name, build(input.data, program, name), [input], { keeps: [input], ...traits })
  }
}

function ofTable(build: (table: Rows, program: Program, name: string) => Rows | Values, traits: Traits = {}): Operator {
  return (program, name) => {
    const input = program.table()
    program.add(name, build(input.data, program, name), [input], traits)
  }
}

/** Returns the function of a join, which passes a value without a partner on unchanged. */
function pair(name: string): (left: Value | null, right: Value | null) => Value {
  return (left, right) => (left && right ? derive(check(name, left), right) : ((left ?? right) as Value))
}

function refOf(name: string): (value: Value) => string {
  return (value) => check(name, value).ref
}

function totals(name: string) {
  const x = (value: Value): number => check(name, value).x
  const add = (state: number, value: Value): number => state + x(value)
  const remove = (state: number, value: Value): number => state - x(value)
  const custom = { kind: 'own', start: () => 0, add, remove, merge: (a: number, b: number) => a + b, result: String }
  const cents = decimalSum((value: Value) => `${x(value)}e-2`)
  const long = bigintSum((value: Value) => BigInt(x(value)) << 60n)
  return { n: count<Value>(), total: sum(x), cents, long, mean: avg(x), custom: { ...aggregator(custom), remove } }
}

function summary(result: { readonly total: number }, { key }: { readonly key: string }): Value {
  const shown = JSON.stringify(result, (_, part: unknown) => (typeof part === 'bigint' ? `${part}n` : part))
  return { ...derive({ id: key + shown, ref: key, x: result.total }), of: [] }
}

function expiring(ttl: unknown): Traits {
  return { isRacy: ttl === '20s', isTimed: ttl === '20s' }
}

function window(draw: (program: Program) => WindowOptions): Operator {
  return (program, name) => {
    const input = program.stream()
    const options = { ...draw(program), ...program.some({ late: [0, '5s'] }) }
    const { emit = 'onClose' } = program.some({ emit: ['onChange'] })
    // The IDs in a window of a day would be live state that grows throughout a run.
    const isLong = 'zone' in options
    const aggregates = { ...totals(name), ...(!isLong && { of: collect(({ id }: Value) => id) }) }
    const results = input.data.window(options).aggregate(name, aggregates, { emit })
    results.late.to(`late-${name}`, undefined, { key: text })
    const values = results.map((result, record) => ({ ...summary(result, record), of: (result as Partial<Value>).of }))
    program.add(name, values as Values, [input], {
      keeps: isLong ? [] : [input],
      makesEvents: true,
      isTimed: emit === 'onClose',
    })
  }
}

function lookup(
  program: Program,
  name: string,
  inputs: Flow[],
  join: (merge: ReturnType<typeof pair>) => Values,
): void {
  const picksRight = program.random.chance(0.3)
  const joined = join(picksRight ? (left, right) => (right ?? left) as Value : pair(name))
  const isTimed = program.app.topology().nodes.some((node) => node.name === name && 'keepMs' in node)
  program.add(name, joined, inputs, { keeps: picksRight ? [] : inputs.slice(0, 1), isTimed })
}

const OPERATORS: Readonly<Record<string, Operator>> = {
  map: unary((stream, program, name) => {
    const read = program.reader(name)
    return stream.map((value, record) => ({ ...derive(value), x: read(value, record) }))
  }),
  filter: unary((stream, _, name) => stream.filter((value) => check(name, value).x % 3 > 0), { keeps: [] }),
  flatMap: unary((stream, { random }, name) => {
    const wrap = random.pick<(values: Value[]) => Iterable<Value>>([(all) => all, (all) => new Set(all)])
    return stream.flatMap((value) => wrap([check(name, value), derive(value)]))
  }),
  peek: unary((stream, _, name) => stream.peek((value) => void check(name, value))),
  branch: unary((stream, _, name) => {
    const { low, rest } = stream.branch({ low: (value) => check(name, value).x < 5 })
    return low.merge(rest)
  }),
  output: unary((stream, program, name) => {
    stream.to(`copy-${name}`, undefined, program.some({ tombstones: ['forward', 'skip'] }))
    return stream
  }),
  keyBy: unary((stream, _, name) => stream.keyBy(refOf(name))),
  keyByFormat: unary((stream, program, name) => stream.keyBy(refOf(name), { key: program.keyFormat() })),
  repartition: unary((stream, program, name) => stream.repartition(name, program.some({ partitions: [3] }))),
  mapAsync: unary(
    (stream, program, name) => stream.mapAsync(async (value) => derive(check(name, value)), program.some(CALLS)),
    { isTimed: true },
  ),
  predict: unary(
    (stream, program, name) => {
      const list = program.random.pick([Array, Float64Array, Int32Array]) as ArrayConstructor
      const model = (values: readonly Value[]): number[] => list.from(values, (value) => check(name, value).x)
      const options = program.some({ ...CALLS, maxBatch: [1, 8], maxWait: [0, 50] })
      return stream.predict(model, options, (value, x) => ({ ...derive(value), x }))
    },
    { isTimed: true },
  ),
  merge(program, name) {
    const inputs = [program.stream(), program.stream()] as const
    program.add(name, inputs[0].data.merge(inputs[1].data), inputs, { keeps: inputs })
  },
  distinct(program, name) {
    const [input, options] = [program.stream(), { within: 4000, ...program.some({ late: [0, '20s'] }) }]
    const toId = program.random.pick([String, (x: number) => x, (x: number) => 2n ** 62n + BigInt(x)])
    const unique = input.data.distinct(name, (value) => toId(check(name, value).x % 3), options)
    unique.late.to(`late-${name}`, undefined, { key: text })
    program.add(name, unique, [input], { keeps: [input], distinctMs: options.within })
  },
  toTable(program, name) {
    const [input, options] = [program.stream(), program.some(TTL)]
    program.add(name, input.data.toTable(name, options), [input], { keeps: [input], ...expiring(options.ttl) })
  },
  aggregate(program, name) {
    const [input, options] = [program.stream(), program.some(TTL)]
    const aggregates = { ...totals(name), low: min(({ x }: Value) => x), high: max(({ id }: Value) => id) }
    program.add(name, input.data.aggregate(name, aggregates, options).map(summary), [input], expiring(options.ttl))
  },
  tumbling: window((program) => ({ tumbling: '10s', ...program.some({ align: [3000] }) })),
  days: window(() => ({ tumbling: '1d', zone: 'Asia/Kolkata' })),
  hours: window(() => ({ tumbling: '2h', zone: 'Asia/Kathmandu' })),
  // A month ends soon after the run has begun, and the next within the time for which a run waits.
  months: window(() => ({ tumbling: '1mo', zone: 'America/St_Johns', align: START + 15_000 })),
  hopping: window(() => ({ hopping: '10s', every: '5s' })),
  sliding: window(() => ({ sliding: '4s' })),
  session: window(() => ({ session: '4s' })),
  joinStream(program, name) {
    const inputs = [program.stream(), program.stream()] as const
    const { before = 0, after = 0 } = program.some({ before: [2000, 9000], after: [2000, 9000] })
    const options = {
      ...program.some({ ...JOIN, late: [0, '5s'] }),
      within: before === after ? after : { before, after },
    }
    const joined = inputs[0].data.join(name, inputs[1].data, options, pair(name))
    joined.late.to(`late-${name}`, undefined, { key: text })
    const keeps = inputs.slice(0, JOIN.kind.indexOf(options.kind ?? 'inner'))
    program.add(name, joined, inputs, {
      keeps,
      makesEvents: true,
      within: { before, after },
      isTimed: keeps.length > 0,
    })
  },
  lookup(program, name) {
    const [left, right, options] = [program.stream(), program.table(), program.some({ ...LOOKUP, key: [refOf(name)] })]
    if (options.key) program.lines.push('(with key)')
    lookup(program, name, [left, right], (merge) => left.data.join(name, right.data, options, merge))
  },
  lookupGlobal(program, name) {
    const [left, [topic, formats]] = [program.stream(), program.input('table')]
    const right = program.app.globalTable(topic, { ...formats, ...program.some(KEYLESS) })
    const options = { ...program.some(LOOKUP), key: refOf(name) }
    lookup(program, name, [left], (merge) => left.data.join(name, right, options, merge))
  },
  asOf(program, name) {
    const [left, right] = [program.stream(), program.random.chance(0.5) ? program.stream() : program.table()]
    const options = { ...program.some(LOOKUP), keep: 20_000 }
    lookup(program, name, [left, right], (merge) => left.data.asOf(name, right.data, options, merge))
  },
  process(program, name) {
    const input = program.stream()
    const choices = { ...TTL, clock: ['event', 'wall'], waitMs: [MONTH_MS], clears: [true] } as const
    const { ttl, clock = 'event', waitMs = 3000, clears = false } = program.some(choices)
    const format = json<Value>()
    const results = input.data.process<Value, { last: Value }, { side: Value }>(name, {
      state: { last: ttl === undefined ? format : { format, ttl } },
      outputs: { side: format },
      onRecord(value, { state, timers, timestamp, outputs }) {
        const result = derive(check(name, value), state.last.get() ?? value)
        if (clears) timers.clear('quiet')
        if (clears) state.last.delete()
        timers.set('quiet', timestamp + waitMs, { clock })
        state.last.set(derive(value))
        return value.x < 5 ? [result] : outputs.side(result)
      },
      onTimer: (_, { key, timestamp }) => [{ id: `${key}@${timestamp}`, ref: key, x: 1 }],
    })
    const traits = { keeps: [input], makesEvents: true, ...expiring(ttl), isTimed: waitMs < MONTH_MS }
    program.add(name, results.merge(results.outputs.side), [input], traits)
  },
  mapTable: ofTable((table, program, name) => {
    const read = program.reader(name)
    return table.map((value, record) => ({ ...derive(value), x: read(value, record) }))
  }),
  filterTable: ofTable((table, program, name) => {
    const read = program.reader(name)
    return table.filter((value, record) => read(value, record) % 3 > 0)
  }),
  groupBy: ofTable(
    (table, program, name) =>
      table.groupBy(refOf(name), { key: program.keyFormat() }).aggregate(name, totals(name)).map(summary),
    { hasHistory: true },
  ),
  changes: ofTable((table) => table.changes().filter((value) => value !== null), { hasHistory: true }),
  changesToTable: ofTable((table, _, name) => table.changes().toTable(name) as Rows),
  joinTable(program, name) {
    const [left, right] = [program.table(), program.table()]
    program.add(name, left.data.join(name, right.data, program.some(JOIN), pair(name)), [left, right])
  },
  joinForeignKey(program, name) {
    const [left, right] = [program.table(), program.table()]
    const options = { ...program.some(LOOKUP), key: ({ ref }: Value) => ref }
    program.add(name, left.data.join(name, right.data, options, pair(name)), [left, right])
  },
}

/** Draws an application. It uses only a few kinds of operator, so that they often meet each other. */
export function drawProgram(seed: number): Program {
  const program = new Program(seed)
  const { random } = program
  const kinds = random.shuffled(Object.entries(OPERATORS)).slice(0, random.int(2, 6))
  for (let left = random.int(2, 6); left > 0; left--) {
    const [kind, add] = random.pick(kinds)
    program.lines.push(`\n  ${kind}:`)
    add(program, program.name())
  }
  return program
}
