// The steps that only PostgreSQL has.
import { setTimeout as sleep } from 'node:timers/promises'
import {
  addPartition,
  columnList,
  columnOf,
  hasOldPartition,
  insert,
  isPartitioned,
  isPlain,
  type Session,
  upsert,
} from './dialect.ts'
import { PARTITION_IDS, partitionName, type Table } from './model.ts'
import { addWithDefault, createTable, drawTable, fill, stepsOf } from './steps.ts'

export const PUBLICATION = 'dbz_publication'
/** A schema whose topics are not compared. */
export const STAGING = 'staging'
/** A role that every server has. */
export const ROLE = 'pg_monitor'

export const bounds = (partition: number): string =>
  `FOR VALUES FROM (${partition * PARTITION_IDS}) TO (${(partition + 1) * PARTITION_IDS})`
export const publicationMode = ({ settings }: Session): string | undefined => settings['publication.autocreate.mode']

/** Returns statements that change only the catalog, such as an owner or a grant. */
function decorations({ model }: Session, { name }: Table): readonly string[] {
  return [
    `ALTER TABLE ${name} OWNER TO ${model.pick([ROLE, ROLE, 'CURRENT_USER'])}`,
    model.pick([`GRANT SELECT ON ${name} TO ${ROLE}`, `REVOKE ALL ON ${name} FROM PUBLIC`]),
    `ALTER TABLE ${name} ADD CONSTRAINT check_${model.next()} CHECK (id > 0) NOT VALID`,
    `COMMENT ON TABLE ${name} IS 'comment ${model.next()}'`,
  ].filter(() => model.oneIn(2))
}

const isViaRoot = ({ settings }: Session): boolean => settings['publish.via.partition.root'] === 'true'

const hasVersion = ({ database }: Session, version: number): boolean => (database.version ?? 0) >= version

/** Notes a partition that starts without rows. Before version 13, its table's entry does not publish it. */
function noteEmptyPartition(name: string, session: Session): void {
  if (isViaRoot(session)) session.model.plainPartitions.add(name)
  else if (publicationMode(session) === 'filtered' && !hasVersion(session, 13)) session.model.harm({ name })
}

async function attach(table: Table, session: Session, rows: 'empty' | 'filled'): Promise<void> {
  const { model } = session
  const partition = addPartition(table)
  const name = partitionName(table, partition)
  // Once a partition has rows, the connector cannot know that it had none when it was attached.
  model.allow('reread', isViaRoot(session) ? table.name : name)
  if (rows === 'empty') noteEmptyPartition(name, session)
  else model.harm(table)
  // A table is not published before it is attached, unless all tables are.
  if (!isViaRoot(session) && ['filtered', 'disabled'].includes(publicationMode(session) ?? '')) model.harm({ name })
  await session.migrate(
    `CREATE TABLE ${name} (LIKE ${table.name} INCLUDING ALL)`,
    ...(rows === 'empty' ? [] : [insert(model, { ...table, name }, [model.drawId(table, partition)])]),
    `ALTER TABLE ${table.name} ATTACH PARTITION ${name} ${bounds(partition)}`,
  )
}

/** Takes the oldest partition out of the model, and returns its name. */
function retire(table: Table, session: Session): string {
  const name = partitionName(table, table.partitions.shift() ?? 0)
  session.model.plainPartitions.delete(name)
  if (isViaRoot(session)) session.model.harm(table)
  return name
}

