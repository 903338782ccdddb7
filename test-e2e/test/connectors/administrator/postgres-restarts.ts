// Steps that restart the PostgreSQL connector just after it has published a table. None of them justifies a reread.
import { setTimeout as sleep } from 'node:timers/promises'
import { type Session, type Step, topicNames } from './dialect.ts'
import type { Table } from './model.ts'
import { upgrade } from './postgres-outages.ts'
import { PUBLICATION, publicationMode } from './postgres-steps.ts'
import { drawTable, fill, stepsOf } from './steps.ts'

/** How long the connector gets to store its offset if no change may follow. */
const IDLE_MS = 2_500

function canCreate(_: Table, session: Session): boolean {
  const { nextName, excluded } = session.model
  return publicationMode(session) === undefined && nextName !== undefined && !excluded.has(nextName)
}

/** Creates a table that has rows from the start, and waits for them without writing anything else. */
async function createAndCopy(session: Session): Promise<readonly string[]> {
  await session.check()
  const table = drawTable(session) as Table
  await session.run([...session.database.create(table), fill(session, table)].join('; '))
  const names = session.database.namesOf(table)
  await session.oracle.untilCopied(names)
  return names
}

export const RESTARTS: readonly Step[] = stepsOf(
  [
    {
      name: 'restart as soon as a new table is read',
      fits: canCreate,
      async run(_, session) {
        const names = await createAndCopy(session)
        // The first marker moves the offset past the rows. The task polls ahead, so it needs two more to see the commit.
        for (let left = 3; left > 0; left--) await session.oracle.catchUp()
        session.settle(names)
        await session.stop()
        await session.check()
      },
    },
    {
      name: 'upgrade after a new table is read, and before any later change',
      fits: canCreate,
      async run(_, session) {
        await createAndCopy(session)
        await sleep(IDLE_MS)
        await session.stop()
        upgrade(session)
        await session.check()
      },
    },
    {
      name: 'include an empty table without a snapshot, and crash',
      fits: (table, session) => session.readsNoRows && canCreate(table, session),
      async run(_, session) {
        const { model, database } = session
        await session.stop()
        const table = drawTable(session) as Table
        model.excluded.add(table.name)
        await session.run(...database.create(table))
        await session.check()
        await session.stop()
        model.excluded.delete(table.name)
        session.note(`  -- ${table.name} is now included`)
        await session.startAndCrash()
        session.settle(database.namesOf(table))
        // The user has not asked for rows that are written before the table is published.
        const rows = await database.query(
          `SELECT tablename FROM pg_publication_tables WHERE pubname = '${PUBLICATION}'`,
        )
        const published = rows.map(({ tablename }) => tablename)
        if (!topicNames(session).every((name) => published.includes(name))) await session.check()
        await session.run(fill(session, table))
        await session.check()
      },
    },
  ],
  [],
)
