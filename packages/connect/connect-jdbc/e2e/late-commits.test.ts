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

async function ids(run: SourceRun, count: number): Promise<readonly number[]> {
  return (await run.take(count)).map(({ value }) => Number((value.value as { readonly id: unknown }).id))
}

describe.skipIf(!HAS_SERVERS).each(['postgres', 'mysql', 'mariadb'] as const)('%s', (name) => {
  const isPostgres = name === 'postgres'
  let database: ServerDatabase
  beforeAll(async () => {
    database = await openServer(name)
    for (const user of ['reader', 'blind'])
      await database.query(`CREATE USER ${user} ${isPostgres ? 'PASSWORD' : 'IDENTIFIED BY'} 'secret'`)
    if (!isPostgres) await database.query('GRANT PROCESS ON *.* TO reader')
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
    'timestamp.column.name': 'at',
    'topic.prefix': 't-',
    'poll.interval.ms': '20',
  })

  async function connect() {
    const session = new Session(parseAddress(validConfig(jdbcSource.config, settings('bulk', null))))
    onTestFinished(() => session.close())
    return session.open()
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

  it('does not wait with open.transactions.wait=false', async () => {
    await (await connect()).execute(`BEGIN; ${INSERT}`)
    await database.query(INSERT)
    await using run = await runSource(jdbcSource, { ...settings('incrementing'), 'open.transactions.wait': 'false' })
    expect(await ids(run, 2)).toEqual([1, 3])
  })

  it('waits for a transaction that has not written yet, but only for a minute', async ({ skip }) => {
    skip(!isPostgres, 'only PostgreSQL fixes the time when a transaction begins')
    await (await connect()).execute('BEGIN')
    await database.query(INSERT)
    await using run = await runSource(jdbcSource, settings('timestamp', null))
    await expect.poll(() => run.reports.statuses[0]).toContain('rows wait for the transaction')
    const { now } = Date
    using _ = vi.spyOn(Date, 'now').mockImplementation(() => now() + 61_000)
    expect(await ids(run, 2)).toEqual([1, 2])
    expect(run.reports.statuses[0]).toMatch(/warning: .* has only read for over a minute/)
  })

  it('warns if the user cannot see transactions, and fails with strict guards', async ({ skip }) => {
    skip(isPostgres, 'PostgreSQL shows its locks to every user')
    await using run = await runSource(jdbcSource, settings('timestamp', 'blind'))
    expect(await ids(run, 1)).toEqual([1])
    expect(run.reports.statuses[0]).toMatch(/warning: Rows that commit late .*PROCESS.*timestamp\.delay\.interval\.ms/)
    const strict = { ...settings('timestamp', 'blind'), 'strict.guards.enable': 'true' }
    const refused = await runSource(jdbcSource, strict)
    await expect(refused.take(1)).rejects.toThrow('Rows that commit late')
    await refused.stop().catch(() => undefined)
    await using delayed = await runSource(jdbcSource, { ...strict, 'timestamp.delay.interval.ms': '1' })
    expect(await ids(delayed, 1)).toEqual([1])
  })
})
