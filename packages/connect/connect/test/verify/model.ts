import type { ComparedColumn, RowChange, RowImage } from '../../src/verifier.ts'
import type { Sides, TopicChange } from '../../src/verify/comparison.ts'
import type { TableRow } from '../../src/verify/round.ts'
import { drawOf } from '../draw.ts'

const TABLE = 'orders'
const COLUMNS: readonly ComparedColumn[] = ['amount', 'body'].map((name) => ({ name, type: null }))
const KEYS = 40
const PARTITIONS = 3

function apply(rows: Map<string, RowImage>, change: RowChange): void {
  if (change.kind === 'truncate') rows.clear()
  else if (change.kind === 'delete') rows.delete(change.key)
  else {
    const old = rows.get(change.key)?.cells
    const cells = change.row.cells.map((cell, at) => (cell === false ? (old?.[at] ?? null) : cell))
    rows.set(change.key, { columns: COLUMNS, cells })
  }
}

/**
 * A model of an application, a table, a topic and a connector. The application and the connector take random steps
 * between the comparison's reads.
 */
export class Model implements Sides {
  readonly copy: 'topic' | 'table'
  standsStill = false
  private readonly draw: (below: number) => number
  private readonly truncates: boolean
  /** The application's changes, and the resulting rows. */
  private readonly log: RowChange[] = []
  private readonly truth = new Map<string, RowImage>()
  private readonly table = new Map<string, RowImage>()
  private readonly topic: TopicChange[] = []
  /** How many of the logged changes each side has applied. */
  private readonly has = { table: 0, topic: 0 }
  private readRecords = 0

  constructor(copy: 'topic' | 'table', seed: number, { truncates }: { readonly truncates: boolean }) {
    this.copy = copy
    const draw = drawOf(seed)
    this.draw = (below) => draw(0, below - 1)
    this.truncates = truncates
    for (let steps = 0; steps < 20; steps++) this.goOn()
  }

  /**
   * Makes the topic and the table differ at keys that the application never changes, and returns the names of these
   * differences.
   */
  plant(count = 1 + this.draw(3)): readonly string[] {
    const row = (body: string): RowImage => ({ columns: COLUMNS, cells: ['1', body.padStart(60, 'long ')] })
    const put = (side: 'topic' | 'table', key: string, image: RowImage): void => {
      if (side === 'table') this.table.set(key, image)
      else this.append({ kind: 'write', table: TABLE, key, row: image })
    }
    const original = this.copy === 'topic' ? 'table' : 'topic'
    const names = Array.from({ length: count }, (_, at) => {
      put(original, `m${at}`, row('a'))
      put(this.copy, `s${at}`, row('a'))
      put(original, `c${at}`, row('a'))
      put(this.copy, `c${at}`, row('b'))
      return [`missing m${at}`, `surplus s${at}`, `changed c${at} body`]
    })
    return names.flat().toSorted()
  }

  async *records(): AsyncGenerator<readonly TopicChange[]> {
    this.goOn()
    const unread = this.topic.slice(this.readRecords)
    this.readRecords = this.topic.length
    // Start at a random partition, because a consumer can receive partitions in any order.
    const first = this.draw(PARTITIONS)
    for (let step = 0; step < PARTITIONS; step++) {
      yield unread.filter(({ at }) => at.stream === (first + step) % PARTITIONS)
      this.goOn()
    }
  }

  async *rows(): AsyncGenerator<readonly TableRow[]> {
    for (let after = ''; ;) {
      this.goOn()
      const keys = [...this.table.keys()]
        .filter((key) => key > after)
        .toSorted()
        .slice(0, Math.max(7, this.table.size >> 3))
      if (keys.length === 0) return
      yield keys.map((key) => ({ key, row: this.table.get(key) as RowImage }))
      after = keys.at(-1) as string
    }
  }

  readonly tablesCaughtUp = async (): Promise<string | null> => this.catchUp('table')
  readonly topicsCaughtUp = async (): Promise<string | null> => this.catchUp('topic')
  readonly tables = (): readonly string[] => [TABLE]
  readonly tableProblem = (): null => null
  readonly uncertaintyReason = (): null => null

  private catchUp(side: 'topic' | 'table'): string | null {
    if (side === this.copy && this.standsStill) return 'the connector is stalled'
    this.deliver(side, this.log.length)
    return null
  }

  private goOn(): void {
    for (let writes = this.draw(8); writes > 0; writes--) {
      const change = this.nextChange()
      this.log.push(change)
      apply(this.truth, change)
    }
    this.deliver(this.copy === 'topic' ? 'table' : 'topic', this.log.length)
    if (!this.standsStill) this.deliver(this.copy, Math.min(this.log.length, this.has[this.copy] + this.draw(6)))
  }

  private nextChange(): RowChange {
    if (this.truncates && this.draw(60) === 0) return { kind: 'truncate', table: TABLE }
    const key = `k${this.draw(4) === 0 ? 0 : this.draw(KEYS)}`
    if (this.draw(4) === 0) return { kind: 'delete', table: TABLE, key }
    const body = this.truth.has(key) && this.draw(2) === 0 ? false : `ü${this.draw(9)}\n`.repeat(this.draw(30))
    return { kind: 'write', table: TABLE, key, row: { columns: COLUMNS, cells: [String(this.draw(1_000)), body] } }
  }

  private deliver(side: 'topic' | 'table', until: number): void {
    for (; this.has[side] < until; this.has[side]++) {
      const change = this.log[this.has[side]] as RowChange
      if (side === 'table') apply(this.table, change)
      else this.append(change)
    }
  }

  /** Appends a change to the topic. Several records deliberately share each timestamp. */
  private append(change: RowChange): void {
    const stream = change.kind === 'truncate' ? this.draw(PARTITIONS) : Number(change.key.slice(1)) % PARTITIONS
    const offset = this.topic.length
    this.topic.push({ change, at: { stream, offset, timestamp: offset >> 1 } })
  }
}
