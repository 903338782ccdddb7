// Tests that the source misses no row of a transaction that commits after later ones.
import { setTimeout as sleep } from 'node:timers/promises'
import { type Properties, runSource, type SourceRun } from '@millrace/connect'
import { HAS_SERVERS } from '@millrace/test-servers'
import { afterAll, beforeAll, beforeEach, describe, expect, it, onTestFinished, vi } from 'vitest'
import { parseAddress } from '../src/connection-config.ts'
import { validConfig } from '../../connect/src/settings/config-values.ts'
import { Session } from '../src/database/session.ts'
import { jdbcSource } from '../src/index.ts'
import { openServer, type ServerDatabase } from './servers.ts'

const MODES = ['incrementing', 'timestamp', 'timestamp+incrementing']
const INSERT = 'INSERT INTO orders (at) VALUES (DEFAULT)'
const ELSEWHERE = 'INSERT INTO other (note) VALUES (1)'

async function ids(run: SourceRun, count: number): Promise<readonly number[]> {
  return (await run.take(count)).map(({ value }) => Number((value.value as { readonly id: unknown }).id))
}

describe.skipIf(!HAS_SERVERS).each(['postgres', 'mysql', 'mariadb'] as const)('%s', (name) => {
  const isPostgres = name === 'postgres'
  let database: ServerDatabase
  beforeAll(async () => {
    database = await openServer(name, name === 'mysql' ? ['--performance-schema=ON'] : [])
    for (const user of ['reader', 'blind'])
      await database.query(`CREATE USER ${user} ${isPostgres ? 'PASSWORD' : 'IDENTIFIED BY'} 'secret'`)
    if (!isPostgres) await database.query('GRANT PROCESS ON *.* TO reader')
    await database.query('CREATE TABLE other (id SERIAL, note INTEGER)')
    if (!isPostgres) return
    await database.query('ALTER SYSTEM SET max_prepared_transactions = 2')
    await crash()
  })
  afterAll(() => database[Symbol.asyncDispose]())
  beforeEach(async () => {
    await database.query('DROP TABLE IF EXISTS orders')
    await database.query('CREATE TABLE orders (id SERIAL, at TIMESTAMP(6) NOT NULL DEFAULT CURRENT_TIMESTAMP(6))')
    await database.query('GRANT SELECT ON orders TO reader, blind')
    await database.query(INSERT)
  })

  const settings = (mode: string, user: string | null = 'reader'): Properties => ({
    'connection.url': user === null ? database.url : database.url.replace(/user=.*/, `user=${user}&password=secret`),
    mode,
    'table.whitelist': 'orders',
    'timestamp.column.name': 'at',
    'timestamp.granularity': 'micros_iso_datetime_string',
    'topic.prefix': 't-',
    'poll.interval.ms': '20',
  })

  async function connect() {
    const session = new Session(parseAddress(validConfig(jdbcSource.config, settings('bulk', null))))
    onTestFinished(() => session.close())
    return session.open()
  }

  async function crash(): Promise<void> {
    await database.server.kill()
    await database.server.start()
  }

  /** Prepares a two-phase transaction, and returns the function that commits it. */
  async function prepare(sql: string): Promise<() => Promise<unknown>> {
    const session = await connect()
    await session.execute(
      isPostgres ? `BEGIN; ${sql}; PREPARE TRANSACTION 'a'` : `XA START 'a'; ${sql}; XA END 'a'; XA PREPARE 'a'`,
    )
    const commit = () => database.query(isPostgres ? "COMMIT PREPARED 'a'" : "XA COMMIT 'a'")
    onTestFinished(async () => void (await commit().catch(() => undefined)))
    return commit
  }

  it.each(MODES)('waits for an open transaction in the mode %s, also after a restart', async (mode) => {
    const first = await runSource(jdbcSource, settings(mode))
    expect(await ids(first, 1)).toEqual([1])
    const late = await connect()
    await late.execute(`BEGIN; ${INSERT}`)
    await database.query(INSERT)
    await expect(first.take(1, 200)).rejects.toThrow('only 0 of 1')
    await first.stop()
    await using second = await runSource(jdbcSource, settings(mode), { offsets: first.offsets })
    await expect.poll(() => second.reports.statuses[0]).toMatch(/rows wait for the transaction of (pid|connection) \d+/)
    await late.execute('COMMIT')
    expect(await ids(second, 2)).toEqual([2, 3])
  })

  it.each(MODES)('makes progress in the mode %s although some transaction is always open', async (mode) => {
    await using run = await runSource(jdbcSource, settings(mode))
    const sessions = [await connect(), await connect()]
    const state = { isDone: false }
    const reading = ids(run, 6).finally(() => (state.isDone = true))
    for (let turn = 0; !state.isDone; turn++) {
      await sessions[turn % 2]?.execute(`COMMIT; BEGIN; ${INSERT}`)
      await database.query(INSERT)
      await sleep(100)
    }
    expect(await reading).toEqual([1, 2, 3, 4, 5, 6])
  })

  it('waits for a prepared transaction that the server has recovered after a crash', async () => {
    await using running = await runSource(jdbcSource, settings('timestamp'))
    expect(await ids(running, 1)).toEqual([1])
    await running.commit()
    const commit = await prepare(INSERT)
    await database.query(INSERT)
    // The transaction must be older than the margin that is added to InnoDB's ages.
    await sleep(isPostgres ? 200 : 3_000)
    await crash()
    await using restarted = await runSource(jdbcSource, settings('timestamp'), { offsets: running.offsets })
    const runs = [running, restarted]
    for (const run of runs) await expect.poll(() => run.reports.statuses[0]).toContain('a prepared transaction')
    await sleep(2_000)
    await commit()
    await database.query(INSERT)
    for (const run of runs) expect(await ids(run, 2)).toEqual([2, 3])
  })

  it('does not wait for a prepared transaction of other tables', async ({ skip }) => {
    skip(!isPostgres, 'InnoDB does not show the tables of a transaction')
    await prepare(ELSEWHERE)
    await using run = await runSource(jdbcSource, settings('timestamp'))
    expect(await ids(run, 1)).toEqual([1])
  })

  it('does not wait for a transaction of other tables in the mode incrementing', async ({ skip }) => {
    skip(!isPostgres, 'InnoDB does not show the tables of a transaction')
    const other = await connect()
    await other.execute(`BEGIN; ${ELSEWHERE}`)
    await database.query(INSERT)
    await using run = await runSource(jdbcSource, settings('incrementing'))
    expect(await ids(run, 2)).toEqual([1, 2])
    await other.execute(INSERT)
    await database.query(INSERT)
    await expect.poll(() => run.reports.statuses[0]).toContain('rows wait for the transaction')
    await other.execute('COMMIT')
    expect(await ids(run, 2)).toEqual([3, 4])
  })

  it.for(MODES)('does not wait for a transaction without a metadata lock, in the mode %s', async (mode, { skip }) => {
    skip(name !== 'mysql', 'only MySQL instruments metadata locks by default')
    const other = await connect()
    await other.execute(`BEGIN; SELECT * FROM orders; ${ELSEWHERE}`)
    await database.query(INSERT)
    await using run = await runSource(jdbcSource, settings(mode, null))
    expect(await ids(run, 2)).toEqual([1, 2])
    await other.execute(INSERT)
    await database.query(INSERT)
    await expect.poll(() => run.reports.statuses[0]).toContain('rows wait for the transaction')
    await other.execute('COMMIT')
    expect(await ids(run, 2)).toEqual([3, 4])
  })

  it('waits for a transaction of other tables if it may have chosen a number there', async ({ skip }) => {
    skip(name !== 'mysql', 'only MySQL instruments metadata locks by default')
    await database.query('ALTER TABLE orders MODIFY id BIGINT NOT NULL')
    await (await connect()).execute(`BEGIN; ${ELSEWHERE}`)
    await using run = await runSource(jdbcSource, {
      ...settings('incrementing', null),
      'incrementing.column.name': 'id',
    })
    await expect.poll(() => run.reports.statuses[0]).toContain('rows wait for the transaction')
  })

  it('does not wait for a backup', async ({ skip }) => {
    skip(!isPostgres, 'InnoDB does not list read-only transactions')
    await (await connect()).execute("SET application_name = 'pg_dump'; BEGIN READ ONLY; SELECT * FROM orders")
    await database.query(INSERT)
    await using run = await runSource(jdbcSource, settings('timestamp'))
    expect(await ids(run, 2)).toEqual([1, 2])
  })

  it.for([
    ['its own sequence', 'orders_id_seq', 'SELECT 1'],
    ['a sequence of no table', 'shared', 'CREATE SEQUENCE shared START 2'],
    [
      'the sequence of another table',
      'other_id_seq',
      "SELECT setval('other_id_seq', 1); ALTER TABLE orders ALTER id SET DEFAULT nextval('other_id_seq')",
    ],
  ] as const)('waits for a transaction that has only taken a number from %s', async ([, sequence, setup], { skip }) => {
    skip(!isPostgres, 'only PostgreSQL has sequences')
    await database.query(setup)
    const late = await connect()
    await late.execute(`BEGIN; SELECT nextval('${sequence}')`)
    await database.query(`INSERT INTO orders (id) VALUES (nextval('${sequence}'))`)
    await using run = await runSource(jdbcSource, settings('incrementing'))
    await expect.poll(() => run.reports.statuses[0]).toContain('rows wait for the transaction')
    await late.execute(`INSERT INTO orders (id) VALUES (currval('${sequence}')); COMMIT`)
    expect(await ids(run, 3)).toEqual([1, 2, 3])
  })

  it.each(MODES)('waits for a long transaction in the mode %s, and warns after a minute', async (mode) => {
    const long = await connect()
    await long.execute(`BEGIN; ${INSERT}`)
    await database.query(INSERT)
    await using run = await runSource(jdbcSource, settings(mode))
    await expect.poll(() => run.reports.statuses[0]).toContain('; newer rows wait')
    const { now } = Date
    using _ = vi.spyOn(Date, 'now').mockImplementation(() => now() + 61_000)
    await expect.poll(() => run.reports.statuses[0]).toContain('warning: newer rows wait')
    await long.execute('COMMIT')
    expect(await ids(run, 3)).toEqual([1, 2, 3])
    await expect.poll(() => run.reports.statuses[0]).not.toContain('warning')
  })

  it('does not wait with open.transactions.wait=false', async () => {
    await (await connect()).execute(`BEGIN; ${INSERT}`)
    await database.query(INSERT)
    await using run = await runSource(jdbcSource, { ...settings('incrementing'), 'open.transactions.wait': 'false' })
    expect(await ids(run, 2)).toEqual([1, 3])
  })

  it('waits for a transaction that has not written yet', async ({ skip }) => {
    skip(!isPostgres, 'only PostgreSQL fixes the time when a transaction begins')
    const idle = await connect()
    await idle.execute('BEGIN')
    await database.query(INSERT)
    await using run = await runSource(jdbcSource, settings('timestamp', null))
    await expect.poll(() => run.reports.statuses[0]).toContain('rows wait for the transaction')
    await idle.execute(`${INSERT}; COMMIT`)
    expect(await ids(run, 3)).toEqual([1, 3, 2])
  })

  it('fails if the user cannot see transactions', async ({ skip }) => {
    skip(isPostgres, 'PostgreSQL shows its locks to every user')
    const blind = settings('timestamp', 'blind')
    const refused = await runSource(jdbcSource, blind)
    await expect(refused.take(1)).rejects.toThrow(/Rows that commit late .*PROCESS.*timestamp\.delay\.interval\.ms/)
    await refused.stop().catch(() => undefined)
    await using delayed = await runSource(jdbcSource, { ...blind, 'timestamp.delay.interval.ms': '1' })
    expect(await ids(delayed, 1)).toEqual([1])
  })
})
