import { execFile } from 'node:child_process'
import { existsSync } from 'node:fs'
import { setTimeout as sleep } from 'node:timers/promises'
import { promisify } from 'node:util'
import type { TestServer } from '@millrace/test-servers'
import { Client, DatabaseError } from 'pg'
import { postgres } from '../../../../packages/connect/connect-postgres/src/index.ts'
import { unpackJson } from '../../../../packages/connect/connect-postgres/src/tables/topic-tables.ts'
import { runSource, type SourcePosition } from '../../../../packages/connect/connect/src/index.ts'
import { type Database, definition, type Dialect, isPlain, type Replica, type Row, type SeedServer } from './dialect.ts'
import { type Model, partitionName } from './model.ts'
import { OUTAGES } from './postgres-outages.ts'
import { RESTARTS } from './postgres-restarts.ts'
import { bounds, PUBLICATION, ROLE, STAGING, STEPS } from './postgres-steps.ts'

const DEADLOCK = '40P01'
/** Consecutive seeds take turns on the oldest supported version, the usual one, and the newest. */
const VERSIONS = ['postgresql=12.3', undefined, undefined, 'postgresql=18'] as const

/** Looks for the OID of a dropped table in the offset fields that have an entry for each table. */
async function findLeftover(query: Database['query'], offsets: readonly SourcePosition[]): Promise<string | undefined> {
  const offset = offsets.find(({ sourceOffset }) => 'lsn' in sourceOffset)?.sourceOffset ?? {}
  const parse = (field: string): object => unpackJson(String(offset[field] ?? '{}')) as object
  const present = new Set((await query('SELECT oid FROM pg_class')).map(({ oid }) => String(oid)))
  for (const [field, byTable] of Object.entries({ table_keys: parse('table_keys'), ...parse('table_files') })) {
    const ids = Array.isArray(byTable) ? byTable.map(String) : Object.keys(byTable)
    const dropped = ids.find((id) => !present.has(id))
    if (dropped !== undefined) return `${field} still has the dropped table ${dropped}`
  }
  return undefined
}

async function connect(url: string, database?: string): Promise<Client> {
  const target = new URL(url)
  if (database !== undefined) target.pathname = `/${database}`
  const client = new Client({ connectionString: target.href, statement_timeout: 90_000 })
  client.on('error', () => undefined)
  await client.connect()
  return client
}

/** Drops the slots of the client's database. A slot stays active until its backend has exited, so this waits. */
async function dropSlots(sql: Client): Promise<void> {
  const slots = 'FROM pg_replication_slots WHERE database = current_database()'
  for (let attempt = 0; (await sql.query(`SELECT ${slots}`)).rowCount !== 0; attempt++) {
    if (attempt === 600) throw new Error('A replication slot is still in use 30 s after the connector has stopped.')
    await sql.query(`SELECT pg_terminate_backend(active_pid) ${slots}`)
    await sql.query(`SELECT pg_drop_replication_slot(slot_name) ${slots}`).catch(() => sleep(50))
  }
}

/** Creates a user with the rights that the guide asks for: it owns the tables, or may only read them and add signals. */
function leastPrivileges(name: string, { isOwner, password }: { isOwner: boolean; password: string }): string {
  const rights = isOwner
    ? `DO $$ BEGIN EXECUTE format('GRANT %I, ${ROLE} TO ${name}', current_user); END $$`
    : `ALTER DEFAULT PRIVILEGES GRANT SELECT, INSERT ON TABLES TO ${name}`
  return `CREATE ROLE ${name} LOGIN REPLICATION PASSWORD '${password}'; ${rights}`
}

interface StandbyDeps {
  readonly server: TestServer
  /** The server's data directory. */
  readonly data: string
  /** Whether the standby has the primary's slots, as with `slot.failover`. */
  readonly hasSlots: boolean
  /** Opens the sessions again, and returns one. */
  readonly reconnect: () => Promise<Client>
}

/** Returns a standby that is a copy of the server's files. It takes over on the same port, and begins a new timeline. */
function standbyOf({ server, data, hasSlots, reconnect }: StandbyDeps): Replica {
  const shell = (script: string): Promise<unknown> => promisify(execFile)('sh', ['-ec', script, data])
  return {
    async catchUp() {
      await server.kill()
      await shell('cp -a "$0" "$0.standby"')
      await server.start()
      await reconnect()
    },
    async promote() {
      await server.kill()
      await shell(
        `rm -r "$0"; mv "$0.standby" "$0"; : >"$0/standby.signal"; ${hasSlots ? '' : 'rm -rf "$0"/pg_replslot/*'}`,
      )
      await server.start()
      await (await reconnect()).query('SELECT pg_promote()')
      return hasSlots
    },
  }
}

