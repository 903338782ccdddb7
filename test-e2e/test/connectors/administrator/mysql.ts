// The dialect of MySQL and MariaDB.
import { setTimeout as sleep } from 'node:timers/promises'
import { type Connection, createConnection, type RowDataPacket } from 'mysql2/promise'
import { mariadb, mysql } from '../../../../packages/connect/connect-mysql/src/index.ts'
import { runSource } from '../../../../packages/connect/connect/src/index.ts'
import { connectionSettings } from '../../../src/harness/databases/connection.ts'
import {
  addPartition,
  columnList,
  columnOf,
  type Database,
  definition,
  type Dialect,
  hasOldPartition,
  insert,
  isPartitioned,
  isPlain,
  type Row,
  type SeedServer,
  type Session,
  type Step,
  upsert,
} from './dialect.ts'
import { type Model, PARTITION_IDS, type Table } from './model.ts'
import { MySqlReplica } from './mysql-replica.ts'
import { createTable, stepsOf, TRAFFIC } from './steps.ts'

type Flavour = 'mysql' | 'mariadb'
type Server = Readonly<Record<string, string>>

const partitionDefinition = (partition: number): string =>
  `PARTITION p${partition} VALUES LESS THAN (${(partition + 1) * PARTITION_IDS})`

/** Draws the clauses that say how a table is altered. Every change of a column accepts them. */
const copying = (model: Model): string =>
  model.pick(['', ', ALGORITHM=COPY', ', ALGORITHM=COPY, LOCK=SHARED', ', LOCK=EXCLUSIVE'])

/** Alters a copy of a table and swaps it in, as gh-ost does, or with a trigger as pt-online-schema-change does. */
async function changeOnline(table: Table, session: Session): Promise<void> {
  const { model, database } = session
  const hasTrigger = model.oneIn(2)
  const { name } = table
  const [copy, old] = hasTrigger ? [`_${name}_new`, `_${name}_old`] : [`_${name}_gho`, `_${name}_del`]
  const [columns, column] = [columnList(table), model.newColumn()]
  const replace = `REPLACE INTO ${copy} (${columns})`
  const triggers = ['INSERT', 'UPDATE'].map(
    (event) =>
      `CREATE TRIGGER pt_osc_${model.next()} AFTER ${event} ON ${name} FOR EACH ROW ${replace} VALUES (${columns.replaceAll(/[^, ]+/g, 'NEW.$&')})`,
  )
  model.harm(table)
  await session.migrate(
    `CREATE TABLE ${copy} LIKE ${name}`,
    `ALTER TABLE ${copy} ADD COLUMN ${definition(column)} DEFAULT ${model.newValue(column)}`,
    ...(hasTrigger ? triggers : []),
    `INSERT IGNORE INTO ${copy} (${columns}) SELECT ${columns} FROM ${name} LOCK IN SHARE MODE`,
    upsert(session, table),
    ...(hasTrigger ? [] : [`${replace} SELECT ${columns} FROM ${name}`]),
    ...database.rename([name, old], [copy, name]),
    `DROP TABLE IF EXISTS ${old}`,
  )
  table.columns.push(column)
}

/** Changes rows through a foreign key, which the binlog does not show. The key is dropped, so that it blocks no step. */
async function cascade(table: Table, { model, migrate }: Session): Promise<void> {
  const [parent, key] = [`_parents_${model.next()}`, `parent_${model.next()}`]
  const rules = `ON DELETE ${model.pick(['CASCADE', 'SET NULL'])} ON UPDATE CASCADE`
  model.harm(table)
  await migrate(
    `CREATE TABLE ${parent} (id integer PRIMARY KEY)`,
    `INSERT INTO ${parent} VALUES (0), (1)`,
    `ALTER TABLE ${table.name} ADD COLUMN ${key} integer`,
    `UPDATE ${table.name} SET ${key} = id % 2`,
    `ALTER TABLE ${table.name} ADD CONSTRAINT ${key} FOREIGN KEY (${key}) REFERENCES ${parent} (id) ${rules}`,
    model.pick([`DELETE FROM ${parent} WHERE id = 1`, `UPDATE ${parent} SET id = 2 WHERE id = 1`]),
    `ALTER TABLE ${table.name} DROP FOREIGN KEY ${key}`,
  )
}

