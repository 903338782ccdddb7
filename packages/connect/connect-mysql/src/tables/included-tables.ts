import { capturedNames, createFilter, snapshotFilter, type SourceItem, wantsRows } from '@millrace/cdc'
import type { SourcePosition, SourceRemoval } from '@millrace/connect'
import type { MySqlConfig } from '../config.ts'
import { globalVariable } from '../server/server-state.ts'
import type { RowsDeps } from '../snapshot/table-rows.ts'
import type { Path } from '../statements/alter-table.ts'
import { type CurrentTable, hasRows, readTables } from './catalog.ts'
import { type BinlogCoordinates, parsePath } from './schema-history.ts'
import { LISTS, tableFilter } from './table-filter.ts'
import type { TableVersions } from './versions.ts'

interface IncludedDeps extends RowsDeps {
  readonly versions: TableVersions
}

/** The field of the source partition that stores the lists and the server of the last start. */
const FIELD = 'include_lists'

/**
 * Compares the include and exclude lists and the server with those of the last start, and marks the tables whose topics
 * may be wrong as a result. Returns the offsets that store the change, or nothing if they are the same.
 */
export async function markAtStart(
  deps: IncludedDeps,
  offsets: readonly SourcePosition[],
  position: BinlogCoordinates | null,
): Promise<readonly (SourceItem | SourceRemoval)[]> {
  const { config } = deps.context
  const server = config['topic.prefix']
  const lists = JSON.stringify(config, Object.values(LISTS).flat())
  const stored = offsets.find(({ sourcePartition: own }) => own['server'] === server && FIELD in own)
  const serverId = await globalVariable(deps.catalog, 'server_id')
  const { lists: former, source_server: formerId } = stored?.sourceOffset ?? {}
  if (former === lists && formerId === serverId) return []
  const sourceOffset = { lists, source_server: serverId }
  const offset = { sourcePartition: { server, [FIELD]: true }, sourceOffset, endsTransaction: true }
  if (position !== null && (formerId ?? serverId) !== serverId) await markAfterFailover(deps)
  if (typeof former !== 'string' || former === lists) return [offset]
  const formerConfig = { ...config, ...(JSON.parse(former) as Partial<MySqlConfig>) }
  await recordExclusions(deps, formerConfig)
  // Without a position, the next snapshot treats all included tables as having missed changes.
  if (position === null) return [offset]
  await markTables(deps, formerConfig, position)
  return [...deps.versions.changes(), offset]
}

/** The topics can have changes from after the committed position, which a lagging replica has never received. */
async function markAfterFailover({ context: { config }, events, catalog, states }: IncludedDeps): Promise<void> {
  const isIncluded = tableFilter(config, events)
  for (const { path } of config['snapshot.mode'] === 'initial_only' ? [] : await readTables(catalog))
    if (isIncluded(path) && !events.signals.has(path))
      states.mark(path.join('.'), 'missed', 'the task has started on another server')
}

/** Gives each newly excluded name a recorded state, which shows later that its topic has older rows. */
async function recordExclusions(deps: IncludedDeps, former: MySqlConfig): Promise<void> {
  const { context, events, catalog, states } = deps
  const [isIncluded, wasIncluded] = [tableFilter(context.config, events), tableFilter(former, capturedNames(former))]
  const tables = await readTables(catalog)
  for (const path of [...vanishedTables(deps, tables), ...tables.map((table) => table.path)]) {
    if (isIncluded(path) || !wasIncluded(path)) continue
    states.beginRead(path.join('.'))
    states.finishRead(path.join('.'))
  }
}

/** Returns the names that the offsets remember, and that none of the tables has. Their topics may have old rows. */
export function vanishedTables({ states, versions }: IncludedDeps, tables: readonly CurrentTable[]): readonly Path[] {
  const names = new Set([...states.tables, ...versions.paths.map((path) => path.join('.'))])
  for (const { path } of tables) names.delete(path.join('.'))
  return Array.from(names, parsePath)
}

/** Does for a table that vanished unnoticed what its `DROP TABLE` would have done. */
export function recordDrop({ states, versions }: IncludedDeps, path: Path, position: BinlogCoordinates): void {
  versions.addGone(path, position)
  states.onTruncated(path.join('.'))
  states.forgetRead(path.join('.'))
}

async function markTables(deps: IncludedDeps, former: MySqlConfig, position: BinlogCoordinates): Promise<void> {
  const { context, events, catalog, states, versions } = deps
  const { config } = context
  const [isIncluded, wasIncluded] = [tableFilter(config, events), tableFilter(former, capturedNames(former))]
  const [hasColumn, hadColumn] = [columnFilter(config), columnFilter(former)]
  const isRead = wantsRows(config) ? snapshotFilter(config, events) : (): boolean => false
  const known = new Set(states.tables)
  const followed = new Set(versions.paths.map((path) => path.join('.')))
  const tables = await readTables(catalog)
  // If the history still has a table, streaming will reach the statement that removed it.
  for (const path of vanishedTables(deps, tables))
    if (isIncluded(path) && !wasIncluded(path) && !followed.has(path.join('.'))) recordDrop(deps, path, position)
  for (const { path, shape } of tables) {
    const table = path.join('.')
    const isNew = !wasIncluded(path)
    if (!isIncluded(path) || events.signals.has(path)) continue
    const hasNewColumn = shape.columns.some(
      ({ name }) => hasColumn(`${table}.${name}`) && !hadColumn(`${table}.${name}`),
    )
    if (isNew && known.has(table)) states.mark(table, 'missed', 'the table was excluded for a while')
    else if ((isNew || hasNewColumn) && isRead({ path }) && (await hasRows(catalog, path)))
      states.mark(table, 'unread', 'the table or one of its columns is newly included')
  }
}

function columnFilter(config: MySqlConfig): (name: string) => boolean {
  return createFilter(config['column.include.list'], config['column.exclude.list'])
}
