/** The lowest `bigint`. */
const NO_ID = -(2n ** 63n)
const WRITERS_CHECK_MS = 500
/** The relay waits this many times the duration of a full read before the next one. */
const FULL_READ_PAUSE = 20

/** Stands for a writer that cannot be recognized again, such as a prepared transaction. */
export const UNKNOWN_WRITER = 'unknown'

interface StoredRow {
  readonly id: string
  /** Changes when the table is truncated, restored or served by another server, which may then use IDs again. */
  readonly incarnation: string
}

/**
 * The `id` below which no row can appear any more. While any long transaction keeps PostgreSQL from removing deleted
 * rows, a read without this floor visits them all.
 *
 * A transaction locks the table before it draws an ID. So once the writers that were running after a row was read have
 * ended, every lower ID is visible or never will be. Occasional full reads find rows that were inserted with old IDs.
 */
export class ReadFloor {
  private readonly now: () => number
  private readonly listWriters: () => Promise<readonly string[]>
  private incarnation = ''
  /** `floor` is the lowest remaining ID up to `settled`, which follows the `highest` one read as its writers end. */
  private ids = { floor: NO_ID, settled: NO_ID, highest: NO_ID }
  private awaited: { readonly id: bigint; readonly writers: readonly string[] } | null = null
  private checkAtMs = 0
  private fullReadAtMs = 0

  constructor(now: () => number, listWriters: ReadFloor['listWriters']) {
    this.now = now
    this.listWriters = listWriters
  }

  /** `select` returns the oldest rows. It ignores `from.id` unless the table has `from.incarnation`. */
  async read<R extends StoredRow>(select: (from: StoredRow) => Promise<readonly R[]>): Promise<readonly R[]> {
    if (this.ids.settled < this.ids.highest && this.now() >= this.checkAtMs) await this.settle()
    const startMs = this.now()
    const isFull = startMs >= this.fullReadAtMs
    const rows = await select({ id: String(isFull ? NO_ID : this.ids.floor), incarnation: this.incarnation })
    if (isFull) this.fullReadAtMs = this.now() + FULL_READ_PAUSE * (this.now() - startMs)
    if (rows[0] !== undefined) this.advance(rows[0], BigInt((rows.at(-1) as R).id))
    return rows
  }

  private advance({ id, incarnation }: StoredRow, highest: bigint): void {
    const first = BigInt(id)
    if (incarnation !== this.incarnation || first < this.ids.floor) {
      this.incarnation = incarnation
      this.ids.settled = NO_ID
      this.awaited = null
    }
    const { settled } = this.ids
    this.ids = { floor: first < settled ? first : settled, settled, highest }
  }

  private async settle(): Promise<void> {
    this.checkAtMs = this.now() + WRITERS_CHECK_MS
    // Without access to the list, the floor stays where it is. Any other failure is reported by the read that follows.
    const running = await this.listWriters().catch(() => null)
    if (running === null) return
    const { id, writers } = (this.awaited ??= { id: this.ids.highest, writers: running })
    if (running.some((writer) => writer === UNKNOWN_WRITER || writers.includes(writer))) return
    this.ids.settled = id
    this.awaited = null
  }
}
