import {
  type Chunk,
  type ChunkRequest,
  type DescribedTable,
  type Reason,
  type RepairSource,
  TableLocked,
} from '@millrace/cdc'
import { isReached } from '../binlog/position.ts'
import { loggedEnd } from '../server/server-state.ts'
import { preparedTransactions, seesAllLogged } from '../server/visibility.ts'
import { MySqlChunks } from '../snapshot/chunk-source.ts'
import type { RowsDeps } from '../snapshot/table-rows.ts'
import { takesRows } from '../tables/included-tables.ts'
import type { BinlogCoordinates } from '../tables/schema-history.ts'

interface RepairDeps extends RowsDeps {
  readonly tableNames: () => Promise<readonly string[]>
  /** The position that streaming has reached. */
  readonly position: () => BinlogCoordinates
}

/** The database access of repairs. It needs no privilege to write. */
export class MySqlRepairSource implements RepairSource {
  readonly wantsRows: boolean
  private readonly deps: RepairDeps
  private readonly chunks: MySqlChunks
  /** The XA transactions that have been prepared since a repair first waited for them. */
  private prepared: ReadonlySet<string> | null = null

  constructor(deps: RepairDeps) {
    const { context, events, catalog: database } = deps
    this.deps = deps
    this.chunks = new MySqlChunks({ context, events, database })
    this.wantsRows = takesRows(context.config)
  }

  tables(): Promise<readonly string[]> {
    return this.deps.tableNames()
  }

  describe(name: string): Promise<DescribedTable> {
    return this.chunks.describe(name)
  }

  async readChunk(request: ChunkRequest): Promise<Chunk | null> {
    if (await seesAllLogged(this.deps.catalog, this.deps.context)) return this.chunks.readChunk(request)
    throw new TableLocked('a transaction in the binlog is not committed yet')
  }

  async markLog(): Promise<() => boolean> {
    const end = await loggedEnd(this.deps.catalog)
    return () => isReached(end, this.deps.position())
  }

  async check(reasons: readonly Reason[]): Promise<void> {
    if (!reasons.includes('prepared') && !reasons.includes('uncommitted')) return
    // The commit of a missed transaction marks its tables again. Rows that were written early must outlast a repair.
    const now = new Set(await preparedTransactions(this.deps.catalog, { isRequired: reasons.includes('uncommitted') }))
    const open = this.prepared?.intersection(now) ?? now
    this.prepared = open.size === 0 ? null : open
    if (open.size > 0) throw new Error('end the transactions that XA RECOVER lists')
  }
}
