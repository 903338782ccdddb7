// The steps that are written alike for all databases.
import { setTimeout as sleep } from 'node:timers/promises'
import { definition, insert, isPlain, type Session, type Step, upsert } from './dialect.ts'
import type { Column, Table } from './model.ts'

/** Returns a statement that changes rows. */
function write(session: Session, table: Table): string {
  const { model } = session
  const column = model.pick(table.columns) as Column
  return model.pick([
    () => upsert(session, table),
    () => upsert(session, table),
    () => `UPDATE ${table.name} SET ${column.name} = ${model.newValue(column)} WHERE id % 2 = ${model.draw(0, 1)}`,
    () => `DELETE FROM ${table.name} WHERE id = ${model.drawId(table)}`,
  ])()
}

export const TRAFFIC: Step = {
  name: 'write rows',
  isHarmful: false,
  async run(table, session) {
    const { model } = session
    const statements = Array.from({ length: model.draw(1, 3) }, () => write(session, table))
    if (model.oneIn(2)) return session.run(...statements)
    const other = write(session, model.pick(model.tables) ?? table)
    await session.run('BEGIN', ...statements, other, model.oneIn(5) ? 'ROLLBACK' : 'COMMIT')
  },
}

/** Adds a table to the model. Returns undefined if the names are used up. */
export function drawTable({ model }: Session): Table | undefined {
  const name = model.newName()
  if (name === undefined) return undefined
  const partitions = model.oneIn(2) ? [0, 1, 2] : []
  const table = { name, columns: [model.newColumn('number'), model.newColumn('text')], partitions }
  model.tables.push(table)
  return table
}

/** Returns the statement that gives each partition of an empty table its first rows. */
export function fill({ model }: Session, table: Table): string {
  const partitions = isPlain(table) ? [0] : table.partitions
  const ids = partitions.flatMap((partition) => [1, 2, 3].map(() => model.drawId(table, partition)))
  return insert(model, table, [...new Set(ids)])
}

export function addWithDefault({ model }: Session, table: Table): string {
  const column = model.newColumn()
  table.columns.push(column)
  const constraint = model.pick(['NOT NULL DEFAULT', 'DEFAULT'])
  return `ALTER TABLE ${table.name} ADD COLUMN ${definition(column)} ${constraint} ${model.newValue(column)}`
}

/** Creates a table, and then extends and fills it. `extras` are further statements for the empty table. */
export async function createTable(session: Session, extras: (table: Table) => readonly string[]): Promise<void> {
  const { model, database } = session
  const table = drawTable(session)
  if (table === undefined) return
  const statements = [...database.create(table), ...database.publish(table.name), ...extras(table)]
  if (model.oneIn(3)) {
    statements.push(addWithDefault(session, table))
    if (!database.knowsEmptyTables) model.harm(table)
  }
  // The log lacks what happens to a table before it is published, so the connector cannot know that nothing did.
  if (database.needsRestartForNewTables || database.publish(table.name).length > 0) model.harm(table)
  await session.migrate(...statements, ...(model.oneIn(4) ? [] : [fill(session, table)]))
}

const HARMLESS: readonly Omit<Step, 'isHarmful'>[] = [
  {
    name: 'change a key',
    async run(table, session) {
      const [from, to] = [session.model.drawId(table), session.model.drawId(table)]
      await session.run(
        `DELETE FROM ${table.name} WHERE id = ${to}`,
        `UPDATE ${table.name} SET id = ${to} WHERE id = ${from}`,
      )
    },
  },
  {
    name: 'commit a long transaction',
    async run(table, session) {
      await session.run('BEGIN', write(session, table))
      await sleep(session.model.draw(200, 1_500))
      await session.run(write(session, table), 'COMMIT')
    },
  },
  {
    name: 'add a column, and maybe backfill it',
    async run(table, session) {
      const { model } = session
      const column = model.newColumn()
      table.columns.push(column)
      const backfill = [
        `ALTER TABLE ${table.name} ALTER COLUMN ${column.name} SET DEFAULT ${model.newValue(column)}`,
        `UPDATE ${table.name} SET ${column.name} = ${model.newValue(column)}`,
      ]
      const add = `ALTER TABLE ${table.name} ADD COLUMN ${definition(column)}`
      await session.migrate(add, ...backfill.slice(0, model.draw(0, 2)))
    },
  },
  {
    name: 'drop a column',
    fits: ({ columns }) => columns.length > 2,
    run: (table, session) => session.migrate(`ALTER TABLE ${table.name} DROP COLUMN ${table.columns.pop()?.name}`),
  },
  {
    name: 'add an index',
    async run(table, session) {
      const { model } = session
      const column = model.pick(table.columns.filter(({ kind }) => kind === 'number')) as Column
      column.isIndexed = true
      await session.migrate(`CREATE INDEX index_${model.next()} ON ${table.name} (${column.name})`)
    },
  },
]

