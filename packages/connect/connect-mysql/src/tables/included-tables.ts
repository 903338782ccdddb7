import { capturedNames, createFilter, snapshotFilter, type SourceItem } from '@millrace/cdc'
import type { SourceMap, SourcePosition } from '@millrace/connect'
import type { MySqlConfig } from '../config.ts'
import type { RowsDeps } from '../snapshot/table-rows.ts'
import { hasRows, readTables } from './catalog.ts'
import type { BinlogCoordinates } from './schema-history.ts'
import { LISTS, tableFilter } from './table-filter.ts'

/** The field of the source partition that stores the include and exclude lists. */
const FIELD = 'include_lists'

export function storesLists(sourcePartition: SourceMap): boolean {
  return FIELD in sourcePartition
}

/**
 * Compares the include and exclude lists with those of the last run, and marks the tables whose topics lack rows or
 * columns as a result. Returns the offset that stores the new lists, or nothing if they are the same.
 */
export async function markNewlyIncluded(
  deps: RowsDeps,
  offsets: readonly SourcePosition[],
  position: BinlogCoordinates | null,
): Promise<readonly SourceItem[]> {
  const { config } = deps.context
  const server = config['topic.prefix']
  const lists = JSON.stringify(config, Object.values(LISTS).flat())
  const stored = offsets.find(({ sourcePartition: own }) => own['server'] === server && storesLists(own))
  const former = stored?.sourceOffset['lists']
  if (former === lists) return []
  if (typeof former === 'string' && position !== null)
    await markTables(deps, { ...config, ...(JSON.parse(former) as Partial<MySqlConfig>) }, position)
  return [{ sourcePartition: { server, [FIELD]: true }, sourceOffset: { lists }, endsTransaction: true }]
}

async function markTables(
  { context, events, catalog, states }: RowsDeps,
  former: MySqlConfig,
  position: BinlogCoordinates,
): Promise<void> {
  const { config } = context
  const [isIncluded, wasIncluded] = [tableFilter(config, events), tableFilter(former, capturedNames(former))]
  const [hasColumn, hadColumn] = [columnFilter(config), columnFilter(former)]
  const wantsRows = takesRows(config) ? snapshotFilter(config, events) : (): boolean => false
  const known = new Set(states.tables)
  for (const { path, shape } of await readTables(catalog)) {
    const table = path.join('.')
    const isNew = !wasIncluded(path)
    // An excluded table needs a recorded state, which shows later that its topic has older rows.
    if (!isIncluded(path) && !isNew) {
      states.beginRead(table)
      states.finishRead(table, position)
    }
    if (!isIncluded(path) || events.signals.has(path)) continue
    const hasNewColumn = shape.columns.some(
      ({ name }) => hasColumn(`${table}.${name}`) && !hadColumn(`${table}.${name}`),
    )
    if (isNew && known.has(table)) states.mark(table, 'missed', 'the table was excluded for a while')
    else if ((isNew || hasNewColumn) && wantsRows({ path }) && (await hasRows(catalog, path)))
      states.mark(table, 'unread', 'the table or one of its columns is newly included')
  }
}

function columnFilter(config: MySqlConfig): (name: string) => boolean {
  return createFilter(config['column.include.list'], config['column.exclude.list'])
}

/** Whether `snapshot.mode` asks for the rows that a table had before it was captured. */
export function takesRows({ 'snapshot.mode': mode }: MySqlConfig): boolean {
  return !['no_data', 'schema_only', 'recovery', 'schema_only_recovery', 'never'].includes(mode)
}
