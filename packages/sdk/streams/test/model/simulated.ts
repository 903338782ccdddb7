import { json } from '@millrace/client'
import { type App, type GlobalTable, streams } from '@millrace/streams'
import { describe, type Description } from '../../src/graph/describe.ts'
import { differences, type Program, programOf, type Row, rowsAsText } from './cases.ts'
import { type Flow, Flows } from './flows.ts'
import { tableOf, type Value } from './items.ts'
import { Random } from './random.ts'
import { addRevisedTables, type RevisedOutput } from './revised-tables.ts'
import type { Arrival } from './timeline.ts'

/** The topic of a global table that streams look up. It never changes, so the time of a lookup does not matter. */
export const RATES = 'rates'

export interface ProgramOptions {
  readonly seed: number
  readonly guarantee: 'exactlyOnce' | 'atLeastOnce'
  readonly idleMs: number
  readonly lateMs: number
  readonly hasGlobalTables: boolean
  /**
   * Whether every stream is repartitioned before its stateful steps, so that partitions can be added to the input
   * topics.
   */
  readonly isRepartitioned: boolean
  /** Whether the program also has tables whose steps change with each version. */
  readonly isUpgraded: boolean
  /** A regular expression that the text of the program must match. */
  readonly pattern: string
}

/** Matches the steps whose results the model cannot predict if a record is processed twice. */
const COUNTS_REPEATS = /groupBy|aggregate|process|s (left|outer)|window\(\w+ \d+s\)/
const MAX_SUB_TOPOLOGIES = 3

/** A random program that real workers run, along with a batch computation of its expected results. */
export class SimulatedProgram {
  /**
   * The output tables whose definitions differ between application versions. This list holds the current version's
   * definitions.
   */
  revisedOutputs: readonly RevisedOutput[] = []
  dropState: readonly string[] = []
  private readonly options: ProgramOptions
  private readonly extend: (app: App) => void
  private readonly mayRepeat: boolean
  private program: Program
  private version = 0

  /** `extend` adds steps to each version. */
  constructor(options: ProgramOptions, extend: (app: App) => void) {
    this.options = options
    this.extend = extend
    this.mayRepeat = options.guarantee === 'atLeastOnce'
    this.program = this.build()
  }

  get app(): App {
    return this.program.app
  }

  get internalTopics(): Description['internalTopics'] {
    return describe(this.app.topology()).internalTopics
  }

  get text(): string {
    return this.program.text
  }

  /** Workers that start from now on run the next version. */
  upgrade(): void {
    const steps = this.app.topology().nodes.map(({ name }) => name)
    this.dropState = [...this.dropState, ...steps]
    this.version++
    this.program = this.build()
  }

  /** Returns the differences between the records of the topic `out` and the batch computation. */
  compare(input: readonly Arrival[], results: readonly Row[]): string[] {
    return differences(this.comparable(this.program.model(input)), this.comparable(results))
  }

  private build(): Program {
    const { options, version, mayRepeat } = this
    const random = new Random(options.seed)
    const fits = ({ app, text }: Program): boolean => {
      const { parts } = app.topology()
      if (!new RegExp(options.pattern).test(text) || (mayRepeat && COUNTS_REPEATS.test(text))) return false
      return parts.length <= MAX_SUB_TOPOLOGIES && parts.some(({ stores }) => stores.length > 0)
    }
    let program: Program
    do program = programOf(new SimulatedFlows(random, options))
    while (!fits(program))
    this.extend(program.app)
    if (options.isUpgraded) this.revisedOutputs = addRevisedTables(program.app, { version, mayRepeat })
    return program
  }

  /**
   * Normalizes results for comparison. With `atLeastOnce`, records may be processed twice, so duplicate results are
   * removed and counts and sums are ignored. For a window, only the maximum in its last result is compared.
   */
  private comparable(rows: readonly Row[]): string[] {
    const { kind, text } = this.program
    if (!this.mayRepeat) return rowsAsText(rows, kind)
    const exact = rows.map(({ key, value }) => ({ key, value: value && { ...value, n: undefined, s: undefined } }))
    return [...new Set(rowsAsText(exact, text.includes('window') ? 'last' : kind))]
  }
}

/** Adds the steps that only real workers can run. */
class SimulatedFlows extends Flows {
  private readonly isRepartitioned: boolean
  private readonly rates: GlobalTable<string, Value> | null = null

  constructor(random: Random, { idleMs, lateMs, hasGlobalTables, isRepartitioned }: ProgramOptions) {
    super(streams('model', { idle: idleMs }), random, { lateMs, steps: random.int(0, 3) })
    this.isRepartitioned = isRepartitioned
    if (hasGlobalTables) this.rates = this.app.globalTable(RATES, { value: json<Value>() })
  }

  override source(): Flow {
    const flow = this.isRepartitioned ? this.repartitioned() : super.source()
    if (this.rates === null) return flow
    const add = ({ u, x }: Value, rate?: Value | null): Value => ({ u, x: x + (rate?.x ?? -100) })
    return {
      ...flow,
      text: `${flow.text}.join(global)`,
      stream: flow.stream.join(this.name(), this.rates, { key: ({ u }) => u, kind: 'left' }, add),
      model: (input) => {
        const rates = tableOf(input, RATES)
        return flow.model(input).map((item) => ({ ...item, value: add(item.value, rates.get(item.value.u)?.value) }))
      },
    }
  }

  /**
   * Returns a flow that passes through a repartition topic. In half of the cases, the flow first merges two inputs with
   * different partition counts.
   */
  private repartitioned(): Flow {
    const wide = super.source()
    const narrow = this.random.chance(0.5) ? super.source() : null
    const merged = narrow?.stream.repartition(this.name(), { partitions: 1 }).merge(wide.stream)
    return {
      text: `${narrow === null ? wide.text : `merge(${narrow.text}.repartition(1), ${wide.text})`}.repartition(2)`,
      stream: (merged ?? wide.stream).repartition(this.name(), { partitions: 2 }),
      model: (input) => [...wide.model(input), ...(narrow?.model(input) ?? [])],
      isOrdered: false,
    }
  }
}
