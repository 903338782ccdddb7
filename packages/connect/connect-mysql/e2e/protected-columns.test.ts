import type { SourceRun } from '@millrace/connect'
import { HAS_SERVERS } from '@millrace/test-servers'
import { describe, expect, it } from 'vitest'
import { drain, valueOf } from '../../cdc/test/records.ts'
import { rowsOf, useDatabase } from './databases.ts'

const SETTINGS = { 'column.exclude.list': 'shop.users.email', 'table.exclude.list': 'shop._.*' }
const TAKE_NAME = 'ALTER TABLE users DROP contact, RENAME COLUMN email TO contact'

describe.skipIf(!HAS_SERVERS)('an excluded column', () => {
  const database = useDatabase('mariadb')
  const leaks = (): boolean => JSON.stringify(rowsOf(database.topics)).includes('secret')

  /** Runs statements while the connector is stopped, and starts it again. */
  async function after(statements: string, { losesLog } = { losesLog: false }): Promise<SourceRun> {
    await database.empty('shop')
    await database.run(
      'CREATE TABLE shop.users (id int PRIMARY KEY, contact text, email text, visits int)',
      "INSERT INTO shop.users VALUES (1, 'public', 'secret', 0)",
    )
    const first = await database.source('shop', SETTINGS)
    await expect.poll(() => drain(first)).toMatch(/^reading changes/)
    await drain(first)
    await first.stop()
    await database.run('USE shop', ...statements.split('; '), 'FLUSH BINARY LOGS')
    if (losesLog) await database.purgeLogs()
    return database.source('shop', SETTINGS, { offsets: first.offsets })
  }

  /** Resolves with the task's error, or with an empty string once the row with the ID 9 has arrived. */
  async function outcome(run: SourceRun): Promise<string> {
    try {
      while (!database.topics.some((record) => valueOf(record)?.after?.['id'] === 9)) await drain(run)
      return ''
    } catch (error) {
      return (error as Error).message
    } finally {
      await run.stop().catch(() => undefined)
    }
  }

  it.each([
    [TAKE_NAME, 'users'],
    [`${TAKE_NAME}, ADD email text AFTER contact`, 'users'],
    ['ALTER TABLE users CHANGE EMAIL contact text, CHANGE contact email text', 'users'],
    ['ALTER TABLE users DROP visits, RENAME TO people', 'people'],
    ['RENAME TABLE users TO _away; ALTER TABLE _away DROP visits; RENAME TABLE _away TO people', 'people'],
    [
      'CREATE TABLE _new LIKE users; INSERT INTO _new SELECT * FROM users; ALTER TABLE _new DROP contact, CHANGE email contact text, ADD email text AFTER contact; RENAME TABLE users TO _old, _new TO users',
      'users',
    ],
  ])('stops the task after %s', async (statements, table) => {
    const error = await outcome(await after(`${statements}; UPDATE ${table} SET id = 9`))
    expect(leaks()).toBe(false)
    expect(error).toContain('shop.users.email')
  })

  it('stops the task if it is gone, and the binlog no longer tells how', async () => {
    const error = await outcome(await after(`${TAKE_NAME}; UPDATE users SET id = 9`, { losesLog: true }))
    expect(leaks()).toBe(false)
    expect(error).toContain('shop.users.email')
  })

  it.each([
    'ALTER TABLE users DROP email',
    'ALTER TABLE users DROP email, ADD note text AFTER contact',
    'ALTER TABLE users ADD note text AFTER contact',
    'ALTER TABLE users RENAME COLUMN contact TO phone, MODIFY email text FIRST',
    'CREATE TABLE _new LIKE users; INSERT INTO _new SELECT * FROM users; ALTER TABLE _new DROP email; RENAME TABLE users TO _old, _new TO users',
  ])('lets the task continue after %s', async (statements) => {
    const run = await after(`${statements}; UPDATE users SET id = 9`)
    expect([await outcome(run), leaks()]).toEqual(['', false])
  })
})