function createIfMissing(table: Table, { database, run }: Session): Promise<void> {
  return run(...database.create(table).map((create) => create.replace('TABLE', 'TABLE IF NOT EXISTS')))
}

function stepsFor(flavour: Flavour): readonly Step[] {
  /** Returns the start of a statement that changes partitions. Only MySQL accepts options before the clause. */
  const alterPartitions = (model: Model, { name }: Table): string =>
    `ALTER TABLE ${name} ${flavour === 'mysql' ? model.pick(['', 'ALGORITHM=INPLACE, ', 'ALGORITHM=INPLACE, LOCK=DEFAULT, ']) : ''}`
  return stepsOf(
    [
      {
        name: 'create a table',
        run: (_, session) => createTable(session, ({ name }) => [`ALTER TABLE ${name} COMMENT 'new'`]),
      },
      {
        name: 'create a table that exists, as Sequelize does at each start',
        run: createIfMissing,
      },
      {
        name: 'grant and revoke a privilege',
        run: ({ name }, { run }) =>
          run('CREATE USER IF NOT EXISTS app', `GRANT SELECT ON ${name} TO app`, `REVOKE SELECT ON ${name} FROM app`),
      },
      {
        name: 'optimize or rebuild a table',
        run: ({ name }, { model, run }) =>
          run(
            model.pick([
              `OPTIMIZE TABLE ${name}`,
              `ANALYZE TABLE ${name}`,
              `ALTER TABLE ${name} ENGINE=InnoDB${copying(model)}`,
              `ALTER TABLE ${name} FORCE, ALGORITHM=INPLACE, LOCK=NONE`,
            ]),
          ),
      },
      {
        name: 'widen a text column',
        async run(table, { model, migrate }) {
          const column = columnOf(model, table, 'text')
          const change = model.pick([`MODIFY \`${column}\``, `CHANGE \`${column}\` \`${column}\``])
          await migrate(`ALTER TABLE \`${table.name}\` ${change} varchar(${40 + model.next()}) NULL${copying(model)}`)
        },
      },
      {
        name: 'widen a number column',
        run: (table, { model, migrate }) =>
          migrate(`ALTER TABLE ${table.name} MODIFY ${columnOf(model, table, 'number')} bigint${copying(model)}`),
      },
      {
        name: 'rebuild a primary key',
        run: ({ name }, { model, migrate }) =>
          migrate(`ALTER TABLE ${name} DROP PRIMARY KEY, ADD PRIMARY KEY (id)${copying(model)}`),
      },
      { name: 'rotate the binlog', run: (_, { run }) => run('FLUSH BINARY LOGS') },
      {
        name: 'add a partition',
        fits: isPartitioned,
        run: (table, { model, migrate }) =>
          migrate(`${alterPartitions(model, table)}ADD PARTITION (${partitionDefinition(addPartition(table))})`),
      },
      {
        name: 'split a partition',
        fits: isPartitioned,
        async run(table, { migrate }) {
          const last = table.partitions.at(-1) ?? 0
          const halves = [last, addPartition(table)].map(partitionDefinition).join(', ')
          await migrate(`ALTER TABLE ${table.name} REORGANIZE PARTITION p${last} INTO (${halves})`)
        },
      },
    ],
    [
      {
        name: 'convert a column to decimals, and round them',
        async run(table, { model, migrate }) {
          const column = columnOf(model, table, 'number')
          model.harm(table)
          await migrate(
            `ALTER TABLE ${table.name} MODIFY ${column} decimal(20, 2)${copying(model)}`,
            `UPDATE ${table.name} SET ${column} = ${column} + 0.25`,
            `ALTER TABLE ${table.name} MODIFY ${column} ${model.pick(['bigint', 'decimal(20, 1)'])}${copying(model)}`,
          )
        },
      },
      { name: 'let a foreign key cascade', fits: isPlain, run: cascade },
      {
        name: 'add a vector column before the text columns',
        fits: (table, { database }) => flavour === 'mysql' && (database.version ?? 0) >= 9 && isPlain(table),
        async run(table, { model, migrate }) {
          const column = `vector_${model.next()}`
          await migrate(
            `ALTER TABLE ${table.name} ADD COLUMN ${column} VECTOR(2) AFTER id`,
            `UPDATE ${table.name} SET ${column} = STRING_TO_VECTOR('[1.5, ${model.next()}]') WHERE id % 2 = 0`,
          )
        },
      },
      { name: 'change a table online', run: changeOnline },
      {
        name: 'reset only the position',
        async run(table, session) {
          await session.stop({ forgetsPosition: true })
          session.model.harm(...session.model.capturedNames.map((name) => ({ name })))
          // An excluded table can be included before the connector has stored a position again.
          for (const name of session.model.excluded) session.model.allow('repair', name)
          await TRAFFIC.run(table, session)
        },
      },
      {
        name: 'include the excluded tables, and create them if they do not exist',
        fits: (_, { model }) => model.tables.some(({ name }) => model.excluded.has(name)),
        async run(_, session) {
          await session.stop()
          for (const table of session.model.tables) {
            if (!session.model.excluded.delete(table.name)) continue
            session.model.harm(table)
            await createIfMissing(table, session)
          }
        },
      },
      {
        name: 'drop a partition',
        fits: hasOldPartition,
        async run(table, session) {
          session.model.harm(table)
          await session.migrate(`${alterPartitions(session.model, table)}DROP PARTITION p${table.partitions.shift()}`)
        },
      },
      {
        name: 'truncate a partition',
        fits: isPartitioned,
        async run(table, session) {
          session.model.harm(table)
          await session.migrate(`ALTER TABLE ${table.name} TRUNCATE PARTITION p${session.model.pick(table.partitions)}`)
        },
      },
      {
        name: 'exchange a partition',
        fits: isPartitioned,
        async run(table, { model, migrate }) {
          const [partition, name] = [model.pick(table.partitions) ?? 0, `_staging_${model.next()}`]
          model.harm(table)
          await migrate(
            // The server refuses the exchange if only one of the tables had a column added instantly.
            `ALTER TABLE ${table.name} FORCE`,
            `CREATE TABLE ${name} LIKE ${table.name}`,
            `ALTER TABLE ${name} REMOVE PARTITIONING`,
            insert(model, { ...table, name }, [model.drawId(table, partition)]),
            `ALTER TABLE ${table.name} EXCHANGE PARTITION p${partition} WITH TABLE ${name}`,
            `DROP TABLE ${name}`,
          )
        },
      },
    ],
  )
}