async function createDatabase({ settings: server, own }: SeedServer, name: string, model: Model): Promise<Database> {
  const { HOST = '', PORT = '', USER = '', PASSWORD = '', DATABASE = '' } = server
  const url = `postgresql://${USER}:${PASSWORD}@${HOST}:${PORT}/${DATABASE}`
  let admin = await connect(url)
  const version = Number.parseInt(String((await admin.query<Row>('SHOW server_version')).rows[0]?.['server_version']))
  await admin.query(`CREATE DATABASE ${name}${version >= 15 ? ' STRATEGY FILE_COPY' : ''}`)
  let sql = await connect(url, name)
  const reconnect = async (): Promise<Client> => {
    admin = await connect(url)
    sql = await connect(url, name)
    return sql
  }
  // The files of a server in a container are out of reach.
  const data = String((await admin.query<Row>('SHOW data_directory')).rows[0]?.['data_directory'])
  const hasStandby = own !== null && existsSync(data)
  const replica = hasStandby ? standbyOf({ server: own, data, hasSlots: model.oneIn(2), reconnect }) : null
  await sql.query(`CREATE SCHEMA ${STAGING}`)
  // Version 12 cannot publish a partitioned table, but only its partitions.
  const modes = [null, 'all_tables', 'all_tables', 'filtered', 'filtered', version > 12 ? 'disabled' : null] as const
  const mode = model.hasDefaults ? null : model.pick(modes)
  const viaRoot = !model.hasDefaults && !model.oneIn(4) && version > 12
  const generated = version >= 18 ? ', publish_generated_columns = stored' : ''
  if (mode === 'disabled')
    await sql.query(`CREATE PUBLICATION ${PUBLICATION} WITH (publish_via_partition_root = ${viaRoot}${generated})`)
  const hasFullRows = model.oneIn(3)
  const isSuperuser = mode === 'all_tables' || model.oneIn(3)
  if (!isSuperuser) await sql.query(leastPrivileges(name, { isOwner: mode !== 'disabled', password: PASSWORD }))
  const query = (statement: string): Promise<readonly Row[]> =>
    sql.query<Row>(statement).then(
      ({ rows }) => rows,
      (error: unknown) => {
        if (error instanceof DatabaseError && error.code === DEADLOCK) return query(statement)
        throw error
      },
    )
  return {
    schema: 'public',
    version,
    description: `version ${version}, ${mode === 'disabled' ? 'a publication that lists its tables' : 'no publication'}, ${isSuperuser ? 'a' : 'no'} superuser`,
    settings: {
      'database.hostname': HOST,
      'database.port': PORT,
      'database.user': isSuperuser ? USER : name,
      'database.password': PASSWORD,
      'database.dbname': name,
      'slot.name': name,
      ...(viaRoot && { 'publish.via.partition.root': 'true' }),
      ...(mode !== null && { 'publication.autocreate.mode': mode }),
    },
    hasTransactionalDdl: true,
    needsRestartForNewTables: mode === 'filtered',
    knowsEmptyTables: true,
    logsGeneratedColumns: version >= 18,
    replica,
    query,
    async begin(statement) {
      const other = await connect(url, name)
      await other.query(`BEGIN; ${statement}`)
      return { [Symbol.asyncDispose]: () => other.end() }
    },
    runSource: (settings, options) => runSource(postgres, settings, options),
    namesOf: (table) =>
      viaRoot || isPlain(table) ? [table.name] : table.partitions.map((partition) => partitionName(table, partition)),
    create(table) {
      const columns = ['id integer PRIMARY KEY', ...table.columns.map(definition)].join(', ')
      return [
        `CREATE TABLE ${table.name} (${columns})${isPlain(table) ? '' : ' PARTITION BY RANGE (id)'}`,
        ...(hasFullRows && isPlain(table) ? [`ALTER TABLE ${table.name} REPLICA IDENTITY FULL`] : []),
        ...table.partitions.map(
          (partition) =>
            `CREATE TABLE ${partitionName(table, partition)} PARTITION OF ${table.name} ${bounds(partition)}`,
        ),
      ]
    },
    publish: (table) => (mode === 'disabled' ? [`ALTER PUBLICATION ${PUBLICATION} ADD TABLE ${table}`] : []),
    rename: (...pairs) => pairs.map(([from, to]) => `ALTER TABLE ${from} RENAME TO ${to}`),
    async dropKey(table) {
      const [key] = await query(
        `SELECT conname FROM pg_constraint WHERE conrelid = '${table}'::regclass AND contype = 'p'`,
      )
      return `DROP CONSTRAINT ${String(key?.['conname'])}`
    },
    onConflict: (assignments) => `ON CONFLICT (id) DO UPDATE SET ${assignments}`,
    async disconnect() {
      const others = "datname = current_database() AND pid <> pg_backend_pid() AND backend_type <> 'autovacuum worker'"
      await query(`SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE ${others}`)
    },
    loseLog: () => dropSlots(sql),
    findLeftover: (offsets) => findLeftover(query, offsets),
    async [Symbol.asyncDispose]() {
      await sql.query('ROLLBACK')
      await dropSlots(sql)
      await sql.end()
      await admin.query(`DROP DATABASE ${name}${version > 12 ? ' WITH (FORCE)' : ''}`)
      await admin.query(`DROP ROLE IF EXISTS ${name}`)
      await admin.end()
    },
  }
}

/** The connector looks at the catalog about once a second, so a seed mostly waits, and several can run at once. */
export const POSTGRES: Dialect = {
  concurrency: 4,
  quietMs: 2_500,
  steps: [...STEPS, ...RESTARTS, ...OUTAGES, ...OUTAGES],
  versionOf: (seed) => VERSIONS[seed % VERSIONS.length],
  createDatabase,
}