export const STEPS = stepsOf(
  [
    {
      name: 'create a table',
      run: (_, session) => createTable(session, (table) => decorations(session, table)),
    },
    {
      name: 'change an owner, grant or constraint',
      run: (table, session) => session.migrate(...decorations(session, table)),
    },
    {
      name: 'vacuum or rebuild a table',
      async run(table, session) {
        const { model } = session
        const command = model.pick([
          'VACUUM',
          'VACUUM FULL',
          'VACUUM FULL',
          'VACUUM (FREEZE, ANALYZE)',
          'ANALYZE',
          'REINDEX TABLE',
        ])
        // A rebuilt table that has only recent rows looks like one that was truncated or rewritten first.
        if (command === 'VACUUM FULL') model.allow('repair', table.name)
        await session.run(`${command} ${table.name}`)
      },
    },
    {
      name: 'cluster a table',
      fits: isPlain,
      async run({ name }, { model, run }) {
        const index = `index_${model.next()}`
        model.allow('repair', name)
        await run(`CREATE INDEX CONCURRENTLY ${index} ON ${name} (id DESC)`, `CLUSTER ${name} USING ${index}`)
      },
    },
    {
      name: 'widen a text column',
      run: (table, { model, migrate }) =>
        migrate(`ALTER TABLE ${table.name} ALTER ${columnOf(model, table, 'text')} TYPE varchar(${40 + model.next()})`),
    },
    {
      name: 'backfill a column and make it required',
      async run(table, { model, migrate }) {
        const column = columnOf(model, table, 'number')
        await migrate(
          `UPDATE ${table.name} SET ${column} = ${model.next()} WHERE ${column} IS NULL`,
          `ALTER TABLE ${table.name} ALTER ${column} SET NOT NULL`,
        )
      },
    },
    {
      name: 'rebuild a primary key',
      fits: isPlain,
      async run({ name }, { model, database, migrate }) {
        const drop = await database.dropKey(name)
        await migrate(`ALTER TABLE ${name} ${drop}, ADD CONSTRAINT key_${model.next()} PRIMARY KEY (id)`)
      },
    },
    {
      name: 'change a replica identity',
      fits: isPlain,
      run: ({ name }, { model, migrate }) =>
        migrate(`ALTER TABLE ${name} REPLICA IDENTITY ${model.pick(['FULL', 'DEFAULT'])}`),
    },
    {
      name: 'create a partition',
      fits: isPartitioned,
      async run(table, session) {
        const partition = addPartition(table)
        const name = partitionName(table, partition)
        noteEmptyPartition(name, session)
        await session.migrate(`CREATE TABLE ${name} PARTITION OF ${table.name} ${bounds(partition)}`)
      },
    },
    {
      name: 'attach an empty partition',
      fits: isPartitioned,
      run: (table, session) => attach(table, session, 'empty'),
    },
  ],
  [
    {
      name: 'pass keys from row to row under a deferrable primary key',
      fits: (table) => isPlain(table) && table.hasWideKey !== true,
      async run(table, session) {
        const { model, database } = session
        const alter = async (options: string): Promise<string> =>
          `ALTER TABLE ${table.name} ${await database.dropKey(table.name)}, ADD CONSTRAINT key_${model.next()} PRIMARY KEY (id) ${options}`
        model.harm(table)
        await session.run(
          `${await alter('DEFERRABLE')}, REPLICA IDENTITY FULL`,
          `UPDATE ${table.name} SET id = ${model.pick(['7 - id', 'id % 6 + 1'])} WHERE id <= 6`,
        )
        // The upserts of other steps need an immediate key.
        await session.check()
        await session.run(await alter(''))
      },
    },
    {
      name: 'convert a column',
      async run(table, { model, migrate }) {
        const column = columnOf(model, table, 'number')
        const using = model.pick(['', ` USING ${column} * 10`, ` USING ${column} + 1000`])
        model.harm(table)
        await migrate(
          `ALTER TABLE ${table.name} ALTER ${column} TYPE ${model.pick(['bigint', 'numeric(20, 2)'])}${using}`,
        )
      },
    },
    {
      name: 'rebuild a table in a copy, and swap it in',
      fits: isPlain,
      async run(table, session) {
        const { model, database } = session
        const [copy, old] = [{ ...table, name: `_${table.name}_new` }, `_${table.name}_old`]
        model.harm(table)
        await session.run(
          `CREATE TABLE ${copy.name} (LIKE ${table.name} INCLUDING ALL)`,
          `INSERT INTO ${copy.name} (${columnList(table)}) SELECT ${columnList(table)} FROM ${table.name}`,
          ...(model.oneIn(2) ? [upsert(session, copy), upsert(session, table)] : []),
        )
        const swap = database.rename([table.name, old], [copy.name, table.name])
        await session.migrate(...swap, ...database.publish(table.name), `DROP TABLE ${old}`)
      },
    },
    {
      name: 'load a table in another schema, and move it in',
      fits: isPlain,
      async run(table, session) {
        const { model, database } = session
        const load = { ...table, name: `${STAGING}.load_${model.next()}` }
        model.harm(table)
        await session.run(...database.create(load), fill(session, load), ...database.rename([load.name, table.name]))
        const move = `ALTER TABLE ${STAGING}.${table.name} SET SCHEMA public`
        await session.migrate(`DROP TABLE ${table.name}`, move, ...database.publish(table.name))
      },
    },
    {
      name: 'move a table to another schema and back',
      async run(table, session) {
        const away = { ...table, name: `${STAGING}.${table.name}` }
        session.model.harm(table)
        const [leave, back] = [`${table.name} SET SCHEMA ${STAGING}`, `${away.name} SET SCHEMA public`]
        await session.migrate(`ALTER TABLE ${leave}`, upsert(session, away), `ALTER TABLE ${back}`)
      },
    },
    {
      name: 'load rows while a table is unlogged',
      fits: (table, session) => isPlain(table) && publicationMode(session) === 'all_tables',
      async run(table, session) {
        const alter = `ALTER TABLE ${table.name} SET`
        session.model.harm(table)
        const remove = `DELETE FROM ${table.name} WHERE id = ${session.model.drawId(table)}`
        await session.migrate(`${alter} UNLOGGED`, upsert(session, table), remove, `${alter} LOGGED`)
      },
    },
    {
      name: 'take a table out of the publication',
      fits: (_, session) => publicationMode(session) !== 'all_tables',
      async run(table, session) {
        // A connector that manages the publication may not have added the table yet, and must add it again itself.
        const drop = `ALTER PUBLICATION ${PUBLICATION} DROP TABLE ${table.name}`
        const leave = `DO $$ BEGIN ${drop}; EXCEPTION WHEN undefined_object THEN NULL; END $$`
        session.model.harm(table)
        const remove = `DELETE FROM ${table.name} WHERE id = ${session.model.drawId(table)}`
        await session.migrate(leave, upsert(session, table), remove, ...session.database.publish(table.name))
      },
    },
    {
      name: "take a table out of the connector's publication, and put it back",
      fits: (_, session) => publicationMode(session) === undefined,
      async run(table, session) {
        const { model, database } = session
        const alter = (change: string): string =>
          `DO $$ BEGIN ALTER PUBLICATION ${PUBLICATION} ${change}; EXCEPTION WHEN undefined_object OR duplicate_object THEN NULL; END $$`
        const names = database.namesOf(table).join(', ')
        model.harm(table)
        const remove = `DELETE FROM ${table.name} WHERE id = ${model.drawId(table)}`
        await session.migrate(alter(`DROP TABLE ${names}`), upsert(session, table), remove, alter(`ADD TABLE ${names}`))
      },
    },
    {
      name: 'stop an incremental snapshot that fails on a row',
      fits: (_, { model, settings }) => !model.hasDefaults && settings['snapshot.mode'] !== 'always',
      async run(table, session) {
        const alter = `ALTER TABLE ${table.name}`
        await session.check()
        session.model.harm(table)
        await session.run(addWithDefault(session, table), `${alter} ADD COLUMN ratio numeric(5, 2) DEFAULT 'NaN'`)
        // The default reaches no change event, so only a read meets a value that a Connect decimal cannot hold.
        const name = session.model.pick(session.database.namesOf(table)) ?? table.name
        await session.failSnapshot(name, { 'decimal.handling.mode': 'precise' })
        await session.run(`${alter} DROP COLUMN ratio`)
      },
    },
    {
      name: 'attach a filled partition',
      fits: (table, session) => isPartitioned(table) && (isViaRoot(session) || !session.readsNoRows),
      run: (table, session) => attach(table, session, 'filled'),
    },
    {
      name: 'create a partitioned table from a filled one',
      fits: (_, session) => isViaRoot(session),
      async run(_, session) {
        const { database, migrate } = session
        const table = drawTable(session)
        if (table === undefined) return
        const [parent = ''] = database.create({ ...table, partitions: [0] })
        table.partitions.length = 0
        await migrate(parent, ...database.publish(table.name))
        await attach(table, session, 'filled')
      },
    },
    {
      name: 'drop a partition',
      fits: hasOldPartition,
      async run(table, session) {
        const name = retire(table, session)
        const detach = `ALTER TABLE ${table.name} DETACH PARTITION ${name}`
        await session.migrate(...(session.model.oneIn(2) ? [detach] : []), `DROP TABLE ${name}`)
      },
    },
    {
      name: 'detach a partition concurrently, while a report reads the table',
      fits: (table, session) => hasOldPartition(table) && hasVersion(session, 14),
      async run(table, session) {
        const name = retire(table, session)
        const report = await session.database.begin(`SELECT count(*) FROM ${table.name}`)
        const reportMs = session.model.draw(0, 4_000)
        session.note(`-- the report takes ${reportMs} ms`)
        await Promise.all([
          session.run(`ALTER TABLE ${table.name} DETACH PARTITION ${name} CONCURRENTLY`),
          sleep(reportMs).then(() => report[Symbol.asyncDispose]()),
        ])
        await session.run(`ALTER TABLE ${name} RENAME TO _archive_${session.model.next()}`)
      },
    },
    {
      name: 'truncate a partition',
      fits: isPartitioned,
      async run(table, session) {
        session.model.harm(table)
        await session.migrate(`TRUNCATE ${partitionName(table, session.model.pick(table.partitions) ?? 0)}`)
      },
    },
  ],
)