const HARMFUL: readonly Omit<Step, 'isHarmful'>[] = [
  {
    name: 'rename a column',
    async run(table, { model, migrate }) {
      const column = model.pick(table.columns) as Column
      const former = column.name
      column.name = model.newColumn(column.kind).name
      model.harm(table)
      await migrate(`ALTER TABLE ${table.name} RENAME COLUMN ${former} TO ${column.name}`)
    },
  },
  {
    name: 'add a generated column',
    fits: isPlain,
    async run(table, { model, migrate }) {
      const column = `generated_${model.next()} integer GENERATED ALWAYS AS (id * 2) STORED`
      model.harm(table)
      await migrate(`ALTER TABLE ${table.name} ADD COLUMN ${column}`)
    },
  },
  {
    name: 'add a column with a default',
    async run(table, session) {
      session.model.harm(table)
      await session.migrate(addWithDefault(session, table))
    },
  },
  {
    name: 'drop a column and add it again, as Prisma does for a type that it cannot cast',
    async run(table, session) {
      const column = session.model.pick(table.columns) as Column
      session.model.harm(table)
      const [drop, add] = [`DROP COLUMN ${column.name}`, `ADD COLUMN ${definition(column)}`]
      // Within one statement, MySQL keeps the column's index, and rejects it if the new type is narrower.
      const changes = column.isIndexed ? [drop, add] : [`${drop}, ${add}`]
      await session.run(...changes.map((change) => `ALTER TABLE ${table.name} ${change}`))
    },
  },
  {
    name: 'add a column to the primary key',
    fits: isPlain,
    async run(table, { model, database, migrate }) {
      const column = `tenant_${model.next()}`
      table.hasWideKey = true
      model.harm(table)
      await migrate(
        `ALTER TABLE ${table.name} ADD COLUMN ${column} integer NOT NULL DEFAULT 1, ADD UNIQUE (id)`,
        `ALTER TABLE ${table.name} ${await database.dropKey(table.name)}, ADD PRIMARY KEY (${column}, id)`,
      )
    },
  },
  {
    name: 'leave a table without a key for a while',
    // Only PostgreSQL's default mode knows how to publish such a table.
    fits: (table, { settings, readsNoRows }) =>
      isPlain(table) && !table.hasWideKey && !readsNoRows && !('publication.autocreate.mode' in settings),
    async run(table, session) {
      const { model, database, run } = session
      const [alter, id] = [`ALTER TABLE ${table.name}`, model.drawId(table)]
      const column = model.pick(table.columns) as Column
      model.harm(table)
      await run(`DELETE FROM ${table.name} WHERE id = ${id}`, `${alter} ${await database.dropKey(table.name)}`)
      await run(insert(model, table, [id]))
      await session.check()
      // PostgreSQL rejects updates until the connector's next look at the catalog has shown that the key is gone.
      await session.oracle.untilAccepted(`UPDATE ${table.name} SET id = id WHERE false`)
      await run(
        `UPDATE ${table.name} SET ${column.name} = ${model.newValue(column)} WHERE id % 2 = 0`,
        `DELETE FROM ${table.name} WHERE id = ${model.drawId(table)}`,
      )
      await session.check()
      await run(`${alter} ADD PRIMARY KEY (id)`)
    },
  },
  {
    name: 'truncate a table',
    async run(table, session) {
      session.model.harm(table)
      await session.migrate(`TRUNCATE TABLE ${table.name}`, upsert(session, table))
    },
  },
  {
    name: 'drop a table and create it again',
    async run(table, session) {
      const { model, database } = session
      model.harm(table)
      const create = [...database.create(table), ...database.publish(table.name)]
      await session.migrate(`DROP TABLE ${table.name}`, ...create, ...(model.oneIn(3) ? [] : [fill(session, table)]))
    },
  },
  {
    name: 'rename a table',
    fits: isPlain,
    async run(table, session) {
      const [former, name] = [table.name, session.model.newName()]
      if (name === undefined) return
      table.name = name
      session.model.harm(table, { name: former })
      await session.migrate(...session.database.rename([former, name]))
    },
  },
  {
    name: 'rename a table away and back',
    async run(table, session) {
      const { model, database } = session
      const away = { ...table, name: `_${table.name}_away` }
      model.harm(table)
      const [leave, back] = [database.rename([table.name, away.name]), database.rename([away.name, table.name])]
      await session.migrate(...leave, write(session, away), ...back)
    },
  },
  {
    name: 'swap two tables',
    fits: isPlain,
    async run(table, session) {
      const other = session.model.pick(session.model.tables.filter((each) => each !== table && isPlain(each)))
      if (other === undefined) return
      const [one, two] = [table.name, other.name]
      table.name = two
      other.name = one
      session.model.harm(table, other)
      await session.migrate(...session.database.rename([one, '_swap'], [two, one], ['_swap', two]))
    },
  },
]

/** Turns lists of harmless and harmful steps into one. */
export function stepsOf(
  harmless: readonly Omit<Step, 'isHarmful'>[],
  harmful: readonly Omit<Step, 'isHarmful'>[],
): readonly Step[] {
  return [
    ...harmless.map((step) => ({ ...step, isHarmful: false })),
    ...harmful.map((step) => ({ ...step, isHarmful: true })),
  ]
}

export const COMMON_STEPS = stepsOf(HARMLESS, HARMFUL)
