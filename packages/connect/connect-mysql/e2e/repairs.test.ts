import type { SourceRun } from '@millrace/connect'
import { HAS_SERVERS } from '@millrace/test-servers'
import { describe, expect, it } from 'vitest'
import { changeOf, drain, eventsIn, replay } from '../../cdc/test/records.ts'
import { type TestDatabase, useDatabase } from './databases.ts'

const TOPIC = 'shop.shop.orders'

async function expectRepaired(database: TestDatabase, run: SourceRun): Promise<void> {
  const rows = await database.run('SELECT * FROM shop.orders ORDER BY 1')
  await expect.poll(() => drain(run).then(() => replay(database.topics, TOPIC))).toEqual(rows)
  await expect.poll(() => drain(run)).toMatch(/^reading changes [^;]*$/)
  expect(replay(database.topics, TOPIC)).toEqual(rows)
}

async function createShop(database: TestDatabase, constraints: string): Promise<void> {
  await database.empty('shop')
  await database.run(
    'USE shop',
    'CREATE TABLE users (id int PRIMARY KEY)',
    `CREATE TABLE orders (id int NOT NULL, owner int${constraints})`,
    'INSERT INTO users VALUES (1), (2)',
    'INSERT INTO orders VALUES (10, 1), (20, 2)',
  )
}

const KEY = ', PRIMARY KEY (id)'
const OWNED = `${KEY}, FOREIGN KEY (owner) REFERENCES users (id)`

describe.skipIf(!HAS_SERVERS)('with default settings, a topic equals its MariaDB table', () => {
  const database = useDatabase('mariadb')

  it.each([
    [`${OWNED} ON DELETE CASCADE`, 'DELETE FROM users WHERE id = 1', 'd10'],
    [`${OWNED} ON DELETE SET NULL`, 'DELETE FROM users WHERE id = 1', 'r10'],
    [`${OWNED} ON DELETE RESTRICT ON UPDATE CASCADE`, 'UPDATE users SET id = 3 WHERE id = 1', 'r10'],
    [KEY, 'TRUNCATE orders; INSERT INTO orders VALUES (20, 1)', 'c20 d10'],
    [KEY, 'ALTER TABLE orders ADD size int DEFAULT 5', 'r r'],
    [KEY, 'ALTER TABLE orders RENAME COLUMN owner TO buyer', 'r r'],
    [KEY, 'ALTER TABLE orders DROP PRIMARY KEY, ADD PRIMARY KEY (owner, id)', 'd d r r'],
    [
      KEY,
      'CREATE TABLE x.next LIKE orders; INSERT INTO x.next VALUES (20, 2), (30, 3); RENAME TABLE orders TO x.old, x.next TO orders',
      'd10 r30',
    ],
    ['', 'ALTER TABLE orders ADD size int DEFAULT 5', 't r r'],
    [KEY, 'ALTER TABLE orders RENAME COLUMN id TO code', 'd d r r'],
    ['', 'ALTER TABLE orders ADD PRIMARY KEY (id)', 't r r'],
    ['', 'TRUNCATE orders; INSERT INTO orders VALUES (20, 1)', 't c'],
  ])('with (%s) after %s, by the events %s', async (constraints, statements, expected) => {
    await database.empty('x')
    await createShop(database, constraints)
    await using run = await database.source('shop')
    await run.take(4)
    await database.run('USE shop', ...statements.split('; '))
    const events = (): string => eventsIn(database.topics, TOPIC).slice(2).join(' ')
    await expect
      .poll(() => drain(run).then(events))
      .toMatch(new RegExp(`^${expected.replaceAll(/\b([a-z])\b/g, '$1\\d*')}$`))
    await expectRepaired(database, run)
  })

  it.each([
    'ALTER TABLE shop.orders DROP FOREIGN KEY orders_ibfk_1',
    'RENAME TABLE shop.users TO shop.people',
    'ALTER TABLE shop.users RENAME TO shop.people',
  ])('after a cascade and %s while the connector is stopped', async (statement) => {
    await createShop(database, `${OWNED} ON DELETE CASCADE`)
    const first = await database.source('shop')
    await first.take(4)
    await drain(first)
    await first.stop()
    await database.run('DELETE FROM shop.users WHERE id = 1', statement)
    await using second = await database.source('shop', {}, { offsets: first.offsets })
    await expectRepaired(database, second)
    expect(eventsIn(database.topics, TOPIC)).toEqual(['r10', 'r20', 'd10'])
  })

  it.each([
    ['code int PRIMARY KEY, owner int', [0, 0]],
    ['id int, owner int, PRIMARY KEY (owner, id)', [10, 20]],
  ])('after it is replaced by a table with (%s)', async (columns, deleted) => {
    await database.empty('x')
    await createShop(database, KEY)
    await using run = await database.source('shop')
    await run.take(4)
    await database.run(
      `CREATE TABLE x.next (${columns})`,
      'INSERT INTO x.next VALUES (20, 2)',
      'RENAME TABLE shop.orders TO x.old, x.next TO shop.orders',
    )
    const deletes = (): readonly number[] =>
      database.topics
        .map(changeOf)
        .flatMap(([operation, row]) => (operation === 'd' ? Number(Object.values(row!)[0]) : []))
    await expect.poll(() => drain(run).then(() => deletes().toSorted((one, other) => one - other))).toEqual(deleted)
    await expectRepaired(database, run)
  })

  it('after frequent cascades, which share comparisons', async () => {
    await createShop(database, `${OWNED} ON DELETE CASCADE`)
    await database.run(
      'USE shop',
      'INSERT INTO users SELECT * FROM seq_3_to_40',
      'INSERT INTO orders SELECT -seq, seq FROM seq_3_to_40',
    )
    const repairs: number[] = []
    const log = (_: string, event: string): void =>
      void (event === 'a topic was repaired' && repairs.push(performance.now()))
    await using run = await database.source('shop', {}, { log })
    await run.take(80)
    for (let id = 3; id <= 40; id++)
      await database.run(`DELETE FROM shop.users WHERE id = ${id}`).then(() => drain(run))
    await expectRepaired(database, run)
    expect(repairs.filter((ms, at) => ms - (repairs[at - 1] ?? -Infinity) < 5_000)).toEqual([])
  })

  it('after a new key during a gap, whose rows follow the deletes of the former keys', async () => {
    await createShop(database, KEY)
    const first = await database.source('shop')
    await first.take(4)
    await drain(first)
    await first.stop()
    await database.run('ALTER TABLE shop.orders DROP PRIMARY KEY, ADD PRIMARY KEY (id, owner)', 'FLUSH BINARY LOGS')
    await database.purgeLogs()
    await using second = await database.source('shop', {}, { offsets: first.offsets })
    // The rows are the same under either key, so only the events show that the repair has run.
    const events = () => drain(second).then(() => eventsIn(database.topics, TOPIC).join(' '))
    await expect.poll(events).toMatch(/d\d+ d\d+ r10 r20$/)
    await expectRepaired(database, second)
  })

  it('after a restart during the repair', async () => {
    await createShop(database, `${OWNED} ON DELETE CASCADE`)
    const first = await database.source('shop', { 'reread.exclude.list': '.*' })
    await first.take(4)
    await database.run('DELETE FROM shop.users WHERE id = 1')
    await expect
      .poll(() => drain(first))
      .toContain('warning: the topic of shop.orders may lack changes of foreign keys')
    await drain(first)
    await first.stop()
    await using second = await database.source('shop', {}, { offsets: first.offsets })
    await expectRepaired(database, second)
  })
})

