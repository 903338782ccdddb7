import type { SourceMap, SourcePosition, SourceRemoval } from '@millrace/connect'

/** How a fact is stored in an offset. */
interface Format<Fact> {
  readonly encode: (fact: Fact) => SourceMap
  readonly decode: (offset: SourceMap) => Fact
}

/** Facts about tables that outlast a restart. Each table has its own source partition, `{ server, FIELD: TABLE }`. */
export class TableRecords<Fact> {
  /** Increases whenever a fact changes. */
  version = 0
  private readonly server: string
  private readonly field: string
  private readonly format: Format<Fact>
  private readonly facts = new Map<string, Fact>()
  private readonly unsaved = new Set<string>()
  private isRestored = false

  constructor(server: string, field: string, format?: Format<Fact>) {
    this.server = server
    this.field = field
    this.format = format ?? {
      encode: (fact) => ({ json: JSON.stringify(fact) }),
      decode: ({ json }) => JSON.parse(String(json)) as Fact,
    }
  }

  /** The facts, the longest unchanged one first. */
  get all(): ReadonlyMap<string, Fact> {
    return this.facts
  }

  /** Takes over the committed facts. Only the first call has an effect, because they are outdated after it. */
  restore(offsets: readonly SourcePosition[]): void {
    if (this.isRestored) return
    this.isRestored = true
    this.version++
    for (const { sourcePartition, sourceOffset } of offsets) {
      const table = sourcePartition[this.field]
      if (sourcePartition['server'] === this.server && typeof table === 'string')
        this.facts.set(table, this.format.decode(sourceOffset))
    }
  }

  /** Records a fact, or removes it. */
  set(table: string, fact: Fact | undefined): void {
    if (JSON.stringify(this.facts.get(table)) === JSON.stringify(fact)) return
    this.facts.delete(table)
    if (fact !== undefined) this.facts.set(table, fact)
    this.unsaved.add(table)
    this.version++
  }

  clear(): void {
    for (const table of this.facts.keys()) this.set(table, undefined)
  }

  /** Returns the offsets that have changed since the last call. */
  takeChanges(): readonly (SourcePosition | SourceRemoval)[] {
    const tables = [...this.unsaved]
    this.unsaved.clear()
    return tables.map((table) => ({
      sourcePartition: { server: this.server, [this.field]: table },
      sourceOffset: this.facts.has(table) ? this.format.encode(this.facts.get(table) as Fact) : null,
    }))
  }
}

/** Validates an offset that a user sets. Only the partition without further fields has a position in the log. */
export function checkPosition(position: SourcePosition, parse: (offset: SourceMap) => unknown): void {
  const { server, ...others } = position.sourcePartition
  if (typeof server !== 'string') throw new Error('A partition of this connector is { "server": TOPIC_PREFIX }.')
  if (Object.keys(others).length === 0) parse(position.sourceOffset)
}