async function connect({ HOST = '', PORT, USER = '', PASSWORD = '' }: Server): Promise<Connection> {
  const login = { host: HOST, port: Number(PORT), user: USER, password: PASSWORD }
  // The driver returns an empty array for a vector that is null.
  const typeCast = (_: unknown, next: () => unknown): unknown => {
    const value = next()
    return Array.isArray(value) && value.length === 0 ? null : value
  }
  const connection = await createConnection({ ...login, allowPublicKeyRetrieval: true, typeCast })
  connection.on('error', () => undefined)
  await connection.query('SET lock_wait_timeout = 90')
  return connection
}

/** Ends the other sessions of the test user. One may end by itself before it is killed. */
async function disconnect(query: Database['query']): Promise<void> {
  const others = "USER = SUBSTRING_INDEX(USER(), '@', 1) AND ID <> CONNECTION_ID()"
  for (const { ID } of await query(`SELECT ID FROM information_schema.PROCESSLIST WHERE ${others}`))
    await query(`KILL ${String(ID)}`).catch(() => undefined)
}

/** Purges all binlog files. The server keeps a file until it notices that its reader is gone, so this waits. */
async function purgeLogs(query: Database['query']): Promise<void> {
  await query('FLUSH BINARY LOGS')
  for (let attempt = 0; attempt < 300; attempt++) {
    const logs = await query('SHOW BINARY LOGS')
    if (logs.length === 1) return
    if (attempt > 0) await sleep(100)
    await disconnect(query)
    await query(`PURGE BINARY LOGS TO '${String(logs.at(-1)?.['Log_name'])}'`)
  }
  throw new Error('A binlog file is still in use 30 s after the connector has stopped.')
}

