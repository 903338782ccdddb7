import { type RepairSource, Repairs } from '@millrace/cdc'
import type { Position } from '../replication/position.ts'
import { untilVisible } from '../server/visibility.ts'
import type { PostgresChunks } from '../snapshot/chunk-source.ts'
import type { TaskDeps } from '../snapshot/pending-snapshot.ts'
import { markLog } from '../snapshot/table-snapshot.ts'
import { readableTable } from '../tables/catalog.ts'
import { loggedNames } from '../tables/column-names.ts'
import { isRepublished, originOf } from '../tables/current-tables.ts'
import { publishedTables } from '../tables/published-tables.ts'
import { tableFilter } from '../tables/table-filter.ts'
import { ChangeReader } from './change-reader.ts'
import { ToastValues } from './toast-values.ts'

interface ReaderOptions {
  readonly position: Position
  readonly chunks: PostgresChunks
  /** Whether a newly included table gets its rows. */
  readonly readsIncluded: boolean
}

/** Creates the reader of a replication connection, and the repairs that run between its transactions. */
export function openReader(
  { context, events, partition, publications, sql, states }: TaskDeps,
  { position, chunks, readsIncluded }: ReaderOptions,
): { readonly log: ChangeReader; readonly repairs: Repairs } {
  const { config } = context
  const includes = tableFilter(config, events)
  const tables = async (): Promise<readonly string[]> =>
    (await publishedTables(sql, publications))
      .filter(({ path }) => includes(path) && !events.signals.has(path))
      .map(({ path }) => path.join('.'))
  const source: RepairSource = {
    tables,
    describe: (name) => chunks.describe(name),
    readChunk: (request) => chunks.readChunk(request),
    async markLog() {
      const lsn = await markLog(sql)
      return () => log.position.committed >= lsn
    },
  }
  const repairs = new Repairs({ context, states, source })
  const log: ChangeReader = new ChangeReader({
    config,
    events,
    states,
    partition,
    position,
    includes,
    tables,
    readsIncluded,
    log: context.log,
    repair: repairs.snapshot,
    toast: 'unavailable.value.placeholder' in context.properties ? null : new ToastValues(sql, context.log, states),
    async describe(table, transaction, earlier) {
      if (transaction !== null) await untilVisible(sql, transaction, table.id)
      return readableTable(sql, { config, events }, table, earlier)
    },
    loggedNames: (table, transaction) => loggedNames(sql, table, transaction),
    originOf: (id) => originOf(sql, id, { horizon: log.position.horizon ?? null, publications }),
    isRepublished: (id, transaction) => isRepublished(sql, id, { transaction, publications }),
  })
  return { log, repairs }
}
