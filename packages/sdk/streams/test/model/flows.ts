import { json } from '@millrace/client'
import { type App, count, max, type Stream, sum, type Table } from '@millrace/streams'
import { Failures, type Flaw } from './failures.ts'
import { type Item, joined, sessions, tableOf, type Totals, type Value } from './items.ts'
import type { Random } from './random.ts'
import { randomWindow } from './windows.ts'
import { type Arrival, eventTime } from './timeline.ts'

/** A real stream, paired with a model of its expected content. */
export interface Flow {
  readonly text: string
  readonly stream: Stream<string, Value>
  readonly model: (input: readonly Arrival[]) => Item[]
  /** Whether records of a key come in the order of their times. */
  readonly isOrdered: boolean
}

export interface Shape {
  /** How far out of order records can arrive. */
  readonly lateMs: number
  /** Returns how much the next step's grace period exceeds `lateMs`. Default: 0. */
  readonly extraLateMs?: () => number
  readonly steps: number
  readonly failures?: Failures
  /**
   * Whether to use more varied event times: they are extracted with the `at` option, and some `asOf` joins have a
   * windowed aggregate as their right side.
   */
  readonly variesTime?: boolean
  /** Whether to build a revised version of the program, with extra stateless steps and a different `keep`. */
  readonly isRevised?: boolean
  /** Chooses the steps that are followed by `mapAsync`. If omitted, there are no asynchronous steps. */
  readonly calls?: Random | undefined
}

export const aggregates = { n: count<Value>(), s: sum((value: Value) => value.x), m: max((value: Value) => value.x) }

export function passing(items: readonly Item[], { hits }: Flaw): Item[] {
  return items.filter(({ value }) => !hits(value))
}

function streamItems(input: readonly Arrival[], topics: readonly string[]): Item[] {
  return input.flatMap(({ topic, key, value, timestamp }) =>
    topics.includes(topic) && value !== null && key !== null ? [{ key, value: value as Value, at: timestamp }] : [],
  )
}

/** Streams with random steps. Each step is built twice: with the library, and as plain code. */
export class Flows {
  readonly random: Random
  readonly shape: Shape
  readonly app: App
  readonly failures: Failures
  /** The number of steps left to add. */
  steps: number
  private names = 0
  /** The table of each topic, cached because a topic can be declared as a table only once. */
  private readonly tables = new Map<string, Table<string, Value>>()

  constructor(app: App, random: Random, shape: Shape) {
    this.app = app
    this.random = random
    this.shape = shape
    this.steps = shape.steps
    this.failures = shape.failures ?? new Failures(null)
  }

  name(): string {
    return `step${++this.names}`
  }

  late(): number {
    return this.shape.lateMs + (this.shape.extraLateMs?.() ?? 0)
  }

  private read(topics: readonly string[]): Stream<string, Value> {
    const at = this.shape.variesTime === true ? eventTime : 'timestamp'
    const stream = this.app.stream(topics, { value: json<Value>(), at }) as Stream<string, Value>
    return this.shape.isRevised === true ? stream.filter(() => true).map((value) => value) : stream
  }

  tableOf(topic: string): Table<string, Value> {
    let table = this.tables.get(topic)
    if (table === undefined) this.tables.set(topic, (table = this.app.table(topic, { value: json<Value>() })))
    return table
  }

  /** The aggregates for a flow, and the records that they count. */
  counted({ model }: Flow): { readonly aggregates: typeof aggregates; readonly model: Flow['model'] } {
    const flaw = this.failures.flaw()
    const all = { ...aggregates, flawed: this.failures.aggregate(flaw) }
    return { aggregates: this.failures.areDrawn ? all : aggregates, model: (input) => passing(model(input), flaw) }
  }

  source(): Flow {
    const topics = this.random.pick([['s0'], ['s1'], ['s0', 's1']])
    const stream = this.read(topics)
    const model: Flow['model'] = (input) => streamItems(input, topics)
    return { text: topics.join('+'), stream, model, isOrdered: topics.length === 1 && this.shape.lateMs === 0 }
  }

