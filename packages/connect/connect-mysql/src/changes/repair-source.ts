import { type Chunk, type ChunkRequest, type Reason, type RepairSource, TableLocked } from '@millrace/cdc'
import { isReached } from '../binlog/position.ts'
import { loggedEnd } from '../server/server-state.ts'
import { preparedTransactions, seesAllLogged } from '../server/visibility.ts'
import { type ChunkDeps, MySqlChunks } from '../snapshot/chunk-source.ts'
import type { BinlogCoordinates } from '../tables/schema-history.ts'

interface RepairDeps extends ChunkDeps {
  readonly tableNames: () => Promise<readonly string[]>
  /** The position that streaming has reached. */
  readonly position: () => BinlogCoordinates
}

/** The database access of repairs. It needs no privilege to write. */
export class MySqlRepairSource extends MySqlChunks<RepairDeps> implements RepairSource {
  /** The XA transactions that have been prepared since a repair first waited for them. */
  private prepared: ReadonlySet<string> | null = null

  tables(): Promise<readonly string[]> {
    return this.deps.tableNames()
  }

  override async readChunk(request: ChunkRequest): Promise<Chunk | null> {
    if (await seesAllLogged(this.deps.database, this.deps.context)) return super.readChunk(request)
    throw new TableLocked('a transaction in the binlog is not committed yet')
  }

  async markLog(): Promise<() => boolean> {
    const end = await loggedEnd(this.deps.database)
    return () => isReached(end, this.deps.position())
  }

  async check(reasons: readonly Reason[]): Promise<void> {
    if (!reasons.includes('prepared') && !reasons.includes('uncommitted')) return
    // The commit of a missed transaction marks its tables again. Rows that were written early must outlast a repair.
    const now = new Set(await preparedTransactions(this.deps.database, { isRequired: reasons.includes('uncommitted') }))
    const open = this.prepared?.intersection(now) ?? now
    this.prepared = open.size === 0 ? null : open
    if (open.size > 0) throw new Error('end the transactions that XA RECOVER lists')
  }
}
