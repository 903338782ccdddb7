import type { ReadAgain } from '../binlog/committed.ts'
import type { EventData } from '../binlog/events.ts'
import { isReached } from '../binlog/position.ts'
import { effectsOf, isSamePath } from '../statements/effects.ts'
import { type Dialect, type Path, statementIn } from '../statements/statement.ts'
import type { Place } from '../tables/schema-history.ts'

/** What a range of the binlog contains about a table. */
export interface Outlook {
  /** A statement changes the table, or gives its name to another one. */
  readonly isChanged: boolean
  /** It has row events without column names. */
  readonly hasNamelessRows: boolean
}

interface Range {
  readonly from: Place
  readonly to: Place
}

export interface LookAheadParts extends Dialect {
  readonly readAgain: ReadAgain
}

export async function lookAhead(path: Path, range: Range, parts: LookAheadParts): Promise<Outlook> {
  const outlook = { isChanged: false, hasNamelessRows: false }
  for await (const { data } of eventsIn(range, parts)) {
    outlook.isChanged ||= changes(data, path, parts)
    outlook.hasNamelessRows ||= isNameless(data, path)
  }
  return outlook
}

/** The names that receive another table's rows in a range of the binlog, each with the position after its statement. */
export async function* swapsIn(range: Range, parts: LookAheadParts): AsyncGenerator<readonly [Path, Place]> {
  for await (const { data, end } of eventsIn(range, parts)) {
    const statement = data.kind === 'query' ? statementIn(data, parts) : null
    for (const { kind, path } of statement === null ? [] : effectsOf(statement, () => []))
      if (kind === 'moved' || kind === 'refilled') yield [path, end]
  }
}

/** Reads the binlog between two positions of this server on a separate connection. */
async function* eventsIn(
  { from, to }: Range,
  { readAgain }: LookAheadParts,
): AsyncGenerator<{ readonly data: EventData; readonly end: Place }> {
  let end: Place = { file: from.file, pos: from.pos, gtids: null }
  if (isReached(to, end)) return
  for await (const events of readAgain(from.file, from.pos)) {
    for (const { header, data } of events) {
      if (data.kind === 'rotate') end = { ...end, file: data.file, pos: data.position }
      else if (header.end > 0) end = { ...end, pos: header.end }
      if (!isReached(end, to)) return
      yield { data, end }
    }
    if (isReached(to, end)) return
  }
}

function changes(data: EventData, path: Path, dialect: Dialect): boolean {
  const statement = data.kind === 'query' ? statementIn(data, dialect) : null
  return statement !== null && effectsOf(statement, () => [path]).some((one) => isSamePath(one.path, path))
}

function isNameless(data: EventData, path: Path): boolean {
  if (data.kind !== 'table') return false
  const { database, name, key } = data.read()
  return key === null && isSamePath([database, name], path)
}