  flow(): Flow {
    const flow = this.synchronousFlow()
    const { calls } = this.shape
    if (calls === undefined || calls.chance(0.4)) return flow
    const stream = flow.stream.mapAsync(async (value) => value, { concurrency: calls.int(1, 3) })
    return { ...flow, stream, text: `${flow.text}.mapAsync` }
  }

  private synchronousFlow(): Flow {
    if (this.steps <= 0) return this.source()
    this.steps--
    const before = this.flow()
    const { isOrdered } = before
    const add = this.random.pick([
      () => this.filtered(before),
      () => this.mapped(before),
      () => this.keyBy(before),
      () => this.keyBy(before),
      () => this.merged(before),
      () => this.windowed(before),
      () => this.joinedFlow(before),
      () => this.lookedUp(before),
      () => this.asOf(before),
      // Add the timer step only if the records are still in order, which `keyBy` can break. Each record reschedules its
      // key's timer, so the results depend on the order.
      () => (isOrdered ? this.timers(before) : this.windowed(before)),
    ])
    return add()
  }

  private filtered(before: Flow): Flow {
    const { stream, model, text } = before
    const keep = ({ x }: Value): boolean => x % 3 !== 0
    const flaw = this.failures.flaw()
    return {
      ...before,
      text: `${text}.filter`,
      stream: stream.filter((value) => keep(flaw.check(value))),
      model: (input) => passing(model(input), flaw).filter(({ value }) => keep(value)),
    }
  }

  private mapped(before: Flow): Flow {
    const { stream, model, text } = before
    const change = ({ u, x }: Value): Value => ({ u, x: x + 1 })
    const flaw = this.failures.flaw()
    return {
      ...before,
      text: `${text}.map`,
      stream: stream.map((value) => change(flaw.check(value))),
      model: (input) => passing(model(input), flaw).map((item) => ({ ...item, value: change(item.value) })),
    }
  }

  private keyBy(before: Flow): Flow {
    const { stream, model, text } = before
    return {
      text: `${text}.keyBy`,
      stream: stream.keyBy((value) => value.u),
      model: (input) => model(input).map((item) => ({ ...item, key: item.value.u })),
      isOrdered: false,
    }
  }

  private merged(before: Flow): Flow {
    const { stream, model, text } = before
    const other = this.flow()
    return {
      text: `merge(${text}, ${other.text})`,
      stream: stream.merge(other.stream),
      model: (input) => [...model(input), ...other.model(input)],
      isOrdered: false,
    }
  }

  private windowed(before: Flow): Flow {
    const { stream, text } = before
    const { aggregates: all, model } = this.counted(before)
    const flaw = this.failures.flaw()
    const window = randomWindow(this.random, this.late())
    const results = stream.window(window.options).aggregate(this.name(), all, { emit: 'onClose' })
    const change = ({ n, s }: Totals): Value => ({ u: `u${n % 3}`, x: s })
    return {
      text: `${text}.window(${window.text})`,
      stream: results.map((value) => flaw.check(change(value))),
      model: (input) =>
        passing(
          window.frames(model(input)).map((frame) => ({ key: frame.key, value: change(frame), at: frame.at })),
          flaw,
        ),
      isOrdered: false,
    }
  }

  private joinedFlow(before: Flow): Flow {
    const { stream, model, text } = before
    const lateMs = this.late()
    const other = this.flow()
    const flaw = this.failures.flaw()
    const within = this.random.pick([30_000, 600_000])
    const kind = this.random.pick(['inner', 'left', 'outer'] as const)
    const merge = (left: Value | null, right: Value | null): Value => ({
      u: left?.u ?? right?.u ?? '',
      x: 10 * (left?.x ?? -1) + (right?.x ?? -1),
    })
    return {
      text: `${text}.join(${other.text}, ${within / 1000}s ${kind})`,
      stream: stream.join(this.name(), other.stream, { within, kind, late: lateMs }, (a, b) => flaw.check(merge(a, b))),
      model: (input) => passing(joined([model(input), other.model(input)], { within, kind, merge }), flaw),
      isOrdered: false,
    }
  }

