import { json } from '@millrace/client'
import { type App, collect, count, streams } from '@millrace/streams'
import type { Row } from './cases.ts'
import { Random } from './random.ts'
import type { Arrival } from './timeline.ts'

export interface AuditedEvent {
  readonly id: number
  /** Whether the event was written without delay, so that it must not be late. */
  readonly isPunctual: boolean
}

interface Receipt {
  readonly path: string
  readonly ids: readonly number[]
  readonly isLate?: true
}

/** The paths of the program, with the topic that each reads. */
const PATHS = { copied: 's0', windowed: 's1', rekeyed: 's1' }

/** A program whose results list the records that they contain. It is checked by counting, without a model. */
export class AuditedProgram {
  readonly revisedOutputs = []
  readonly text: string
  app: App
  dropState: readonly string[] = []
  private readonly window
  private hasTotals = false

  constructor(seed: number) {
    const random = new Random(seed)
    this.window = { ...random.pick([{ tumbling: 1000 }, { tumbling: 3000 }, { session: 700 }]), late: 1000 }
    this.text = `audited, with ${JSON.stringify(this.window)}`
    this.app = this.build()
  }

  /** Workers that start from now on run the other of two versions, of which one has a further stateful step. */
  switchVersion(): void {
    this.dropState = this.hasTotals ? ['totals'] : []
    this.hasTotals = !this.hasTotals
    this.app = this.build()
  }

  /** Returns the records that are not exactly once on each path, and the punctual ones that are late. */
  compare(input: readonly Arrival[], results: readonly Row[]): string[] {
    const receipts = results.map(({ value }) => value as Receipt)
    return Object.entries(PATHS).flatMap(([path, from]) =>
      input.flatMap(({ topic, value }) => {
        const { id, isPunctual } = value as AuditedEvent
        const found = receipts.filter((receipt) => receipt.path === path && receipt.ids.includes(id))
        const times = found.flatMap(({ ids }) => ids.filter((other) => other === id)).length
        if (times !== Number(topic === from)) return `record ${id} is ${path} ${times} times`
        // After a repartition, a partition that is idle while its task moves does not hold back the others.
        return isPunctual && path !== 'rekeyed' && found[0]?.isLate ? `the punctual record ${id} is late` : []
      }),
    )
  }

  private build(): App {
    const app = streams('model')
    const value = json<AuditedEvent>()
    app
      .stream('s0', { value })
      .map(({ id }): Receipt => ({ path: 'copied', ids: [id] }))
      .to('out')
    const events = app.stream('s1', { value })
    for (const [path, stream] of Object.entries({ windowed: events, rekeyed: events.keyBy(({ id }) => `${id % 3}`) })) {
      const windows = (stream as typeof events)
        .window(this.window)
        .aggregate(path, { ids: collect(({ id }: AuditedEvent) => id) }, { emit: 'onClose' })
      windows.map(({ ids }): Receipt => ({ path, ids })).to('out')
      windows.late.map(({ id }): Receipt => ({ path, ids: [id], isLate: true })).to('out')
    }
    if (this.hasTotals) events.aggregate('totals', { n: count() })
    return app
  }
}