describe.skipIf(!HAS_SERVERS).each([
  ['mysql', 'committed'],
  ['mariadb', 'committed'],
  ['mariadb', 'lost in a crash'],
] as const)('%s, with offsets that are %s', (flavour, fate) => {
  const primary = useDatabase(flavour)
  const replica = useDatabase(flavour, ['--server-id=2', '--log-slave-updates'])

  it('repairs its topics after a failover to a replica that lacks delivered transactions', async () => {
    const { HOST, PORT, USER, PASSWORD } = primary.server.settings
    const [role, more] =
      flavour === 'mysql'
        ? ['SOURCE', 'SOURCE_AUTO_POSITION = 1, GET_SOURCE_PUBLIC_KEY = 1']
        : ['MASTER', 'MASTER_USE_GTID = slave_pos']
    await replica.run(
      `CHANGE ${flavour === 'mysql' ? 'REPLICATION SOURCE' : 'MASTER'} TO ${role}_HOST = '${HOST}', ${role}_PORT = ${PORT},
        ${role}_USER = '${USER}', ${role}_PASSWORD = '${PASSWORD}', ${more}`,
      'START REPLICA',
    )
    await createShop(primary, KEY)
    await expect.poll(() => replica.run('SELECT * FROM shop.orders').catch(() => [])).toHaveLength(2)
    await replica.run('STOP REPLICA')
    const first = await primary.source('shop')
    await first.take(4)
    await drain(first)
    const { offsets: early } = first
    await primary.run('INSERT INTO shop.orders VALUES (30, 1)', 'DELETE FROM shop.orders WHERE id = 10')
    await first.take(3)
    await drain(first)
    await first.stop()
    await primary.server.kill()

    await replica.run('RESET REPLICA ALL', 'INSERT INTO shop.orders VALUES (40, 1)')
    replica.topics = primary.topics
    await using second = await replica.source('shop', {}, { offsets: fate === 'committed' ? first.offsets : early })
    await expectRepaired(replica, second)
  })
})