  private lookedUp(before: Flow): Flow {
    const { stream, model, text } = before
    // `t2` does not change once stream records arrive, so lookups do not depend on timing.
    const table = this.tableOf('t2')
    const merge = (left: Value, right: Value | null): Value => ({ u: left.u, x: 10 * left.x + (right?.x ?? -1) })
    return {
      ...before,
      text: `${text}.join(table t2)`,
      stream: stream.join(this.name(), table, { kind: 'left' }, merge),
      model: (input) => {
        const values = tableOf(input, 't2')
        return model(input).map((item) => ({
          ...item,
          value: merge(item.value, values.get(item.key)?.value ?? null),
        }))
      },
    }
  }

  private asOf(before: Flow): Flow {
    const { stream, model, text } = before
    const stepName = this.name()
    const isDelayed = this.shape.variesTime === true && this.random.chance(0.4)
    const topic = isDelayed
      ? this.read(['versions'])
          .window({ session: 60_000, late: this.late() })
          .aggregate(`${stepName}-versions`, aggregates, { emit: 'onClose' })
          .map(({ s }): Value => ({ u: 'u0', x: s }))
      : this.read(['versions'])
    const keep = this.shape.isRevised === true ? '20d' : '30d'
    // Sometimes repartition the join's right side, so that its values can arrive after newer left records.
    const isBehind = this.shape.variesTime === true ? this.random.chance(0.3) : this.names % 2 === 1
    const versions = isBehind ? topic.keyBy((_, { key }) => key) : topic
    const merge = (left: Value, right: Value | null): Value => ({ u: left.u, x: 10 * left.x + (right?.x ?? -1) })
    return {
      ...before,
      // Mark the output as unordered, so that no timer step is added after it. The join's watermark also waits for its
      // right side, which would delay those timers.
      isOrdered: false,
      text: `${text}.asOf(versions${isDelayed ? '.window' : ''}${isBehind ? '.keyBy(key)' : ''})`,
      stream: stream.asOf(stepName, versions, { keep, kind: 'left' }, merge),
      model: (input) => {
        const written = streamItems(input, ['versions'])
        const all = isDelayed
          ? sessions(written, 60_000).map(({ key, at, s }) => ({ key, at, value: { u: 'u0', x: s } }))
          : written
        return model(input).map((item) => {
          const valid = all.findLast(({ key, at }) => key === item.key && at <= item.at)
          return { ...item, value: merge(item.value, valid?.value ?? null) }
        })
      },
    }
  }

  private timers(before: Flow): Flow {
    const { stream, model, text } = before
    // This step counts a key's records, and emits the count once the key has had no record for a minute.
    const stepName = this.name()
    // In half of the cases, repartition by the same key. Each key's records stay in order, but the watermark then lags
    // behind them, because it advances only at the end of each upstream commit.
    const isBehind = this.names % 2 === 1
    const ordered = isBehind ? stream.keyBy((_, { key }) => key) : stream
    const [ofRecord, ofTimer] = [this.failures.flaw(), this.failures.flaw()]
    const quietMs = 60_000 + this.failures.fraction()
    const results = ordered.process(stepName, {
      state: { n: json<number>() },
      onRecord: (value, { state, timers, timestamp }) => {
        ofRecord.check(value)
        state.n.set((state.n.get() ?? 0) + 1)
        timers.set('quiet', timestamp + quietMs)
      },
      *onTimer(_, { state }) {
        const x = state.n.get() ?? -1
        state.n.delete()
        yield ofTimer.check({ u: 'u0', x })
      },
    })
    return {
      text: `${text}${isBehind ? '.keyBy(key)' : ''}.process(timers)`,
      stream: results,
      model: (input) =>
        passing(
          sessions(passing(model(input), ofRecord), 59_999).map(({ key, end, n }) => ({
            key,
            value: { u: 'u0', x: n },
            at: end + 60_000,
          })),
          ofTimer,
        ),
      isOrdered: false,
    }
  }
}
