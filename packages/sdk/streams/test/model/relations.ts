import { count, sum, type Table } from '@millrace/streams'
import { type Flaw, TOO_LARGE } from './failures.ts'
import type { Flows } from './flows.ts'
import { grouped, type Item, tableOf, totalsOf, type Value } from './items.ts'
import type { Arrival } from './timeline.ts'

/** A real table, paired with a model of its expected content. */
export interface Relation {
  readonly text: string
  readonly table: Table<string, Value>
  readonly model: (input: readonly Arrival[]) => Map<string, Item>
  /** Whether the model can predict the timestamps of values from the current content. */
  readonly hasTimes: boolean
}

const HOUR = 3_600_000
const reversible = { n: count<Value>(), s: sum((value: Value) => value.x) }

/** Drops the values for which the flawed function fails, since tables treat them as missing. */
function passing(values: ReadonlyMap<string, Item>, { hits }: Flaw): Map<string, Item> {
  return new Map([...values].filter(([, { value }]) => !hits(value)))
}

/** Tables with random steps. */
export class Relations {
  private readonly flows: Flows

  constructor(flows: Flows) {
    this.flows = flows
  }

  relation(): Relation {
    const { flows } = this
    if (flows.steps <= 0) return this.source()
    flows.steps--
    if (flows.random.chance(0.2)) return this.aggregated()
    const before = this.relation()
    // Sometimes let the table's function depend on the value's timestamp.
    const byTime = before.hasTimes && flows.random.chance(0.3)
    const add = flows.random.pick([
      () => this.filtered(before, byTime),
      () => this.mapped(before, byTime),
      () => this.groupedBy(before, byTime),
      () => this.groupedBy(before, byTime),
      () => this.joined(before, this.relation()),
      () => this.joined(before, { ...this.filtered(before, false), text: 'its own part' }),
      () => this.joinedByReference(before),
    ])
    return add()
  }

  /**
   * Groups a table by its own keys, so that its output can be compared with the model. When a user function fails for a
   * key, the model drops the key, but an output topic would keep the key's previous result. With this aggregation in
   * between, the key is deleted from the topic too.
   */
  regrouped({ table, model, text }: Relation): Relation {
    const groups = table.groupBy((_, { key }) => key).aggregate(this.flows.name(), reversible)
    return {
      text,
      table: groups.filter(({ n, s }) => n !== 0 || s !== 0).map(({ n, s }) => ({ u: `${n}`, x: s })),
      model: (input) =>
        new Map(Array.from(model(input), ([key, item]) => [key, { ...item, value: { u: '1', x: item.value.x } }])),
      hasTimes: false,
    }
  }

  private source(): Relation {
    const topic = this.flows.random.pick(['t0', 't1'])
    const model: Relation['model'] = (input) => tableOf(input, topic)
    return { text: `table ${topic}`, table: this.flows.tableOf(topic), model, hasTimes: true }
  }

  private aggregated(): Relation {
    const flow = this.flows.flow()
    const { text, stream } = flow
    const { aggregates, model } = this.flows.counted(flow)
    return {
      text: `${text}.aggregate`,
      table: stream.aggregate(this.flows.name(), aggregates).map(({ n, s }) => ({ u: `u${n % 3}`, x: s })),
      model: (input) =>
        new Map(
          [...grouped(model(input), ({ key }) => key)].map(([key, own]) => {
            const { n, s } = totalsOf(own)
            return [key, { key, value: { u: `u${n % 3}`, x: s }, at: Math.max(...own.map(({ at }) => at)) }]
          }),
        ),
      hasTimes: true,
    }
  }

  private filtered(before: Relation, byTime: boolean): Relation {
    const { table, model, text } = before
    const keep = ({ x }: Value, at: number): boolean => (byTime ? Math.floor(at / HOUR) % 2 === 0 : x % 3 !== 0)
    const flaw = this.flows.failures.flaw()
    return {
      ...before,
      text: `${text}.filter${byTime ? '(by time)' : ''}`,
      table: table.filter((value, { timestamp }) => keep(flaw.check(value), timestamp)),
      model: (input) => new Map([...passing(model(input), flaw)].filter(([, item]) => keep(item.value, item.at))),
    }
  }

