import type { ReadAgain } from '../binlog/committed.ts'
import type { EventData } from '../binlog/events.ts'
import { isReached } from '../binlog/position.ts'
import { effectsOf, isSamePath } from '../statements/effects.ts'
import { type Dialect, type Path, statementIn } from '../statements/statement.ts'
import type { Place } from '../tables/history.ts'

/** What a part of the binlog has about a table. */
export interface Outlook {
  /** A statement changes the table, or gives its name to another one. */
  readonly isChanged: boolean
  /** There are rows of it without the names of their columns. */
  readonly hasNamelessRows: boolean
}

/** Reads the binlog between two positions of this server on a connection of its own. */
export async function lookAhead(
  path: Path,
  { from, to }: { readonly from: Place; readonly to: Place },
  { readAgain, ...dialect }: Dialect & { readonly readAgain: ReadAgain },
): Promise<Outlook> {
  const outlook = { isChanged: false, hasNamelessRows: false }
  const here = { file: from.file, pos: from.pos, gtids: null }
  if (isReached(to, here)) return outlook
  for await (const events of readAgain(from.file, from.pos)) {
    for (const { header, data } of events) {
      if (data.kind === 'rotate') [here.file, here.pos] = [data.file, data.position]
      else if (header.end > 0) here.pos = header.end
      if (!isReached(here, to)) return outlook
      outlook.isChanged ||= changes(data, path, dialect)
      outlook.hasNamelessRows ||= isNameless(data, path)
    }
    if (isReached(to, here)) break
  }
  return outlook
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
