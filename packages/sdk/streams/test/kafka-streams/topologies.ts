import { type Format, json, text } from '@millrace/client'
import { type App, count, type Stream, streams, sum, type WindowOptions } from '@millrace/streams'

// The topologies of Recordings.java. Values of "a" and "b" are integers, results are text. Keys of windows are written
// as KEY@START-END.

export const INTEGER: Format<number> = json<number>()

type Start = (app: App) => void

function a(app: App): Stream<string, number> {
  return app.stream('a', { value: INTEGER }) as Stream<string, number>
}

function b(app: App): Stream<string, number> {
  return app.stream('b', { value: INTEGER }) as Stream<string, number>
}

const pair = (left: number | null, right: number | null): string => `${left}+${right}`

function windows(options: WindowOptions, emit: 'onChange' | 'onClose' = 'onChange'): Start {
  return (app) => {
    const results = a(app).window(options).aggregate('windows', { n: count() }, { emit })
    const named = results.flatMap((result) => {
      const replaces = 'replaces' in result ? (result.replaces as { start: number; end: number }[]) : []
      const name = (at: { start: number; end: number }): string => `${result.key}@${at.start}-${at.end}`
      return [...replaces.map((at) => ({ name: name(at), n: null })), { name: name(result), n: `${result.n}` }]
    })
    named
      .keyBy(({ name }) => name)
      .map(({ n }) => n)
      .to('out', NULLABLE)
  }
}

/**
 * Kafka Streams emits a late record as unmatched. To get the same results, this topology also writes the join's `late`
 * output to `out`.
 */
function outerJoin(kind: 'left' | 'outer'): Start {
  return (app) => {
    const left = a(app).map((value) => [value, null] as const)
    const right = b(app).map((value) => [null, value] as const)
    const options = { within: '3s', late: '30s', kind } as const
    const joined = left.join('joined', right, options, (l, r) => pair(l?.[0] ?? null, r?.[1] ?? null))
    joined.to('out', text)
    joined.late.flatMap(([l, r]) => (l === null && kind === 'left' ? [] : [pair(l, r)])).to('out', text)
  }
}

/** A text format that encodes null as a zero byte. */
const NULLABLE: Format<string | null> = {
  encode: (value) => text.encode(value ?? '\u0000'),
  decode: (bytes) => (bytes[0] === 0 ? null : text.decode(bytes)),
}

export const TOPOLOGIES: Readonly<Record<string, Start>> = {
  count: (app) =>
    a(app)
      .aggregate('counts', { n: count() })
      .map(({ n }) => `${n}`)
      .to('out', text),
  're-keyed sum': (app) =>
    a(app)
      .keyBy((value) => `g${value % 3}`)
      .aggregate('sums', { total: sum((value) => value) })
      .map(({ total }) => `${total}`)
      .to('out', text),
  're-grouped table': (app) =>
    app
      .table('a', { value: INTEGER })
      .groupBy((value) => `g${value % 3}`)
      .aggregate('sums', { total: sum((value) => value) })
      .map(({ total }) => `${total}`)
      .to('out', text),
  tumbling: windows({ tumbling: '20s', late: '30s' }),
  hopping: windows({ hopping: '20s', every: '5s', late: '30s' }),
  session: windows({ session: '5s', late: '30s' }),
  sliding: windows({ sliding: '10s', late: '30s' }),
  suppressed: windows({ tumbling: '20s', late: '30s' }, 'onClose'),
  'inner join': (app) => a(app).join('joined', b(app), { within: '3s', late: '30s' }, pair).to('out', text),
  'left join': outerJoin('left'),
  'outer join': outerJoin('outer'),
  'stream-table join': (app) =>
    a(app)
      .join('joined', app.table('b', { value: INTEGER }), { kind: 'left' }, pair)
      .to('out', text),
  'table-table join': (app) =>
    app
      .table('a', { value: INTEGER })
      .join('joined', app.table('b', { value: INTEGER }), { kind: 'outer' }, pair)
      .to('out', text),
  'foreign-key join': (app) =>
    app
      .table('a', { value: INTEGER })
      .join('joined', app.table('b', { value: INTEGER }), { key: (value) => `k${value % 5}`, kind: 'left' }, pair)
      .to('out', text),
}

export function topology(name: string): App {
  const app = streams('recording')
  TOPOLOGIES[name]?.(app)
  return app
}
