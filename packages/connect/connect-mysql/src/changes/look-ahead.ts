import { isSameList } from '@millrace/base'
import type { RereadBinlog } from '../binlog/committed.ts'
import type { EventData } from '../binlog/events.ts'
import { isReached } from '../binlog/position.ts'
import { computeEffects } from '../statements/effects.ts'
import { type Dialect, parseQueryEvent } from '../statements/statement.ts'
import type { Path } from '../statements/alter-table.ts'
import type { BinlogCoordinates } from '../tables/schema-history.ts'

/** What a range of the binlog contains about a table. */
export interface LookAheadResult {
  /** Whether a statement alters the table or replaces it with another table. */
  readonly isChanged: boolean
  /** Whether the table has row events without column names. */
  readonly hasNamelessRows: boolean
}

interface Range {
  readonly from: BinlogCoordinates
  readonly to: BinlogCoordinates
}

export interface LookAheadDeps extends Dialect {
  readonly rereadBinlog: RereadBinlog
}

export async function lookAhead(path: Path, range: Range, deps: LookAheadDeps): Promise<LookAheadResult> {
  const preview = { isChanged: false, hasNamelessRows: false }
  for await (const { data } of readEvents(range, deps)) {
    preview.isChanged ||= changesTable(data, path, deps)
    preview.hasNamelessRows ||= isUnnamed(data, path)
  }
  return preview
}

/**
 * Finds the statements in a binlog range that replace a table, or add rows to it without logging them. Yields the table
 * and the position after the statement.
 */
export async function* findSwaps(
  range: Range,
  deps: LookAheadDeps,
): AsyncGenerator<readonly [Path, BinlogCoordinates]> {
  for await (const { data, end } of readEvents(range, deps)) {
    const statement = data.kind === 'query' ? parseQueryEvent(data, deps) : null
    for (const { kind, path } of statement === null ? [] : computeEffects(statement, () => []))
      if (kind === 'moved' || kind === 'refilled') yield [path, end]
  }
}

/** Reads the binlog between two positions of this server on a separate connection. */
async function* readEvents(
  { from, to }: Range,
  { rereadBinlog }: LookAheadDeps,
): AsyncGenerator<{ readonly data: EventData; readonly end: BinlogCoordinates }> {
  let end: BinlogCoordinates = { file: from.file, pos: from.pos, gtids: null }
  if (isReached(to, end)) return
  for await (const events of rereadBinlog(from.file, from.pos)) {
    for (const { header, data } of events) {
      if (data.kind === 'rotate') end = { ...end, file: data.file, pos: data.position }
      else if (header.end > 0) end = { ...end, pos: header.end }
      if (!isReached(end, to)) return
      yield { data, end }
    }
    if (isReached(to, end)) return
  }
}

function changesTable(data: EventData, path: Path, dialect: Dialect): boolean {
  const statement = data.kind === 'query' ? parseQueryEvent(data, dialect) : null
  return statement !== null && computeEffects(statement, () => [path]).some((effect) => isSameList(effect.path, path))
}

function isUnnamed(data: EventData, path: Path): boolean {
  if (data.kind !== 'table') return false
  const { database, name, key } = data.read()
  return key === null && isSameList([database, name], path)
}
