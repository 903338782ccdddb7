import type { SourcePosition, SourceRemoval } from '@millrace/connect'

/** Facts about tables that outlast a restart. Each table has its own source partition, `{ server, FIELD: TABLE }`. */
export class TableRecords<Fact> {
  private readonly server: string
  private readonly field: string
  private readonly facts = new Map<string, Fact>()
  private readonly unsaved = new Set<string>()

  constructor(server: string, field: string) {
    this.server = server
    this.field = field
  }

  get all(): ReadonlyMap<string, Fact> {
    return this.facts
  }

  /** Takes over the committed facts about the tables that have none yet. */
  restore(offsets: readonly SourcePosition[]): void {
    for (const { sourcePartition, sourceOffset } of offsets) {
      const table = sourcePartition[this.field]
      if (sourcePartition['server'] === this.server && typeof table === 'string' && !this.facts.has(table))
        this.facts.set(table, JSON.parse(String(sourceOffset['json'])) as Fact)
    }
  }

  set(table: string, fact: Fact): void {
    if (JSON.stringify(this.facts.get(table)) === JSON.stringify(fact)) return
    this.facts.set(table, fact)
    this.unsaved.add(table)
  }

  clear(): void {
    for (const table of this.facts.keys()) this.unsaved.add(table)
    this.facts.clear()
  }

  /** Returns the offsets that have changed since the last call. */
  takeChanges(): readonly (SourcePosition | SourceRemoval)[] {
    const tables = [...this.unsaved]
    this.unsaved.clear()
    return tables.map((table) => ({
      sourcePartition: { server: this.server, [this.field]: table },
      sourceOffset: this.facts.has(table) ? { json: JSON.stringify(this.facts.get(table)) } : null,
    }))
  }
}
