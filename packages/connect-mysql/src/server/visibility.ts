// A server writes a transaction into the binlog before other sessions can see it. In between it may sync a disk, or wait for a semi-synchronous replica.
import { type Logger, pause } from '@millrace/connect'
import { type BinlogPosition, startOf } from '../binlog/position.ts'
import type { Database } from './connection.ts'
import { currentPosition, gtidsAt, usesGtids } from './server-state.ts'

interface Waiting {
  readonly log: Logger
  readonly signal: AbortSignal
}

/** Longer than a server waits for a semi-synchronous replica by default. */
const MOST_WAIT_MS = 30_000
const POLL_MS = 5

/** Begins a transaction, and returns a position of the binlog up to which it sees all changes. `hasLock`: the tables that it reads are locked. */
export async function beginView(
  database: Database,
  { hasLock, ...waiting }: Waiting & { readonly hasLock: boolean },
): Promise<BinlogPosition> {
  const begin = async (): Promise<void> => {
    await database.run('SET TRANSACTION ISOLATION LEVEL REPEATABLE READ')
    await database.run('START TRANSACTION WITH CONSISTENT SNAPSHOT')
  }
  // The locks of MariaDB do not wait for commits, but it tells the position of a transaction.
  if (database.isMariaDb) {
    await begin()
    const [file, position] = [await status(database, 'file'), Number(await status(database, 'position'))]
    return startOf(file, position, await gtidsAt(database, { file, position, executed: '' }))
  }
  const position = await currentPosition(database)
  // The GTIDs of a position are those of visible transactions, and the locks of MySQL wait for commits.
  if (position.gtids === null && !hasLock) await awaitCommits(database, waiting)
  await begin()
  return position
}

async function status(database: Database, name: 'file' | 'position'): Promise<string> {
  return (await database.one<{ readonly Value: string }>(`SHOW STATUS LIKE 'binlog_snapshot_${name}'`)).Value
}

/** Called after a commit of this session: waits until all that stands before it in the binlog is visible. Only MySQL can be set to commit in another order. */
export async function awaitEarlierCommits(database: Database, waiting: Waiting): Promise<void> {
  if (database.isMariaDb) return
  const { ordered } = await database.one<{ ordered: number }>('SELECT @@GLOBAL.binlog_order_commits AS ordered')
  if (Number(ordered) === 0) await awaitCommits(database, waiting)
}

/** Waits until the transactions are visible that MySQL has in its binlog now. */
async function awaitCommits(database: Database, { log, signal }: Waiting): Promise<void> {
  const isDone = await commitsInProgress(database)
  const endMs = performance.now() + MOST_WAIT_MS
  while (!(await isDone())) {
    if (performance.now() > endMs)
      return log.warn(
        { afterMs: MOST_WAIT_MS },
        'commits are still in progress, and the rows that are read now may lack them: set gtid_mode=ON and binlog_order_commits=ON',
      )
    await pause(POLL_MS, { signal })
    signal.throwIfAborted()
  }
}

/** Returns how to tell that the commits which are in progress now have ended. Those without a GTID can only be counted. */
async function commitsInProgress(database: Database): Promise<() => Promise<boolean>> {
  if (!(await usesGtids(database))) {
    const count = "SHOW GLOBAL STATUS LIKE 'Ongoing_anonymous_transaction_count'"
    return async () => Number((await database.one<{ Value: string }>(count)).Value) === 0
  }
  const owned = async (): Promise<readonly string[]> => {
    const { gtids } = await database.one<{ gtids: string }>('SELECT @@GLOBAL.gtid_owned AS gtids')
    // Each transaction is `NUMBER#THREAD`.
    return gtids.match(/\d+#\d+/g) ?? []
  }
  const first = new Set(await owned())
  return async () => first.size === 0 || !(await owned()).some((one) => first.has(one))
}