  private mapped(before: Relation, byTime: boolean): Relation {
    const { table, model, text } = before
    const change = ({ u, x }: Value, at: number): Value => ({ u, x: byTime ? Math.floor(at / HOUR) % 24 : x + 1 })
    const flaw = this.flows.failures.flaw()
    return {
      ...before,
      text: `${text}.map${byTime ? '(by time)' : ''}`,
      table: table.map((value, { timestamp }) => change(flaw.check(value), timestamp)),
      model: (input) =>
        new Map(
          [...passing(model(input), flaw)].map(([key, item]) => [key, { ...item, value: change(item.value, item.at) }]),
        ),
    }
  }

  private groupedBy({ table, model, text }: Relation, byTime: boolean): Relation {
    const keyOf = ({ u }: Value, at: number): string => (byTime ? `h${Math.floor(at / HOUR) % 24}` : u)
    const { failures } = this.flows
    const name = this.flows.name()
    const flaws = [failures.flaw(), failures.flaw(), failures.flaw(), failures.flaw()] as const
    const [ofKey, ofSum, largeValue, largeState] = flaws
    failures.limit(name)
    const pad = (value: Value): Value & { text?: string } =>
      largeValue.hits(value) ? { ...value, text: TOO_LARGE } : value
    const grouping = (failures.areDrawn ? table.map(pad) : table).groupBy((value, { timestamp }) =>
      keyOf(ofKey.check(value), timestamp),
    )
    const flawed = failures.aggregate(ofSum)
    const large = { ...flawed, add: (_: string, value: Value) => (largeState.hits(value) ? TOO_LARGE : '') }
    const aggregates = failures.areDrawn ? { ...reversible, flawed, large } : reversible
    return {
      text: `${text}.groupBy${byTime ? '(by time)' : ''}`,
      // Filter out empty groups. The aggregate keeps them with a count of 0, but the model omits them.
      table: grouping
        .aggregate(name, aggregates)
        .filter(({ n, s }) => n !== 0 || s !== 0)
        .map(({ n, s }) => ({ u: `u${n % 3}`, x: s })),
      model: (input) =>
        new Map(
          [...grouped([...flaws.reduce(passing, model(input)).values()], (item) => keyOf(item.value, item.at))].map(
            ([key, own]) => {
              const { n, s } = totalsOf(own)
              return [key, { key, value: { u: `u${n % 3}`, x: s }, at: 0 }]
            },
          ),
        ),
      hasTimes: false,
    }
  }

  private joined({ table, model, text }: Relation, other: Relation): Relation {
    const flaw = this.flows.failures.flaw()
    const kind = this.flows.random.pick(['inner', 'left', 'outer'] as const)
    const merge = (left: Value | null, right: Value | null): Value => ({
      u: left?.u ?? right?.u ?? '',
      x: 10 * (left?.x ?? -1) + (right?.x ?? -1),
    })
    return {
      text: `${text}.join(${other.text}, ${kind})`,
      table: table.join(this.flows.name(), other.table, { kind }, (a, b) => flaw.check(merge(a, b))),
      model: (input) => {
        const [left, right] = [model(input), other.model(input)]
        const result = new Map<string, Item>()
        for (const key of new Set([...left.keys(), ...right.keys()])) {
          const [a, b] = [left.get(key), right.get(key)]
          if (kind === 'outer' || (a !== undefined && (kind === 'left' || b !== undefined)))
            result.set(key, { key, value: merge(a?.value ?? null, b?.value ?? null), at: 0 })
        }
        return passing(result, flaw)
      },
      hasTimes: false,
    }
  }

  private joinedByReference({ table, model, text }: Relation): Relation {
    const other = this.relation()
    const flaw = this.flows.failures.flaw()
    const merge = (left: Value, right: Value | null): Value => ({ u: left.u, x: 10 * left.x + (right?.x ?? -1) })
    return {
      text: `${text}.join(${other.text}, by key in value)`,
      table: table.join(this.flows.name(), other.table, { key: ({ u }) => u, kind: 'left' }, (a, b) =>
        flaw.check(merge(a, b)),
      ),
      model: (input) => {
        const values = other.model(input)
        return passing(
          new Map(
            [...model(input)].map(([key, item]) => [
              key,
              { ...item, value: merge(item.value, values.get(item.value.u)?.value ?? null) },
            ]),
          ),
          flaw,
        )
      },
      hasTimes: false,
    }
  }
}
