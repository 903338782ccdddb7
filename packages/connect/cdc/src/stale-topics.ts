import { randomUUID } from 'node:crypto'
import type { SourceContext, SourceMap, SourcePosition, SourceRemoval } from '@millrace/connect'
import type { EventConfig } from './config.ts'
import type { Signal } from './signals.ts'
import { TABLE_REPAIRED } from './table-states.ts'

/** The field of a mark's source partition that has the table name. */
const TABLE = 'stale_table'

interface Mark {
  /** Changes with each event, so that a repair clears only the events that preceded its comparison. */
  readonly id: string
  readonly reasons: readonly string[]
}

/**
 * Remembers the tables whose topics may have stale rows, until a truncate event or a repair corrects them. Each mark is
 * stored under its own source partition, so that the offsets of changes do not grow.
 */
export class StaleTopics {
  /** Increases whenever a mark is added or cleared. */
  version = 0
  private readonly server: string
  private readonly marks = new Map<string, Mark>()
  private readonly unsaved = new Set<string>()
  private isLoaded = false

  constructor(config: EventConfig) {
    this.server = config['topic.prefix']
  }

  static isMark(sourcePartition: SourceMap): boolean {
    return TABLE in sourcePartition
  }

  /** Reads the committed marks. Only the first call has an effect. */
  async load(context: Pick<SourceContext<unknown>, 'offsets'>): Promise<void> {
    if (this.isLoaded) return
    for (const { sourcePartition, sourceOffset } of await context.offsets()) {
      const { server, [TABLE]: table } = sourcePartition
      if (server !== this.server || typeof table !== 'string') continue
      this.marks.set(table, { id: String(sourceOffset['id']), reasons: String(sourceOffset['reasons']).split(',') })
    }
    this.isLoaded = true
  }

  /** The tables that are marked for a reason, the most recent last. */
  tables(reason: string): readonly string[] {
    return [...this.marks].filter(([, { reasons }]) => reasons.includes(reason)).map(([table]) => table)
  }

  add(table: string, reason: string): void {
    const reasons = new Set(this.marks.get(table)?.reasons).add(reason)
    this.marks.delete(table)
    this.marks.set(table, { id: randomUUID(), reasons: [...reasons] })
    this.noteChange(table)
  }

  onTruncated(table: string): void {
    if (this.marks.delete(table)) this.noteChange(table)
  }

  /** Returns the signal that clears a table's current mark, or null if it has none. */
  repairSignal(table: string): Signal | null {
    const id = this.marks.get(table)?.id
    return id === undefined ? null : { id: randomUUID(), type: TABLE_REPAIRED, data: JSON.stringify({ table, id }) }
  }

  onRepaired({ data }: Signal): void {
    const { table, id } = JSON.parse(data ?? '') as { readonly table: string; readonly id: string }
    if (this.marks.get(table)?.id === id) this.onTruncated(table)
  }

  /**
   * Puts the changed marks before the items, so that they are committed with the events that caused them. Without
   * items the marks wait, because they would begin a Kafka transaction that nothing ends.
   */
  saveWith<Item>(items: readonly Item[]): readonly (Item | SourcePosition | SourceRemoval)[] {
    if (this.unsaved.size === 0 || items.length === 0) return items
    const changes = Array.from(this.unsaved, (table): SourcePosition | SourceRemoval => {
      const [mark, sourcePartition] = [this.marks.get(table), { server: this.server, [TABLE]: table }]
      if (mark === undefined) return { sourcePartition, sourceOffset: null }
      return { sourcePartition, sourceOffset: { id: mark.id, reasons: mark.reasons.join() } }
    })
    this.unsaved.clear()
    return [...changes, ...items]
  }

  private noteChange(table: string): void {
    this.unsaved.add(table)
    this.version++
  }
}