export function mysqlDialect(flavour: Flavour): Dialect {
  async function createDatabase({ settings, own }: SeedServer, name: string, model: Model): Promise<Database> {
    const standby = own && (await MySqlReplica.start(flavour, own))
    let server = settings
    let sql = await connect(server)
    const query = async (statement: string): Promise<readonly Row[]> => (await sql.query<RowDataPacket[]>(statement))[0]
    const metadata = model.pick(['FULL', flavour === 'mysql' ? 'MINIMAL' : 'NO_LOG'])
    const sqlMode = model.pick(['DEFAULT', 'DEFAULT', "''"])
    const setUp = [`USE ${name}`, `SET GLOBAL binlog_row_metadata = ${metadata}`, `SET sql_mode = ${sqlMode}`]
    for (const statement of [`CREATE DATABASE ${name} CHARACTER SET utf8mb4`, ...setUp]) await query(statement)
    const version = String((await query('SELECT VERSION() AS version'))[0]?.['version'])
    const locking = model.hasDefaults ? null : model.pick(['minimal', 'extended', 'none'])
    return {
      schema: name,
      version: Number.parseInt(version),
      description: `version ${version} binlog_row_metadata=${metadata} sql_mode=${sqlMode}`,
      get settings() {
        const mode = locking !== null && { 'snapshot.locking.mode': locking }
        return { ...connectionSettings({ settings: server }), 'database.include.list': name, ...mode }
      },
      logsGeneratedColumns: true,
      replica: standby && {
        catchUp: () => standby.catchUp(),
        async promote() {
          await own?.kill()
          server = standby.server.settings
          sql = await connect(server)
          for (const statement of ['RESET REPLICA ALL', ...setUp]) await query(statement)
          return true
        },
      },
      hasTransactionalDdl: false,
      needsRestartForNewTables: false,
      knowsEmptyTables: false,
      query,
      async begin(statement) {
        const other = await connect(server)
        for (const text of [`USE ${name}`, 'BEGIN', statement]) await other.query(text)
        return { [Symbol.asyncDispose]: () => other.end() }
      },
      runSource: (settings, options) => runSource(flavour === 'mysql' ? mysql : mariadb, settings, options),
      namesOf: (table) => [table.name],
      create(table) {
        const columns = ['id integer NOT NULL', ...table.columns.map(definition), 'PRIMARY KEY (id)'].join(', ')
        const partitions = ` PARTITION BY RANGE (id) (${table.partitions.map(partitionDefinition).join(', ')})`
        return [`CREATE TABLE ${table.name} (${columns})${isPartitioned(table) ? partitions : ''}`]
      },
      publish: () => [],
      rename: (...pairs) => [`RENAME TABLE ${pairs.map(([from, to]) => `${from} TO ${to}`).join(', ')}`],
      dropKey: async () => 'DROP PRIMARY KEY',
      onConflict: (assignments) => `ON DUPLICATE KEY UPDATE ${assignments}`,
      disconnect: () => disconnect(query),
      async loseLog() {
        if (standby !== null && server === settings) await standby.catchUp()
        await purgeLogs(query)
      },
      async [Symbol.asyncDispose]() {
        await query('ROLLBACK')
        await query(`DROP DATABASE ${name}`)
        await sql.end()
        await standby?.[Symbol.asyncDispose]()
      },
    }
  }
  const versionOf: Dialect['versionOf'] = (seed) =>
    flavour === 'mysql' && seed % 4 === 0 ? 'mysql-server=8' : undefined
  // The databases of a server share its binlog, so a seed that purges it must be alone.
  return { concurrency: 1, quietMs: 800, steps: stepsFor(flavour), versionOf, createDatabase }
}
